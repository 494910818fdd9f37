//! A model of a fork under overwrites, sampled once a millisecond.

use super::*;

const LIMIT: u64 = 512 << 20;
const STOP: u64 = LIMIT / 20 * 19;

#[derive(Debug, Default)]
struct Outcome {
    /// When the use reached the point at which the guard stops the fork, in milliseconds.
    stopped: Option<u32>,
    delayed: Duration,
    longest: Duration,
}

/// A fork that takes `length` milliseconds in a container that uses `base` MiB. Writes copy `demand` KiB a millisecond.
fn fork(base: u64, length: u32, demand: u64) -> Outcome {
    stalling_fork(base, length, demand, length)
}

/// The same, but the fork reports no more progress after `stall` milliseconds. It is repeated once if it is stopped.
fn stalling_fork(base: u64, length: u32, demand: u64, stall: u32) -> Outcome {
    let first = attempt(base, length, demand, stall, false);
    assert!(first.longest <= Duration::from_millis(400), "{first:?}");
    if first.stopped.is_none() {
        return first;
    }
    attempt(base, length, demand, stall, true)
}

fn attempt(base: u64, length: u32, demand: u64, stall: u32, is_repeated: bool) -> Outcome {
    let reported = |millisecond: u32| millisecond.min(stall).saturating_sub(900) / 1000 * 1000;
    let sample = |millisecond: u32, used| Sample {
        at: Duration::from_millis(millisecond.into()),
        used,
        // A fork reports once a second, and the server reads that up to a second later.
        progress: f64::from(reported(millisecond)) / f64::from(length),
    };
    let (mut used, mut outcome, mut resumes) = (base << 20, Outcome::default(), Duration::ZERO);
    let mut pace = Pace::new(sample(0, used), STOP, LIMIT);
    if is_repeated {
        pace.escalate();
    }
    for millisecond in 1..length {
        let at = Duration::from_millis(millisecond.into());
        if at >= resumes {
            used = (used + (demand << 10)).min(base << 21);
        }
        if used > STOP {
            outcome.stopped = Some(millisecond);
            break;
        }
        if let Some(delay) = pace.delay(sample(millisecond, used)) {
            resumes = at + delay;
            outcome.delayed += delay;
            outcome.longest = outcome.longest.max(delay);
        }
    }
    outcome
}

#[test]
fn a_fork_of_a_full_server_ends_below_the_limit_at_any_write_rate() {
    for length in [500, 3000, 10_000] {
        for demand in [40, 400, 2000] {
            let outcome = fork(420, length, demand);
            assert_eq!(outcome.stopped, None, "{length} ms, {demand} KiB/ms");
        }
    }
}

#[test]
fn a_slow_fork_ends_as_long_as_it_advances() {
    for demand in [40, 400] {
        let outcome = fork(420, 60_000, demand);
        assert_eq!(outcome.stopped, None, "{demand} KiB/ms");
    }
}

#[test]
fn a_fork_ends_although_it_takes_seconds_to_sync_its_file() {
    for demand in [40, 400] {
        let outcome = stalling_fork(420, 15_000, demand, 10_000);
        assert_eq!(outcome.stopped, None, "{demand} KiB/ms");
    }
}

#[test]
fn a_late_report_does_not_lengthen_the_delays() {
    let outcome = fork(420, 4000, 600);
    assert!(outcome.longest <= Duration::from_millis(100), "{outcome:?}");
}

#[test]
fn ordinary_load_is_delayed_only_briefly() {
    let outcome = fork(420, 3000, 100);
    assert!(!outcome.delayed.is_zero());
    assert!(outcome.longest <= Duration::from_millis(50), "{outcome:?}");
}

#[test]
fn one_large_burst_among_small_ones_causes_no_long_delay() {
    let mut sample = Sample {
        at: Duration::ZERO,
        used: 420 << 20,
        progress: 0.0,
    };
    let mut pace = Pace::new(sample, STOP, LIMIT);
    sample.used += pace.allowance(sample.used);
    let delays = [512, 512, 512, 2048, 512].map(|kibibytes| {
        sample.used += kibibytes << 10;
        let delay = pace.delay(sample).unwrap();
        sample.at += delay + Duration::from_micros(1);
        delay.as_millis()
    });
    assert_eq!(delays.iter().max(), Some(&80), "{delays:?}");
}

#[test]
fn a_server_with_room_or_few_writes_is_not_delayed() {
    for (base, demand) in [(190, 4000), (300, 25), (420, 5)] {
        let outcome = fork(base, 3000, demand);
        assert_eq!(outcome.delayed, Duration::ZERO, "{base} MiB");
    }
}

#[test]
fn a_stalled_fork_reaches_the_limit_and_no_delay_reaches_a_second() {
    for (demand, stall) in [(40, 0), (4000, 0), (40, 5000)] {
        let outcome = stalling_fork(420, 600_000, demand, stall);
        assert!(outcome.stopped.is_some_and(|it| it < 80_000), "{outcome:?}");
        assert!(outcome.longest <= Duration::from_millis(750), "{outcome:?}");
    }
}

#[test]
fn no_report_hands_out_the_memory_of_a_fork_that_is_known_to_be_slow_or_was_just_noticed() {
    for (least, millisecond) in [(30, 1500), (0, 20)] {
        let sample = |millisecond, progress| Sample {
            at: Duration::from_millis(millisecond),
            used: 420 << 20,
            progress,
        };
        let mut pace = Pace::new(sample(0, 0.0), STOP, LIMIT);
        pace.expect(Duration::from_secs(least));
        pace.delay(sample(millisecond, 0.9));
        pace.delay(sample(millisecond + 200, 0.9));
        let allowance = pace.allowance(420 << 20) >> 20;
        assert!(allowance < 20, "{allowance} of 60 MiB with {least} s");
    }
}

#[test]
fn a_container_that_is_full_already_still_takes_writes() {
    let sample = |second, used| Sample {
        at: Duration::from_secs(second),
        used,
        progress: 0.0,
    };
    let mut pace = Pace::new(sample(0, LIMIT), STOP, LIMIT);
    assert_eq!(pace.delay(sample(1, LIMIT + (1 << 19))), None);
    let delays = [(2, 20), (3, 40)].map(|(at, more)| pace.delay(sample(at, LIMIT + (more << 20))));
    assert_eq!(delays, [40, 400].map(|it| Some(Duration::from_millis(it))));
}

#[test]
fn an_ordinary_fork_ends_at_the_first_attempt() {
    for (length, demand) in [(3000, 2000), (10_000, 400), (60_000, 40)] {
        let outcome = attempt(420, length, demand, length, false);
        assert_eq!(outcome.stopped, None, "{length} ms, {demand} KiB/ms");
    }
}
