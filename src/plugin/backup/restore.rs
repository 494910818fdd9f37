//! The command `restore`: creates a Pipeline with `spec.bootstrap` and follows its progress.

use std::fs;

use anyhow::{Context as _, bail};
use jiff::{SignedDuration, Timestamp};
use kube::{ResourceExt as _, api::PostParams};
use pipeline_mover_api::Cause;
use serde_json::Value;

use super::{POLL, Progress, note, require_backups};
use crate::{
    api::{
        BootstrapSpec, Pipeline, PipelineSpec,
        condition::{self, ConditionType, Reason},
        names::Names,
    },
    controller::resolve::{Defaults, resolve},
    plugin::{
        arguments::{Format, backup::RestoreArguments},
        cluster::Cluster,
        say, written,
    },
};

pub(super) async fn run(cluster: &Cluster, arguments: &RestoreArguments) -> anyhow::Result<()> {
    let name = arguments.name.as_deref();
    let source = match &arguments.file {
        Some(file) => fs::read_to_string(file)
            .map_err(anyhow::Error::from)
            .and_then(|text| from_manifest(&text, name))
            .with_context(|| format!("reading {}", file.display()))?,
        None => cluster
            .get(name.unwrap_or_default())
            .await
            .context("reading the source; if it was deleted, pass its manifest with --file")?,
    };
    let (new, notes) = derive(&source, arguments)?;
    for line in &notes {
        note(line);
    }
    if arguments.dry_run {
        return say(&written(&new, Format::Yaml)?);
    }
    let name = new.name_any();
    let existing = cluster.pipelines.get_opt(&name).await?;
    match existing {
        None => {
            let created = cluster.pipelines.create(&PostParams::default(), &new).await;
            created.with_context(|| format!("creating pipeline/{name}"))?;
            say(&format!("Created pipeline/{name}\n"))?;
        }
        // An interrupted command can be repeated.
        Some(it) if it.spec.bootstrap == new.spec.bootstrap && !is_restored(&it) => {}
        Some(_) => bail!(
            "pipeline/{name} already exists, and a restore never overwrites data; choose another name with --into"
        ),
    }
    if arguments.no_wait {
        return Ok(());
    }
    let mut progress = Progress::new();
    loop {
        match state(&cluster.get(&name).await?, Timestamp::now())? {
            State::Running(message) => progress.show(message),
            State::Done(message) => {
                let service = new.names().data();
                return say(&format!(
                    "pipeline/{name} is ready at service/{service}: {message}\n"
                ));
            }
        }
        tokio::time::sleep(POLL).await;
    }
}

fn from_manifest(text: &str, name: Option<&str>) -> anyhow::Result<Pipeline> {
    // The parser's errors quote the input, which may contain Secrets.
    let documents = serde_saphyr::from_multiple::<Value>(text).ok();
    let mut found = documents.context("the file is not valid YAML")?;
    found.retain(|it| {
        it["kind"] == "Pipeline" && name.is_none_or(|name| it["metadata"]["name"] == name)
    });
    if found.len() > 1 {
        bail!("the file has several Pipelines; name one");
    }
    let found = found.pop().context("the file has no such Pipeline")?;
    Ok(serde_json::from_value(found)?)
}

