//! A replica that becomes master after its agent has found that it may be stopped.

use duke_resp::Frame;

use crate::duke::Duke;
use crate::port::free_port;
use crate::process::{Pod, Process};
use crate::supervision::hook;

#[test]
fn a_replica_that_is_promoted_between_the_hook_and_the_signal_is_handed_over() {
    let successor = Process::server("late-heir-successor", free_port(), "");
    let mut pod = Pod {
        lines: &format!("replicaof 127.0.0.1 {}\n", free_port()),
        options: &["--pre-stop", "hook"],
        ..Pod::named("late-heir")
    };
    let duke = Duke::start(pod.port, successor.port, 0);
    pod.dukes = duke.port;
    let mut agent = pod.start();
    agent.becomes(503, "the replica has no connection");
    assert!(hook(&agent).wait().unwrap().success());
    assert_eq!(agent.ask(&["REPLICAOF", "NO", "ONE"]), Some(Frame::ok()));
    agent.signal("TERM");
    agent.ends_with(0);
    assert_eq!(duke.orders(), 1, "{}", agent.log());
}
