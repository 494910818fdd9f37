//! What the driver decides, seen from where sockets, disk and clock would be.

use std::net::Ipv4Addr;

use duke_resp::{Bytes, BytesMut, Frame};

use super::*;
use crate::{Secrets, sentinel_conf::Conf, settings};

const QUESTION: &str = "SENTINEL GET-MASTER-ADDR-BY-NAME lake";
const LAKE: &str = "*2\r\n$9\r\n127.0.0.1\r\n$1\r\n7\r\n";

/// A driver whose clients read at once, unless they are said not to.
struct Scene {
    driver: Driver,
    now: u64,
    deaf: Option<ClientId>,
    /// Its disk takes nothing.
    slow: bool,
    /// States that were to be written.
    saves: Vec<u64>,
    links: Vec<LinkId>,
    said: Vec<(ClientId, String)>,
}

impl Scene {
    /// One Duke of its own that watches a master named lake.
    fn standalone(limits: Limits) -> Self {
        let conf = Conf::read("sentinel monitor lake 127.0.0.1 7 1\n", &[]).unwrap();
        Self::new(Engine::standalone(conf, 1, Time::default()), limits)
    }

    fn managed(limits: Limits) -> Self {
        let settings = settings::parse("duke group lake\nduke state /state\n").unwrap();
        let secrets = Secrets {
            admin: "secret".to_owned(),
            ..Secrets::default()
        };
        Self::new(
            Engine::new(settings, secrets, None, 1, Time::default()),
            limits,
        )
    }

    fn new(engine: Engine, limits: Limits) -> Self {
        let mut scene = Self {
            driver: Driver::new(engine, limits),
            now: 0,
            deaf: None,
            slow: false,
            saves: Vec::new(),
            links: Vec::new(),
            said: Vec::new(),
        };
        scene.drain();
        scene
    }

    fn tell(&mut self, event: Event) {
        self.driver.handle(Time::from_millis(self.now), event);
        self.drain();
    }

    fn drain(&mut self) {
        loop {
            while let Some(action) = self.driver.poll() {
                self.carry_out(&action);
            }
            if !self.driver.step() {
                break;
            }
        }
        let deaf = self.deaf;
        let said = &mut self.said;
        while let Some((client, wake)) = self.driver.transmit(|client, bytes| {
            if Some(client) == deaf {
                return 0;
            }
            said.push((client, String::from_utf8_lossy(bytes).into_owned()));
            bytes.len()
        }) {
            if wake == Wake::Abort || (wake == Wake::Task && Some(client) != deaf) {
                while let Work::Write(chunk) = self.driver.work(client) {
                    said.push((client, String::from_utf8_lossy(&chunk).into_owned()));
                }
                self.driver.release(client);
            }
        }
    }

    /// Lets time pass until requests are taken.
    fn wait_to_be_heard(&mut self) {
        while !self.driver.takes_requests() {
            let due = self.driver.deadline().unwrap();
            self.now = due.as_millis();
            assert!(self.now < 60_000, "nobody is heard any more");
            self.driver.tick(due);
            self.drain();
        }
    }

    fn carry_out(&mut self, action: &Action) {
        if let Action::Save { sequence, .. } = *action {
            self.saves.push(sequence);
            if !self.slow {
                let now = Time::from_millis(self.now);
                self.driver.handle(now, Event::Saved(sequence));
            }
        } else if let Action::Connect { link, .. } = *action {
            self.links.push(link);
        } else if let Action::Disconnect { link } = *action {
            self.links.retain(|known| *known != link);
        }
    }

    fn join(&mut self, last: u8) -> Option<ClientId> {
        let ip = Ipv4Addr::new(127, 0, 0, last);
        let client = self.driver.admit((ip, 7).into())?;
        self.tell(Event::Joined {
            client,
            secured: false,
            users: Vec::new(),
        });
        Some(client)
    }

