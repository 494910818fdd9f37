//! Renders the data servers' configuration files and the ConfigMap that holds them.
//!
//! Every server starts as a replica of a closed loopback port until a Duke assigns its role, so a server that restarts empty can
//! never be mistaken for the master. A server in Cluster mode cannot start with `replicaof`, so a shard's file has the cluster
//! directives in its place.
//!
//! Each pod has its own key in the ConfigMap, with an `include` of one of two configurations: the proven one, with which servers
//! are known to start, or a changed candidate that a single pod tries first. Each configuration contains a name derived from its
//! startup-only directives, so the operator can ask a running server which one it started with.

use std::collections::{BTreeMap, BTreeSet};

use duke_core::settings::Durability;
use k8s_openapi::api::core::v1::{ConfigMap, VolumeMount};

use super::{hash, metadata, pod, shard, tls};
use crate::api::{
    REDIS_PORT,
    directive::{self, value::OURS},
    label::{self, Component},
    names::Names,
    resolved::{Data, Resolved, Storage},
};

/// The key of the configuration with which servers are known to start.
pub const PROVEN: &str = "redis.conf";
/// The key of the changed configuration that one pod tries first.
pub const CANDIDATE: &str = "candidate.conf";
/// The key from which agents read how many replicas must follow a master that has not yet heard from the Dukes. It exists
/// only in durability classes that fence the master.
pub const FOLLOWERS: &str = "followers";
/// Where the whole ConfigMap is mounted.
pub const CONFIG_FOLDER: &str = "/etc/pipeline-config";
/// Where a pod's own file is mounted.
pub const CONFIG_FILE: &str = "/etc/pipeline/redis.conf";
/// Where the users Secret is mounted.
pub const USERS_FOLDER: &str = "/etc/pipeline-users";
/// The data directory.
pub const DATA_FOLDER: &str = "/data";
/// The directive that holds a configuration's name. A server outside Cluster mode reports it but does not use it, and it
/// cannot be changed at runtime.
pub const NAME_DIRECTIVE: &str = "cluster-config-file";
/// Makes an empty replica load a full sync from the socket, without writing it to disk first.
pub const DISKLESS_LOAD: (&str, &str) = ("repl-diskless-load", "on-empty-db");
/// Spares the master the CPU time of compressing a full sync. Snapshots get larger.
pub const NO_COMPRESSION: (&str, &str) = ("rdbcompression", "no");

/// The mount of the data directory, which the server and the agent share.
pub(super) fn data_folder(storage: &Storage) -> VolumeMount {
    let volume = match storage {
        Storage::EmptyDir(_) => "data",
        Storage::Claim(claim) => &claim.name,
    };
    pod::mount(volume, DATA_FOLDER, false)
}

/// The content of the data pods' ConfigMap.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Files {
    /// The configuration with which servers are known to start.
    pub proven: String,
    /// The names of the custom directives that were applied to running servers.
    pub live: String,
    /// The pod that tries a changed configuration, if any.
    pub candidate: Option<Candidate>,
    /// The UIDs of pods that did not respond when their configuration changed, and so may have started with the previous one.
    pub outdated: BTreeSet<String>,
    /// How many pods have a file.
    pub pods: u16,
    /// Whether a master needs a lease to accept writes. Until it has heard from the Dukes, all the other pods must renew
    /// that lease.
    pub is_bounded: bool,
}

/// A changed configuration that one pod tries first.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Candidate {
    /// The pod whose file includes it.
    pub pod: String,
    /// The pod's UID when it was given the configuration. A later pod of that name has started with it.
    pub uid: String,
    /// The configuration.
    pub text: String,
}

impl Files {
    /// The spec's configuration for all pods, without a candidate.
    #[must_use]
    pub fn of(resolved: &Resolved) -> Self {
        let data = &resolved.data;
        let live: Vec<String> = data.live().into_keys().collect();
        Self {
            proven: text_for(resolved),
            live: live.join(" "),
            pods: data.replicas,
            is_bounded: resolved.durability.when_cut_off() == Durability::Bounded,
            ..Self::default()
        }
    }

