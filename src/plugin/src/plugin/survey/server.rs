//! What only the source's master is asked: its users, its modules, and which commands it lacks.

use std::collections::BTreeMap;

use redis::Value;

use super::{member::Member, tunnel::Connection};

/// The commands that deployments often rename or disable, and that the user `default` of a Pipeline can run.
const DANGEROUS: [&str; 3] = ["FLUSHALL", "FLUSHDB", "KEYS"];

#[derive(Debug, Default)]
pub(in crate::plugin) struct Details {
    /// The lines of `ACL LIST`. Empty if the server refuses that.
    pub(in crate::plugin) users: Vec<String>,
    pub(in crate::plugin) modules: Vec<Module>,
    /// Those of [`DANGEROUS`] that it does not know by their names.
    pub(in crate::plugin) renamed: Vec<&'static str>,
}

#[derive(Debug, Default)]
pub(in crate::plugin) struct Module {
    pub(in crate::plugin) name: String,
    /// Empty for a built-in module, and before Redis 7.
    pub(in crate::plugin) path: String,
    pub(in crate::plugin) args: Vec<String>,
}

impl Details {
    pub(super) async fn ask(connection: &mut Connection, master: &Member) -> anyhow::Result<Self> {
        let mut details = Self {
            users: connection.call(&["ACL", "LIST"]).await?.unwrap_or_default(),
            ..Self::default()
        };
        for name in DANGEROUS {
            let reply = connection
                .call::<Vec<Value>>(&["COMMAND", "INFO", name])
                .await?;
            if reply.is_ok_and(|it| it == [Value::Nil]) {
                details.renamed.push(name);
            }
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
