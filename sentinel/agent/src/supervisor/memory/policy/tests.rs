//! Tables of memory samples and the decisions that they lead to.

use super::Action::{KillServer, StopFork};
use super::*;

/// A sample in a container of 256 MiB.
fn usage(used: u64, sockets: u64) -> Usage {
    Usage {
        used: used * MIB,
        anonymous: (used - sockets) * MIB,
        sockets: sockets * MIB,
        limit: 256 * MIB,
    }
}

fn master() -> Activity {
    Activity {
        is_master: true,
        may_pause: true,
        ..Activity::default()
    }
}

/// The actions for samples that are `step` milliseconds apart, each with the used MiB that caused it. A fork of 0 is none.
fn actions(step: u64, samples: &[u64], forks: &[i32], resident: u64) -> Vec<(u64, Action)> {
    let (mut policy, mut now) = (Policy::default(), Duration::ZERO);
    let decide = |(index, used): (usize, &u64)| {
        now += Duration::from_millis(step);
        let fork = forks.get(index).copied().filter(|it| *it != 0);
        Some((
            *used,
            policy.decide(now, usage(*used, 0), fork, resident * MIB, master())?,
        ))
    };
    samples.iter().enumerate().filter_map(decide).collect()
}

#[test]
fn only_a_server_that_is_running_into_the_limit_is_killed() {
    for (name, step, samples, resident, expected) in [
        ("a burst", 20, &[100, 200, 239, 245][..], 200, Some(245)),
        (
            "a burst that ends in time",
            20,
            &[10, 200, 240, 240, 100],
            200,
            None,
        ),
        (
            "a small burst near the limit",
            1,
            &[240, 245, 250, 252],
            200,
            None,
        ),
        (
            "slow growth",
            150,
            &[240, 245, 250, 252, 253, 255],
            200,
            Some(255),
        ),
        ("an old burst", 150, &[100, 239, 239, 245], 200, None),
        ("full but steady", 1, &[255, 255, 255], 200, None),
        ("shrinking", 1, &[256, 255], 200, None),
        ("another process", 20, &[100, 200, 255], 90, None),
    ] {
        let expected = expected.map(|used| (used, KillServer));
        assert_eq!(
            actions(step, samples, &[], resident),
            expected.as_slice(),
            "{name}"
        );
    }
}

#[test]
fn a_fork_is_stopped_once_and_before_the_server() {
    for (name, samples, forks, expected) in [
        ("it fits", [150, 200, 230, 150], [0, 7, 7, 0], &[][..]),
        (
            "it is still exiting",
            [200, 241, 255, 200],
            [0, 7, 7, 0],
            &[(241, StopFork)],
        ),
        (
            "a retry",
            [200, 241, 200, 242],
            [7, 7, 8, 8],
            &[(241, StopFork), (242, StopFork)],
        ),
        (
            "a full server",
            [244, 246, 249, 251],
            [0, 7, 7, 7],
            &[(251, StopFork)],
        ),
        (
            "the server grows",
            [200, 241, 245, 255],
            [7, 7, 0, 0],
            &[(241, StopFork), (255, KillServer)],
        ),
    ] {
        assert_eq!(actions(150, &samples, &forks, 200), expected, "{name}");
    }
}

#[test]
fn a_fork_always_gets_half_of_the_free_memory() {
    for (baseline, limit, expected) in [
        (1000, 2000, 1900),
        (50, 100, 84),
        (1980, 2000, 1990),
        (101, 100, 100),
    ] {
        assert_eq!(fork_threshold(baseline << 20, limit << 20) >> 20, expected);
    }
}

#[test]
fn socket_pressure_needs_full_sockets_and_little_free_memory() {
    for (used, sockets, begins, continues) in [
        (210, 50, true, true),
        (190, 50, false, true),
        (180, 170, false, true),
        (120, 110, false, false),
        (190, 20, false, false),
        (254, 6, false, false),
    ] {
        let found = [false, true].map(|had| has_socket_pressure(usage(used, sockets), had));
        assert_eq!(
            found,
            [begins, continues],
            "{used} MiB with {sockets} in sockets"
        );
    }
}

