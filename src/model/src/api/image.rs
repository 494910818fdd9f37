//! The default images, and the checks of a server image's release. No other module names a default image.
//!
//! To move to a newer version, follow the release steps in `CONTRIBUTING.md`.

use duke_resp::valkey::release_hangs_clients;

/// The data server of new groups. A patch release, because `IfNotPresent` never refreshes a tag.
pub const REDIS: &str = "docker.io/library/redis:7.2.17";
/// The data server of new sharded Pipelines, which need atomic slot migration.
pub const SHARDED: &str = "docker.io/valkey/valkey:9.1.5";

/// The data server of groups whose StatefulSet does not record a default image.
pub const FORMER_REDIS: &str = "docker.io/library/redis:7.0";
/// The user of the official server images.
pub(crate) const SERVER_USER: i64 = 999;
/// The metrics exporter sidecar. From v1.87.0 on, it sends `COMMANDLOG`, which its ACL user may not run.
pub const EXPORTER: &str = "docker.io/oliver006/redis_exporter:v1.86.0";
/// The image that holds `/pipeline-operator`, `/duke` and `/duke-agent`. A release is compiled with the name under which
/// its image is published.
pub const OPERATOR: &str = match option_env!("PIPELINE_RELEASE_IMAGE") {
    Some(image) => image,
    None => "docker.io/pipelineoperator/pipelineoperator:0.1.0",
};
/// The image of Dukes and agents. The operator's environment variable [`DUKE_VARIABLE`] overrides it.
pub const DUKE: &str = OPERATOR;
/// Names the image of Dukes and agents to use instead of [`DUKE`], for mirrors and own builds.
pub const DUKE_VARIABLE: &str = "DUKE_IMAGE";

/// The program that starts an image's data server.
///
/// Only the last path component of the image's name counts, so a registry or organisation called `valkey` has no effect.
#[must_use]
pub fn server_program(image: &str) -> &'static str {
    let last = image.rsplit('/').next().unwrap_or(image);
    if last.contains("valkey") {
        "valkey-server"
    } else {
        "redis-server"
    }
}

/// Redis release series that no longer get security fixes.
const END_OF_LIFE: [(u32, u32); 2] = [(7, 0), (8, 0)];

/// The newest release series that the tests run.
const TESTED_REDIS: (u32, u32) = (8, 12);
const TESTED_VALKEY: (u32, u32) = (9, 2);

/// The tag of an image, without its digest.
#[must_use]
pub fn tag(image: &str) -> Option<&str> {
    let name = image.split('@').next()?.rsplit('/').next()?;
    Some(name.split_once(':')?.1)
}

