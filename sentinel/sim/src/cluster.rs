//! One node's view of a cluster, and how gossip changes it: config epochs, slot claims, and forgetting. Pure.
//!
//! The rules are those of Redis 8 and Valkey 9. Slots come in three ranges, and the middle one moves between two shards.

use std::{collections::BTreeMap, fmt, fmt::Write as _, net::SocketAddr};

use crate::queue::{Micros, SECOND};

/// How long gossip cannot reintroduce a forgotten node.
const BLACKLIST_TTL: Micros = 60 * SECOND;
/// `cluster-node-timeout`.
const NODE_TIMEOUT: Micros = 15 * SECOND;
/// The first and last slot of each range.
pub(crate) const RANGES: [[u16; 2]; 3] = [[0, 99], [100, 199], [200, 16_383]];
/// The range that resharding moves.
pub(crate) const MOVING: usize = 1;

/// Which of the [`RANGES`] are meant.
pub(crate) type Slots = [bool; 3];

/// The server program. They differ in whether forgetting lasts.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Flavor {
    /// A forgotten node returns only by gossip, after the blacklist has expired.
    Redis,
    /// A node also sends `MEET` to every node that has not pinged it for the node timeout. `MEET` ignores the blacklist.
    Valkey,
}

/// A node ID, with the address of its process.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct Id {
    pub(crate) number: u64,
    pub(crate) address: SocketAddr,
}

impl Id {
    pub(crate) fn is_placeholder(self) -> bool {
        self.address.ip().is_loopback()
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.number)
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Entry {
    is_replica: bool,
    master: Option<Id>,
    epoch: u64,
    /// When it last sent a ping, which it does only to nodes that it knows.
    pinged: Micros,
}

/// A master's slots.
#[derive(Clone, Copy, Debug)]
struct Claim {
    owner: Id,
    epoch: u64,
    slots: Slots,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum PacketKind {
    Meet,
    Ping,
    Pong,
}

/// A message on the cluster bus.
#[derive(Clone, Debug)]
pub(crate) struct Packet {
    pub(crate) kind: PacketKind,
    pub(crate) sender: Id,
    current_epoch: u64,
    /// That of the sender, or of its master.
    claim: Claim,
    /// A newer claim than the one that the receiver has advertised.
    update: Option<Claim>,
    known: Vec<Id>,
    blacklist: BTreeMap<Id, Micros>,
}

#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) id: Id,
    current_epoch: u64,
    /// All known nodes, this one included.
    nodes: BTreeMap<Id, Entry>,
    owners: [Option<Id>; 3],
    /// Forgotten nodes, and until when.
    blacklist: BTreeMap<Id, Micros>,
}

impl Cluster {
    /// A master that knows no other node.
    pub(crate) fn alone(id: Id, slots: Slots, current_epoch: u64) -> Self {
        Self {
            id,
            current_epoch,
            nodes: BTreeMap::from([(id, Entry::default())]),
            owners: slots.map(|is_owned| is_owned.then_some(id)),
            blacklist: BTreeMap::new(),
        }
    }

    /// A new replica of this node, which knows the masters that this one knows.
    pub(crate) fn replica(&self, id: Id, now: Micros) -> Self {
        let mut nodes = self.nodes.clone();
        nodes.retain(|known, entry| !entry.is_replica && known.address != id.address);
        for entry in nodes.values_mut() {
            entry.pinged = now;
        }
        nodes.insert(id, Entry::default());
        let mut replica = Self {
            id,
            current_epoch: self.current_epoch,
            owners: self.owners.map(|it| it.filter(|it| nodes.contains_key(it))),
            nodes,
            blacklist: BTreeMap::new(),
        };
        replica.follow(self.id);
        replica
    }

    fn myself(&mut self) -> &mut Entry {
        self.nodes.entry(self.id).or_default()
    }

    pub(crate) fn is_master(&self) -> bool {
        self.head() == self.id
    }

    /// Itself, or its master.
    pub(crate) fn head(&self) -> Id {
        self.nodes[&self.id].master.unwrap_or(self.id)
    }