    /// What becomes of these requests, all sent at once: the first event, if any is left to the engine.
    fn receive(&mut self, client: ClientId, requests: &[&str]) -> Received {
        let mut bytes = BytesMut::new();
        for request in requests {
            let words = request
                .split(' ')
                .map(|word| Bytes::copy_from_slice(word.as_bytes()));
            encode(&Frame::command(words), Protocol::Resp2, &mut bytes);
        }
        let now = Time::from_millis(self.now);
        self.driver.receive(now, client, &mut bytes)
    }

    /// What a client is answered, and whether the engine was needed for it.
    fn ask(&mut self, client: ClientId, requests: &[&str]) -> (String, bool) {
        self.said.clear();
        let received = self.receive(client, requests);
        let left = if let Received::Event(event) = received {
            self.tell(event);
            true
        } else {
            self.drain();
            false
        };
        let said = self.said.iter().filter(|(to, _)| *to == client);
        (said.map(|(_, text)| text.as_str()).collect(), left)
    }
}

#[test]
fn a_question_with_nothing_before_it_needs_no_engine() {
    let mut scene = Scene::standalone(Limits::default());
    let client = scene.join(1).unwrap();
    assert_eq!(scene.ask(client, &[QUESTION]), (LAKE.to_owned(), false));
    let twice = LAKE.repeat(2);
    assert_eq!(scene.ask(client, &[QUESTION, QUESTION]), (twice, false));
    let (said, left) = scene.ask(client, &["PING", QUESTION]);
    assert!(left, "the answer has to stand behind the one before");
    assert_eq!(said, format!("+PONG\r\n{LAKE}"));
    let Received::Event(under_way) = scene.receive(client, &["PING"]) else {
        panic!("the directory answers no PING");
    };
    let Received::Event(behind) = scene.receive(client, &[QUESTION]) else {
        panic!("a request is still under way");
    };
    scene.tell(under_way);
    scene.tell(behind);
    assert!(!scene.ask(client, &[QUESTION]).1);
}

#[test]
fn whoever_lost_a_right_is_answered_by_the_engine() {
    let mut scene = Scene::standalone(Limits::default());
    let client = scene.join(1).unwrap();
    let other = scene.join(2).unwrap();
    assert!(!scene.ask(client, &[QUESTION]).1);
    scene.ask(other, &["ACL SETUSER default -@all"]);
    let (said, left) = scene.ask(client, &[QUESTION]);
    assert!(left && said.starts_with("-NOPERM"), "{said}");
}

#[test]
fn of_states_that_wait_only_the_newest_is_written() {
    let mut scene = Scene::managed(Limits::default());
    let operator = scene.join(1).unwrap();
    scene.ask(operator, &["AUTH operator secret"]);
    scene.slow = true;
    scene.saves.clear();
    for port in ["1", "2", "3", "4"] {
        scene.ask(operator, &[&format!("DUKE NODES {port} 127.0.0.1:{port}")]);
    }
    assert_eq!(scene.saves.len(), 1, "one at a time");
    scene.tell(Event::SaveFailed(scene.saves[0]));
    assert_eq!(scene.saves.len(), 2, "there is a newer one to be tried");
    scene.tell(Event::SaveFailed(scene.saves[1]));
    scene.tell(Event::Saved(scene.saves[1]));
    assert_eq!(scene.saves.len(), 2, "nothing is left to be written");
}

#[test]
fn time_goes_on_within_a_batch_in_which_a_subscriber_is_dropped() {
    let limits = Limits {
        buffer_bytes_max: 100,
        ..Limits::default()
    };
    let mut scene = Scene::standalone(limits);
    let (client, deaf) = (scene.join(1).unwrap(), scene.join(2).unwrap());
    scene.ask(deaf, &["PSUBSCRIBE *"]);
    scene.deaf = Some(deaf);
    scene.now = 9;
    scene.driver.tick(Time::from_millis(9));
    // Whoever looked at the clock before the last tick is told in later.
    scene.now = 5;
    scene.ask(client, &["SENTINEL RESET *"; 20]);
    let (list, _) = scene.ask(client, &["CLIENT LIST"]);
    assert_eq!(list.matches(" addr=").count(), 1, "{list}");
}

