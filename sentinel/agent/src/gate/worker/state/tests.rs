//! The gate's transitions, on a clock that the tests advance.

use std::net::Ipv4Addr;

use super::Signal::{Abort, Flow, Stop};
use super::*;

const ID: Id = [b'a'; 40];
const REPLICA: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));
const MOMENT: Duration = Duration::from_millis(1);

type Outcome = (Option<Ticket>, Signal);

fn outcome(effects: Effects) -> Outcome {
    (effects.released, effects.signal)
}

fn master(offset: u64) -> Sample {
    Sample {
        run_id: [b'm'; 40],
        is_master: true,
        id: ID,
        offset,
        former: None,
        has_backlog: true,
        is_syncing: false,
    }
}

fn demoted(offset: u64) -> Sample {
    Sample {
        is_master: false,
        ..master(offset)
    }
}

fn replica(offset: u64) -> Sample {
    Sample {
        run_id: [b'r'; 40],
        ..demoted(offset)
    }
}

struct Gate {
    state: State,
    now: Instant,
}

impl Gate {
    /// In front of a master at offset 0 that needs one confirmation.
    fn new() -> Self {
        let now = Instant::now();
        let mut gate = Self {
            state: State::new(now),
            now,
        };
        gate.configure(Mode::Holding, 1, false);
        gate.sample(master(0));
        gate
    }

    fn configure(&mut self, mode: Mode, confirmations: usize, is_replaced: bool) -> Outcome {
        let config = Config {
            mode,
            port: 1,
            tls_port: 2,
            confirmations: 2,
            buffer_bytes: 1,
            connections: 1,
        };
        let authorisation = Authorisation {
            term: ID,
            members: [REPLICA].into(),
            confirmations,
        };
        outcome(
            self.state
                .configure(&config, Some(authorisation), is_replaced, self.now),
        )
    }

    fn reply(&mut self) -> Ticket {
        self.state.ticket(|| self.now).0
    }

    fn sample(&mut self, sample: Sample) -> Outcome {
        let (ticket, _) = self.state.begin_barrier(self.now);
        outcome(self.state.observe(ticket, sample, true, self.now))
    }

    /// A reply that has to wait until the replica has `offset`.
    fn write(&mut self, offset: u64) -> Ticket {
        let ticket = self.reply();
        assert_eq!(self.sample(master(offset)), (None, Flow));
        ticket
    }

    fn confirm(&mut self, offset: u64) -> Outcome {
        outcome(self.state.hear(REPLICA, replica(offset), self.now).0)
    }

    fn lose(&mut self) -> Outcome {
        outcome(self.state.lose_server(self.now))
    }

    fn wait(&mut self, time: Duration) -> Outcome {
        self.now += time;
        outcome(self.state.tick(self.now).0)
    }

    fn progress(&mut self) -> Progress {
        self.state.progress(Some(ID), self.now)
    }
}

#[test]
fn a_new_gate_holds_replies_and_opens_with_its_first_sample() {
    let now = Instant::now();
    let mut state = State::new(now);
    assert_eq!(state.ticket(|| now), (1, true));
    assert_eq!(state.lose_server(now), Effects::default());
    assert!(!state.is_open());
    assert!(Gate::new().state.is_open());
}

#[test]
fn a_reply_leaves_once_the_replica_has_its_offset() {
    let mut gate = Gate::new();
    let ticket = gate.write(10);
    assert_eq!(gate.confirm(9), (None, Flow));
    assert!(gate.state.awaits(REPLICA));
    let (effects, is_new) = gate.state.hear(REPLICA, replica(10), gate.now + MOMENT);
    assert_eq!(
        (effects.released, effects.held_for),
        (Some(ticket), Some(MOMENT))
    );
    assert!(is_new && !effects.is_waiting && !gate.state.awaits(REPLICA));
    let repeated = gate.state.hear(REPLICA, replica(10), gate.now + MOMENT);
    assert_eq!(repeated, (Effects::default(), false));
}

#[test]
fn a_request_in_flight_does_not_cover_a_later_reply() {
    let mut gate = Gate::new();
    gate.confirm(10);
    let first = gate.reply();
    let (request, _) = gate.state.begin_barrier(gate.now);
    let second = gate.reply();
    assert!(second > first);
    let effects = gate.state.observe(request, master(10), true, gate.now);
    assert_eq!(effects.released, Some(first));
    assert_eq!(gate.sample(master(20)), (None, Flow));
    assert_eq!(gate.confirm(20), (Some(second), Flow));
}

#[test]
fn only_the_first_reply_with_a_ticket_reads_the_clock() {
    let mut gate = Gate::new();
    let ticket = gate.reply();
    assert_eq!(
        gate.state.ticket(|| panic!("a second clock read")),
        (ticket, false)
    );
}

#[test]
fn a_retry_covers_the_replies_of_an_unanswered_request() {
    let mut gate = Gate::new();
    let (ticket, since) = (gate.reply(), gate.now);
    gate.state.begin_barrier(gate.now);
    gate.wait(STALL);
    assert!(!gate.progress().is_stalled);
    assert_eq!(gate.wait(MOMENT), (None, Flow));
    assert!(gate.progress().is_stalled);
    assert_eq!(gate.sample(master(10)), (None, Stop));
    assert_eq!(gate.progress().overdue, Some(since));
    assert_eq!(gate.confirm(10), (Some(ticket + 1), Flow));
    assert!(!gate.progress().is_stalled);
}

