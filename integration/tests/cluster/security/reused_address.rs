//! A pod that has a member's IP address gets no password, whether the member's pod is still listed or deleted.

use anyhow::{Context as _, Result, ensure};
use integration::{
    process,
    scene::{PodView, patiently},
};
use pipeline_model::certificate::Authority;
use serde_json::{Value, json};
use tokio::process::Command;

use crate::{
    bed::{Bed, SETTLE},
    support::Group,
};

/// A server without a password in another pod, which receives all that is sent to a member's address.
struct Impostor<'a> {
    group: &'a Group<'a>,
    name: String,
    /// Its plaintext port.
    port: String,
}

impl<'a> Impostor<'a> {
    /// Starts the pod on the member's node, and routes the member's address to it. Its certificate has the group's names, but
    /// another CA.
    async fn at(
        group: &'a Group<'a>,
        member: &PodView,
        [port, tls_port]: [u16; 2],
    ) -> Result<Self> {
        let (scene, name) = (&group.scene, format!("at-{}", member.name));
        let now = jiff::Timestamp::now();
        let hosts = [format!("pipeline-demo.{}.svc", scene.namespace)];
        let certificate =
            Authority::new("pipeline-demo", now)?.issue("pipeline-demo", &hosts, now)?;
        let script = format!(
            "echo \"$CHAIN\" > /data/crt; echo \"$KEY\" > /data/key; exec redis-server --protected-mode no --port {port} \
             --tls-port {tls_port} --tls-auth-clients no --tls-cert-file /data/crt --tls-key-file /data/key"
        );
        let image = group
            .bed
            .kubectl(&[
                "-n",
                &scene.namespace,
                "get",
                "pipeline",
                "demo",
                "-o=jsonpath={.status.image}",
            ])
            .await?;
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name },
            "spec": {
                "nodeName": member.node, "terminationGracePeriodSeconds": 0,
                "securityContext": { "runAsNonRoot": true, "runAsUser": 999, "seccompProfile": { "type": "RuntimeDefault" } },
                "volumes": [{ "name": "data", "emptyDir": {} }],
                "containers": [{
                    "name": "pipeline", "image": image.trim(), "command": ["bash", "-c", script],
                    "env": [{ "name": "CHAIN", "value": certificate.chain }, { "name": "KEY", "value": certificate.key }],
                    "volumeMounts": [{ "name": "data", "mountPath": "/data" }],
                    "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
                }],
            },
        });
        scene.apply(&pod.to_string()).await?;
        let own = patiently("the other pod runs", SETTLE, async || {
            Some(scene.pod(&name).await?)
                .filter(|it| it.ready)
                .context("not ready")
        })
        .await?;
        let pid = group.bed.container(scene, &name).await?.first.pid;
        let add = format!("-t {pid} -n ip address add {}/32 dev eth0", member.ip);
        process::run(Command::new("nsenter").args(add.split(' '))).await?;
        let route = format!(
            "set -- $(ip -o route get {}); ip route replace {} dev $3",
            own.ip, member.ip
        );
        group
            .bed
            .cluster()
            .run_in_node(&member.node, &["sh", "-c", &route])
            .await?;
        let port = port.to_string();
        Ok(Self { group, name, port })
    }

    async fn ask(&self, words: &[&str]) -> Result<String> {
        let words = [&["-p", &self.port], words].concat();
        self.group.scene.redis(&self.name, &words).await
    }

    /// Waits until each of these addresses has connected, and has ended the handshake.
    async fn is_refused_by(&self, addresses: &[String]) -> Result<()> {
        let logs = ["-n", &self.group.scene.namespace, "logs", &self.name];
        patiently("the members end their handshakes", SETTLE, async || {
            let log = self.group.bed.kubectl(&logs).await?;
            for address in addresses {
                ensure!(
                    log.contains(&format!("(addr={address}:")),
                    "{address}: {log}"
                );
            }
            Ok(())
        })
        .await
    }

    async fn has_no_password(&self) -> Result<()> {
        let calls = self.ask(&["INFO", "commandstats"]).await?;
        ensure!(calls.contains("# Commandstats"), "{calls}");
        let has_login = calls.contains("cmdstat_auth") || calls.contains("cmdstat_hello");
        ensure!(!has_login, "{}: {calls}", self.name);
        Ok(())
    }
}

/// A group with the defaults, and its master. Without automatic failover, its replicas keep calling that master's address.
async fn group<'a>(bed: &'a Bed, namespace: &str, mut spec: Value) -> Result<(Group<'a>, PodView)> {
    let group = Group::of(bed, bed.scene(namespace).await?);
    spec["automaticFailover"] = false.into();
    group.scene.default_pipeline("demo", spec).await?;
    let master = group.scene.ready("demo", 2 * SETTLE).await?.master;
    let master = group.scene.pod(&master).await?;
    Ok((group, master))
}

fn addresses_except(pods: &[PodView], excepted: &[&PodView]) -> Vec<String> {
    let others = pods
        .iter()
        .filter(|pod| excepted.iter().all(|it| it.name != pod.name));
    others.map(|pod| pod.ip.clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_at_a_members_address_receives_no_password() -> Result<()> {
    let bed = Bed::get().await?;
    let (group, master) = group(&bed, "reused-address", json!({})).await?;
    let (data, dukes) = (group.data().await?, group.dukes().await?);
    let operator = bed.leading_operator().await?.status;
    let operator = Vec::from_iter(operator.and_then(|it| it.pod_ip));
    let replicas = addresses_except(&data, &[&master]);

    let server = Impostor::at(&group, &master, [6379, 6380]).await?;
    let callers = [&operator[..], &replicas, &addresses_except(&dukes, &[])].concat();
    server.is_refused_by(&callers).await?;
    let with_tls = Impostor::at(&group, &dukes[0], [7000, 26379]).await?;
    let without_tls = Impostor::at(&group, &dukes[1], [26379, 7000]).await?;
    let last_duke = addresses_except(&dukes, &[&dukes[0], &dukes[1]]);
    with_tls
        .is_refused_by(&[operator, replicas, last_duke].concat())
        .await?;

    for member in [&master, &dukes[0], &dukes[1]] {
        group.scene.delete_pod(&member.name, true).await?;
    }
    patiently("the deleted pods are replaced", SETTLE, async || {
        let new = group.scene.pod(&master.name).await?;
        ensure!(new.uid != master.uid && !new.ip.is_empty(), "{new:?}");
        Ok(())
    })
    .await?;
    for impostor in [server, with_tls, without_tls] {
        impostor.has_no_password().await?;
    }
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn without_internal_tls_that_pod_receives_passwords() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = json!({ "internalTls": false });
    let (group, master) = group(&bed, "reused-address-plain", spec).await?;
    let server = Impostor::at(&group, &master, [6379, 6380]).await?;
    patiently("the members log in", SETTLE, async || {
        let log = server.ask(&["ACL", "LOG"]).await?;
        let users = ["duke", "operator", "replica"];
        ensure!(
            users.iter().all(|user| log.lines().any(|it| it == *user)),
            "{log}"
        );
        Ok(())
    })
    .await?;
    ensure!(server.has_no_password().await.is_err());
    group.end().await
}
