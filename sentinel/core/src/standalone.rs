//! Standalone mode, in which Duke replaces Redis Sentinel. It monitors any number of masters, discovers their replicas
//! and the other sentinels, and stores its state in `sentinel.conf`.
//!
//! This file holds the state, dispatches inputs to the submodules, and runs the timers. The failover rules are in
//! [`crate::group`]. A master is processed only when an input or a timer concerns it, so most inputs cost the same
//! however many masters there are. Some work, such as writing the file, visits them all.
//!
//! `docs/duke/compatibility.md` lists where the behaviour differs from Redis Sentinel's, and why.

mod acl;
mod address;
mod command;
mod election;
mod event;
mod failover;
mod hello;
mod judge;
mod link;
mod master;
mod peer;
mod save;
mod script;
mod server;
mod session;
mod timer;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::Duration,
};

use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

pub use self::master::view::StandaloneView;
use self::{
    acl::Users,
    address::{Address, name::Resolver},
    command::debug::Crashes,
    hello::duplicate::Announced,
    link::Owner,
    master::Master,
    peer::Peers,
    script::Scripts,
    server::Server,
    session::Sessions,
    timer::{Periods, RunQueue, Sleeper, Task, Timers, Turns},
};
use crate::{
    group::ledger::Ledger,
    id::{ClientId, LinkId},
    input::{ClientInput, DiskInput, ErrandInput, Input, LinkInput},
    link::{Lapse, Links, STALL},
    mutation::Broken,
    outbox::Outbox,
    output::{Control, Output},
    sentinel_conf::{Conf, MasterConf},
    time::{Time, millis},
};

/// A Duke in standalone mode.
///
/// Only this file assigns these fields. The submodules read them, and change them through their methods.
#[derive(Debug)]
pub(crate) struct Standalone {
    /// This Duke's own configuration. The masters' settings have been moved to `masters`.
    settings: Conf,
    /// The highest known epoch, across all masters.
    current_epoch: Ledger<u64>,
    periods: Periods,
    now: Time,
    /// The time up to which due work has been done, or its delay has been counted as a stall.
    accounted: Time,
    started: Time,
    /// The run ID of this process, which is not the sentinel's ID.
    run_id: String,
    masters: BTreeMap<String, Box<Master>>,
    /// A cache of master names by address. An entry may be out of date.
    places: BTreeMap<SocketAddr, String>,
    peers: Peers,
    announced: Announced,
    links: Links<Owner>,
    turns: Turns,
    timers: Timers,
    run_queue: RunQueue,
    sessions: Sessions,
    users: Users,
    /// The entries of `ACL LOG`.
    denials: acl::log::Log,
    scripts: Scripts,
    resolver: Resolver,
    /// Whether each checked script is executable, while commands wait for that.
    files: BTreeMap<String, bool>,
    /// This process's user and system CPU time, while the clients that requested it are answered.
    usage: Option<(Duration, Duration)>,
    /// When the last write of the configuration file succeeded or failed.
    disk_heard: Option<Time>,
    crashes: Crashes,
    rng: ChaCha8Rng,
    outbox: Outbox,
    pub(crate) broken: Broken,
}