    pub(crate) fn knows(&self, id: Id) -> bool {
        self.nodes.contains_key(&id)
    }

    pub(crate) fn others(&self) -> Vec<Id> {
        let all = self.nodes.keys().copied();
        all.filter(|id| *id != self.id).collect()
    }

    pub(crate) fn slots_of(&self, id: Id) -> Slots {
        self.owners.map(|owner| owner == Some(id))
    }

    pub(crate) fn owner(&self, range: usize) -> Option<Id> {
        self.owners[range]
    }

    pub(crate) fn assign(&mut self, range: usize, owner: Option<Id>) {
        self.owners[range] = owner;
    }

    /// Takes a new config epoch, unless it has the highest.
    pub(crate) fn bump_epoch(&mut self) {
        let epochs = self.nodes.values().map(|entry| entry.epoch);
        let highest = epochs.fold(self.current_epoch, u64::max);
        let own = self.myself().epoch;
        if own == 0 || own != highest {
            self.current_epoch = highest + 1;
            self.myself().epoch = highest + 1;
        }
    }

    /// `CLUSTER FAILOVER TAKEOVER`.
    pub(crate) fn take_over(&mut self) {
        let (old, new) = (Some(self.head()), Some(self.id));
        self.owners = self.owners.map(|it| if it == old { new } else { it });
        self.bump_epoch();
        let myself = self.myself();
        (myself.is_replica, myself.master) = (false, None);
    }

    /// `CLUSTER REPLICATE`; false if that is refused.
    pub(crate) fn replicate(&mut self, master: Id) -> bool {
        let is_master = self.nodes.get(&master).is_some_and(|it| !it.is_replica);
        let is_allowed = is_master && master != self.id && !self.owners.contains(&Some(self.id));
        if is_allowed {
            self.follow(master);
        }
        is_allowed
    }

    fn follow(&mut self, master: Id) {
        let myself = self.myself();
        (myself.is_replica, myself.master) = (true, Some(master));
    }

    /// `CLUSTER FORGET`; false if that is refused.
    pub(crate) fn forget(&mut self, id: Id, now: Micros) -> bool {
        self.forget_until(id, now + BLACKLIST_TTL)
    }

    fn forget_until(&mut self, id: Id, until: Micros) -> bool {
        if id == self.id || id == self.head() || self.nodes.remove(&id).is_none() {
            return false;
        }
        self.blacklist.insert(id, until);
        self.owners = self.owners.map(|owner| owner.filter(|it| *it != id));
        for entry in self.nodes.values_mut() {
            entry.master.take_if(|master| *master == id);
        }
        true
    }

    /// Knows a node from now on, by `CLUSTER MEET` or by gossip.
    pub(crate) fn add(&mut self, id: Id, now: Micros) {
        self.nodes.entry(id).or_insert_with(|| Entry {
            pinged: now,
            ..Entry::default()
        });
    }

    /// What its periodic packet to a node is.
    pub(crate) fn heartbeat(&self, to: Id, flavor: Flavor, now: Micros) -> PacketKind {
        let is_ignored = now - self.nodes[&to].pinged > NODE_TIMEOUT;
        if flavor == Flavor::Valkey && is_ignored {
            PacketKind::Meet
        } else {
            PacketKind::Ping
        }
    }

    fn claim_of(&self, owner: Id) -> Claim {
        Claim {
            owner,
            epoch: self.nodes[&owner].epoch,
            slots: self.slots_of(owner),
        }
    }

    pub(crate) fn packet(&self, kind: PacketKind) -> Packet {
        let mut known = self.others();
        known.retain(|id| !id.is_placeholder());
        Packet {
            kind,
            sender: self.id,
            current_epoch: self.current_epoch,
            claim: self.claim_of(self.head()),
            update: None,
            known,
            blacklist: self.blacklist.clone(),
        }
    }

