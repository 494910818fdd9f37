//! The command `restore`: creates a Pipeline with `spec.bootstrap` and follows its progress.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use jiff::{Timestamp, Zoned};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::{ResourceExt as _, api::ObjectMeta};
use pipeline_mover_api::{Failure, catalogue::Catalogue, restore::Target};
use serde_json::{Value, json};
use tokio::time::sleep;

use self::class::Inheritance;
use super::{catalogue, preflight, require_backups};
use crate::{
    api::{
        BootstrapSpec, ConditionType, DataSpec, FollowStage, Pipeline, PipelineSpec, condition,
        label, names::Names,
    },
    controller::resolve::{Defaults, resolve},
    kubernetes::{decode::Decode as _, error::is_conflict},
    plugin::{
        cluster::{Cluster, edit, protection, session::Interrupted},
        commands::arguments::backup::RestoreArguments,
        output::{
            Format,
            error::describe,
            progress::{POLL, Progress, START_MAX, note},
            say, written,
        },
    },
};

mod bindings;
pub(super) mod class;
pub(super) mod sharded;
mod wait;

/// How long a restore is held up by a check whose pod does not start.
const CHECK_START_MAX: Duration = Duration::from_secs(45);
/// A status update makes an attempt to change the spec fail.
const UPDATE_ATTEMPTS: u32 = 5;
/// Annotations that kubectl maintains, or that are one-time requests.
const TRANSIENT: [&str; 4] = [
    "kubectl.kubernetes.io/last-applied-configuration",
    label::ACCEPT_DATA_LOSS,
    label::ROTATE_PASSWORDS,
    label::SWITCHOVER_TO,
];

pub(super) async fn run(
    cluster: anyhow::Result<Cluster>,
    source: &Pipeline,
    inheritance: &Inheritance,
    arguments: &RestoreArguments,
) -> anyhow::Result<()> {
    let target = preflight::target(arguments, &Zoned::now())?;
    let mut derived = derive(source, arguments, target)?;
    let mut manifest = json!(derived.new);
    manifest["spec"] = inheritance.spec(&mut derived)?;
    if arguments.dry_run {
        return derived.print(&manifest);
    }
    let cluster = &cluster?;
    let (name, is_from_file) = (derived.new.name_any(), arguments.file.is_some());
    let existing = unfinished(cluster, &derived.new).await?;
    if !arguments.yes {
        let image = arguments.image.as_deref();
        Box::pin(check(cluster, source, &derived, is_from_file, image)).await?;
    }
    if existing.is_some() {
        Box::pin(correct(
            cluster,
            &derived.new,
            &manifest["spec"],
            is_from_file,
        ))
        .await?;
    } else {
        let created = Box::pin(edit::put::<Pipeline>(cluster, &manifest)).await;
        created.with_context(|| format!("creating pipeline/{name}"))?;
        say(&format!("Created pipeline/{name}\n"))?;
    }
    for line in &derived.notes {
        note(line);
    }
    if arguments.no_wait {
        return Ok(());
    }
    let message = wait::until_ready(cluster, &name).await?;
    let service = derived.new.names().data();
    say(&format!(
        "pipeline/{name} is ready at service/{service}: {message}\n"
    ))
}

/// The Pipeline of an earlier attempt, which has served no data. Waits for one that is being deleted.
async fn unfinished(cluster: &Cluster, new: &Pipeline) -> anyhow::Result<Option<Pipeline>> {
    let (name, mut progress) = (new.name_any(), Progress::new());
    loop {
        let left = match cluster.pipelines.get_opt(&name).await? {
            Some(existing) if existing.metadata.deletion_timestamp.is_none() => {
                ensure!(
                    is_correctable(&existing, new),
                    "pipeline/{name} already exists; choose another name with --into, or roll it back with --in-place"
                );
                return Ok(Some(existing));
            }
            Some(_) => format!("pipeline/{name}"),
            // The new Pipeline would find the old servers' data.
            None => match cluster
                .pods(&name)
                .await?
                .iter()
                .find(|pod| new.names().ordinal(&pod.name_any()).is_some())
            {
                Some(pod) => format!("pod/{}", pod.name_any()),
                None => return Ok(None),
            },
        };
        ensure!(
            progress.elapsed() < START_MAX,
            "{left} of the former Pipeline is still there; delete it, or choose another name with --into"
        );
        progress.show(format!("waiting until {left} is deleted"));
        sleep(POLL).await;
    }
}

