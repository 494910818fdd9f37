//! `pipeline-mover fence`: makes the servers of a standby's source reject writes, or lifts that fence.
//!
//! It changes every server of a cluster, or else the master and the replicas that the Sentinels list. The fence is a
//! `min-replicas-to-write` too high to be met. Unless a partial fence is requested, no server is fenced until all have accepted a
//! no-op `CONFIG SET`; servers that are marked as failed or down are skipped. Lifting continues past servers that fail. The
//! fence's value encodes the previous settings, so both directions are stateless and can be interrupted and repeated.
//!
//! It never lifts a fence by itself, because only the caller can know that the standby was not promoted.

use futures::future::join_all;
use pipeline_mover_api::cluster::FenceReport;
use pipeline_mover_api::connection::Access;
use pipeline_mover_api::link::{Cause, Discovery, FENCE_REPLICAS, Problem, Source};

use super::settings::Reader;
use super::source::{self, server_problem};
use super::topology::Seed;
use crate::client::{Client, Error};

const REPLICAS: &str = "min-replicas-to-write";
const LAG: &str = "min-replicas-max-lag";
/// The last three digits of a fence are the previous `min-replicas-to-write`.
const PREVIOUS: u64 = 1_000;
const FENCE: u64 = 999_000_000;
/// The fence of a server whose `min-replicas-max-lag` was 0, which disables the check.
const FENCE_WITH_LAG: u64 = 998_000_000;
const DEFAULT_LAG: u64 = 10;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct Settings {
    replicas: u64,
    lag: u64,
}

impl Settings {
    /// The directives that set or lift the fence, in order. A fence that a user has set is left alone.
    fn changes(self, lifts: bool) -> Vec<(&'static str, u64)> {
        let previous = self.replicas % PREVIOUS;
        match (lifts, self.replicas - previous) {
            (true, FENCE) => vec![(REPLICAS, previous)],
            (true, FENCE_WITH_LAG) => vec![(LAG, 0), (REPLICAS, previous)],
            (false, _) if self.lag == 0 => {
                vec![(REPLICAS, FENCE_WITH_LAG + previous), (LAG, DEFAULT_LAG)]
            }
            (false, _) if self.replicas < FENCE_REPLICAS => vec![(REPLICAS, FENCE + previous)],
            _ => Vec::new(),
        }
    }
}

struct Server {
    address: String,
    client: Client,
    changes: Vec<(&'static str, u64)>,
}

impl Server {
    /// Connects, works out the changes that the server needs, and checks that `CONFIG SET` is permitted.
    async fn prepare(address: &str, access: &Access, lifts: bool) -> Result<Self, Problem> {
        let prepare = async {
            let mut client = Client::connect(address, access).await?;
            let settings = Reader::default().read(&mut client).await?;
            let number = |name: &str| {
                let number = settings.get(name).and_then(|it| it.parse::<u64>().ok());
                number.ok_or_else(|| Error::Protocol(format!("{name} is missing")))
            };
            let (replicas, lag) = (number(REPLICAS)?, number(LAG)?);
            let changes = Settings { replicas, lag }.changes(lifts);
            if !changes.is_empty() {
                set(&mut client, LAG, lag).await?;
            }
            Ok(Self {
                address: address.to_owned(),
                client,
                changes,
            })
        };
        prepare.await.map_err(|error| problem(address, &error))
    }

