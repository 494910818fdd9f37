//! Parses the directives that begin with `sentinel`, which configure this Duke and each monitored master.
//!
//! They also hold the state that standalone mode persists: epochs, replicas and other sentinels. Defaults and error
//! texts follow Redis Sentinel.

use std::{
    collections::{BTreeMap, BTreeSet},
    str::FromStr,
    time::Duration,
};

/// Directives about this Duke.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SentinelConf {
    /// Forty hexadecimal digits; empty before the first start.
    pub id: String,
    /// The highest known epoch.
    pub current_epoch: u64,
    /// The address to announce in place of the connection's local address.
    pub announce_ip: String,
    /// The port to announce, or 0 for the listening port.
    pub announce_port: u16,
    /// Whether hostnames are accepted in place of IP addresses.
    pub resolve_hostnames: bool,
    /// Whether hostnames are announced in place of IP addresses.
    pub announce_hostnames: bool,
    /// `SENTINEL SET` may not change scripts.
    pub deny_scripts_reconfig: bool,
    /// The user for logging in to other sentinels.
    pub sentinel_user: String,
    /// The password for logging in to other sentinels.
    pub sentinel_pass: String,
}

impl Default for SentinelConf {
    fn default() -> Self {
        Self {
            id: String::new(),
            current_epoch: 0,
            announce_ip: String::new(),
            announce_port: 0,
            resolve_hostnames: false,
            announce_hostnames: false,
            deny_scripts_reconfig: true,
            sentinel_user: String::new(),
            sentinel_pass: String::new(),
        }
    }
}

/// An instance's address as it was configured or announced.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Place {
    /// An IP address or a hostname.
    pub host: String,
    /// The port, or 0 if the address is not valid.
    pub port: u16,
}

/// One monitored master.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MasterConf {
    /// The master's address.
    pub place: Place,
    /// How many sentinels must agree that it is down.
    pub quorum: u32,
    /// How long it may be unresponsive before it counts as down.
    pub down_after: Duration,
    /// The longest a failover may take.
    pub failover_timeout: Duration,
    /// Replicas re-pointed at a time.
    pub parallel_syncs: u32,
    /// How long a restarted master may load before it counts as down. Zero means no limit.
    pub reboot_down_after: Duration,
    /// The user for logging in to the master and its replicas.
    pub auth_user: String,
    /// The password for logging in to the master and its replicas.
    pub auth_pass: String,
    /// The script to run for every warning event.
    pub notification_script: String,
    /// The script to run when the master changes.
    pub reconfig_script: String,
    /// The commands that are renamed on the servers, from the upper-case name to the new one.
    pub renames: BTreeMap<String, String>,
    /// The epoch in which this server became the master.
    pub config_epoch: u64,
    /// The epoch of the last vote.
    pub leader_epoch: u64,
    /// Its replicas.
    pub replicas: BTreeSet<Place>,
    /// The other sentinels, by id.
    pub sentinels: BTreeMap<String, Place>,
}

impl MasterConf {
    /// A master with Sentinel's defaults.
    #[must_use]
    pub const fn new(place: Place, quorum: u32) -> Self {
        Self {
            place,
            quorum,
            down_after: Duration::from_secs(30),
            failover_timeout: Duration::from_mins(3),
            parallel_syncs: 1,
            reboot_down_after: Duration::ZERO,
            auth_user: String::new(),
            auth_pass: String::new(),
            notification_script: String::new(),
            reconfig_script: String::new(),
            renames: BTreeMap::new(),
            config_epoch: 0,
            leader_epoch: 0,
            replicas: BTreeSet::new(),
            sentinels: BTreeMap::new(),
        }
    }

    /// `SENTINEL SET`: changes one option, as its directive in the file would.
    pub(crate) fn set(&mut self, option: &str, value: &str) -> Result<(), String> {
        if option == "quorum" {
            self.quorum = number(value);
            return Ok(());
        }
        of_master(Some(self), option, &[value])
    }

    /// `SENTINEL SET rename-command`. Renaming a command to its own name removes the entry.
    pub(crate) fn rename(&mut self, old: &str, new: &str) {
        let old = old.to_ascii_uppercase();
        if old.eq_ignore_ascii_case(new) {
            self.renames.remove(&old);
        } else {
            self.renames.insert(old, new.to_owned());
        }
    }

    /// Moves the configured replicas and sentinels out, for the engine to own.
    pub(crate) fn take_members(&mut self) -> (BTreeSet<Place>, BTreeMap<String, Place>) {
        (
            std::mem::take(&mut self.replicas),
            std::mem::take(&mut self.sentinels),
        )
    }
}

/// The pass in which a directive is applied, from 0.
pub(super) fn pass(name: &str) -> usize {
    match name {
        "announce-ip"
        | "announce-port"
        | "deny-scripts-reconfig"
        | "sentinel-user"
        | "sentinel-pass"
        | "current-epoch"
        | "myid"
        | "resolve-hostnames"
        | "announce-hostnames" => 0,
        "monitor" => 1,
        _ => 2,
    }
}

/// Parses a number. Invalid text gives 0, much as with the `atoi` in Redis Sentinel.
fn number<T: FromStr + Default>(word: &str) -> T {
    word.parse().unwrap_or_default()
}

fn positive(word: &str) -> Result<u64, String> {
    match number::<u64>(word) {
        0 => Err("negative or zero time parameter.".to_owned()),
        millis => Ok(millis),
    }
}

fn switch(name: &str, word: &str) -> Result<bool, String> {
    match word.to_ascii_lowercase().as_str() {
        "yes" => Ok(true),
        "no" => Ok(false),
        _ => Err(format!("Please specify yes or no for the {name} options.")),
    }
}

