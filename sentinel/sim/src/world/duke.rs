//! A Duke's process: the driver that ships, with a clock, a disk and connections that can be spoiled.
//!
//! Decides nothing of what a Duke does. Carries out what its driver wants, and shows the oracle what the Duke holds
//! true before anything of it is said.

mod clock;
mod errand;
mod link;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    net::SocketAddr,
};

use duke_core::{
    Durable, Engine, LinkError, LinkId, RequestId, Secrets, StandaloneView, Time, View,
    driver::{Action, Driver, Event as Happening, Limits},
    settings,
};
use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

use self::clock::Clock;
use super::{
    Event, World,
    caller::{Callers, SECRETS},
};
use crate::{
    disk::{Disk, MASTER},
    mutant::Mutation,
    network::{ConnectionId, Host, Kind},
    options::{Group, Options},
    queue::Micros,
};

/// What strangers may take of a Duke here: little, so that it is used up.
const LIMITS: Limits = Limits {
    clients_max: 12,
    reserved: 16,
    buffer_bytes_max: 4096,
    // As in a real Duke, more than hellos alone can fill.
    held_max: 320,
};

/// So many ticks in a row may leave something due, each a millisecond after the other.
const RESTLESS_MAX: u32 = 100;
/// What one event may have a Duke do.
const ACTIONS_MAX: u32 = 20_000;

/// One Duke.
#[derive(Debug)]
pub(super) struct Duke {
    pub(super) address: SocketAddr,
    /// Its engine and the driver around it, while its process runs.
    pub(super) engine: Option<Driver>,
    pub(super) disk: Disk,
    pub(super) life: u32,
    /// When its process must be told the time; never, while that is past everything.
    pub(super) wake: Micros,
    /// How many ticks in a row have left something due.
    restless: u32,
    /// What its disk takes on top of the usual.
    pub(super) slow: Micros,
    /// What a sync takes on top of that, because another process writes to the disk.
    pub(super) busy: Micros,
    /// Its disk writes nothing.
    pub(super) fails: bool,
    settings: settings::Settings,
    links: Vec<(LinkId, ConnectionId)>,
    clock: Clock,
    pub(super) callers: Callers,
    /// Requests that wait in their sockets until less waits for the disk.
    pub(super) waiting: VecDeque<Happening>,
    /// What the disk finished while the process did not run.
    finished: Option<u64>,
    /// INFO asked for since it leads, where and when.
    infos: Vec<(RequestId, LinkId, Micros)>,
    /// In an open group, the last INFO that each node was asked, by whether it was held for the master then.
    last_infos: BTreeMap<(Host, bool), RequestId>,
    /// Questions for the group's past, and who was asked.
    recoveries: Vec<(RequestId, Host)>,
    /// Logins that were not answered yet, and on which connections they were accepted.
    logins: Vec<(RequestId, LinkId)>,
    admitted: Vec<LinkId>,
    /// It is dead, and somebody pretends to be one at its address.
    pub(super) impostor: Option<u64>,
}

impl Duke {
    pub(super) fn new(duke: usize, options: &Options) -> Self {
        let confirmations = options.confirmations;
        let witnesses = confirmations.map_or(0, |confirming| options.nodes - confirming);
        let text = format!(
            "duke group mymaster\nduke state /state\nsentinel down-after-milliseconds mymaster {}\n\
             sentinel failover-timeout mymaster {}\nsentinel parallel-syncs mymaster {}\n\
             sentinel witnesses mymaster {witnesses}\nsentinel durability mymaster {}\n",
            options.down_after,
            options.failover_timeout,
            options.parallel_syncs,
            options.durability.as_str()
        );
        Self {
            address: World::duke_address(duke),
            engine: None,
            disk: match options.group {
                Group::Managed => Disk::new(options.group),
                Group::Standalone => Disk::with(options.group, World::first_file(options)),
            },
            life: 0,
            wake: Micros::MAX,
            restless: 0,
            slow: 0,
            busy: 0,
            fails: false,
            settings: settings::Settings {
                cluster: options.shard.is_some(),
                ..settings::parse(&text).expect("the options make a configuration")
            },
            links: Vec::new(),
            clock: Clock {
                ahead_millis: 0,
                drift: 0,
            },
            callers: Callers::default(),
            waiting: VecDeque::new(),
            finished: None,
            infos: Vec::new(),
            last_infos: BTreeMap::new(),
            recoveries: Vec::new(),
            logins: Vec::new(),
            admitted: Vec::new(),
            impostor: None,
        }
    }

