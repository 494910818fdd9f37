//! Reads the texts that a pod is started with: its arguments, its environment, and each Secret and ConfigMap that it refers to.

use std::{collections::BTreeSet, fmt};

use anyhow::Context as _;
use k8s_openapi::api::core::v1::{ConfigMap, Container, Pod, PodSpec, Secret};
use kube::ResourceExt as _;

use crate::plugin::cluster::Cluster;

/// Where a text is.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Place {
    Secret(String),
    ConfigMap(String),
    /// The arguments or the environment of this pod.
    Pod(String),
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Secret(name) => write!(f, "Secret {name}"),
            Self::ConfigMap(name) => write!(f, "ConfigMap {name}"),
            Self::Pod(name) => write!(f, "the spec of pod/{name}"),
        }
    }
}

/// A key of a Secret or ConfigMap, a variable, or a command line. It may hold a password, so `Debug` omits the content.
#[derive(Clone)]
pub(crate) struct Text {
    pub(crate) place: Place,
    pub(crate) key: String,
    pub(crate) content: String,
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in {}", self.key, self.place)
    }
}

/// The texts of a pod, after those of the Secrets that the user `named`.
pub(crate) async fn read(
    cluster: &Cluster,
    pod: &Pod,
    named: &[String],
) -> anyhow::Result<Vec<Text>> {
    read_some(cluster, pod, named, true).await
}

/// The texts of a pod that may be unrelated to the source.
pub(super) async fn read_without_secrets(
    cluster: &Cluster,
    pod: &Pod,
) -> anyhow::Result<Vec<Text>> {
    read_some(cluster, pod, &[], false).await
}

async fn read_some(
    cluster: &Cluster,
    pod: &Pod,
    named: &[String],
    has_secrets: bool,
) -> anyhow::Result<Vec<Text>> {
    let (mut texts, spec) = (Vec::new(), pod.spec.clone().unwrap_or_default());
    let mut add = |place: &Place, key: &str, content: String| {
        texts.push(Text {
            place: place.clone(),
            key: key.to_owned(),
            content,
        });
    };
    let named = named.iter().cloned().map(Place::Secret);
    let named: Vec<Place> = named.collect();
    let mut references = references(&spec);
    references.retain(|it| has_secrets || !matches!(it, Place::Secret(_)));
    for place in named.iter().chain(&references) {
        let entries = entries(cluster, place).await;
        let entries = entries.with_context(|| format!("reading {place}"))?;
        anyhow::ensure!(
            entries.is_some() || !named.contains(place),
            "there is no {place} in namespace {}; correct --secret",
            cluster.namespace
        );
        for (key, content) in entries.into_iter().flatten() {
            add(place, &key, content);
        }
    }
    let own = Place::Pod(pod.name_any());
    for container in containers(&spec) {
        for variable in container.env.iter().flatten() {
            if let Some(value) = &variable.value {
                add(&own, &variable.name, value.clone());
            }
        }
        let words = container.command.iter().chain(&container.args).flatten();
        let words: Vec<&str> = words.map(String::as_str).collect();
        // A value in an argument of its own may contain spaces and quotes.
        for pair in words.windows(2).filter(|it| it[0].starts_with("--")) {
            add(&own, pair[0], pair[1].to_owned());
        }
        add(&own, "", words.join(" ") + "\n");
    }
    Ok(texts)
}

/// `None` if the object does not exist, as an optional one need not.
async fn entries(cluster: &Cluster, place: &Place) -> kube::Result<Option<Vec<(String, String)>>> {
    Ok(match place {
        Place::Secret(name) => cluster.api::<Secret>().get_opt(name).await?.map(|it| {
            let data = it.data.into_iter().flatten();
            data.filter_map(|(key, bytes)| Some((key, String::from_utf8(bytes.0).ok()?)))
                .collect()
        }),
        Place::ConfigMap(name) => {
            let found = cluster.api::<ConfigMap>().get_opt(name).await?;
            found.map(|it| it.data.into_iter().flatten().collect())
        }
        Place::Pod(_) => None,
    })
}

fn containers(spec: &PodSpec) -> impl Iterator<Item = &Container> {
    let first = spec.init_containers.iter().flatten();
    spec.containers.iter().chain(first)
}

fn references(spec: &PodSpec) -> BTreeSet<Place> {
    let (mut secrets, mut maps) = (Vec::new(), Vec::new());
    for container in containers(spec) {
        let variables = container.env.iter().flatten();
        for source in variables.filter_map(|it| it.value_from.as_ref()) {
            secrets.extend(source.secret_key_ref.iter().map(|it| &it.name));
            maps.extend(source.config_map_key_ref.iter().map(|it| &it.name));
        }
        for source in container.env_from.iter().flatten() {
            secrets.extend(source.secret_ref.iter().map(|it| &it.name));
            maps.extend(source.config_map_ref.iter().map(|it| &it.name));
        }
    }
    for volume in spec.volumes.iter().flatten() {
        secrets.extend(volume.secret.iter().flat_map(|it| &it.secret_name));
        maps.extend(volume.config_map.iter().map(|it| &it.name));
        let projected = volume.projected.iter();
        for source in projected.flat_map(|it| it.sources.iter().flatten()) {
            secrets.extend(source.secret.iter().map(|it| &it.name));
            maps.extend(source.config_map.iter().map(|it| &it.name));
        }
    }
    // Every pod mounts the cluster's CA.
    maps.retain(|it| *it != "kube-root-ca.crt");
    let secrets = secrets.into_iter().cloned().map(Place::Secret);
    let maps = maps.into_iter().cloned().map(Place::ConfigMap);
    secrets.chain(maps).collect()
}
