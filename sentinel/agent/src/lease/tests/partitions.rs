//! The lease under random partitions, one after the other, in virtual time.
//!
//! A seed draws a group of three or five data nodes with one, three or five Dukes, and for each partition whom the master still
//! reaches, how quickly, and for how long. The Dukes name it throughout. Two things have to hold:
//!
//! - without a majority of the Dukes and without all replicas the master takes writes for [`BOUND`] at most, however the cut
//!   changes meanwhile;
//! - a majority that stays in reach, or all replicas if they do, keep writes from being held.
//!
//! `PARTITIONED=COUNT` plays so many seeds.

use rand::rngs::ChaCha8Rng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::stage::Cable;

const SEEDS: u64 = 60;
/// In these a Duke comes in reach just as others go, and its late answer completes a majority with theirs.
const LATE_MAJORITIES: [u64; 7] = [349, 1724, 3865, 4891, 5136, 7766, 8234];
/// How many partitions follow each other in a run.
const PARTITIONS: usize = 6;
/// From one write of the client to the next.
const WRITE_PERIOD: Duration = Duration::from_millis(10);

/// How the master reaches the others.
#[derive(Clone, Debug)]
struct Partition {
    dukes: Vec<Cable>,
    replicas: Vec<Cable>,
    lasts: Duration,
}

/// A master with its agent, and the others.
struct Group {
    master: Stage,
    dukes: Electorate,
    replicas: Vec<Replica>,
    begun: Instant,
}

/// A replica, as its master knows it.
struct Replica {
    server: Stage,
    /// When in each second it acknowledges.
    beat: Duration,
    /// In which second of the run that arrived last; nothing while it is not connected.
    heard: Option<u64>,
}

const fn is_whole(cable: &Cable) -> bool {
    matches!(cable, Cable::Whole(_))
}

impl Partition {
    /// One in which so many of the others are `missing`, on average.
    fn draw(rng: &mut ChaCha8Rng, dukes: usize, replicas: usize, missing: f64) -> Self {
        let lasts = Duration::from_millis(rng.random_range(1_000..5_000));
        let mut cable = |_| match (rng.random_bool(missing), rng.random_bool(0.8)) {
            (false, _) => Cable::Whole(Duration::from_millis(rng.random_range(0..=10))),
            (true, true) => Cable::Cut,
            (true, false) => Cable::Refused,
        };
        Self {
            dukes: (0..dukes).map(&mut cable).collect(),
            replicas: (0..replicas).map(&mut cable).collect(),
            lasts,
        }
    }

    /// Whether the same majority of the Dukes, or all replicas, are in reach in all these partitions.
    fn is_backed_throughout(row: &[Self]) -> bool {
        let dukes = row[0].dukes.len();
        let stays = |duke: &usize| row.iter().all(|it| is_whole(&it.dukes[*duke]));
        (0..dukes).filter(stays).count() > dukes / 2
            || row.iter().all(|it| it.replicas.iter().all(is_whole))
    }
}

impl Group {
    fn start(rng: &mut ChaCha8Rng, dukes: usize, replicas: usize) -> Self {
        let replica = |_| Replica {
            server: Stage::start(IN_SYNC),
            beat: WRITE_PERIOD * rng.random_range(0..100),
            heard: Some(0),
        };
        let group = Self {
            master: Stage::start(MASTER),
            dukes: Electorate::start(dukes, replicas),
            replicas: (0..replicas).map(replica).collect(),
            begun: Instant::now(),
        };
        let own = group.master.address().to_string();
        group.dukes.give_durability("bounded");
        group.dukes.name(&vec![Some(own.as_str()); dukes]);
        start(&group.master, &group.dukes);
        group
    }

    /// Returns for how long the master took writes meanwhile.
    async fn endure(&mut self, partition: &Partition) -> Duration {
        for (cable, duke) in partition.dukes.iter().zip(&self.dukes.addresses) {
            cable.lay(&duke.to_string());
        }
        for (cable, replica) in partition.replicas.iter().zip(&self.replicas) {
            cable.lay(&replica.server.address().to_string());
        }
        let (end, mut writable) = (Instant::now() + partition.lasts, Duration::ZERO);
        while Instant::now() < end {
            self.hear_replicas(&partition.replicas);
            sleep(WRITE_PERIOD).await;
            if self.master.held_until() < Some(Instant::now()) {
                writable += WRITE_PERIOD;
            }
        }
        writable
    }

