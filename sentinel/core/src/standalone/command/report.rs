//! Builds the replies that describe masters, replicas and sentinels, and this process's own `INFO`.
//!
//! The fields and their order follow Redis Sentinel, whose test suite reads some of them by position.

use duke_resp::Frame;

use crate::{
    group::master_change::Cause,
    output::{Errand, Output},
    session::{
        VERSION,
        report::{Fields, Instance, joined},
    },
    standalone::{
        Standalone,
        link::purpose::Purpose,
        master::Master,
        peer::{Peer, Witness},
        server::{Reconf, Server},
        session::Reply,
    },
    time::millis,
    words::Words,
};

impl Standalone {
    pub(crate) fn report_master(&self, master: &Master) -> Frame {
        let server = &master.server;
        let instance = Instance {
            name: master.name.clone(),
            failover: (master.master_change.is_on()).then(|| master.master_change.word()),
            agreed_down: master.agreement.since(),
            ..self.instance(master, server, master_flags(master))
        };
        let mut fields = Fields::of(self.now, instance);
        add_role(&mut fields, server);
        fields.add("config-epoch", master.term.config_epoch);
        fields.add("num-slaves", master.replicas.len());
        fields.add("num-other-sentinels", master.sentinels.len());
        fields.add("quorum", master.settings.quorum);
        fields.add("failover-timeout", millis(master.settings.failover_timeout));
        fields.add("parallel-syncs", master.settings.parallel_syncs);
        for (key, value) in [
            ("notification-script", &master.settings.notification_script),
            ("client-reconfig-script", &master.settings.reconfig_script),
        ] {
            if !value.is_empty() {
                fields.add(key, value);
            }
        }
        fields.frame()
    }

    pub(crate) fn report_replicas(&self, master: &Master) -> Frame {
        let replicas = master.replicas.values();
        let shown = replicas.filter(|server| !server.info.hidden);
        let told = shown.map(|server| self.report_replica(master, server));
        Frame::Array(told.collect())
    }

    fn report_replica(&self, master: &Master, server: &Server) -> Frame {
        let instance = self.instance(master, server, replica_flags(master, server));
        let mut fields = Fields::of(self.now, instance);
        add_role(&mut fields, server);
        fields.add_replication(&server.info, None);
        let priority = server.info_at.map_or(100, |_| server.info.priority);
        fields.add("slave-priority", priority);
        fields.add("slave-repl-offset", server.info.offset);
        fields.add("replica-announced", u8::from(!server.info.hidden));
        fields.frame()
    }