/// Whether `existing` is a restore from the same store that has not finished.
fn is_correctable(existing: &Pipeline, new: &Pipeline) -> bool {
    let [ours, theirs] = [new, existing].map(|it| it.spec.bootstrap.as_ref().map(|it| &it.store));
    let stage = existing
        .status
        .as_ref()
        .and_then(|it| Some(it.restore.as_ref()?.stage));
    match stage {
        Some(FollowStage::Promoted) => false,
        Some(FollowStage::Promoting) => existing.spec.bootstrap == new.spec.bootstrap,
        None | Some(FollowStage::Pending | FollowStage::Demoting | FollowStage::Following) => {
            ours == theirs
        }
    }
}

/// Gives an unfinished restore the new target. A manifest's other settings may have been corrected too.
async fn correct(
    cluster: &Cluster,
    new: &Pipeline,
    spec: &Value,
    is_from_file: bool,
) -> anyhow::Result<()> {
    let name = new.name_any();
    for _ in 0..UPDATE_ATTEMPTS {
        let existing = unfinished(cluster, new).await?;
        let existing = existing
            .with_context(|| format!("pipeline/{name} was deleted; run the command again"))?;
        let Some(corrected) = amended(&existing, spec, is_from_file) else {
            return Ok(());
        };
        ensure_target_not_applied(&existing.metadata, &["spec"])?;
        match Box::pin(edit::put::<Pipeline>(cluster, &corrected)).await {
            Ok(()) => {
                return say(&format!(
                    "Updated the unfinished restore of pipeline/{name}\n"
                ));
            }
            Err(error) if error.downcast_ref::<kube::Error>().is_some_and(is_conflict) => {}
            Err(error) => return Err(error.context(format!("updating pipeline/{name}"))),
        }
    }
    bail!("pipeline/{name} keeps changing; run the command again")
}

/// `root` is the path of the spec or template.
fn ensure_target_not_applied(metadata: &ObjectMeta, root: &[&str]) -> anyhow::Result<()> {
    for field in ["backup", "time", "before", "rdb"] {
        let mut path = root.to_vec();
        path.extend(["bootstrap", field]);
        edit::ensure_not_applied(metadata, &path)?;
    }
    Ok(())
}

/// `existing` with the target of the `new` spec, unless that changes nothing.
fn amended(existing: &Pipeline, new: &Value, is_from_file: bool) -> Option<Value> {
    let before = existing.spec.as_written();
    let mut spec = if is_from_file { new } else { &before }.clone();
    if let Some(backup) = before.get("backup") {
        spec["backup"] = backup.clone();
    }
    spec["bootstrap"] = new["bootstrap"].clone();
    let is_same = PipelineSpec::decode_value(&spec).is_ok_and(|it| it == existing.spec);
    let mut object = json!(existing);
    object["spec"] = spec;
    (!is_same).then_some(object)
}

/// The operator repeats these checks, so a user who may not create pods can still restore.
async fn check(
    cluster: &Cluster,
    source: &Pipeline,
    derived: &Derived,
    is_from_file: bool,
    image: Option<&str>,
) -> anyhow::Result<()> {
    let found = catalogue::read(cluster, source, is_from_file, image, CHECK_START_MAX).await;
    judge(found, |found| {
        preflight::check(
            found,
            &derived.target,
            &derived.data_spec(),
            Timestamp::now(),
        )
    })
}