#[test]
fn a_stall_stops_requests_releases_nothing_and_is_logged_once() {
    let mut gate = Gate::new();
    let ticket = gate.write(10);
    assert_eq!(gate.wait(STALL), (None, Flow));
    assert_eq!(gate.wait(MOMENT), (None, Stop));
    for expected in [None, Some(LongStall::Began), None] {
        assert_eq!(gate.progress().long_stall, expected);
        assert_eq!(gate.wait(LOGGED_STALL), (None, Stop));
    }
    assert_eq!(gate.confirm(10), (Some(ticket), Flow));
    assert_eq!(gate.progress().long_stall, Some(LongStall::Ended));
    assert_eq!(gate.progress().long_stall, None);
}

#[test]
fn a_server_that_may_have_lost_data_gets_a_new_session() {
    let restarted = Sample {
        run_id: [b'n'; 40],
        ..master(10)
    };
    let resynced = Sample {
        id: [b'b'; 40],
        ..demoted(10)
    };
    for sample in [restarted, resynced, master(9)] {
        let mut gate = Gate::new();
        gate.write(10);
        gate.reply();
        assert_eq!(gate.sample(sample), (None, Abort), "{sample:?}");
        assert!(gate.state.is_open());
        assert_eq!(gate.confirm(10), (None, Flow), "{sample:?}");
    }
}

#[test]
fn a_lost_servers_session_ends_with_its_last_confirmation() {
    assert_eq!(Gate::new().lose(), (None, Abort));
    let mut gate = Gate::new();
    let (first, second) = (gate.write(10), gate.write(20));
    assert_eq!(gate.lose(), (None, Stop));
    assert!(!gate.state.is_open());
    assert_eq!(gate.confirm(10), (Some(first), Stop));
    assert_eq!(gate.confirm(20), (Some(second), Abort));
}

#[test]
fn a_repeated_loss_keeps_the_first_deadline() {
    let mut gate = Gate::new();
    gate.write(10);
    for signal in [Stop, Abort] {
        assert_eq!(gate.lose(), (None, Stop));
        assert_eq!(gate.wait(LAST_CONFIRMATION / 2), (None, signal));
    }
    assert_eq!(gate.confirm(10), (None, Flow));
    assert!(!gate.state.is_open());
}

#[test]
fn a_server_that_returns_in_time_keeps_its_session() {
    let mut gate = Gate::new();
    let ticket = gate.write(10);
    gate.lose();
    assert_eq!(gate.sample(master(10)), (None, Flow));
    assert_eq!(gate.wait(LAST_CONFIRMATION), (None, Flow));
    assert_eq!(gate.confirm(10), (Some(ticket), Flow));
}

#[test]
fn a_demoted_server_releases_only_confirmed_replies_until_its_deadline() {
    for offset in [10, 20] {
        let mut gate = Gate::new();
        let (first, second) = (gate.write(10), gate.write(20));
        assert_eq!(gate.sample(demoted(20)), (None, Stop));
        let ticket = if offset == 10 { first } else { second };
        assert_eq!(gate.confirm(offset), (Some(ticket), Stop));
        assert_eq!(gate.wait(DEMOTION / 2), (None, Stop));
        assert_eq!(gate.sample(demoted(20)), (None, Stop));
        assert_eq!(gate.wait(DEMOTION / 2), (None, Abort));
    }
}

#[test]
fn a_lower_count_releases_replies_unless_the_master_is_replaced() {
    for is_replaced in [false, true] {
        let mut gate = Gate::new();
        gate.configure(Mode::Holding, 2, false);
        let ticket = gate.write(10);
        assert_eq!(gate.confirm(10), (None, Flow));
        let expected = if is_replaced {
            (None, Abort)
        } else {
            (Some(ticket), Flow)
        };
        assert_eq!(gate.configure(Mode::Holding, 1, is_replaced), expected);
        assert_eq!(gate.state.is_open(), !is_replaced);
    }
}

#[test]
fn the_configured_count_applies_if_the_dukes_have_none() {
    let mut gate = Gate::new();
    assert_eq!(gate.progress().confirmations, Some(1));
    gate.configure(Mode::Holding, 0, false);
    assert_eq!(gate.progress().confirmations, Some(2));
    for master_id in [None, Some([b'b'; 40])] {
        assert_eq!(gate.state.progress(master_id, gate.now).confirmations, None);
    }
}

#[test]
fn passing_releases_all_replies_until_the_gate_holds_again() {
    let mut gate = Gate::new();
    gate.write(10);
    let ticket = gate.reply();
    assert_eq!(gate.wait(STALL * 2), (None, Stop));
    assert_eq!(
        gate.configure(Mode::Passing, 1, false),
        (Some(ticket), Flow)
    );
    assert_eq!(gate.reply(), 0);
    assert!(!gate.state.awaits(REPLICA));
    assert_eq!(gate.configure(Mode::Exclusive, 1, false), (None, Stop));
    assert!(gate.reply() > ticket);
}

#[test]
fn members_are_asked_early_only_for_replies_that_follow_a_write() {
    for (offset, has_reply, expected) in [(10, true, true), (10, false, false), (0, true, false)] {
        let mut gate = Gate::new();
        gate.sample(master(offset));
        if has_reply {
            gate.reply();
        }
        assert_eq!(gate.state.begin_barrier(gate.now).1, expected);
        assert_eq!(gate.state.early_barriers(), u64::from(expected));
    }
}

#[test]
fn a_tick_requests_a_sample_when_the_gate_is_idle_or_waiting() {
    let mut gate = Gate::new();
    for expected in [false, true] {
        gate.now += IDLE_PERIOD / 2;
        assert_eq!(gate.state.tick(gate.now).1, expected);
    }
    gate.write(10);
    assert!(gate.state.tick(gate.now).1);
}