#[test]
fn requests_wait_while_much_waits_for_the_disk() {
    let limits = Limits {
        held_max: 3,
        ..Limits::default()
    };
    let mut scene = Scene::managed(limits);
    let operator = scene.join(1).unwrap();
    scene.ask(operator, &["AUTH operator secret"]);
    scene.slow = true;
    scene.saves.clear();
    assert!(scene.driver.takes_requests());
    for port in ["1", "2", "3"] {
        let (said, _) = scene.ask(operator, &[&format!("DUKE NODES {port} 127.0.0.1:{port}")]);
        assert_eq!(said, "", "it is not on disk");
    }
    assert!(!scene.driver.takes_requests());
    scene.slow = false;
    scene.tell(Event::Saved(scene.saves[0]));
    assert!(scene.driver.takes_requests());
    assert_eq!(scene.ask(operator, &["PING"]).0, "+PONG\r\n");
}

/// That it has left cannot be heard: that waits with all requests.
#[test]
fn a_stranger_who_waits_for_a_disk_that_hangs_keeps_others_out_for_a_second() {
    let limits = Limits {
        held_max: 3,
        ..Limits::default()
    };
    let mut scene = Scene::managed(limits);
    let [operator, stranger, other] = [1, 2, 3].map(|last| scene.join(last).unwrap());
    scene.ask(operator, &["AUTH operator secret"]);
    scene.slow = true;
    scene.ask(operator, &["DUKE NODES 1 127.0.0.1:1"]);
    scene.ask(stranger, &["HELLO 2", "PING", "PING"]);
    scene.wait_to_be_heard();
    assert_eq!(scene.now, 1_000);
    assert_eq!(scene.ask(other, &["PING"]).0, "+PONG\r\n");
    assert_eq!(scene.driver.engine().outbox().owed(), [operator].into());
}

#[test]
fn subscribers_who_wait_for_it_are_given_five_seconds() {
    let limits = Limits {
        held_max: 3,
        ..Limits::default()
    };
    let mut scene = Scene::standalone(limits);
    let [first, second, one, other] = [1, 2, 3, 4].map(|last| scene.join(last).unwrap());
    for subscriber in [one, other] {
        scene.ask(subscriber, &["PSUBSCRIBE * +* +s*"]);
    }
    scene.slow = true;
    scene.ask(first, &["SENTINEL SET lake quorum 2"]);
    scene.ask(second, &["SENTINEL SET lake quorum 3"]);
    scene.wait_to_be_heard();
    assert_eq!((scene.now, scene.driver.engine().held()), (5_000, 0));
}

#[test]
fn strangers_cannot_take_the_places_of_the_group() {
    let limits = Limits {
        clients_max: 2,
        reserved: 3,
        ..Limits::default()
    };
    let mut scene = Scene::managed(limits);
    let strangers = [scene.join(1), scene.join(1)].map(Option::unwrap);
    assert_eq!(scene.ask(strangers[0], &["PING"]).0, "+PONG\r\n");
    let operator = scene.join(2).unwrap();
    let login = "AUTH operator secret";
    assert_eq!(scene.ask(operator, &[login, "PING"]).0, "+OK\r\n+PONG\r\n");
    let refused = format!("-{FULL}\r\n");
    let late = scene.join(1).unwrap();
    assert_eq!(scene.ask(late, &["PING", "PING"]).0, refused);
    for _ in 0..10 {
        assert!(scene.join(1).is_some());
    }
    assert_eq!(scene.ask(operator, &["PING"]).0, "+PONG\r\n");
    let agent = scene.join(3).unwrap();
    for _ in 0..10 {
        scene.join(1);
    }
    assert_eq!(scene.ask(agent, &[login]).0, "+OK\r\n");
    assert_eq!(
        scene.ask(agent, &["AUTH default x", "PING"]).0,
        format!("+OK\r\n{refused}")
    );
}

