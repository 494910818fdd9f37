//! The link's state of the source and of its streams. It decides when a server may replicate, and derives the status. No I/O.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use pipeline_mover_api::cluster::Report;
use pipeline_mover_api::link::{
    Cause, Check, Config, Discovery, Finding, Lag, Master, Position, Problem, Status,
};
use tokio_util::sync::CancellationToken;

use super::checks;
use super::guard::{Divergence, Guard};
use super::shard::Outcome;
use super::source::Probe;
use super::stop::Stop;

/// How long the source may lack a usable replica before the link copies from its master.
const REPLICA_WAIT: Duration = Duration::from_secs(15);
/// The longest pause after failed syncs. Each attempt may cost the source a fork.
const RETRY_MAX: Duration = Duration::from_mins(2);
/// When the failures of a server that has stopped trying are forgotten.
const FAILURE_EXPIRY: Duration = Duration::from_hours(1);
/// How long the other servers of a shard get to attach to one that was promoted.
const PROMOTION_PAUSE: Duration = Duration::from_secs(5);
const SAMPLES_MAX: usize = 1024;

pub(super) struct State {
    config: Config,
    guard: Guard,
    probe: Option<Result<Probe, Problem>>,
    divergence: Option<Divergence>,
    /// The time of the last sample that was dropped because a server had reached it.
    complete_at: Option<Timestamp>,
    fence: Option<Position>,
    /// Offsets of the master that no server has reached, and when the link first saw them.
    samples: VecDeque<(u64, Instant, Timestamp)>,
    streams: BTreeMap<SocketAddr, Stream>,
    failures: BTreeMap<IpAddr, Failure>,
    without_replica_since: Option<Instant>,
    pub(super) report: Report,
    /// Cancelled to end all open streams.
    pub(super) halt: CancellationToken,
    paused_until: Option<Instant>,
    pub(super) stop: Stop,
}

/// The connection of one server.
pub(super) struct Stream {
    pub(super) history: String,
    pub(super) offset: u64,
    /// Whether the server has yet to load a snapshot.
    pub(super) is_syncing: bool,
    pub(super) is_from_master: bool,
}

/// The consecutive failed attempts of one server.
struct Failure {
    count: u32,
    last: Instant,
    problem: Problem,
}

impl State {
    pub(super) fn new(config: Config) -> Self {
        let mut guard = Guard::default();
        guard.configure(config.history.as_ref());
        Self {
            config,
            guard,
            probe: None,
            divergence: None,
            complete_at: None,
            fence: None,
            samples: VecDeque::new(),
            streams: BTreeMap::new(),
            failures: BTreeMap::new(),
            without_replica_since: None,
            report: Report::default(),
            halt: CancellationToken::new(),
            paused_until: None,
            stop: Stop::default(),
        }
    }

    pub(super) const fn config(&self) -> &Config {
        &self.config
    }

    pub(super) fn configure(&mut self, config: Config) {
        if config.history != self.config.history {
            self.guard.configure(config.history.as_ref());
        }
        if config != self.config {
            self.failures.clear();
            self.stop.end_pause();
            self.config = config;
            self.judge();
        }
    }

    fn judge(&mut self) {
        if let Some(Ok(master)) = &self.probe {
            self.divergence = self.guard.check(&master.info).err();
        }
    }

    pub(super) fn conclude(&mut self, outcome: Outcome, now: Instant, time: Timestamp) {
        if outcome.is_harmful {
            std::mem::take(&mut self.halt).cancel();
        }
        self.report = outcome.report;
        self.record(outcome.probe, now, time);
    }

    /// Pauses a shard's streams when a server disconnects after reaching the fence, as it does when it is promoted.
    ///
    /// Servers in Cluster mode cannot be detached beforehand. A replica that received a later ping or expiry than its new
    /// master would need a full sync.
    pub(super) fn detect_promotion(&mut self, server: SocketAddr, now: Instant) {
        let ends = self.streams.get(&server).zip(self.fence.as_ref());
        let is_at_fence =
            ends.is_some_and(|(it, fence)| !it.is_syncing && it.offset >= fence.offset);
        if is_at_fence && self.config.shard.is_some() {
            self.paused_until = Some(now + PROMOTION_PAUSE);
            std::mem::take(&mut self.halt).cancel();
        }
    }

