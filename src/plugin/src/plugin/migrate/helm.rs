//! Takes the old Services and the group's Secrets out of their Helm release.
//!
//! Helm would point a Service back at the old pods in its next upgrade or rollback, and delete it with the old subchart. No
//! annotation prevents the former. Helm does neither to an object that its stored manifests lack. If the chart still has the
//! Service, Helm finds that the operator manages it, and refuses the upgrade before it changes anything.

use std::io::{Read as _, Write as _};

use anyhow::{Context as _, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use k8s_openapi::api::core::v1::{Secret, Service};
use kube::{
    ResourceExt as _,
    api::{ListParams, ObjectMeta, PostParams},
};
use serde_json::Value;

use super::{record::Record, secrets};
use crate::{
    api::label,
    plugin::{cluster::Cluster, edit, import, promote::standby::Group},
};

const RELEASE_NAME: &str = "meta.helm.sh/release-name";
const RELEASE_NAMESPACE: &str = "meta.helm.sh/release-namespace";
/// The key of a revision's Secret.
const KEY: &str = "release";
const SEPARATOR: &str = "\n---\n";

pub(super) fn release_of(service: &Service) -> Option<String> {
    service.annotations().get(RELEASE_NAME).cloned()
}

/// Lets the release adopt a new group, once its chart has one of that name. A rollback of that upgrade must not delete it.
pub(super) fn offer(group: &mut ObjectMeta, record: &Record) {
    let Some(release) = &record.release else {
        return;
    };
    let labels = group.labels.get_or_insert_default();
    labels.insert(label::MANAGED_BY.to_owned(), "Helm".to_owned());
    let annotations = [
        (RELEASE_NAME, release.clone()),
        (
            RELEASE_NAMESPACE,
            group.namespace.clone().unwrap_or_default(),
        ),
        ("helm.sh/resource-policy", "keep".to_owned()),
    ];
    let annotations = annotations.map(|(key, it)| (key.to_owned(), it));
    group
        .annotations
        .get_or_insert_default()
        .extend(annotations);
}

/// Has the API server check the writes of [`release`].
pub(super) async fn check(cluster: &Cluster, record: &Record) -> anyhow::Result<()> {
    rewrite(cluster, record, Vec::new(), true).await
}

pub(super) async fn release(
    cluster: &Cluster,
    record: &Record,
    group: &Group,
) -> anyhow::Result<()> {
    let secrets = secrets::of(group).into_iter();
    rewrite(
        cluster,
        record,
        secrets.map(|it| ("Secret", it)).collect(),
        false,
    )
    .await
}

async fn rewrite(
    cluster: &Cluster,
    record: &Record,
    mut objects: Vec<(&str, String)>,
    dry_run: bool,
) -> anyhow::Result<()> {
    let Some(release) = &record.release else {
        return Ok(());
    };
    objects.extend(record.entries.iter().map(|it| ("Service", it.name.clone())));
    let context = || format!("removing the Services from the Helm release {release}");
    let (api, parameters) = (
        cluster.api::<Secret>(),
        PostParams {
            dry_run,
            ..edit::post_parameters()
        },
    );
    let revisions = ListParams::default().labels(&format!("owner=helm,name={release}"));
    let revisions = api.list(&revisions).await.with_context(context)?.items;
    ensure!(
        !(dry_run && revisions.is_empty()),
        "the Services belong to the Helm release {release}, which no Secret of this namespace stores, so the command cannot keep Helm \
         from reverting them. Take them out of that release, and remove their annotation {RELEASE_NAME}"
    );
    for mut revision in revisions {
        let name = revision.name_any();
        let stored = revision.data.as_mut().and_then(|it| it.get_mut(KEY));
        if let Some(stored) = stored
            && let Some(changed) = without(&stored.0, &objects).with_context(context)?
        {
            stored.0 = changed;
            api.replace(&name, &parameters, &revision)
                .await
                .with_context(context)?;
        }
    }
    Ok(())
}

/// A stored revision without these kinds and names, or `None` if it has none of them.
fn without(stored: &[u8], objects: &[(&str, String)]) -> anyhow::Result<Option<Vec<u8>>> {
    let mut text = Vec::new();
    GzDecoder::new(STANDARD.decode(stored)?.as_slice()).read_to_end(&mut text)?;
    let mut revision: Value = serde_json::from_slice(&text)?;
    let manifest = revision["manifest"].as_str().unwrap_or_default();
    let is_taken = |document: &&str| {
        let parsed = import::documents::<Value>(document).unwrap_or_default();
        let is = |it: &Value| {
            objects
                .iter()
                .any(|(kind, name)| it["kind"] == *kind && it["metadata"]["name"] == *name)
        };
        parsed.iter().any(is)
    };
    let (taken, kept): (Vec<&str>, Vec<&str>) = manifest.split(SEPARATOR).partition(is_taken);
    if taken.is_empty() {
        return Ok(None);
    }
    revision["manifest"] = kept.join(SEPARATOR).into();
    let mut compressed = GzEncoder::new(Vec::new(), Compression::default());
    compressed.write_all(revision.to_string().as_bytes())?;
    Ok(Some(STANDARD.encode(compressed.finish()?).into_bytes()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_named_objects_leave_a_revision_and_only_once() {
        let document = |kind: &str, name: &str| {
            format!("# Source: x.yaml\nkind: {kind}\nmetadata:\n  name: \"{name}\"")
        };
        let stored = |documents: &[String]| {
            let revision = json!({ "manifest": documents.join(SEPARATOR), "version": 3, "config": { "a": 1 } });
            let mut compressed = GzEncoder::new(Vec::new(), Compression::default());
            compressed
                .write_all(revision.to_string().as_bytes())
                .unwrap();
            STANDARD.encode(compressed.finish().unwrap()).into_bytes()
        };
        let kept = [document("StatefulSet", "redis"), document("Service", "web")];
        let all = [
            format!("---\n{}", document("Service", "redis")),
            kept[0].clone(),
            kept[1].clone(),
        ];
        let objects = [("Service", "redis".to_owned())];
        let changed = without(&stored(&all), &objects).unwrap().unwrap();
        assert_eq!(changed, stored(&kept));
        assert_eq!(without(&changed, &objects).unwrap(), None);
        assert!(without(b"not a release", &objects).is_err());
    }
}
