//! Flushes the script cache before it displaces the data.
//!
//! Before 7.4, Redis keeps every script that `EVAL` has run, and every version keeps those of `SCRIPT LOAD`. An application that puts
//! values into a script's text fills `maxmemory` for good, and as much again outside it. Clients already have to handle `NOSCRIPT`,
//! because a failover empties the cache too.

use std::time::Duration;

use duke_resp::info::Info;
use tokio::time::sleep;
use tracing::warn;

use super::relief::Relief;
use crate::beat;
use crate::link::{LinkError, kept::KeptLink};
use crate::status::{Kind, Status};

/// The interval while the cache changes, or the container has no memory limit.
const PERIOD: Duration = Duration::from_millis(250);
/// The interval for a server without `maxmemory`, or one that does not answer.
const IDLE_PERIOD: Duration = Duration::from_secs(2);
const REFUSED_RETRY: Duration = Duration::from_mins(1);
/// A smaller cache is never flushed.
const LIMIT_MIN: u64 = 4 << 20;
/// At most this much Lua heap is attributed to each byte of cached scripts.
const HEAP_PER_CACHED_BYTE: u64 = 15;

pub(super) async fn run(relief: &Relief) -> ! {
    let (server, status) = (&relief.server, &relief.status);
    let (mut reports, mut previous) = (relief.info.subscribe(), None);
    loop {
        let reply = server.order(&["INFO", "memory"]).await.ok();
        let text = reply
            .as_ref()
            .and_then(|it| str::from_utf8(it.as_text()?).ok());
        let found = text.and_then(|it| size_and_limit(&Info::parse(it)));
        // Under a limit, the server is polled for its memory anyway: each second, and whenever the container grows.
        let is_guarded = relief.supervisor.memory.reading.borrow().limit > 0;
        match found {
            Some((size, limit)) if size > limit => {
                let pause = flush(server, status, size).await;
                sleep(pause).await;
            }
            Some(_) if is_guarded && found == previous => {
                reports.mark_unchanged();
                while reports.changed().await.is_ok() {
                    if size_and_limit(&reports.borrow_and_update()) != found {
                        break;
                    }
                }
            }
            Some(_) => sleep(beat::until_next(PERIOD)).await,
            None => sleep(beat::until_next(IDLE_PERIOD)).await,
        }
        previous = found;
    }
}

/// Returns the time until the next check.
async fn flush(server: &KeptLink, status: &Status, size: u64) -> Duration {
    match server.order(&["SCRIPT", "FLUSH", "ASYNC"]).await {
        Ok(_) => {
            let detail = format!(
                "flushed {} MiB of cached Lua scripts; pass values as KEYS and ARGV, not in a script's text",
                size >> 20
            );
            status.record(Kind::ScriptsFlushed, detail);
            PERIOD
        }
        Err(LinkError::Refused(error)) if error.starts_with("NOPERM") => {
            warn!(error, "cannot flush the oversized script cache");
            REFUSED_RETRY
        }
        Err(_) => PERIOD,
    }
}

/// The bytes that scripts occupy, and a sixth of `maxmemory`. `None` without `maxmemory`.
fn size_and_limit(info: &Info) -> Option<(u64, u64)> {
    let bytes = |name: &str| info.get(name)?.parse::<u64>().ok();
    let maxmemory = bytes("maxmemory").filter(|it| *it > 0)?;
    let (limit, cached) = (
        (maxmemory / 6).max(LIMIT_MIN),
        bytes("used_memory_scripts_eval")?,
    );
    // The Lua heap also holds the garbage of one large script, which is no reason to flush all others.
    let heap = bytes("used_memory_vm_eval")?.min(cached.saturating_mul(HEAP_PER_CACHED_BYTE));
    Some((cached.saturating_add(heap), limit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heap_counts_only_as_far_as_cached_scripts_explain_it() {
        for (cached, heap, expected) in [(200, 23 << 20, false), (6 << 20, 12 << 20, true)] {
            let info = format!(
                "maxmemory:{}\r\nused_memory_scripts_eval:{cached}\r\nused_memory_vm_eval:{heap}\r\n",
                64 << 20
            );
            let (size, limit) = size_and_limit(&Info::parse(&info)).unwrap();
            assert_eq!(size > limit, expected, "{info}");
        }
    }
}