    /// Reads a live ConfigMap. Returns `None` if it has no proven configuration.
    #[must_use]
    pub fn read(names: &Names, config_map: &ConfigMap) -> Option<Self> {
        let data = config_map.data.as_ref()?;
        let annotation = |key: &str| {
            let annotations = config_map.metadata.annotations.as_ref();
            let value = annotations.and_then(|annotations| annotations.get(key));
            value.cloned().unwrap_or_default()
        };
        let candidate = data.get(CANDIDATE).and_then(|text| {
            let tried = include(CANDIDATE);
            let pod = data.iter().find(|(_, file)| file.starts_with(&tried))?.0;
            Some(Candidate {
                pod: pod.strip_suffix(SUFFIX)?.to_owned(),
                uid: annotation(label::CANDIDATE),
                text: text.clone(),
            })
        });
        let own = (0..u16::MAX).take_while(|ordinal| data.contains_key(&key(&names.pod(*ordinal))));
        Some(Self {
            proven: data.get(PROVEN)?.clone(),
            live: annotation(label::LIVE_DIRECTIVES),
            candidate,
            outdated: annotation(label::OUTDATED)
                .split_whitespace()
                .map(str::to_owned)
                .collect(),
            pods: u16::try_from(own.count()).unwrap_or(u16::MAX),
            is_bounded: data.contains_key(FOLLOWERS),
        })
    }

    /// The configuration that a pod's file includes.
    #[must_use]
    pub fn text_of(&self, pod: &str) -> &str {
        match &self.candidate {
            Some(candidate) if candidate.pod == pod => &candidate.text,
            Some(_) | None => &self.proven,
        }
    }

    /// Replaces a ConfigMap's data and annotations with these files.
    pub fn write(&self, names: &Names, config_map: &mut ConfigMap) {
        let Self {
            proven,
            live,
            candidate,
            outdated,
            pods,
            is_bounded,
        } = self;
        let own = (0..*pods).map(|ordinal| {
            let pod = names.pod(ordinal);
            let tries = candidate.as_ref().is_some_and(|tried| tried.pod == pod);
            (key(&pod), include(if tries { CANDIDATE } else { PROVEN }))
        });
        let mut data: BTreeMap<String, String> = own.collect();
        data.insert(PROVEN.to_owned(), proven.clone());
        if *is_bounded {
            data.insert(
                FOLLOWERS.to_owned(),
                format!("{}\n", pods.saturating_sub(1)),
            );
        }
        let mut annotations = BTreeMap::from([(label::LIVE_DIRECTIVES.to_owned(), live.clone())]);
        if let Some(Candidate { pod: _, uid, text }) = candidate {
            data.insert(CANDIDATE.to_owned(), text.clone());
            annotations.insert(label::CANDIDATE.to_owned(), uid.clone());
        }
        if !outdated.is_empty() {
            let uids: Vec<&str> = outdated.iter().map(String::as_str).collect();
            annotations.insert(label::OUTDATED.to_owned(), uids.join(" "));
        }
        config_map.data = Some(data);
        config_map.metadata.annotations = Some(annotations);
    }
}

/// The `include` line that enables TLS. It matches no file in a pod without the TLS volume.
fn tls_line() -> String {
    format!("include {}\n", tls::INCLUDED)
}

/// Whether a configuration enables TLS in the pods that have the TLS volume.
#[must_use]
pub fn speaks_tls(text: &str) -> bool {
    text.contains(&tls_line())
}

/// Adds the TLS `include` to a configuration that lacks it.
#[must_use]
pub fn with_tls(text: &str) -> String {
    if speaks_tls(text) {
        return text.to_owned();
    }
    format!("{text}{}", tls_line())
}

/// The suffix of the key of a pod's own file.
const SUFFIX: &str = ".conf";

pub(super) fn key(pod: &str) -> String {
    format!("{pod}{SUFFIX}")
}

fn include(key: &str) -> String {
    format!("include {CONFIG_FOLDER}/{key}\n")
}

/// The name of a configuration. Configurations with the same startup-only directives have the same name.
#[must_use]
pub fn name_of(text: &str) -> String {
    let lines: Vec<String> = text
        .lines()
        .filter_map(|line| directive::parse(line).ok().flatten())
        .filter(|directive| directive::needs_restart(&directive.name))
        // Use the line as written, because its quoting decides whether a server starts.
        .map(|directive| directive.line)
        .collect();
    format!("start-{}.conf", hash::digest(lines.join("\n").as_bytes()))
}

/// The configuration name that a server reports, if it started with a named configuration.
#[must_use]
pub fn told_name(config: &BTreeMap<String, String>) -> Option<&str> {
    let name = config.get(NAME_DIRECTIVE)?.rsplit('/').next()?;
    name.starts_with("start-").then_some(name)
}

/// The text of redis.conf, also for a shard.
#[must_use]
pub fn text_for(resolved: &Resolved) -> String {
    let data = &resolved.data;
    if resolved.shard.is_none() {
        return text(data);
    }
    // Running servers have a name that does not depend on the cluster directives. Another name would restart them.
    let name = name_of(&directives(data, WITHOUT_MASTER));
    let text = directives(data, &shard::cluster_lines(data.speaks_tls));
    format!("{text}{NAME_DIRECTIVE} {}/{name}\n", shard::STATE_FOLDER)
}

