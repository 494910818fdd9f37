//! What must survive a restart, as lines of sentinel.conf; and whoever waits for them to be written.

use std::{
    borrow::Cow,
    fmt::{Arguments, Display, Write as _},
    time::Duration,
};

use duke_resp::Frame;

use super::{Open, master::Master, session::Awaited};
use crate::{
    group::ledger::Unsaved,
    output::LogLevel,
    sentinel_conf::{MasterConf, Owned, quote},
    time::millis,
    words::yes_no,
};

/// Room for one line, most of the time.
const LINE_BYTES: usize = 96;

/// What the disk said is believed for so long: it may be full since.
const DISK_NEWS_LIFE: Duration = Duration::from_secs(10);

/// All lines the engine owns, kind by kind.
struct Lines(Vec<Owned>);

/// The lines of one kind.
struct Kind {
    key: &'static str,
    lines: Vec<String>,
}

impl Lines {
    /// The lines of the next kind; if there are none, the file has none either from now on.
    fn kind(&mut self, key: &'static str, print: impl FnOnce(&mut Kind)) {
        let mut kind = Kind {
            key,
            lines: Vec::new(),
        };
        print(&mut kind);
        self.0.push(Owned {
            key: key.to_owned(),
            lines: kind.lines,
        });
    }

    /// At most one line, with this value.
    fn one(&mut self, key: &'static str, value: Option<impl Display>) {
        self.kind(key, |kind| {
            if let Some(value) = value {
                kind.line(format_args!("{value}"));
            }
        });
    }
}

impl Kind {
    fn line(&mut self, words: Arguments<'_>) {
        let mut line = String::with_capacity(LINE_BYTES);
        line.push_str(self.key);
        line.push(' ');
        // Writing to a String cannot fail.
        let _ok = line.write_fmt(words);
        self.lines.push(line);
    }
}

impl Open {
    /// Has the file written before anything emitted from now on leaves; says under which number.
    pub(super) fn save(&mut self) -> u64 {
        self.outbox.persist(String::new())
    }

    /// The same of something that was changed.
    pub(super) fn persist(&mut self, unsaved: Unsaved) -> u64 {
        unsaved.settle();
        self.save()
    }

    /// Whether it is known that the file can be written, or cannot; if not, that is found out now.
    pub(super) fn knows_disk(&mut self) -> bool {
        let known = self
            .disk_heard
            .is_some_and(|at| self.now.since(at) <= DISK_NEWS_LIFE);
        if !known && self.outbox.is_settled() {
            self.save();
        }
        known
    }

    /// The whole file as it is to be.
    pub(super) fn printed(&self) -> String {
        let mut lines = Lines(Vec::new());
        self.print_own(&mut lines);
        self.print_settings(&mut lines);
        self.print_state(&mut lines);
        self.print_announced(&mut lines);
        let mut owned = lines.0;
        for (key, line) in &self.settings.added {
            // Who takes a command away on the command line does so at every start, and may do it once.
            let is_given_again = key.starts_with("sentinel ") || key == "rename-command";
            if is_given_again || owned.iter().any(|owned| owned.key == *key) {
                continue;
            }
            owned.push(Owned {
                key: key.clone(),
                lines: vec![line.clone()],
            });
        }
        self.settings.document.rewrite(&owned)
    }

    fn print_own(&self, lines: &mut Lines) {
        let (own, server) = (&self.settings.sentinel, &self.settings.server);
        lines.kind("user", |kind| {
            if server.aclfile.is_none() {
                for line in self.users.printed() {
                    kind.line(format_args!("{line}"));
                }
            }
        });
        let stands = |key: &str| self.settings.document.has(key);
        let loglevel = server.loglevel;
        let told = loglevel != LogLevel::Notice || stands("loglevel");
        lines.one("loglevel", told.then(|| loglevel.word()));
        lines.one("requirepass", given(&server.requirepass));
        lines.one("sentinel myid", Some(&own.id));
        for (key, value, usual) in [
            (
                "sentinel deny-scripts-reconfig",
                own.deny_scripts_reconfig,
                true,
            ),
            ("sentinel resolve-hostnames", own.resolve_hostnames, false),
            ("sentinel announce-hostnames", own.announce_hostnames, false),
        ] {
            let told = value != usual || stands(key);
            lines.one(key, told.then(|| yes_no(value)));
        }
    }

    fn print_announced(&self, lines: &mut Lines) {
        let own = &self.settings.sentinel;
        let port = Some(own.announce_port).filter(|port| *port != 0);
        lines.one("sentinel current-epoch", Some(*self.current_epoch));
        lines.one("sentinel announce-ip", given(&own.announce_ip));
        lines.one("sentinel announce-port", port);
        lines.one("sentinel sentinel-user", given(&own.sentinel_user));
        lines.one("sentinel sentinel-pass", given(&own.sentinel_pass));
    }

