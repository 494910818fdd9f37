//! The configuration file of managed mode: the directives of `sentinel.conf` that apply to it, and Duke's own, which
//! start with `duke`.
//!
//! This module converts between text and [`Settings`], and performs no I/O. An unknown or invalid directive is an
//! error. The operator formats the file itself, and its tests check that [`parse`] accepts the result.

use std::{
    net::{IpAddr, Ipv4Addr},
    path::PathBuf,
    time::Duration,
};

use thiserror::Error;

pub use crate::group::gate::{CLIENT_PORTS, CONFIRMATIONS};
pub use crate::group::hostnames::{HOSTNAMES, Hostnames};
pub use crate::sentinel_conf::directive::PORT;
use crate::time::millis;

/// The port of a data server's agent.
pub const AGENT_PORT: u16 = 26381;
/// The option of `SENTINEL SET` for [`MasterSettings::witnesses`], and the field in the reply to `DUKE STATUS`.
pub const WITNESSES: &str = "witnesses";

/// The most aliases of a master. Every event is published once per name.
const ALIASES_MAX: usize = 16;
/// The longest alias, in bytes.
const ALIAS_BYTES_MAX: usize = 64;

/// A parsed configuration.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Settings {
    /// The master's name, `duke group NAME`.
    pub group: String,
    /// Additional names of the master in commands and events, `duke alias NAME`.
    pub aliases: Vec<String>,
    /// Whether a failed master is replaced without a request, `duke automatic-failover yes|no`.
    pub automatic_failover: bool,
    /// Whether the servers are one shard of a cluster, `duke cluster yes|no`.
    pub cluster: bool,
    /// The port for clients, the operator and other Dukes.
    pub port: u16,
    /// The addresses to listen on. Defaults to all IPv4 addresses.
    pub bind: Vec<IpAddr>,
    /// The path of the state file.
    pub state: PathBuf,
    /// The directory with each user's password file.
    pub users: PathBuf,
    /// The HTTP port for `/ready`, which succeeds once this Duke has its election state.
    pub ready_port: Option<u16>,
    /// The HTTP port for `/metrics`.
    pub metrics_port: Option<u16>,
    /// A discovery-only port that returns external addresses, `duke external-port PORT`.
    pub external_port: Option<u16>,
    /// The most simultaneous clients, `maxclients`.
    pub clients_max: usize,
    /// The value of `sentinel announce-ip`. Managed mode accepts it, but announces the address in the roster.
    pub announce_ip: Option<IpAddr>,
    /// The TLS configuration, if any.
    pub tls: Option<TlsSettings>,
    /// Settings of the monitored master.
    pub master: MasterSettings,
}

/// The TLS configuration, `duke tls FILE PORT`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TlsSettings {
    /// A file of `tls-*` directives as in `sentinel.conf`. TLS is off if it does not exist when Duke starts.
    pub file: PathBuf,
    /// The TLS port of the data servers, which is the same on all of them. A server is still identified by its
    /// plaintext port.
    pub node_port: u16,
}

/// The stages in which a running group moves to TLS.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub enum Encryption {
    /// Clients may use TLS. Dukes and data servers connect to each other in plaintext, because some may not support it
    /// yet.
    #[default]
    Offered,
    /// Dukes and data servers also use TLS between themselves.
    Links,
    /// Duke also rejects plaintext clients, including other Dukes and agents.
    Required,
}

impl Encryption {
    /// The name of the option that `SENTINEL SET` takes.
    pub const OPTION: &str = "encryption";
    const ALL: [Self; 3] = [Self::Offered, Self::Links, Self::Required];

    /// The option's value.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Offered => "offered",
            Self::Links => "links",
            Self::Required => "required",
        }
    }

    /// Reads the option's value.
    #[must_use]
    pub fn read(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.as_str() == word)
    }
}

/// What happens to writes on a master that is partitioned, and so may have been replaced. The master's agent reads this
/// setting from the Dukes and enforces it.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum Durability {
    /// The master continues to accept writes.
    #[default]
    Async,
    /// The master's writes are paused shortly after the partition starts. A failover also does not promote a replica
    /// that is far behind while a better one is unreachable.
    Bounded,
}

