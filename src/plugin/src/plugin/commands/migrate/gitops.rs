//! Refuses a move while Flux or Argo CD would point the Services back at the old pods, or start those again.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use kube::{
    api::{GetParams, ListParams, ObjectMeta},
    core::Request,
};
use serde_json::Value;

use crate::plugin::cluster::Cluster;

const TRACKING_ID: &str = "argocd.argoproj.io/tracking-id";
const ARGO_INSTANCE: &str = "argocd.argoproj.io/instance";
/// Argo CD 2 tracks by this label, but most charts set it too.
const INSTANCE: &str = "app.kubernetes.io/instance";
const ARGO_NAMESPACE: &str = "argocd";

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Kind {
    HelmRelease,
    Kustomization,
    Application,
}

impl Kind {
    const fn group(self) -> &'static str {
        match self {
            Self::HelmRelease => "helm.toolkit.fluxcd.io",
            Self::Kustomization => "kustomize.toolkit.fluxcd.io",
            Self::Application => "argoproj.io",
        }
    }

    const fn singular(self) -> &'static str {
        match self {
            Self::HelmRelease => "helmrelease",
            Self::Kustomization => "kustomization",
            Self::Application => "application",
        }
    }
}

/// What an object's labels or annotations name as its manager.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
struct Tracker {
    kind: Kind,
    name: String,
    /// Argo CD omits its own namespace.
    namespace: Option<String>,
    /// The label or annotation of Argo CD that has the name.
    key: Option<&'static str>,
}

enum Reading {
    /// Empty if the tracker or its CRD does not exist.
    Found(Vec<Value>),
    Forbidden,
}

pub(super) async fn check(cluster: &Cluster, objects: &[&ObjectMeta]) -> anyhow::Result<()> {
    let all: BTreeSet<Tracker> = objects.iter().flat_map(|it| trackers(it)).collect();
    let mut refusals = BTreeSet::new();
    for tracker in &all {
        let reading = read(cluster, tracker).await?;
        refusals.extend(judge(tracker, &reading, &cluster.namespace));
    }
    let refusals = Vec::from_iter(refusals);
    ensure!(refusals.is_empty(), "{}", refusals.join("\n"));
    Ok(())
}

/// Where Flux stores the Helm release of this object, if Flux installed it.
pub(super) async fn storage_namespace(
    cluster: &Cluster,
    object: &ObjectMeta,
) -> anyhow::Result<Option<String>> {
    let Some(tracker) = flux(Kind::HelmRelease, object) else {
        return Ok(None);
    };
    let chosen = match read(cluster, &tracker).await? {
        Reading::Found(found) => found.iter().find_map(|it| {
            let stored = it["status"]["storageNamespace"].as_str();
            let stored = stored.or_else(|| it["spec"]["storageNamespace"].as_str());
            stored.map(str::to_owned)
        }),
        Reading::Forbidden => None,
    };
    Ok(chosen.or(tracker.namespace))
}

fn trackers(object: &ObjectMeta) -> impl Iterator<Item = Tracker> {
    let found = [
        flux(Kind::HelmRelease, object),
        flux(Kind::Kustomization, object),
        argo(object),
    ];
    found.into_iter().flatten()
}

fn flux(kind: Kind, object: &ObjectMeta) -> Option<Tracker> {
    let label = |key: &str| {
        let labels = object.labels.as_ref()?;
        labels.get(&format!("{}/{key}", kind.group())).cloned()
    };
    Some(Tracker {
        kind,
        name: label("name").filter(|it| is_name(it))?,
        namespace: Some(label("namespace").filter(|it| is_name(it))?),
        key: None,
    })
}

fn argo(object: &ObjectMeta) -> Option<Tracker> {
    let label = |key: &'static str| Some((key, object.labels.as_ref()?.get(key)?.as_str()));
    // APPLICATION:GROUP/KIND:NAMESPACE/NAME. Argo CD ignores one that was copied from another object.
    let annotation = || {
        let id = object.annotations.as_ref()?.get(TRACKING_ID)?;
        let is_own = id.rsplit('/').next() == object.name.as_deref();
        is_own.then_some((TRACKING_ID, id.split_once(':')?.0))
    };
    let (key, instance) = annotation()
        .or_else(|| label(ARGO_INSTANCE))
        .or_else(|| label(INSTANCE))?;
    let qualified = instance.split_once('_');
    let (namespace, name) = qualified.map_or((None, instance), |it| (Some(it.0), it.1));
    (is_name(name) && namespace.is_none_or(is_name)).then(|| Tracker {
        kind: Kind::Application,
        name: name.to_owned(),
        namespace: namespace.map(str::to_owned),
        key: Some(key),
    })
}