    /// What was configured, or set by command, of every master.
    fn print_settings(&self, lines: &mut Lines) {
        // A name stays a name: its address may be another one after a restart.
        let by_name = self.settings.sentinel.resolve_hostnames;
        lines.kind("sentinel monitor", |kind| {
            for master in self.masters.values() {
                let (at, quorum) = (&master.server.address, master.settings.quorum);
                let at = at.written(by_name);
                kind.line(format_args!("{} {at} {quorum}", quote(&master.name)));
            }
        });
        self.setting(lines, "sentinel down-after-milliseconds", |settings| {
            Some(millis(settings.down_after)).filter(|value| *value != 30_000)
        });
        self.setting(lines, "sentinel failover-timeout", |settings| {
            Some(millis(settings.failover_timeout)).filter(|value| *value != 180_000)
        });
        self.setting(lines, "sentinel parallel-syncs", |settings| {
            Some(settings.parallel_syncs).filter(|value| *value != 1)
        });
        self.setting(lines, "sentinel notification-script", |settings| {
            given(&settings.notification_script)
        });
        self.setting(lines, "sentinel client-reconfig-script", |settings| {
            given(&settings.reconfig_script)
        });
        self.setting(lines, "sentinel auth-pass", |settings| {
            given(&settings.auth_pass)
        });
        self.setting(lines, "sentinel auth-user", |settings| {
            given(&settings.auth_user)
        });
        let reboot = "sentinel master-reboot-down-after-period";
        self.setting(lines, reboot, |settings| {
            Some(millis(settings.reboot_down_after)).filter(|value| *value != 0)
        });
        // The same by Valkey's name: it is written by the other one.
        lines.kind("sentinel primary-reboot-down-after-period", |_| {});
        lines.kind("sentinel rename-command", |kind| {
            for master in self.masters.values() {
                for (old, new) in &master.settings.renames {
                    let name = quote(&master.name);
                    kind.line(format_args!("{name} {} {}", quote(old), quote(new)));
                }
            }
        });
    }

    /// One setting of every master that has it.
    fn setting<'a, T: Display>(
        &'a self,
        lines: &mut Lines,
        key: &'static str,
        of: impl Fn(&'a MasterConf) -> Option<T>,
    ) {
        lines.kind(key, |kind| {
            for master in self.masters.values() {
                if let Some(value) = of(&master.settings) {
                    kind.line(format_args!("{} {value}", quote(&master.name)));
                }
            }
        });
    }

    /// What was found out about every master.
    fn print_state(&self, lines: &mut Lines) {
        let by_name = self.settings.sentinel.resolve_hostnames;
        lines.kind("sentinel config-epoch", |kind| {
            for master in self.masters.values() {
                let (name, epoch) = (quote(&master.name), master.term.config_epoch);
                kind.line(format_args!("{name} {epoch}"));
            }
        });
        lines.kind("sentinel leader-epoch", |kind| {
            for master in self.masters.values() {
                let (name, epoch) = (quote(&master.name), master.term.leader_epoch);
                kind.line(format_args!("{name} {epoch}"));
            }
        });
        lines.kind("sentinel known-replica", |kind| {
            for master in self.masters.values() {
                for server in master.replicas.values() {
                    let at = server.address.written(by_name);
                    kind.line(format_args!("{} {at}", quote(&master.name)));
                }
            }
        });
        // The same by stock's older name: it is written by the other one.
        lines.kind("sentinel known-slave", |_| {});
        lines.kind("sentinel known-sentinel", |kind| {
            for master in self.masters.values() {
                for (id, witness) in &master.sentinels {
                    if let Some(peer) = self.peers.get(&witness.peer) {
                        let at = peer.address.written(by_name);
                        let name = quote(&master.name);
                        kind.line(format_args!("{name} {at} {}", quote(id)));
                    }
                }
            }
        });
    }

    pub(super) fn saved(&mut self, sequence: u64) {
        self.outbox.acknowledge(sequence);
        self.settle_saving(sequence, &Frame::ok());
        self.run_scripts();
        // A candidate's own vote may be on disk now, or the epoch of an order; and clients may be told of a new
        // master.
        let concerned = |master: &Master| master.succession.is_on() || master.listed.is_none();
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

/// A value, if there is one.
fn given(value: &str) -> Option<Cow<'_, str>> {
    (!value.is_empty()).then(|| quote(value))
}