/// The text of redis.conf.
#[must_use]
pub fn text(data: &Data) -> String {
    let text = directives(data, WITHOUT_MASTER);
    format!("{text}{NAME_DIRECTIVE} {}\n", name_of(&text))
}

/// Starts a server as the replica of a closed port.
const WITHOUT_MASTER: &str = "replicaof 127.0.0.1 1\n";

/// redis.conf without its name. `role` has the lines that decide how a server starts.
fn directives(data: &Data, role: &str) -> String {
    let head = format!(
        "# Made by the pipeline-operator, which overwrites changes. Servers start as replicas of\n\
         # nothing; the Dukes give them their roles.\n\
         port {REDIS_PORT}\n\
         protected-mode no\n\
         dir {DATA_FOLDER}\n\
         {role}\
         aclfile {USERS_FOLDER}/users.acl\n\
         include {USERS_FOLDER}/replication.conf\n"
    );
    // After the `port` line, because the TLS file may close that port.
    let tls = data.speaks_tls.then(tls_line);
    // Some clients find replicas in the master's `INFO`, which would otherwise list the TLS port.
    let is_internal = data.speaks_tls && !data.has_tls_clients;
    let announced = is_internal.then(|| format!("replica-announce-port {REDIS_PORT}\n"));
    let is_custom = |name: &str| data.custom.iter().any(|directive| directive.name == name);
    let ours = OURS
        .iter()
        .filter(|(name, _)| !is_custom(name))
        .map(
            |(name, value)| match data.save_points().filter(|_| *name == "save") {
                Some("") => "save \"\"\n".to_owned(),
                points => format!("{name} {}\n", points.unwrap_or(value)),
            },
        );
    let title = "# From the spec.\n".to_owned();
    let title = (!data.custom.is_empty()).then_some(title);
    let custom = data
        .custom
        .iter()
        .map(|directive| directive::file_line(directive) + "\n");
    std::iter::once(head)
        .chain(tls)
        .chain(announced)
        .chain(ours)
        .chain(title)
        .chain(custom)
        .collect()
}

/// The ConfigMap of the data servers.
#[must_use]
pub fn config_map(resolved: &Resolved, files: &Files) -> ConfigMap {
    let mut config_map = ConfigMap {
        metadata: metadata(resolved, Component::Data, resolved.names.data()),
        ..ConfigMap::default()
    };
    files.write(&resolved.names, &mut config_map);
    let annotations = config_map.metadata.annotations.get_or_insert_default();
    annotations.extend(resolved.inherited.annotations.clone());
    config_map
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_as_they_were_written() {
        let names = Names::new("tea");
        let plain = Files {
            proven: "databases 4\n".to_owned(),
            live: "maxmemory save".to_owned(),
            pods: 3,
            ..Files::default()
        };
        let trying = Files {
            candidate: Some(Candidate {
                pod: names.pod(2),
                uid: "u2".to_owned(),
                text: "databases 5\n".to_owned(),
            }),
            outdated: ["u0", "u1"].map(str::to_owned).into(),
            is_bounded: true,
            ..plain.clone()
        };
        for files in [plain, trying] {
            let mut config_map = ConfigMap::default();
            files.write(&names, &mut config_map);
            assert_eq!(Files::read(&names, &config_map), Some(files));
        }
    }

    #[test]
    fn a_text_has_servers_speak_tls_without_another_name() {
        let text = with_tls("databases 4\n");
        assert!(speaks_tls(&text) && !speaks_tls("databases 4\n"));
        assert_eq!(with_tls(&text), text);
        assert_eq!(name_of(&text), name_of("databases 4\n"));
    }

    #[test]
    fn a_text_is_named_by_what_needs_a_start_alone() {
        let name = name_of("databases 4\nmaxmemory 1mb\n");
        assert_eq!(name, name_of("maxmemory 2mb\nsave 1 1\n databases 4\n"));
        assert_ne!(name, name_of("databases 5\n"));
        assert_ne!(name, name_of(""));
        assert_ne!(
            name_of("loadmodule /x.so a"),
            name_of("loadmodule '/x.so a'")
        );
        let config = BTreeMap::from([(NAME_DIRECTIVE.to_owned(), name.clone())]);
        assert_eq!(told_name(&config), Some(name.as_str()));
        let config = BTreeMap::from([(NAME_DIRECTIVE.to_owned(), "nodes.conf".to_owned())]);
        assert_eq!(told_name(&config), None);
    }
}