/// Names become part of a URL, and of a command for the user.
fn is_name(text: &str) -> bool {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-.".contains(it);
    text.starts_with(|it: char| it.is_ascii_alphanumeric()) && text.chars().all(is_plain)
}

/// Why the objects in this `namespace` cannot move yet.
fn judge(tracker: &Tracker, reading: &Reading, namespace: &str) -> Option<String> {
    let (kind, name) = (tracker.kind, &tracker.name);
    let is_guess = tracker.key == Some(INSTANCE);
    let Reading::Found(found) = reading else {
        let home = tracker.namespace.as_deref().unwrap_or(ARGO_NAMESPACE);
        let alternative = tracker.key.map_or_else(String::new, |key| {
            format!(", or remove {key} from the old Services and workloads")
        });
        return (!is_guess).then(|| {
            format!(
                "the {kind:?} {name} manages the old deployment, and you may not read whether it would undo the move. \
                 Suspend it, then request permission to get it{alternative}:\n  {}",
                suspension(tracker, home)
            )
        });
    };
    let active = found.iter().find(|it| {
        if kind != Kind::Application {
            return it["spec"]["suspend"] != true;
        }
        let automated = &it["spec"]["syncPolicy"]["automated"];
        let resources = it["status"]["resources"].as_array();
        let is_here = resources.is_none_or(|all| all.iter().any(|it| it["namespace"] == namespace));
        automated.is_object() && automated["enabled"] != false && (is_here || !is_guess)
    })?;
    let home = active["metadata"]["namespace"].as_str().unwrap_or_default();
    Some(format!(
        "the {kind:?} {name} would undo the move. Suspend it until Git has the group in place of the old deployment. \
         If another object sets its sync policy, change it there too:\n  {}",
        suspension(tracker, home)
    ))
}

fn suspension(tracker: &Tracker, namespace: &str) -> String {
    let (kind, name) = (tracker.kind.singular(), &tracker.name);
    match tracker.kind {
        // A Kustomization that applies the tracker would revert a patch by kubectl.
        Kind::HelmRelease | Kind::Kustomization => {
            format!("flux -n {namespace} suspend {kind} {name}")
        }
        Kind::Application => format!(
            r#"kubectl -n {namespace} patch {kind}.argoproj.io {name} --type merge -p '{{"spec":{{"syncPolicy":{{"automated":null}}}}}}'"#
        ),
    }
}

async fn read(cluster: &Cluster, tracker: &Tracker) -> anyhow::Result<Reading> {
    match find(cluster, tracker).await {
        Err(kube::Error::Api(status)) if status.code == 403 => Ok(Reading::Forbidden),
        found => found
            .map(Reading::Found)
            .with_context(|| format!("reading the {:?} {}", tracker.kind, tracker.name)),
    }
}

async fn find(cluster: &Cluster, tracker: &Tracker) -> kube::Result<Vec<Value>> {
    let (plural, name) = (format!("{}s", tracker.kind.singular()), &tracker.name);
    let Some(root) = served(cluster, tracker.kind.group(), &plural).await? else {
        return Ok(Vec::new());
    };
    let within = |namespace: &str| format!("{root}/namespaces/{namespace}/{plural}");
    if let Some(namespace) = &tracker.namespace {
        let found = get(cluster, &within(namespace), name).await?;
        return Ok(Vec::from_iter(found));
    }
    let named = ListParams::default().fields(&format!("metadata.name={name}"));
    let request = Request::new(format!("{root}/{plural}")).list(&named);
    let request = request.map_err(kube::Error::BuildRequest)?;
    match cluster.client.request::<Value>(request).await {
        Ok(list) => Ok(list["items"].as_array().cloned().unwrap_or_default()),
        // The user's rights may cover only the usual namespace.
        Err(error) => {
            let usual = get(cluster, &within(ARGO_NAMESPACE), name).await?;
            usual.map(|it| vec![it]).ok_or(error)
        }
    }
}

