//! What each data node of a closed group has to offer in the master's place, and who has to wait for a better one.

use std::net::SocketAddr;

use crate::{
    closed::{
        Closed,
        node::{Arrival, Node},
        settings::Durability,
    },
    group::{
        choice::NodeView,
        history::{Data, Kept, MasterData},
        standing::{Reign, Standing},
    },
    info::Info,
    mutation::Mutant,
};

impl Closed {
    /// Whether another server of the group has come to the master's address, as after a power cut: what it has on its disk
    /// is not what the master had. Servers that are started with files of their own, in one folder, are told apart by these.
    pub(crate) fn has_displaced_master(&self, node: &Node) -> bool {
        if !self.reign.is_lost() || self.durable.master != Some(node.address) {
            return false;
        }
        let known = self.durable.config_file.rsplit_once('/');
        let found = known.zip(node.info.config_file.rsplit_once('/'));
        found.is_some_and(|((folder, file), (same, other))| folder == same && file != other)
    }

    /// Whether a node was set aside by an election after the one that made the master.
    pub(crate) fn is_aside(&self, info: &Info) -> bool {
        info.role.is_aside_after(self.durable.config_epoch)
    }

    /// What a node's data is worth by itself, whatever others have.
    fn worth(&self, node: &Node, master: SocketAddr) -> Data {
        let (info, history) = (&node.info, &self.history);
        if node.address == master {
            return history
                .part(info, false)
                .map_or(Data::Doubtful(0), Data::Sure);
        }
        if self.is_predecessor(node) {
            return self.worth_of_predecessor(info);
        }
        // A node that was set aside counts as following the master that it followed before.
        let followed = self.is_aside(info) && node.arrival != Arrival::Elsewhere;
        let follows = info.role.follows(master) || followed;
        history.appraise(info, node.standing, follows, self.broken)
    }

    /// Whether a node is the master before the present one, is master still or made way, and has got nothing from its successor.
    fn is_predecessor(&self, node: &Node) -> bool {
        let info = &node.info;
        let made_way = node.has_lived_on() && (node.standing == Standing::Former || info.untouched);
        (node.is_master() || made_way) && self.history.is_of_reign_before(info)
    }

    /// It is as good as a replica that was not told of the change, where witnesses show what it lacks. Elsewhere nothing does: its
    /// successor may have taken writes for any time since this Duke last heard of it.
    fn worth_of_predecessor(&self, info: &Info) -> Data {
        let part = self.history.position(info).unwrap_or(0);
        if self.master_settings().witnesses > 0 && !self.history.is_outdated(info, part) {
            Data::Doubtful(info.offset)
        } else {
            Data::FORMER
        }
    }

    /// Whether this Duke keeps the replica at this address from a lost master's place because it lags far behind. A Duke that has
    /// not seen it fall behind would promote it.
    pub(crate) fn holds_back(&self, replica: SocketAddr) -> bool {
        let (Some(master), Some(down)) = (self.durable.master, self.master_down()) else {
            return false;
        };
        let mut replicas = self.nodes.values().filter(|it| it.address != master);
        let are_heard = !replicas.clone().any(Node::owes_info);
        let Some(node) = replicas.find(|it| it.address == replica) else {
            return false;
        };
        let part = self
            .history
            .part_worth(&node.info, self.worth(node, master));
        let lags = part.is_some_and(|part| {
            self.history.is_outdated(&node.info, part) || self.lacks_too_much(part)
        });
        let is_current = are_heard && !node.is_away() && node.informed > Some(down);
        let is_own_choice = || self.group_view(master).successor(None) == Some(replica);
        is_current
            && lags
            && self.node_view(node, master).data.obstacle().is_some()
            && !is_own_choice()
    }