    /// The fields that masters and replicas have in common.
    fn instance<'a>(
        &self,
        master: &Master,
        server: &'a Server,
        flags: String,
    ) -> Instance<'a, Purpose> {
        let mut links = [&server.command, &server.pubsub].into_iter();
        Instance {
            name: server.name.clone(),
            host: self.host(&server.address),
            port: server.address.port,
            run_id: &server.info.run_id,
            flags,
            link: &server.command,
            shared: 1,
            failover: None,
            replied: server.command.replied,
            down: server.down,
            agreed_down: None,
            refusal: links.find_map(|link| link.refusal.as_deref()),
            down_after: master.settings.down_after,
        }
    }

    pub(crate) fn report_sentinels(&self, master: &Master) -> Frame {
        let told = master.sentinels.values().filter_map(|witness| {
            let peer = self.peers.get(&witness.peer)?;
            Some(self.report_sentinel(master, witness, peer))
        });
        Frame::Array(told.collect())
    }

    fn report_sentinel(&self, master: &Master, witness: &Witness, peer: &Peer) -> Frame {
        let (is_up, life) = (peer.link.up().is_some(), self.opinion_life());
        let flags = joined(&[
            (witness.down.is_some(), "s_down"),
            (true, "sentinel"),
            (!is_up || peer.link.refusal.is_some(), "disconnected"),
            (witness.opinion.finds_down(self.now, life), "master_down"),
        ]);
        let instance = Instance {
            name: peer.id.clone(),
            host: self.host(&peer.address),
            port: peer.address.port,
            run_id: &peer.id,
            flags,
            link: &peer.link,
            shared: peer.masters.len(),
            failover: None,
            replied: peer.link.replied,
            down: witness.down,
            agreed_down: None,
            refusal: peer.link.refusal.as_deref(),
            down_after: master.settings.down_after,
        };
        let mut fields = Fields::of(self.now, instance);
        fields.add_word(Some(witness.last_hello), &witness.opinion);
        fields.frame()
    }

    pub(crate) fn info_command(&mut self, words: Words<'_>) -> Reply {
        if words.ask_for("cpu") && self.usage.is_none() {
            self.tell(Output::Errand(Errand::Measure));
            return Reply::AskAgain;
        }
        let sections: Vec<String> = [
            ("server", self.info_server()),
            ("clients", self.info_clients()),
            ("stats", self.info_stats()),
            ("cpu", self.info_cpu()),
            ("sentinel", self.info_sentinel()),
        ]
        .into_iter()
        .filter(|(name, _)| words.ask_for(name))
        .map(|(_, section)| section)
        .collect();
        Reply::Now(Frame::bulk(sections.join("\r\n")))
    }

    fn info_cpu(&self) -> String {
        let (user, system) = self.usage.unwrap_or_default();
        format!(
            "# CPU\r\nused_cpu_sys:{:.6}\r\nused_cpu_user:{:.6}\r\n",
            system.as_secs_f64(),
            user.as_secs_f64(),
        )
    }

    fn info_server(&self) -> String {
        let uptime = self.now.since(self.started).as_secs();
        let days = uptime.checked_div(86_400).unwrap_or(0);
        format!(
            "# Server\r\nredis_version:{VERSION}\r\nredis_git_sha1:00000000\r\nredis_git_dirty:0\r\n\
             redis_mode:sentinel\r\narch_bits:64\r\nrun_id:{}\r\ntcp_port:{}\r\nuptime_in_seconds:{uptime}\r\n\
             uptime_in_days:{days}\r\nhz:10\r\nconfigured_hz:10\r\nexecutable:{}\r\nconfig_file:{}\r\n",
            self.run_id, self.settings.server.port, self.settings.executable, self.settings.path,
        )
    }

    fn info_clients(&self) -> String {
        format!(
            "# Clients\r\nconnected_clients:{}\r\ncluster_connections:0\r\nmaxclients:{}\r\n\
             blocked_clients:0\r\ntracking_clients:0\r\npubsub_clients:{}\r\n",
            self.sessions.len(),
            self.settings.server.clients_max,
            self.sessions.subscribers.len(),
        )
    }

    fn info_stats(&self) -> String {
        format!(
            "# Stats\r\ntotal_connections_received:{}\r\ntotal_commands_processed:{}\r\n",
            self.sessions.joined, self.sessions.commands,
        )
    }

    fn info_sentinel(&self) -> String {
        let queued = self.scripts.jobs.len();
        let flags =
            u8::from(self.crashes.after_election) | u8::from(self.crashes.after_promotion) << 1_u8;
        let mut text = format!(
            "# Sentinel\r\nsentinel_masters:{}\r\nsentinel_tilt:0\r\nsentinel_tilt_since_seconds:-1\r\n\
             sentinel_running_scripts:{}\r\nsentinel_scripts_queue_length:{queued}\r\n\
             sentinel_simulate_failure_flags:{flags}\r\n",
            self.masters.len(),
            self.running(),
        );
        for (index, master) in self.masters.values().enumerate() {
            let status = match (master.agreement.since(), master.server.down) {
                (Some(_), _) => "odown",
                (None, Some(_)) => "sdown",
                (None, None) => "ok",
            };
            let line = format!(
                "master{index}:name={},status={status},address={}:{},slaves={},sentinels={}\r\n",
                master.name,
                self.host(&master.server.address),
                master.server.address.port,
                master.replicas.len(),
                master.sentinels.len().saturating_add(1),
            );
            text.push_str(&line);
        }
        text
    }
}

fn add_role(fields: &mut Fields, server: &Server) {
    let role = if server.reports_slave {
        "slave"
    } else {
        "master"
    };
    fields.add_role(server.info_at, role, server.role_since);
}

fn master_flags(master: &Master) -> String {
    let server = &master.server;
    let is_due_to = |cause| master.master_change.is_on() && master.master_change.cause() == cause;
    let flags = [
        (server.down.is_some(), "s_down"),
        (master.agreement.is_reached(), "o_down"),
        (true, "master"),
        (server.is_disconnected(), "disconnected"),
        (master.master_change.is_on(), "failover_in_progress"),
        (is_due_to(Cause::Order), "force_failover"),
        (is_due_to(Cause::Coordination), "coordinated_failover"),
        (server.script_kill_sent, "script_kill_sent"),
        (server.rebooted.is_some(), "master_reboot"),
    ];
    joined(&flags)
}

fn replica_flags(master: &Master, server: &Server) -> String {
    let flags = [
        (server.down.is_some(), "s_down"),
        (true, "slave"),
        (server.is_disconnected(), "disconnected"),
        (master.master_change.target() == Some(server.id), "promoted"),
        (matches!(server.reconf, Reconf::Sent(_)), "reconf_sent"),
        (server.reconf == Reconf::Following, "reconf_inprog"),
        (server.reconf == Reconf::Done, "reconf_done"),
        (server.script_kill_sent, "script_kill_sent"),
    ];
    joined(&flags)
}
