//! What becomes of single TCP connections when a node is lost: where the Service sends new ones, and which ones the reconnector aborts.

use std::{
    fs::File,
    io::{BufRead as _, BufReader, ErrorKind, Write as _},
    net::{SocketAddr, TcpStream},
    os::fd::AsFd as _,
    thread,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use integration::{
    cluster::reconnector::{self, DAEMON_SET},
    scene::{PodView, patiently},
};
use rustix::thread::move_into_link_name_space;
use serde_json::json;
use tokio::task::block_in_place;

use crate::{
    bed::{Bed, SETTLE, chart::CHART},
    support::{Group, group::CLIENTS},
};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Opens connections from the network namespace of a pod, by default the group's client pod.
struct Client<'a> {
    group: &'a Group<'a>,
    network: File,
}

impl<'a> Client<'a> {
    async fn of(group: &'a Group<'a>) -> Result<Self> {
        group.scene.client_pod_on(Some(CLIENTS)).await?;
        Self::in_pod(group, "client").await
    }

    async fn in_pod(group: &'a Group<'a>, pod: &str) -> Result<Self> {
        let container = group.bed.container(&group.scene, pod).await?;
        let network = File::open(format!("/proc/{}/ns/net", container.first.pid))?;
        Ok(Self { group, network })
    }

    fn connect(&self, ip: &str, port: u16, timeout: Duration) -> Result<TcpStream> {
        let (address, network) = (SocketAddr::new(ip.parse()?, port), &self.network);
        let connect = || {
            move_into_link_name_space(network.as_fd(), None)?;
            TcpStream::connect_timeout(&address, timeout)
        };
        let joined = block_in_place(|| thread::scope(|it| it.spawn(connect).join()));
        let stream = joined.ok().context("the thread panicked")?;
        stream.with_context(|| format!("connecting to {address}"))
    }

    async fn service(&self, name: &str) -> Result<String> {
        let namespace = &self.group.scene.namespace;
        let words = ["get", "service", name, "-n", namespace];
        let words = [&words[..], &["-o=jsonpath={.spec.clusterIP}"]].concat();
        Ok(self.group.bed.kubectl(&words).await?.trim().to_owned())
    }
}

/// Returns a reply that fits on one line.
fn ask(mut stream: &TcpStream, command: &str) -> Result<String> {
    block_in_place(|| {
        stream.set_read_timeout(Some(Duration::from_mins(1)))?;
        stream.write_all(format!("{command}\r\n").as_bytes())?;
        let mut lines = BufReader::new(stream).lines();
        let reply = lines.find(|it| !it.as_ref().is_ok_and(|it| it.starts_with('$')));
        Ok(reply.context("the server closed the connection")??)
    })
}