    /// Takes a packet, and returns the reply. A node answers every sender, but believes only those that it knows.
    pub(crate) fn receive(&mut self, packet: &Packet, now: Micros) -> Option<Packet> {
        self.blacklist.retain(|_, until| *until > now);
        if packet.kind == PacketKind::Meet {
            self.add(packet.sender, now);
        }
        let is_known = self.knows(packet.sender) && packet.sender != self.id;
        if is_known {
            self.believe(packet, now);
        }
        let claim = packet.claim;
        let claimed = (0..RANGES.len()).filter(|range| is_known && claim.slots[*range]);
        let mut owners = claimed.filter_map(|range| Some(self.claim_of(self.owners[range]?)));
        let update = owners.find(|newer| newer.epoch > claim.epoch);
        (packet.kind != PacketKind::Pong).then(|| Packet {
            update,
            ..self.packet(PacketKind::Pong)
        })
    }

    fn believe(&mut self, packet: &Packet, now: Micros) {
        let (sender, claim) = (packet.sender, packet.claim);
        self.current_epoch = self.current_epoch.max(packet.current_epoch);
        if claim.owner == sender {
            self.accept(claim);
            let is_collision = self.is_master() && self.myself().epoch == claim.epoch;
            if is_collision && self.id < sender {
                self.current_epoch += 1;
                self.myself().epoch = self.current_epoch;
            }
        } else {
            self.owners = self.owners.map(|owner| owner.filter(|it| *it != sender));
            let master = Some(claim.owner).filter(|it| self.knows(*it));
            let entry = self.nodes.entry(sender).or_default();
            (entry.is_replica, entry.master) = (true, master);
            // A replica does not stay behind another replica.
            if let Some(master) = master.filter(|it| self.head() == sender && *it != self.id) {
                self.follow(master);
            }
        }
        if packet.kind != PacketKind::Pong {
            self.nodes.entry(sender).or_default().pinged = now;
        }
        let is_news = |it: &Claim| {
            self.nodes
                .get(&it.owner)
                .is_some_and(|known| known.epoch < it.epoch)
        };
        if let Some(update) = packet.update.filter(is_news) {
            self.accept(update);
        }
        for id in &packet.known {
            if !self.blacklist.contains_key(id) {
                self.add(*id, now);
            }
        }
        for (id, until) in packet.blacklist.iter().filter(|(_, until)| **until > now) {
            self.forget_until(*id, *until);
        }
    }

    /// Each slot goes to the higher epoch. A node follows the master that has taken all its shard's slots, and has no others.
    fn accept(&mut self, claim: Claim) {
        if claim.owner == self.id {
            return;
        }
        let entry = self.nodes.entry(claim.owner).or_default();
        (entry.is_replica, entry.master) = (false, None);
        entry.epoch = entry.epoch.max(claim.epoch);
        let (head, before) = (self.head(), self.slots_of(self.head()));
        for range in (0..RANGES.len()).filter(|range| claim.slots[*range]) {
            if self.owners[range].is_none_or(|owner| self.nodes[&owner].epoch < claim.epoch) {
                self.owners[range] = Some(claim.owner);
            }
        }
        if before.contains(&true) && before == claim.slots && !self.owners.contains(&Some(head)) {
            self.follow(claim.owner);
        }
    }

    /// `CLUSTER NODES`.
    pub(crate) fn print(&self) -> String {
        let mut text = String::new();
        for (id, entry) in &self.nodes {
            let bus = if id.is_placeholder() { 1 } else { 16_379 };
            let myself = if *id == self.id { "myself," } else { "" };
            let role = if entry.is_replica { "slave" } else { "master" };
            let master = entry
                .master
                .map_or_else(|| "-".to_owned(), |it| it.to_string());
            let (address, epoch) = (id.address, entry.epoch);
            // Writing to a String cannot fail.
            let _ok = write!(
                text,
                "{id} {address}@{bus} {myself}{role} {master} 0 0 {epoch} connected"
            );
            for ([first, last], _) in RANGES.iter().zip(self.slots_of(*id)).filter(|it| it.1) {
                let _ok = write!(text, " {first}-{last}");
            }
            text.push('\n');
        }
        text
    }
}
