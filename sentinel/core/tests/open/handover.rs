//! A master that hands over to a replica which has not everything at first.

use duke_core::LinkId;
use duke_resp::Frame;

use crate::stage::Stage;

const POOL: &str = "port 26379\nsentinel myid 1111111111111111111111111111111111111111\n\
                    sentinel monitor pool 10.0.0.1 6379 1\n\
                    sentinel down-after-milliseconds pool 1000\n\
                    sentinel failover-timeout pool 4000\n\
                    sentinel known-replica pool 10.0.0.2 6380\n";
const PLAIN: &str = "SENTINEL FAILOVER pool";
const COORDINATED: &str = "SENTINEL FAILOVER pool COORDINATED";

fn replica(offset: u64) -> Frame {
    Frame::bulk(format!(
        "run_id:r\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:6379\r\nmaster_link_status:up\r\n\
         master_replid:h\r\nslave_repl_offset:{offset}\r\nslave_priority:100\r\n"
    ))
}

fn master(offset: u64) -> Frame {
    Frame::bulk(format!(
        "run_id:m\r\nrole:master\r\nmaster_replid:h\r\nmaster_repl_offset:{offset}\r\n\
         master_failover_state:no-failover\r\n"
    ))
}

/// The master, once it follows nothing.
fn made_way(offset: u64) -> Frame {
    Frame::bulk(format!(
        "run_id:m\r\nrole:slave\r\nmaster_host:127.0.0.1\r\nmaster_port:1\r\nmaster_link_status:down\r\n\
         master_replid:h\r\nslave_repl_offset:{offset}\r\nmaster_failover_state:no-failover\r\n"
    ))
}

const AWAY: &str = "SLAVEOF 127.0.0.1 1";

/// A Duke with a master and its replica, which both answer, and the connections for commands to them.
struct Pool {
    stage: Stage,
    links: [LinkId; 2],
    /// Where the master's stream ends.
    end: u64,
    /// It goes on to there when the pause begins, in the last moment.
    last: u64,
    /// How much of it the replica has.
    offset: u64,
    /// What the master was told: of its clients' writes, and of its role.
    told: Vec<String>,
}

impl Pool {
    fn new(order: &str) -> Self {
        let mut stage = Stage::new(POOL);
        stage.written();
        let links = [(6379, master(9)), (6380, replica(0))];
        let links = links.map(|(port, info)| stage.command_link(port, &info));
        let mut pool = Self {
            stage,
            links,
            end: 9,
            last: 9,
            offset: 0,
            told: Vec::new(),
        };
        pool.pass(50);
        pool.stage.ask(order);
        pool.stage.ask("SUBSCRIBE -failover-abort-slave-timeout");
        pool
    }

    /// Lets time pass, in which everybody answers and the disk writes.
    fn pass(&mut self, millis: u64) {
        for _ in 0..millis / 10 {
            self.stage.written();
            self.wait(10);
            self.stage.written();
        }
    }

    /// Lets time pass, in which everybody answers but the disk writes nothing.
    fn wait(&mut self, millis: u64) {
        for _ in 0..millis / 10 {
            self.stage.pass(10);
            self.listen();
            let [old, new] = self.links;
            let away = self.told.iter().any(|word| word == AWAY);
            let own = if away {
                made_way(self.end)
            } else {
                master(self.end)
            };
            for (name, reply) in [
                ("MULTI", Frame::ok()),
                ("SLAVEOF", Frame::ok()),
                ("CLIENT", Frame::ok()),
                ("EXEC", Frame::Array(vec![master(self.end), Frame::ok()])),
                ("PING", Frame::simple("PONG")),
                ("INFO", own),
            ] {
                self.stage.reply(old, name, &reply);
            }
            self.stage.reply(new, "PING", &Frame::simple("PONG"));
            self.stage.reply(new, "INFO", &replica(self.offset));
        }
    }

