//! Validates `spec.bootstrap`, `spec.standby` and `spec.readOnly`, and decides where an empty group gets its data.
//!
//! It also implements `readOnly`, by setting `min-replicas-to-write` so high that the master rejects every write.

use std::net::SocketAddr;

use kube::ResourceExt as _;
use pipeline_mover_api::{link::FENCE_REPLICAS, restore::Target};

use super::{Problems, mover};
use crate::api::{
    BootstrapSpec, FollowStage, Pipeline, SourceSpec, StoreSpec, directive,
    follow::{BackupLink, Origin, OwnStore, REPLACE, RETAINED, Request},
    label,
    resolved::{Data, Resolved},
    spec::follow::{NOT_PROMOTED, ONE_SOURCE, ONE_TARGET, RESTORE_UNFINISHED},
};

/// Adds the three fields to `resolved`. A section is ignored once the group has been promoted, so it never runs twice.
pub(super) fn resolve(pipeline: &Pipeline, resolved: &mut Resolved, problems: &mut Problems) {
    let (spec, status) = (&pipeline.spec, pipeline.status.as_ref());
    let restore = status.and_then(|it| Some(it.restore.as_ref()?.stage));
    let standby = status.and_then(|it| Some(it.standby.as_ref()?.stage));
    let promoted = Some(FollowStage::Promoted);
    check_unfinished(pipeline, restore, standby, problems);
    let bootstrap = spec.bootstrap.as_ref().filter(|_| restore != promoted);
    let standby = spec.standby.as_ref().filter(|_| standby != promoted);
    let mut section = match (bootstrap, standby) {
        (Some(spec), None) => {
            let store = mover::store("spec.bootstrap.store", &spec.store, problems);
            let origin = Origin::Restore(store, target(spec, problems));
            Some((origin, &spec.resources, &spec.pod_template))
        }
        (None, Some(spec)) => {
            let origin = Origin::Standby(source(&spec.source, problems), spec.promote);
            Some((origin, &spec.resources, &spec.pod_template))
        }
        (Some(_), Some(_)) => {
            let why = "would replace the data that spec.bootstrap restores; remove one of them";
            problems.add("spec.standby", why);
            None
        }
        (None, None) => None,
    }
    .map(|(origin, resources, template)| {
        let pods = mover::pods(
            origin.field(),
            resources.as_ref(),
            template,
            resolved,
            problems,
        );
        (Box::new(origin), Box::new(pods))
    });
    let own_store = own_store(pipeline, standby.is_some());
    if let Some(backup) = spec.backup.as_ref().filter(|_| own_store.is_some()) {
        // `spec.backup` reports its own problems.
        let ignored = &mut Problems::default();
        let store = mover::store("spec.backup.store", &backup.store, ignored);
        let pods = mover::pods(
            "spec.backup",
            backup.resources.as_ref(),
            &backup.pod_template,
            resolved,
            ignored,
        );
        section = Some((
            Box::new(Origin::Restore(store, Target::LatestBackup)),
            Box::new(pods),
        ));
    }
    let has_restore = restore.is_some() || own_store.is_some() || bootstrap.is_some();
    let (origin, pods) = section.unzip();
    resolved.follow_pods = pods;
    resolved.follow = Request {
        origin,
        has_standby: spec.standby.is_some(),
        fenced_at: positions(standby.map_or(&[], |it| &it.fenced_at), problems),
        read_only: spec.read_only,
        own_store,
        has_bootstrap: bootstrap.is_some(),
        backup: backup_link(pipeline, resolved, has_restore),
    };
    if spec.read_only {
        fence(&mut resolved.data);
    }
}

fn positions(texts: &[String], problems: &mut Problems) -> Vec<pipeline_mover_api::Position> {
    let parsed: Result<_, _> = texts.iter().map(|it| it.parse()).collect();
    parsed.unwrap_or_else(|_| {
        let why =
            "each entry must be master_replid:master_repl_offset, as INFO replication reports them";
        problems.add("spec.standby.fencedAt", why);
        Vec::new()
    })
}

