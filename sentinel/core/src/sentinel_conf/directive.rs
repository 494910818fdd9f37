//! Parses the directives that a sentinel shares with the data server, such as `port`, `bind` and `user`.
//!
//! Directives of Redis 7.0, Redis 8.0 and Valkey 8.1 that mean nothing to a sentinel are accepted and ignored, so that
//! existing files work. The exceptions are a few restrictions that Duke cannot enforce, which are errors.

use std::{collections::BTreeMap, fmt::Display, str::FromStr, time::Duration};

use super::rename::Renames;
use crate::{acl::User, output::LogLevel};

/// The default port, as in Redis Sentinel.
pub const PORT: u16 = 26379;

/// Directives that are accepted and ignored. An entry that ends in `-` is a prefix.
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

/// Restrictions that Duke does not support. Ignoring one would allow what the user meant to prevent. Each entry has the
/// directive, the only accepted value, and advice for the error message.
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

/// The maximum value of `timeout`, in seconds.
const IDLE_MAX: u32 = i32::MAX.unsigned_abs();
/// The highest file mode, with all permission bits set.
const MODE_MAX: u32 = 0o777;

/// Directives that Sentinel shares with the data server.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ServerConf {
    /// The port for plain connections, 0 for none.
    pub port: u16,
    /// The port for TLS connections, 0 for none.
    pub tls_port: u16,
    /// The addresses to listen on. Defaults to all.
    pub bind: Vec<String>,
    /// The working directory for relative paths and scripts.
    pub dir: Option<String>,
    /// The log file. Defaults to standard output.
    pub logfile: String,
    /// The log level.
    pub loglevel: LogLevel,
    /// The file for the process ID, if any.
    pub pidfile: Option<String>,
    /// Whether to run in the background, unless the process is supervised.
    pub daemonize: bool,
    /// `syslog-enabled`, which is not supported.
    pub wants_syslog: bool,
    /// The service manager to notify.
    pub supervised: Supervision,
    /// The renamed and disabled commands of this Duke.
    pub renames: Renames,
    /// The maximum number of clients.
    pub clients_max: usize,
    /// How long a client may be idle before it is disconnected. Defaults to no limit.
    pub idle_max: Option<Duration>,
    /// The Unix socket.
    pub local: LocalConf,
    /// Protected mode: without a password, only local clients are served.
    pub protected: bool,
    /// The password of the user `default`.
    pub requirepass: String,
    /// The arguments of every `user` line.
    pub users: Vec<Vec<String>>,
    /// The ACL file, an alternative to `user` lines.
    pub aclfile: Option<String>,
    /// The values of the TLS directives, by name, such as `tls-cert-file`.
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

/// The service manager that waits for this process to become ready.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Supervision {
    /// There is none.
    No,
    /// systemd, which is notified through its socket.
    Systemd,
    /// Upstart, which waits for the process to stop itself.
    Upstart,
    /// Whichever of the two is detected.
    Auto,
}

/// The settings of the Unix socket.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct LocalConf {
    /// Its path, or empty for no socket.
    pub path: String,
    /// Its file mode. Defaults to what the umask allows.
    pub permissions: Option<u32>,
    /// Its group, by name or number. Defaults to the process's group.
    pub group: Option<String>,
}

/// Applies one directive with its arguments.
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

/// Checks that `value` is between 0 and `most`, which the error displays as `shown`.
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
