//! What a Duke that speaks TLS says to whom, and at which ports it reaches whom.

use super::*;

const ASKED: &str = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster";

/// The same Duke, whose data nodes speak TLS at port 7.
fn duke_with_tls() -> (Managed, LinkId) {
    let (mut duke, replica) = only_duke();
    let text = "duke group mymaster\nduke state /state\nduke tls /tls.conf 7\n";
    duke.settings = settings::parse(text).unwrap();
    drain(&mut duke);
    (duke, replica)
}

fn joined(duke: &mut Managed, id: u64, input: fn(SocketAddr) -> ClientInput) -> ClientId {
    let (client, address) = (ClientId(id), SocketAddr::from(([10, 0, 0, 9], 9)));
    duke.handle(Time::default(), Input::Client(client, input(address)));
    client
}

fn ask(duke: &mut Managed, client: ClientId, line: &str) -> Vec<Output> {
    drain(duke);
    let words = line.split(' ').map(str::to_owned).map(Bytes::from);
    let asked = ClientInput::Asked(words.collect());
    duke.handle(Time::default(), Input::Client(client, asked));
    drain(duke)
}

fn answer(outputs: &[Output]) -> &Frame {
    let mut replies = outputs.iter().filter_map(|output| {
        if let Output::Answer { reply, .. } = output {
            Some(reply)
        } else {
            None
        }
    });
    replies.next().unwrap()
}

fn rely_on_it(duke: &mut Managed, encryption: settings::Encryption) {
    duke.settings.master.encryption = encryption;
    duke.tick(Time::default());
}

#[test]
fn each_client_is_told_the_port_that_fits_how_it_asks() {
    let mut duke = duke_with_tls().0;
    let plain = joined(&mut duke, 1, ClientInput::Joined);
    let secured = joined(&mut duke, 2, ClientInput::JoinedSecurely);
    let at = |port: u16| command::address_reply(Some(SocketAddr::from(([10, 0, 0, 1], port))));
    assert_eq!(*answer(&ask(&mut duke, plain, ASKED)), at(1));
    let said = ask(&mut duke, secured, ASKED);
    assert_eq!(*answer(&said), at(7));
    // The directory knows the plain port only.
    assert!(!said.contains(&Output::Trust { client: secured }));
    for client in [plain, secured] {
        ask(&mut duke, client, "SUBSCRIBE +switch-master");
    }
    let unsaved = duke.durable.change(|state| state.config_epoch += 1);
    duke.adopt(SocketAddr::from(([10, 0, 0, 1], 2)), None, unsaved);
    duke.handle(
        Time::default(),
        Input::Disk(DiskInput::Persisted(duke.last_promotion.saved())),
    );
    let told: Vec<(Vec<ClientId>, String)> = drain(&mut duke)
        .into_iter()
        .filter_map(|output| {
            if let Output::Publish { clients, message } = output {
                Some((clients, format!("{message:?}")))
            } else {
                None
            }
        })
        .collect();
    assert_eq!(told.len(), 2);
    for (clients, message) in told {
        let words = if clients == [plain] {
            "mymaster 10.0.0.1 1 10.0.0.1 2"
        } else {
            "mymaster 10.0.0.1 7 10.0.0.1 7"
        };
        assert!(message.contains(words), "{clients:?} {message}");
    }
}

#[test]
fn links_are_made_anew_at_the_other_port_and_back() {
    let mut duke = duke_with_tls().0;
    let connected = |outputs: &[Output]| -> Vec<u16> {
        let ports = outputs.iter().filter_map(|output| {
            if let Output::Connect { address, .. } = output {
                Some(address.port())
            } else {
                None
            }
        });
        ports.collect()
    };
    rely_on_it(&mut duke, settings::Encryption::Links);
    let outputs = drain(&mut duke);
    assert!(outputs.contains(&Output::Control(Control::Encrypt(true))));
    assert_eq!(connected(&outputs), [7, 7]);
    rely_on_it(&mut duke, settings::Encryption::Offered);
    let outputs = drain(&mut duke);
    assert!(outputs.contains(&Output::Control(Control::Encrypt(false))));
}

