//! Cluster mode: adapts a managed group that is one shard of a Redis or Valkey cluster.
//!
//! Elections, selection and switchovers use the same code as in any managed group, but servers in Cluster mode reject
//! `REPLICAOF`. This module translates in both directions: it reports a server's state as if `REPLICAOF` had produced
//! it, and sends other commands where the group would send `REPLICAOF`:
//!
//! - To promote a server, a Duke gives it the shard's slots and, if it is a replica, sends `CLUSTER FAILOVER TAKEOVER`.
//! - To stop a server from replicating, a Duke sets its `masteruser` to a user that does not exist (see [`login`]). No command
//!   demotes a master, so a master's writes are paused as well.
//! - To attach a server to the master, a Duke waits until gossip or the server's agent has made it that master's replica. It then
//!   restores `masteruser`, ends any pause, and repeats `CLUSTER REPLICATE`, which makes Redis reconnect at once.
//!
//! [`step`] tracks which slots the shard owns, and [`promotion`] adds the rules on which servers may be promoted.

mod cluster_view;
mod login;
mod promotion;
mod servers;
mod step;
mod transaction;

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use duke_resp::Frame;

pub(super) use self::promotion::Bar;
use self::{
    cluster_view::ClusterView,
    login::Login,
    servers::{PLACEHOLDER, Report, Servers},
    step::Progress,
    transaction::Command,
};
use crate::{
    group::master_change::{POLL, transaction::NO_ONE},
    info::Info,
    managed::{Managed, link::purpose::Purpose, node::Node},
    session::report::Fields,
    time::Time,
};

/// How long after a promotion a paused server is polled quickly. Its clients wait until gossip has demoted it and it is released.
const DEMOTION_WAIT: Duration = Duration::from_secs(1);

/// The state of Cluster mode.
#[derive(Debug, Default)]
pub(crate) struct Shard {
    servers: Servers,
    progress: Progress,
    /// The last epoch in which this Duke stood or led, and since when.
    candidacy: Option<(u64, Time)>,
    /// The epoch and server of the last promotion that this Duke sent.
    last_promotion: Option<(u64, SocketAddr)>,
    /// The last epoch in which this Duke disconnected the other Dukes from each server.
    disconnects: BTreeMap<SocketAddr, u64>,
}

impl Shard {
    fn record_progress(&mut self, progress: Progress) {
        self.progress = progress;
    }

    fn record_candidacy(&mut self, epoch: u64, now: Time) {
        self.candidacy = self
            .candidacy
            .filter(|(last, _)| *last == epoch)
            .or(Some((epoch, now)));
    }

    /// Returns whether this is the first time for this server in this epoch.
    fn note_disconnect(&mut self, epoch: u64, address: SocketAddr) -> bool {
        self.disconnects.retain(|_, last| *last == epoch);
        self.disconnects.insert(address, epoch).is_none()
    }
}

impl Managed {
    fn cluster_report(&self, address: SocketAddr) -> Option<&Report> {
        self.shard.as_ref()?.servers.report(address)
    }

    // --- what servers report ---

    /// Requests the state that `INFO` lacks in Cluster mode. `INFO` must follow immediately.
    pub(super) fn request_cluster_state(&mut self, address: SocketAddr) {
        if self.shard.is_some() {
            self.ask_node(address, Purpose::ClusterView, &["CLUSTER", "NODES"]);
            let words = ["CONFIG", "GET", login::USER, login::PING_PERIOD];
            self.ask_node(address, Purpose::ReplicationUser, &words);
        }
    }

    /// Postpones a quick poll while the last one is unanswered, and returns whether it did. The replies are large in Cluster mode,
    /// and a leader that falls behind them would see the outcome of its promotion too late.
    pub(super) fn postpone_poll(&mut self, address: SocketAddr) -> bool {
        let is_busy = |node: &&mut Node| node.link.pending().any(|(_, it)| it.is_info());
        let node = self.nodes.get_mut(&address).filter(is_busy);
        let Some(node) = node.filter(|_| self.shard.is_some()) else {
            return false;
        };
        node.refresh_at(self.now.after(POLL));
        true
    }

    pub(super) fn cluster_view_answered(&mut self, address: SocketAddr, reply: &Frame) {
        let text = reply.as_text().and_then(|text| str::from_utf8(text).ok());
        let view = text.and_then(ClusterView::read);
        if let Some(shard) = &mut self.shard {
            shard.servers.record_view(address, view);
        }
    }

    pub(super) fn replication_user_answered(&mut self, address: SocketAddr, reply: &Frame) {
        let (pairs, _) = reply.as_array().unwrap_or_default().as_chunks();
        let value = |name: &str| {
            let is_named = |key: &Frame| key.as_text().is_some_and(|key| *key == name);
            let [_, value] = pairs.iter().find(|[key, _]| is_named(key))?;
            str::from_utf8(value.as_text()?).ok()
        };
        let period = value(login::PING_PERIOD).and_then(|it| it.parse().ok());
        let both = value(login::USER).zip(period);
        let login = both.map(|(user, period)| Login::read(user, period));
        if let Some(shard) = &mut self.shard {
            shard.servers.record_login(address, login);
        }
    }

