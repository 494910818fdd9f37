//! Commands that are refused, and change nothing.

use duke_core::{ClientInput, Input};
use duke_resp::{Bytes, Frame};

use crate::{
    LAKE,
    stage::{CLIENT, Stage},
};

#[test]
fn a_password_that_is_no_text_does_not_erase_the_one_there_is() {
    let mut stage = Stage::new(&format!("{LAKE}sentinel auth-pass lake secret\n"));
    stage.written();
    let words = [&b"SENTINEL"[..], b"SET", b"lake", b"auth-pass", b"p\xe4ss"];
    let asked = ClientInput::Asked(words.map(Bytes::from).into());
    stage.tell(Input::Client(CLIENT, asked));
    let refusal = "ERR Invalid argument at index 4 for SENTINEL SET: it has to be UTF-8";
    assert_eq!(stage.answers(), [Frame::error(refusal)]);
    assert_eq!(stage.file(), None);
}

#[test]
fn calling_a_shutdown_off_begins_none() {
    let mut stage = Stage::new(LAKE);
    stage.written();
    stage.ask("SHUTDOWN ABORT");
    let refusal = Frame::error("ERR No shutdown in progress.");
    assert_eq!(stage.answers(), [refusal]);
    assert!(!format!("{:?}", stage.wanted).contains("Shutdown"));
}
