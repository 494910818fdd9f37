//! The addresses, credentials and commands with which a switchover reaches the group's own servers.

use anyhow::Context as _;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::ResourceExt as _;

use super::{
    inventory,
    switchover::script::{Server, Step},
};
use crate::{
    api::{REDIS_PORT, REDIS_TLS_PORT, label, names::Names},
    plugin::{
        cluster::{Cluster, group::Group},
        source::survey::{credentials, material, member::Role, tunnel::Tls},
    },
    render::{client::PASSWORD, user::Identity},
};

/// An internal password of the Pipeline that a pod belongs to.
pub(super) async fn password(
    cluster: &Cluster,
    pod: &Pod,
    identity: Identity,
) -> anyhow::Result<String> {
    let pipeline = pod.labels().get(label::PIPELINE);
    let name = Names::new(pipeline.map_or("", String::as_str)).users_secret();
    secret(cluster, &name, identity.key()).await
}

/// The words of `AUTH` for the user `default`.
pub(super) async fn client_login(cluster: &Cluster, group: &Group) -> anyhow::Result<Vec<String>> {
    let Some(auth) = group.view().spec.auth else {
        return Ok(Vec::new());
    };
    let generated = || (Names::new(&group.name()).auth_secret(), None);
    let own = auth.secret.map(|it| (it.name, it.keys.into_iter().next()));
    let (name, key) = own.unwrap_or_else(generated);
    let password = secret(cluster, &name, key.as_deref().unwrap_or(PASSWORD)).await?;
    Ok(vec!["AUTH".to_owned(), password])
}

/// The first line of a key.
async fn secret(cluster: &Cluster, name: &str, key: &str) -> anyhow::Result<String> {
    let secret = cluster.api::<Secret>().get(name).await;
    let secret = secret.with_context(|| format!("reading the Secret {name}"))?;
    let lines = secret.data.and_then(|mut it| it.remove(key));
    let lines = String::from_utf8(lines.unwrap_or_default().0)?;
    Ok(lines.lines().next().unwrap_or_default().to_owned())
}

pub(super) fn is_master(pod: &Pod) -> bool {
    pod.labels().get(label::ROLE).map(String::as_str) == Some(label::ROLE_MASTER)
}

/// The data pods that have an address.
pub(super) async fn running(cluster: &Cluster, group: &Group) -> anyhow::Result<Vec<Pod>> {
    let mut pods = inventory::pods(cluster, group).await?;
    pods.retain(|it| inventory::is_data_pod(it) && it.status.iter().any(|it| it.pod_ip.is_some()));
    Ok(pods)
}

async fn server(cluster: &Cluster, group: &Group, pod: &Pod, role: Role) -> anyhow::Result<Server> {
    let has_tls = group.view().spec.group_tls().is_some();
    let port = if has_tls { REDIS_TLS_PORT } else { REDIS_PORT };
    let mut server = Server::new(pod, port, role)?;
    if has_tls {
        let texts = Box::pin(material::read(cluster, pod, &[])).await?;
        server.tls = credentials::certificates(&texts).as_ref().map(Tls::from);
    }
    let password = password(cluster, pod, Identity::Agent).await?;
    server.login = vec![
        "AUTH".to_owned(),
        Identity::Agent.key().to_owned(),
        password,
    ];
    Ok(server)
}

/// The servers of a standby, any of which may become master.
pub(super) async fn receiving(cluster: &Cluster, group: &Group) -> anyhow::Result<Vec<Server>> {
    let mut servers = Vec::new();
    for pod in running(cluster, group).await? {
        servers.push(server(cluster, group, &pod, Role::Master).await?);
    }
    Ok(servers)
}

/// The servers of a group, with the commands that take their clients away.
pub(super) async fn departing(cluster: &Cluster, group: &Group) -> anyhow::Result<Vec<Server>> {
    let mut servers = Vec::new();
    for pod in running(cluster, group).await? {
        let role = if is_master(&pod) {
            Role::Master
        } else {
            Role::Replica
        };
        let mut server = server(cluster, group, &pod, role).await?;
        server.add_pause();
        server.add_close();
        // Only the Dukes' user may end a pause.
        let password = password(cluster, &pod, Identity::Duke).await?;
        server.add(Step::Resume, &["AUTH", Identity::Duke.key(), &password]);
        server.add(Step::Resume, &["CLIENT", "UNPAUSE"]);
        let login = server.login.clone();
        server.commands.entry(Step::Resume).or_default().push(login);
        servers.push(server);
    }
    Ok(servers)
}
