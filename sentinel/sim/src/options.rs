//! What a run is like: sizes, timings and faults, all drawn from one seed.
//!
//! Each run has some kinds of faults and not others, so that rare combinations are not drowned by
//! the usual ones.

pub(crate) mod group;
pub(crate) mod persistence;

use std::{fmt, ops::RangeInclusive};

use duke_core::settings::Durability;
use rand::{Rng, RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

pub use self::group::Group;
use self::persistence::Persistence;
use crate::{
    cluster::Flavor,
    fault::Kind,
    mutant::Mutation,
    queue::{MILLI, Micros, SECOND},
};

/// Everything a run is made from.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Options {
    /// Of all randomness.
    pub seed: u64,
    /// What kind of group it is.
    pub group: Group,
    /// Set if a closed group is one shard of a cluster of such servers.
    pub shard: Option<Flavor>,
    /// Dukes of the group.
    pub dukes: usize,
    /// Of their places, so many are free at first: there Dukes may come that take others' place.
    pub spares: usize,
    /// Data nodes.
    pub nodes: usize,
    /// How many Dukes must find the master down.
    pub quorum: usize,
    /// Milliseconds.
    pub down_after: u64,
    /// Milliseconds.
    pub failover_timeout: u64,
    /// Replicas that are re-pointed at a time.
    pub parallel_syncs: u32,
    /// The shortest and longest way of a packet.
    pub delay: (Micros, Micros),
    /// Lost packets among a thousand.
    pub loss: u32,
    /// The shortest and longest time a Duke's disk takes.
    pub disk: (Micros, Micros),
    /// How much faster or slower Dukes' clocks may be, among a thousand.
    pub drift: i64,
    /// Clients, and the pause between two writes of one.
    pub clients: usize,
    /// Between two writes of a client.
    pub write_pause: Micros,
    /// Replicas that must be good for a write to be taken, and how late they may be, in seconds.
    pub min_replicas: (usize, u64),
    /// How long a whole copy takes.
    pub copying: Micros,
    /// How long a server reads its data in.
    pub loading: Micros,
    /// After which silence master and replica give each other up.
    pub replication_timeout: Micros,
    /// How servers keep their data.
    pub persistence: Persistence,
    /// Whether servers can hold their clients' writes, as they can since Redis 6.2, and let Dukes have them do so.
    pub hands_over: bool,
    /// How late agents tell the Dukes of a closed group that a server's process has exited, at most; nothing if they do not.
    pub reports_within: Option<Micros>,
    /// Whether servers want a password of the Dukes of an open group.
    pub password: bool,
    /// How many replicas have to confirm a client's write, if clients rely on that: so many that a majority of the nodes has
    /// it.
    pub confirmations: Option<usize>,
    /// Whether the Dukes of a closed group wait for a better replica rather than promote one that is far behind.
    pub durability: Durability,
    /// Kinds of faults that happen.
    pub faults: Vec<Kind>,
    /// The mean pause between two faults.
    pub fault_pause: Micros,
    /// Percentage of the faults that are aimed at the master.
    pub aim: u32,
    /// How long faults go on happening.
    pub chaos: Micros,
    /// Whether some hosts stay lost when the faults end.
    pub core: bool,
    /// A rule that is broken on purpose.
    pub mutation: Option<Mutation>,
}

/// Seeds of closed groups in which only Dukes have trouble, by what is left of them: none of those that showed a bug
/// before there were such runs.
const CALM: [u64; 3] = [7, 14, 17];
/// The same of open groups, which are given orders at any time and at any Duke.
const SHAKEN: [u64; 12] = [5, 10, 17, 27, 36, 44, 52, 63, 65, 73, 86, 94];
/// What may go wrong with a Duke there.
const DUKE_FAULTS: [Kind; 4] = [
    Kind::KillDuke,
    Kind::FreezeDuke,
    Kind::JumpClock,
    Kind::SlowDisk,
];

