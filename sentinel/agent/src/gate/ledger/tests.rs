//! The release rule against a model of servers that write, replicate, fail over, resync and restart.
//!
//! The model tracks every write by number, so it judges a release by the data itself and not by offsets.

use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

use super::*;

#[derive(Clone, Debug)]
struct Server {
    run_id: Id,
    is_master: bool,
    id: Id,
    former: Option<(Id, u64)>,
    has_backlog: bool,
    /// The offset is the number of writes, unless there is no backlog.
    writes: Vec<u64>,
    /// Every write that it ever had.
    had: BTreeSet<u64>,
}

impl Server {
    fn sample(&self) -> Sample {
        Sample {
            run_id: self.run_id,
            is_master: self.is_master,
            id: self.id,
            offset: if self.has_backlog {
                self.writes.len() as u64
            } else {
                0
            },
            former: self.former,
            has_backlog: self.has_backlog,
            is_syncing: false,
        }
    }
}

fn host(index: usize) -> IpAddr {
    IpAddr::from([10, 0, 0, u8::try_from(index).unwrap()])
}

/// Server 0 is the gate's own, and the last one is no member.
struct World {
    rng: ChaCha8Rng,
    names: u64,
    servers: Vec<Server>,
    ledger: Ledger,
    authorisation: Option<Authorisation>,
    confirmations: usize,
    next: Ticket,
    /// The request that the local server has answered, and whose answer the gate has not read.
    in_flight: Option<(Ticket, Sample)>,
    same_link: bool,
    /// Held replies, each with the writes that the master had executed before it.
    held: Vec<(Ticket, Vec<u64>)>,
    released: usize,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let members: usize = rng.random_range(3..=5);
        let server = |index: usize| Server {
            run_id: name(100 + index as u64),
            is_master: index == 0,
            id: name(200 + index as u64),
            former: None,
            has_backlog: false,
            writes: Vec::new(),
            had: BTreeSet::new(),
        };
        Self {
            rng,
            names: 1000,
            servers: (0..=members).map(server).collect(),
            ledger: Ledger::new(server(0).sample()),
            authorisation: None,
            confirmations: members / 2,
            next: 1,
            in_flight: None,
            same_link: true,
            held: Vec::new(),
            released: 0,
        }
    }

    fn number(&mut self) -> u64 {
        self.names += 1;
        self.names
    }

    fn step(&mut self) {
        let count = self.servers.len();
        let one = self.rng.random_range(0..count);
        let other = self.rng.random_range(0..count);
        match self.rng.random_range(0..100) {
            0..20 => self.write(0),
            20..23 => self.write(one),
            23..43 => self.replicate(one, 0),
            43..46 => self.replicate(one, other),
            46..48 => self.promote(one),
            48 => self.promote(0),
            49..51 => self.demote(one),
            51 => self.restart(one),
            52 => self.break_link(),
            53..73 => self.sample_local(),
            73..93 if one != 0 => drop(self.ledger.hear(host(one), self.servers[one].sample())),
            _ => self.ask_dukes(),
        }
        self.release();
    }

    fn write(&mut self, index: usize) {
        let write = self.number();
        let server = &mut self.servers[index];
        if server.is_master {
            server.writes.push(write);
            server.had.insert(write);
            if index == 0 {
                self.held.push((self.next, server.writes.clone()));
            }
        }
    }

    /// A partial resync where the histories allow it, and otherwise a full sync.
    fn replicate(&mut self, to: usize, from: usize) {
        if self.servers[to].is_master || !self.servers[from].is_master {
            return;
        }
        if !self.servers[from].has_backlog {
            let id = name(self.number());
            let master = &mut self.servers[from];
            (master.id, master.former, master.has_backlog) = (id, None, true);
        }
        let master = self.servers[from].clone();
        let replica = &mut self.servers[to];
        let had = replica.writes.len();
        if replica.has_backlog && master.sample().reach(&replica.id) >= Some(had as u64) {
            if replica.id != master.id {
                replica.former = Some((replica.id, had as u64));
            }
            let end = self.rng.random_range(had..=master.writes.len());
            replica.writes = master.writes[..end].to_vec();
        } else {
            (replica.writes, replica.former) = (master.writes, None);
        }
        (replica.id, replica.has_backlog) = (master.id, true);
        replica.had.extend(&replica.writes);
    }

    fn promote(&mut self, index: usize) {
        let id = name(self.number());
        let server = &mut self.servers[index];
        if !server.is_master {
            server.former = Some((server.id, server.sample().offset));
            (server.id, server.is_master) = (id, true);
        }
    }

    fn demote(&mut self, index: usize) {
        self.servers[index].is_master = false;
        if index == 0 {
            self.break_link();
        }
    }

    /// The server comes back with a snapshot: the same replication ID, and a lower offset.
    fn restart(&mut self, index: usize) {
        self.demote(index);
        let run_id = name(self.number());
        let server = &mut self.servers[index];
        let kept = self.rng.random_range(0..=server.writes.len());
        server.writes.truncate(kept);
        (server.run_id, server.former) = (run_id, None);
    }

    fn break_link(&mut self) {
        (self.in_flight, self.same_link) = (None, false);
    }

    fn sample_local(&mut self) {
        let Some((ticket, sample)) = self.in_flight.take() else {
            self.in_flight = Some((self.next, self.servers[0].sample()));
            self.next += 1;
            return;
        };
        if self.ledger.is_continued_by(&sample, self.same_link) {
            self.ledger.observe(sample, Some((ticket, Instant::now())));
        } else {
            self.ledger = Ledger::new(sample);
            self.held.clear();
        }
        self.same_link = true;
    }

    fn ask_dukes(&mut self) {
        let last = self.ledger.last();
        if last.is_master {
            self.authorisation = Some(Authorisation {
                term: last.id,
                members: (1..self.servers.len() - 1).map(host).collect(),
                confirmations: self.confirmations,
            });
        }
    }

    fn release(&mut self) {
        let Some((ticket, _)) = self.ledger.release(self.authorisation.as_ref()) else {
            return;
        };
        let members = &self.servers[1..self.servers.len() - 1];
        for (_, writes) in self.held.extract_if(.., |(own, _)| *own <= ticket) {
            let has_all = |it: &&Server| writes.iter().all(|write| it.had.contains(write));
            let holders = members.iter().filter(has_all).count();
            assert!(holders >= self.confirmations, "{writes:?} is on {holders}");
            self.released += 1;
        }
    }

    /// Ends all faults, with the gate's server as master.
    fn heal(&mut self) {
        (1..self.servers.len()).for_each(|index| self.demote(index));
        self.promote(0);
        for _ in 0..200 {
            for index in 1..self.servers.len() {
                self.replicate(index, 0);
                self.ledger.hear(host(index), self.servers[index].sample());
            }
            self.sample_local();
            self.ask_dukes();
            self.release();
        }
    }
}

