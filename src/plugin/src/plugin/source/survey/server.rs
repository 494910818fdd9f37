//! Reads what the survey needs only from the source's master: its users, its modules and the commands that it lacks. Also lists
//! the ports of the proxies that lead to the servers.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use redis::Value;

use super::{
    Survey,
    member::{Member, Role},
    tunnel::Connection,
};
use crate::api::rights;

#[derive(Debug, Default)]
pub(crate) struct Details {
    /// The lines of `ACL LIST`. Empty if the server refuses that.
    pub(crate) users: Vec<String>,
    /// The lines of a Sentinel's `ACL LIST`.
    pub(crate) sentinel_users: Vec<String>,
    pub(crate) modules: Vec<Module>,
    /// The commands that are renamed or disabled, in lower case, except those that a Pipeline denies anyway.
    pub(crate) missing: Vec<String>,
    /// Those of them that clients have called by another name.
    pub(crate) aliased: Vec<String>,
}

#[derive(Debug, Default)]
pub(crate) struct Module {
    pub(crate) name: String,
    /// Empty for a built-in module, and before Redis 7.
    pub(crate) path: String,
    pub(crate) args: Vec<String>,
}

impl Details {
    pub(super) async fn ask(connection: &mut Connection, master: &Member) -> anyhow::Result<Self> {
        let mut details = Self {
            users: connection.call(&["ACL", "LIST"]).await?.unwrap_or_default(),
            ..Self::default()
        };
        details.missing = missing(connection, master).await?;
        if !details.missing.is_empty() {
            let calls = connection.call::<String>(&["INFO", "commandstats"]).await?;
            let calls = calls.unwrap_or_default();
            let is_called = |name: &&String| {
                [':', '|']
                    .iter()
                    .any(|end| calls.contains(&format!("cmdstat_{name}{end}")))
            };
            details.aliased = details.missing.iter().filter(is_called).cloned().collect();
        }
        let listed = connection.call(&["MODULE", "LIST"]).await?;
        let listed: Vec<BTreeMap<String, Value>> = listed.unwrap_or_default();
        for name in master.info.modules() {
            let text = |it: &Value| redis::from_redis_value_ref::<String>(it).ok();
            let is_named =
                |it: &&BTreeMap<_, _>| it.get("name").and_then(text).as_ref() == Some(name);
            let field = |key: &str| listed.iter().find(is_named)?.get(key);
            let args = field("args").and_then(|it| redis::from_redis_value_ref(it).ok());
            details.modules.push(Module {
                name: name.clone(),
                path: field("path").and_then(text).unwrap_or_default(),
                args: args.unwrap_or_default(),
            });
        }
        Ok(details)
    }
}

impl Survey {
    /// The pods and ports of the proxies through which Services lead to the servers.
    pub(crate) fn proxy_ports(&self) -> impl Iterator<Item = (&Pod, u16)> {
        let routes = self.routes.iter().filter(|it| it.obstacle.is_none());
        let ends = routes
            .flat_map(|it| &it.ends)
            .filter(|it| it.is_proxy && it.role != Role::Sentinel);
        ends.filter_map(|end| {
            let mut pods = self.members.iter().map(|it| &it.pod).chain(&self.proxies);
            Some((pods.find(|it| it.name_any() == end.pod)?, end.target))
        })
    }
}

/// `ACL CAT` lists commands by their original names, and `COMMAND INFO` knows only the present ones. For a server that refuses
/// either, the pod's `rename-command` directives take its place.
async fn missing(connection: &mut Connection, master: &Member) -> anyhow::Result<Vec<String>> {
    let lines = master.texts.iter().flat_map(|it| it.content.lines());
    let renamed: BTreeSet<String> = lines.flat_map(renamed_in).collect();
    let mut names = BTreeSet::new();
    // Every command is in one of these.
    for category in ["fast", "slow"] {
        let listed = connection
            .call::<Vec<String>>(&["ACL", "CAT", category])
            .await?;
        names.extend(listed.unwrap_or_else(|_| renamed.iter().cloned().collect()));
    }
    // No directive can rename a subcommand, or a module's command.
    names.retain(|it| {
        !it.contains(['|', '.']) && rights::is_command(it) && rights::denied(it).is_none()
    });
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let words = ["COMMAND", "INFO"].into_iter();
    let words: Vec<&str> = words.chain(names.iter().map(String::as_str)).collect();
    Ok(match connection.call::<Vec<Value>>(&words).await? {
        Ok(replies) => {
            let unknown = names
                .into_iter()
                .zip(replies)
                .filter(|(_, it)| *it == Value::Nil);
            unknown.map(|(name, _)| name).collect()
        }
        Err(_) => names.intersection(&renamed).cloned().collect(),
    })
}

/// The commands that a line of a file, or a command line, renames.
fn renamed_in(line: &str) -> Vec<String> {
    let line = line.split('#').next().unwrap_or_default().to_lowercase();
    let words = line
        .split([' ', '\t', '"', '\''])
        .filter(|it| !it.is_empty());
    let words: Vec<&str> = words.collect();
    let pairs = words
        .windows(2)
        .filter(|it| it[0].trim_start_matches("--") == "rename-command");
    pairs.map(|it| it[1].to_owned()).collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Adds a Service that leads to the master through this pod.
    pub(crate) fn add_proxy(survey: &mut Survey, pod: Pod) {
        let mut route = survey.routes[0].clone();
        (route.ends[0].pod, route.ends[0].is_proxy) = (pod.name_any(), true);
        survey.routes.push(route);
        survey.proxies.push(pod);
    }

    #[test]
    fn directives_name_the_renamed_commands() {
        for (line, expected) in [
            ("rename-command FLUSHDB \"\"", "flushdb"),
            (
                "redis-server --rename-command 'KEYS' k --rename-command EVAL ''",
                "keys eval",
            ),
            ("# rename-command CONFIG \"\"", ""),
            ("rename-command", ""),
        ] {
            assert_eq!(renamed_in(line).join(" "), expected, "{line}");
        }
    }
}