fn backup_link(pipeline: &Pipeline, resolved: &Resolved, has_restore: bool) -> Option<BackupLink> {
    let (backup, status) = (pipeline.spec.backup.as_ref()?, pipeline.status.as_ref());
    let progress = status.and_then(|it| it.restore.as_ref());
    let has_resumed = progress.is_some_and(|it| it.source.as_deref() == Some(RETAINED));
    // A class gives a group that is restored under its former name the prefix that it is restored from.
    let mut sources = pipeline.spec.bootstrap.iter();
    let continues = backup.restore_when_empty
        || sources.any(|it| location(&it.store) == location(&backup.store));
    Some(BackupLink {
        store: location(&backup.store),
        namespace: resolved.namespace.clone(),
        restores_when_empty: backup.restore_when_empty,
        inherits: has_resumed || (continues && has_restore),
        kept_data: progress.and_then(|it| it.history.clone()),
        awaits_kept_data: backup.restore_when_empty && has_skipped_restore(pipeline),
    })
}

/// Refuses the removal of a section whose restore or standby is under way.
fn check_unfinished(
    pipeline: &Pipeline,
    restore: Option<FollowStage>,
    standby: Option<FollowStage>,
    problems: &mut Problems,
) {
    let spec = &pipeline.spec;
    if spec.standby.is_none() && standby.is_some_and(FollowStage::is_under_way) {
        problems.add("spec.standby", NOT_PROMOTED);
    }
    if restore.is_some_and(FollowStage::is_under_way) {
        if !is_restoring_itself(pipeline) && spec.bootstrap.is_none() {
            problems.add("spec.bootstrap", RESTORE_UNFINISHED);
        } else if is_restoring_itself(pipeline) && spec.backup.is_none() {
            problems.add("spec.backup", RESTORE_UNFINISHED);
        }
    }
}

fn location(store: &StoreSpec) -> String {
    mover::store("", store, &mut Problems::default()).location()
}

fn is_restoring_itself(pipeline: &Pipeline) -> bool {
    let progress = pipeline.status.as_ref().and_then(|it| it.restore.as_ref());
    progress
        .and_then(|it| it.backup_store.as_ref())
        .is_some_and(|it| it.is_source)
}

/// Whether the restore was skipped because the servers already had data, and the group has had no master since.
fn has_skipped_restore(pipeline: &Pipeline) -> bool {
    let status = pipeline.status.as_ref();
    let status = status.filter(|it| it.last_master.is_none() && it.seed_generation.is_none());
    let progress = status.and_then(|it| it.restore.as_ref());
    progress.is_some_and(|it| {
        it.stage == FollowStage::Promoted && it.backup_store.is_none() && it.source.is_none()
    })
}

/// Whether the restore pod must now read the store of `spec.backup`, and why. That takes precedence over `spec.bootstrap`.
fn own_store(pipeline: &Pipeline, is_standby: bool) -> Option<OwnStore> {
    let (spec, status) = (&pipeline.spec, pipeline.status.as_ref());
    let backup = spec.backup.as_ref()?;
    let progress = status.and_then(|it| it.restore.as_ref());
    let stage = progress.map_or(FollowStage::Pending, |it| it.stage);
    if stage != FollowStage::Pending {
        return (stage.is_under_way() && is_restoring_itself(pipeline))
            .then_some(OwnStore::Restore);
    }
    let checked = progress.and_then(|it| it.backup_store.as_ref());
    let checked = checked.filter(|it| !it.is_source && it.store == location(&backup.store));
    let order = pipeline.annotations().get(label::ACCEPT_DATA_LOSS);
    let is_overruled = order.is_some_and(|it| it.trim() == REPLACE);
    let is_empty = checked.is_some_and(|it| it.latest.is_none());
    if is_standby || (spec.bootstrap.is_some() && (is_empty || is_overruled)) {
        return None;
    }
    if backup.restore_when_empty && status.is_none_or(|it| it.last_master.is_none()) {
        return Some(OwnStore::Restore);
    }
    // A restore from the same store reports its newest state itself.
    let is_elsewhere = location(&spec.bootstrap.as_ref()?.store) != location(&backup.store);
    (is_elsewhere && checked.is_none()).then_some(OwnStore::Check)
}