impl Durability {
    /// The name of the option that `SENTINEL SET` takes, and of the field in the reply to `SENTINEL MASTER`.
    pub const OPTION: &str = "durability";
    const ALL: [Self; 2] = [Self::Async, Self::Bounded];

    /// The option's value.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Async => "async",
            Self::Bounded => "bounded",
        }
    }
}

/// What `SENTINEL SET` can change on a running Duke.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct MasterSettings {
    /// How long a server or Duke may be silent before it is marked as down. A master that has consistently answered
    /// quickly is marked sooner, by up to a quarter or 300 ms, whichever is more.
    pub down_after: Duration,
    /// Bounds several waits: for a busy master, for an unreachable server that may have more data, and for a replica to
    /// catch up or sync.
    pub failover_timeout: Duration,
    /// How many replicas may be repointed and sync at the same time.
    pub parallel_syncs: u32,
    /// The TLS stage. Ignored without a TLS configuration.
    pub encryption: Encryption,
    /// What a partitioned master does with writes.
    pub durability: Durability,
    /// How many servers a failover must consult so that it loses no write that a majority of them confirmed (`WAIT`).
    /// For `n` servers this is `n - n / 2`, with integer division. 0 disables the check.
    pub witnesses: u32,
}

impl Default for MasterSettings {
    fn default() -> Self {
        Self {
            down_after: Duration::from_secs(1),
            failover_timeout: Duration::from_secs(10),
            parallel_syncs: 1,
            encryption: Encryption::default(),
            durability: Durability::default(),
            witnesses: 0,
        }
    }
}

/// An invalid configuration.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
pub enum SettingsError {
    /// One line is invalid.
    #[error("line {line}: '{text}': {reason}")]
    Line {
        /// Its number, from 1.
        line: usize,
        /// The line.
        text: String,
        /// What is wrong, and how to fix it.
        reason: String,
    },
    /// A required directive is missing.
    #[error("the configuration has no '{directive}': add the line '{example}'")]
    Missing {
        /// The directive.
        directive: &'static str,
        /// An example of a valid line.
        example: &'static str,
    },
}

/// Parses a configuration. If a directive is repeated, the last one applies, except that aliases accumulate.
///
/// # Errors
/// An invalid line, or a missing directive.
pub fn parse(text: &str) -> Result<Settings, SettingsError> {
    let mut group = None;
    let mut settings = Settings {
        group: String::new(),
        aliases: Vec::new(),
        automatic_failover: true,
        cluster: false,
        port: PORT,
        bind: Vec::new(),
        state: PathBuf::new(),
        users: PathBuf::new(),
        ready_port: None,
        metrics_port: None,
        external_port: None,
        clients_max: 10_000,
        announce_ip: None,
        tls: None,
        master: MasterSettings::default(),
    };
    let mut names = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let words: Vec<&str> = line.split_whitespace().collect();
        let number = index.saturating_add(1);
        let wrong = |reason: String| SettingsError::Line {
            line: number,
            text: line.to_owned(),
            reason,
        };
        match read_line(&words, &mut settings).map_err(wrong)? {
            Line::Done => {}
            Line::Group(name) => group = Some(name),
            Line::Named(name) => names.push((number, line.to_owned(), name)),
        }
    }
    settings.group = group.ok_or(SettingsError::Missing {
        directive: "duke group",
        example: "duke group mymaster",
    })?;
    settings.aliases.retain(|alias| *alias != settings.group);
    if settings.state.as_os_str().is_empty() {
        return Err(SettingsError::Missing {
            directive: "duke state",
            example: "duke state /data/duke.state",
        });
    }
    if settings.bind.is_empty() {
        settings.bind.push(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
    }
    for (line, text, name) in names {
        if name != settings.group {
            let reason = format!(
                "No such master with specified name: expected '{}'",
                settings.group
            );
            return Err(SettingsError::Line { line, text, reason });
        }
    }
    Ok(settings)
}

fn yes_or_no(word: &str) -> Result<bool, String> {
    match word {
        "yes" => Ok(true),
        "no" => Ok(false),
        _ => Err("argument must be 'yes' or 'no'".to_owned()),
    }
}

