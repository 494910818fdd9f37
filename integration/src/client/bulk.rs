//! Much data, quickly: writes numbered keys until a server holds so many megabytes, and counts later how many
//! of them a server has.
//!
//! Runs where the pods are reachable (`testbed fill`, `testbed fill-up`, `testbed count`, on a node).

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use tokio::time::timeout;

use super::wire::{Wire, encode};

/// Begins the keys, by default.
pub(super) const FILLED: &str = "filled";
/// How long a value is; with its key and the server's own needs a key takes about a kilobyte.
const VALUE: usize = 1000;
/// How many commands are under way at once.
const BATCH: usize = 500;
/// From this many keys on, each command writes several.
const LARGE: usize = 1_000_000;
/// How long a server may take for a batch, or to hand everything to its replicas.
const PATIENCE: Duration = Duration::from_mins(1);

/// The most bytes that [`fill_up`] writes before it waits for the replicas.
const STEP: usize = 2 << 20;
/// Writes the keys from `ARGV[1]` to just before `ARGV[2]`, with the further arguments in turn as their values.
const WRITE: &str = "for i = tonumber(ARGV[1]), ARGV[2] - 1 do \
    redis.call('SET', KEYS[1] .. ':' .. i, ARGV[3 + i % (#ARGV - 2)]) end return 1";
/// Looks up a key often. Each lookup advances the rehashing of the key table.
const REHASH: &str = "for i = 1, 100000 do redis.call('EXISTS', KEYS[1]) end return 1";

/// What the keys and values look like.
#[derive(Debug, Args)]
pub struct Shape {
    /// Begins each key. A hash tag keeps all keys in one shard.
    #[arg(long, default_value = FILLED)]
    pub(super) prefix: String,
    /// The lengths of the values, which are used in turn.
    #[arg(long, value_delimiter = ',', default_values_t = [VALUE])]
    pub(super) sizes: Vec<usize>,
}

/// The key of a number.
fn key(prefix: &str, number: usize) -> String {
    format!("{prefix}:{number}")
}

/// Writes `count` keys at `address` (`host:port`), and waits until `witnesses` replicas have them all.
///
/// # Errors
/// When a write is refused, or too few replicas have everything within a minute.
pub async fn fill(address: &str, prefix: &str, count: usize, witnesses: usize) -> Result<()> {
    let mut wire = Wire::open(address).await?;
    let value = noise(VALUE);
    let numbers: Vec<usize> = (0..count).collect();
    // One command per key would make this client the bottleneck of a fill with gigabytes.
    let (name, width) = if count < LARGE {
        ("SET", 1)
    } else {
        ("MSET", 50)
    };
    for batch in numbers.chunks(BATCH * width) {
        let mut commands = String::new();
        for group in batch.chunks(width) {
            let keys: Vec<String> = group.iter().map(|number| key(prefix, *number)).collect();
            let mut words = vec![name];
            words.extend(keys.iter().flat_map(|key| [key.as_str(), value.as_str()]));
            commands += &encode(&words)?;
        }
        wire.send(&commands).await?;
        for _ in batch.chunks(width) {
            let answer = timeout(PATIENCE, wire.next()).await??;
            ensure!(answer == ["OK"], "a write said {answer:?}");
        }
        if count >= LARGE {
            // Replicas that fall behind would overrun their output buffers.
            wait_for_replicas(&mut wire, witnesses).await?;
        }
    }
    wait_for_replicas(&mut wire, witnesses).await
}

