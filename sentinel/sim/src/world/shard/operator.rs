//! What the operator adds for a shard: the slots, resharding steps, and the bootstrap of a server that is no cluster member.

use duke_resp::Frame;
use rand::RngExt as _;

use crate::{
    cluster::{Id, MOVING, PacketKind, Slots},
    world::{World, operator::OPERATOR},
};

/// The operator's record of the slots, and the truth.
#[derive(Debug)]
pub(super) struct SlotMap {
    version: u64,
    /// Whether the record gives the moving slots to this shard; during a step, as before it.
    is_recorded_here: bool,
    is_step_open: bool,
    /// Whether this shard has their keys.
    is_here: bool,
}

impl Default for SlotMap {
    fn default() -> Self {
        Self {
            version: 1,
            is_recorded_here: true,
            is_step_open: false,
            is_here: true,
        }
    }
}

impl World {
    pub(super) fn owns_moving_slots(&self) -> bool {
        self.shard.as_ref().is_some_and(|shard| shard.map.is_here)
    }

    /// The slots whose keys this shard has.
    pub(super) fn shard_slots(&self) -> Slots {
        [true, self.owns_moving_slots(), false]
    }

    fn has_slots(&self, duke: usize) -> bool {
        let version = self.shard.as_ref().map_or(0, |shard| shard.map.version);
        let text = self.dukes[duke].disk.text();
        text.is_some_and(|text| text.contains(&format!("duke slots {version} ")))
    }

    /// Sends the slots to those of these Dukes that lack them.
    pub(in crate::world) fn send_slots(&mut self, dukes: &[usize]) {
        let Some(map) = self.shard.as_ref().map(|shard| &shard.map) else {
            return;
        };
        let version = map.version.to_string();
        let slots = if map.is_recorded_here {
            "0-199"
        } else {
            "0-99"
        };
        let step = if map.is_step_open { "100-199" } else { "" };
        for &duke in dukes {
            if !self.has_slots(duke) {
                self.ask(
                    duke,
                    Some(OPERATOR),
                    &["DUKE", "SLOTS", &version, slots, step],
                );
            }
        }
    }

    /// Opens a resharding step, or closes it with the true owner of its slots.
    pub(crate) fn record_step(&mut self, is_open: bool) {
        if let Some(map) = self.shard.as_mut().map(|shard| &mut shard.map) {
            (map.is_step_open, map.is_recorded_here) = (is_open, map.is_here);
            map.version += 1;
        }
    }

    /// The two masters move the slots of the open step; false if they cannot.
    pub(crate) fn migrate(&mut self) -> bool {
        let is_due = |map: &SlotMap| map.is_step_open && map.is_here == map.is_recorded_here;
        let is_ready = self.shard.as_ref().is_some_and(|shard| is_due(&shard.map))
            && self
                .operator
                .wanted()
                .into_iter()
                .all(|duke| self.has_slots(duke))
            && self.unsettled().is_none();
        let Some(master) = self.believed_master().filter(|_| is_ready) else {
            return false;
        };
        let (mut source, mut target) = (self.nodes[master].host, self.operator_host());
        if !self.is_conversation_possible(source, target) {
            return false;
        }
        if !self.owns_moving_slots() {
            (source, target) = (target, source);
        }
        // The migration's own connection carries the epochs in both directions.
        self.introduce_directly(source, target);
        if let Some(cluster) = self.cluster_at(target) {
            cluster.bump_epoch();
            cluster.assign(MOVING, Some(cluster.id));
        }
        self.introduce_directly(target, source);
        if let Some(shard) = &mut self.shard {
            shard.map.is_here = !shard.map.is_here;
        }
        self.announce(target);
        self.tell(format_args!("operator has moved the slots"));
        true
    }

    fn introduce_directly(&mut self, from: usize, to: usize) {
        let now = self.now;
        let packet = self.cluster_at(from).map(|it| it.packet(PacketKind::Pong));
        if let Some((packet, cluster)) = packet.zip(self.cluster_at(to)) {
            cluster.receive(&packet, now);
        }
    }

    /// The operator's regular work for a shard. In a swarm it keeps resharding while faults happen.
    pub(in crate::world) fn operate_shard(&mut self, wanted: &[usize], reached: &[usize]) {
        let Some(is_step_open) = self.shard.as_ref().map(|shard| shard.map.is_step_open) else {
            return;
        };
        // An open step refuses switchovers, which the calm seeds are about.
        let reshards = !self.peace && self.options.seed % 4 == 1 && self.oracle.has_master();
        if (is_step_open && !self.migrate() && self.rng.random_bool(0.5))
            || (!is_step_open && reshards && self.unsettled().is_none())
        {
            self.record_step(!is_step_open);
        }
        self.send_slots(reached);
        self.bootstrap_awaited(wanted, reached);
        if let Some(master) = self.believed_master() {
            self.meet_other_shard(master);
        }
    }

