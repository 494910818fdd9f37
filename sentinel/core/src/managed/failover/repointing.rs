//! Who follows whom in a closed group: points those at the master that [`repointing`] finds due.
//!
//! Acts in the master's name only while a majority believes in it, and never during an election.

use std::{net::SocketAddr, time::Duration};

use duke_resp::Frame;

use crate::{
    group::{
        master_change::transaction::Besides,
        observed_state::DataState,
        repointing::{self, Course, Patience, Stray},
    },
    managed::{Managed, election::UNFINISHED, link::purpose::Purpose, node::Node},
    mutation::Mutant,
    time::Time,
};

/// A node that follows somebody else without reason is left alone for this long.
const STRAY_PATIENCE: Duration = Duration::from_secs(1);
/// How much longer each next Duke waits before it gives an order: one is enough, and each cuts the
/// node's clients off.
const REPOINT_DELAY: Duration = Duration::from_millis(200);
/// How long after the former master was told to follow the new one its clients are cut off once more.
const SECOND_CUT: Duration = Duration::from_millis(250);
/// How long a node that refused is left alone.
const REFUSAL: Duration = Duration::from_secs(1);

impl Managed {
    /// Points every node that follows somebody else at the master.
    ///
    /// At once: nodes that follow nothing or a former master, and former masters. After a second
    /// look: everybody else, because another Duke may know better than this one. Dukes go one after
    /// the other, whoever made the master first.
    pub(crate) fn repoint(&mut self) {
        let Some(master) = self.sane_master() else {
            return;
        };
        let elsewhere = self.waits_for_another();
        let quiet = !self.master_change.is_on() && self.durable.memory && !elsewhere;
        if !quiet || !self.master_agreement().is_given() {
            return;
        }
        self.restore_logins(master);
        let spared = self.spared_master(master);
        let encrypts = self.encrypts_links();
        let listens = |node: &Node| {
            let busy = node.pointing || node.is_unresponsive() || node.info.loading;
            let waits = busy || spared == Some(node.address);
            node.address != master && node.is_known() && !waits
        };
        let mut strays = false;
        for node in self.nodes.values_mut().filter(|node| listens(node)) {
            let follows = node.info.role.follows(master) && !node.follows_wrong_port(encrypts);
            node.mark_stray(self.now, !follows);
            strays |= node.stray.is_some();
        }
        if !strays {
            return;
        }
        let turn = REPOINT_DELAY.saturating_mul(self.repointing_rank());
        let patience = Patience {
            former: turn,
            idle: turn,
            master: turn.saturating_add(STRAY_PATIENCE),
            elsewhere: turn.saturating_add(STRAY_PATIENCE),
        };
        let nodes = self.nodes.values().filter(|node| listens(node));
        let strays = nodes.filter_map(|node| self.stray(node));
        for (address, event) in repointing::due(strays, patience, self.places(master), self.broken)
        {
            if self.shard.is_some() {
                self.repoint_in_cluster(address, master, event);
                continue;
            }
            self.publish_node(event, address);
            self.point(address, master);
        }
    }

    /// How a node goes astray, if it does, and no election that this Duke has not heard of may need it where it is.
    fn stray(&self, node: &Node) -> Option<Stray<SocketAddr>> {
        let since = node.stray?;
        let confirms = self.master_settings().witnesses > 0;
        // Somebody may be about to take the master's place. Where nobody has to confirm writes any more that is soon over.
        let is_awaited = confirms || self.now.since(since) < UNFINISHED;
        if is_awaited && self.is_aside(&node.info) && !self.broken.is(Mutant::RepointAside) {
            return None;
        }
        let mut formers = self
            .nodes
            .values()
            .filter(|it| it.data_state == DataState::Former);
        let follows_former = formers.any(|former| node.info.role.follows(former.address));
        let course = Course::of(
            &node.info,
            node.data_state,
            follows_former,
            &self.master()?.info,
        );
        // It may be the group's master by now, or confirm writes to that one.
        let may_know = node.is_master() || (confirms && course != Course::Idle);
        // Who follows the master before this one has only not been told yet.
        let is_late = follows_former && self.now.since(self.last_promotion.since()) < UNFINISHED;
        let doubted = if is_late {
            self.last_promotion.since()
        } else {
            since
        };
        let is_sure = !may_know
            || course == Course::Former
            || self.master_agreement().is_given_since(doubted);
        is_sure.then_some(Stray {
            node: node.address,
            course,
            takes_writes: node.is_master(),
            continues: self.history.continues(&node.info),
            seen_for: node.informed?.since(since),
        })
    }