    /// Applies the changes, and returns whether there were any.
    async fn apply(mut self) -> Result<bool, Problem> {
        for (name, value) in &self.changes {
            let result = set(&mut self.client, name, *value).await;
            result.map_err(|error| problem(&self.address, &error))?;
        }
        Ok(!self.changes.is_empty())
    }
}

async fn set(client: &mut Client, name: &str, value: u64) -> Result<(), Error> {
    let value = value.to_string();
    let reply = client.call(&["CONFIG", "SET", name, &value]).await;
    reply.map(drop)
}

fn problem(address: &str, error: &Error) -> Problem {
    Problem {
        message: format!("source {address}: {error}"),
        ..server_problem(address, error)
    }
}

/// The address of every master and replica, and whether the cluster has marked it as failed.
async fn servers(source: &Source, needs_all_slots: bool) -> Result<Vec<(String, bool)>, Problem> {
    if let Some(topology) = Seed::default().topology(source).await? {
        if needs_all_slots {
            topology.slot_map()?;
        }
        let members = topology.members.into_iter();
        return Ok(members.map(|it| (it.address, it.has_failed)).collect());
    }
    let master = source::Monitor::default().probe(source).await?;
    let mut addresses = vec![master.address];
    if let Discovery::Sentinel(sentinels) = &source.master {
        addresses.extend(source::listed_replicas(sentinels).await.unwrap_or_default());
    }
    Ok(addresses.into_iter().map(|it| (it, false)).collect())
}

async fn fence(source: &Source, is_partial: bool) -> Result<usize, FenceReport> {
    let failed = |problem: Problem| FenceReport::Failed(problem.message);
    let refused = |problem: Problem| {
        if problem.cause == Cause::PermissionDenied {
            FenceReport::Forbidden(problem.message)
        } else {
            failed(problem)
        }
    };
    let servers = servers(source, !is_partial).await.map_err(failed)?;
    let live = servers.iter().filter(|(_, has_failed)| !has_failed);
    let prepared = live.map(|(address, _)| Server::prepare(address, &source.access, false));
    let prepared = join_all(prepared).await;
    let proceeds = is_partial && prepared.iter().any(Result::is_ok);
    if !proceeds && let Some(problem) = prepared.iter().find_map(|it| it.as_ref().err()) {
        return Err(refused(problem.clone()));
    }
    let applied = prepared
        .into_iter()
        .map(|server| async move { server?.apply().await });
    count(join_all(applied).await)
}

/// Lifts the fence wherever it can, even if some servers fail.
async fn lift(source: &Source) -> Result<usize, FenceReport> {
    let servers = servers(source, false).await;
    let servers = servers.map_err(|problem| FenceReport::Failed(problem.message))?;
    let lifted = servers.iter().map(|(address, has_failed)| async move {
        match Server::prepare(address, &source.access, true).await {
            Ok(server) => server.apply().await,
            Err(_) if *has_failed => Ok(false),
            Err(problem) => Err(problem),
        }
    });
    count(join_all(lifted).await)
}

fn count(results: Vec<Result<bool, Problem>>) -> Result<usize, FenceReport> {
    let changed = results.iter().filter(|it| matches!(it, Ok(true))).count();
    let failures = results.into_iter().filter_map(Result::err);
    let failures: Vec<String> = failures.map(|it| it.message).collect();
    if failures.is_empty() {
        Ok(changed)
    } else {
        Err(FenceReport::Failed(failures.join("; ")))
    }
}

pub(super) async fn run(mut source: Source, lifts: bool, partial: Option<String>) -> FenceReport {
    // The configured address may belong to the part of the source that is down.
    if let (Discovery::Address(seed), Some(address)) = (&mut source.master, &partial) {
        seed.clone_from(address);
    }
    let result = if lifts {
        Box::pin(lift(&source)).await
    } else {
        Box::pin(fence(&source, partial.is_some())).await
    };
    result.map_or_else(|report| report, FenceReport::Changed)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The settings after at most `commands` of the changes.
    fn after(mut settings: Settings, lifts: bool, commands: usize) -> Settings {
        for (name, value) in settings.changes(lifts).into_iter().take(commands) {
            if name == LAG {
                settings.lag = value;
            } else {
                settings.replicas = value;
            }
        }
        settings
    }

    #[test]
    fn lifting_restores_the_settings_after_any_interruption() {
        for (replicas, lag) in [(0, 10), (2, 5), (1, 0), (999, 0)] {
            let before = Settings { replicas, lag };
            for commands in 0..=2 {
                let interrupted = after(before, false, commands);
                let fenced = after(interrupted, false, 2);
                assert!(fenced.replicas >= FENCE_REPLICAS && fenced.lag > 0);
                assert_eq!(fenced.changes(false), []);
                assert_eq!(after(interrupted, true, 2), before);
                assert_eq!(after(after(fenced, true, commands), true, 2), before);
            }
        }
    }

    #[test]
    fn the_fence_of_a_user_is_left_alone() {
        let (replicas, lag) = (FENCE_REPLICAS, 10);
        for lifts in [false, true] {
            assert_eq!(Settings { replicas, lag }.changes(lifts), []);
        }
    }
}
