//! Dispatches the subcommands of `SENTINEL`, and identifies those whose replies need not wait for the disk.

use duke_resp::Frame;

use super::{Reply, help};
use crate::{
    id::ClientId,
    standalone::Standalone,
    words::{Words, no_master, unknown_sub},
};

/// Whether a subcommand changes no durable state.
pub(super) fn only_looks(words: Words<'_>) -> bool {
    match words.lower(1).as_str() {
        "ckquorum"
        | "debug"
        | "get-master-addr-by-name"
        | "get-primary-addr-by-name"
        | "help"
        | "info-cache"
        | "master"
        | "masters"
        | "myid"
        | "pending-scripts"
        | "primaries"
        | "primary"
        | "replicas"
        | "sentinels"
        | "slaves" => true,
        // With `*`, the request asks only for an opinion, not for a vote.
        "is-master-down-by-addr" | "is-primary-down-by-addr" => words.text(5) == "*",
        "config" => words.lower(2) == "get",
        _ => false,
    }
}

impl Standalone {
    pub(super) fn sentinel_command(&mut self, client: ClientId, words: Words<'_>) -> Reply {
        let name = words.text(2).to_owned();
        let sub = words.lower(1);
        let frame = match sub.as_str() {
            "config" => return self.config_command(words),
            "failover" => self.failover_command(words),
            "flushconfig" => return Reply::WhenSaved(self.save()),
            "monitor" => return self.monitor_command(words),
            "remove" => return self.remove_command(&name),
            "reset" => return self.reset_command(words),
            "set" => return self.set_command(words),
            // A Duke that cannot write its file can neither vote nor lead, so check the disk first.
            "ckquorum" if !self.knows_disk() => return Reply::AskAgain,
            "ckquorum" => self.check_quorum(&name),
            "debug" => self.debug_command(words),
            "get-master-addr-by-name" | "get-primary-addr-by-name" => self.master_address(&name),
            "help" => help::sentinel(),
            "info-cache" => self.info_cache(words),
            "is-master-down-by-addr" | "is-primary-down-by-addr" => self.tell_opinion(words),
            "masters" | "primaries" => {
                let masters = self.masters.values();
                Frame::Array(masters.map(|master| self.report_master(master)).collect())
            }
            "myid" => Frame::bulk(self.settings.sentinel.id.clone()),
            "pending-scripts" => self.pending_scripts(),
            "simulate-failure" => self.crashes.simulate(words),
            "master" | "primary" | "replicas" | "slaves" | "sentinels" => {
                match self.masters.get(&name) {
                    None => no_master(),
                    Some(master) if sub == "sentinels" => self.report_sentinels(master),
                    Some(master) if sub == "master" || sub == "primary" => {
                        self.report_master(master)
                    }
                    Some(master) => self.report_replicas(master),
                }
            }
            _ => unknown_sub(words),
        };
        debug_assert!(self.sessions.contains_key(&client), "only clients ask");
        Reply::Now(frame)
    }
}
