//! A cluster client that adds numbers to one set every millisecond. It follows `MOVED`, and tries another server after a failure.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle, sleep};
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use duke_resp::Frame;
use duke_resp::slots::parse_range;

use crate::poll::{until, until_ok};
use crate::wire::{Wire, text, texts};

const PERIOD: Duration = Duration::from_millis(1);
const TIMEOUT: Duration = Duration::from_millis(500);

/// A running client. It stops on drop.
#[derive(Debug)]
pub struct Writer {
    writes: Arc<Mutex<Writes>>,
    is_stopped: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

/// The acknowledged writes of a client.
#[derive(Clone, Debug, Default)]
pub struct Writes {
    /// The key of the set.
    pub key: String,
    /// The longest time between two of them.
    pub longest_gap: Duration,
    members: Vec<String>,
}

struct Client {
    seeds: Vec<SocketAddr>,
    target: SocketAddr,
    wire: Option<Wire>,
}

impl Writer {
    /// Starts writing to a key in `slots` (`FIRST-LAST`), and waits for the first writes.
    ///
    /// A write counts as acknowledged once this many `replicas` have confirmed it.
    pub fn start(seeds: Vec<SocketAddr>, slots: &str, replicas: usize) -> Self {
        let mut client = Client::new(seeds);
        let key = until_ok("a key is found", || client.key_in(slots));
        let writes = Arc::new(Mutex::new(Writes {
            key: key.clone(),
            ..Writes::default()
        }));
        let is_stopped = Arc::<AtomicBool>::default();
        let (shared, stop) = (Arc::clone(&writes), Arc::clone(&is_stopped));
        let thread = thread::spawn(move || {
            let mut last = None;
            for number in (0..u64::MAX).take_while(|_| !stop.load(Ordering::Relaxed)) {
                if client.add(&key, &number.to_string(), replicas).is_ok() {
                    let now = Instant::now();
                    let mut writes = shared.lock().unwrap();
                    let gap = now - last.replace(now).unwrap_or(now);
                    writes.longest_gap = writes.longest_gap.max(gap);
                    writes.members.push(number.to_string());
                }
                sleep(PERIOD);
            }
        });
        let started = Self {
            writes,
            is_stopped,
            thread: Some(thread),
        };
        started.wait_for_writes();
        started
    }

    /// Waits until twenty more writes are acknowledged.
    #[track_caller]
    pub fn wait_for_writes(&self) {
        let count = || self.writes.lock().unwrap().members.len();
        let before = count();
        until("writes are acknowledged", || count() >= before + 20);
    }

    /// Waits for more writes, and stops.
    #[track_caller]
    pub fn finish(self) -> Writes {
        self.wait_for_writes();
        let writes = Arc::clone(&self.writes);
        drop(self);
        Arc::into_inner(writes).unwrap().into_inner().unwrap()
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Relaxed);
        drop(self.thread.take().map(JoinHandle::join));
    }
}

impl Writes {
    /// How many of them the cluster at these addresses does not have.
    pub fn lost(&self, seeds: Vec<SocketAddr>) -> usize {
        let mut client = Client::new(seeds);
        let set = until_ok("the set is read", || client.ask(&["SMEMBERS", &self.key]));
        let found: BTreeSet<String> = texts(&set).into_iter().collect();
        let members = self.members.iter();
        members.filter(|it| !found.contains(*it)).count()
    }
}

impl Client {
    fn new(seeds: Vec<SocketAddr>) -> Self {
        Self {
            target: seeds[0],
            seeds,
            wire: None,
        }
    }

    /// A key in these slots that no other client uses.
    fn key_in(&mut self, slots: &str) -> Result<String> {
        let (first, last) = parse_range(slots).unwrap();
        let range = first..=last;
        loop {
            let key = format!("writer:{:?}", Instant::now());
            let slot = text(&self.ask(&["CLUSTER", "KEYSLOT", &key])?);
            if range.contains(&slot.parse::<u16>()?) {
                return Ok(key);
            }
        }
    }

    fn add(&mut self, key: &str, member: &str, replicas: usize) -> Result<()> {
        self.ask(&["SADD", key, member])?;
        if replicas > 0 {
            let confirmed = self.ask(&["WAIT", &replicas.to_string(), "200"])?;
            ensure!(text(&confirmed).parse::<usize>()? >= replicas);
        }
        Ok(())
    }

    /// Follows one redirect. After any other failure, the next command goes to the next seed.
    fn ask(&mut self, words: &[&str]) -> Result<Frame> {
        let mut reply = self.send(words);
        let error = reply.as_ref().err().map(ToString::to_string);
        let moved = error.as_deref().and_then(|it| it.strip_prefix("MOVED "));
        if let Some(target) = moved.and_then(|it| it.split_once(' ')?.1.parse().ok()) {
            self.target = target;
            reply = self.send(words);
        }
        if reply.is_err() {
            self.seeds.rotate_left(1);
            self.target = self.seeds[0];
        }
        reply
    }

    fn send(&mut self, words: &[&str]) -> Result<Frame> {
        let mut wire = match self.wire.take() {
            Some(wire) => wire,
            None => Wire::connect(self.target, TIMEOUT)?,
        };
        let reply = wire.raw(words)?;
        if let Some(error) = reply.as_error() {
            bail!("{}", String::from_utf8_lossy(error));
        }
        self.wire = Some(wire);
        Ok(reply)
    }
}
