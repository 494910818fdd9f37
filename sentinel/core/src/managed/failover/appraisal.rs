//! Assesses each server as a candidate for promotion: whether its data belongs to the master's replication history, how
//! far it lags, and whether it still has every write that it confirmed.
//!
//! A replication offset alone is not enough. A server may have restarted with an old snapshot, be part-way through a
//! full sync, or be a former master with writes of its own. This module combines each server's `INFO` with what this
//! Duke observed earlier into a [`NodeView`]. It changes no state, and [`crate::group::choice`] then selects among the
//! views.

use std::net::SocketAddr;

use crate::{
    group::{
        choice::{Lag, NodeView},
        history::{Data, Kept, MasterData, Position},
        observed_state::{DataState, MasterRole},
    },
    info::Info,
    managed::{
        Managed,
        node::{Arrival, Node},
        shard::Bar,
    },
    mutation::Mutant,
    time::Time,
};

const DIVERGED: &str = "failed to apply commands from the master";

impl Managed {
    /// Whether another server of the group has taken over the master's IP address, as can happen after a power loss.
    /// Its disk does not hold the master's data. This is detected for servers whose configuration files have different
    /// names in the same directory.
    pub(crate) fn has_displaced_master(&self, node: &Node) -> bool {
        if !self.master_role.is_lost() || self.durable.master != Some(node.address) {
            return false;
        }
        let known = self.durable.config_file.rsplit_once('/');
        let found = known.zip(node.info.config_file.rsplit_once('/'));
        found.is_some_and(|((folder, file), (same, other))| folder == same && file != other)
    }

    /// Whether a server was set aside in a later epoch than the current master's.
    pub(crate) fn is_aside(&self, info: &Info) -> bool {
        info.role.is_aside_after(self.durable.config_epoch)
    }

    /// Classifies a server's data, without comparing it with other servers.
    pub(super) fn worth(&self, node: &Node, master: SocketAddr) -> Data {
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
        history.appraise(info, node.data_state, follows, self.broken)
    }

    /// Whether a server is the previous master, has received nothing from its successor, and either still acts as
    /// master or stepped down with its data intact.
    fn is_predecessor(&self, node: &Node) -> bool {
        let info = &node.info;
        let made_way =
            node.has_lived_on() && (node.data_state == DataState::Former || info.untouched);
        (node.is_master() || made_way) && self.history.is_of_previous_term(info)
    }

    /// Classifies the previous master's data. With witnesses, which reveal any confirmed write that it lacks, it counts
    /// like a replica that missed the master change. Without them its lag is unbounded: its successor may have accepted
    /// writes for any length of time.
    fn worth_of_predecessor(&self, info: &Info) -> Data {
        let part = self.history.extent(info).unwrap_or(0);
        if self.master_settings().witnesses > 0 && !self.history.is_outdated(info, part) {
            Data::Doubtful(info.offset)
        } else {
            Data::FORMER
        }
    }