    pub(super) fn record(&mut self, probe: Result<Probe, Problem>, now: Instant, time: Timestamp) {
        let previous = self.probe.replace(probe).and_then(Result::ok);
        let fence = self.fence.take();
        self.failures
            .retain(|_, failure| now < failure.last + FAILURE_EXPIRY);
        self.judge();
        let (Some(Ok(master)), None) = (&self.probe, self.divergence) else {
            return;
        };
        let (history, offset) = (master.history().to_owned(), master.offset());
        if previous.is_some_and(|previous| previous.history() != history) {
            self.without_replica_since = None;
        }
        if master.fenced == Some(true) {
            // Keep the first position. Pings and expiries keep advancing a fenced master's offset, so a lagging server
            // might never reach the latest.
            let kept = fence.filter(|fence| fence.history == history);
            self.fence = kept.or(Some(Position { history, offset }));
        }
        self.sample(offset, now, time);
    }

    fn sample(&mut self, offset: u64, now: Instant, time: Timestamp) {
        self.complete_at = self.last_complete();
        let reached = self.guard.reached();
        self.samples
            .retain(|(sample, ..)| Some(*sample) > reached && *sample <= offset);
        if self.samples.len() == SAMPLES_MAX {
            self.samples = self.samples.iter().copied().step_by(2).collect();
        }
        self.samples.push_back((offset, now, time));
    }

    /// When the standby last had everything that the master had. The master can keep responding after its stream has
    /// stopped, so only a sample that a server has reached counts.
    fn last_complete(&self) -> Option<Timestamp> {
        let reached = self.guard.reached();
        let sample = self
            .samples
            .iter()
            .rfind(|(offset, ..)| Some(*offset) <= reached);
        sample.map(|(.., time)| *time).or(self.complete_at)
    }

    pub(super) const fn is_probe_failing(&self) -> bool {
        matches!(self.probe, Some(Err(_)))
    }

    pub(super) fn master(&self) -> Option<&Probe> {
        self.probe.as_ref()?.as_ref().ok()
    }

    /// Notes the position from which a server asks to continue.
    pub(super) fn announce(&mut self, history: &str, offset: u64) {
        self.guard.advance(history, offset);
    }

    /// The master that a server may replicate now, or why it has to wait.
    pub(super) fn admit(&self, server: IpAddr, now: Instant) -> Result<Probe, String> {
        if self.paused_until.is_some_and(|end| now < end) {
            return Err("another server may have been promoted".to_owned());
        }
        let failure = self.failures.get(&server).filter(|failure| {
            let pause = Duration::from_secs(2_u64.saturating_pow(failure.count - 1));
            now < failure.last + pause.min(RETRY_MAX)
        });
        if let Some(problem) = self
            .source_problem()
            .or_else(|| self.stop.obstacle(self.fence.is_some(), now).cloned())
            .or_else(|| Some(failure?.problem.clone()))
        {
            return Err(problem.message);
        }
        let master = self.master().filter(|_| self.config.target.is_some());
        master
            .cloned()
            .ok_or_else(|| "the link is starting".to_owned())
    }

    /// Notes that the source has no usable replica, and returns whether to copy from its master instead.
    pub(super) fn miss_replica(&mut self, now: Instant) -> bool {
        let since = *self.without_replica_since.get_or_insert(now);
        // While the source is fenced, applications wait for the standby.
        self.fence.is_some() || now >= since + REPLICA_WAIT
    }

    pub(super) fn open(&mut self, server: SocketAddr, stream: Stream) {
        self.guard
            .begin(&stream.history, stream.is_syncing.then_some(stream.offset));
        if !stream.is_from_master {
            self.without_replica_since = None;
        }
        self.streams.insert(server, stream);
    }

    pub(super) fn stream(&self, server: SocketAddr) -> Option<&Stream> {
        self.streams.get(&server)
    }