    /// Notes what the master is told.
    fn listen(&mut self) {
        let link = self.links[0];
        let roles = self.stage.requests(link, "SLAVEOF");
        let clients = self.stage.requests(link, "CLIENT");
        let text = |word: &[u8]| String::from_utf8_lossy(word).into_owned();
        for (_, words) in roles {
            let words: Vec<String> = words.iter().map(|word| text(word)).collect();
            self.told.push(words.join(" "));
        }
        let told = clients.iter().map(|(_, words)| text(&words[1]));
        let meant = told.filter(|word| word == "PAUSE" || word == "UNPAUSE");
        self.told.extend(meant);
        if !self.told.is_empty() {
            self.end = self.last;
        }
    }

    /// The old master was told to follow the new one, alone; from then on its link is in this state.
    fn follow(&mut self, link: &str) {
        let old = self.links[0];
        let told = self.stage.requests(old, "SLAVEOF");
        assert_eq!(&told[0].1[1..], [&b"10.0.0.2"[..], b"6380"]);
        assert_eq!(self.stage.requests(old, "CLIENT"), []);
        for (name, reply) in [("SLAVEOF", Frame::ok()), ("EXEC", Frame::ok())] {
            self.stage.reply(old, name, &reply);
        }
        let says = Frame::bulk(format!(
            "run_id:m\r\nrole:slave\r\nmaster_host:10.0.0.2\r\nmaster_port:6380\r\n\
             master_link_status:{link}\r\nmaster_replid:h\r\nslave_repl_offset:9\r\n"
        ));
        for _ in 0..10 {
            self.stage.reply(old, "INFO", &says);
            self.stage.pass(1);
        }
    }

    fn promotes(&self) -> bool {
        !self.stage.requests(self.links[1], "SLAVEOF").is_empty()
    }
}

#[test]
fn writes_do_not_stand_still_while_the_disk_is_slow() {
    for order in [PLAIN, COORDINATED] {
        let mut pool = Pool::new(order);
        pool.offset = 9;
        pool.wait(900);
        assert_eq!(pool.told, [""; 0], "{order}: it is not on disk");
        assert!(!pool.promotes());
        pool.stage.written();
        pool.wait(200);
        assert_eq!(pool.told, ["PAUSE", AWAY, "PAUSE"], "{order}");
        assert!(pool.promotes(), "{order}: nothing waits for the disk now");
        let [old, new] = pool.links;
        let exec = Frame::Array(vec![Frame::ok(); 4]);
        assert_eq!(pool.stage.reply(new, "EXEC", &exec), 1);
        let promoted = Frame::bulk("run_id:r\r\nrole:master\r\n");
        pool.stage.pass(100);
        assert!(pool.stage.reply(new, "INFO", &promoted) > 0);
        if order == COORDINATED {
            pool.follow("up");
        }
        pool.stage.pass(100);
        let told = pool.stage.requests(old, "SLAVEOF");
        assert_eq!(told.len(), 1, "{order}: before the new master is on disk");
        assert_eq!(&told[0].1[1][..], b"10.0.0.2");
        let clients = pool.stage.requests(old, "CLIENT");
        let cut: Vec<_> = clients.iter().map(|(_, words)| words[1].clone()).collect();
        assert_eq!(cut, ["KILL", "KILL", "UNPAUSE"], "{order}");
    }
}

#[test]
fn who_orders_a_coordinated_failover_has_time_for_a_last_write() {
    for (order, at_once) in [(PLAIN, true), (COORDINATED, false)] {
        let mut pool = Pool::new(order);
        pool.offset = 9;
        pool.wait(90);
        assert_eq!(pool.told, [""; 0], "{order}: nobody has an answer yet");
        pool.pass(90);
        assert_eq!(!pool.told.is_empty(), at_once, "{order}");
        pool.pass(100);
        assert_eq!(pool.told, ["PAUSE", AWAY, "PAUSE"], "{order}");
    }
}

#[test]
fn a_replica_that_lags_is_waited_for_while_writes_flow() {
    for order in [PLAIN, COORDINATED] {
        let mut pool = Pool::new(order);
        pool.pass(400);
        assert!(!pool.promotes(), "{order}: it lacks writes");
        assert_eq!(pool.told, [""; 0], "{order}");
        pool.offset = 9;
        pool.pass(100);
        assert_eq!(pool.told, ["PAUSE", AWAY, "PAUSE"], "{order}");
        assert!(pool.promotes(), "{order}: it has everything");
    }
}