#[test]
fn the_guard_works_harder_near_the_limit() {
    for (used, milliseconds, near) in [(16, 60, false), (216, 10, true), (300, 1, true)] {
        let usage = usage(used, 0);
        assert_eq!(
            (
                Policy::default().pause(usage, master()).as_millis(),
                is_near(usage)
            ),
            (milliseconds, near)
        );
    }
}

#[test]
fn a_growing_fork_causes_no_socket_pressure() {
    let mut policy = Policy::default();
    policy.decide(Duration::ZERO, usage(210, 25), Some(7), 0, master());
    let pressure = [25, 50]
        .map(|sockets| has_socket_pressure(policy.without_fork(usage(235, sockets)), false));
    assert_eq!(pressure, [false, true]);
}

#[test]
fn the_processes_of_an_idle_server_are_not_listed() {
    for (fork, used, expected) in [(None, 220, false), (None, 221, true), (Some(7), 220, true)] {
        let mut policy = Policy::default();
        policy.decide(Duration::ZERO, usage(220, 0), fork, 0, master());
        assert_eq!(policy.needs_processes(usage(used, 0)), expected);
    }
}

#[test]
fn writes_are_paced_only_while_work_takes_memory_near_the_limit() {
    let with = |change: fn(&mut Activity)| {
        let mut activity = master();
        change(&mut activity);
        activity
    };
    let (idle, sync) = (master(), with(|it| it.is_syncing = true));
    let disk = with(|it| it.unwritten = 8 * MIB);
    let replica = with(|it| it.has_slow_replica = true);
    for (name, used, fork, activity, expected) in [
        ("a fork", [200, 220], Some(7), idle, Some(true)),
        ("few writes", [200, 202], Some(7), idle, Some(false)),
        ("a fork with room", [100, 160], Some(7), idle, Some(false)),
        ("a full sync", [200, 220], None, sync, Some(true)),
        ("a slow disk", [200, 201], None, disk, Some(true)),
        ("its buffer is copied", [200, 210], None, disk, Some(true)),
        ("with a fork", [200, 201], Some(7), disk, Some(false)),
        ("a slow disk with room", [100, 140], None, disk, None),
        ("a slow replica", [200, 239], None, replica, None),
        ("its disconnect", [241, 243], None, replica, Some(true)),
        ("growing data", [241, 243], None, idle, None),
    ] {
        let (mut policy, mut now, mut delayed_until) = (Policy::default(), Duration::ZERO, None);
        for used in used {
            now += Duration::from_millis(10);
            policy.decide(now, usage(used, 0), fork, 0, master());
            delayed_until = policy
                .brake(now, usage(used, 0), activity, now)
                .paused_until;
        }
        assert_eq!(delayed_until.map(|it| it > now), expected, "{name}");
    }
}

#[test]
fn a_fork_is_paced_for_the_length_of_the_last_one() {
    // The MiB at which the last fork ended after so many seconds, and whether the next one is delayed at these MiB.
    for (last, seconds, used, is_delayed) in [
        (210, 1, 212, false),
        (210, 7, 212, true),
        (210, 4, 211, false),
        (245, 4, 211, true),
    ] {
        let mut policy = Policy::default();
        let mut sample = |millisecond, used, fork| {
            let now = Duration::from_millis(millisecond);
            policy.decide(now, usage(used, 0), fork, 0, master());
            policy
                .brake(now, usage(used, 0), master(), now)
                .paused_until
                > Some(now)
        };
        sample(0, 200, Some(7));
        sample(seconds * 1000, 200, Some(7));
        sample(seconds * 1000 + 1, last, Some(7));
        sample(60_000, 200, None);
        sample(61_000, 200, Some(8));
        assert_eq!(
            sample(61_700, used, Some(8)),
            is_delayed,
            "{last} {seconds}"
        );
    }
}

/// The last decision for samples that are ten milliseconds apart, of a fork that began at 200 MiB.
fn braked(policy: &mut Policy, samples: &[u64], activity: Activity) -> (Option<Action>, Brakes) {
    let (mut last, mut now) = (
        None,
        policy.recent.back().map(|it| it.0).unwrap_or_default(),
    );
    for used in samples {
        now += Duration::from_millis(10);
        let action = policy.decide(now, usage(*used, 0), Some(7), 0, activity);
        last = Some((action, policy.brake(now, usage(*used, 0), activity, now)));
    }
    last.unwrap()
}