/// The major and minor version at the start of a version or tag.
#[must_use]
pub fn series(version: &str) -> Option<(u32, u32)> {
    let mut parts = version.trim_start_matches('v').split(['.', '-']);
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

/// The series and the patch number at the start of a version or tag.
fn release(version: &str) -> Option<((u32, u32), u32)> {
    let patch = version.split('-').next()?.split('.').nth(2)?;
    Some((series(version)?, patch.parse().ok()?))
}

fn is_redis(image: &str) -> bool {
    server_program(image) == "redis-server"
}

/// Whether the image may contain Redis 8.10 or later, which has the `BACKUP` command.
pub(crate) fn may_have_backup(image: &str) -> bool {
    let is_older = |series| ((7, 0)..(8, 10)).contains(&series);
    is_redis(image) && !tag(image).and_then(series).is_some_and(is_older)
}

/// Whether a server release can migrate slots atomically, which shards need. An unknown version may.
#[must_use]
pub fn can_be_shard(is_valkey: bool, version: &str) -> bool {
    let first = if is_valkey { (9, 0) } else { (8, 4) };
    let major = version.trim_start_matches('v').split('-').next();
    let newest = major.and_then(|it| Some((it.parse().ok()?, u32::MAX)));
    series(version).or(newest).is_none_or(|it| it >= first)
}

/// Whether an image is an official one whose tag is too old for a shard. Other images may have versions of their own.
pub(crate) fn is_too_old_for_shard(image: &str) -> bool {
    let name = image.split('@').next().and_then(|it| it.rsplit('/').next());
    name.and_then(|it| it.split_once(':'))
        .is_some_and(|(name, tag)| {
            ["redis", "valkey", "valkey-bundle"].contains(&name)
                && !can_be_shard(name != "redis", tag)
        })
}

/// A warning about a server image, with the remedy: it is out of support, its tag can resolve to different release series, it can
/// hang clients, it lacks a patch release, or its series is untested. `server_version` is what the running server reports.
#[must_use]
pub fn support_warning(image: &str, server_version: Option<&str>) -> Option<String> {
    let tag = tag(image).unwrap_or("latest");
    let running = series(server_version.unwrap_or(tag));
    if let Some((major, minor)) = running.filter(|it| is_redis(image) && END_OF_LIFE.contains(it)) {
        return Some(format!(
            "Redis {major}.{minor} ({image}) no longer receives security fixes. Set \
             spec.pipeline.image to a patch release of Redis {major}.2 or a later supported series"
        ));
    }
    if series(tag).is_none() && !image.contains('@') {
        return Some(format!(
            "The tag of {image} has no minor version, so nodes can pull versions that cannot \
             replicate from each other. Set spec.pipeline.image to a patch release or a digest"
        ));
    }
    // The remedy changes the tag, so a tag that names a release of the running series decides.
    let named = release(tag).filter(|(series, _)| Some(*series) == running);
    let installed = named.or_else(|| release(server_version?));
    hangs_clients(image, installed)
        .or_else(|| outdated(image, installed))
        .or_else(|| untested(image, running?))
}

/// Whether an image's tag names a release that can leave a client without a reply after a write pause.
#[must_use]
pub fn may_hang_clients(image: &str) -> bool {
    hangs_clients(image, tag(image).and_then(release)).is_some()
}

/// The warning about a release on which a write pause that ends without a disconnect can leave a client without a reply.
fn hangs_clients(image: &str, installed: Option<((u32, u32), u32)>) -> Option<String> {
    let (series, patch) = installed.filter(|_| !is_redis(image))?;
    let (major, minor) = release_hangs_clients(series, patch).then_some(series)?;
    Some(format!(
        "Valkey {major}.{minor}.{patch} ({image}) can leave a pipelining client waiting forever \
         after a write pause or a blocking command. Fencing, switchovers and resharding pause \
         writes. Set spec.pipeline.image to {SHARDED} or a later release"
    ))
}

/// The warning about a release that is older than the default image of its series.
fn outdated(image: &str, installed: Option<((u32, u32), u32)>) -> Option<String> {
    let (series, patch) = installed?;
    let known = tag(if is_redis(image) { REDIS } else { SHARDED })?;
    release(known).filter(|it| it.0 == series && it.1 > patch)?;
    Some(format!(
        "{image} lacks the security fixes of release {known}. Set spec.pipeline.image to that \
         release, or enable spec.maintenance.autoUpdate if the image is the default"
    ))
}

/// The warning about a series that is newer than the tests.
fn untested(image: &str, running: (u32, u32)) -> Option<String> {
    let (product, tested) = if is_redis(image) {
        ("Redis", TESTED_REDIS)
    } else {
        ("Valkey", TESTED_VALKEY)
    };
    let ((major, minor), (last_major, last_minor)) = (running, tested);
    (running > tested).then(|| {
        format!(
            "{product} {major}.{minor} ({image}) is newer than {last_major}.{last_minor}, the last \
             series that this operator was tested with. Test failover and restore on a copy, and \
             upgrade the operator when a release lists this series. Do not downgrade the image, \
             because an older server may not read the data"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsupported_floating_outdated_and_untested_images_get_a_warning() {
        for (image, version, words) in [
            (FORMER_REDIS, None, "Redis 7.0"),
            ("mirror/redis@sha256:00", Some("8.0.6"), "Redis 8.0"),
            ("redis:8-alpine", Some("8.8.0"), "no minor version"),
            ("mirror:5000/redis", None, "no minor version"),
            ("valkey/valkey:latest", None, "no minor version"),
            ("redis:7.2.16", Some("7.2.16"), "fixes of release 7.2."),
            ("mirror:5000/redis:7.2.9-alpine", None, "fixes of release"),
            ("redis:7.2", Some("7.2.4"), "fixes of release"),
            ("team/cache:1.0.0", Some("7.2.4"), "fixes of release"),
            ("valkey/valkey:9.1.2", None, "fixes of release 9.1."),
            ("valkey/valkey:9.1.1", None, "pipelining client"),
            ("valkey/valkey:9.1", Some("9.1.0"), "pipelining client"),
            ("valkey/valkey@sha256:00", Some("9.0.5"), "Valkey 9.0.5 ("),
            ("redis:8.14.1", None, "Redis 8.14 (redis:8.14.1) is newer"),
            ("valkey/valkey@sha256:00", Some("9.3.0"), "newer than 9.2"),
        ] {
            let warning = support_warning(image, version).unwrap();
            assert!(warning.contains(words), "{warning}");
        }
        for image in [REDIS, "valkey:8.0", "redis:8.2-alpine", "redis:8@sha256:00"] {
            assert_eq!(support_warning(image, None), None);
        }
        for (image, version) in [
            (SHARDED, "9.1.0"),
            ("valkey/valkey:9.0", "9.0.6"),
            ("valkey/valkey:8.1", "8.1.1"),
            ("redis:7.2", "7.2.99"),
            ("valkey/valkey:7.2.4", "7.2.4"),
            ("redis:8.8", "8.8.0"),
            ("redis:8.12", "8.12.2"),
            ("valkey/valkey:9.2.2", "9.2.2"),
            ("team/cache:10.0.0", "8.2.1"),
        ] {
            assert_eq!(support_warning(image, Some(version)), None, "{image}");
        }
    }

    #[test]
    fn the_program_follows_the_last_path_component() {
        assert_eq!(server_program(REDIS), "redis-server");
        assert_eq!(
            server_program("docker.io/valkey/valkey:8.1"),
            "valkey-server"
        );
        assert_eq!(server_program("valkey"), "valkey-server");
        assert_eq!(
            server_program("valkey.example.com:5000/team/redis:7"),
            "redis-server"
        );
        assert_eq!(
            server_program("mirror/bitnami-valkey@sha256:00"),
            "valkey-server"
        );
    }
}