#[test]
fn a_replica_that_has_not_everything_in_half_a_pause_gets_another_one() {
    for order in [PLAIN, COORDINATED] {
        let mut pool = Pool::new(order);
        (pool.offset, pool.last) = (9, 20);
        pool.pass(400);
        assert_eq!(pool.told, ["PAUSE", "UNPAUSE"], "{order}");
        pool.offset = 20;
        pool.pass(700);
        assert_eq!(
            pool.told,
            ["PAUSE", "UNPAUSE", "PAUSE", AWAY, "PAUSE"],
            "{order}"
        );
        assert!(pool.promotes(), "{order}: it has everything");
    }
}

#[test]
fn a_replica_that_never_catches_up_is_not_promoted() {
    for order in [PLAIN, COORDINATED] {
        let mut pool = Pool::new(order);
        pool.pass(4_300);
        assert!(!pool.promotes(), "{order}");
        let told = format!("{:?}", pool.stage.answers());
        assert!(
            told.contains("master pool 10.0.0.1 6379"),
            "{order}: it is called off"
        );
        assert_eq!(
            pool.told, [""; 0],
            "{order}: writes did not stand still for it"
        );
    }
}

#[test]
fn a_coordinated_order_leaves_everything_as_it_was_if_the_old_master_cannot_follow() {
    is_undone("down", 600);
}

#[test]
fn a_coordinated_order_leaves_everything_as_it_was_if_the_old_master_is_given_all_data_anew() {
    is_undone("down\r\nmaster_sync_in_progress:1", 10);
}

/// The old master's link to the new one is in this state, and after so many milliseconds everything is as it was.
fn is_undone(link: &str, millis: u64) {
    let mut pool = Pool::new(COORDINATED);
    pool.offset = 9;
    pool.pass(200);
    assert!(pool.promotes());
    let [old, new] = pool.links;
    for name in ["SLAVEOF", "MULTI", "CONFIG"] {
        pool.stage.reply(new, name, &Frame::ok());
    }
    pool.stage
        .reply(new, "EXEC", &Frame::Array(vec![Frame::ok(); 4]));
    let promoted = Frame::bulk("run_id:r\r\nrole:master\r\n");
    pool.stage.pass(100);
    assert!(pool.stage.reply(new, "INFO", &promoted) > 0);
    pool.follow(link);
    pool.stage.pass(millis);
    let told = |pool: &Pool, link| {
        let told = pool.stage.requests(link, "SLAVEOF");
        let words = told.last().map(|(_, words)| words[1..].concat());
        words.map(|words| String::from_utf8(words).unwrap())
    };
    assert_eq!(
        told(&pool, old).as_deref(),
        Some("NOONE"),
        "it was held back"
    );
    assert_eq!(told(&pool, new).as_deref(), Some("10.0.0.16379"));
    pool.stage.ask("UNSUBSCRIBE");
    pool.stage.ask("SENTINEL GET-MASTER-ADDR-BY-NAME pool");
    let named = format!("{:?}", pool.stage.answers().last());
    assert!(named.contains("10.0.0.1"), "{named}");
}

#[test]
fn a_master_is_not_forgotten_while_it_holds_writes() {
    for command in ["RESET pool", "REMOVE pool", "SET pool auth-pass secret"] {
        let mut pool = Pool::new(PLAIN);
        (pool.offset, pool.last) = (9, 20);
        pool.stage.ask("UNSUBSCRIBE");
        pool.pass(100);
        assert_eq!(pool.told, ["PAUSE"], "{command}");
        pool.stage.answers();
        pool.stage.ask(&format!("SENTINEL {command}"));
        pool.pass(300);
        assert_eq!(pool.told, ["PAUSE", "UNPAUSE"], "{command}");
        let answers = pool.stage.answers();
        let is_done = matches!(&answers[..], [one] if one.as_error().is_none());
        assert!(is_done, "{command}: {answers:?}");
    }
}