enum Line {
    Done,
    Group(String),
    /// A directive about the master of this name.
    Named(String),
}

fn read_line(words: &[&str], settings: &mut Settings) -> Result<Line, String> {
    let lower: Vec<String> = words.iter().map(|word| word.to_ascii_lowercase()).collect();
    let heads: Vec<&str> = lower.iter().map(String::as_str).collect();
    match (heads.as_slice(), words) {
        (["port", _], [_, value]) => settings.port = number(value)?,
        (["bind", ..], [_, addresses @ ..]) => {
            settings.bind = addresses
                .iter()
                .map(|word| address(word))
                .collect::<Result<_, _>>()?;
        }
        (["maxclients", _], [_, value]) => settings.clients_max = number(value)?,
        // Ignored: managed mode needs no working directory, because its configuration uses absolute paths.
        (["dir", _], _) => {}
        (["duke", "group", _], [_, _, name]) => return Ok(Line::Group((*name).to_owned())),
        (["duke", "alias", _], [_, _, name]) => add_alias(&mut settings.aliases, name)?,
        (["duke", "automatic-failover", value], _) => {
            settings.automatic_failover = yes_or_no(value)?;
        }
        (["duke", "cluster", value], _) => settings.cluster = yes_or_no(value)?,
        (["duke", "state", _], [_, _, path]) => settings.state = PathBuf::from(path),
        (["duke", "users", _], [_, _, path]) => settings.users = PathBuf::from(path),
        (["duke", "ready-port", _], [_, _, value]) => settings.ready_port = Some(number(value)?),
        (["duke", "metrics-port", _], [_, _, value]) => {
            settings.metrics_port = Some(number(value)?);
        }
        (["duke", "external-port", _], [_, _, value]) => {
            settings.external_port = Some(number(value)?);
        }
        (["duke", "tls", _, _], [_, _, path, port]) => {
            settings.tls = Some(TlsSettings {
                file: PathBuf::from(path),
                node_port: number(port)?,
            });
        }
        (["sentinel", "announce-ip", _], [_, _, value]) => {
            settings.announce_ip = Some(address(value)?);
        }
        (["sentinel", option, _, _], [_, _, name, value]) => {
            set(&mut settings.master, option, value)?;
            return Ok(Line::Named((*name).to_owned()));
        }
        _ => return Err("Bad directive or wrong number of arguments".to_owned()),
    }
    Ok(Line::Done)
}

fn add_alias(aliases: &mut Vec<String>, name: &str) -> Result<(), String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if name.len() > ALIAS_BYTES_MAX || !name.bytes().all(is_allowed) {
        return Err(format!(
            "an alias must be at most {ALIAS_BYTES_MAX} letters, digits, '.', '_' or '-'"
        ));
    }
    if aliases.iter().all(|alias| alias != name) {
        aliases.push(name.to_owned());
    }
    if aliases.len() > ALIASES_MAX {
        return Err(format!("a master can have at most {ALIASES_MAX} aliases"));
    }
    Ok(())
}

/// Changes one setting of the master, by its name in `SENTINEL SET`.
///
/// # Errors
/// A message if the option is unknown or its value is invalid.
pub fn set(settings: &mut MasterSettings, option: &str, value: &str) -> Result<(), String> {
    let positive = || match value.parse::<u32>() {
        Ok(number) if number > 0 => Ok(number),
        Ok(_) | Err(_) => Err(format!("'{value}' is not a positive number")),
    };
    match option {
        "down-after-milliseconds" => {
            settings.down_after = Duration::from_millis(u64::from(positive()?));
        }
        "failover-timeout" => {
            settings.failover_timeout = Duration::from_millis(u64::from(positive()?));
        }
        "parallel-syncs" => settings.parallel_syncs = positive()?,
        Encryption::OPTION => {
            settings.encryption = Encryption::read(value)
                .ok_or_else(|| format!("'{value}' is not one of offered, links, required"))?;
        }
        Durability::OPTION => {
            let mut all = Durability::ALL.into_iter();
            let known = all.find(|one| one.as_str() == value);
            settings.durability =
                known.ok_or_else(|| format!("'{value}' is not one of async, bounded"))?;
        }
        WITNESSES => settings.witnesses = number(value)?,
        _ => return Err("Unrecognized sentinel configuration statement".to_owned()),
    }
    Ok(())
}