impl Standalone {
    pub(crate) fn new(settings: Conf, seed: u64, now: Time) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let run_id = identity(&mut rng);
        let mut duke = Self {
            users: Users::new(&settings.server),
            current_epoch: Ledger::new(settings.sentinel.current_epoch),
            settings,
            periods: Periods::default(),
            now,
            accounted: now,
            started: now,
            run_id,
            masters: BTreeMap::new(),
            peers: Peers::default(),
            announced: Announced::default(),
            links: Links::new(),
            places: BTreeMap::new(),
            turns: Turns::default(),
            timers: Timers::default(),
            run_queue: RunQueue::default(),
            sessions: Sessions::default(),
            scripts: Scripts::default(),
            resolver: Resolver::default(),
            files: BTreeMap::new(),

            usage: None,

            denials: acl::log::Log::default(),

            disk_heard: None,
            crashes: Crashes::default(),
            rng,
            outbox: Outbox::default(),
            broken: Broken::default(),
        };
        duke.begin();
        duke
    }

    fn begin(&mut self) {
        let fresh = self.settings.sentinel.id.is_empty();
        if fresh {
            self.settings.set("myid", &identity(&mut self.rng));
        }
        for (name, settings) in self.settings.take_masters() {
            self.watch(&name, settings);
        }
        if fresh {
            self.save();
        }
        let names: Vec<String> = self.masters.keys().cloned().collect();
        for name in names {
            self.with(&name, |duke, master| {
                let payload = format!(
                    "{} quorum {}",
                    duke.at_master(master),
                    master.settings.quorum
                );
                duke.event(Some(master), "+monitor", &payload);
            });
        }
        self.tell(Output::Control(Control::Ready(true)));
        self.settle();
    }

    /// Starts to monitor a master, with the replicas and sentinels that its settings name.
    pub(crate) fn watch(&mut self, name: &str, settings: MasterConf) {
        let by_name = self.settings.sentinel.announce_hostnames;
        let ip = self.resolve(&settings.place.host);
        let address = Address::new(&settings.place.host, settings.place.port, ip);
        let turn = self.turns.take(self.now);
        let server = Server::new(turn, self.links.number(), address, by_name, false);
        let mut master = Box::new(Master::new(self.now, name, settings, server));
        let (replicas, sentinels) = master.settings.take_members();
        for place in replicas {
            let ip = self.resolve(&place.host);
            let address = Address::new(&place.host, place.port, ip);
            if !address.same(&master.server.address) {
                let turn = self.turns.take(self.now);
                let server = Server::new(turn, self.links.number(), address, by_name, true);
                master.add_replica(server);
            }
        }
        for (id, place) in sentinels {
            if id == self.settings.sentinel.id {
                continue;
            }
            let ip = self.resolve(&place.host);
            let address = Address::new(&place.host, place.port, ip);
            let peer = self.join_peer(name, &id, &address);
            master.add_sentinel(self.now, &id, peer);
        }
        if let Some(warning) = self.describe_addressless(&master) {
            tracing::warn!(master = name, "{warning}");
        }
        self.masters.insert(name.to_owned(), master);
        self.run_queue.wake_master(name);
    }

    /// Stops monitoring a master, and returns its state.
    fn unwatch(&mut self, name: &str) -> Option<Box<Master>> {
        self.timers.set(Sleeper::Master(name.to_owned()), None);
        self.run_queue.cancel_master(name);
        self.masters.remove(name)
    }

    /// The name of the master at an address. The result is cached, because thousands of masters may be down together,
    /// and peers ask about each ten times a second.
    fn name_at(&mut self, asked: &Address) -> Option<String> {
        let is_there = |master: &Master| master.server.address.same(asked);
        let socket = asked.socket();
        let known = socket.and_then(|socket| self.places.get(&socket));
        let known = known.and_then(|name| self.masters.get(name));
        if let Some(master) = known.filter(|master| is_there(master)) {
            return Some(master.name.clone());
        }
        let meant = self.masters.values().find(|master| is_there(master));
        let name = meant.map(|master| master.name.clone());
        match (socket, &name) {
            (Some(socket), Some(name)) => drop(self.places.insert(socket, name.clone())),
            (Some(socket), None) => drop(self.places.remove(&socket)),
            (None, _) => {}
        }
        name
    }

    pub(crate) fn outbox(&self) -> &Outbox {
        &self.outbox
    }

    pub(crate) fn forget_clients(&mut self, clients: &BTreeSet<ClientId>) {
        self.outbox.forget_all(clients);
    }

    /// Handles one input. Timers that are due wait for [`Self::tick`], because the reply that they wait for may be the
    /// next input.
    pub(crate) fn handle(&mut self, now: Time, input: Input) {
        self.pass(now);
        match input {
            // Only statistics change, so there is no other work.
            Input::Client(client, ClientInput::Served { count, at }) => {
                return self.sessions.count_commands(client, count, "sentinel", at);
            }
            Input::Client(client, input) => self.client_input(client, input),
            Input::Disk(input) => {
                self.disk_heard = Some(now);
                match input {
                    DiskInput::Failed(sequence) => self.save_failed(sequence),
                    DiskInput::Persisted(sequence) => self.saved(sequence),
                }
            }
            Input::Errand(input) => self.errand_input(input),
            Input::Link(link, input) => self.link_input(link, input),
        }
        self.settle();
    }

    fn client_input(&mut self, client: ClientId, input: ClientInput) {
        match input {
            ClientInput::Asked(words) => self.asked(client, words),
            ClientInput::Joined(address)
            | ClientInput::JoinedExternally { address, .. }
            | ClientInput::JoinedSecurely(address) => {
                self.join(client, address, &[]);
            }
            ClientInput::JoinedAs(address, users) => self.join(client, address, &users),
            ClientInput::Left => {
                self.sessions.leave(client);
                self.outbox.forget(client);
            }
            ClientInput::Quiet => self.quiet(client),
            ClientInput::Served { count, at } => {
                self.sessions.count_commands(client, count, "sentinel", at);
            }
        }
    }

    fn link_input(&mut self, link: LinkId, input: LinkInput) {
        match input {
            LinkInput::Down(error) => self.link_down(link, error),
            LinkInput::Local(local) => {
                self.links.set_local(link, local);
            }
            LinkInput::Published(message) => self.link_heard(link, &message),
            LinkInput::Replied { request, reply } => self.replied(link, request, &reply),
            LinkInput::Up => self.link_up(link),
        }
    }

    fn errand_input(&mut self, input: ErrandInput) {
        match input {
            ErrandInput::Checked { path, executable } => {
                self.files.insert(path, executable);
                self.resume();
                // A command that names two files is still waiting for the second.
                if !self.sessions.has_backlog() {
                    self.files.clear();
                }
            }
            ErrandInput::FileRead { path, text } => self.users_read(&path, text),
            ErrandInput::FileWritten { error } => self.users_written(error),
            ErrandInput::Measured { user, system } => {
                self.usage = Some((user, system));
                self.resume();
                // The next request needs a new measurement.
                self.usage = None;
            }
            ErrandInput::Resolved { host, address } => self.name_resolved(&host, address),
            ErrandInput::ScriptEnded { script, end } => self.script_ended(script, end),
            ErrandInput::ScriptStarted { script, pid } => self.script_started(script, pid),
            // Redis Sentinel does not report this more prominently either.
            ErrandInput::HandshakeFailed { from, error } => {
                tracing::debug!(%from, error, "a client's handshake failed");
            }
            // Standalone mode has its passwords in `sentinel.conf`, and changes them with `SENTINEL SET`.
            ErrandInput::CertificatesRead { .. } | ErrandInput::SecretsChanged(_) => {}
        }
    }

    /// Advances time and runs the timers that are due.
    pub(crate) fn tick(&mut self, now: Time) {
        self.pass(now);
        self.accounted = now;
        while let Some(sleeper) = self.timers.due(now) {
            match sleeper {
                Sleeper::Clients => self.resume(),
                Sleeper::Master(name) => self.run_queue.wake_master(name),
                Sleeper::Peer(number) => self.run_queue.wake_peer(number),
                Sleeper::Scripts => self.run_scripts(),
            }
        }
        self.settle();
    }

    /// The next output that is ready to be carried out.
    pub(crate) fn poll(&mut self) -> Option<Output> {
        let output = self.outbox.next()?;
        let Output::Persist { sequence, text: _ } = output else {
            return Some(output);
        };
        // The file is rendered only now, so that a burst of changes costs one rendering.
        self.outbox.begin_write();
        let text = self.printed();
        Some(Output::Persist { sequence, text })
    }

    /// When to call [`Self::tick`].
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.timers.next()
    }

    /// Advances the clock, and deducts a stall of this process from all timeouts. A tick that is late because of many
    /// inputs counts as a stall too.
    fn pass(&mut self, now: Time) {
        assert!(now >= self.now, "time went back to {now:?}");
        let lapse = Lapse::since(self.accounted, self.deadline(), now);
        self.now = now;
        if lapse.late.is_zero() || lapse.late > STALL {
            self.accounted = now;
        }
        if lapse.late > STALL {
            tracing::warn!(
                late_ms = millis(lapse.late),
                "this process was stalled or is overloaded; check its CPU limit"
            );
            for master in self.masters.values_mut() {
                for server in master.servers_mut() {
                    server.forgive(now, lapse);
                }
                master.ballot.forgive(now, lapse);
            }
            for (_, peer) in self.peers.iter_mut() {
                peer.link.forgive(now, lapse);
            }
            self.withdraw_all();
        }
    }

    /// Runs the queued tasks until none is left.
    fn settle(&mut self) {
        while let Some(task) = self.run_queue.pop() {
            match task {
                Task::Peer(number) => self.tend_peer(number),
                Task::Hello(hello, text) => {
                    self.with(&hello.name, |duke, master| duke.hear(master, &hello, &text));
                }
                Task::Master(name) => self.advance(&name),
            }
        }
        if self.timers.is_due(&Sleeper::Scripts, self.now) {
            // The tasks above have scheduled scripts.
            self.run_scripts();
        }
    }

    fn advance(&mut self, name: &str) {
        let Some((key, mut master)) = self.masters.remove_entry(name) else {
            return;
        };
        self.tend(&mut master);
        self.judge(&mut master);
        self.prune_addressless(&mut master);
        self.consult(&mut master);
        self.elect(&mut master);
        self.fail_over(&mut master);
        self.repoint(&mut master);
        self.send_hellos(&mut master);
        self.publish_directory(&mut master);
        let due = self.master_deadline(&master);
        // All due work has been done. Code that finds more wakes the master explicitly.
        let due = due.map(|due| due.max(self.now.after(Duration::from_millis(1))));
        self.timers.set(Sleeper::Master(key.clone()), due);
        self.masters.insert(key, master);
    }

    /// Runs `act` on one master, and queues that master for processing. `None` if there is no such master.
    pub(crate) fn with<T>(
        &mut self,
        name: &str,
        act: impl FnOnce(&mut Self, &mut Master) -> T,
    ) -> Option<T> {
        let (key, mut master) = self.masters.remove_entry(name)?;
        let result = act(self, &mut master);
        self.run_queue.wake_master(name);
        self.masters.insert(key, master);
        Some(result)
    }

    /// Runs `act` on every master, without queueing any.
    fn with_all(&mut self, mut act: impl FnMut(&mut Self, &mut Master)) {
        let mut masters = std::mem::take(&mut self.masters);
        for master in masters.values_mut() {
            act(self, master);
        }
        self.masters = masters;
    }

    /// Queues an output that must wait until the current state is durable.
    pub(crate) fn emit(&mut self, output: Output) {
        self.outbox.hold(output);
    }

    /// Queues an output that does not depend on the state being durable.
    pub(crate) fn tell(&mut self, output: Output) {
        self.outbox.free(output);
    }
}

/// Forty hexadecimal digits.
fn identity(rng: &mut ChaCha8Rng) -> String {
    let (high, low) = (rng.random::<u128>(), rng.random::<u32>());
    format!("{high:032x}{low:08x}")
}