    /// Since when replicas have been left aside although the master is well: the election that did so came to nothing, or its
    /// leader is out of reach.
    pub(in crate::managed) fn forsaken(&self) -> Option<Time> {
        self.sane_master()?;
        let nodes = self.nodes.values();
        let left = nodes.filter(|node| node.is_known() && self.is_aside(&node.info));
        left.filter_map(|node| node.stray).min()
    }

    /// The old master whose clients are not cut off yet, because some Duke may still send them back to it.
    fn spared_master(&mut self, master: SocketAddr) -> Option<SocketAddr> {
        let cut = self.last_promotion.cut()?;
        let follows = |node: &Node| node.info.role.follows(master);
        let old = cut.old.at;
        let spared = !cut.is_due(self.now, self.master_agreement().is_unanimous());
        if self.nodes.get(&old).is_none_or(follows) {
            self.last_promotion.take_cut(|_| true);
        }
        spared.then_some(old)
    }

    /// How many Dukes go before this one in giving orders.
    fn repointing_rank(&self) -> u32 {
        let durable = &self.durable;
        let somebody_made_it =
            durable.leader_epoch == durable.config_epoch && !durable.leader.is_empty();
        if self.last_promotion.is_own() {
            0
        } else {
            self.rank().saturating_add(u32::from(somebody_made_it))
        }
    }

    /// How many Dukes go before this one, by their names.
    fn rank(&self) -> u32 {
        let before = self.peers.range(..self.durable.id.clone());
        u32::try_from(before.count()).unwrap_or(u32::MAX)
    }

    /// How many more replicas may be made to copy the master's data now.
    ///
    /// Nobody reads from a former master, and one that does not get in touch for so long may never: others do not wait for
    /// them.
    pub(in crate::managed) fn places(&self, master: SocketAddr) -> usize {
        let patience = self.master_settings().failover_timeout;
        let is_given_up = |since: Time| self.now.since(since) > patience;
        let syncing = self
            .nodes
            .values()
            .filter(|node| node.link.up().is_some() && node.down.is_none())
            .filter(|node| node.data_state != DataState::Former)
            .filter(|node| {
                let follows = node.info.role.follows(master);
                let is_behind = follows && !node.replicates(master);
                node.pointing || (is_behind && !node.behind.is_some_and(is_given_up))
            })
            .count();
        let allowed = self.master_settings().parallel_syncs;
        usize::try_from(allowed)
            .unwrap_or(usize::MAX)
            .saturating_sub(syncing)
    }

    /// The master, if it is well and said so after it became master.
    fn sane_master(&self) -> Option<SocketAddr> {
        let node = self.master()?;
        let sane = !node.is_away()
            && node.is_master()
            && !self.master_role.is_lost()
            && node
                .informed
                .is_some_and(|at| at >= self.last_promotion.since());
        sane.then_some(node.address)
    }

    fn point(&mut self, address: SocketAddr, master: SocketAddr) {
        let reached = self.reach(master);
        let (ip, port) = (reached.ip().to_string(), reached.port().to_string());
        let node = self.nodes.get(&address);
        let was_master = node.is_some_and(|node| node.data_state == DataState::Former);
        let second_cut = was_master.then(|| self.now.after(SECOND_CUT));
        self.last_promotion.take_cut(|old| old.at == address);
        let moves = !node.is_some_and(|node| node.info.role.follows(master));
        let besides = Besides {
            // Whoever reads from a replica that only changes its port may go on.
            cut: moves,
            ..Besides::default()
        };
        self.give_role(address, [&ip, &port], besides, Purpose::Pointing);
        if let Some(node) = self.nodes.get_mut(&address) {
            node.pointed(second_cut);
        }
    }

    /// Cuts the clients of former masters off once more.
    ///
    /// Whoever is cut off the first time may come back there before the news of the new master reaches it. Some
    /// libraries then take the connection they have just made for one to the new master, and keep it although every
    /// write on it is refused.
    pub(crate) fn cut_again(&mut self) {
        for address in self.nodes.take_due_cuts(self.now) {
            for kind in ["normal", "pubsub"] {
                let words = ["CLIENT", "KILL", "TYPE", kind];
                self.ask_node(address, Purpose::Part, &words);
            }
        }
    }

    /// A node answered the order to follow the master.
    pub(crate) fn pointed(&mut self, address: SocketAddr, reply: &Frame) {
        let said = std::slice::from_ref(reply)
            .iter()
            .chain(reply.as_array().unwrap_or_default());
        let refused = said.into_iter().find_map(|frame| {
            if let Frame::Error(text) = frame {
                Some(text.clone())
            } else {
                None
            }
        });
        if let Some(text) = refused {
            let text = String::from_utf8_lossy(&text);
            tracing::warn!(%address, %text, "a server rejected its new role");
            if let Some(node) = self.nodes.get_mut(&address) {
                node.refused_to_follow(self.now.after(REFUSAL));
            }
        }
    }
}
