//! Requests for a switchover: `SENTINEL FAILOVER`, `DUKE SWITCHOVER`, `DUKE HANDOVER` and `DUKE DISKFULL`.
//!
//! This module validates a request and starts an election, so that even a requested switchover needs a majority of the
//! Dukes. `OK` means that the election has started or, for a `DUKE` request without a target, that a master change is
//! already running. The switchover can still fail. The commands differ in who may send them, in their preconditions,
//! and in their reply when a switchover is already running.

use std::net::{IpAddr, SocketAddr};

use duke_resp::Frame;

use crate::{
    group::master_change::Cause,
    managed::Managed,
    words::{Words, shortened},
};

impl Managed {
    /// `SENTINEL FAILOVER name [COORDINATED]`. A coordinated switchover is aborted if the master cannot pause writes.
    pub(super) fn order_failover(&mut self, words: Words<'_>) -> Frame {
        let cause = match (words.len(), words.lower(3).as_str()) {
            (3, _) => Cause::Order,
            (_, "coordinated") => Cause::Coordination,
            _ => return Frame::error("ERR Unknown failover option specified"),
        };
        if self.master_change.is_on() || self.waits_for_another() {
            return Frame::error("INPROG Failover already in progress");
        }
        self.begin_order(cause, None)
    }

    /// `DUKE SWITCHOVER [ip port]`: switches away from the current master, to the given server if there is one.
    pub(super) fn order_switchover(&mut self, words: Words<'_>) -> Frame {
        match node_at(words, 2) {
            Ok(to) => self.order_move(None, to),
            Err(error) => Frame::error(error),
        }
    }

    /// `DUKE HANDOVER ip port [ip port]`: switches over only if the first server is the master. A caller can therefore
    /// repeat it and send it to every Duke, and the master changes only once.
    pub(super) fn order_handover(&mut self, words: Words<'_>) -> Frame {
        match (node_at(words, 2), node_at(words, 4)) {
            (Ok(from), Ok(to)) => self.order_move(from, to),
            (Err(error), _) | (_, Err(error)) => Frame::error(error),
        }
    }

    /// `DUKE DISKFULL ip port ip port`: an automatic handover from a master that cannot write to its disk.
    pub(super) fn order_move_from_full_disk(&mut self, words: Words<'_>) -> Frame {
        if !self.settings.automatic_failover {
            return Frame::error("ERR automatic failover is off: request a switchover");
        }
        if let Ok(Some(to)) = node_at(words, 4)
            && self.nodes.get(&to).is_some_and(|node| node.is_full)
        {
            return Frame::error(format!("NOGOODSLAVE {to} cannot write to its disk"));
        }
        self.order_handover(words)
    }

    fn order_move(&mut self, from: Option<SocketAddr>, to: Option<SocketAddr>) -> Frame {
        let Some(master) = self.durable.master.filter(|_| self.durable.memory) else {
            return Frame::error(
                "NOMAJORITY this Duke does not know the master yet: retry, or ask another Duke",
            );
        };
        if from.is_some_and(|from| from != master) {
            return Frame::error(format!("NOTMASTER {master} is the master"));
        }
        let target = self.master_change.target();
        if target == Some(master) {
            // The current master is being promoted again. A switchover can start after that.
            return Frame::error("INPROG the current master is being promoted again: retry later");
        }
        if self.master_change.is_on() || self.waits_for_another() {
            return match to {
                None => Frame::ok(),
                // The running switchover may have a different target.
                Some(_) => Frame::error("INPROG a switchover is already in progress: retry later"),
            };
        }
        if let Some(to) = to
            && let Some(why) = self.obstacle_of_heir(to, master)
        {
            return Frame::error(format!("NOGOODSLAVE {to} {why}"));
        }
        if self.usable_dukes() < self.durable.roster.majority() {
            return Frame::error(
                "NOMAJORITY too few Dukes are reachable for a switchover: retry later",
            );
        }
        self.begin_order(Cause::Order, to)
    }

    /// Why `to` cannot take over from the running master, as text for the error reply. `None` if it can.
    fn obstacle_of_heir(&self, to: SocketAddr, master: SocketAddr) -> Option<&'static str> {
        match self.nodes.get(&to) {
            None => Some("is not a server of this group"),
            Some(_) if to == master => Some("is the master"),
            Some(node) => self.node_view(node, master).obstacle_of_heir(),
        }
    }

    fn begin_order(&mut self, cause: Cause, to: Option<SocketAddr>) -> Frame {
        if !self.is_writing() {
            return Frame::error("NOMAJORITY this Duke cannot write its state: ask another one");
        }
        if !self.may_stand() {
            return Frame::error(
                "NOMAJORITY this Duke is not on an active member list: ask another Duke",
            );
        }
        if self.durable.memory && self.start_by_order(cause) {
            self.master_change.aim_at(to);
            Frame::ok()
        } else {
            Frame::error("NOGOODSLAVE No suitable replica to promote")
        }
    }

    /// The number of Dukes that could take part in an election now, including this one.
    pub(super) fn usable_dukes(&self) -> usize {
        let up = |peer: &&crate::managed::member::Peer| {
            peer.down.is_none() && peer.link.up().is_some() && peer.memory == Some(true)
        };
        let others = self.peers.values().filter(up).count();
        others.saturating_add(usize::from(self.durable.memory))
    }
}

/// Parses the IP address and port that start at `index`. `None` if the command ends before that.
///
/// # Errors
/// An error reply that shows the correct syntax.
fn node_at(words: Words<'_>, index: usize) -> Result<Option<SocketAddr>, String> {
    if words.len() <= index {
        return Ok(None);
    }
    let ip = words.text(index).parse::<IpAddr>();
    let port = words.text(index.saturating_add(1)).parse::<u16>();
    let (Ok(ip), Ok(port)) = (ip, port) else {
        let word = shortened(words.text(index));
        return Err(format!(
            "ERR invalid node '{word}': expected DUKE SWITCHOVER [<ip> <port>] or DUKE HANDOVER <ip> <port> [<ip> <port>]"
        ));
    };
    Ok(Some(SocketAddr::new(ip, port)))
}
