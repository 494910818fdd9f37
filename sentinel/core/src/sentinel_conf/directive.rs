//! The directives Sentinel shares with the data server.
//!
//! Decides which of them mean something to a sentinel; all others that a server of Redis 7.0, 8.0 or
//! Valkey 8.1 knows are taken and left alone, so that any file stock starts with will do.

use std::{collections::BTreeMap, fmt::Display, str::FromStr, time::Duration};

use super::rename::Renames;
use crate::{acl::User, output::LogLevel};

/// Where clients connect unless told otherwise, as with Sentinel.
pub const PORT: u16 = 26379;

/// Names, or beginnings of names that end in `-`, which are accepted and mean nothing here.
const IGNORED: &[&str] = &[
    "acllog-max-len",
    "active-",
    "activedefrag",
    "activerehashing",
    "always-show-logo",
    "aof-",
    "aof_rewrite_cpulist",
    "append",
    "appenddirname",
    "appendfilename",
    "appendfsync",
    "appendonly",
    "auto-aof-",
    "availability-zone",
    "bgsave_cpulist",
    "bio_cpulist",
    "busy-reply-threshold",
    "client-",
    "close-on-replica-write",
    "cluster-",
    "commandlog-",
    "crash-",
    "databases",
    "dbfilename",
    "debug-context",
    "disable-thp",
    "dual-channel-replication-enabled",
    "dynamic-hz",
    "enable-",
    "events-per-io-thread",
    "extended-redis-compatibility",
    "hash-",
    "hide-user-data-from-log",
    "hll-",
    "hz",
    "ignore-warnings",
    "import-mode",
    "io-threads",
    "io-threads-do-reads",
    "jemalloc-bg-thread",
    "latency-",
    "lazyfree-",
    "lfu-",
    "list-",
    "locale-collate",
    "log-format",
    "log-timestamp-format",
    "lookahead",
    "lua-",
    "masterauth",
    "masteruser",
    "max-new-connections-per-cycle",
    "max-new-tls-connections-per-cycle",
    "maxmemory",
    "maxmemory-",
    "min-",
    "mptcp",
    "no-appendfsync-on-rewrite",
    "notify-keyspace-events",
    "oom-",
    "prefetch-batch-max-size",
    "primaryauth",
    "primaryuser",
    "proc-title-template",
    "propagation-error-behavior",
    "proto-max-bulk-len",
    "rdb-",
    "rdbchecksum",
    "rdbcompression",
    "repl-",
    "replica-",
    "replicaof",
    "req-res-logfile",
    "sanitize-dump-payload",
    "save",
    "server-",
    "server_cpulist",
    "set-",
    "shutdown-",
    "slave-",
    "slaveof",
    "slowlog-",
    "stop-writes-on-bgsave-error",
    "stream-",
    "syslog-",
    "tcp-",
    "tracking-",
    "zset-",
];

/// What Duke has no means for, but may not ignore either: it would do what somebody wanted to prevent. With the value
/// that asks for nothing, and what to do instead.
const RESTRICTING: &[(&str, &str, &str)] = &[
    (
        "acl-pubsub-default",
        "resetchannels",
        "name the channels in each user's rules",
    ),
    (
        "bind-source-addr",
        "",
        "let the host's routes choose the address",
    ),
    (
        "socket-mark-id",
        "0",
        "let the host's firewall mark packets",
    ),
];

/// The longest time clients may be allowed to say nothing, in seconds.
const IDLE_MAX: u32 = i32::MAX.unsigned_abs();
/// Every permission there is, as chmod(2) says it.
const MODE_MAX: u32 = 0o777;

/// Directives that Sentinel shares with the data server.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ServerConf {
    /// The port for plain connections, 0 for none.
    pub port: u16,
    /// The port for TLS connections, 0 for none.
    pub tls_port: u16,
    /// Addresses to listen on; all unless given.
    pub bind: Vec<String>,
    /// The folder relative paths and scripts start from.
    pub dir: Option<String>,
    /// The log; standard output unless given.
    pub logfile: String,
    /// What is logged.
    pub loglevel: LogLevel,
    /// Where the process's number is written, if anywhere.
    pub pidfile: Option<String>,
    /// It goes to the background, unless somebody looks after it.
    pub daemonize: bool,
    /// `syslog-enabled`, which is not obeyed.
    pub wants_syslog: bool,
    /// Who may look after it.
    pub supervised: Supervision,
    /// What its own commands are called.
    pub renames: Renames,
    /// Clients served at a time.
    pub clients_max: usize,
    /// How long a client may say nothing before its connection is closed; for ever unless given.
    pub idle_max: Option<Duration>,
    /// A socket in the file system besides the ports.
    pub local: LocalConf,
    /// Without a password only clients of this host are served.
    pub protected: bool,
    /// The password of the user `default`.
    pub requirepass: String,
    /// The rules of every `user` line, after that word.
    pub users: Vec<Vec<String>>,
    /// The file of users, instead of `user` lines.
    pub aclfile: Option<String>,
    /// TLS: paths and switches by directive, as they stand (`tls-cert-file`, …).
    pub tls: BTreeMap<String, String>,
}

impl Default for ServerConf {
    fn default() -> Self {
        Self {
            port: PORT,
            tls_port: 0,
            bind: Vec::new(),
            dir: None,
            logfile: String::new(),
            loglevel: LogLevel::Notice,
            pidfile: None,
            daemonize: false,
            wants_syslog: false,
            supervised: Supervision::No,
            renames: Renames::default(),
            clients_max: 10_000,
            idle_max: None,
            local: LocalConf::default(),
            protected: false,
            requirepass: String::new(),
            users: Vec::new(),
            aclfile: None,
            tls: BTreeMap::new(),
        }
    }
}

