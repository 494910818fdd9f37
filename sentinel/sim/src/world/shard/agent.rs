//! What a server's agent does in Cluster mode: it creates an identity for each start, attaches the server to the master that most
//! Dukes name, and restarts it if that master has forgotten it.

use rand::RngExt as _;

use crate::{
    cluster::{Cluster, Id},
    network::Host,
    queue::{MILLI, Micros, SECOND},
    server::{Member, nowhere},
    world::World,
};

/// How long a server must have been forgotten before it is restarted.
const CONFIRMATION: Micros = 100 * MILLI;
/// How long gossip gets to move a replica to the new master.
const GOSSIP: Micros = SECOND;
/// How long it gets to demote a former master.
const DEMOTION: Micros = 3 * SECOND;
/// How long a promoted replica may wait until most Dukes name it.
const ABANDONMENT: Micros = 8 * SECOND;

/// How a server differs from a replica that the master knows.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Difference {
    Forgotten,
    StillMaster,
    NotMet,
    OtherMaster,
}

#[derive(Clone, Copy, Debug, Default)]
enum Promotion {
    #[default]
    Accepted,
    Possible,
    Unconfirmed(Micros),
}

#[derive(Debug, Default)]
pub(super) struct Agent {
    is_stopped: bool,
    was_member: bool,
    promotion: Promotion,
    /// With the master that it refers to, and since when it has lasted.
    difference: Option<(Difference, Id, Micros)>,
}

enum Step {
    Meet(Vec<Id>),
    Replicate(Id),
    Restart,
}

impl Agent {
    fn next(
        &mut self,
        own: &Cluster,
        is_named: bool,
        master: Option<&Cluster>,
        now: Micros,
    ) -> Option<Step> {
        self.promotion = match self.promotion {
            _ if (is_named && own.is_master()) || own.head().is_placeholder() => {
                Promotion::Accepted
            }
            _ if !own.is_master() => Promotion::Possible,
            Promotion::Possible => Promotion::Unconfirmed(now),
            unchanged @ (Promotion::Accepted | Promotion::Unconfirmed(_)) => unchanged,
        };
        self.was_member |= own.is_master() || master.is_some_and(|it| it.knows(own.id));
        let before = self.difference.take();
        let Some(master) = master else {
            let is_abandoned =
                matches!(self.promotion, Promotion::Unconfirmed(at) if now - at >= ABANDONMENT);
            return is_abandoned.then_some(Step::Restart);
        };
        let difference = match master.knows(own.id) {
            false if self.was_member => Difference::Forgotten,
            _ if own.is_master() => Difference::StillMaster,
            true if own.head() == master.id => return None,
            true if own.knows(master.id) => Difference::OtherMaster,
            _ => Difference::NotMet,
        };
        let same = before.filter(|(kind, id, _)| (*kind, *id) == (difference, master.id));
        let since = same.map_or(now, |(_, _, since)| since);
        self.difference = Some((difference, master.id, since));
        let age = now - since;
        match difference {
            Difference::Forgotten => (age >= CONFIRMATION).then_some(Step::Restart),
            Difference::StillMaster => (age >= DEMOTION).then_some(Step::Restart),
            Difference::NotMet => {
                let mut all = master.others();
                all.retain(|id| id.address != own.id.address && !id.is_placeholder());
                all.push(master.id);
                Some(Step::Meet(all))
            }
            Difference::OtherMaster => {
                let is_due = age >= GOSSIP || own.head().is_placeholder();
                is_due.then_some(Step::Replicate(master.id))
            }
        }
    }
}

impl World {
    /// The server that most Dukes name, as far as this host reaches them.
    fn named_master(&self, host: Host) -> Option<usize> {
        let wanted = self.operator.wanted();
        let reached = wanted
            .iter()
            .filter(|duke| self.is_conversation_possible(host, **duke));
        let views = reached.filter_map(|duke| self.dukes[*duke].view());
        let named: Vec<_> = views
            .filter(|it| it.memory)
            .filter_map(|it| it.master)
            .collect();
        let count = |master| named.iter().filter(|other| **other == master).count();
        let master = named
            .iter()
            .find(|master| count(**master) > wanted.len() / 2)?;
        self.node_at(*master)
    }

    /// The view of that server, if it is another one, is reached and is a master.
    fn view_of_master(&mut self, host: Host) -> Option<Cluster> {
        let there = self.nodes[self.named_master(host)?].host;
        let is_reached = there != host && self.is_conversation_possible(host, there);
        let view = self.cluster_at(there);
        view.filter(|it| is_reached && it.is_master()).cloned()
    }

    /// Writes the `nodes.conf` of a server that starts.
    pub(in crate::world) fn create_identity(&mut self, node: usize) {
        let Some(shard) = &mut self.shard else { return };
        shard.agents[node] = Agent::default();
        let (host, address) = (self.nodes[node].host, self.nodes[node].address);
        let [id, placeholder] = [address, nowhere()].map(|address| Id {
            number: self.rng.random(),
            address,
        });
        // A placeholder's epoch is the time, so that a bootstrapped master outranks all earlier ones.
        let alone = Cluster::alone(placeholder, self.shard_slots(), 1_000 + self.now / MILLI);
        let master = self.view_of_master(host).unwrap_or(alone);
        self.nodes[node].member = Some(Member::new(master.replica(id, self.now)));
    }

    pub(super) fn run_agent(&mut self, node: usize) {
        let (now, host) = (self.now, self.nodes[node].host);
        let Some(own) = self.cluster_at(host).cloned() else {
            return;
        };
        let is_named = self.named_master(host) == Some(node);
        let master = self.view_of_master(host);
        let agent = self.shard.as_mut().map(|shard| &mut shard.agents[node]);
        let agent = agent.filter(|agent| !agent.is_stopped);
        match agent.and_then(|agent| agent.next(&own, is_named, master.as_ref(), now)) {
            None => {}
            Some(Step::Meet(all)) => all.into_iter().for_each(|id| self.meet_node(host, id)),
            Some(Step::Replicate(master)) => {
                if let Some(cluster) = self.cluster_at(host) {
                    cluster.replicate(master);
                }
                self.apply_cluster_role(node);
            }
            Some(Step::Restart) => {
                self.tell(format_args!("n{} is restarted by its agent", node + 1));
                self.nodes[node].store();
                self.disturb_until(now);
                self.kill_node(node, true);
                self.start_node(node, false);
                self.examine(false, None);
            }
        }
    }

    /// An agent does nothing until its server restarts.
    pub(crate) fn stop_agent(&mut self, host: Host) {
        if let Some(shard) = &mut self.shard {
            shard.agents[host - self.options.dukes].is_stopped = true;
        }
    }
}