    /// Has the master list its replicas as a server does: one that is cut off stays, with a lag that grows.
    fn hear_replicas(&mut self, cables: &[Cable]) {
        let now = self.begun.elapsed();
        let mut lines = vec!["role:master".to_owned()];
        for (number, (replica, cable)) in self.replicas.iter_mut().zip(cables).enumerate() {
            let since_beat = now.saturating_sub(replica.beat).subsec_nanos();
            replica.heard = match cable {
                Cable::Whole(_) if since_beat < WRITE_PERIOD.subsec_nanos() => Some(now.as_secs()),
                Cable::Whole(_) | Cable::Cut => replica.heard,
                Cable::Refused => None,
            };
            if let (Some(heard), Address::Tcp(at)) = (replica.heard, replica.server.address()) {
                let (ip, port, lag) = (at.ip(), at.port(), now.as_secs() - heard);
                lines.push(format!(
                    "slave{number}:ip={ip},port={port},state=online,offset=7,lag={lag}"
                ));
            }
        }
        self.master.say_in_info(lines.join("\r\n"));
    }
}

/// Whatever the run has started ends with it.
fn in_virtual_time<T>(run: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    runtime.block_on(run)
}

/// Returns the longest time for which writes were taken in vain, or what went wrong.
async fn play(seed: u64) -> Result<Duration, String> {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let (dukes, replicas) = (1 + 2 * rng.random_range(0..3), 2 * rng.random_range(1..3));
    let mut group = Group::start(rng, dukes, replicas);
    let mut row = vec![Partition::draw(rng, dukes, replicas, 0.0); 2];
    group.endure(&row[0]).await;
    let (mut in_vain, mut longest) = (Duration::ZERO, Duration::ZERO);
    for _ in 0..PARTITIONS {
        let missing = [0.1, 0.3, 0.6][rng.random_range(0..3)];
        let (partition, holds) = (
            Partition::draw(rng, dukes, replicas, missing),
            group.master.holds(),
        );
        let writable = group.endure(&partition).await;
        row.push(partition);
        let [last, lately] = [1, 3].map(|count| &row[row.len() - count..]);
        in_vain = if Partition::is_backed_throughout(last) {
            Duration::ZERO
        } else {
            in_vain + writable
        };
        longest = longest.max(in_vain);
        if longest > BOUND {
            return Err(format!("takes writes for {longest:?} in vain: {lately:?}"));
        }
        if Partition::is_backed_throughout(lately) && group.master.holds() > holds {
            return Err(format!("holds writes without need: {lately:?}"));
        }
    }
    Ok(longest)
}

#[test]
fn writes_wait_in_time_and_only_with_need_in_any_partition() {
    let seeds = std::env::var("PARTITIONED").map_or(SEEDS, |count| count.parse().unwrap());
    let (mut longest, mut failures) = (Duration::ZERO, Vec::new());
    for seed in (0..seeds).chain(LATE_MAJORITIES) {
        match in_virtual_time(play(seed)) {
            Ok(in_vain) => longest = longest.max(in_vain),
            Err(failure) => failures.push(format!("seed {seed} {failure}")),
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    println!("figure: in {seeds} runs writes were taken in vain for {longest:?} at most");
}

/// Two Dukes of three, or both replicas, are all who back the master. One is `far`; the other one is cut off after this `time`.
/// Returns for how long the master takes writes then.
async fn lose_near_backer(are_dukes: bool, far: Duration, time: Duration) -> Duration {
    let partition = |near, lasts| {
        let (backers, gone) = ([near, Cable::Whole(far), Cable::Cut], [Cable::Cut; 3]);
        let (dukes, replicas) = if are_dukes {
            (backers, gone)
        } else {
            (gone, backers)
        };
        Partition {
            dukes: dukes.into(),
            replicas: replicas[..2].into(),
            lasts,
        }
    };
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    let mut group = Group::start(rng, 3, 2);
    group.endure(&Partition::draw(rng, 3, 2, 0.0)).await;
    group
        .endure(&partition(Cable::Whole(Duration::ZERO), time))
        .await;
    let is_near_enough = 2 * far < OVERDUE;
    assert!(
        !is_near_enough || group.master.holds() == 0,
        "{are_dukes}, {far:?}"
    );
    group.endure(&partition(Cable::Cut, 2 * NOTICE)).await
}

#[test]
fn a_slow_answer_does_not_lengthen_the_lease() {
    for are_dukes in [true, false] {
        for far in [70, 140, 180, 240].map(Duration::from_millis) {
            for time in (2_000..2_800).step_by(80).map(Duration::from_millis) {
                let in_vain = in_virtual_time(lose_near_backer(are_dukes, far, time));
                assert!(
                    in_vain <= BOUND,
                    "{in_vain:?}: {are_dukes}, {far:?}, {time:?}"
                );
            }
        }
    }
}
