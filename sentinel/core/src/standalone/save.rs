//! Persists standalone mode's state by rewriting `sentinel.conf`, and resumes the work that waits for a write.
//!
//! The file holds the settings, epochs, masters, replicas and other sentinels, in Redis Sentinel's format. It is
//! rendered only when the driver starts a write, so many changes can share one.

use std::{borrow::Cow, collections::BTreeMap, fmt::Display, time::Duration};

use duke_resp::Frame;

use super::{Standalone, master::Master, session::Awaited};
use crate::{
    group::ledger::Unsaved,
    output::LogLevel,
    sentinel_conf::{MasterConf, Owned, quote},
    time::millis,
    words::yes_no,
};

/// How long the result of the last write shows whether the disk works. It may have filled up since.
const DISK_NEWS_LIFE: Duration = Duration::from_secs(10);

/// The value of a master's setting, unless it is the default.
type Setting = fn(&MasterConf) -> Option<Cow<'_, str>>;

/// The per-master settings, from the configuration or from `SENTINEL SET`.
const SETTINGS: [(&str, Setting); 8] = [
    ("sentinel down-after-milliseconds", |it| {
        unless(millis(it.down_after), 30_000)
    }),
    ("sentinel failover-timeout", |it| {
        unless(millis(it.failover_timeout), 180_000)
    }),
    ("sentinel parallel-syncs", |it| {
        unless(it.parallel_syncs.into(), 1)
    }),
    ("sentinel notification-script", |it| {
        given(&it.notification_script)
    }),
    ("sentinel client-reconfig-script", |it| {
        given(&it.reconfig_script)
    }),
    ("sentinel auth-pass", |it| given(&it.auth_pass)),
    ("sentinel auth-user", |it| given(&it.auth_user)),
    ("sentinel master-reboot-down-after-period", |it| {
        unless(millis(it.reboot_down_after), 0)
    }),
];

/// Directives that are accepted, but rewritten under their other names.
const ALIASES: [&str; 2] = [
    "sentinel known-slave",
    "sentinel primary-reboot-down-after-period",
];

impl Standalone {
    /// Schedules a write of the file, and returns its sequence number. Outputs emitted from now on wait for it.
    pub(super) fn save(&mut self) -> u64 {
        self.outbox.persist(String::new())
    }

    /// Like [`Self::save`], for a change to a `Ledger`.
    pub(super) fn persist(&mut self, unsaved: Unsaved) -> u64 {
        unsaved.settle();
        self.save()
    }

    /// Whether a recent write has shown if the disk works. If not, starts one.
    pub(super) fn knows_disk(&mut self) -> bool {
        let known = self
            .disk_heard
            .is_some_and(|at| self.now.since(at) <= DISK_NEWS_LIFE);
        if !known && self.outbox.is_settled() {
            self.save();
        }
        known
    }

    /// Renders the whole file.
    pub(super) fn printed(&self) -> String {
        let mut owned = self.print_own();
        owned.extend(self.print_masters());
        owned.extend(self.print_announced());
        for (key, line) in &self.settings.added {
            // These are given on the command line at every start, and a command can be renamed only once.
            let is_given_again = key.starts_with("sentinel ") || key == "rename-command";
            if is_given_again || owned.iter().any(|owned| owned.key == *key) {
                continue;
            }
            owned.push(Owned {
                key: key.clone(),
                lines: format!("{line}\n"),
            });
        }
        self.settings.document.rewrite(&owned)
    }

    fn print_own(&self) -> Vec<Owned> {
        let (own, server) = (&self.settings.sentinel, &self.settings.server);
        let mut users = Owned::new("user");
        if server.aclfile.is_none() {
            for line in self.users.printed() {
                users.push(&[], line);
            }
        }
        let told = |key, value, is_usual: bool| {
            one(
                key,
                (!is_usual || self.settings.document.has(key)).then_some(value),
            )
        };
        let flag = |key, value: bool, usual| told(key, yes_no(value), value == usual);
        vec![
            users,
            told(
                "loglevel",
                server.loglevel.word(),
                server.loglevel == LogLevel::Notice,
            ),
            one("requirepass", given(&server.requirepass)),
            one("sentinel myid", Some(&own.id)),
            flag(
                "sentinel deny-scripts-reconfig",
                own.deny_scripts_reconfig,
                true,
            ),
            flag("sentinel resolve-hostnames", own.resolve_hostnames, false),
            flag("sentinel announce-hostnames", own.announce_hostnames, false),
        ]
    }