/// Applies one directive, given without the word `sentinel`.
pub(super) fn obey(
    own: &mut SentinelConf,
    masters: &mut BTreeMap<String, MasterConf>,
    words: &[String],
) -> Result<(), String> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let [name, arguments @ ..] = words.as_slice() else {
        return Err("Unrecognized sentinel configuration statement.".to_owned());
    };
    let name = name.to_ascii_lowercase();
    match (name.as_str(), arguments) {
        ("monitor", [master, host, port, quorum]) => {
            let conf = monitor(own, host, port, quorum)?;
            if masters.contains_key(*master) {
                return Err("Duplicate master name.".to_owned());
            }
            masters.insert((*master).to_owned(), conf);
            Ok(())
        }
        (_, [value]) => of_duke(own, &name, value),
        (_, [master, arguments @ ..]) => {
            let known = masters.get_mut(*master);
            of_master(known, &name, arguments)
        }
        (_, []) => Err(unknown()),
    }
}

fn unknown() -> String {
    "Unrecognized sentinel configuration statement.".to_owned()
}

fn monitor(own: &SentinelConf, host: &str, port: &str, quorum: &str) -> Result<MasterConf, String> {
    let quorum = number::<u32>(quorum);
    if quorum == 0 {
        return Err("Quorum must be 1 or greater.".to_owned());
    }
    let Ok(port) = port.parse::<u16>() else {
        return Err("Invalid port number.".to_owned());
    };
    if super::ip(host).is_none() && !own.resolve_hostnames {
        return Err("Can't resolve instance hostname. To use hostnames, set sentinel resolve-hostnames yes.".to_owned());
    }

    let place = Place {
        host: host.to_owned(),
        port,
    };
    Ok(MasterConf::new(place, quorum))
}

pub(super) fn of_duke(own: &mut SentinelConf, name: &str, value: &str) -> Result<(), String> {
    match name {
        "announce-ip" => value.clone_into(&mut own.announce_ip),
        "announce-port" => own.announce_port = number(value),
        "deny-scripts-reconfig" => own.deny_scripts_reconfig = switch(name, value)?,
        "resolve-hostnames" => own.resolve_hostnames = switch(name, value)?,
        "announce-hostnames" => own.announce_hostnames = switch(name, value)?,
        "sentinel-user" => value.clone_into(&mut own.sentinel_user),
        "sentinel-pass" => value.clone_into(&mut own.sentinel_pass),
        "current-epoch" => own.current_epoch = own.current_epoch.max(number(value)),
        "myid" if value.len() == 40 => value.clone_into(&mut own.id),
        "myid" => return Err("Malformed Sentinel id in myid option.".to_owned()),
        _ => return Err(unknown()),
    }
    Ok(())
}

fn of_master(master: Option<&mut MasterConf>, name: &str, words: &[&str]) -> Result<(), String> {
    const KNOWN: &[(&str, usize)] = &[
        ("down-after-milliseconds", 1),
        ("failover-timeout", 1),
        ("parallel-syncs", 1),
        ("master-reboot-down-after-period", 1),
        ("primary-reboot-down-after-period", 1),
        ("auth-pass", 1),
        ("auth-user", 1),
        ("notification-script", 1),
        ("client-reconfig-script", 1),
        ("rename-command", 2),
        ("config-epoch", 1),
        ("leader-epoch", 1),
        ("known-replica", 2),
        ("known-slave", 2),
        ("known-sentinel", 2),
        ("known-sentinel", 3),
    ];
    if !KNOWN.contains(&(name, words.len())) {
        return Err(unknown());
    }
    let Some(master) = master else {
        return Err("No such master with specified name.".to_owned());
    };
    match (name, words) {
        ("down-after-milliseconds", [value]) => {
            master.down_after = Duration::from_millis(positive(value)?);
        }
        ("failover-timeout", [value]) => {
            master.failover_timeout = Duration::from_millis(positive(value)?);
        }
        ("parallel-syncs", [value]) => master.parallel_syncs = number(value),
        ("master-reboot-down-after-period" | "primary-reboot-down-after-period", [value]) => {
            let Ok(millis) = value.parse() else {
                return Err("negative time parameter.".to_owned());
            };
            master.reboot_down_after = Duration::from_millis(millis);
        }
        ("auth-pass", [value]) => (*value).clone_into(&mut master.auth_pass),
        ("auth-user", [value]) => (*value).clone_into(&mut master.auth_user),
        ("notification-script", [path]) => (*path).clone_into(&mut master.notification_script),
        ("client-reconfig-script", [path]) => (*path).clone_into(&mut master.reconfig_script),
        ("rename-command", [old, new]) => {
            let old = old.to_ascii_uppercase();
            let before = master.renames.insert(old, (*new).to_owned());
            // The same line may be in an included file and, after a rewrite, in the main file.
            if before.is_some_and(|before| before != *new) {
                let reason = "Same command renamed multiple times with rename-command.";
                return Err(reason.to_owned());
            }
        }
        ("config-epoch", [value]) => master.config_epoch = number(value),
        ("leader-epoch", [value]) => master.leader_epoch = number(value),
        ("known-sentinel", [host, port, id]) => {
            let place = place(host, port, "sentinel")?;
            master.sentinels.insert((*id).to_owned(), place);
        }
        ("known-replica" | "known-slave", [host, port]) => {
            let place = place(host, port, "replica")?;
            master.replicas.insert(place);
        }
        // A `known-sentinel` line without an ID is ignored. That sentinel's next hello adds it again.
        _ => {}
    }
    Ok(())
}

fn place(host: &str, port: &str, kind: &str) -> Result<Place, String> {
    let port = port
        .parse()
        .map_err(|_| format!("Wrong hostname or port for {kind}."))?;
    Ok(Place {
        host: host.to_owned(),
        port,
    })
}