/// Seeds of closed groups whose Dukes are replaced, come and leave, by their last two digits: none of those that
/// showed a bug before there were such runs.
const CHANGING: [RangeInclusive<u64>; 4] = [27..=32, 74..=77, 79..=82, 92..=95];
/// The same of those where firewalls refuse Dukes' connections to servers that live.
const REJECTING: [RangeInclusive<u64>; 5] = [0..=3, 22..=23, 40..=41, 53..=55, 62..=63];
/// The same of those whose clients have their writes confirmed.
const CONFIRMING: [u64; 12] = [20, 34, 36, 38, 43, 46, 51, 57, 59, 65, 84, 85];
/// The same of those whose agents report their servers' ends.
const REPORTING: [u64; 18] = [
    0, 2, 7, 14, 23, 27, 32, 38, 41, 51, 54, 57, 62, 65, 79, 81, 85, 94,
];
/// The same of those that are `Bounded`, as Pipelines are unless told otherwise.
const BOUNDED: [u64; 32] = [
    0, 2, 3, 7, 9, 14, 22, 23, 25, 27, 30, 32, 34, 38, 40, 41, 51, 53, 54, 55, 57, 59, 62, 63, 65,
    70, 79, 80, 81, 84, 85, 92,
];
/// The same of those in which whole machines fail, in every other hundred.
const MACHINES: [u64; 18] = [
    2, 3, 7, 14, 23, 25, 38, 40, 41, 51, 53, 55, 57, 70, 79, 81, 84, 92,
];
/// No machine fails in a lower seed, because the tests search those for each mutant.
const MACHINES_FROM: u64 = 12_000;
/// Free places where Dukes are replaced.
const SPARES: usize = 3;

impl Options {
    /// What `seed` stands for.
    #[must_use]
    pub fn swarm(seed: u64) -> Self {
        let options = Self::managed(seed);
        if seed >= MACHINES_FROM && MACHINES.contains(&(seed % 200)) {
            options.with_machine_faults()
        } else {
            options
        }
    }

    /// Whether a Duke and a server can fail together.
    #[must_use]
    pub fn has_machine_faults(&self) -> bool {
        self.faults.iter().any(|kind| Kind::MACHINE.contains(kind))
    }

