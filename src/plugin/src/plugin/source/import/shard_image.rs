//! Chooses the server image of shards. Redis stays Redis and Valkey stays Valkey, but the version may have to rise.

use super::conversion::Conversion;
use crate::api::image;

/// The Redis series that shards are tested with.
const REDIS: &str = "docker.io/library/redis:8.8";

/// The family's image for shards, and the oldest release that they can run.
fn family(is_valkey: bool) -> (&'static str, &'static str) {
    if is_valkey {
        (image::SHARDED, "Valkey 9.0.1")
    } else {
        (REDIS, "Redis 8.4")
    }
}

/// Keeps the image `name` if shards can run the version in its `tag`, and otherwise reports the upgrade.
pub(super) fn keep_or_raise(job: &mut Conversion, from: &str, name: &str, tag: Option<&str>) {
    let is_valkey = image::server_program(name) == "valkey-server";
    let version = tag.and_then(|it| it.split('-').next()).unwrap_or_default();
    let (newer, oldest) = family(is_valkey);
    if !version
        .trim_start_matches('v')
        .starts_with(|c: char| c.is_ascii_digit())
    {
        let why = format!(
            "the server version is unknown, and must rise if it is below {oldest}; check spec.pipeline.image"
        );
        job.omit(from, why);
    }
    // Valkey 9.0.0 can run a shard, but cannot reshard.
    if image::can_be_shard(is_valkey, version) && !(is_valkey && version == "9.0.0") {
        return job.set("pipeline.image", name);
    }
    job.set("pipeline.image", newer);
    let alternative = if is_valkey {
        String::new()
    } else {
        format!(
            ". To move to Valkey instead, set spec.pipeline.image to {}",
            image::SHARDED
        )
    };
    let why = format!(
        "the server version must rise from {version}, because shards need {oldest} or later. {newer} is used, \
         and the old servers cannot read its data{alternative}"
    );
    job.omit(from, why);
}

/// Sets the family's image for a source whose version is unknown.
pub(super) fn assume(job: &mut Conversion, from: &str, is_valkey: bool) {
    let (newer, oldest) = family(is_valkey);
    job.set("pipeline.image", newer);
    let why = format!(
        "the server version is unknown, and must rise if it is below {oldest}. {newer} is used; if you run a newer version, \
         set spec.pipeline.image to it"
    );
    job.omit(from, why);
}
