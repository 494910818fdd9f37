//! The files and commands that the operator gives a schedule's pods, moved to folders and loopback addresses. Pure.

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use duke_testkit::process::WITH_PARENT;
use pipeline_model::{
    api::{
        DUKE_PORT, MASTER_NAME, Pipeline, REDIS_PORT, access::ClientAccess, resolved::Resolved,
        share,
    },
    controller::resolve::{DUKE_CONFIG, Defaults, SERVER_CONFIG, resolve},
    render::{
        self, Known, Passwords, RANDOM_BYTES, agent, duke_config, one_pod,
        server_config::{self, CONFIG_FOLDER, FOLLOWERS},
    },
};
use serde_json::json;

use super::schedule::Schedule;
use crate::servers::Server;

const MIB: u64 = 1 << 20;
/// Where the agent reaches its server. With a TCP address it would forward clients, and then bind the server to every address.
const SOCKET: &str = "/launch/server.sock";

#[derive(Debug)]
pub(super) struct Programs {
    pub(super) agent: PathBuf,
    pub(super) duke: PathBuf,
    pub(super) servers: Vec<(Server, PathBuf)>,
}

/// What the operator derives from a memory limit, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Sizes {
    limit: u64,
    pub(super) max_memory: u64,
    clients: u64,
    /// `proto-max-bulk-len`.
    pub(super) value: u64,
}

impl Sizes {
    pub(super) fn of(limit_mib: u64) -> Self {
        let limit = limit_mib * MIB;
        let max_memory = share::max_memory(limit, true);
        let most = (limit - max_memory) / 2 / MIB * MIB;
        let clients = (limit / 100 * 12 / MIB * MIB).min(most);
        Self {
            limit,
            max_memory,
            clients,
            value: (2 * clients).min(most),
        }
    }

    fn directives(self) -> String {
        let Self {
            limit,
            max_memory,
            clients,
            value,
        } = self;
        format!(
            "maxmemory {max_memory}\nmaxmemory-clients {clients}\nproto-max-bulk-len {value}\nrepl-backlog-size {}\n\
             client-output-buffer-limit normal {clients} 0 0\nclient-output-buffer-limit replica {} 0 0\n",
            limit / 32,
            limit / 4
        )
    }
}

/// A container's command, and the content of its files.
#[derive(Debug)]
pub(super) struct Launch {
    pub(super) words: Vec<String>,
    pub(super) files: BTreeMap<PathBuf, String>,
}

#[derive(Debug)]
pub(super) struct Configuration<'a> {
    schedule: &'a Schedule,
    programs: &'a Programs,
    resolved: Resolved,
    pub(super) passwords: Passwords,
}

impl<'a> Configuration<'a> {
    pub(super) fn new(schedule: &'a Schedule, programs: &'a Programs) -> Result<Self> {
        let mut spec = json!({
            "pipeline": {
                "image": schedule.server.image,
                "replicas": schedule.pods,
                "resources": { "limits": { "memory": format!("{}Mi", schedule.limit_mib) } },
                "customConfig": ["maxmemory-policy allkeys-lru", "save \"\""],
            },
            "duke": { "replicas": 0 },
        });
        if !schedule.is_cache {
            spec["pipeline"]["storage"] = json!({ "size": "1Gi" });
            spec["pipeline"]["customConfig"] = json!(["appendonly yes", "save 315360000 1"]);
        }
        if schedule.pods > 1 {
            spec["duke"]["replicas"] = json!(3);
            spec["durability"] = json!("Bounded");
        }
        let pipeline = Pipeline::new("capacity", serde_json::from_value(spec)?);
        Ok(Self {
            schedule,
            programs,
            resolved: resolve(&pipeline, &Defaults::default())?,
            passwords: Passwords::complete(Known::default(), &[7; RANDOM_BYTES]),
        })
    }

