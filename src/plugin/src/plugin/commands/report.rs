//! The command `report`: writes a group's status, objects, events, logs and versions into one archive for a bug report.
//!
//! It collects what the user has the permission to read, and lists what is missing. Of Secrets it requests only the metadata, so
//! their data never reaches this process. Objects and logs pass through `redaction`.

use std::{
    fs::{File, OpenOptions},
    io::Write as _,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use flate2::{Compression, write::GzEncoder};
use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use k8s_openapi::api::{
    apps::v1::{ControllerRevision, ReplicaSet},
    core::v1::{Event, PersistentVolumeClaim, Pod, Secret},
};
use kube::{
    ResourceExt as _,
    api::{ApiResource, DynamicObject, ListParams, LogParams, TypeMeta},
};
use serde::Serialize;
use serde_json::json;

use super::{
    explain,
    history::History,
    screen::{Overview, sharded},
};
use crate::{
    api::{names::Names, yaml},
    kubernetes::{error::is_unknown_kind, kind::Kind, request::Api},
    plugin::{
        cluster::{Cluster, group::Group, of_group},
        output::{error::describe, progress::with_progress, say},
    },
};

mod redaction;

/// How many lines are kept from the end of each log.
const LOG_LINES: i64 = 5_000;
/// How many logs are read at once.
const LOGS_AT_ONCE: usize = 8;
/// Selects the pods of the operator.
const OPERATOR: &str = "app.kubernetes.io/name=pipelineoperator";

/// The files of a report, and the items that could not be read.
#[derive(Debug, Default)]
struct Report {
    files: Vec<(String, String)>,
    missing: Vec<String>,
}

impl Report {
    /// Reads everything about a Pipeline.
    ///
    /// # Errors
    /// When the Pipeline or its pods cannot be read. Any other failure to read is only recorded.
    async fn collect(cluster: &Cluster, name: &str) -> anyhow::Result<Self> {
        let (pipeline, pods) = (cluster.stored(name).await?, cluster.pods(name).await?);
        let (overview, now) = (Overview::of(&pipeline.effective(), &pods), Timestamp::now());
        let events = cluster.events(&pipeline).await;
        let explained = explain::text(&overview, events.as_deref().unwrap_or_default(), now);
        let history = History::of(&pipeline, events);
        let mut report = Self::default();
        report.add("status.txt", redaction::sentence(&overview.text(now)));
        report.add("explain.txt", redaction::sentence(&explained));
        report.add("history.txt", redaction::sentence(&history.text(now)));
        report.add_object("pipeline.yaml", &pipeline)?;
        report.add_object("pods.yaml", &pods)?;
        report.add_versions(cluster, now).await?;
        report.add_objects(cluster, name).await?;
        report.add_secrets(cluster, name).await;
        report.add_events(cluster, name).await?;
        report.add_logs(cluster, &pods).await;
        report.add_operator(cluster, name).await;
        if !report.missing.is_empty() {
            let missing = report.missing.join("\n") + "\n";
            report.add("missing.txt", missing);
        }
        Ok(report)
    }

    /// Reads a sharded Pipeline, and each shard into a folder of its own.
    async fn collect_shards(cluster: &Cluster, name: &str) -> anyhow::Result<Self> {
        let (parent, shards) = (
            cluster.stored_parent(name).await?,
            cluster.shards(name).await?,
        );
        let status = sharded::Overview::of(&parent.effective(), &shards).text();
        let mut report = Self::default();
        report.add("status.txt", redaction::sentence(&status));
        report.add_object("shardedpipeline.yaml", &parent)?;
        report.add_events(cluster, name).await?;
        report.add_operator(cluster, name).await;
        for shard in &shards {
            let shard = shard.name_any();
            let Self { files, missing } = Box::pin(Self::collect(cluster, &shard)).await?;
            for (file, text) in files {
                report.add(format!("{shard}/{file}"), text);
            }
            report
                .missing
                .extend(missing.iter().map(|why| format!("{shard}: {why}")));
        }
        Ok(report)
    }

    fn add(&mut self, name: impl Into<String>, text: impl Into<String>) {
        self.files.push((name.into(), text.into()));
    }

    fn add_object(&mut self, name: &str, object: &impl Serialize) -> anyhow::Result<()> {
        let mut object = serde_json::to_value(object).context("writing an object")?;
        redaction::redact(&mut object);
        let text = yaml::to_string(&object).context("writing YAML")?;
        self.add(name, text);
        Ok(())
    }

    async fn add_versions(&mut self, cluster: &Cluster, now: Timestamp) -> anyhow::Result<()> {
        let server = cluster.client.apiserver_version().await;
        let server = server.map_or_else(describe, |info| info.git_version);
        let versions = json!({
            "plugin": env!("CARGO_PKG_VERSION"),
            "kubernetes": server,
            "time": now.to_string(),
        });
        self.add_object("versions.yaml", &versions)
    }

    async fn add_objects(&mut self, cluster: &Cluster, name: &str) -> anyhow::Result<()> {
        let ours = ListParams::default().labels(&of_group(name));
        for resource in resources() {
            let plural = &resource.plural;
            let all: Api<DynamicObject> =
                Api::namespaced_with(cluster.client.clone(), &cluster.namespace, &resource);
            match all.list(&ours).await {
                Ok(mut found) => {
                    // The items of a list do not carry their kind.
                    for object in &mut found.items {
                        object.types = Some(TypeMeta {
                            api_version: resource.api_version.clone(),
                            kind: resource.kind.clone(),
                        });
                    }
                    self.add_object(&format!("{plural}.yaml"), &found.items)?;
                }
                // Without the CRD there are no such objects to miss.
                Err(error) if is_unknown_kind(&error) => {}
                Err(error) => self.missing.push(format!("{plural}: {}", describe(error))),
            }
        }
        Ok(())
    }

    /// Lists the names of the Secrets, without requesting their data.
    async fn add_secrets(&mut self, cluster: &Cluster, name: &str) {
        let all = cluster.api::<Secret>();
        let ours = ListParams::default().labels(&of_group(name));
        match all.list_metadata(&ours).await {
            // Only the names, because the annotations contain hashes of the data.
            Ok(found) => {
                let names = found.items.iter().map(|known| known.name_any() + "\n");
                self.add("secrets.txt", names.collect::<String>());
            }
            Err(error) => self.missing.push(format!("secrets: {}", describe(error))),
        }
    }

    /// Adds the events of the Pipeline, and of the objects whose names begin like those of its data pods or Dukes.
    async fn add_events(&mut self, cluster: &Cluster, name: &str) -> anyhow::Result<()> {
        let all = cluster.api::<Event>();
        let names = Names::new(name);
        let is_ours = |event: &Event| {
            let about = event.involved_object.name.as_deref().unwrap_or_default();
            about == name || about.starts_with(&names.data()) || about.starts_with(&names.duke())
        };
        match all.list(&ListParams::default()).await {
            Ok(found) => {
                let events: Vec<&Event> =
                    found.items.iter().filter(|event| is_ours(event)).collect();
                self.add_object("events.yaml", &events)
            }
            Err(error) => {
                self.missing.push(format!("events: {}", describe(error)));
                Ok(())
            }
        }
    }

    /// The logs of all containers, also from before their last restart.
    async fn add_logs(&mut self, cluster: &Cluster, pods: &[Pod]) {
        let api = cluster.api::<Pod>();
        let wanted = pods.iter().flat_map(|pod| {
            let name = pod.name_any();
            let containers = pod
                .status
                .iter()
                .flat_map(|status| &status.container_statuses);
            containers.flatten().flat_map(move |container| {
                let of = |previous| (name.clone(), container.name.clone(), previous);
                let before = (container.restart_count > 0).then(|| of(true));
                [of(false)].into_iter().chain(before)
            })
        });
        let wanted: Vec<(String, String, bool)> = wanted.collect();
        let mut logs = stream::iter(wanted)
            .map(|(pod, container, previous)| {
                let api = &api;
                async move {
                    let log = log(api, &pod, &container, previous).await;
                    let before = if previous { ".previous" } else { "" };
                    (format!("logs/{pod}.{container}{before}.log"), log)
                }
            })
            .buffered(LOGS_AT_ONCE);
        while let Some((file, log)) = logs.next().await {
            match log {
                Ok(text) => self.add(file, redaction::log(&text)),
                Err(error) => self.missing.push(format!("{file}: {}", describe(error))),
            }
        }
    }

    /// Adds the operator's log lines about this Pipeline, and none about others.
    async fn add_operator(&mut self, cluster: &Cluster, name: &str) {
        let all: Api<Pod> = Api::all(cluster.client.clone());
        let found = match all.list(&ListParams::default().labels(OPERATOR)).await {
            Ok(found) => found.items,
            Err(error) => {
                self.missing
                    .push(format!("the operator's log: {}", describe(error)));
                return;
            }
        };
        let ours = format!("{}/{name}", cluster.namespace);
        for pod in found {
            let namespace = pod.namespace().unwrap_or_default();
            let (api, pod): (Api<Pod>, _) = (
                Api::namespaced(cluster.client.clone(), &namespace),
                pod.name_any(),
            );
            let file = format!("logs/operator/{pod}.log");
            match log(&api, &pod, "operator", false).await {
                Ok(text) => {
                    let lines = text
                        .split_inclusive('\n')
                        .filter(|line| speaks_of(line, &ours));
                    self.add(file, redaction::sentence(&lines.collect::<String>()));
                }
                Err(error) => self.missing.push(format!("{file}: {}", describe(error))),
            }
        }
    }

    /// Writes the archive, with all files in one folder, and returns a listing of them. Never overwrites a file.
    ///
    /// # Errors
    /// When the file exists, or cannot be written.
    fn write(&self, file: &Path) -> anyhow::Result<String> {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let folder = name.split('.').find(|part| !part.is_empty());
        let folder = folder.unwrap_or("report").to_owned();
        let shown = file.display();
        let made = OpenOptions::new().write(true).create_new(true).open(file);
        let made =
            made.with_context(|| format!("creating {shown}; choose another path with --file"))?;
        self.pack(made, &folder)
            .with_context(|| format!("writing {shown}"))?;
        let files = self.files.iter().map(|(name, text)| {
            let size = text.len().div_ceil(1024);
            format!("  {folder}/{name} ({size} KiB)\n")
        });
        Ok(files.collect())
    }

    fn pack(&self, file: File, folder: &str) -> std::io::Result<()> {
        let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
        for (name, text) in &self.files {
            let mut header = tar::Header::new_gnu();
            header.set_size(u64::try_from(text.len()).unwrap_or(u64::MAX));
            header.set_mode(0o644);
            header.set_mtime(u64::try_from(Timestamp::now().as_second()).unwrap_or(0));
            archive.append_data(&mut header, format!("{folder}/{name}"), text.as_bytes())?;
        }
        archive.into_inner()?.finish()?.flush()
    }

    /// The items that could not be read.
    fn missing(&self) -> &[String] {
        &self.missing
    }
}

/// The kinds that a report contains in full: the owned ones except Secrets, and those that Kubernetes
/// creates for them.
fn resources() -> impl Iterator<Item = ApiResource> {
    let owned = Kind::ALL.iter().filter(|kind| **kind != Kind::Secret);
    owned.map(|kind| kind.resource()).chain([
        ApiResource::erase::<ControllerRevision>(&()),
        ApiResource::erase::<ReplicaSet>(&()),
        ApiResource::erase::<PersistentVolumeClaim>(&()),
    ])
}

/// The name of the archive, unless the user gives one.
fn default_file(name: &str, now: Timestamp) -> PathBuf {
    let time = now.strftime("%Y%m%dT%H%M%SZ");
    PathBuf::from(format!("pipeline-{name}-{time}.tar.gz"))
}

/// The end of a container's log. An empty `container` selects the pod's only one.
async fn log(api: &Api<Pod>, pod: &str, container: &str, previous: bool) -> kube::Result<String> {
    let what = LogParams {
        container: (!container.is_empty()).then(|| container.to_owned()),
        previous,
        tail_lines: Some(LOG_LINES),
        timestamps: true,
        ..LogParams::default()
    };
    api.logs(pod, &what).await
}

/// Whether a line of the operator's log contains `namespace/name` as a whole, and not as part of a longer name.
fn speaks_of(line: &str, ours: &str) -> bool {
    let is_part = |c: char| c.is_ascii_alphanumeric() || c == '-';
    line.match_indices(ours).any(|(at, _)| {
        let (before, after) = (line.get(..at), line.get(at + ours.len()..));
        !before.unwrap_or_default().ends_with(is_part)
            && !after.unwrap_or_default().starts_with(is_part)
    })
}

pub(super) async fn run(
    cluster: &Cluster,
    name: Option<&str>,
    file: Option<PathBuf>,
) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, name)).await?;
    let name = &group.name();
    let collect = async {
        match group {
            Group::Pipeline(_) => Box::pin(Report::collect(cluster, name)).await,
            Group::Sharded(_) => Box::pin(Report::collect_shards(cluster, name)).await,
        }
    };
    let report = with_progress("collecting objects and logs", collect).await?;
    let file = file.unwrap_or_else(|| default_file(name, Timestamp::now()));
    let files = report.write(&file)?;
    let missing = report.missing().iter().map(|why| format!("  {why}\n"));
    let missing: String = missing.collect();
    let missing = if missing.is_empty() {
        missing
    } else {
        format!("These items could not be read:\n{missing}")
    };
    say(&format!(
        "{}\n{files}{missing}The archive contains no Secret data. Review the logs before sharing it.\n",
        file.display()
    ))
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use flate2::read::GzDecoder;

    use super::*;
    use crate::{api::Pipeline, kubernetes::decode::Decode as _};

    #[test]
    fn every_owned_kind_but_secrets_is_reported_in_full() {
        let is_reported = |kind: &Kind| resources().any(|it| it.kind == kind.as_str());
        let omitted: Vec<_> = Kind::ALL.iter().filter(|it| !is_reported(it)).collect();
        assert_eq!(omitted, [&Kind::Secret]);
    }

    #[test]
    fn an_archive_holds_its_files_and_is_never_written_over_another() {
        let folder = std::env::temp_dir().join(format!("pipeline-report-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let file = folder.join("pipeline-oolong.tar.gz");
        let mut report = Report::default();
        report.add("status.txt", "it is well\n");
        report.add("logs/pipeline-oolong-0.pipeline.log", "");
        let told = report.write(&file).unwrap();
        let refusal = report.write(&file).unwrap_err();
        let mut archive = tar::Archive::new(GzDecoder::new(File::open(&file).unwrap()));
        let mut found = Vec::new();
        for entry in archive.entries().unwrap() {
            let mut entry = entry.unwrap();
            let mut text = String::new();
            entry.read_to_string(&mut text).unwrap();
            found.push((entry.path().unwrap().display().to_string(), text));
        }
        std::fs::remove_dir_all(&folder).unwrap();
        let [(status, text), (log, _)] = found.as_slice() else {
            panic!("{found:?}");
        };
        assert_eq!(
            (&**status, &**text),
            ("pipeline-oolong/status.txt", "it is well\n")
        );
        assert!(told.contains(log), "{told}");
        assert!(refusal.to_string().contains("--file"), "{refusal}");
    }

    #[test]
    fn of_the_operator_s_log_only_our_lines_are_kept() {
        let ours = "tea/oolong";
        assert!(speaks_of(r#"{"span":{"pipeline":"tea/oolong"}}"#, ours));
        assert!(speaks_of("pipeline=tea/oolong: took a step", ours));
        for line in ["pipeline=tea/oolong-2", "pipeline=green-tea/oolong", "tea"] {
            assert!(!speaks_of(line, ours), "{line}");
        }
    }

    #[test]
    fn a_file_is_called_after_its_time() {
        let now = "2026-12-20T12:00:00Z".parse().unwrap();
        let file = default_file("oolong", now);
        assert_eq!(file, Path::new("pipeline-oolong-20261220T120000Z.tar.gz"));
    }

    #[test]
    fn unknown_fields_are_reported_and_redacted() {
        let section = json!({ "window": "nightly", "url": "redis://app:hunter2@shop" });
        let object = json!({ "metadata": {}, "spec": { "later": section } });
        let (pipeline, mut report) = (Pipeline::decode_value(&object).unwrap(), Report::default());
        report.add_object("pipeline.yaml", &pipeline).unwrap();
        let text = &report.files[0].1;
        assert!(
            text.contains("window: nightly") && !text.contains("hunter2"),
            "{text}"
        );
    }
}