#[test]
fn the_server_is_suspended_where_a_pause_does_harm_or_does_not_hold() {
    let (migrating, syncing) = (
        Activity {
            may_pause: false,
            ..master()
        },
        Activity {
            is_syncing: true,
            ..master()
        },
    );
    let replica = Activity {
        is_master: false,
        ..master()
    };
    for (name, samples, activity, expected) in [
        ("the pause holds", [200, 212, 213], master(), (true, false)),
        (
            "a slot migration",
            [200, 212, 212],
            migrating,
            (false, true),
        ),
        ("a bulk load", [200, 212, 215], master(), (false, true)),
        (
            "the same in a full sync",
            [200, 212, 221],
            syncing,
            (true, true),
        ),
        ("a standby", [200, 212, 215], replica, (true, true)),
    ] {
        let (_, brakes) = braked(&mut Policy::default(), &samples, activity);
        let found = (
            brakes.paused_until.is_some(),
            brakes.suspended_until.is_some(),
        );
        assert_eq!(found, expected, "{name}");
    }
}

#[test]
fn a_server_that_has_not_answered_for_long_is_not_suspended() {
    let activity = Activity {
        may_pause: false,
        ..master()
    };
    for (answered, expected) in [(1000, Some(1040)), (720, Some(1020)), (600, None)] {
        let (mut policy, now) = (Policy::default(), Duration::from_secs(1));
        let mut brakes = Brakes::default();
        for used in [200, 220] {
            policy.decide(now, usage(used, 0), Some(7), 0, master());
            brakes = policy.brake(
                now,
                usage(used, 0),
                activity,
                Duration::from_millis(answered),
            );
        }
        assert_eq!(brakes.suspended_until, expected.map(Duration::from_millis));
    }
}

#[test]
fn a_spare_replica_lags_instead_of_pausing_the_master_until_its_lag_fills_the_memory() {
    let spare = Activity {
        is_master: false,
        may_lag: true,
        ..master()
    };
    for (lag, is_delayed, expected) in
        [(2, false, None), (7, true, None), (9, true, Some(StopFork))]
    {
        let mut policy = Policy::default();
        braked(&mut policy, &[200, 212], spare);
        let lag = lag * MIB;
        let (action, brakes) = braked(&mut policy, &[215], Activity { lag, ..spare });
        let found = (
            brakes.lag_room.is_some(),
            brakes.paused_until > Some(Duration::ZERO),
            action,
        );
        assert_eq!(found, (true, is_delayed, expected), "{lag}");
    }
    let (_, brakes) = braked(&mut Policy::default(), &[200, 202], spare);
    assert!(brakes.lag_room.is_none(), "a fork with room needs no lag");
}

#[test]
fn a_replica_that_is_needed_stops_its_fork_and_does_not_lag_in_the_next() {
    let needed = Activity {
        is_master: false,
        ..master()
    };
    let spare = Activity {
        may_lag: true,
        ..needed
    };
    let mut policy = Policy::default();
    braked(&mut policy, &[200, 212], spare);
    assert_eq!(
        braked(&mut policy, &[212], needed).0,
        Some(Action::Postpone)
    );
    let now = Duration::from_secs(2);
    policy.decide(now, usage(200, 0), None, 0, master());
    policy.brake(now, usage(200, 0), spare, now);
    let (_, brakes) = braked(&mut policy, &[200, 212], spare);
    assert!(
        brakes.lag_room.is_none() && brakes.paused_until > Some(now),
        "{brakes:?}"
    );
}

#[test]
fn a_replica_that_catches_up_postpones_its_fork_while_memory_grows_despite_a_pause() {
    let new = Activity {
        is_master: false,
        is_catching_up: true,
        ..master()
    };
    for (last, expected) in [(222, Some(Action::Postpone)), (216, None)] {
        let (action, brakes) = braked(&mut Policy::default(), &[200, 212, last], new);
        assert_eq!(
            (action, brakes.suspended_until),
            (expected, None),
            "{last} MiB"
        );
    }
}
