//! Takes the old Services and the group's Secrets out of their Helm release, and puts them back.
//!
//! Helm would point a Service back at the old pods in its next upgrade or rollback, and delete it with the old subchart. No
//! annotation prevents the former. Helm does neither to an object that its stored manifests lack, so each becomes a comment there.
//! If the chart still has the Service, Helm finds that the operator manages it, and refuses the upgrade before it changes anything.

use std::io::{Read as _, Write as _};

use anyhow::{Context as _, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use k8s_openapi::api::core::v1::{Secret, Service};
use kube::{
    ResourceExt as _,
    api::{ListParams, ObjectMeta, Patch, PatchParams, PostParams},
};
use serde_json::{Value, json};

use super::{gitops, record::Record, secrets};
use crate::{
    api::label,
    kubernetes::request::Api,
    plugin::{
        cluster::{Cluster, edit, group::Group},
        source::import,
    },
};

const RELEASE_NAME: &str = "meta.helm.sh/release-name";
const RELEASE_NAMESPACE: &str = "meta.helm.sh/release-namespace";
const POLICY: &str = "helm.sh/resource-policy";
/// The group's manager until Helm may adopt it. Helm quotes it in its refusal.
const NOT_YET: &str = "first-apply-the-rendered-manifest-with-kubectl";
/// The key of a revision's Secret.
const KEY: &str = "release";
const SEPARATOR: &str = "\n---\n";
/// Followed by a Service of the move, a space, and a document in Base64. A release can have several moves.
const HIDDEN: &str = "# Taken out by kubectl pipeline migrate service/";
/// The first line of a document that was rebuilt from the record.
const REBUILT: &str = "# Source: kubectl pipeline migrate --undo\n";

pub(super) fn release_of(service: &Service) -> Option<String> {
    service.annotations().get(RELEASE_NAME).cloned()
}

/// Prepares a new group for adoption by the release, which [`hand_over`] allows. A rollback of that upgrade must not delete it.
pub(super) fn offer(group: &mut ObjectMeta, record: &Record) {
    let Some(release) = &record.release else {
        return;
    };
    let labels = group.labels.get_or_insert_default();
    labels.insert(label::MANAGED_BY.to_owned(), NOT_YET.to_owned());
    let annotations = [
        (RELEASE_NAME, release.clone()),
        (
            RELEASE_NAMESPACE,
            group.namespace.clone().unwrap_or_default(),
        ),
        (POLICY, "keep".to_owned()),
    ];
    let annotations = annotations.map(|(key, it)| (key.to_owned(), it));
    group
        .annotations
        .get_or_insert_default()
        .extend(annotations);
}

/// Lets the release adopt the group, if it uses server-side apply.
///
/// Any other release would adopt it without applying the chart's values. It has to wait until the user has applied the rendered
/// manifest, which has both the values and Helm's label.
pub(super) async fn hand_over(
    cluster: &Cluster,
    record: &Record,
    group: &Group,
) -> anyhow::Result<()> {
    let labels = group.metadata().labels.as_ref();
    let manager = labels.and_then(|it| it.get(label::MANAGED_BY));
    if manager.is_some_and(|it| it == NOT_YET)
        && let Some(history) = History::read(cluster, record).await?
        && let Some(last) = history.revisions.last()
        && last.content["apply_method"] == "ssa"
    {
        let patch = json!({ "metadata": { "labels": { (label::MANAGED_BY): "Helm" } } });
        group.patch(cluster, patch).await?;
    }
    Ok(())
}

/// Has the API server check the writes of [`release`].
pub(super) async fn check(cluster: &Cluster, record: &Record) -> anyhow::Result<()> {
    let Some(history) = History::read(cluster, record).await? else {
        return Ok(());
    };
    ensure!(
        !history.revisions.is_empty(),
        "the Services belong to the Helm release {}, which no Secret of the namespace {} stores, so the command cannot keep Helm \
         from reverting them. Take them out of that release, and remove their annotation {RELEASE_NAME}",
        history.name,
        history.namespace
    );
    history.edit(true, |it| hide(it, record, &[])).await
}

pub(super) async fn release(
    cluster: &Cluster,
    record: &Record,
    group: &Group,
) -> anyhow::Result<()> {
    let Some(history) = History::read(cluster, record).await? else {
        return Ok(());
    };
    let secrets = Vec::from_iter(secrets::of(group));
    history.edit(false, |it| hide(it, record, &secrets)).await
}

/// Reverses [`release`], also in the revisions that rollbacks have copied since.
pub(super) async fn restore(cluster: &Cluster, record: &Record) -> anyhow::Result<()> {
    let Some(history) = History::read(cluster, record).await? else {
        return Ok(());
    };
    let manifests = history.revisions.iter();
    let manifests: Vec<String> = manifests.map(|it| reveal(it.manifest(), record)).collect();
    // Earlier versions of the plugin deleted the documents.
    let mut lost = history.services.clone();
    lost.retain(|it| !is_rendered(&manifests, "Service", &it.name_any()));
    if !lost.is_empty() {
        keep_secrets(cluster, &history.name, &manifests).await?;
    }
    let restored = |manifest: &str| rebuild(reveal(manifest, record), &lost);
    history.edit(false, restored).await
}

/// Protects the release's Secrets that no revision has. An upgrade would adopt them, and its rollback would delete them.
async fn keep_secrets(
    cluster: &Cluster,
    release: &str,
    manifests: &[String],
) -> anyhow::Result<()> {
    let api = cluster.api::<Secret>();
    let of_helm = ListParams::default().labels(&format!("{}=Helm", label::MANAGED_BY));
    let found = api.list_metadata(&of_helm).await;
    let patch = Patch::Merge(json!({ "metadata": { "annotations": { (POLICY): "keep" } } }));
    for secret in found.context("listing Secrets")?.items {
        let (name, owner) = (secret.name_any(), secret.annotations().get(RELEASE_NAME));
        if owner.is_some_and(|it| it == release) && !is_rendered(manifests, "Secret", &name) {
            let parameters = PatchParams::apply(edit::MANAGER);
            let patched = api.patch(&name, &parameters, &patch).await;
            patched.with_context(|| format!("annotating the Secret {name}"))?;
        }
    }
    Ok(())
}

/// What Helm has stored of a release.
struct History {
    name: String,
    namespace: String,
    api: Api<Secret>,
    /// The oldest first.
    revisions: Vec<Revision>,
    /// Those of the move that belong to the release, as they were.
    services: Vec<Service>,
}

impl History {
    async fn read(cluster: &Cluster, record: &Record) -> anyhow::Result<Option<Self>> {
        let Some(name) = record.release.clone() else {
            return Ok(None);
        };
        let mut services = record.old_services()?;
        services.retain(|it| release_of(it) == record.release);
        let mut namespace = None;
        if let Some(service) = services.first() {
            let of_flux = gitops::storage_namespace(cluster, &service.metadata).await?;
            namespace = of_flux.or_else(|| service.annotations().get(RELEASE_NAMESPACE).cloned());
        }
        let namespace = namespace.unwrap_or_else(|| cluster.namespace.clone());
        let context = || format!("reading the Helm release {name} in the namespace {namespace}");
        let api = Api::<Secret>::namespaced(cluster.client.clone(), &namespace);
        let own = ListParams::default().labels(&format!("owner=helm,name={name}"));
        let secrets = api.list(&own).await.with_context(context)?.items;
        let revisions: anyhow::Result<Vec<_>> = secrets.into_iter().map(Revision::of).collect();
        let mut revisions = revisions.with_context(context)?;
        revisions.sort_by_key(|it| it.content["version"].as_u64());
        Ok(Some(Self {
            name,
            namespace,
            api,
            revisions,
            services,
        }))
    }

    /// Writes the revisions whose manifest changes.
    async fn edit(self, dry_run: bool, change: impl Fn(&str) -> String) -> anyhow::Result<()> {
        let parameters = PostParams {
            dry_run,
            ..edit::post_parameters()
        };
        for revision in self.revisions {
            let manifest = change(revision.manifest());
            if manifest != revision.manifest() {
                let secret = revision.with_manifest(manifest)?;
                let name = secret.name_any();
                let written = self.api.replace(&name, &parameters, &secret).await;
                written.with_context(|| format!("editing the Helm release {}", self.name))?;
            }
        }
        Ok(())
    }
}

struct Revision {
    secret: Secret,
    content: Value,
}

impl Revision {
    fn of(secret: Secret) -> anyhow::Result<Self> {
        let stored = secret.data.as_ref().and_then(|it| it.get(KEY));
        let stored = stored.with_context(|| format!("{} has no key {KEY}", secret.name_any()))?;
        let mut text = Vec::new();
        GzDecoder::new(STANDARD.decode(&stored.0)?.as_slice()).read_to_end(&mut text)?;
        let content = serde_json::from_slice(&text)?;
        Ok(Self { secret, content })
    }

    fn manifest(&self) -> &str {
        self.content["manifest"].as_str().unwrap_or_default()
    }

    fn with_manifest(mut self, manifest: String) -> anyhow::Result<Secret> {
        self.content["manifest"] = manifest.into();
        let mut compressed = GzEncoder::new(Vec::new(), Compression::default());
        compressed.write_all(self.content.to_string().as_bytes())?;
        let stored = STANDARD.encode(compressed.finish()?).into_bytes();
        let data = self.secret.data.get_or_insert_default();
        data.entry(KEY.to_owned()).or_default().0 = stored;
        Ok(self.secret)
    }
}

/// Whether a document has an object whose kind and name are accepted.
fn has(document: &str, accepts: impl Fn(&str, &str) -> bool) -> bool {
    let objects = import::documents::<Value>(document).unwrap_or_default();
    objects.iter().any(|it| {
        let identity = it["kind"].as_str().zip(it["metadata"]["name"].as_str());
        identity.is_some_and(|(kind, name)| accepts(kind, name))
    })
}

/// Whether the chart has rendered this object in any revision.
fn is_rendered(manifests: &[String], kind: &str, name: &str) -> bool {
    let documents = manifests.iter().flat_map(|it| it.split(SEPARATOR));
    documents
        .filter(|it| !it.starts_with(REBUILT) && it.contains(name))
        .any(|it| has(it, |a, b| (a, b) == (kind, name)))
}

fn replace_documents(manifest: &str, replacement: impl Fn(&str) -> Option<String>) -> String {
    let documents = manifest.split(SEPARATOR);
    let documents = documents.map(|it| replacement(it).unwrap_or_else(|| it.to_owned()));
    documents.collect::<Vec<_>>().join(SEPARATOR)
}

/// Turns the Services of the move and these Secrets into comments.
fn hide(manifest: &str, record: &Record, secrets: &[String]) -> String {
    let is_taken = |kind: &str, name: &str| match kind {
        "Service" => record.entries.iter().any(|it| it.name == name),
        "Secret" => secrets.iter().any(|it| it == name),
        _ => false,
    };
    replace_documents(manifest, |document| {
        let service = &record.entries.first()?.name;
        has(document, is_taken).then(|| format!("{HIDDEN}{service} {}", STANDARD.encode(document)))
    })
}

fn reveal(manifest: &str, record: &Record) -> String {
    replace_documents(manifest, |document| {
        let (service, encoded) = document.strip_prefix(HIDDEN)?.split_once(' ')?;
        record.entries.iter().find(|it| it.name == service)?;
        String::from_utf8(STANDARD.decode(encoded.trim_end()).ok()?).ok()
    })
}

/// Appends the Services that the manifest lacks, without the addresses that the API server has allocated.
fn rebuild(mut manifest: String, services: &[Service]) -> String {
    for mut service in services.iter().cloned() {
        let spec = service.spec.get_or_insert_default();
        spec.cluster_ip.take_if(|it| *it != "None");
        spec.cluster_ips = None;
        let document = format!("{SEPARATOR}{REBUILT}{}\n", json!(service));
        if !manifest.contains(&document) {
            manifest += &document;
        }
    }
    manifest
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANIFEST: &str = "---\n# Source: a.yaml\nkind: Secret\nmetadata: { name: redis }\nstringData:\n  a: |\n    ---\n\n\
        ---\nkind: StatefulSet\nmetadata: { name: redis }\n\
        ---\nkind: Service\nmetadata: { name: cache }\n\
        ---\nkind: Service\nmetadata:\n  name: \"redis\"\n";

    fn record(service: &str) -> Record {
        let spec = json!({ "clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"], "selector": { "app": "old" } });
        let old = json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": service }, "spec": spec });
        let entry = json!({ "name": service, "target": "Master" });
        serde_json::from_value(json!({ "entries": [entry], "services": [old] })).unwrap()
    }

    /// The objects that Helm finds.
    fn objects(manifest: &str) -> Vec<String> {
        let all = import::documents::<Value>(manifest).unwrap();
        let name = |it: &Value| {
            let (kind, name) = (it["kind"].as_str()?, it["metadata"]["name"].as_str()?);
            Some(format!("{kind}/{name}"))
        };
        all.iter().filter_map(name).collect()
    }

    #[test]
    fn only_the_named_objects_leave_a_manifest_and_they_return_unchanged() {
        let (record, secrets) = (record("redis"), ["redis".to_owned()]);
        let hidden = hide(MANIFEST, &record, &secrets);
        assert_eq!(objects(&hidden), ["StatefulSet/redis", "Service/cache"]);
        assert_eq!(hide(&hidden, &record, &secrets), hidden);
        assert_eq!(reveal(&hidden, &record), MANIFEST);
        assert_eq!(reveal(MANIFEST, &record), MANIFEST);
    }

    #[test]
    fn an_undo_leaves_another_move_of_the_release_in_place() {
        let (redis, cache) = (record("redis"), record("cache"));
        let both = hide(&hide(MANIFEST, &redis, &[]), &cache, &[]);
        assert_eq!(reveal(&both, &redis), hide(MANIFEST, &cache, &[]));
    }

    #[test]
    fn a_deleted_service_is_rebuilt_once_and_in_every_revision() {
        let lost = record("lost").old_services().unwrap();
        let rebuilt = rebuild(MANIFEST.to_owned(), &lost);
        assert_eq!(objects(&rebuilt).last().unwrap(), "Service/lost");
        assert!(rebuilt.contains("old") && !rebuilt.contains("10.0.0.1"));
        assert_eq!(rebuild(rebuilt.clone(), &lost), rebuilt);
        // An interrupted undo still has to rebuild it in the other revisions.
        let manifests = [rebuilt];
        assert!(!is_rendered(&manifests, "Service", "lost"));
        assert!(is_rendered(&manifests, "Service", "redis"));
    }

    #[test]
    fn a_revision_keeps_all_but_its_manifest() {
        let revision = Revision {
            secret: Secret::default(),
            content: json!({ "manifest": "old", "version": 3, "config": { "a": 1 } }),
        };
        let stored = revision.with_manifest("new".to_owned()).unwrap();
        let expected = json!({ "manifest": "new", "version": 3, "config": { "a": 1 } });
        assert_eq!(Revision::of(stored).unwrap().content, expected);
        assert!(Revision::of(Secret::default()).is_err());
    }
}