/// The path of a version that has this resource. A request for the resource itself would be forbidden even without the CRD.
async fn served(cluster: &Cluster, group: &str, plural: &str) -> kube::Result<Option<String>> {
    let found = get(cluster, "/apis", group).await?.unwrap_or_default();
    let (root, versions) = (format!("/apis/{group}"), found["versions"].as_array());
    let versions = versions.into_iter().flatten();
    for version in versions.filter_map(|it| it["version"].as_str()) {
        let list = get(cluster, &root, version).await?.unwrap_or_default();
        let resources = list["resources"].as_array();
        if resources.is_some_and(|all| all.iter().any(|it| it["name"] == plural)) {
            return Ok(Some(format!("{root}/{version}")));
        }
    }
    Ok(None)
}

async fn get(cluster: &Cluster, parent: &str, name: &str) -> kube::Result<Option<Value>> {
    let request = Request::new(parent).get(name, &GetParams::default());
    let request = request.map_err(kube::Error::BuildRequest)?;
    match cluster.client.request(request).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
        found => found.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{kubernetes::decode::Decode as _, plugin::source::import};

    /// The metadata of the Service `redis` in the namespace `shop`, what reading its tracker returns, and the end of the refusal.
    const CASES: &str = r#"
- [&helm { labels: { helm.toolkit.fluxcd.io/name: a, helm.toolkit.fluxcd.io/namespace: b } }, [{}], flux -n b suspend helmrelease a]
- [*helm, [{ spec: { suspend: false } }], flux -n b suspend helmrelease a]
- [*helm, [{ spec: { suspend: true } }], null]
- [*helm, [], null]
- [*helm, forbidden, "permission to get it:\n  flux -n b suspend helmrelease a"]
- - &kustomize { labels: { kustomize.toolkit.fluxcd.io/name: a, kustomize.toolkit.fluxcd.io/namespace: b } }
  - [{}]
  - flux -n b suspend kustomization a
- [*kustomize, [{ spec: { suspend: true } }], null]
- - &argo { annotations: { argocd.argoproj.io/tracking-id: "a:/Service:shop/redis" } }
  - [&automated { spec: &spec { syncPolicy: { automated: {} } } }]
  - &patch kubectl -n b patch application.argoproj.io a --type merge -p '{"spec":{"syncPolicy":{"automated":null}}}'
- [*argo, [{ spec: { syncPolicy: {} } }], null]
- [*argo, [{ spec: { syncPolicy: { automated: { enabled: false } } } }], null]
- [*argo, [{}, *automated], *patch]
- [*argo, [], null]
- [{ annotations: { argocd.argoproj.io/tracking-id: "b_a:/Service:shop/redis" } }, forbidden, *patch]
- [{ annotations: { argocd.argoproj.io/tracking-id: "a:/Service:shop/other" } }, [*automated], null]
- [{ annotations: { argocd.argoproj.io/tracking-id: "a b:/Service:shop/redis" } }, [*automated], null]
- [{ labels: { argocd.argoproj.io/instance: b_a } }, forbidden, *patch]
- [&chart { labels: { app.kubernetes.io/instance: a } }, [*automated], *patch]
- [*chart, [{ spec: *spec, status: { resources: [{ namespace: shop }] } }], *patch]
- [*chart, [{ spec: *spec, status: { resources: [{ namespace: other }] } }], null]
- [*chart, forbidden, null]
- [{}, forbidden, null]
"#;

    #[test]
    fn only_a_tracker_that_may_sync_refuses_the_move() {
        let cases = import::documents::<Value>(CASES).unwrap().remove(0);
        for case in cases.as_array().unwrap() {
            let mut object = ObjectMeta::decode_value(&case[0]).unwrap();
            object.name = Some("redis".to_owned());
            let mut found = case[1].as_array().cloned();
            for it in found.iter_mut().flatten() {
                it["metadata"] = json!({ "namespace": "b" });
            }
            let reading = found.map_or(Reading::Forbidden, Reading::Found);
            let refusal = trackers(&object).find_map(|it| judge(&it, &reading, "shop"));
            match (refusal, case[2].as_str()) {
                (Some(refusal), Some(end)) => assert!(refusal.ends_with(end), "{case}: {refusal}"),
                (refusal, expected) => assert_eq!(refusal.as_deref(), expected, "{case}"),
            }
        }
    }
}