fn judge(
    found: anyhow::Result<Catalogue>,
    check: impl FnOnce(&Catalogue) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let checked = match found {
        Ok(found) => check(&found),
        Err(error) if error.is::<Failure>() || error.is::<Interrupted>() => Err(error),
        Err(error) => {
            note(&format!(
                "Continuing without a check of the store: {}",
                describe(error)
            ));
            Ok(())
        }
    };
    checked.context("nothing was restored (--yes skips this check)")
}

struct Derived {
    /// Its spec includes the values of the source's class.
    new: Pipeline,
    target: Target,
    /// What the user should know about the new Pipeline.
    notes: Vec<String>,
}

impl Derived {
    /// The spec that the data pods start with. A restore starts at the memory limit that it may grow to.
    fn data_spec(&self) -> DataSpec {
        let mut spec = self.new.as_new_group().spec.pipeline;
        let maintenance = self.new.spec.maintenance.clone();
        let bound = maintenance.and_then(|it| it.grow_to?.memory);
        let limits = spec.resources.as_mut().and_then(|it| it.limits.as_mut());
        if let Some((limits, bound)) = limits.zip(bound) {
            limits.insert("memory".to_owned(), Quantity(bound));
        }
        spec
    }

    fn print(&self, manifest: &Value) -> anyhow::Result<()> {
        for line in &self.notes {
            note(line);
        }
        say(&written(manifest, Format::Yaml)?)
    }
}

/// After a data loss, the newest state may be the empty one, so the user has to choose.
fn require_target_after_loss(source: &Pipeline, target: Option<&Target>) -> anyhow::Result<()> {
    let (original, mut status) = (source.name_any(), source.status.iter());
    let has_lost =
        status.any(|it| condition::holds(&it.conditions, ConditionType::DataLost) == Some(true));
    ensure!(
        !has_lost || target.is_some(),
        "pipeline/{original} lost data, so its newest backup may lack it too; \
         choose --to-time or --backup from: kubectl pipeline backups {original}"
    );
    Ok(())
}

fn derive(
    source: &Pipeline,
    arguments: &RestoreArguments,
    target: Option<Target>,
) -> anyhow::Result<Derived> {
    let backup = require_backups(source)?;
    let original = source.name_any();
    let name = match (&arguments.into, &arguments.file) {
        (Some(name), _) => name.clone(),
        (None, Some(_)) => original.clone(),
        (None, None) => format!("{original:.31}-restored"),
    };
    let status = source.status.clone().unwrap_or_default();
    require_target_after_loss(source, target.as_ref())?;
    let target = target.unwrap_or(match backup.continuous {
        Some(_) => Target::LatestTime,
        None => Target::LatestBackup,
    });
    let exact = protection::spec_of_copy(source);
    let is_bare_manifest = exact.is_none();
    let mut spec = exact.unwrap_or_else(|| source.spec.clone());
    spec.bootstrap = Some(BootstrapSpec {
        backup: arguments.backup.clone(),
        time: match &target {
            Target::Time(time) => Some(time.to_string()),
            Target::LatestTime => Some("latest".to_owned()),
            Target::LatestBackup
            | Target::Backup(_)
            | Target::Before(_)
            | Target::BeforeLastFlush
            | Target::Rdb(_) => None,
        },
        before: arguments.before_flush.clone(),
        ..catalogue::bootstrap_from(backup)
    });
    (spec.backup, spec.standby, spec.read_only) = (None, None, false);
    (spec.paused, spec.hibernated) = (None, None);
    // The default image may have changed to one that cannot read the data.
    spec.pipeline.image = spec.pipeline.image.or(status.image);
    let mut notes = Vec::new();
    if backup.restore_when_empty && name == original {
        let text = "Pause any GitOps tool until this ends: applying the manifest would let restoreWhenEmpty choose the newest data.";
        notes.push(text.to_owned());
    }
    notes.extend(password_notes(&name, &spec, is_bare_manifest));
    if name != original {
        let explained =
            |field| format!("spec.{field} is omitted: it is tied to {original}'s addresses.");
        notes.extend(remove_addresses(&mut spec).into_iter().map(explained));
    }
    if condition::holds(&status.conditions, ConditionType::Archiving) == Some(false) {
        notes.push(format!(
            "The archive may lack recent writes and flushes; see kubectl pipeline backups {original}"
        ));
    }
    let mut new = Pipeline::new(&name, spec);
    // A GitOps tool would prune a copy that has the labels of a live Pipeline.
    if arguments.file.is_some() {
        let (from, to) = (&source.metadata, &mut new.metadata);
        (to.namespace, to.labels) = (from.namespace.clone(), from.labels.clone());
        let mut annotations = source.annotations().clone();
        annotations.retain(|key, _| !TRANSIENT.contains(&key.as_str()));
        to.annotations = Some(annotations).filter(|all| !all.is_empty());
    }
    if name != original {
        notes.extend(bindings::rename(&mut new));
    }
    resolve(&new.as_new_group(), &Defaults::default())?;
    Ok(Derived { new, target, notes })
}