    /// The same run with faults of whole machines, and fewer of the others. A run that has them already is unchanged.
    #[must_use]
    pub fn with_machine_faults(mut self) -> Self {
        if self.has_machine_faults() {
            return self;
        }
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed ^ 0x3ac1);
        self.faults
            .retain(|kind| rng.random_bool(0.4) && *kind != Kind::Disobey);
        let certain = pick(&mut rng, &Kind::MACHINE);
        let kinds = Kind::MACHINE.into_iter();
        self.faults
            .extend(kinds.filter(|kind| rng.random_bool(0.5) || *kind == certain));
        self
    }

    /// A managed group in which each process fails by itself.
    fn managed(seed: u64) -> Self {
        let mut base = Self::base(seed);
        base.reports_within = REPORTING.contains(&(seed % 100)).then_some(4 * SECOND);
        if CONFIRMING.contains(&(seed % 100)) {
            base.nodes = base.nodes.max(2);
            base.confirmations = Some(base.nodes / 2);
            // Nothing is promised for replicas that somebody else takes back to a master which was replaced.
            base.faults.retain(|kind| *kind != Kind::Misdirect);
        }
        // They would wait for a replica that stays lost until the operator takes it out of the group, which the model does not.
        if BOUNDED.contains(&(seed % 100)) && !base.core {
            base.durability = Durability::Bounded;
        }
        let mut rng = ChaCha8Rng::seed_from_u64(seed ^ 0xca1f);
        let hands_over = rng.random_bool(0.85);
        if CHANGING.iter().any(|some| some.contains(&(seed % 100))) {
            return Self { hands_over, ..base }.with_changes();
        }
        if !CALM.contains(&(seed % 30)) {
            let base = Self { hands_over, ..base };
            let rejects = REJECTING.iter().any(|some| some.contains(&(seed % 100)));
            return if rejects { base.with_firewalls() } else { base };
        }
        let mut faults = vec![Kind::Order];
        let troubles = DUKE_FAULTS.into_iter().chain([Kind::Disobey]);
        faults.extend(troubles.filter(|_| rng.random_bool(0.4)));
        Self {
            hands_over,
            faults,
            loss: 0,
            ..base
        }
    }

    /// What `seed` stands for with a closed group in Cluster mode. It has a replica, may pause writes, and refuses `REPLICAOF`.
    #[must_use]
    pub fn shard(seed: u64) -> Self {
        let mut options = Self::swarm(seed);
        let mut rng = ChaCha8Rng::seed_from_u64(seed ^ 0x54a2);
        options.shard = Some(pick(&mut rng, &[Flavor::Redis, Flavor::Valkey]));
        (options.nodes, options.hands_over) = (options.nodes.max(2), true);
        options.faults.retain(|kind| *kind != Kind::Misdirect);
        options
    }

    /// The same with a group whose Dukes change.
    fn with_changes(self) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed ^ 0x2057);
        let mut faults = self.faults;
        // Few others: each takes time in which the operator does nothing.
        faults.retain(|_| rng.random_bool(0.5));
        faults.push(Kind::ReplaceDuke);
        let more = Kind::CHANGES.into_iter();
        faults.extend(more.filter(|_| rng.random_bool(0.6)));
        Self {
            dukes: self.dukes + SPARES,
            spares: SPARES,
            faults,
            core: false,
            ..self
        }
    }

    /// The same with firewalls, and time for a master to be well in between.
    fn with_firewalls(self) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed ^ 0xf17e);
        let mut faults = self.faults;
        faults.retain(|_| rng.random_bool(0.25));
        faults.push(Kind::Reject);
        Self {
            faults,
            loss: 0,
            chaos: 16 * SECOND,
            ..self
        }
    }

    /// The same for every kind of group.
    fn base(seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let dukes = pick(&mut rng, &[1, 2, 3, 3, 3, 3, 4, 5, 5]);
        let nodes = pick(&mut rng, &[1, 2, 2, 3, 3, 3, 4, 5]);
        let quorum = if rng.random_bool(0.7) {
            dukes / 2 + 1
        } else {
            rng.random_range(1..=dukes)
        };
        let slowest = pick(&mut rng, &[MILLI / 2, MILLI, 5 * MILLI, 40 * MILLI]);
        let disk = pick(&mut rng, &[MILLI, 5 * MILLI, 50 * MILLI, 400 * MILLI]);
        // A group whose network is slower than its patience never rests.
        let down_after = pick(&mut rng, &[100, 250, 1_000, 1_000, 3_000]).max(6 * slowest / MILLI);
        let needed = if nodes > 2 && rng.random_bool(0.4) {
            (nodes - 1) / 2
        } else {
            0
        };
        let mut faults: Vec<Kind> = Kind::ALL
            .into_iter()
            .filter(|_| rng.random_bool(0.4))
            .collect();
        if faults.is_empty() {
            faults.push(Kind::KillNode);
        }
        // Of a generator of their own, so that all other seeds mean what they meant before these were thought of.
        let mut late = ChaCha8Rng::seed_from_u64(seed ^ 0x10c4);
        if late.random_bool(0.4) {
            let more = Kind::MANAGED.into_iter();
            faults.extend(more.filter(|_| late.random_bool(0.4)));
        }
        Self {
            seed,
            group: Group::Managed,
            shard: None,
            dukes,
            spares: 0,
            nodes,
            quorum,
            down_after,
            failover_timeout: pick(&mut rng, &[1_000, 3_000, 10_000]),
            parallel_syncs: pick(&mut rng, &[1, 1, 2, 5]),
            delay: (slowest / 5, slowest),
            loss: pick(&mut rng, &[0, 0, 1, 20, 100]),
            disk: (disk / 10, disk),
            drift: pick(&mut rng, &[0, 0, 10, 100]),
            clients: rng.random_range(1..=3),
            write_pause: pick(&mut rng, &[20 * MILLI, 100 * MILLI, 500 * MILLI]),
            min_replicas: (needed, 2),
            copying: pick(&mut rng, &[20 * MILLI, 300 * MILLI, 2 * SECOND]),
            loading: pick(&mut rng, &[5 * MILLI, 100 * MILLI, 2 * SECOND]),
            replication_timeout: pick(&mut rng, &[3, 10, 60]) * SECOND,
            persistence: pick(
                &mut rng,
                &[
                    Persistence::Log,
                    Persistence::Log,
                    Persistence::Snapshot,
                    Persistence::Nothing,
                ],
            ),
            hands_over: true,
            reports_within: None,
            password: false,
            confirmations: None,
            durability: Durability::Async,
            faults,
            fault_pause: pick(&mut rng, &[200 * MILLI, 800 * MILLI, 3 * SECOND]),
            aim: pick(&mut rng, &[0, 30, 60]),
            chaos: pick(&mut rng, &[4, 8, 16]) * SECOND,
            core: rng.random_bool(0.4),
            mutation: None,
        }
    }

    /// What `seed` stands for with an open group. Nothing is tried of which stock Sentinel's protocol promises
    /// nothing: a sentinel that loses its file, and strangers that speak its language.
    #[must_use]
    pub fn standalone(seed: u64) -> Self {
        let base = Self::base(seed);
        let mut rng = ChaCha8Rng::seed_from_u64(seed ^ 0x0be4);
        let dukes = pick(&mut rng, &[3, 3, 3, 5]);
        let quorum = if rng.random_bool(0.7) {
            dukes / 2 + 1
        } else {
            rng.random_range(1..=dukes)
        };
        let slowest = base.delay.1;
        let down_after = pick(&mut rng, &[300, 1_000, 1_000, 3_000]).max(6 * slowest / MILLI);
        let mut faults = base.faults.clone();
        faults.retain(|kind| {
            !matches!(kind, Kind::WipeDuke | Kind::Stranger) && !Kind::MANAGED.contains(kind)
        });
        if ChaCha8Rng::seed_from_u64(seed ^ 0xd15c).random_bool(0.25) {
            faults.push(Kind::FailDisk);
        }
        let calm = rng.random_bool(0.1);
        if calm || faults.is_empty() {
            faults = vec![Kind::Order];
        }
        let is_shaken = SHAKEN.contains(&(seed % 100));
        if is_shaken {
            let mut rng = ChaCha8Rng::seed_from_u64(seed ^ 0xca1f);
            faults = vec![Kind::Order, pick(&mut rng, &DUKE_FAULTS)];
            faults.extend(DUKE_FAULTS.into_iter().filter(|_| rng.random_bool(0.4)));
        }
        Self {
            group: Group::Standalone,
            dukes,
            nodes: base.nodes.max(2),
            quorum,
            down_after,
            loss: if calm || is_shaken { 0 } else { base.loss },
            hands_over: rng.random_bool(0.8),
            password: rng.random_bool(0.3),
            core: base.core && faults != [Kind::Order] && !is_shaken,
            faults,
            ..base
        }
    }

    /// What `seed` stands for with such a group.
    #[must_use]
    pub fn of(group: Group, seed: u64) -> Self {
        match group {
            Group::Managed => Self::swarm(seed),
            Group::Standalone => Self::standalone(seed),
        }
    }

    /// Whether nothing goes wrong but that a healthy master is to be replaced.
    #[must_use]
    pub fn is_calm(&self) -> bool {
        self.faults == [Kind::Order] && self.must_keep_all()
    }

    /// Whether no acknowledged write may be lost: only Dukes have trouble, and the master is moved by servers that can help
    /// and are near enough for the time writes may stand still.
    #[must_use]
    pub fn must_keep_all(&self) -> bool {
        let near = 24 * self.delay.1 < self.down_after * MILLI;
        let is_harmless = |kind: &Kind| *kind == Kind::Order || DUKE_FAULTS.contains(kind);
        self.faults.iter().all(is_harmless) && self.loss == 0 && self.hands_over && near
    }

    /// A healthy group of three Dukes and three nodes in a fast network, where nothing goes wrong.
    #[must_use]
    pub fn at_rest(group: Group, writes_per_second: u64) -> Self {
        Self {
            group,
            dukes: 3,
            nodes: 3,
            quorum: 2,
            down_after: 1_000,
            failover_timeout: 10_000,
            parallel_syncs: 1,
            delay: (100, 500),
            loss: 0,
            disk: (MILLI, 2 * MILLI),
            drift: 0,
            clients: usize::from(writes_per_second > 0),
            write_pause: SECOND.checked_div(writes_per_second).unwrap_or(SECOND),
            min_replicas: (1, 2),
            faults: Vec::new(),
            chaos: 0,
            core: false,
            ..Self::swarm(1)
        }
    }

    /// A small group of which every schedule is run: whatever takes time takes the same each time, and nothing
    /// goes wrong by chance.
    #[must_use]
    pub(crate) fn small(seed: u64, dukes: usize, nodes: usize) -> Self {
        Self {
            seed,
            dukes,
            nodes,
            quorum: dukes / 2 + 1,
            down_after: 500,
            failover_timeout: 3_000,
            delay: (MILLI, MILLI),
            disk: (2 * MILLI, 2 * MILLI),
            write_pause: 200 * MILLI,
            min_replicas: (0, 2),
            copying: 20 * MILLI,
            loading: 20 * MILLI,
            replication_timeout: 3 * SECOND,
            persistence: Persistence::Log,
            chaos: 2_500 * MILLI,
            ..Self::at_rest(Group::Managed, 1)
        }
    }

    /// Votes needed to lead in the group as it begins.
    #[must_use]
    pub fn majority(&self) -> usize {
        (self.dukes - self.spares) / 2 + 1
    }
}