#[test]
fn a_replica_is_known_to_follow_its_master_at_either_port() {
    let mut duke = duke_with_tls().0;
    let says = |port: u16, status: &str| {
        format!(
            "run_id:b\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:{port}\r\n\
             master_link_status:{status}\r\n"
        )
    };
    // Two servers at one address: the first one by its port stands for the other.
    let (replica, master) = ([10, 0, 0, 1], SocketAddr::from(([10, 0, 0, 1], 1)));
    let replica = SocketAddr::from((replica, 2));
    for (encryption, port, status, wrong) in [
        (settings::Encryption::Offered, 1, "up", false),
        (settings::Encryption::Offered, 7, "up", false),
        (settings::Encryption::Offered, 7, "down", true),
        (settings::Encryption::Links, 7, "up", false),
        (settings::Encryption::Links, 7, "down", false),
        (settings::Encryption::Links, 1, "up", true),
    ] {
        duke.settings.master.encryption = encryption;
        duke.info_answered(replica, duke.now, &Frame::bulk(says(port, status)));
        let node = &duke.nodes[&replica];
        assert!(node.info.role.follows(master));
        let is_wrong = node.follows_wrong_port(duke.encrypts_links());
        assert_eq!(is_wrong, wrong, "{encryption:?} {port} {status}");
    }
}

#[test]
fn without_tls_no_client_or_member_is_served_where_it_is_required() {
    let mut duke = duke_with_tls().0;
    rely_on_it(&mut duke, settings::Encryption::Required);
    let plain = joined(&mut duke, 1, ClientInput::Joined);
    let secured = joined(&mut duke, 2, ClientInput::JoinedSecurely);
    let challenge = format!("DUKE CHALLENGE agent 10.0.0.1:1 {}", "0".repeat(32));
    for line in [
        &challenge,
        "DUKE PROVE 0",
        ASKED,
        "PING",
        "AUTH operator x",
        "HELLO 3",
        "SUBSCRIBE +sdown",
    ] {
        let said = ask(&mut duke, plain, line);
        let refused = answer(&said)
            .as_error()
            .map(|text| String::from_utf8_lossy(text));
        assert!(
            refused.is_some_and(|text| text.contains("by TLS only")),
            "{line}"
        );
        assert!(!said.contains(&Output::Trust { client: plain }));
    }
    let said = ask(&mut duke, secured, &challenge);
    assert!(answer(&said).as_error().is_none(), "{said:?}");
    // Members change their transport one by one, at this stage.
    rely_on_it(&mut duke, settings::Encryption::Links);
    let said = ask(&mut duke, plain, &challenge);
    assert!(answer(&said).as_error().is_none(), "{said:?}");
    assert!(
        answer(&ask(&mut duke, secured, "PING"))
            .as_error()
            .is_none()
    );
}

#[test]
fn after_a_switch_clients_shake_hands_before_this_duke_does() {
    // When the replica is called again, in milliseconds after it ended the connection, `cut` after the master's tenure began.
    let called_after = |encryption, cut: u64| {
        let mut duke = duke_with_tls().0;
        rely_on_it(&mut duke, encryption);
        let replica = SocketAddr::from(([10, 0, 0, 1], 2));
        let link = duke.nodes[&replica].link.id().unwrap();
        let is_called = |duke: &Managed| duke.nodes[&replica].link.id().is_some();
        if duke.nodes[&replica].link.up().is_none() {
            duke.handle(Time::default(), Input::Link(link, LinkInput::Up));
        }
        let cut = Time::from_millis(cut);
        duke.handle(cut, Input::Link(link, LinkInput::Down(LinkError::Closed)));
        while !is_called(&duke) {
            duke.tick(duke.deadline().unwrap());
        }
        duke.now.since(cut).as_millis()
    };
    assert_eq!(called_after(settings::Encryption::Links, 5), 40);
    assert_eq!(called_after(settings::Encryption::Links, 240), 0);
    assert_eq!(called_after(settings::Encryption::Offered, 5), 0);
}