fn number<T: std::str::FromStr>(word: &str) -> Result<T, String> {
    word.parse()
        .map_err(|_| format!("'{word}' is not a number in the allowed range"))
}

fn address(word: &str) -> Result<IpAddr, String> {
    if word == "*" {
        return Ok(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
    }
    word.parse()
        .map_err(|_| format!("'{word}' is not an IP address; host names are not supported here"))
}

impl Settings {
    /// The master's name, then its aliases.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.group).chain(&self.aliases)
    }

    /// The text that [`parse`] reads back.
    #[must_use]
    pub fn print(&self) -> String {
        let mut lines = vec![format!("port {}", self.port)];
        if !self.bind.is_empty() {
            let bind: Vec<String> = self.bind.iter().map(ToString::to_string).collect();
            lines.push(format!("bind {}", bind.join(" ")));
        }
        lines.push(format!("maxclients {}", self.clients_max));
        lines.push(format!("duke group {}", self.group));
        lines.extend(self.aliases.iter().map(|name| format!("duke alias {name}")));
        if !self.automatic_failover {
            lines.push("duke automatic-failover no".to_owned());
        }
        if self.cluster {
            lines.push("duke cluster yes".to_owned());
        }
        lines.push(format!("duke state {}", self.state.display()));
        if !self.users.as_os_str().is_empty() {
            lines.push(format!("duke users {}", self.users.display()));
        }
        let (ready, metrics) = (self.ready_port, self.metrics_port);
        lines.extend(ready.map(|port| format!("duke ready-port {port}")));
        lines.extend(metrics.map(|port| format!("duke metrics-port {port}")));
        let external = self.external_port;
        lines.extend(external.map(|port| format!("duke external-port {port}")));
        lines.extend(
            self.announce_ip
                .map(|ip| format!("sentinel announce-ip {ip}")),
        );
        if let Some(TlsSettings { file, node_port }) = &self.tls {
            lines.push(format!("duke tls {} {node_port}", file.display()));
        }
        let master = self.master.words();
        lines.extend(
            master.map(|(option, value)| format!("sentinel {option} {} {value}", self.group)),
        );
        lines.push(String::new());
        lines.join("\n")
    }
}