/// Adds keys until the server at `address` uses `percent` of its `maxmemory`, or there are `most`. Returns their number
/// once `witnesses` replicas have them.
///
/// # Errors
/// When the server has no `maxmemory` or refuses a write, or too few replicas follow.
pub async fn fill_up(
    address: &str,
    shape: &Shape,
    percent: usize,
    most: Option<usize>,
    witnesses: usize,
) -> Result<usize> {
    let mut wire = Wire::open_patiently(address).await?;
    let values: Vec<String> = shape.sizes.iter().copied().map(noise).collect();
    // A key takes about a hundred bytes more than its value.
    let per_key = shape.sizes.iter().sum::<usize>() / values.len().max(1) + 100;
    let (mut keys, mut lookups) = (0, 0);
    loop {
        wire.send(&encode(&["INFO", "memory"])?).await?;
        let info = timeout(PATIENCE, wire.next()).await??.concat();
        let field = |name: &str| {
            let value = info.lines().find_map(|line| line.strip_prefix(name));
            let value = value.and_then(|it| it.parse::<usize>().ok());
            value.with_context(|| format!("INFO has no {name}"))
        };
        let target = field("maxmemory:")? / 100 * percent;
        ensure!(target > 0, "the server has no maxmemory");
        let used = field("used_memory:")?.saturating_sub(field("mem_not_counted_for_evict:")?);
        // A server keeps its old key table beside a doubled one until it has moved every key.
        if used > target + STEP && lookups < 100 {
            wire.send(&encode(&["EVAL", REHASH, "1", &shape.prefix])?)
                .await?;
            timeout(PATIENCE, wire.next()).await??;
            lookups += 1;
            continue;
        }
        // Half of the room, because the replication backlog may grow by as much as the data.
        let count = (target.saturating_sub(used) / 2).min(STEP) / per_key;
        let count = most.map_or(count, |most| count.min(most - keys));
        if count == 0 {
            return Ok(keys);
        }
        let [first, end] = [keys, keys + count].map(|it| it.to_string());
        let mut words = vec!["EVAL", WRITE, "1", &shape.prefix, &first, &end];
        words.extend(values.iter().map(String::as_str));
        wire.send(&encode(&words)?).await?;
        timeout(PATIENCE, wire.next()).await??;
        wait_for_replicas(&mut wire, witnesses).await?;
        keys += count;
    }
}

async fn wait_for_replicas(wire: &mut Wire, witnesses: usize) -> Result<()> {
    let patience = PATIENCE.as_millis().to_string();
    wire.send(&encode(&["WAIT", &witnesses.to_string(), &patience])?)
        .await?;
    let answer = timeout(2 * PATIENCE, wire.next()).await??.concat();
    let have: usize = answer.parse().context("WAIT answers with a number")?;
    ensure!(
        have >= witnesses,
        "{have} replicas have everything, not {witnesses}"
    );
    Ok(())
}

/// How many of the `count` keys the server at `address` has.
///
/// # Errors
/// When the server does not answer.
pub async fn count(address: &str, prefix: &str, count: usize) -> Result<u64> {
    let mut wire = Wire::open(address).await?;
    let mut found = 0_u64;
    let numbers: Vec<usize> = (0..count).collect();
    for batch in numbers.chunks(BATCH) {
        let keys: Vec<String> = batch.iter().map(|number| key(prefix, *number)).collect();
        let mut words = vec!["EXISTS"];
        words.extend(keys.iter().map(String::as_str));
        wire.send(&encode(&words)?).await?;
        let answer = timeout(PATIENCE, wire.next()).await??.concat();
        let kept: u64 = answer.parse().context("EXISTS answers with a number")?;
        found = found.saturating_add(kept);
    }
    Ok(found)
}

/// A value that no server can compress: copies and snapshots are as large as the data.
pub(super) fn noise(length: usize) -> String {
    let mut state = 0x9E37_79B9_7F4A_7C15_u64;
    let mut letter = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        let letters = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
        char::from(letters[usize::from(state.to_le_bytes()[3] & 63)])
    };
    (0..length).map(|_| letter()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_has_its_length_and_no_pattern() {
        let value = noise(VALUE);
        assert_eq!(value.len(), VALUE);
        let distinct: std::collections::BTreeSet<&[u8]> = value.as_bytes().chunks(4).collect();
        assert!(distinct.len() > 240, "{}", distinct.len());
    }
}