fn pick<T: Copy>(rng: &mut impl Rng, choices: &[T]) -> T {
    choices[rng.random_range(0..choices.len())]
}

impl fmt::Display for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = |(least, most): (Micros, Micros)| format!("{least}-{most}us");
        write!(
            f,
            "seed={:#x} group={:?} dukes={} spares={} nodes={} quorum={} down-after={}ms failover-timeout={}ms parallel-syncs={} \
             delay={} loss={}/1000 disk={} drift={}/1000 clients={} write-pause={}ms min-replicas={} copying={}ms \
             loading={}ms replication-timeout={}s persistence={:?} hands-over={} reports={} password={} \
             confirmations={:?} durability={} faults={:?} fault-pause={}ms aim={}% chaos={}s core={}",
            self.seed,
            self.group,
            self.dukes,
            self.spares,
            self.nodes,
            self.quorum,
            self.down_after,
            self.failover_timeout,
            self.parallel_syncs,
            millis(self.delay),
            self.loss,
            millis(self.disk),
            self.drift,
            self.clients,
            self.write_pause / MILLI,
            self.min_replicas.0,
            self.copying / MILLI,
            self.loading / MILLI,
            self.replication_timeout / SECOND,
            self.persistence,
            self.hands_over,
            self.reports_within.is_some(),
            self.password,
            self.confirmations,
            self.durability.as_str(),
            self.faults,
            self.fault_pause / MILLI,
            self.aim,
            self.chaos / SECOND,
            self.core,
        )?;
        if let Some(flavor) = self.shard {
            write!(f, " shard={flavor:?}")?;
        }
        if let Some(mutation) = self.mutation {
            write!(f, " mutation={mutation}")?;
        }
        Ok(())
    }
}
