//! A master that says it is a replica: at once believed of another process, after a while of the same one.

use duke_core::{Input, LinkError, LinkId, LinkInput};
use duke_resp::Frame;

use crate::{
    OTHER,
    promotion::{master, replica},
    stage::Stage,
};

/// A Duke that has just heard from its master that it is one; and the connection it did so on. So many must
/// find it down together.
fn watching(quorum: u32) -> (Stage, LinkId) {
    let mut stage = Stage::new(&format!(
        "port 26379\nsentinel myid 1111111111111111111111111111111111111111\n\
         sentinel monitor pond 10.0.0.1 6379 {quorum}\n\
         sentinel down-after-milliseconds pond 1000\n"
    ));
    stage.written();
    let link = stage.command_link(6379, &master("a"));
    stage.ask("PSUBSCRIBE *sdown");
    stage.answers();
    (stage, link)
}

/// A Duke that knows of its master and one replica, and has heard neither.
fn knowing_a_replica(quorum: u32) -> Stage {
    let mut stage = Stage::new(&format!(
        "port 26379\nsentinel monitor pond 10.0.0.1 6379 {quorum}\nsentinel down-after-milliseconds pond 1000\n\
         sentinel known-replica pond 10.0.0.2 6380\n"
    ));
    stage.written();
    stage
}

fn restarted(stage: &mut Stage, link: LinkId, says: &Frame) -> LinkId {
    stage.tell(Input::Link(link, LinkInput::Down(LinkError::Reset)));
    stage.pass(1);
    stage.command_link(6379, says)
}

/// Events, told while `link` answers for so long.
fn told_within(stage: &mut Stage, link: LinkId, says: &Frame, millis: u64) -> String {
    for _ in 0..millis / 10 {
        stage.reply(link, "PING", &Frame::simple("PONG"));
        stage.reply(link, "INFO", says);
        stage.pass(10);
    }
    format!("{:?}", stage.answers())
}

#[test]
fn another_process_that_is_a_replica_is_no_master_any_more() {
    let (mut stage, link) = watching(2);
    restarted(&mut stage, link, &replica("b"));
    let told = format!("{:?}", stage.answers());
    assert!(told.contains("+sdown"), "at once: {told}");
}

#[test]
fn the_same_process_may_be_a_replica_for_a_moment() {
    let (mut stage, link) = watching(2);
    let link = restarted(&mut stage, link, &replica("a"));
    let told = told_within(&mut stage, link, &replica("a"), 500);
    assert!(!told.contains("sdown"), "somebody may hand over: {told}");
    let told = told_within(&mut stage, link, &replica("a"), 1_500);
    assert!(told.contains("+sdown"), "nobody did: {told}");
}

#[test]
fn nobody_is_a_replica_for_long_because_this_duke_did_not_run() {
    let (mut stage, link) = watching(2);
    let link = restarted(&mut stage, link, &replica("a"));
    stage.sleep(2_000);
    let told = told_within(&mut stage, link, &replica("a"), 500);
    assert!(
        !told.contains("sdown"),
        "it had no time to be seen as a master: {told}"
    );
    let told = told_within(&mut stage, link, &replica("a"), 1_500);
    assert!(told.contains("+sdown"), "{told}");
}

#[test]
fn who_is_master_again_is_not_down() {
    let (mut stage, link) = watching(2);
    let link = restarted(&mut stage, link, &replica("b"));
    stage.answers();
    let told = told_within(&mut stage, link, &master("b"), 1_500);
    assert!(told.contains("-sdown"), "{told}");
}

#[test]
fn a_process_that_restarts_as_a_master_is_one() {
    let (mut stage, link) = watching(2);
    let link = restarted(&mut stage, link, &master("b"));
    let told = told_within(&mut stage, link, &master("b"), 1_500);
    assert!(!told.contains("sdown"), "{told}");
}

#[test]
fn a_master_that_became_a_replica_is_made_master_again_if_nobody_else_is_left() {
    let (mut stage, link) = watching(1);
    stage.ask("PSUBSCRIBE +switch-master");
    let link = restarted(&mut stage, link, &replica("b"));
    for _ in 0..200 {
        stage.pass(10);
        stage.written();
        if !stage.requests(link, "SLAVEOF").is_empty() {
            break;
        }
        stage.reply(link, "PING", &Frame::simple("PONG"));
        stage.reply(link, "INFO", &replica("b"));
    }
    stage.answers();
    let exec = Frame::Array(vec![Frame::ok(); 4]);
    assert_eq!(stage.reply(link, "EXEC", &exec), 1);
    stage.pass(100);
    stage.reply(link, "INFO", &master("b"));
    stage.written();
    let told = format!("{:?}", stage.answers());
    assert!(told.contains("pond 10.0.0.1 6379 10.0.0.1 6379"), "{told}");
    stage.ask("PUNSUBSCRIBE");
    stage.answers();
    stage.ask("SENTINEL MASTER pond");
    let shown = format!("{:?}", stage.answers());
    assert!(!shown.contains("down,"), "{shown}");
    stage.ask("SENTINEL REPLICAS pond");
    assert_eq!(stage.answers(), [Frame::Array(Vec::new())]);
}

#[test]
fn a_replica_that_has_begun_to_refuse_info_keeps_nobody_from_becoming_master() {
    let mut stage = knowing_a_replica(1);
    let link = stage.command_link(6379, &master("a"));
    let other = stage.command_link(6380, &replica("c"));
    stage.pass(200);
    let refusal = Frame::error("NOPERM this user has no permissions to run the 'info' command");
    stage.tell(Input::Link(other, LinkInput::Down(LinkError::Reset)));
    stage.pass(200);
    let other = stage.command_link(6380, &refusal);
    let link = restarted(&mut stage, link, &replica("b"));
    let is_promoted = (0..500).any(|_| {
        stage.pass(10);
        stage.written();
        for (link, says) in [(link, &replica("b")), (other, &refusal)] {
            stage.reply(link, "PING", &Frame::simple("PONG"));
            stage.reply(link, "INFO", says);
        }
        !stage.requests(link, "SLAVEOF").is_empty()
    });
    assert!(is_promoted);
}

/// Whether the master at this address, of which a hello tells after a long silence, is down 900 and 1,100 ms later.
fn is_down_after_promotion(host: &str, port: u16) -> [bool; 2] {
    let mut stage = knowing_a_replica(2);
    stage.pass(5_000);
    stage.ask(&format!(
        "PUBLISH __sentinel__:hello 10.0.1.2,26379,{OTHER},1,pond,{host},{port},1"
    ));
    stage.written();
    [900, 200].map(|millis| {
        stage.pass(millis);
        stage.answers();
        stage.ask("SENTINEL MASTER pond");
        let shown = format!("{:?}", stage.answers());
        assert!(shown.contains(host), "{shown}");
        shown.contains("s_down")
    })
}

#[test]
fn silence_from_before_its_promotion_is_not_held_against_a_new_master() {
    assert_eq!(is_down_after_promotion("10.0.0.2", 6380), [false, true]);
}

#[test]
fn silence_is_not_held_against_a_master_that_was_made_anew_at_its_address() {
    assert_eq!(is_down_after_promotion("10.0.0.1", 6379), [false, true]);
}