/// Who started this process and waits until it is ready.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Supervision {
    /// Nobody.
    No,
    /// systemd, by its socket for notifications.
    Systemd,
    /// Upstart, by waiting until the process stops itself.
    Upstart,
    /// Whichever of them is there.
    Auto,
}

/// A socket in the file system.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct LocalConf {
    /// Where it is; empty for none.
    pub path: String,
    /// Who may use it, as chmod(2) says it; as the process's mask has it unless given.
    pub permissions: Option<u32>,
    /// The group it belongs to, by name or number; the process's unless given.
    pub group: Option<String>,
}

/// Obeys one directive with its arguments.
pub(super) fn obey(server: &mut ServerConf, words: &[String]) -> Result<(), String> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let [name, arguments @ ..] = words.as_slice() else {
        return Ok(());
    };
    let name = name.to_ascii_lowercase();
    match (name.as_str(), arguments) {
        ("port", [value]) => server.port = number(value)?,
        ("tls-port", [value]) => server.tls_port = number(value)?,
        ("bind", addresses) => {
            server.bind = addresses
                .iter()
                .filter(|word| !word.is_empty())
                .map(|word| (*word).to_owned())
                .collect();
        }
        ("dir", [path]) => server.dir = Some((*path).to_owned()),
        ("logfile", [path]) => (*path).clone_into(&mut server.logfile),
        ("loglevel", [word]) => {
            server.loglevel = LogLevel::read(word).ok_or_else(|| {
                "argument(s) must be one of the following: debug, verbose, notice, warning, nothing"
                    .to_owned()
            })?;
        }
        ("pidfile", [path]) => {
            server.pidfile = Some((*path).to_owned()).filter(|path| !path.is_empty());
        }
        ("daemonize", [word]) => server.daemonize = switch(word)?,
        ("syslog-enabled", [word]) => server.wants_syslog = switch(word)?,
        ("supervised", [word]) => server.supervised = supervision(word)?,
        ("rename-command", [command, name]) => server.renames.rename(command, name)?,
        ("maxclients", [value]) => server.clients_max = number(value)?,
        ("timeout", [value]) => {
            let seconds = within(number(value)?, IDLE_MAX, &IDLE_MAX)?;
            server.idle_max = (seconds > 0).then(|| Duration::from_secs(seconds.into()));
        }
        ("unixsocket", [path]) => (*path).clone_into(&mut server.local.path),
        ("unixsocketperm", [value]) => {
            let mode = i64::from_str_radix(value, 8)
                .map_err(|_| "argument couldn't be parsed as an octal number".to_owned())?;
            let mode = within(mode, MODE_MAX, &format_args!("{MODE_MAX:o}"))?;
            server.local.permissions = (mode > 0).then_some(mode);
        }
        ("unixsocketgroup", [group]) => {
            server.local.group = Some((*group).to_owned()).filter(|group| !group.is_empty());
        }
        ("protected-mode", [word]) => server.protected = switch(word)?,
        ("requirepass", [word]) => (*word).clone_into(&mut server.requirepass),
        ("aclfile", [path]) => {
            server.aclfile = Some((*path).to_owned()).filter(|path| !path.is_empty());
        }
        ("user", [_, ..]) => {
            let rules: Vec<String> = arguments.iter().map(|word| (*word).to_owned()).collect();
            if let Err(fault) = User::read(&rules) {
                return Err(format!("Error in user declaration: {fault}"));
            }
            server.users.push(rules);
        }
        (name, [value]) if RESTRICTING.iter().any(|(known, ..)| *known == name) => {
            refuse_restriction(name, value)?;
        }
        (tls, [value]) if tls.starts_with("tls-") => {
            super::tls::obey(&mut server.tls, tls, value)?;
        }
        (other, [_, ..]) if is_ignored(other) => {}
        _ => return Err("Bad directive or wrong number of arguments".to_owned()),
    }
    Ok(())
}

fn refuse_restriction(name: &str, value: &str) -> Result<(), String> {
    let asks = |(known, nothing, _): &&(&str, &str, &str)| {
        *known == name && !value.eq_ignore_ascii_case(nothing)
    };
    match RESTRICTING.iter().find(asks) {
        Some((.., instead)) => Err(format!(
            "Duke does not support this directive: remove it, and {instead}"
        )),
        None => Ok(()),
    }
}

fn is_ignored(name: &str) -> bool {
    IGNORED
        .iter()
        .any(|known| name == *known || (known.ends_with('-') && name.starts_with(known)))
}

fn switch(word: &str) -> Result<bool, String> {
    match word.to_ascii_lowercase().as_str() {
        "yes" => Ok(true),
        "no" => Ok(false),
        _ => Err("argument must be 'yes' or 'no'".to_owned()),
    }
}

fn supervision(word: &str) -> Result<Supervision, String> {
    match word.to_ascii_lowercase().as_str() {
        "no" => Ok(Supervision::No),
        "systemd" => Ok(Supervision::Systemd),
        "upstart" => Ok(Supervision::Upstart),
        "auto" => Ok(Supervision::Auto),
        _ => Err("argument(s) must be one of the following: upstart, systemd, auto, no".to_owned()),
    }
}

/// The value, if it is not beyond `most`, which is told as `shown`.
fn within(value: i64, most: u32, shown: &dyn Display) -> Result<u32, String> {
    u32::try_from(value)
        .ok()
        .filter(|value| *value <= most)
        .ok_or_else(|| format!("argument must be between 0 and {shown} inclusive"))
}

fn number<T: FromStr>(word: &str) -> Result<T, String> {
    word.parse()
        .map_err(|_| "argument couldn't be parsed into an integer".to_owned())
}