/// What the user has to know about the logins of the new Pipeline.
fn password_notes(name: &str, spec: &PipelineSpec, is_bare_manifest: bool) -> Vec<String> {
    let mut notes = Vec::new();
    if is_bare_manifest && spec.auth.is_none() && !spec.no_password {
        let text = "It needs a password, like any new group. If the original had none, add spec.noPassword to the manifest.";
        notes.push(text.to_owned());
    }
    if !spec.no_password && spec.auth.iter().all(|auth| auth.secret.is_none()) {
        let secret = Names::new(name).auth_secret();
        notes.push(format!("It gets a new password, in secret/{secret}."));
    }
    notes
}

/// Removes the fields that a Pipeline of another name cannot share, and returns their paths.
fn remove_addresses(spec: &mut PipelineSpec) -> Vec<&'static str> {
    let services = std::mem::take(&mut spec.services.additional);
    let certificate = spec.tls.as_mut().and_then(|tls| tls.secret_name.take());
    let omitted = [
        (!services.is_empty()).then_some("services.additional"),
        spec.networking
            .external
            .take()
            .map(|_| "networking.external"),
        certificate.map(|_| "tls.secretName"),
    ];
    omitted.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::plugin::{
        cluster::protection::tests::{with_defaults, without_defaults},
        commands::arguments::{Arguments, Command, backup::BackupCommand},
        source::manifest,
    };

    const MANIFEST: &str = "
kind: Secret
---
kind: Pipeline
metadata: { name: shop, namespace: basket, labels: { team: a }, annotations: { note: b, kubernetes.lol/accept-data-loss: replace } }
spec:
  readOnly: true
  later: { a: 1 }
  auth:
    users:
      - { name: a, passwordSecret: { name: generated }, permissions: +get }
      - { name: b, passwordSecret: { name: own }, permissions: +get }
  bindings: [{ user: a, secretName: a, generatePassword: true }, { user: b, secretName: b }]
  tls: { secretName: shop }
  services: { additional: [{ name: redis, target: Master }] }
  backup: { store: { claimName: c }, continuous: {} }