    /// Rewrites a server's `INFO` to what it would be outside Cluster mode.
    pub(super) fn translate_info(&mut self, address: SocketAddr, info: &mut Info) {
        if let Some(shard) = &mut self.shard {
            let is_elected = self.durable.master == Some(address);
            shard.servers.keep(|at| self.nodes.contains_key(at));
            shard.servers.record_info(address, is_elected, info);
        }
    }

    /// Called when the group has recorded a server's `INFO`.
    pub(super) fn cluster_state_recorded(&mut self, address: SocketAddr) {
        self.follow_step();
        let is_paused = |report: &Report| report.login.is_paused();
        if self.cluster_report(address).is_some_and(is_paused)
            && self.now.since(self.last_promotion.since()) < DEMOTION_WAIT
            && let Some(node) = self.nodes.get_mut(&address)
        {
            node.refresh_at(self.now.after(POLL));
        }
    }

    /// Adds the fields of Cluster mode to `DUKE STATUS`.
    pub(super) fn report_shard(&self, fields: &mut Fields) {
        let Some(shard) = &self.shard else { return };
        let assignment = self.durable.roster.assignment();
        let state = match shard.progress {
            _ if assignment.step.is_empty() => "",
            Progress::Open | Progress::Imported(..) => "open",
            Progress::Finished => "finished",
        };
        fields.add("slots-version", assignment.version);
        fields.add("slots", &assignment.slots);
        fields.add("slots-step", &assignment.step);
        fields.add("slots-step-state", state);
        let candidate = self.awaits_bootstrap().map(|address| address.to_string());
        fields.add("awaits-bootstrap", candidate.unwrap_or_default());
    }

    // --- commands to servers ---

    /// Promotes or detaches a server for a leader, in place of `REPLICAOF role`. If that is not possible, nothing is
    /// sent and the leader times out.
    pub(super) fn give_cluster_role(
        &mut self,
        address: SocketAddr,
        role: [&str; 2],
        purpose: Purpose,
    ) {
        let commands = match (role, self.master_change.leads()) {
            (NO_ONE, Some((epoch, _))) => {
                let commands = self.promotion(address, epoch);
                if let Some(shard) = self.shard.as_mut().filter(|_| commands.is_some()) {
                    shard.last_promotion = Some((epoch, address));
                }
                commands
            }
            ([ip, port], _) => {
                let nowhere = ip.parse::<IpAddr>().ok().zip(port.parse::<u16>().ok());
                let both = self.cluster_report(address).zip(nowhere);
                both.map(|(it, nowhere)| transaction::detach(&it.view, &it.login, nowhere.into()))
            }
        };
        if let Some(commands) = commands {
            self.send_transaction(address, &commands, purpose);
        }
    }

    /// Whether `CLIENT UNPAUSE` may go to a server. It must not end the pause of a detached master.
    pub(super) fn may_unpause(&self, address: SocketAddr) -> bool {
        let is_current = self.nodes.get(&address).is_some_and(Node::is_known);
        let report = self.cluster_report(address).filter(|_| is_current);
        self.shard.is_none() || report.is_some_and(|it| !it.login.is_paused())
    }

    /// Does a Duke's part in attaching a server to the master: pauses it while it is a master itself, and releases it once it has
    /// become the master's replica.
    pub(super) fn repoint_in_cluster(
        &mut self,
        address: SocketAddr,
        master: SocketAddr,
        event: &'static str,
    ) {
        let both = self
            .cluster_report(address)
            .zip(self.cluster_report(master));
        let Some((Report { view, login }, master)) = both else {
            return;
        };
        let master_id = master.view.myself.id.as_str();
        let commands = if view.is_master && !login.is_paused() {
            transaction::detach(view, login, PLACEHOLDER)
        } else if login.detachment.is_some() && view.head_id() == master_id {
            transaction::reattach(login, master_id)
        } else {
            return;
        };
        self.publish_node(event, address);
        self.send_transaction(address, &commands, Purpose::Pointing);
        if let Some(node) = self.nodes.get_mut(&address) {
            node.pointed(None);
        }
    }

    /// Restores the replication login of the master and its connected replicas. A server still has the invalid login if
    /// the operator promoted it, or if it connected while it was being detached.
    pub(super) fn restore_logins(&mut self, master: SocketAddr) {
        if self.shard.is_none() {
            return;
        }
        let addresses = self
            .nodes
            .select(|node| node.is_known() && (node.address == master || node.replicates(master)));
        for address in addresses {
            let report = self.cluster_report(address);
            let commands = report.map(|it| transaction::release(&it.login));
            if let Some(commands) = commands.filter(|it| !it.is_empty()) {
                self.send_transaction(address, &commands, Purpose::Pointing);
            }
        }
    }

    fn send_transaction(&mut self, address: SocketAddr, commands: &[Command], purpose: Purpose) {
        let part = if purpose == Purpose::Pointing {
            Purpose::Nothing
        } else {
            Purpose::Part
        };
        self.ask_node(address, part, &["MULTI"]);
        for command in commands {
            let words: Vec<&str> = command.iter().map(String::as_str).collect();
            self.ask_node(address, part, &words);
        }
        self.ask_node(address, purpose, &["EXEC"]);
        self.invalidate_info(address);
    }
}
