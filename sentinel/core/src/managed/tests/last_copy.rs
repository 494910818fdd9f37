//! After which first crashes a group of two saves its replica before the election.

use super::*;

const MIB: u64 = 1 << 20;
const MASTER: SocketAddr = SocketAddr::new(
    std::net::IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1)),
    1,
);

/// A Duke whose master answered a PING at time zero, with this `maxmemory` and resident memory in MiB.
fn watching(maxmemory: u64, resident: u64) -> Managed {
    let mut duke = only_duke().0;
    for node in duke.nodes.values_mut() {
        node.link.ponged(duke.now, &Frame::simple("PONG"));
    }
    let (maxmemory, resident) = (maxmemory * MIB, resident * MIB);
    let text = format!(
        "run_id:a\r\nrole:master\r\nmaxmemory:{maxmemory}\r\nused_memory_rss:{resident}\r\n"
    );
    duke.info_answered(MASTER, duke.now, &Frame::bulk(text));
    replica_reports(&mut duke, "up");
    duke
}

fn replica_reports(duke: &mut Managed, link: &str) {
    let text = format!(
        "run_id:b\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:1\r\nmaster_link_status:{link}\r\n\
         slave_repl_offset:900\r\ndb0:keys=1,expires=0\r\n"
    );
    let replica = SocketAddr::new(MASTER.ip(), 2);
    duke.info_answered(replica, duke.now, &Frame::bulk(text));
}

fn exits(duke: &mut Managed, millis: u64) {
    duke.now = Time::from_millis(millis);
    duke.process_exited("a");
}

/// Lets the replica confirm the crash, and returns whether the election waits for its snapshot.
fn waits(duke: &mut Managed) -> bool {
    duke.judge();
    replica_reports(duke, "down");
    duke.consult();
    assert!(duke.agreement.is_reached());
    duke.save_last_copy();
    duke.last_copy.awaited().is_some()
}

#[test]
fn a_crash_waits_only_if_a_command_had_time_to_fill_the_memory() {
    // `maxmemory` and resident memory in MiB, and the milliseconds that filling the rest takes.
    for (maxmemory, resident, time) in [
        (128, 128, 6),
        (128, 16, 34),
        (2048, 2048, 102),
        (8192, 16, 512),
        (8192, 8192, 409),
        (0, 16, 512),
    ] {
        for (silence, is_expected) in [(time - 1, false), (time, true)] {
            let mut duke = watching(maxmemory, resident);
            exits(&mut duke, silence);
            let case = (maxmemory, resident, silence);
            assert_eq!(waits(&mut duke), is_expected, "{case:?}");
        }
    }
}

#[test]
fn the_time_that_the_kernel_takes_to_free_the_memory_does_not_count() {
    let mut duke = watching(8192, 8192);
    exits(&mut duke, 200);
    duke.now = Time::from_millis(900);
    duke.suspect_death(MASTER);
    assert!(!waits(&mut duke));
}

#[test]
fn a_connection_that_a_living_master_closed_says_nothing_about_a_later_crash() {
    let mut duke = watching(2048, 2048);
    duke.suspect_death(MASTER);
    duke.info_answered(
        MASTER,
        duke.now,
        &Frame::bulk("run_id:a\r\nrole:master\r\n"),
    );
    exits(&mut duke, 900);
    assert!(waits(&mut duke));
}

#[test]
fn the_snapshot_after_an_overload_may_take_two_minutes() {
    let mut duke = watching(128, 128);
    exits(&mut duke, 100);
    assert!(waits(&mut duke));
    for (seconds, is_expected) in [(119, true), (121, false)] {
        duke.now = Time::from_millis(seconds * 1000);
        duke.save_last_copy();
        assert_eq!(duke.last_copy.delays_election(), is_expected);
    }
}