    /// Notes that a server was sent more of the stream.
    pub(super) fn relay(&mut self, server: SocketAddr, bytes: u64) {
        if let Some(stream) = self.streams.get_mut(&server) {
            stream.offset += bytes;
            if !stream.is_syncing {
                self.guard.advance(&stream.history, stream.offset);
            }
        }
    }

    /// Notes an acknowledgement, which a server sends only after it has loaded the snapshot.
    pub(super) fn acknowledge(&mut self, server: SocketAddr) {
        self.failures.remove(&server.ip());
        if let Some(stream) = self.streams.get_mut(&server) {
            self.stop
                .acknowledge(&stream.history, stream.offset, stream.is_syncing);
            stream.is_syncing = false;
            self.guard.advance(&stream.history, stream.offset);
        }
    }

    pub(super) fn close(&mut self, server: SocketAddr) -> Option<Stream> {
        self.streams.remove(&server)
    }

    pub(super) fn fail(&mut self, server: IpAddr, problem: Problem, last: Instant) {
        let count = self
            .failures
            .get(&server)
            .map_or(0, |failure| failure.count)
            + 1;
        self.failures.insert(
            server,
            Failure {
                count,
                last,
                problem,
            },
        );
    }

    pub(super) fn status(&self, now: Instant) -> Status {
        let syncing = self
            .streams
            .values()
            .filter(|stream| stream.is_syncing)
            .count();
        let streaming = self.streams.len() - syncing;
        // A single failure is normal when the source fails over.
        let failure = self
            .failures
            .values()
            .find(|failure| failure.count > 1 && streaming == 0);
        Status {
            problem: self
                .source_problem()
                .or_else(|| self.stop.problem().cloned())
                .or_else(|| Some(failure?.problem.clone())),
            master: self.master().map(|master| Master {
                address: master.address.clone(),
                history: master.history().to_owned(),
                offset: master.offset(),
            }),
            last_contact: self.last_complete(),
            history: self
                .guard
                .history()
                .filter(|_| self.divergence.is_none())
                .map(str::to_owned),
            streaming,
            syncing,
            lag: self.lag(now),
            fence: self.fence.clone(),
            findings: self.findings(),
        }
    }

    fn source_problem(&self) -> Option<Problem> {
        let master = match self.probe.as_ref()? {
            Ok(master) => master,
            Err(problem) => return Some(problem.clone()),
        };
        if let Some(target) = &self.config.target
            && let Err(problem) = checks::compatibility(&master.info, target)
        {
            return Some(problem);
        }
        let what = match self.divergence? {
            Divergence::Unrelated if master.info.keys() == 0 => "is empty",
            Divergence::Unrelated => "has an unrelated replication ID",
            Divergence::RolledBack => "has gone back to older data",
        };
        Some(Problem {
            cause: Cause::SourceDiverged,
            message: format!(
                "source {} {what}, so the standby keeps its own data",
                master.address
            ),
        })
    }

    fn lag(&self, now: Instant) -> Option<Lag> {
        let master = self.master().filter(|_| self.divergence.is_none())?;
        let reached = self.guard.reached()?;
        let oldest = self.samples.iter().find(|(offset, ..)| *offset > reached);
        let age = oldest.map_or(Duration::ZERO, |(_, seen, _)| {
            now.saturating_duration_since(*seen)
        });
        Some(Lag {
            bytes: master.offset().saturating_sub(reached),
            milliseconds: age.as_millis().try_into().unwrap_or(u64::MAX),
        })
    }

    fn findings(&self) -> Vec<Finding> {
        let (Some(master), Some(target)) = (self.master(), &self.config.target) else {
            return Vec::new();
        };
        let rights = master.fenced.is_none().then(|| Finding {
            check: Check::Rights,
            message: "the source forbids CONFIG GET, so a fence cannot be verified; grant +config|get (a Pipeline \
                      needs only a running operator), or stop all writers and promote by force"
                .to_owned(),
        });
        let source = &self.config.source;
        // The link's own connections have port 0.
        let is_group = matches!(source.master, Discovery::Sentinel(_))
            || source.replica_address.is_some()
            || master
                .info
                .records("slave")
                .any(|replica| replica.get("port") != Some(&"0"));
        let uses_master = self.streams.values().any(|stream| stream.is_from_master);
        let topology = (is_group && uses_master).then(|| Finding {
            check: Check::Topology,
            message: "the standby copies from the source's master, where it counts for min-replicas-to-write; make a \
                      replica reachable through spec.standby.source.sentinel or replicaAddress"
                .to_owned(),
        });
        let (memory, modules) = (
            checks::memory(&master.info, target),
            checks::modules(&master.info, target),
        );
        let commands = checks::commands(&master.info, &master.commands, target);
        [memory, modules, commands, rights, topology]
            .into_iter()
            .flatten()
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::net::Ipv4Addr;

    use serde_json::json;

    use super::*;
    use crate::client::Info;

    const SERVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1);