    /// What is known of a node of which `master` is the master.
    pub(crate) fn node_view<'a>(&self, node: &'a Node, master: SocketAddr) -> NodeView<'a> {
        let (info, down) = (&node.info, self.master_down());
        let is_master = node.address == master;
        let whole = self.worth(node, master);
        let part = self.history.part_worth(info, whole);
        let data = match down {
            _ if is_master => whole,
            None if !node.replicates(master) => {
                Data::Useless("has lost touch with the master, which lives")
            }
            None => whole,
            Some(_) if info.loads_copy_of(master) && !self.is_data_back(master) => {
                Data::Withheld("is loading its data")
            }
            Some(_) => match part.and_then(|part| self.better_replica(node, part, master)) {
                Some(why) => Data::Withheld(why),
                None if part.is_some_and(|part| self.history.is_outdated(&node.info, part)) => {
                    whole.outdated(self.master_data(master))
                }
                None => whole,
            },
        };
        let is_displaced = self.has_displaced_master(node);
        let said = NodeView {
            info,
            is_fresh: node.is_known() && !is_displaced,
            is_linked: node.link.reached().is_some(),
            is_down: node.down.is_some(),
            is_absent: is_displaced || node.is_absent(self.now, self.patience()),
            is_spared: self.is_spared(node),
            kept: self.kept(node, master, whole),
            position: self.position(node, master),
            snapshot: self.snapshot(node, master),
            data,
        };
        if is_master {
            return said;
        }
        let is_reached = said.is_fresh && !said.is_down;
        let silent = node.link.silent_since();
        let since = if is_reached { down } else { silent };
        let patience = self.master_settings().failover_timeout;
        let is_awaited = since.is_none_or(|since| self.now.since(since) <= patience);
        said.weighed(
            is_reached,
            is_awaited || self.has_what_master_lost(node, master),
        )
    }

    /// How far a node's data goes along the master's history and the one before, if that is known.
    fn position(&self, node: &Node, master: SocketAddr) -> Option<u64> {
        if node.address == master && self.reign.is_lost() {
            self.history.position_of_restarted_master(&node.info)
        } else {
            self.history.position(&node.info)
        }
    }

    /// Whether this node may have more than any snapshot that is left after the master's restart, and is waited for: while it
    /// reads its own, or as any [better replica](Self::better_replica) is. An append-only file cannot be compared.
    fn has_what_master_lost(&self, node: &Node, master: SocketAddr) -> bool {
        let Some(back) = self.nodes.get(&master).filter(|_| self.reign.is_lost()) else {
            return false;
        };
        let own = self
            .history
            .part(&back.info, false)
            .or_else(|| self.position(back, master));
        let left = self.or_fuller_snapshot(own.unwrap_or(0), master);
        let reads = node.reads_snapshot() && !node.is_away();
        let may_have_more = node.is_unheard() && self.history.predates_watch(left);
        (own.is_some() || !back.info.logs)
            && (may_have_more || self.has_more(node, left))
            && (reads || self.lacks_too_much(left))
    }

    /// Whether a node was seen with more than this `part`, be it before the last change of master. The master that was replaced
    /// then is not waited for again.
    fn has_more(&self, node: &Node, part: u64) -> bool {
        let info = node.last_holdings();
        let position = self
            .history
            .position(info)
            .filter(|_| node.standing != Standing::Former);
        self.history.part(info, false).or(position) > Some(part)
    }

    /// How far the snapshot goes that a node has read, if it has got nothing since and could be master.
    fn snapshot(&self, node: &Node, master: SocketAddr) -> Option<u64> {
        let info = &node.info;
        let is_back = if node.address == master {
            self.reign.is_lost() && node.is_known() && !self.has_displaced_master(node)
        } else {
            !node.is_away()
        };
        let is_unsynced =
            info.role.is_blank() || (info.unsynced && node.standing == Standing::Stale);
        self.position(node, master)
            .filter(|_| is_back && is_unsynced && self.could_lead(node))
    }

    /// With how much the group goes on if a node with this `part` is chosen: a fuller snapshot takes its place.
    fn or_fuller_snapshot(&self, part: u64, master: SocketAddr) -> u64 {
        let snapshots = self
            .nodes
            .values()
            .filter_map(|it| self.snapshot(it, master));
        snapshots.fold(part, u64::max)
    }

    /// Whether it is bounded what may be lost, and this `part` of the master's history may lack more than that.
    fn lacks_too_much(&self, part: u64) -> bool {
        self.master_settings().durability == Durability::Bounded
            && !self.broken.is(Mutant::PromoteLeftBehind)
            && !self.history.is_within_bound(part)
    }

    /// Why a node with this `part` of the master's history has to wait for a replica that was seen to have more, in words for people.
    ///
    /// That one is waited for until it is found down. Where it is bounded what may be lost, and this node may lack more than that,
    /// it is waited for until it or the master's data is back, it leaves the group, or a person accepts the loss. One that loads a
    /// copy, or its own snapshot, does not say how new that is, and is waited for by whoever is far behind. Where loss is bounded, so
    /// is one that may have got more unseen.
    fn better_replica(&self, node: &Node, part: u64, master: SocketAddr) -> Option<&'static str> {
        let mut better = self.nodes.values().filter(|other| {
            // One that stops says that it is to be no master, and may be one when it is back.
            let may_lead = other.info.priority > 0 || other.is_away();
            other.address != master && may_lead && self.has_more(other, part)
        });
        let lacks_too_much = self.lacks_too_much(part);
        let is_outdated = self.history.is_outdated(&node.info, part);
        let position = self
            .history
            .position(&node.info)
            .filter(|_| !node.is_master());
        let left = position.map_or(part, |own| self.or_fuller_snapshot(own, master));
        let is_missed = |it: &Node| (it.is_away() || self.is_spared(it)) && self.has_more(it, left);
        let loads = |other: &Node| {
            let info = &other.info;
            let loads =
                info.loads_copy_of(master) || (other.reads_snapshot() && other.address != master);
            loads && info.priority > 0 && other.down.is_none()
        };
        // Whoever is back from behind a cut may have gone on with the master since it last told.
        let is_back = |it: &Node| it.address != master && it.link.up().is_some() && it.owes_info();
        if better.clone().any(Node::owes_info)
            || (lacks_too_much && self.nodes.values().any(is_back))
        {
            Some("may have less than a replica that has yet to answer")
        } else if self.is_data_back(master) {
            None
        } else if self.lacks_too_much(left) && better.any(is_missed) {
            Some("lacks the last second of writes, and a replica that had more is out of reach")
        } else if lacks_too_much && self.is_master_the_better_replica(node, master) {
            Some("is far behind, and has got nothing that was written since the master took over")
        } else if (lacks_too_much || is_outdated) && self.nodes.values().any(loads) {
            Some("lacks the last writes, and another replica is loading a copy that may have them")
        } else if is_outdated && self.awaits_unseen_replica(part, left, master) {
            Some("is far behind, and a replica that may have more is out of reach")
        } else {
            None
        }
    }

    /// Whether a node with this `part` waits for a replica that nobody saw get more, when the group would go on with what is `left`.
    /// If that is a snapshot beside a restarted master, the node waits no longer than that one does.
    fn awaits_unseen_replica(&self, part: u64, left: u64, master: SocketAddr) -> bool {
        let mut replicas = self.nodes.values().filter(|it| it.address != master);
        let is_awaited = |replica: &Node| {
            if self.reign.is_lost() && left > part {
                self.has_what_master_lost(replica, master)
            } else {
                replica.may_have_gone_on_with(master)
            }
        };
        self.lacks_too_much(left) && replicas.any(is_awaited)
    }

    /// Whether a node would have to wait for the master if that were a replica still: its promotion must not end that wait. It ends
    /// when somebody is there who was not left behind, and would be promoted in this node's place.
    fn is_master_the_better_replica(&self, node: &Node, master: SocketAddr) -> bool {
        let may_return = !self.reign.is_lost() && self.durable.roster.nodes().contains(&master);
        let stands_in = |other: &Node| {
            let is_alike = other.info.lineage.now == node.info.lineage.now && !other.is_away();
            let is_able =
                (is_alike && self.could_lead(other)) || self.snapshot(other, master).is_some();
            is_able && other.address != master && !self.history.was_left_behind(&other.info)
        };
        may_return
            && self.history.was_left_behind(&node.info)
            && !self.nodes.values().any(stands_in)
    }

    /// Whether a node has data to go on with, and nothing keeps it from being master.
    fn could_lead(&self, node: &Node) -> bool {
        let info = &node.info;
        !info.loading && info.keys > 0 && info.priority > 0 && !self.is_spared(node)
    }

    fn is_spared(&self, node: &Node) -> bool {
        self.tenure
            .is_spared(self.now, node.address, &node.info, self.master_down())
    }

    /// Whether the master is back from a restart with all of its data but what may be lost.
    fn is_data_back(&self, master: SocketAddr) -> bool {
        let answers = |node: &&Node| node.is_known() && !self.has_displaced_master(node);
        let back = self
            .nodes
            .get(&master)
            .filter(answers)
            .filter(|_| self.reign.is_lost());
        let part = back.and_then(|node| self.history.part(&node.info, false));
        self.master_data(master) == MasterData::Returned
            || part.is_some_and(|part| self.history.is_within_bound(part))
    }

    /// What a node has kept of all that it confirmed, if its data is worth this much. While the master lives others may have
    /// gone over to another one.
    fn kept(&self, node: &Node, master: SocketAddr, worth: Data) -> Option<Kept> {
        let info = &node.info;
        if node.address == master {
            let kept = self.history.keeps(info, Data::Sure(info.offset));
            return kept.filter(|_| !self.reign.is_lost());
        }
        let is_aside = self.is_aside(info);
        let is_near = node.replicates(master) || is_aside;
        // A former master that is not what the group goes on with has lost nothing either, and bears witness.
        let is_former =
            worth == Data::FORMER && (node.is_master() || is_aside || node.has_lived_on());
        let kept = if is_former {
            let kept = self.history.keeps(info, Data::Doubtful(info.offset));
            kept.map(Kept::of_former)
        } else {
            let kept = self.history.keeps(info, worth);
            kept.filter(|_| node.lacks.is_none())
        };
        kept.filter(|_| is_near || self.master_down().is_some())
    }

    /// What became of the data that the master had when it went down.
    fn master_data(&self, master: SocketAddr) -> MasterData {
        let Some(node) = self.nodes.get(&master) else {
            return MasterData::Settled;
        };
        let patience = self.master_settings().failover_timeout;
        let in_time = node
            .down
            .is_none_or(|since| self.now.since(since) <= patience);
        // Its answer is on its way, or it says that it is reading its data.
        let answers = node.link.up().is_some() && !self.has_displaced_master(node);
        let (info, is_back) = (&node.info, self.reign != Reign::Holds);
        let is_bounded = self.master_settings().durability == Durability::Bounded;
        match node.informed {
            Some(_) if answers && is_back && !info.loading => {
                let is_logged =
                    info.logs && info.keys > 0 && self.history.part(info, false).is_none();
                if is_logged {
                    MasterData::Returned
                } else {
                    MasterData::Settled
                }
            }
            Some(_) if answers && is_back => MasterData::Awaited,
            None if answers => MasterData::Awaited,
            Some(_) | None
                if in_time || (is_bounded && !is_back && node.still_tells(self.now, patience)) =>
            {
                MasterData::Awaited
            }
            Some(_) | None => MasterData::Settled,
        }
    }
}