fn name(number: u64) -> Id {
    format!("{number:040}").as_bytes().try_into().unwrap()
}

#[test]
fn a_reply_leaves_only_when_enough_members_had_its_writes_and_none_is_held_for_ever() {
    let mut released = 0;
    for seed in 0..150 {
        let mut world = World::new(seed);
        (0..300).for_each(|_| world.step());
        released += world.released;
        world.heal();
        assert!(world.held.is_empty(), "seed {seed}");
    }
    assert!(released > 1_000, "{released} replies left amid faults");
}

fn sample(process: u64, is_master: bool, id: u64, offset: u64) -> Sample {
    Sample {
        run_id: name(process),
        is_master,
        id: name(id),
        offset,
        former: None,
        has_backlog: true,
        is_syncing: false,
    }
}

/// A master at offset 100 under ID 1 with a held reply, and a mandate for members 1 and 2.
fn waiting(confirmations: usize) -> (Ledger, Authorisation) {
    let mut ledger = Ledger::new(sample(0, true, 1, 50));
    ledger.observe(sample(0, true, 1, 100), Some((7, Instant::now())));
    let authorisation = Authorisation {
        term: name(1),
        members: [host(1), host(2)].into(),
        confirmations,
    };
    (ledger, authorisation)
}

#[test]
fn only_distinct_members_with_whole_data_confirm() {
    let good = sample(1, false, 1, 100);
    let is_syncing = true;
    for (why, confirmations, peers, releases) in [
        ("one member", 1, vec![(1, good)], true),
        ("behind", 1, vec![(1, sample(1, false, 1, 99))], false),
        ("no member", 1, vec![(3, good)], false),
        ("another ID", 1, vec![(1, sample(1, false, 2, 500))], false),
        (
            "syncing",
            1,
            vec![(1, Sample { is_syncing, ..good })],
            false,
        ),
        (
            "the master itself",
            1,
            vec![(1, sample(0, true, 1, 100))],
            false,
        ),
        ("one process twice", 2, vec![(1, good), (2, good)], false),
        (
            "two",
            2,
            vec![(1, good), (2, sample(2, false, 1, 101))],
            true,
        ),
    ] {
        let (mut ledger, authorisation) = waiting(confirmations);
        for (index, peer) in peers {
            ledger.hear(host(index), peer);
        }
        assert_eq!(
            ledger.release(Some(&authorisation)).is_some(),
            releases,
            "{why}"
        );
    }
}

#[test]
fn a_member_is_spare_only_behind_enough_others() {
    for (confirmations, offsets, spare) in [
        (1, vec![100], vec![false]),
        (1, vec![100, 100, 99], vec![false, true, true]),
        (1, vec![100, 101], vec![false, false]),
        (2, vec![100, 100, 100], vec![false, false, true]),
        (2, vec![102, 100, 101], vec![false, false, false]),
    ] {
        let (mut ledger, authorisation) = waiting(confirmations);
        let answers = (1..).zip(&offsets).map(|(index, offset)| {
            ledger.hear(host(index), sample(index as u64, false, 1, *offset));
            ledger.is_outrun(host(index), &authorisation)
        });
        assert_eq!(answers.collect::<Vec<_>>(), spare, "{offsets:?}");
    }
}

#[test]
fn a_new_master_releases_nothing_under_the_mandate_of_an_earlier_reign() {
    let (mut ledger, authorisation) = waiting(1);
    ledger.hear(host(1), sample(1, false, 1, 100));
    let earlier = Authorisation {
        term: name(9),
        ..authorisation.clone()
    };
    assert_eq!(ledger.release(None), None);
    assert_eq!(ledger.release(Some(&earlier)), None);
    assert_eq!(ledger.release(Some(&authorisation)).map(|it| it.0), Some(7));
}

#[test]
fn a_read_at_a_confirmed_offset_needs_no_replica() {
    let (mut ledger, authorisation) = waiting(1);
    ledger.hear(host(1), sample(1, false, 1, 100));
    assert!(ledger.release(Some(&authorisation)).is_some());
    ledger.hear(host(1), sample(5, false, 8, 0));
    ledger.observe(sample(0, true, 1, 100), Some((8, Instant::now())));
    assert_eq!(ledger.release(Some(&authorisation)).map(|it| it.0), Some(8));
}
