//! Repoints servers at the master with `REPLICAOF`: replicas after a master change, restarted servers, and former
//! masters. [`crate::group::repointing`] decides which of them are due. Cluster mode sends
//! [other commands](crate::managed::shard).
//!
//! A partitioned Duke with an outdated view could demote the real master. A Duke therefore repoints only while its
//! master is healthy, it knows of no running election, and a majority of the Dukes names the same master. In a group
//! without witnesses, the leader that promoted the master needs no such majority for the first two seconds.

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

/// How long to wait before repointing a server that unexpectedly acts as a master or follows another one.
const STRAY_PATIENCE: Duration = Duration::from_secs(1);
/// The delay between successive Dukes. One Duke is enough, and each attempt disconnects the server's clients.
const REPOINT_DELAY: Duration = Duration::from_millis(200);
/// The delay between repointing a former master and disconnecting its clients a second time.
const SECOND_CUT: Duration = Duration::from_millis(250);
/// How long to wait before retrying a server that rejected `REPLICAOF`.
const REFUSAL: Duration = Duration::from_secs(1);

impl Managed {
    /// Repoints the servers that do not follow the master.
    ///
    /// Former masters, and servers that follow one or have no master, are repointed immediately. Any other server gets
    /// [`STRAY_PATIENCE`], because another Duke may know of a newer master. The Dukes act in turn, starting with the
    /// one that promoted the master.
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

    /// Describes a server that needs repointing. `None` if it follows the master, or if its state may be the work of an
    /// election that this Duke has not heard of.
    fn stray(&self, node: &Node) -> Option<Stray<SocketAddr>> {
        let since = node.stray?;
        let confirms = self.master_settings().witnesses > 0;
        // A leader that set this server aside may be about to replace the master. Without witnesses, the wait for that
        // is limited.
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
        // The server may be the new master, or confirm writes to it. A majority must then have named this Duke's master
        // after the server was found in this state.
        let may_know = node.is_master() || (confirms && course != Course::Idle);
        // A server that still follows the previous master has merely not been repointed yet.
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

    /// Since when replicas have been set aside although the master is healthy. The election that set them aside has
    /// failed, or its leader is unreachable.
    pub(in crate::managed) fn forsaken(&self) -> Option<Time> {
        self.sane_master()?;
        let nodes = self.nodes.values();
        let left = nodes.filter(|node| node.is_known() && self.is_aside(&node.info));
        left.filter_map(|node| node.stray).min()
    }

    /// The old master, while repointing it must wait. Repointing disconnects its clients, and a Duke that does not know
    /// the new master yet would send them back.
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

    /// How many turns this Duke waits before it repoints a server.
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

    /// The number of Dukes with a lower ID.
    fn rank(&self) -> u32 {
        let before = self.peers.range(..self.durable.id.clone());
        u32::try_from(before.count()).unwrap_or(u32::MAX)
    }

    /// How many more replicas may start to sync now, under `parallel-syncs`.
    ///
    /// Two kinds of replica do not count against the limit: a former master, which serves no reads, and one that has
    /// not connected within `failover-timeout`, which may never do so.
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

    /// The master, if it is healthy and has reported its role since the last master change.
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
            // A replica that only changes its master's port keeps its clients.
            cut: moves,
            ..Besides::default()
        };
        self.give_role(address, [&ip, &port], besides, Purpose::Pointing);
        if let Some(node) = self.nodes.get_mut(&address) {
            node.pointed(second_cut);
        }
    }

    /// Disconnects the clients of former masters a second time.
    ///
    /// After the first disconnect, a client may reconnect to the old master before it learns of the new one. Some
    /// libraries then treat that connection as one to the new master, and keep it although every write is rejected.
    pub(crate) fn cut_again(&mut self) {
        for address in self.nodes.take_due_cuts(self.now) {
            for kind in ["normal", "pubsub"] {
                let words = ["CLIENT", "KILL", "TYPE", kind];
                self.ask_node(address, Purpose::Part, &words);
            }
        }
    }

    /// Handles the reply to the transaction that repoints a server.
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
