//! The Secrets that a new group refers to.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use kube::api::ObjectMeta;

use crate::plugin::{
    cluster::{Cluster, group::Group},
    source::import::NewSecret,
};

/// The Secrets with the group's passwords and certificate.
pub(super) fn of(group: &Group) -> BTreeSet<String> {
    let spec = group.view().spec;
    let mut names = BTreeSet::from_iter(spec.tls.and_then(|it| it.secret_name));
    names.extend(
        spec.duke
            .users
            .into_iter()
            .map(|it| it.password_secret.name),
    );
    if let Some(auth) = spec.auth {
        let users = auth.users.into_iter().map(|it| it.password_secret);
        names.extend(users.chain(auth.secret).map(|it| it.name));
    }
    names
}

pub(super) fn object(new: &NewSecret) -> Secret {
    let data = new
        .data
        .iter()
        .map(|(key, it)| (key.clone(), ByteString(it.clone().into_bytes())));
    Secret {
        metadata: ObjectMeta {
            name: Some(new.name.clone()),
            ..ObjectMeta::default()
        },
        data: Some(data.collect()),
        ..Secret::default()
    }
}

/// Leaves out the Secrets that the user or an interrupted command has created.
pub(super) async fn drop_existing(
    cluster: &Cluster,
    secrets: &mut Vec<NewSecret>,
) -> anyhow::Result<()> {
    for new in std::mem::take(secrets) {
        let (api, name) = (cluster.api::<Secret>(), &new.name);
        match api
            .get_opt(name)
            .await
            .with_context(|| format!("reading the Secret {name}"))?
        {
            Some(it) => ensure!(
                it.data == object(&new).data,
                "the Secret {name} exists with other content; choose another --name"
            ),
            None => secrets.push(new),
        }
    }
    Ok(())
}