    /// An agent and its server. `duke` takes the place of the Dukes' Service.
    pub(super) fn data_pod(&self, root: &Path, ip: Ipv4Addr, duke: Ipv4Addr) -> Result<Launch> {
        let (resolved, sizes) = (&self.resolved, Sizes::of(self.schedule.limit_mib));
        let (text, sizes) = (server_config::text_for(resolved), sizes.directives());
        let own = format!("bind {ip}\nbind-source-addr {ip}\nunixsocket {SOCKET}\n");
        let mut files = self.users(&[server_config::USERS_FOLDER, "/etc/agent"]);
        files.push((SERVER_CONFIG.to_owned(), format!("{text}{sizes}{own}")));
        let (key, text) = if self.schedule.pods > 1 {
            (FOLLOWERS, format!("{}\n", self.schedule.pods - 1))
        } else {
            let stage = one_pod::Stage::InUse;
            let file = json!({ "stage": stage, "startsEmpty": true, "names": [MASTER_NAME] });
            (one_pod::KEY, file.to_string())
        };
        files.push((format!("{CONFIG_FOLDER}/{key}"), text));

        let mut servers = self.programs.servers.iter();
        let server = servers.find(|it| it.0 == self.schedule.server);
        let server = &server.context("the server has no program")?.1;
        let dukes = format!("{}:{DUKE_PORT}", resolved.names.duke());
        let local = format!("127.0.0.1:{REDIS_PORT}");
        let options = agent::command(resolved)
            .into_iter()
            .skip(1)
            .map(|word| match word {
                word if word == dukes => format!("{duke}:{DUKE_PORT}"),
                word if word == local => translate(SOCKET, root, ip),
                word => translate(&word, root, ip),
            });
        let mut words = vec!["env".to_owned()];
        words.extend(
            self.schedule
                .is_cache
                .then(|| "DUKE_AGENT_EPHEMERAL=true".to_owned()),
        );
        words.push(self.programs.agent.display().to_string());
        words.extend(options.chain(WITH_PARENT.map(str::to_owned)));
        words.extend([
            server.display().to_string(),
            translate(SERVER_CONFIG, root, ip),
        ]);
        Ok(Launch {
            words,
            files: below(root, files),
        })
    }

    pub(super) fn duke(&self, root: &Path, ip: Ipv4Addr) -> Launch {
        let mut files = self.users(&[duke_config::USERS_FOLDER]);
        let text = duke_config::text(&self.resolved, None);
        files.push((DUKE_CONFIG.to_owned(), format!("{text}bind {ip}\n")));
        let mut words = vec![self.programs.duke.display().to_string()];
        let arguments = self.resolved.duke.container.command.iter().skip(1);
        words.extend(arguments.map(|word| translate(word, root, ip)));
        Launch {
            words,
            files: below(root, files),
        }
    }

    /// The Secret of the users, mounted at each of these folders.
    fn users(&self, folders: &[&str]) -> Vec<(String, String)> {
        let (open, users) = (ClientAccess::Open, BTreeMap::new());
        let secret = render::user::secret(&self.resolved, &self.passwords, &open, &users);
        let mut files = Vec::new();
        for (key, value) in secret.data.unwrap_or_default() {
            let text = String::from_utf8_lossy(&value.0);
            files.extend(
                folders
                    .iter()
                    .map(|it| (format!("{it}/{key}"), text.to_string())),
            );
        }
        files
    }
}

fn translate(word: &str, root: &Path, ip: Ipv4Addr) -> String {
    match word {
        "$(POD_IP)" => ip.to_string(),
        path if path.starts_with('/') => format!("{}{path}", root.display()),
        other => other.to_owned(),
    }
}

/// Moves files, and the paths in them, below `root`.
fn below(root: &Path, files: Vec<(String, String)>) -> BTreeMap<PathBuf, String> {
    let moved = |(path, text): (String, String)| {
        let text = text.replace(" /", &format!(" {}/", root.display()));
        (root.join(path.trim_start_matches('/')), text)
    };
    files.into_iter().map(moved).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_sizes_are_those_in_the_manual() {
        let sizes = Sizes::of(512);
        assert_eq!(
            [sizes.max_memory, sizes.clients, sizes.value],
            [402, 55, 55].map(|it| it * MIB)
        );
    }
}
