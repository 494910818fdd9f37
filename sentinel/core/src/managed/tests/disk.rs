//! A Duke whose disk takes nothing for hours goes on hearing the others, and keeps no client waiting.

use super::*;

const QUESTION: [&str; 3] = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"];

/// One that has heard of a new master, and waits for its disk to take that.
fn with_unsaved_master() -> Managed {
    let mut duke = only_duke().0;
    let unsaved = duke.durable.change(|state| state.config_epoch += 1);
    duke.adopt(SocketAddr::from(([10, 0, 0, 1], 2)), None, unsaved);
    drain(&mut duke);
    duke
}

/// A client comes, and asks for the master.
fn ask(duke: &mut Managed, client: ClientId) -> Vec<Output> {
    let joined = ClientInput::Joined(SocketAddr::from(([10, 0, 0, 9], 1)));
    let asked = ClientInput::Asked(QUESTION.map(Bytes::from).into());
    for input in [joined, asked] {
        duke.handle(duke.now, Input::Client(client, input));
    }
    drain(duke)
}

#[test]
fn whoever_asks_for_a_master_that_cannot_be_written_down_is_sent_on() {
    let (mut duke, client) = (with_unsaved_master(), ClientId(7));
    let failed = DiskInput::Failed(duke.last_promotion.saved());
    duke.handle(duke.now, Input::Disk(failed));
    assert!(ask(&mut duke, client).contains(&Output::Close { client }));
    assert!(!duke.outbox.is_owed(client));
}

#[test]
fn nothing_is_kept_for_clients_that_have_given_up() {
    let mut duke = with_unsaved_master();
    duke.tick(duke.now);
    let before = duke.outbox.held();
    for client in (1..100).map(ClientId) {
        ask(&mut duke, client);
        assert!(duke.outbox.is_owed(client));
        duke.handle(duke.now, Input::Client(client, ClientInput::Left));
    }
    assert_eq!(duke.outbox.held(), before);
}