status: { image: 'redis:7.4.1', later: {} }
";

    fn restored(line: &str) -> anyhow::Result<Value> {
        let words = ["plugin", "restore"].into_iter().chain(line.split(' '));
        let command = Arguments::try_parse_from(words)?.command;
        let Command::Backup(BackupCommand::Restore(arguments)) = command else {
            bail!("not a restore");
        };
        let source = manifest::parse(MANIFEST, arguments.name.as_deref(), None)?;
        let now: Timestamp = "2027-01-01T12:05:00Z".parse()?;
        let target = preflight::target(&arguments, &now.to_zoned(jiff::tz::TimeZone::UTC))?;
        Ok(json!(derive(&source, &arguments, target)?.new))
    }

    #[test]
    fn each_option_selects_one_target() {
        let time = "2027-01-01T12:00:00Z";
        for (line, field, value) in [
            ("shop", "time", "latest"),
            ("shop --backup latest", "backup", "latest"),
            ("--before-flush shop", "before", "lastFlush"),
            (&format!("shop --to-time {time}"), "time", time),
            ("shop --to-time -5m", "time", time),
        ] {
            let expected = json!({ "store": { "claimName": "c" }, field: value });
            assert_eq!(restored(line).unwrap()["spec"]["bootstrap"], expected);
        }
    }

    #[test]
    fn bad_input_is_refused_before_anything_is_created() {
        for (line, complaint) in [
            ("shop --to-time noon", "--to-time"),
            ("shop --to-time 2027-01-02", "in the future"),
            ("shop --before-flush=1", "--before-flush"),
            ("shop --before-flush --backup latest", "cannot be used with"),
            ("shop --into Shop", "metadata.name"),
            ("cart", "no such Pipeline"),
        ] {
            let error = restored(line).unwrap_err().to_string();
            assert!(error.contains(complaint), "{line}: {error}");
        }
    }

    #[test]
    fn a_backup_is_checked_against_the_memory_bound() {
        let sized = "maintenance: { growTo: { memory: 8Gi } }\n  pipeline: { resources: { limits: { memory: 1Gi } } }";
        let text = MANIFEST.replace("readOnly: true", sized);
        let source = manifest::parse(&text, None, None).unwrap();
        let derived = derive(&source, &RestoreArguments::default(), None).unwrap();
        let spec = json!(derived.data_spec());
        assert_eq!(spec["resources"]["limits"]["memory"], "8Gi");
    }

    fn copy_of(status: &Value) -> Derived {
        let spec = json!({ "backup": { "store": { "claimName": "c" } } });
        let source = json!({ "metadata": { "name": "shop" }, "spec": spec, "status": status });
        let source = serde_json::from_value(source).unwrap();
        derive(&source, &RestoreArguments::default(), None).unwrap()
    }

    #[test]
    fn a_copy_states_the_defaults_of_its_source() {
        let copy = copy_of(&with_defaults());
        let spec = json!(copy.new.spec);
        assert!(copy.new.spec.auth.is_some() && !copy.new.spec.no_password);
        assert_eq!(spec["pipeline"]["storage"]["size"], "2Gi");
        assert_eq!(spec["pipeline"]["resources"]["limits"]["memory"], "512Mi");
        assert!(copy.notes.concat().contains("pipeline-shop-restored-auth"));
    }

    #[test]
    fn a_copy_opts_out_of_what_its_source_lacks() {
        let copy = copy_of(&without_defaults());
        let spec = json!(copy.new.spec);
        assert!(copy.new.spec.auth.is_none() && copy.new.spec.no_password);
        assert_eq!(spec["pipeline"]["storage"]["emptyDir"], json!({}));
        assert!(spec["pipeline"]["resources"]["requests"]["memory"].is_string());
        assert!(spec["pipeline"]["resources"]["limits"].is_null());
        assert!(!copy.notes.concat().contains("password"));
    }

    #[test]
    fn a_manifest_without_a_status_opts_out_of_nothing() {
        let copy = copy_of(&Value::Null);
        assert!(!copy.new.spec.no_password && copy.new.spec.pipeline.storage.is_none());
        assert!(copy.notes.concat().contains("add spec.noPassword"));
        let checked = json!(copy.data_spec());
        assert_eq!(checked["resources"]["limits"]["memory"], "512Mi");
    }

    #[test]
    fn a_manifest_may_rely_on_the_default_volume() {
        let text = "{ kind: Pipeline, metadata: { name: shop }, spec: { durability: AckedDurable, backup: { store: { claimName: c } } } }";
        let source = manifest::parse(text, None, None).unwrap();
        derive(&source, &RestoreArguments::default(), None).unwrap();
    }

    #[test]
    fn a_group_that_lost_data_needs_an_explicit_target() {
        let lost = "conditions: [{ type: DataLost, status: 'True', lastTransitionTime: '2027-01-01T12:00:00Z' }], image:";
        let source = manifest::parse(&MANIFEST.replace("image:", lost), None, None).unwrap();
        let arguments = RestoreArguments::default();
        let error = derive(&source, &arguments, None).err().unwrap();
        assert!(error.to_string().contains("--to-time"), "{error}");
        derive(&source, &arguments, Some(Target::LatestBackup)).unwrap();
    }

    #[test]
    fn only_an_unfinished_restore_from_the_same_store_is_corrected() {
        let new = serde_json::from_value(restored("shop --backup latest").unwrap()).unwrap();
        let earlier = |stage: &str, claim: &str| {
            let mut earlier = restored("shop --backup missing").unwrap();
            earlier["spec"]["bootstrap"]["store"]["claimName"] = claim.into();
            earlier["status"] = json!({ "restore": { "stage": stage } });
            is_correctable(&serde_json::from_value(earlier).unwrap(), &new)
        };
        let stages = ["Pending", "Following", "Promoting", "Promoted"];
        assert_eq!(
            stages.map(|stage| earlier(stage, "c")),
            [true, true, false, false]
        );
        assert!(!earlier("Pending", "other"));
        assert!(!is_correctable(
            &manifest::parse(MANIFEST, None, None).unwrap(),
            &new
        ));
    }

    #[test]
    fn a_copy_takes_neither_the_store_nor_the_addresses_of_its_source() {
        let copy = restored("shop").unwrap();
        assert_eq!(copy["metadata"], json!({ "name": "shop-restored" }));
        assert_eq!(copy["spec"]["pipeline"]["image"], "redis:7.4.1");
        assert_eq!(copy["spec"]["tls"], json!({}));
        for field in ["backup", "readOnly", "services"] {
            assert!(copy["spec"][field].is_null(), "{field}");
        }
        let successor = restored("-f shop.yaml").unwrap();
        let metadata = json!({ "name": "shop", "namespace": "basket", "labels": { "team": "a" }, "annotations": { "note": "b" } });
        assert_eq!(successor["metadata"], metadata);
        assert_eq!(successor["spec"]["tls"]["secretName"], "shop");
    }

    #[test]
    fn only_a_copy_renames_binding_secrets_and_generated_passwords() {
        for (line, expected) in [
            ("shop --into x", ["a-x", "b-x", "generated-x", "own"]),
            ("-f shop.yaml", ["a", "b", "generated", "own"]),
        ] {
            let spec = &restored(line).unwrap()["spec"];
            let bindings = [0, 1].map(|it| &spec["bindings"][it]["secretName"]);
            let passwords = [0, 1].map(|it| &spec["auth"]["users"][it]["passwordSecret"]["name"]);
            assert_eq!(json!([bindings, passwords].concat()), json!(expected));
        }
    }

    #[test]
    fn a_restore_and_its_correction_keep_unknown_fields() {
        for line in ["shop", "-f shop.yaml"] {
            assert_eq!(restored(line).unwrap()["spec"]["later"], json!({ "a": 1 }));
        }
        let mut new = manifest::parse(MANIFEST, None, None)
            .unwrap()
            .spec
            .as_written();
        new["later"]["a"] = json!(2);
        new["bootstrap"] = json!({ "store": { "claimName": "c" } });
        for (is_from_file, expected) in [(false, 1), (true, 2)] {
            let existing = manifest::parse(MANIFEST, None, None).unwrap();
            let object = amended(&existing, &new, is_from_file).unwrap();
            assert_eq!(object["spec"]["later"]["a"], expected);
            assert!(object["spec"]["pipeline"]["replicas"].is_null());
            let existing = Pipeline::decode_value(&object).unwrap();
            assert_eq!(amended(&existing, &new, is_from_file), None);
        }
    }
}
