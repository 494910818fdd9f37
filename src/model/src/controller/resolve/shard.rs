//! Validates `spec.shard`, and refuses what Cluster mode does not support.

use super::{Problems, SERVER_CONFIG};
use crate::api::{
    Durability, Pipeline, image,
    resolved::Resolved,
    rights,
    rule::shard::{NO_GATE, OLD_SERVER, ONE_DATABASE, TWO_PODS},
    shard::{self, SHARDS_MAX, Shard},
};

const NO_SCRIPT: &str = "a shard's agent must start the server itself; remove it, or begin it with \
    the server and /etc/pipeline/redis.conf";

pub(super) fn resolve(pipeline: &Pipeline, resolved: &mut Resolved, problems: &mut Problems) {
    let Some(spec) = pipeline.spec.shard.as_deref() else {
        return;
    };
    if spec.index >= SHARDS_MAX
        || spec.version < 1
        || resolved.name != shard::name(&spec.parent, spec.index)
    {
        let why = "only the operator sets this field; create a ShardedPipeline instead";
        problems.add("spec.shard", why);
    }
    let data = &resolved.data;
    let is_old = image::is_too_old_for_shard(&data.container.image);
    let has_databases = data.custom.iter().any(|it| it.name == "databases");
    let is_gated = resolved.durability == Durability::Synchronous;
    let is_script = !starts_server(&data.container.command);
    for (is_refused, field, why) in [
        (is_gated, "durability", NO_GATE),
        (data.replicas < 2, "pipeline.replicas", TWO_PODS),
        (is_old, "pipeline.image", OLD_SERVER),
        (is_script, "pipeline.command", NO_SCRIPT),
        (has_databases, "pipeline.config", ONE_DATABASE),
    ] {
        if is_refused {
            problems.add(format!("spec.{field}"), why);
        }
    }
    for user in &mut resolved.users {
        // Cluster clients such as redis-py read the key positions of all commands when they connect.
        user.rights = format!("{} {} +command", user.rights, rights::CLUSTER_CLIENT);
        if (0..SHARDS_MAX).any(|index| user.name == shard::replication_user(index)) {
            let field = format!("spec.auth.users[{}]", user.name);
            problems.add(field, "this name is reserved; choose another");
        }
    }
    resolved.inherited.labels.extend(spec.labels());
    resolved.shard = Some(Shard { spec: spec.clone() });
}

fn starts_server(command: &[String]) -> bool {
    matches!(command, [program, file, ..] if program.ends_with("-server") && file == SERVER_CONFIG)
}