    /// Builds the view of one server that the selection uses.
    pub(crate) fn node_view<'a>(&self, node: &'a Node, master: SocketAddr) -> NodeView<'a> {
        let (info, down) = (&node.info, self.master_down());
        let is_master = node.address == master;
        let whole = self.worth(node, master);
        let part = self.history.part_worth(info, whole);
        let position = self.position(node, master);
        let is_diverged = self.is_diverged(node, master);
        let data = match down {
            _ if is_master => whole,
            None if !node.replicates(master) => {
                Data::Useless("is disconnected from the running master")
            }
            Some(_) if part.is_some_and(|part| self.history.is_outdated(info, part)) => {
                whole.outdated(self.master_data(master))
            }
            // The master may return with the commands that this replica skipped. That does not help in a group with
            // witnesses, where a restarted master cannot be elected.
            Some(_) if is_diverged && self.master_settings().witnesses == 0 => {
                match (whole, self.master_data(master)) {
                    (Data::Useless(_), _) | (_, MasterData::Settled) => whole,
                    (_, MasterData::Awaited) => Data::Withheld(DIVERGED),
                    (_, MasterData::Returned) => Data::Useless(DIVERGED),
                }
            }
            Some(_) if whole == Data::ANCIENT && self.is_beyond_hope(master) => {
                position.map_or(whole, |it| Data::Doubtful(it.offset))
            }
            Some(_) | None => whole,
        };
        let is_displaced = self.has_displaced_master(node);
        let bar = self.promotion_bar(node).map(Bar::reason);
        let is_passed_over =
            (node.is_full || is_diverged || bar.is_some()) && self.is_passed_over(node, master);
        let said = NodeView {
            info,
            is_fresh: node.is_known() && !is_displaced,
            is_linked: node.link.reached().is_some(),
            is_down: node.down.is_some(),
            is_absent: is_displaced || node.is_absent(self.now, self.patience()),
            is_spared: self.is_spared(node) || is_passed_over,
            kept: self.kept(node, master, whole),
            position,
            departure: self.history.departure(info),
            lag: self.lag(node, part, master),
            reserve: None,
            bar,
            data,
        };
        let reserve = self.reserve(node, &said, master);
        let said = NodeView { reserve, ..said };
        if is_master {
            return said;
        }
        let is_reached = said.is_fresh && !said.is_down;
        let silent = node.link.silent_since();
        let since = if is_reached { down } else { silent };
        let said = said.weighed(is_reached, self.is_in_time(since));
        if is_passed_over && is_reached && !matches!(said.data, Data::Useless(_)) {
            let why = if is_diverged {
                DIVERGED
            } else {
                "cannot write to its disk"
            };
            let data = Data::Withheld(bar.unwrap_or(why));
            return NodeView { data, ..said };
        }
        said
    }

    /// Whether a replica failed to apply commands from a master of another version. It then has the master's offset
    /// without all of its data.
    fn is_diverged(&self, node: &Node, master: SocketAddr) -> bool {
        let differs = |master: &Node| master.info.version != node.info.version;
        node.info.has_skipped_commands && self.nodes.get(&master).is_some_and(differs)
    }

    /// Whether a better server exists than one that has diverged, or has a full disk or a [`Bar`]. The other server
    /// must be free of these faults and have as much data, or lag only slightly in a group without witnesses. Otherwise
    /// the faulty server remains a candidate, to avoid losing data.
    fn is_passed_over(&self, node: &Node, master: SocketAddr) -> bool {
        let is_better = |other: &Node| {
            if other.is_full || other.is_away() || other.info.loading || other.info.priority == 0 {
                return false;
            }
            if self.promotion_bar(other).is_some() || self.is_diverged(other, master) {
                return false;
            }
            if other.address == master {
                return other.is_master();
            }
            let worth = self.worth(other, master);
            let lag = self.lag(other, self.history.part_worth(&other.info, worth), master);
            let may_lack_a_moment = self.master_settings().witnesses == 0 && lag == Lag::Slight;
            matches!(worth, Data::Sure(_))
                && (other.info.offset >= node.info.offset || may_lack_a_moment)
        };
        node.address != master && self.nodes.values().any(is_better)
    }

    /// Whether at most `failover-timeout` has passed since `since`. Also true for `None`.
    pub(super) fn is_in_time(&self, since: Option<Time>) -> bool {
        since.is_none_or(|since| self.now.since(since) <= self.master_settings().failover_timeout)
    }

    fn position(&self, node: &Node, master: SocketAddr) -> Option<Position> {
        if self.broken.is(Mutant::IgnoreLineage) {
            Some(Position::present(node.info.offset))
        } else if node.address == master && self.master_role.is_lost() {
            self.history.position_of_restarted_master(&node.info)
        } else {
            self.history.position(&node.info)
        }
    }

    /// How far a server is behind the master. `part` is its usable offset in the master's history, if it has one.
    fn lag(&self, node: &Node, part: Option<u64>, master: SocketAddr) -> Lag {
        let has_lived_on = if node.address == master {
            !self.master_role.is_lost()
        } else {
            part.is_some() || self.is_predecessor(node)
        };
        let extent = self.history.extent(&node.info);
        let part = if has_lived_on {
            part.or(extent).or(Some(0))
        } else {
            extent
        };
        match part {
            Some(part) if self.history.is_outdated(&node.info, part) => Lag::Far,
            Some(part) if self.history.is_within_bound(part) => Lag::Slight,
            Some(_) if has_lived_on => Lag::Unknown,
            Some(_) | None => Lag::Far,
        }
    }

    /// Whether waiting for better data is pointless: the wait for the master is over, and no reachable server is the
    /// master, is still loading, or has loaded an AOF, which may hold any amount of data.
    pub(super) fn is_beyond_hope(&self, master: SocketAddr) -> bool {
        let gives_hope = |it: &Node| {
            it.is_known() && (it.address == master || it.info.has_read_log() || it.info.loading)
        };
        self.master_data(master) == MasterData::Settled && !self.nodes.values().any(gives_hope)
    }

    fn is_spared(&self, node: &Node) -> bool {
        self.last_promotion
            .is_spared(self.now, node.address, &node.info, self.master_down())
    }

    /// What a server can contribute as a witness, given the classification `worth` of its data. While the master is up,
    /// only servers that replicate from it or were set aside count, because others may have moved to another master.
    fn kept(&self, node: &Node, master: SocketAddr, worth: Data) -> Option<Kept> {
        let info = &node.info;
        if node.address == master {
            let kept = self.history.keeps(info, Data::Sure(info.offset));
            return kept.filter(|_| !self.master_role.is_lost());
        }
        let is_aside = self.is_aside(info);
        let is_near = node.replicates(master) || is_aside;
        // A former master cannot be promoted, but has lost none of its writes, so it still counts as a witness.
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

    /// Whether the data that the master had when it went down may still return, has returned, or is no longer waited
    /// for.
    pub(super) fn master_data(&self, master: SocketAddr) -> MasterData {
        let Some(node) = self.nodes.get(&master) else {
            return MasterData::Settled;
        };
        // A master that is connected is waited for while its `INFO` is outstanding or it is loading its data.
        let answers = node.link.up().is_some() && !self.has_displaced_master(node);
        let (info, is_back) = (&node.info, self.master_role != MasterRole::Holds);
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
            Some(_) | None if self.is_in_time(node.down) => MasterData::Awaited,
            Some(_) | None => MasterData::Settled,
        }
    }
}