    /// Bootstraps the server that most Dukes report in `awaits-bootstrap`.
    pub(in crate::world) fn bootstrap_awaited(&mut self, wanted: &[usize], reached: &[usize]) {
        let mut awaited = Vec::new();
        for &duke in reached {
            if self.dukes[duke].view().is_some_and(|view| view.master_down) {
                let status = self.ask(duke, Some(OPERATOR), &["DUKE", "STATUS"]);
                let address = status.as_ref().and_then(awaits_bootstrap);
                awaited.extend(address.and_then(|address| self.node_at(address)));
            }
        }
        let count = |node| awaited.iter().filter(|other| **other == node).count();
        let Some(&node) = awaited.iter().find(|node| count(**node) > wanted.len() / 2) else {
            return;
        };
        let host = self.nodes[node].host;
        if self.is_conversation_possible(self.operator_host(), host)
            && self.cluster_at(host).is_some()
        {
            self.begin_anew(node, wanted, reached);
        }
    }

    /// Promotes a server with the shard's slots, after the other shard has forgotten their previous owner.
    pub(in crate::world) fn bootstrap_in_cluster(&mut self, node: usize) {
        let (now, slots) = (self.now, self.shard_slots());
        let rivals = self.fence_shard(node);
        let (Some(shard), Some(member)) = (&mut self.shard, &mut self.nodes[node].member) else {
            return;
        };
        let (id, head) = (member.cluster.id, member.cluster.head());
        if let Some(old) = shard.other.owner(0).filter(|old| *old != id) {
            shard.other.forget(old, now);
        }
        if head != id {
            member.take_over();
            member.cluster.forget(head, now);
        }
        for rival in rivals {
            member.cluster.forget(rival, now);
        }
        for (range, is_owned) in slots.into_iter().enumerate() {
            if is_owned != (member.cluster.owner(range) == Some(id)) {
                member.cluster.assign(range, is_owned.then_some(id));
            }
        }
        self.apply_cluster_role(node);
        self.meet_other_shard(node);
    }

    /// Disconnects the Dukes from the chosen server, if it is a master, and from the replicas that the operator reaches. Returns the
    /// shard's other identities, which the chosen server must forget.
    fn fence_shard(&mut self, chosen: usize) -> Vec<Id> {
        let Some(view) = self.cluster_at(self.nodes[chosen].host).cloned() else {
            return Vec::new();
        };
        if view.is_master() {
            self.drop_clients(chosen, None);
        }
        let mut rivals = Vec::new();
        for id in view.others() {
            let Some(node) = self.node_at(id.address) else {
                continue;
            };
            let host = self.nodes[node].host;
            let stays = self.is_conversation_possible(self.operator_host(), host)
                && self
                    .cluster_at(host)
                    .is_some_and(|it| it.id == id && !it.is_master());
            if stays {
                self.drop_clients(node, None);
            } else {
                rivals.push(id);
            }
        }
        rivals
    }

    /// Has a master meet the other shard's, unless they know each other.
    fn meet_other_shard(&mut self, node: usize) {
        let Some(other) = self.shard.as_ref().map(|shard| shard.other.clone()) else {
            return;
        };
        let host = self.nodes[node].host;
        let is_reached = self.is_conversation_possible(self.operator_host(), host);
        let view = self
            .cluster_at(host)
            .filter(|it| is_reached && it.is_master());
        if view.is_some_and(|it| !it.knows(other.id) || !other.knows(it.id)) {
            self.meet_node(host, other.id);
        }
    }

    /// A story's operator sends the slots, and bootstraps the server that the Dukes wait for.
    pub(crate) fn tend_shard(&mut self) {
        let wanted = self.operator.wanted();
        let reached = self.meet(&wanted);
        self.send_slots(&reached);
        self.bootstrap_awaited(&wanted, &reached);
    }
}

fn awaits_bootstrap(status: &Frame) -> Option<std::net::SocketAddr> {
    let is_field = |pair: &&[Frame]| pair[0].as_text().is_some_and(|it| it == "awaits-bootstrap");
    let pair = status.as_array()?.chunks_exact(2).find(is_field)?;
    str::from_utf8(pair[1].as_text()?).ok()?.parse().ok()
}