/// Makes every master reject writes. The directives go into the file, so they outlast restarts.
fn fence(data: &mut Data) {
    data.custom
        .retain(|it| !it.name.starts_with("min-replicas-"));
    // This also resets `min-replicas-max-lag`, where 0 would disable the check.
    let lines = [
        format!("min-replicas-to-write {FENCE_REPLICAS}"),
        "min-replicas-max-lag 10".to_owned(),
    ];
    let parsed = lines.iter().filter_map(|line| directive::parse(line).ok()?);
    data.custom.extend(parsed);
}

fn target(spec: &BootstrapSpec, problems: &mut Problems) -> Target {
    let fields = [&spec.backup, &spec.time, &spec.before, &spec.rdb];
    let target = match fields.map(|it| it.as_deref().filter(|text| !text.is_empty())) {
        [Some("latest"), None, None, None] => Ok(Target::LatestBackup),
        [Some(id), None, None, None] => Ok(Target::Backup(id.to_owned())),
        [None, None | Some("latest"), None, None] => Ok(Target::LatestTime),
        [None, Some(time), None, None] => time.parse().map(Target::Time).map_err(|_| {
            "time must be latest, or a time with its zone such as 2027-01-31T12:00:00Z"
        }),
        [None, None, Some("lastFlush"), None] => Ok(Target::BeforeLastFlush),
        [None, None, Some(position), None] => position.parse().map(Target::Before).map_err(|_| {
            "before must be lastFlush, or a REPLICATION_ID:OFFSET that kubectl pipeline backups shows"
        }),
        [None, None, None, Some(path)] if path.split('/').any(|part| part == "..") => {
            Err("rdb must be a path within the store, without ..")
        }
        [None, None, None, Some(path)] => Ok(Target::Rdb(path.to_owned())),
        _ => Err(ONE_TARGET),
    };
    target.unwrap_or_else(|why| {
        problems.add("spec.bootstrap", why);
        Target::LatestBackup
    })
}

/// Validates a source. Empty strings count as unset.
fn source(spec: &SourceSpec, problems: &mut Problems) -> SourceSpec {
    let field = "spec.standby.source";
    let mut source = spec.clone();
    let mut texts = vec![
        &mut source.address,
        &mut source.replica_address,
        &mut source.secret_name,
        &mut source.password_key,
    ];
    if let Some(it) = &mut source.sentinel {
        texts.extend([
            &mut it.master_name,
            &mut it.secret_name,
            &mut it.password_key,
        ]);
    }
    if let Some(it) = &mut source.tls {
        texts.extend([&mut it.secret_name, &mut it.server_name]);
    }
    for text in texts {
        text.take_if(|it| it.is_empty());
    }
    let sentinel = source.sentinel.as_ref();
    if source.address.is_some() == sentinel.is_some_and(|it| !it.addresses.is_empty()) {
        problems.add(field, ONE_SOURCE);
    }
    let servers = source.address.iter().chain(&source.replica_address);
    let mut addresses = servers.chain(sentinel.into_iter().flat_map(|it| &it.addresses));
    // The value is not repeated in the message, because a URL may contain a password.
    if !addresses.all(|it| is_address(it)) {
        let why =
            "each address must be host:port, such as redis.example.com:6379 or [fd00::1]:6379";
        problems.add(field, why);
    }
    let of_sentinel = sentinel.map(|it| (&it.secret_name, &it.password_key));
    for (secret, key) in of_sentinel
        .into_iter()
        .chain([(&source.secret_name, &source.password_key)])
    {
        if key
            .as_ref()
            .is_some_and(|key| secret.is_none() || !is_name(key))
        {
            problems.add(
                field,
                "passwordKey must name a key of the Secret in secretName",
            );
        }
    }
    source
}