    fn state() -> (State, impl Fn(u64) -> Instant) {
        let config = json!({
            "listen": { "address": SERVER, "passwordFiles": [] },
            "http": SERVER,
            "source": { "master": { "address": "old:6379" }, "access": {} },
            "target": { "version": "7.2.0" },
            "history": "a",
        });
        let start = Instant::now();
        let state = State::new(serde_json::from_value(config).unwrap());
        (state, move |seconds| start + Duration::from_secs(seconds))
    }

    fn see(state: &mut State, offset: u64, now: Instant) {
        let probe = Probe {
            address: "old:6379".to_owned(),
            fenced: Some(false),
            settings: BTreeMap::new(),
            commands: BTreeSet::new(),
            replicas: None,
            info: Info::parse(&format!("master_replid:a\nmaster_repl_offset:{offset}")),
        };
        state.record(
            Ok(probe),
            now,
            Timestamp::from_second(offset.cast_signed()).unwrap(),
        );
    }

    #[test]
    fn the_last_contact_is_not_later_than_the_first_missing_write() {
        let (mut state, at) = state();
        let contact = |state: &State| state.status(at(9)).last_contact.map(Timestamp::as_second);
        see(&mut state, 100, at(1));
        assert_eq!(contact(&state), None);
        state.announce("a", 150);
        for offset in [200, 300] {
            see(&mut state, offset, at(offset / 100));
            assert_eq!(contact(&state), Some(100));
        }
        state.announce("a", 300);
        assert_eq!(contact(&state), Some(300));
    }

    #[test]
    fn lag_is_the_age_of_the_oldest_missing_write() {
        let (mut state, at) = state();
        for second in 1..=3 {
            see(&mut state, second * 100, at(second));
        }
        assert_eq!(state.lag(at(4)), None);
        for (reached, bytes, milliseconds) in [(50, 250, 3000), (200, 100, 1000), (310, 0, 0)] {
            state.announce("a", reached);
            assert_eq!(
                state.lag(at(4)),
                Some(Lag {
                    bytes,
                    milliseconds
                })
            );
        }
    }

    #[test]
    fn a_long_outage_keeps_its_start_in_bounded_memory() {
        let (mut state, at) = state();
        state.announce("a", 0);
        for second in 1..=3000 {
            see(&mut state, second, at(second));
        }
        assert!(state.samples.len() <= SAMPLES_MAX);
        assert_eq!(state.lag(at(3001)).unwrap().milliseconds, 3_000_000);
    }

    #[test]
    fn failed_syncs_back_off_until_one_succeeds() {
        let (mut state, at) = state();
        see(&mut state, 0, at(0));
        let problem = Problem {
            cause: Cause::SyncFailed,
            message: String::new(),
        };
        for pause in [1, 2, 4, 8, 16, 32, 64, 120, 120] {
            state.fail(SERVER.ip(), problem.clone(), at(0));
            assert!(state.admit(SERVER.ip(), at(pause - 1)).is_err());
            assert!(state.admit(SERVER.ip(), at(pause)).is_ok());
            assert_eq!(state.status(at(0)).problem.is_some(), pause > 1);
        }
        state.acknowledge(SERVER);
        assert!(state.admit(SERVER.ip(), at(0)).is_ok());
    }

    #[test]
    fn the_master_is_used_only_after_waiting_for_a_replica() {
        let (mut state, at) = state();
        let used = [0, 14, 15].map(|second| state.miss_replica(at(second)));
        assert_eq!(used, [false, false, true]);
    }
}
