//! INFO, as far as Dukes read it.

use std::fmt::{self, Display, Write as _};

use duke_resp::Bytes;

use super::{Backlog, Link, Persistence, Role, Server};
use crate::{
    history::{Branch, History},
    options::Group,
    queue::{Micros, SECOND},
};

impl Server {
    /// The name of its present process, or of its last one.
    pub(crate) fn run_id(&self) -> String {
        digits((self.host as u64) << 32 | u64::from(self.life)).to_string()
    }

    /// What INFO says now.
    pub(super) fn info(&mut self, now: Micros, history: &History) -> Bytes {
        let text = if let Some(known) = &self.info {
            known.clone()
        } else {
            let text = Bytes::from(self.print(now, history));
            // How long a connection has been down changes by itself.
            let lasts = self.role == Role::Master || self.in_touch().is_some();
            if lasts && self.standalone.group == Group::Managed {
                self.info = Some(text.clone());
            }
            text
        };
        // So does how long nothing has been heard on one that stands.
        let silent = seconds_between(self.heard, now);
        if self.in_touch().is_none() || silent == 0 {
            return text;
        }
        let line = format!("master_last_io_seconds_ago:{silent}\r\n");
        Bytes::from([&text[..], line.as_bytes()].concat())
    }

    fn print(&self, now: Micros, history: &History) -> String {
        let mut text = String::with_capacity(512);
        // Writing to a String cannot fail.
        let _ok = write!(
            text,
            "# Server\r\nrun_id:{}\r\n# Persistence\r\nloading:{}\r\naof_enabled:{}\r\n# Replication\r\n",
            self.run_id(),
            u8::from(self.loading),
            u8::from(self.persistence == Persistence::Log && !self.loading)
        );
        if self.saving_until.is_some() {
            text.push_str("rdb_bgsave_in_progress:1\r\n");
        }
        if let bytes @ 1.. = self.maxmemory {
            let _ok = write!(text, "used_memory_rss:{bytes}\r\nmaxmemory:{bytes}\r\n");
        }
        // How many there are Dukes do not mind, and a server that still loads does not tell.
        if !self.loading && history.has_writes(self.place) {
            let _ok = write!(text, "# Keyspace\r\ndb0:keys=1,expires=0\r\n");
        }
        let offset = if self.loading || self.is_placeless {
            1
        } else {
            self.offset()
        };
        let Role::Replica { master, link } = self.reported_role() else {
            let _ok = write!(text, "role:master\r\n");
            self.print_replicas(&mut text);
            self.print_history(&mut text);
            return text;
        };
        let up = matches!(link, Link::Up(_));
        let _ok = write!(
            text,
            "role:slave\r\nmaster_host:{}\r\nmaster_port:{}\r\nmaster_link_status:{}\r\n\
             slave_repl_offset:{offset}\r\nmaster_sync_in_progress:{}\r\nslave_priority:{}\r\n",
            master.ip(),
            master.port(),
            if up { "up" } else { "down" },
            u8::from(matches!(link, Link::Copying(_))),
            self.priority,
        );
        if !up {
            let seconds = seconds_between(self.apart_since, now);
            let _ok = if self.has_parted {
                write!(text, "master_link_down_since_seconds:{seconds}\r\n")
            } else {
                write!(text, "master_link_down_since_seconds:-1\r\n")
            };
        }
        self.print_history(&mut text);
        text
    }

    /// What a master's INFO says of its replicas.
    fn print_replicas(&self, text: &mut String) {
        for (number, follower) in self.followers.iter().enumerate() {
            let state = if follower.online {
                "online"
            } else {
                "wait_bgsave"
            };
            // Writing to a String cannot fail.
            let _ok = write!(
                text,
                "slave{number}:ip={},port={},state={state},offset={},lag=0\r\n",
                follower.address.ip(),
                follower.address.port(),
                follower.has.map_or(0, |has| has.offset),
            );
        }
    }

    fn print_history(&self, text: &mut String) {
        if self.hold.known {
            text.push_str("master_failover_state:no-failover\r\n");
        }
        if self.loading {
            // As Redis 7.0: a history of its own, until it has read which one its data belongs to.
            let (own, none) = (self.run_id(), digits(0));
            let _ok = write!(
                text,
                "master_replid:{own}\r\nmaster_replid2:{none}\r\nsecond_repl_offset:-1\r\nmaster_repl_offset:0\r\n"
            );
            return;
        }
        text.push_str(match self.backlog {
            Backlog::None(_) => "repl_backlog_active:0\r\n",
            Backlog::From(_) => "repl_backlog_active:1\r\n",
        });
        let before = self.joined.map_or(self.before, |_| Some(self.place));
        let left = before.map_or(-1, |before| {
            i64::try_from(before.offset).map_or(i64::MAX, |end| end.saturating_add(1))
        });
        let before = digits(before.map_or(0, |before| id(before.branch)));
        let _ok = write!(
            text,
            "master_replid:{}\r\nmaster_replid2:{before}\r\nsecond_repl_offset:{left}\r\nmaster_repl_offset:{}\r\n",
            digits(id(self.joined.unwrap_or(self.place.branch))),
            self.offset(),
        );
    }
}

/// A span as a server tells it, whose clock counts whole seconds: a millisecond may be one.
fn seconds_between(then: Micros, now: Micros) -> Micros {
    (now / SECOND).saturating_sub(then / SECOND)
}

/// A branch's name as a replication id, never all zeros.
fn id(branch: Branch) -> u64 {
    u64::from(branch) + 1
}

/// A number as forty hexadecimal digits. Padding by the formatter, one zero at a time, would take longer than all
/// the rest of INFO.
fn digits(number: u64) -> impl Display {
    const ZEROS: &str = "000000000000000000000000000000000000000";
    let zeros = &ZEROS[number.checked_ilog(16).unwrap_or(0) as usize..];
    fmt::from_fn(move |formatter| write!(formatter, "{zeros}{number:x}"))
}