/// The new Pipeline, and what the user should know about it.
fn derive(
    source: &Pipeline,
    arguments: &RestoreArguments,
) -> anyhow::Result<(Pipeline, Vec<String>)> {
    let backup = require_backups(source)?;
    let original = source.name_any();
    let name = match (&arguments.into, &arguments.file) {
        (Some(name), _) => name.clone(),
        (None, Some(_)) => original.clone(),
        (None, None) => format!("{original:.31}-restored"),
    };
    let is_newest = arguments.backup.is_none() && arguments.before_flush.is_none();
    let end = (is_newest && backup.continuous.is_some()).then(|| "latest".to_owned());
    let mut spec = source.spec.clone();
    spec.bootstrap = Some(BootstrapSpec {
        store: backup.store.clone(),
        backup: arguments.backup.clone(),
        time: arguments.to_time.clone().or(end),
        before: arguments.before_flush.clone(),
        rdb: None,
        resources: backup.resources.clone(),
        pod_template: backup.pod_template.clone(),
    });
    (spec.backup, spec.standby, spec.read_only) = (None, None, false);
    (spec.paused, spec.hibernated) = (None, None);
    let status = source.status.clone().unwrap_or_default();
    let has_lost = condition::holds(&status.conditions, ConditionType::DataLost) == Some(true);
    if has_lost && is_newest && arguments.to_time.is_none() {
        bail!(
            "pipeline/{original} lost data, so its newest backup may lack it too; \
             choose --to-time or --backup from: kubectl pipeline backups {original}"
        );
    }
    // The default image may have changed to one that cannot read the data.
    spec.pipeline.image = spec.pipeline.image.or(status.image);
    let mut notes = vec![format!(
        "pipeline/{name} takes no backups until you set its spec.backup, with a new prefix."
    )];
    if spec.auth.as_ref().is_some_and(|auth| auth.secret.is_none()) {
        let secret = Names::new(&name).auth_secret();
        notes.push(format!("It gets a new password, in secret/{secret}."));
    }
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
    let new = Pipeline::new(&name, spec);
    resolve(&new, &Defaults::default())?;
    Ok((new, notes))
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

fn is_restored(pipeline: &Pipeline) -> bool {
    let status = pipeline.status.as_ref();
    status.and_then(|it| condition::holds(&it.conditions, ConditionType::Restored)) == Some(true)
}

#[derive(Debug)]
enum State {
    Running(String),
    Done(String),
}

/// Whether to keep waiting. The progress shows the condition's message meanwhile.
fn may_pass(reason: &str, pipeline: &Pipeline, now: Timestamp) -> bool {
    if reason == Cause::TargetNotRecoverable.reason() {
        // The archive of an idle group advances only once a minute.
        let bootstrap = pipeline.spec.bootstrap.as_ref();
        let target = bootstrap.and_then(|it| it.time.as_ref()?.parse::<Timestamp>().ok());
        return target
            .is_some_and(|it| now.duration_since(it).abs() < SignedDuration::from_mins(2));
    }
    let passing = [
        Reason::Restoring,
        Reason::PodsStuck,
        Reason::Mover(Cause::StoreUnavailable),
    ];
    passing.map(Reason::as_str).contains(&reason)
}

/// How far the restore is. Fails if it needs a correction.
fn state(pipeline: &Pipeline, now: Timestamp) -> anyhow::Result<State> {
    let name = pipeline.name_any();
    let find = |kind: ConditionType| {
        let mut all = pipeline.status.as_ref()?.conditions.iter();
        all.find(|it| it.type_ == kind.as_str())
    };
    let (restored, ready) = (find(ConditionType::Restored), find(ConditionType::Ready));
    let mut checked = find(ConditionType::SpecAccepted)
        .into_iter()
        .chain(restored);
    if let Some(it) =
        checked.find(|it| it.status == "False" && !may_pass(&it.reason, pipeline, now))
    {
        bail!(
            "{}: {}\npipeline/{name} serves no data and keeps retrying. Fix the cause, or run: kubectl delete pipeline {name}",
            it.reason,
            it.message
        );
    }
    Ok(match restored.zip(ready) {
        None => State::Running("waiting for the operator".to_owned()),
        Some((restored, _)) if restored.status != "True" => {
            State::Running(restored.message.clone())
        }
        Some((_, ready)) if ready.status != "True" => State::Running(ready.message.clone()),
        Some((restored, _)) => State::Done(restored.message.clone()),
    })
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use serde_json::json;

    use super::*;
    use crate::plugin::arguments::{Arguments, Command, backup::BackupCommand};

    const MANIFEST: &str = "
kind: Secret
---
kind: Pipeline
metadata: { name: shop }
spec:
  readOnly: true
  tls: { secretName: shop }
  services: { additional: [{ name: redis, target: Master }] }
  backup: { store: { claimName: c }, continuous: {} }
status: { image: 'redis:7.4.1' }
";

    fn restored(line: &str) -> anyhow::Result<Value> {
        let words = ["plugin", "restore"].into_iter().chain(line.split(' '));
        let command = Arguments::try_parse_from(words)?.command;
        let Command::Backup(BackupCommand::Restore(arguments)) = command else {
            bail!("not a restore");
        };
        let source = from_manifest(MANIFEST, arguments.name.as_deref())?;
        Ok(json!(derive(&source, &arguments)?.0))
    }

    #[test]
    fn each_option_selects_one_target() {
        let time = "2027-01-01T12:00:00Z";
        for (line, field, value) in [
            ("shop", "time", "latest"),
            ("shop --backup latest", "backup", "latest"),
            ("--before-flush shop", "before", "lastFlush"),
            (&format!("shop --to-time {time}"), "time", time),
        ] {
            let expected = json!({ "store": { "claimName": "c" }, field: value });
            assert_eq!(restored(line).unwrap()["spec"]["bootstrap"], expected);
        }
    }

    #[test]
    fn bad_input_is_refused_before_anything_is_created() {
        for (line, complaint) in [
            ("shop --to-time noon", "spec.bootstrap: time"),
            ("shop --before-flush=1", "spec.bootstrap: before"),
            ("shop --before-flush --backup latest", "cannot be used with"),
            ("shop --into Shop", "metadata.name"),
            ("cart", "no such Pipeline"),
        ] {
            let error = restored(line).unwrap_err().to_string();
            assert!(error.contains(complaint), "{line}: {error}");
        }
    }

    #[test]
    fn a_group_that_lost_data_needs_an_explicit_target() {
        let lost = "conditions: [{ type: DataLost, status: 'True', lastTransitionTime: '2027-01-01T12:00:00Z' }], image:";
        let source = from_manifest(&MANIFEST.replace("image:", lost), None).unwrap();
        let mut arguments = RestoreArguments::default();
        let error = derive(&source, &arguments).unwrap_err();
        assert!(error.to_string().contains("--to-time"), "{error}");
        arguments.backup = Some("latest".to_owned());
        derive(&source, &arguments).unwrap();
    }

    #[test]
    fn the_command_waits_only_for_a_target_that_the_archive_is_about_to_reach() {
        let new = restored("shop --to-time 2027-01-01T12:00:00Z").unwrap();
        let new = serde_json::from_value(new).unwrap();
        for (now, waits) in [("11:00", false), ("12:01", true), ("12:03", false)] {
            let now = format!("2027-01-01T{now}:00Z").parse().unwrap();
            assert_eq!(may_pass("TargetNotRecoverable", &new, now), waits);
            assert!(!may_pass("ObjectDamaged", &new, now));
        }
    }

    #[test]
    fn a_copy_takes_neither_the_store_nor_the_addresses_of_its_source() {
        let copy = restored("shop").unwrap();
        assert_eq!(copy["metadata"]["name"], "shop-restored");
        assert_eq!(copy["spec"]["pipeline"]["image"], "redis:7.4.1");
        assert_eq!(copy["spec"]["tls"], json!({}));
        for field in ["backup", "readOnly", "services"] {
            assert!(copy["spec"][field].is_null(), "{field}");
        }
        let successor = restored("-f shop.yaml").unwrap();
        assert_eq!(successor["metadata"]["name"], "shop");
        assert_eq!(successor["spec"]["tls"]["secretName"], "shop");
    }
}
