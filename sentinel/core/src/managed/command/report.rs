//! Builds the replies that describe the group: `SENTINEL MASTER`, `REPLICAS` and `SENTINELS` for clients, and
//! `DUKE GROUP` for agents.
//!
//! The Sentinel replies have Redis Sentinel's fields, with the addresses that the asking client can reach. Clients of
//! the external port receive no internal addresses.

use std::net::SocketAddr;

use duke_resp::Frame;

use crate::{
    info::Role,
    managed::{
        Managed, address::Endpoint, link::purpose::Purpose, liveness::OPINION_LIFE, member::Peer,
        node::Node, session::Audience, settings::Durability,
    },
    session::report::{Fields, Instance, joined},
    time::millis,
};

impl Managed {
    pub(super) fn master_flags(&self) -> String {
        let node = self.master();
        joined(&[
            (node.is_some_and(|node| node.down.is_some()), "s_down"),
            (self.agreement.is_reached(), "o_down"),
            (true, "master"),
            (
                node.is_none_or(|node| node.link.up().is_none()),
                "disconnected",
            ),
            (self.master_change.is_on(), "failover_in_progress"),
        ])
    }

    pub(super) fn report_master(&self, name: &str, audience: Audience) -> Option<Frame> {
        let node = self.master()?;
        let instance = Instance {
            name: name.to_owned(),
            failover: self
                .master_change
                .is_on()
                .then(|| self.master_change.word()),
            agreed_down: node.down.filter(|_| self.agreement.is_reached()),
            ..self.instance(audience, node, self.master_flags())?
        };
        let settings = self.master_settings();
        let mut fields = Fields::of(self.now, instance);
        fields.add_role(node.informed, node.info.role.word(), node.role_since);
        fields.add("config-epoch", self.durable.config_epoch);
        fields.add("num-slaves", self.nodes.len().saturating_sub(1));
        fields.add("num-other-sentinels", self.peers.len());
        fields.add("quorum", self.durable.roster.quorum());
        fields.add("failover-timeout", millis(settings.failover_timeout));
        fields.add("parallel-syncs", settings.parallel_syncs);
        if audience.is_external {
            return Some(fields.frame());
        }
        // Agents that predate `DUKE GROUP` rely on these two fields until their pods are replaced.
        fields.add(Durability::OPTION, settings.durability.as_str());
        let nodes: Vec<String> = self.nodes.keys().map(|it| it.ip().to_string()).collect();
        fields.add("data-nodes", nodes.join(","));
        Some(fields.frame())
    }

    /// `DUKE GROUP`: the master as announced to clients, the other Dukes, the servers, the durability and this Duke's
    /// ID.
    ///
    /// The reply is only five strings, because a master's agent asks five times a second. Address lists are
    /// space-separated `ip:port`, with the plaintext port. `DUKE GROUP CONFIRMATIONS` appends the number of
    /// confirmations that the gate requires. That is a separate form because released agents reject a longer reply.
    pub(super) fn report_group(&self, with_count: bool) -> Frame {
        let texts = [
            listed(self.usable_master()),
            listed(self.peers.values().map(|peer| peer.address)),
            listed(self.nodes.keys().copied()),
            self.master_settings().durability.as_str().to_owned(),
            self.durable.id.clone(),
        ];
        let count = with_count.then(|| self.durable.roster.gate().confirmations.to_string());
        Frame::Array(texts.into_iter().chain(count).map(Frame::bulk).collect())
    }

    pub(super) fn report_replicas(&self, audience: Audience) -> Vec<Frame> {
        let others = |node: &&Node| self.durable.master != Some(node.address);
        let replicas = self.nodes.values().filter(others);
        replicas
            .filter_map(|node| self.report_replica(audience, node))
            .collect()
    }

    fn report_replica(&self, audience: Audience, node: &Node) -> Option<Frame> {
        let flags = joined(&[
            (node.down.is_some(), "s_down"),
            (true, "slave"),
            (node.link.up().is_none(), "disconnected"),
        ]);
        let mut fields = Fields::of(self.now, self.instance(audience, node, flags)?);
        fields.add_role(node.informed, node.info.role.word(), node.role_since);
        let master = match node.info.role {
            Role::Replica { address, .. } => address,
            Role::Unknown | Role::Master => None,
        };
        let master = master
            .and_then(|master| self.announced(audience, master))
            .or_else(|| audience.is_external.then(Endpoint::unspecified));
        let master = master.as_ref().map(|it| (it.host.as_str(), it.port));
        fields.add_replication(&node.info, master);
        fields.add("slave-priority", node.info.priority);
        fields.add("slave-repl-offset", node.info.offset);
        fields.add("replica-announced", 1);
        Some(fields.frame())
    }

    /// The fields that masters and replicas have in common. `None` if this audience has no address for the server.
    fn instance<'a>(
        &self,
        audience: Audience,
        node: &'a Node,
        flags: String,
    ) -> Option<Instance<'a, Purpose>> {
        let address = self.announced(audience, node.address)?;
        let refusal = node.link.refusal.as_deref();
        Some(Instance {
            name: address.to_string(),
            host: address.host,
            port: address.port,
            run_id: &node.info.run_id,
            flags,
            link: &node.link,
            shared: 1,
            failover: None,
            replied: node.link.answered,
            down: node.down,
            agreed_down: None,
            refusal: refusal.filter(|_| !audience.is_external),
            down_after: self.master_settings().down_after,
        })
    }

    /// Empty for external clients: they reach all Dukes through one address, which they already have.
    pub(super) fn report_sentinels(&self, audience: Audience) -> Vec<Frame> {
        let peers = self.peers.values().filter(|_| !audience.is_external);
        peers.map(|peer| self.report_sentinel(peer)).collect()
    }

    fn report_sentinel(&self, peer: &Peer) -> Frame {
        // After `+sentinel`, clients list the Dukes and permanently skip those flagged `disconnected`. A Duke that has
        // only just joined must not get that flag.
        let is_new =
            peer.last_hello.is_none() && peer.down.is_none() && peer.link.refusal.is_none();
        let finding = peer.opinion.finding(self.now, OPINION_LIFE);
        let flags = joined(&[
            (peer.down.is_some(), "s_down"),
            (true, "sentinel"),
            (peer.link.up().is_none() && !is_new, "disconnected"),
            (finding.is_bad(), "master_down"),
        ]);
        let Endpoint { host, port } = self.announced_peer(peer.address);
        let instance = Instance {
            name: peer.id.clone(),
            host,
            port,
            run_id: &peer.id,
            flags,
            link: &peer.link,
            shared: 1,
            failover: None,
            replied: peer.link.answered,
            down: peer.down,
            agreed_down: None,
            refusal: peer.link.refusal.as_deref(),
            down_after: self.master_settings().down_after,
        };
        let mut fields = Fields::of(self.now, instance);
        fields.add_word(peer.last_hello, &peer.opinion);
        fields.frame()
    }
}

fn listed(addresses: impl IntoIterator<Item = SocketAddr>) -> String {
    let all: Vec<String> = addresses.into_iter().map(|it| it.to_string()).collect();
    all.join(" ")
}