    fn print_announced(&self) -> [Owned; 5] {
        let own = &self.settings.sentinel;
        let port = Some(own.announce_port).filter(|port| *port != 0);
        [
            one("sentinel current-epoch", Some(*self.current_epoch)),
            one("sentinel announce-ip", given(&own.announce_ip)),
            one("sentinel announce-port", port),
            one("sentinel sentinel-user", given(&own.sentinel_user)),
            one("sentinel sentinel-pass", given(&own.sentinel_pass)),
        ]
    }

    /// Renders the masters' lines in a single pass. When many of thousands fail, every vote and promotion waits for
    /// this.
    fn print_masters(&self) -> impl Iterator<Item = Owned> {
        // Store names unresolved, because their addresses may differ after a restart.
        let by_name = self.settings.sentinel.resolve_hostnames;
        let peers = self.peers.iter().map(|(number, peer)| {
            let (host, port) = (peer.address.written(by_name), peer.address.port);
            (*number, format!("{host} {port} {}", quote(&peer.id)))
        });
        let peers: BTreeMap<u64, String> = peers.collect();
        let mut monitors = Owned::new("sentinel monitor");
        let mut settings = SETTINGS.map(|(key, _)| Owned::new(key));
        let mut others = [
            "rename-command",
            "config-epoch",
            "leader-epoch",
            "known-replica",
            "known-sentinel",
        ]
        .map(|key| Owned::new(&format!("sentinel {key}")));
        let [renames, config_epochs, leader_epochs, replicas, sentinels] = &mut others;
        for master in self.masters.values() {
            let (name, at) = (&*quote(&master.name), &master.server.address);
            let rest = format_args!("{} {}", at.port, master.settings.quorum);
            monitors.push(&[name, &at.written(by_name)], rest);
            for (lines, (_, value)) in settings.iter_mut().zip(SETTINGS) {
                if let Some(value) = value(&master.settings) {
                    lines.push(&[name], value);
                }
            }
            for (old, new) in &master.settings.renames {
                renames.push(&[name, &quote(old)], quote(new));
            }
            config_epochs.push(&[name], master.term.config_epoch);
            leader_epochs.push(&[name], master.term.leader_epoch);
            for at in master.replicas.values().map(|server| &server.address) {
                replicas.push(&[name, &at.written(by_name)], at.port);
            }
            for peer in master
                .sentinels
                .values()
                .filter_map(|it| peers.get(&it.peer))
            {
                sentinels.push(&[name], peer);
            }
        }
        let aliases = ALIASES.map(Owned::new);
        [monitors]
            .into_iter()
            .chain(settings)
            .chain(others)
            .chain(aliases)
    }

    pub(super) fn saved(&mut self, sequence: u64) {
        self.outbox.acknowledge(sequence);
        self.settle_saving(sequence, &Frame::ok());
        self.run_scripts();
        // A candidate's vote or a leader's epoch may be durable now, and a new master may be ready to announce.
        let concerned = |master: &Master| master.master_change.is_on() || master.listed.is_none();
        for master in self.masters.values().filter(|master| concerned(master)) {
            self.run_queue.wake_master(&master.name);
        }
    }

    pub(super) fn save_failed(&mut self, sequence: u64) {
        self.outbox.fail();
        let failed = Frame::error("ERR Failed to save config file. Check server logs.");
        self.settle_saving(sequence, &failed);
    }

    fn settle_saving(&mut self, sequence: u64, reply: &Frame) {
        let is_done = |it| matches!(it, Awaited::Saved(wanted) if wanted <= sequence);
        while let Some(client) = self.sessions.next_waiter(is_done) {
            self.end_wait(client, reply.clone());
        }
        self.resume();
    }
}

/// The quoted value, unless it is empty.
fn given(value: &str) -> Option<Cow<'_, str>> {
    (!value.is_empty()).then(|| quote(value))
}

/// The number, unless it is the default.
fn unless(value: u64, usual: u64) -> Option<Cow<'static, str>> {
    (value != usual).then(|| value.to_string().into())
}

/// At most one line, with this value.
fn one(key: &str, value: Option<impl Display>) -> Owned {
    let mut lines = Owned::new(key);
    if let Some(value) = value {
        lines.push(&[], value);
    }
    lines
}