    /// What it holds true, while it runs.
    pub(super) fn view(&self) -> Option<View<'_>> {
        let view = self.engine.as_ref()?.engine().view();
        view.or_else(|| Some(self.standalone_view()?.belief))
    }

    /// The same and more of an open group.
    pub(super) fn standalone_view(&self) -> Option<StandaloneView<'_>> {
        self.engine.as_ref()?.engine().view_of(MASTER)
    }
}

impl World {
    /// A Duke's clock begins when its machine did, and runs too fast or too slowly.
    pub(super) fn set_clock(&mut self, duke: usize) {
        let mut beginnings = ChaCha8Rng::seed_from_u64(self.options.seed);
        beginnings.set_stream(duke as u64);
        self.dukes[duke].clock.ahead_millis = beginnings.random_range(0..1_000);
        let most = self.options.drift * 1_000;
        if most > 0 {
            self.dukes[duke].clock.drift = self.rng.random_range(-most..=most);
        }
    }

    /// Starts a Duke's process with what its disk has.
    pub(super) fn boot(&mut self, duke: usize) {
        if self.dukes[duke].impostor.take().is_some() {
            self.vacate(duke);
        }
        let seed = self.rng.random();
        let now = self.time(duke);
        let mut engine = match self.options.group {
            Group::Managed => self.managed_engine(duke, seed, now),
            Group::Standalone => {
                self.oracle.started_standalone(duke);
                self.standalone_engine(duke, seed, now)
            }
        };
        if let Some(Mutation::Engine(mutant)) = self.options.mutation {
            engine.mutate(mutant);
        }
        let mut driver = Driver::new(engine, LIMITS);
        if let Some(Mutation::Driver(mutant)) = self.options.mutation {
            driver.mutate(mutant);
        }
        let one = &mut self.dukes[duke];
        one.engine = Some(driver);
        one.life += 1;
        let host = duke;
        self.network.listening[host] = true;
        self.network.powered[host] = true;
        self.open_doors(duke);
    }

    fn managed_engine(&mut self, duke: usize, seed: u64, now: Time) -> Engine {
        let one = &self.dukes[duke];
        let text = one.disk.text();
        let kept = text.map(|text| Durable::read(text).expect("the engine reads what it wrote"));
        let members = kept
            .iter()
            .flat_map(|kept| kept.roster.members().keys().cloned());
        self.oracle.started(duke, members.collect::<BTreeSet<_>>());
        let [data, admin, peer, agent] = SECRETS.map(str::to_owned);
        let secrets = Secrets {
            data,
            admin,
            peer,
            agent,
            clients: None,
        };
        Engine::new(one.settings.clone(), secrets, kept, seed, now)
    }

    /// A Duke's process dies; without power nobody is told. `lucky` if what its disk was writing had got
    /// through.
    pub(super) fn kill_duke(&mut self, duke: usize, power: bool, lucky: bool) {
        let one = &mut self.dukes[duke];
        one.engine = None;
        one.disk.crash(lucky);
        one.links.clear();
        one.callers = Callers::default();
        one.waiting.clear();
        one.finished = None;
        one.infos.clear();
        one.last_infos.clear();
        one.recoveries.clear();
        one.logins.clear();
        one.admitted.clear();
        one.wake = Micros::MAX;
        self.network.powered[duke] = power;
        self.network.listening[duke] = false;
        self.frozen[duke] = false;
        self.inboxes[duke].clear();
        for (id, side) in self.connections_of(duke) {
            self.close(id, side, LinkError::Reset);
        }
        self.oracle.stopped(duke);
    }

    pub(super) fn wipe(&mut self, duke: usize) {
        self.dukes[duke].disk.wipe();
        let kept = self.dukes.iter().filter_map(|duke| duke.disk.kept());
        self.oracle.wiped(kept.map(|kept| kept.generation).max());
    }

    /// A Duke's clock jumps ahead.
    pub(crate) fn jump(&mut self, duke: usize, millis: u64) {
        self.oracle.jumped(duke, millis);
        self.dukes[duke].clock.ahead_millis += millis;
        self.reckon(duke);
    }

    pub(super) fn time(&self, duke: usize) -> Time {
        Time::from_millis(self.dukes[duke].clock.read(self.now))
    }

    /// Lets time pass on a Duke.
    pub(super) fn tick(&mut self, duke: usize) {
        let now = self.time(duke);
        let one = &mut self.dukes[duke];
        if let Some(driver) = &mut one.engine {
            driver.tick(now);
            let is_due = driver.engine().deadline().is_some_and(|due| due <= now);
            one.restless = if is_due { one.restless + 1 } else { 0 };
            assert!(one.restless < RESTLESS_MAX, "d{} turns in place", duke + 1);
            self.observe(duke);
            self.drain(duke);
            self.take_requests(duke);
        }
    }

