//! Validates `spec.shard`, and refuses what Cluster mode does not support.

use super::Problems;
use crate::api::{
    Pipeline, image,
    resolved::Resolved,
    rule::shard::{NO_EXTERNAL, NO_STANDBY, OLD_SERVER, ONE_DATABASE, TWO_PODS},
    shard::{self, SHARDS_MAX, Shard},
};

pub(super) fn resolve(pipeline: &Pipeline, resolved: &mut Resolved, problems: &mut Problems) {
    let Some(spec) = pipeline.spec.shard.as_deref() else {
        return;
    };
    if spec.index >= SHARDS_MAX || resolved.name != shard::name(&spec.parent, spec.index) {
        let why = "only the operator sets this field; create a ShardedPipeline instead";
        problems.add("spec.shard", why);
    }
    let data = &resolved.data;
    let is_old = image::is_too_old_for_shard(&data.container.image);
    let has_databases = data.custom.iter().any(|it| it.name == "databases");
    let is_exposed = pipeline.spec.networking.external.is_some();
    for (is_refused, field, why) in [
        (pipeline.spec.standby.is_some(), "standby", NO_STANDBY),
        (is_exposed, "networking.external", NO_EXTERNAL),
        (data.replicas < 2, "pipeline.replicas", TWO_PODS),
        (is_old, "pipeline.image", OLD_SERVER),
        (has_databases, "pipeline.config", ONE_DATABASE),
    ] {
        if is_refused {
            problems.add(format!("spec.{field}"), why);
        }
    }
    for user in &resolved.users {
        if (0..SHARDS_MAX).any(|index| user.name == shard::replication_user(index)) {
            let field = format!("spec.auth.users[{}]", user.name);
            problems.add(field, "this name is reserved; choose another");
        }
    }
    resolved.inherited.labels.extend(spec.labels());
    resolved.shard = Some(Shard { spec: spec.clone() });
}