/// Loses the master's node while the Service gets a new connection every few milliseconds.
#[tokio::test(flavor = "multi_thread")]
async fn once_the_service_offers_the_new_master_it_never_offers_the_lost_one() -> Result<()> {
    let bed = Bed::alone().await?;
    let leader = bed.isolate_leader(CLIENTS).await?;
    let group = Group::whole(&bed, "lost-endpoint", &json!({ "hardAntiAffinity": true })).await?;
    let client = Client::of(&group).await?;
    let service = client.service("pipeline-demo").await?;
    // The standby operator routes the clients when the leader's node is lost.
    for node in [
        if leader == "node-2" {
            "node-3"
        } else {
            "node-2"
        },
        &leader,
    ] {
        group.master_on(node).await?;
        bed.quiet(&group.scene).await?;
        bed.cut(node).await?;
        let attempt = |_| {
            client
                .connect(&service, 6379, Duration::from_millis(10))
                .ok()
        };
        let first = (0..10_000)
            .find_map(attempt)
            .context("the Service has no new master");
        let outcome = first.and_then(|_| {
            (0..100).try_for_each(|_| {
                ensure!(ask(&client.connect(&service, 6379, TIMEOUT)?, "SET a b")? == "+OK");
                thread::sleep(Duration::from_millis(20));
                Ok(())
            })
        });
        bed.heal(node).await?;
        outcome.with_context(|| format!("after the loss of {node}"))?;
    }
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_reconnector_aborts_only_the_connections_to_a_groups_lost_pods() -> Result<()> {
    let bed = Bed::alone().await?;
    Box::pin(abort_only_dead_connections(&bed, "aborted")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_reconnector_works_with_kube_proxy_in_iptables_mode() -> Result<()> {
    let bed = Bed::alone().await?;
    let outcome = async {
        bed.cluster().set_proxy_mode("iptables").await?;
        Box::pin(abort_only_dead_connections(&bed, "aborted-iptables")).await
    };
    let outcome = Box::pin(outcome).await;
    let restored = bed.cluster().set_proxy_mode("nftables").await;
    outcome.and(restored)
}

async fn abort_only_dead_connections(bed: &Bed, namespace: &str) -> Result<()> {
    reconnector::install(bed.cluster()).await?;
    let spec = json!({ "hardAntiAffinity": true, "durability": "Synchronous", "tls": { "plaintext": "Allowed" } });
    let outcome = async {
        // Only the two operator pods use a Service so far. The reconnectors' own connections must not count.
        let traced = traced_nodes(bed).await?;
        ensure!(traced < 3, "{traced} nodes report a traced connection");
        let group = Group::whole(bed, namespace, &spec).await?;
        group.says(&["Synchronous=True InForce"], SETTLE).await?;
        Box::pin(become_covered(&group)).await?;
        Box::pin(lose_node(&group, "node-2")).await?;
        Box::pin(spare_healthy_connections(&group)).await?;
        group.end().await
    };
    let outcome = Box::pin(outcome).await;
    reconnector::remove(bed.cluster()).await?;
    outcome
}

/// The number of reconnectors that have traced a pod's connection through a Service.
async fn traced_nodes(bed: &Bed) -> Result<usize> {
    let (name, namespace) = DAEMON_SET;
    let selector = format!("app.kubernetes.io/name={name}");
    let list = ["get", "pods", "-n", namespace, "-l", &selector];
    let names = "-o=jsonpath={.items[*].metadata.name}";
    let pods = bed.kubectl(&[&list[..], &[names]].concat()).await?;
    let mut traced = 0;
    for pod in pods.split_whitespace() {
        let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}/proxy/metrics");
        let metrics = bed.kubectl(&["get", "--raw", &path]).await?;
        traced += usize::from(metrics.contains("\npipeline_reconnector_service_traced 1\n"));
    }
    Ok(traced)
}

/// Holds a connection through a Service from a pod on each node, until the plugin reports the coverage.
async fn become_covered(group: &Group<'_>) -> Result<()> {
    let mut streams = Vec::new();
    for pod in group.data().await? {
        let client = Client::in_pod(group, &pod.name).await?;
        let dukes = client.service("duke-demo").await?;
        streams.push(client.connect(&dukes, 26379, TIMEOUT)?);
    }
    patiently("every node is covered", SETTLE, async || {
        all_answer(&streams)?;
        let explained = group.plugin(&["explain", "demo"]).await?;
        ensure!(
            explained.contains("Covered: the reconnector is Ready on 3 of 3"),
            "{explained}"
        );
        Ok(())
    })
    .await
}

/// Idle connections to every pod, directly and through the Services, and to a bystander on the lost node.
async fn lose_node(group: &Group<'_>, node: &str) -> Result<()> {
    let client = Client::of(group).await?;
    group.master_on(node).await?;
    group.bed.quiet(&group.scene).await?;
    let connect = |ip: &str, port| client.connect(ip, port, TIMEOUT);
    let master = client.service("pipeline-demo").await?;
    let mut dead = vec![connect(&master, 6379)?, connect(&master, 6380)?];
    let mut alive = vec![connect(&bystander(group, node).await?.ip, 6379)?];
    let (mut to_replicas, mut lost_duke) = (Vec::new(), None);
    for pod in group.data().await? {
        let is_lost = pod.node == node;
        if is_lost { &mut dead } else { &mut to_replicas }.push(connect(&pod.ip, 6379)?);
    }
    for pod in group.dukes().await? {
        let (stream, is_lost) = (connect(&pod.ip, 26379)?, pod.node == node);
        if is_lost {
            lost_duke = Some(ask(&stream, "SENTINEL MYID")?);
        }
        if is_lost { &mut dead } else { &mut alive }.push(stream);
    }
    let dukes = client.service("duke-demo").await?;
    for _ in 0..12 {
        let stream = connect(&dukes, 26379)?;
        let is_lost = Some(ask(&stream, "SENTINEL MYID")?) == lost_duke;
        if is_lost { &mut dead } else { &mut alive }.push(stream);
    }
    group.bed.cut(node).await?;
    let aborted = patiently("the dead connections are aborted", SETTLE, async || {
        dead.retain(|it| !is_aborted(it));
        ensure!(dead.is_empty(), "{dead:?} remain");
        Ok(())
    });
    let aborted = aborted.await;
    group.bed.heal(node).await?;
    aborted?;
    group.settled().await?;
    // A server whose role or master changes closes its connections by itself.
    ensure!(!to_replicas.iter().any(is_aborted));
    all_answer(&alive).context("after the loss of a node")
}

fn is_aborted(stream: &TcpStream) -> bool {
    matches!(stream.take_error(), Ok(Some(it)) if it.kind() == ErrorKind::ConnectionAborted)
}

/// A pod claims a bystander's address and is deleted, the reconnector restarts, and the master is moved and killed.
async fn spare_healthy_connections(group: &Group<'_>) -> Result<()> {
    let (bed, scene, client) = (group.bed, &group.scene, Client::of(group).await?);
    let bystander = scene.pod("bystander").await?;
    let dukes = client.service("duke-demo").await?;
    let alive = [
        client.connect(&bystander.ip, 6379, TIMEOUT)?,
        client.connect(&dukes, 26379, TIMEOUT)?,
    ];
    let labels =
        json!({ "kubernetes.lol/pipeline": "forged", "kubernetes.lol/component": "pipeline" });
    let spec = json!({ "nodeSelector": { "no-such": "node" } });
    scene.apply(&server_pod("forged", &labels, spec)).await?;
    let status = json!({ "status": { "podIP": bystander.ip, "podIPs": [{ "ip": bystander.ip }] } })
        .to_string();
    let patch = [
        "patch",
        "pod",
        "forged",
        "--subresource=status",
        "--type=merge",
    ];
    bed.kubectl(&[&patch[..], &["-n", &scene.namespace, "-p", &status]].concat())
        .await?;
    let (name, namespace) = DAEMON_SET;
    bed.kubectl(&["rollout", "restart", "daemonset", name, "-n", namespace])
        .await?;
    reconnector::install(bed.cluster()).await?;
    scene.delete_pod("forged", true).await?;

    let former = group.settled().await?;
    group.order_move().await?;
    group.has_another_master(&former.name).await?;
    let former = group.settled().await?;
    bed.kill_container(scene, &former.name).await?;
    group.has_another_master(&former.name).await?;
    group.settled().await?;
    all_answer(&alive)?;
    let selector = format!("app.kubernetes.io/name={name}");
    let log = bed
        .kubectl(&["logs", "-n", namespace, "-l", &selector, "--tail=-1"])
        .await?;
    ensure!(
        log.contains("can be aborted") && !log.contains("aborted connections"),
        "{log}"
    );
    Ok(())
}

fn all_answer(streams: &[TcpStream]) -> Result<()> {
    for stream in streams {
        let reply = ask(stream, "PING").with_context(|| format!("{stream:?}"))?;
        ensure!(reply == "+PONG", "{stream:?}: {reply}");
    }
    Ok(())
}

/// A Redis server that belongs to no Pipeline.
async fn bystander(group: &Group<'_>, node: &str) -> Result<PodView> {
    let pod = server_pod("bystander", &json!({}), json!({ "nodeName": node }));
    group.scene.apply(&pod).await?;
    patiently("the bystander runs", SETTLE, async || {
        let pod = group.scene.pod("bystander").await?;
        group.scene.ask(&pod.ip, 6379, &["PING"]).await?;
        Ok(pod)
    })
    .await
}

fn server_pod(name: &str, labels: &serde_json::Value, mut spec: serde_json::Value) -> String {
    spec["containers"] = json!([{
        "name": "redis",
        "image": "docker.io/library/redis:7.0",
        "command": ["redis-server", "--protected-mode", "no", "--save", ""],
        "securityContext": {
            "runAsNonRoot": true, "runAsUser": 999, "allowPrivilegeEscalation": false,
            "seccompProfile": { "type": "RuntimeDefault" }, "capabilities": { "drop": ["ALL"] },
        },
    }]);
    json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name, "labels": labels }, "spec": spec }).to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reconnector_that_lacks_a_capability_is_not_ready_and_says_why() -> Result<()> {
    let bed = Bed::alone().await?;
    let scene = bed.scene("unprivileged").await?;
    let (namespace, tree) = (&scene.namespace, integration::place::workspace());
    let label = "pod-security.kubernetes.io/enforce=privileged";
    bed.kubectl(&["label", "--overwrite", "namespace", namespace, label])
        .await?;
    let selector = "app.kubernetes.io/name=pipelineoperator-reconnector";
    for (added, expected) in [
        ("NET_ADMIN", "needs root with CAP_SYS_ADMIN"),
        ("SYS_ADMIN", "needs CAP_NET_ADMIN"),
        ("NET_ADMIN,SYS_ADMIN", "connections can be aborted"),
    ] {
        let values = format!(
            "namespaced=true,reconnector.enabled=true,reconnector.securityContext.capabilities.add={{{added}}}"
        );
        let template = ["template", CHART, "--show-only=templates/reconnector.yaml"];
        let manifest = bed
            .helm(
                tree,
                &[&template[..], &["-n", namespace, "--set", &values]].concat(),
            )
            .await?;
        scene.apply(&manifest).await?;
        patiently(expected, SETTLE, async || {
            let log = bed
                .kubectl(&["logs", "-n", namespace, "-l", selector])
                .await?;
            ensure!(log.matches(expected).count() == 3, "{log}");
            let ready = "-o=jsonpath={.items[0].status.numberReady}";
            let ready = bed
                .kubectl(&["get", "daemonsets", "-n", namespace, ready])
                .await?;
            ensure!(
                ready.trim() == if added.contains(',') { "3" } else { "0" },
                "{ready} are Ready"
            );
            Ok(())
        })
        .await?;
    }
    bed.kubectl(&[
        "delete",
        "daemonsets",
        "--all",
        "--cascade=foreground",
        "-n",
        namespace,
    ])
    .await?;
    scene.close().await
}