fn is_address(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| {
        let is_host = is_name(host) || text.parse::<SocketAddr>().is_ok();
        is_host && port.parse::<u16>().is_ok_and(|port| port > 0)
    })
}

fn is_name(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    !text.is_empty() && text.chars().all(is_plain)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::controller::resolve::{Defaults, resolve};

    fn resolved(spec: &Value, status: &Value) -> Result<Resolved, String> {
        let mut pipeline = Pipeline::new(
            "tea",
            serde_json::from_value(spec.clone()).map_err(|it| it.to_string())?,
        );
        pipeline.status = serde_json::from_value(status.clone()).map_err(|it| it.to_string())?;
        resolve(&pipeline, &Defaults::default()).map_err(|it| it.to_string())
    }

    fn bootstrap(mut target: Value) -> Value {
        target["store"] = json!({"claimName": "backups"});
        json!({"bootstrap": target})
    }

    #[test]
    fn each_target_is_parsed() {
        let position = format!("{}:7", "a".repeat(40));
        let noon = Target::Time("2027-01-01T12:00:00Z".parse().unwrap());
        for (written, expected) in [
            (json!({}), Target::LatestTime),
            (json!({"backup": ""}), Target::LatestTime),
            (json!({"backup": "latest"}), Target::LatestBackup),
            (json!({"backup": "b1"}), Target::Backup("b1".to_owned())),
            (json!({"time": "latest"}), Target::LatestTime),
            (json!({"time": "2027-01-01T13:00:00+01:00"}), noon),
            (json!({"before": "lastFlush"}), Target::BeforeLastFlush),
            (
                json!({"before": position}),
                Target::Before(position.parse().unwrap()),
            ),
            (
                json!({"rdb": "a/dump.rdb"}),
                Target::Rdb("a/dump.rdb".to_owned()),
            ),
        ] {
            let request = resolved(&bootstrap(written), &Value::Null).unwrap().follow;
            assert!(matches!(*request.origin.unwrap(), Origin::Restore(_, it) if it == expected));
        }
    }

    #[test]
    fn bad_input_is_refused_without_echoing_credentials() {
        let standby = |source: Value| json!({"standby": {"source": source}});
        let mut both = bootstrap(json!({}));
        both["standby"] = json!({"source": {"address": "old:6379"}});
        for (spec, expected) in [
            (bootstrap(json!({"time": "2027-01-01 12:00"})), "its zone"),
            (bootstrap(json!({"before": "12"})), "lastFlush"),
            (bootstrap(json!({"rdb": "../x"})), "within the store"),
            (bootstrap(json!({"rdb": "x", "time": "latest"})), ONE_TARGET),
            (standby(json!({"address": ""})), ONE_SOURCE),
            (standby(json!({"address": "old"})), "host:port"),
            (
                standby(json!({"address": "redis://:hunter2@old:6379"})),
                "host:port",
            ),
            (
                standby(json!({"address": "[::1]:1", "secretName": "s", "passwordKey": "../x"})),
                "passwordKey",
            ),
            (both, "remove one"),
        ] {
            let error = resolved(&spec, &Value::Null).unwrap_err();
            assert!(
                error.contains(expected) && !error.contains("hunter2"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_section_can_be_removed_only_before_it_starts_or_after_promotion() {
        for section in ["restore", "standby"] {
            let is_valid =
                |stage| resolved(&json!({}), &json!({section: {"stage": stage}})).is_ok();
            let stages = ["Pending", "Demoting", "Following", "Promoting", "Promoted"];
            assert_eq!(stages.map(is_valid), [true, false, false, false, true]);
        }
    }

    #[test]
    fn the_own_store_is_read_before_bootstrap_and_never_for_a_group_that_serves() {
        let (check, restore) = (Some(OwnStore::Check), Some(OwnStore::Restore));
        let served = json!({"lastMaster": {"pod": "p", "address": "a"}});
        let stage = |stage: &str, own: bool| {
            let used = json!({"store": "pvc/own/", "isSource": own});
            json!({"restore": {"stage": stage, "backupStore": used}})
        };
        let held = |store: &str| {
            let checked = json!({"store": store, "latest": "2027-01-01T00:00:00Z"});
            json!({"restore": {"stage": "Pending", "backupStore": checked}})
        };
        for (has_bootstrap, when_empty, status, expected, inherits) in [
            (false, true, Value::Null, restore, true),
            (true, true, Value::Null, restore, true),
            (true, false, Value::Null, check, false),
            (false, false, Value::Null, None, false),
            (false, true, served, None, false),
            (true, true, stage("Pending", false), None, true),
            (true, false, held("pvc/own/"), None, false),
            (true, false, held("pvc/former/"), check, false),
            (true, true, held("pvc/own/"), restore, true),
            (
                true,
                false,
                json!({"restore": {"stage": "Following"}}),
                None,
                false,
            ),
            (false, false, stage("Pending", true), None, false),
            (false, false, stage("Following", true), restore, false),
            (false, true, stage("Promoted", true), None, true),
        ] {
            let mut spec = if has_bootstrap {
                bootstrap(json!({}))
            } else {
                json!({})
            };
            spec["backup"] = json!({"store": {"claimName": "own"}, "restoreWhenEmpty": when_empty});
            let request = resolved(&spec, &status).unwrap().follow;
            let found = (request.own_store, request.backup.unwrap().inherits);
            assert_eq!(found, (expected, inherits), "{spec} {status}");
        }
        let removed = resolved(&json!({}), &stage("Following", true)).unwrap_err();
        assert!(removed.contains("spec.backup"), "{removed}");
    }

    #[test]
    fn the_movers_of_a_resumed_group_restart_to_compare_its_data_with_the_store() {
        let spec = json!({"backup": {"store": {"claimName": "own"}, "continuous": {}}});
        let status =
            json!({"restore": {"stage": "Promoted", "source": RETAINED, "history": "a:7"}});
        let [new, resumed] = [Value::Null, status].map(|it| resolved(&spec, &it).unwrap());
        let link = resumed.follow.backup.as_ref().unwrap();
        assert!(link.inherits && link.kept_data.as_deref() == Some("a:7"));
        let [new, resumed] = [new, resumed].map(|it| {
            let mut objects = crate::render::backup::objects(&it);
            let archiver = objects.pop().unwrap();
            let archiver = archiver.downcast::<k8s_openapi::api::apps::v1::Deployment>();
            archiver.unwrap().annotations()[label::MADE_FOR].clone()
        });
        assert_ne!(new, resumed);
    }

    #[test]
    fn a_promoted_section_never_runs_again() {
        let mut spec = bootstrap(json!({"backup": "another"}));
        spec["standby"] = json!({"source": {"address": "old:6379"}, "promote": "Never"});
        let status = json!({"restore": {"stage": "Promoted"}, "standby": {"stage": "Promoted"}});
        assert_eq!(resolved(&spec, &status).unwrap().follow.origin, None);
    }

    #[test]
    fn read_only_overrides_custom_directives_and_restarts_no_pod() {
        let lines = ["min-slaves-to-write 1", "min-replicas-max-lag 0"];
        let mut spec = json!({"pipeline": {"customConfig": lines}});
        let writable = resolved(&spec, &Value::Null).unwrap();
        spec["readOnly"] = json!(true);
        let fenced = resolved(&spec, &Value::Null).unwrap();
        assert_eq!(fenced.data.live()["min-replicas-to-write"], "999");
        assert_eq!(fenced.data.live()["min-replicas-max-lag"], "10");
        assert_eq!(fenced.template_hashes, writable.template_hashes);
    }

    #[test]
    fn a_replication_user_needs_no_other_rights() {
        let user = json!({"name": "dr", "passwordSecret": {"name": "dr"}, "replication": true});
        let users = resolved(&json!({"auth": {"users": [user]}}), &Value::Null)
            .unwrap()
            .users;
        let rights = &users[0].rights;
        assert!(rights.starts_with("-acl "), "{rights}");
        assert!(rights.find("+psync") > rights.find("-psync"), "{rights}");
    }
}