    /// Something happens to a Duke.
    pub(super) fn give(&mut self, duke: usize, event: Happening) {
        let now = self.time(duke);
        if let Some(driver) = &mut self.dukes[duke].engine {
            driver.handle(now, event);
            self.drain(duke);
        }
    }

    /// When the process must be told the time.
    pub(super) fn reckon(&mut self, duke: usize) {
        let running = !self.frozen[duke];
        let one = &mut self.dukes[duke];
        let driver = one.engine.as_ref().filter(|_| running);
        one.wake = driver
            .and_then(Driver::deadline)
            .map_or(Micros::MAX, |deadline| {
                one.clock.when(deadline.as_millis()).max(self.now)
            });
    }

    /// Carries out everything a driver wants, as Duke's shell does.
    fn drain(&mut self, duke: usize) {
        let mut actions = 0;
        loop {
            while let Some(action) = self.dukes[duke].engine.as_mut().and_then(Driver::poll) {
                actions += 1;
                assert!(
                    actions < ACTIONS_MAX,
                    "d{} never ends: {action:?}",
                    duke + 1
                );
                self.carry_out(duke, action);
            }
            if !self.dukes[duke].engine.as_mut().is_some_and(Driver::step) {
                break;
            }
            self.observe(duke);
        }
        self.transmit(duke);
        self.reckon(duke);
    }

    /// Shows the oracle what a Duke holds true now, before anything of it is said.
    fn observe(&mut self, duke: usize) {
        let led = self.oracle.leads(duke);
        let one = &mut self.dukes[duke];
        let Some(driver) = &one.engine else { return };
        if !led {
            one.infos.clear();
        }
        if let Some(view) = driver.engine().view() {
            let kept = one.disk.kept();
            self.oracle
                .observe(duke, self.now, view, kept, &self.nodes, &mut self.history);
            let replaced = self.oracle.take_replaced(duke);
            if replaced.is_some_and(|master| self.is_surely_well(master)) {
                self.oracle
                    .needless(duke, "a majority has had it well and in reach");
            }
            if replaced.is_some_and(|master| self.is_surely_serving(duke, master)) {
                self.oracle.needless(
                    duke,
                    "its replicas have been in touch with it, and nobody had it silent for long",
                );
            }
        } else {
            self.observe_standalone(duke);
        }
        if let Some(remark) = self.oracle.take_remark() {
            self.tell(format_args!("{remark}"));
        }
    }

    fn carry_out(&mut self, duke: usize, action: Action) {
        match action {
            Action::Connect { link, address } => self.dial(duke, link, Kind::Duke(link), address),
            Action::Knock { link, address } => self.dial(duke, link, Kind::Knock, address),
            Action::Disconnect { link } => {
                if let Some(id) = self.unlink(duke, link) {
                    self.close(id, 0, LinkError::Closed);
                }
            }
            Action::Request {
                link,
                request,
                words,
            } => self.request(duke, link, request, words),
            Action::Save { sequence, text } => {
                let one = &mut self.dukes[duke];
                let engine = one.engine.as_ref().map(Driver::engine);
                let needs_sync = engine.is_none_or(Engine::needs_sync);
                if one.disk.save(sequence, text, needs_sync) {
                    self.begin_writing(duke);
                }
            }
            Action::Errand(errand) => self.run_errand(duke, errand),
            // What nobody here looks at.
            Action::Control(_) | Action::Flush => {}
        }
    }

    fn begin_writing(&mut self, duke: usize) {
        let (shortest, longest) = self.options.disk;
        let one = &self.dukes[duke];
        let sync = if one.disk.syncs() { one.busy } else { 0 };
        let time = self.rng.random_range(shortest..=longest) + one.slow + sync;
        let life = one.life;
        self.queue
            .push(self.now + time, Event::Written { duke, life });
        self.oracle.disk_begins(duke, self.now);
    }

    pub(super) fn written(&mut self, duke: usize, life: u32) {
        if self.dukes[duke].life != life {
            return;
        }
        if self.dukes[duke].fails {
            return self.write_again(duke);
        }
        let Some(sequence) = self.dukes[duke].disk.written() else {
            return;
        };
        self.oracle.disk_ends(duke, self.now);
        if let Some(kept) = self.dukes[duke].disk.kept().filter(|_| self.is_open()) {
            self.oracle.kept(duke, kept);
        }
        self.dukes[duke].finished = Some(sequence);
        if !self.frozen[duke] {
            self.catch_up(duke);
        }
    }

    /// The process learns what its disk finished.
    pub(super) fn catch_up(&mut self, duke: usize) {
        if let Some(sequence) = self.dukes[duke].finished.take() {
            self.oracle.disk_fails(duke, false);
            self.give(duke, Happening::Saved(sequence));
            self.take_requests(duke);
        }
    }
}
