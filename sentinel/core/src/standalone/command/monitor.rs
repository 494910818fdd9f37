//! `SENTINEL MONITOR` and `SENTINEL REMOVE`, which start and stop the monitoring of a master.
//!
//! Both reply `OK` only once the configuration file has been written. If that fails they return an error, but the
//! change stays applied.

use duke_resp::Frame;

use super::{Reply, set::unwritable};
use crate::{
    group::last_promotion::Origin,
    output::Output,
    sentinel_conf::{self, MasterConf, Place},
    standalone::Standalone,
    words::{Words, no_master},
};

fn refused(text: &'static str) -> Reply {
    Reply::Now(Frame::error(text))
}

impl Standalone {
    pub(super) fn monitor_command(&mut self, words: Words<'_>) -> Reply {
        if let Some(refusal) = unwritable(words, "MONITOR") {
            return Reply::Now(refusal);
        }
        let (name, host) = (words.text(2), words.text(3));
        let Ok(quorum) = words.text(5).parse::<i64>() else {
            return refused("ERR Invalid quorum");
        };
        let Ok(port) = words.text(4).parse::<i64>() else {
            return refused("ERR Invalid port");
        };
        if quorum <= 0 {
            return refused("ERR Quorum must be 1 or greater.");
        }
        let by_name = self.settings.sentinel.resolve_hostnames;
        if host.is_empty() || (sentinel_conf::ip(host).is_none() && !by_name) {
            return refused("ERR Invalid IP address or hostname specified");
        }
        let Ok(port) = u16::try_from(port) else {
            return refused("ERR Invalid port number.");
        };
        if sentinel_conf::ip(host).is_none() {
            // Resolve the name again, because a cached address may belong to another group's master by now.
            let Some(has_address) = self.resolver.has_address_now(host) else {
                self.resolve(host);
                return Reply::AskAgain;
            };
            if !has_address {
                return refused("ERR Can't resolve instance hostname.");
            }
        }
        if self.masters.contains_key(name) {
            return refused("ERR Duplicate master name.");
        }
        let place = Place {
            host: host.to_owned(),
            port,
        };
        let settings = MasterConf {
            down_after: self.periods.down_after,
            failover_timeout: self.periods.failover_timeout,
            // This Duke may have monitored the master before, and voted in any epoch so far.
            leader_epoch: *self.current_epoch,
            ..MasterConf::new(place, u32::try_from(quorum).unwrap_or(u32::MAX))
        };
        let name = name.to_owned();
        self.watch(&name, settings);
        let sequence = self.save();
        self.with(&name, |duke, master| {
            // Clients are not given the address until it would survive a crash.
            master
                .last_promotion
                .begin(duke.now, Origin::Configured, false, sequence);
            let payload = format!("{} quorum {quorum}", duke.at_master(master));
            duke.event(Some(master), "+monitor", &payload);
        });
        Reply::WhenSaved(sequence)
    }

    pub(super) fn remove_command(&mut self, name: &str) -> Reply {
        if self.waits_for_move(|master| master == name) {
            return Reply::AskAgain;
        }
        let Some(master) = self.unwatch(name) else {
            return Reply::Now(no_master());
        };
        self.master_event(&master, "-monitor");
        for server in master.servers() {
            self.close_links(server);
        }
        for witness in master.sentinels.values() {
            self.leave_peer(name, witness.peer);
        }

        let name = name.to_owned();
        self.tell(Output::Directory { name, reply: None });
        Reply::WhenSaved(self.save())
    }
}