#[test]
fn whoever_quits_is_forgotten() {
    let mut scene = Scene::managed(Limits::default());
    let client = scene.join(1).unwrap();
    for _ in 0..3 {
        let other = scene.join(2).unwrap();
        assert_eq!(scene.ask(other, &["QUIT", "PING"]).0, "+OK\r\n");
    }
    let (info, _) = scene.ask(client, &["INFO clients"]);
    assert!(info.contains("connected_clients:1\r\n"), "{info}");
}

#[test]
fn a_server_that_speaks_unasked_is_left() {
    let mut scene = Scene::standalone(Limits::default());
    scene.driver.tick(Time::from_millis(1));
    scene.drain();
    let link = scene.links[0];
    scene.tell(Event::LinkUp { link, local: None });
    for _ in 0..100 {
        let frame = Frame::simple("PONG");
        scene.tell(Event::Received { link, frame });
    }
    assert!(!scene.links.contains(&link));
}

#[test]
fn a_member_changes_lanes_only_when_nothing_of_it_waits_in_the_other() {
    let mut scene = Scene::managed(Limits::default());
    let client = scene.join(1).unwrap();
    scene.ask(client, &["AUTH operator wrong"]);
    assert_eq!(scene.driver.lane(client), Lane::Public);
    let waiting = ["AUTH operator secret", "PING"].map(|it| scene.receive(client, &[it]));
    for (received, lane) in waiting.into_iter().zip([Lane::Public, Lane::Members]) {
        let Received::Event(event) = received else {
            panic!("only the engine answers that");
        };
        scene.tell(event);
        assert_eq!(scene.driver.lane(client), lane);
    }
}

#[test]
fn of_requests_that_wait_only_large_ones_of_strangers_are_dropped() {
    let mut scene = Scene::managed(Limits::default());
    let member = scene.join(1).unwrap();
    scene.ask(member, &["AUTH operator secret"]);
    let long = format!("PING{}", " a".repeat(1000));
    for _ in 0..2 {
        let mut crowd: Vec<_> = (0..200).filter_map(|_| scene.join(2)).collect();
        crowd.retain(|it| scene.receive(*it, &[&long]) != Received::Nothing);
        assert_eq!(crowd.len(), 172, "as many as 16 MiB hold");
        assert_ne!(scene.receive(member, &[&long]), Received::Nothing);
        let modest = scene.join(3).unwrap();
        assert_eq!(scene.ask(modest, &["PING"]).0, "+PONG\r\n");
        // Their events have got places in the lane.
        for client in crowd {
            scene.receive(client, &[]);
        }
    }
}

/// More than any client library says when it connects.
const GREETING: [&str; 6] = [
    "HELLO 3",
    "CLIENT SETNAME shop",
    "CLIENT SETINFO LIB-NAME library",
    "CLIENT SETINFO LIB-VER 1.0.0",
    "SENTINEL SENTINELS lake",
    QUESTION,
];

#[test]
fn all_clients_may_greet_at_once() {
    let mut scene = Scene::standalone(Limits::default());
    let herd: Vec<_> = (0..10_000).map(|_| scene.join(1).unwrap()).collect();
    for client in &herd {
        scene.receive(*client, &GREETING);
    }
    assert!(herd.iter().all(|it| scene.driver.work(*it) != Work::Close));
}

#[test]
fn strangers_that_idle_in_the_middle_of_a_request_have_no_greeting_dropped() {
    let mut scene = Scene::standalone(Limits::default());
    let begun = format!("*99\r\n{}", "$0\r\n\r\n".repeat(19));
    for _ in 0..9900 {
        let (stranger, mut bytes) = (scene.join(2).unwrap(), begun.as_str().into());
        scene.driver.receive(Time::default(), stranger, &mut bytes);
    }
    let client = scene.join(1).unwrap();
    assert!(scene.ask(client, &GREETING).0.ends_with(LAKE));
}