impl MasterSettings {
    /// The timeouts and `parallel-syncs`, as options and values of `SENTINEL SET`.
    #[must_use]
    pub fn pairs(&self) -> [(&'static str, u64); 3] {
        [
            ("down-after-milliseconds", millis(self.down_after)),
            ("failover-timeout", millis(self.failover_timeout)),
            ("parallel-syncs", u64::from(self.parallel_syncs)),
        ]
    }

    /// [`MasterSettings::pairs`] as text, followed by the other settings that differ from their defaults.
    pub(crate) fn words(&self) -> impl Iterator<Item = (&'static str, String)> + use<> {
        let numbers = self
            .pairs()
            .map(|(option, value)| (option, value.to_string()));
        let encryption = Some(self.encryption).filter(|one| *one != Encryption::default());
        let encryption = encryption.map(|one| (Encryption::OPTION, one.as_str().to_owned()));
        let durability = Some(self.durability).filter(|one| *one != Durability::default());
        let durability = durability.map(|one| (Durability::OPTION, one.as_str().to_owned()));
        let witnesses = Some(self.witnesses).filter(|count| *count > 0);
        let witnesses = witnesses.map(|count| (WITNESSES, count.to_string()));
        let numbers = numbers.into_iter().chain(encryption);
        numbers.chain(durability).chain(witnesses)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn any_settings() -> impl Strategy<Value = Settings> {
        let address = any::<u128>().prop_map(|bits| IpAddr::V6(bits.into()));
        let address = prop_oneof![address, any::<u32>().prop_map(|b| Ipv4Addr::from(b).into())];
        let numbers = (1..=u32::MAX, 1..=u32::MAX, 1..=u32::MAX, any::<u32>());
        let words = (0..3_usize, 0..2_usize);
        let master =
            (numbers, words).prop_map(|((down, time, syncs, witnesses), words)| MasterSettings {
                down_after: Duration::from_millis(u64::from(down)),
                failover_timeout: Duration::from_millis(u64::from(time)),
                parallel_syncs: syncs,
                encryption: Encryption::ALL[words.0],
                durability: Durability::ALL[words.1],
                witnesses,
            });
        let path = "(/[a-z.-]{1,8}){1,3}";
        let port = || proptest::option::of(any::<u16>());
        let ports = (any::<u16>(), port(), port(), port());
        let bind = proptest::collection::vec(address.clone(), 1..3);
        let announce = proptest::option::of(address);
        let tls = proptest::option::of((path, any::<u16>()));
        let paths = (path, path, tls);
        (
            "[a-z0-9._-]{1,12}",
            ports,
            bind,
            paths,
            any::<u16>(),
            announce,
            master,
        )
            .prop_map(
                |(group, ports, bind, paths, clients_max, announce_ip, master)| Settings {
                    aliases: vec![format!("{group}-alias")],
                    automatic_failover: clients_max % 2 == 0,
                    cluster: clients_max % 3 == 0,
                    group,
                    port: ports.0,
                    bind,
                    state: paths.0.into(),
                    users: paths.1.into(),
                    ready_port: ports.1,
                    metrics_port: ports.2,
                    external_port: ports.3,
                    clients_max: clients_max.into(),
                    announce_ip,
                    tls: paths.2.map(|(file, node_port)| TlsSettings {
                        file: file.into(),
                        node_port,
                    }),
                    master,
                },
            )
    }

    proptest! {
        #[test]
        fn any_configuration_survives_its_text(settings in any_settings()) {
            prop_assert_eq!(parse(&settings.print()), Ok(settings));
        }

        #[test]
        fn no_text_makes_the_parser_panic(text in "(port|bind|duke|sentinel|[ a-z0-9\\n\"-]){0,40}") {
            let _read = parse(&text);
        }
    }

    #[test]
    fn what_is_printed_is_read_back() {
        let text = "port 7\nbind 127.0.0.1 ::1\nduke group lake\nduke state /s/x\nduke users /u\n\
                    duke ready-port 8\nduke metrics-port 9\nsentinel announce-ip 10.1.2.3\n\
                    sentinel down-after-milliseconds lake 250\n";
        let settings = parse(text).unwrap();
        assert_eq!(settings.master.down_after, Duration::from_millis(250));
        assert_eq!(parse(&settings.print()), Ok(settings));
    }

    #[test]
    fn aliases_are_unique_and_bounded() {
        let with = |lines: &str| parse(&format!("duke group a\nduke state /x\n{lines}"));
        let settings = with("duke alias B\nduke alias a\nduke alias B").unwrap();
        assert_eq!(settings.names().collect::<Vec<_>>(), ["a", "B"]);
        let many: Vec<String> = (0..=ALIASES_MAX)
            .map(|n| format!("duke alias {n}"))
            .collect();
        for (lines, reason) in [
            (many.join("\n").as_str(), "at most 16 aliases"),
            ("duke alias a,b", "letters, digits"),
            ("duke automatic-failover off", "'yes' or 'no'"),
            ("duke cluster on", "'yes' or 'no'"),
        ] {
            let error = with(lines).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }

    #[test]
    fn a_wrong_line_is_named_with_its_number() {
        let error =
            parse("duke group a\nduke state /x\nsentinel parallel-syncs a none").unwrap_err();
        assert_eq!(
            error.to_string(),
            "line 3: 'sentinel parallel-syncs a none': 'none' is not a positive number"
        );
        let error = parse("port 1\n").unwrap_err();
        assert!(
            error
                .to_string()
                .contains("add the line 'duke group mymaster'")
        );
        let error =
            parse("duke group a\nduke state /x\nsentinel failover-timeout b 3").unwrap_err();
        assert!(error.to_string().contains("No such master"), "{error}");
    }
}
