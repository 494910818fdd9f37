//! What clients are told while the disk is slow or fails.

use duke_core::{ClientId, ClientInput, DiskInput, Input, Output};
use duke_resp::{Bytes, Frame};

use crate::stage::Stage;

const LONE: &str = "port 26379\nsentinel myid 1111111111111111111111111111111111111111\n\
                    sentinel monitor lone 10.0.0.1 6379 1\n\
                    sentinel down-after-milliseconds lone 1000\n\
                    sentinel known-replica lone 10.0.0.2 6380\n";

#[test]
fn a_quorum_is_not_promised_by_who_cannot_write() {
    let mut stage = Stage::new(LONE);
    stage.ask("SENTINEL CKQUORUM lone");
    stage.written();
    let ok = "OK 1 usable Sentinels. Quorum and failover authorization can be reached";
    assert_eq!(stage.answers(), [Frame::simple(ok)]);
    // It was heard of long ago, and may be full by now.
    stage.pass(60_000);
    stage.ask("SENTINEL CKQUORUM lone");
    assert_eq!(stage.answers(), [], "it is tried first");
    let (sequence, _) = stage.file().unwrap();
    stage.tell(Input::Disk(DiskInput::Failed(sequence)));
    let [Frame::Error(refusal)] = &stage.answers()[..] else {
        panic!("it must be refused");
    };
    let refusal = String::from_utf8_lossy(refusal);
    assert!(
        refusal.starts_with("NOQUORUM 0 usable") && refusal.contains("cannot write"),
        "{refusal}"
    );
    stage.written();
    stage.ask("SENTINEL CKQUORUM lone");
    assert_eq!(stage.answers(), [Frame::simple(ok)], "it can again");
}

#[test]
fn a_client_that_quits_does_not_wait_for_the_disk() {
    let mut stage = Stage::new(LONE);
    let (other, address) = (ClientId(77), ([127, 0, 0, 1], 77).into());
    let flush = ["SENTINEL", "FLUSHCONFIG"].map(Bytes::from).to_vec();
    stage.tell(Input::Client(other, ClientInput::Joined(address)));
    stage.tell(Input::Client(other, ClientInput::Asked(flush)));
    assert!(stage.file().is_some(), "something is to be written");
    stage.ask("QUIT");
    assert_eq!(stage.answers(), [Frame::ok()]);
    let is_close = |output: &Output| matches!(output, Output::Close { .. });
    assert!(stage.wanted.iter().any(is_close));
}
