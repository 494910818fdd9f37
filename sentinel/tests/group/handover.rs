//! The master is moved because somebody asked for it, while clients write: every write that was acknowledged is there
//! afterwards, and no Duke is without an answer meanwhile.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use crate::blocked::Blocked;
use crate::wire::{Wire, text};
use crate::world::{Duke, World, wait_for};

/// How often the master is moved.
const MOVES: usize = 9;
/// Somebody whose writes are held waits, and does not turn away.
const PATIENCE: Duration = Duration::from_secs(20);

/// Somebody who writes one key after the other, and remembers which were acknowledged.
struct Writer {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Account>,
}

/// What a writer was told.
#[derive(Default)]
struct Account {
    acknowledged: Vec<String>,
    /// How often a Duke named no master.
    nobody: usize,
    /// The longest time between two acknowledged writes.
    gap: Duration,
}

impl Writer {
    fn start(number: usize, dukes: Vec<SocketAddr>) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let thread = std::thread::spawn(move || write(number, &dukes, &stopped));
        Self { stop, thread }
    }

    fn end(self) -> Account {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().unwrap()
    }
}

fn write(number: usize, dukes: &[SocketAddr], stopped: &AtomicBool) -> Account {
    let mut account = Account::default();
    let mut master: Option<Wire> = None;
    let mut last = Instant::now();
    let mut asked = dukes.iter().cycle();
    for count in 0_u64.. {
        if stopped.load(Ordering::Relaxed) {
            break;
        }
        if master.is_none() {
            let duke = asked.next().copied();
            master = duke.and_then(|duke| discover(duke, &mut account).ok());
        }
        let key = format!("writer{number}:{count}");
        let done = master.as_mut().map(|wire| wire.ask(&["SET", &key, "x"]));
        if matches!(done, Some(Ok(_))) {
            let now = Instant::now();
            account.gap = account.gap.max(now - last);
            last = now;
            account.acknowledged.push(key);
        } else {
            master = None;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    account
}

fn discover(duke: SocketAddr, account: &mut Account) -> Result<Wire> {
    let words = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"];
    let reply = Wire::connect(duke, PATIENCE)?.ask(&words)?;
    let Some([ip, port]) = reply.as_array() else {
        account.nobody += 1;
        anyhow::bail!("nobody is master");
    };
    Wire::connect(format!("{}:{}", text(ip), text(port)).parse()?, PATIENCE)
}

/// Moves the master as often as that, each time by another Duke; says where it is in the end.
fn move_about(world: &World, mut order: impl FnMut(&Duke, SocketAddr) -> Result<()>) -> SocketAddr {
    let mut master = world.nodes[0].address();
    for number in 0..MOVES {
        master = world.move_master(number % world.dukes.len(), master, |duke| {
            order(duke, master)
        });
        world.settled(master);
    }
    master
}

fn loses_nothing(name: &str, order: impl FnMut(&Duke, SocketAddr) -> Result<()>) {
    let world = World::seeded(name);
    world.tolerate_silence();
    let dukes: Vec<SocketAddr> = world.dukes.iter().map(Duke::address).collect();
    let clients: Vec<Writer> = (0..3)
        .map(|number| Writer::start(number, dukes.clone()))
        .collect();
    let master = move_about(&world, order);
    let accounts: Vec<Account> = clients.into_iter().map(Writer::end).collect();
    let node = world.nodes.iter().find(|node| node.address() == master);
    let mut wire = node.unwrap().login().unwrap();
    let mut gap = Duration::ZERO;
    // On an overloaded machine a switchover can time out half way and end as a failover, which must lose no write either.
    let timed_out = world
        .dukes
        .iter()
        .any(|duke| duke.log().contains("-failover-abort-"));
    for account in &accounts {
        assert!(account.acknowledged.len() > MOVES, "it wrote all the time");
        assert!(
            timed_out || account.nobody == 0,
            "there always is a master in a planned move"
        );
        for key in &account.acknowledged {
            let held = wire.ask(&["EXISTS", key]).unwrap().as_integer();
            assert_eq!(held, Some(1), "{key} was acknowledged and is lost");
        }
        gap = gap.max(account.gap);
    }
    let writes: usize = accounts
        .iter()
        .map(|account| account.acknowledged.len())
        .sum();
    println!("{MOVES} planned moves: longest write gap {gap:?}, {writes} writes, 0 lost");
}

#[test]
fn what_the_operator_orders_loses_no_write() {
    loses_nothing("ordered", |duke, _| {
        duke.ask(&["SENTINEL", "FAILOVER", "mymaster"])?;
        Ok(())
    });
}

#[test]
fn what_an_agent_asks_for_loses_no_write() {
    loses_nothing("agent", |duke, master| {
        let (ip, port) = (master.ip().to_string(), master.port().to_string());
        let words = ["DUKE", "HANDOVER", &ip, &port];
        duke.agent()?.ask(&words)?;
        // Again, because the first answer may have been lost.
        let again = duke.agent()?.raw(&words)?;
        let refused = again.as_error();
        let known = refused.is_none_or(|text| text.starts_with(b"NOTMASTER"));
        ensure!(known, "{again:?}");
        Ok(())
    });
}

#[test]
fn the_master_goes_where_it_is_sent() {
    let world = World::seeded("sent");
    let mut master = world.nodes[0].address();
    for next in [2, 1, 2, 0] {
        let to = world.nodes[next].address();
        let of = |node: SocketAddr| [node.ip().to_string(), node.port().to_string()];
        let ([from_ip, from_port], [ip, port]) = (of(master), of(to));
        let words = ["DUKE", "HANDOVER", &from_ip, &from_port, &ip, &port];
        wait_for("the master to be another one", || {
            // Who asks asks again: an order may be called off.
            let refusal = world.dukes[0].ask(&words).err();
            let named = world.dukes[0].master()?;
            ensure!(named != Some(master), "{refusal:?}");
            Ok(())
        });
        assert_eq!(world.next_master(master), to);
        world.settled(to);
        master = to;
    }
}

#[test]
fn without_the_right_to_hold_writes_the_master_is_moved_all_the_same() {
    let world = World::seeded("unheld");
    for node in &world.nodes {
        node.forbid_pause().unwrap();
    }
    let old = world.nodes[0].address();
    let coordinated = ["SENTINEL", "FAILOVER", "mymaster", "COORDINATED"];
    // Whoever pointed the replicas at the master has cut this Duke off there: it knows none to promote until it is back.
    wait_for("the coordinated order to be taken", || {
        world.dukes[0].ask(&coordinated)
    });
    wait_for("the coordinated order to be called off", || {
        let log = world.dukes[0].log();
        ensure!(log.contains("-failover-abort-master-timeout"), "not yet");
        Ok(())
    });
    assert_eq!(world.dukes[0].master().unwrap(), Some(old));
    world.nodes[0]
        .follows(old)
        .context("it takes writes")
        .unwrap();
    let plain = ["SENTINEL", "FAILOVER", "mymaster"];
    let blocked = Blocked::at(old);
    world.settled(world.move_master(0, old, |duke| duke.ask(&plain).map(drop)));
    blocked.assert_closed_without_reply();
}

#[test]
fn a_switchover_closes_blocked_clients_without_an_error() {
    let world = World::seeded("blocked");
    let mut master = world.nodes[0].address();
    for order in [
        &["DUKE", "SWITCHOVER"][..],
        &["SENTINEL", "FAILOVER", "mymaster", "COORDINATED"],
    ] {
        let blocked = Blocked::at(master);
        master = world.move_master(0, master, |duke| duke.ask(order).map(drop));
        blocked.assert_closed_without_reply();
        world.settled(master);
    }
}

#[test]
fn a_group_at_maxmemory_switches_over_and_fails_over() {
    let mut world = World::seeded("maxmemory");
    let first = world.nodes[0].address();
    let blocked = Blocked::at(first);
    for node in &world.nodes {
        wait_for("the limit to be set", || {
            node.login()?.ask(&["CONFIG", "SET", "maxmemory", "1"])
        });
    }
    let second = world.move_master(0, first, |duke| duke.ask(&["DUKE", "SWITCHOVER"]).map(drop));
    blocked.assert_closed_without_reply();
    world.settled(second);
    world.node(second).process.kill();
    let third = world.next_master(second);
    world.node(second).restart();
    world.settled(third);
}
