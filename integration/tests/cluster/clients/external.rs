//! Clients on a machine that has no route to pods.

use std::{fs, path::PathBuf};

use anyhow::{Context as _, Result, ensure};
use integration::{
    cluster::Outside,
    process,
    scene::{PodView, patiently},
    verify::clients::{self, Client, Program, longest},
};
use k8s_openapi::api::core::v1::{Secret, Service};
use kube::{
    Api, ResourceExt as _,
    api::{ListParams, Patch, PatchParams},
};
use pipeline_model::api::{ConditionType, ExternalEndpoint, PipelineStatus, condition, label};
use serde_json::json;
use tempfile::TempDir;
use tokio::{process::Command, time::Instant};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, figure, group::CLIENTS},
};

/// A client has recovered after this many acknowledged writes.
const STEADY: usize = 20;

/// What an application outside the cluster has: a machine and the contents of the binding Secret.
pub(crate) struct Application {
    machine: Outside,
    password: String,
    folder: TempDir,
}

impl Application {
    pub(crate) async fn new(group: &Group<'_>, number: u8) -> Result<Self> {
        let machine = Outside::ensure(group.bed.cluster().name(), number).await?;
        let master = settled(group).await?;
        let route = process::run(machine.command("ip").args(["route", "get", &master.ip])).await;
        ensure!(route.is_err(), "pods are reachable: {route:?}");
        let application = Self {
            machine,
            password: binding(group, "password").await?,
            folder: TempDir::new()?,
        };
        fs::write(application.ca(), binding(group, "certificates").await?)?;
        Ok(application)
    }

    pub(crate) fn ca(&self) -> PathBuf {
        self.folder.path().join("ca.crt")
    }

    fn log(&self, writer: &str) -> PathBuf {
        self.folder.path().join(writer)
    }

    pub(crate) async fn ask(&self, uri: &str, line: &str) -> Result<String> {
        let mut command = self.machine.command("timeout");
        command.args(["5", "redis-cli", "--no-auth-warning", "-u", uri]);
        command.arg("--cacert").arg(self.ca()).args(line.split(' '));
        process::run(&mut command).await
    }

    /// Repeats a command until its reply starts with `expected`, because kube-proxy lags behind the status.
    pub(crate) async fn expect(&self, uri: &str, line: &str, expected: &str) -> Result<()> {
        patiently(
            &format!("{line} returns {expected:?}"),
            SETTLE,
            async || {
                let reply = self.ask(uri, line).await?;
                ensure!(reply.starts_with(expected), "{reply}");
                Ok(())
            },
        )
        .await
    }

    pub(crate) fn uri(&self, endpoint: &ExternalEndpoint) -> Result<String> {
        let port = endpoint.tls_port.context("no TLS port")?;
        Ok(format!(
            "rediss://default:{}@{}:{port}",
            self.password, endpoint.host
        ))
    }

    /// Starts a writer of each library here, and another one inside the cluster.
    async fn start_writers(
        &self,
        group: &Group<'_>,
        programs: &[(&str, Program)],
    ) -> Result<Vec<(String, Client)>> {
        let external = binding(group, "external.sentinel.nodes").await?;
        self.expect(&format!("rediss://{external}"), "PING", "PONG")
            .await?;
        let internal = group.host("duke", 26379);
        let mut writers = Vec::new();
        for (library, program) in programs {
            for (place, sentinel) in [("inside", &internal), ("outside", &external)] {
                let name = format!("{library}-{place}");
                // A cold JVM on a busy machine can exceed Lettuce's connect timeout, and then exits.
                let client = patiently(&format!("{name} starts"), SETTLE, async || {
                    let (env, log) = (self.environment(group, place)?, self.log(&name));
                    let mut client = program.start(env, sentinel, format!("{name}:"), &log)?;
                    let (_, has_started) = client.writes(Instant::now(), 1, SETTLE).await;
                    ensure!(has_started, "{}", fs::read_to_string(log)?);
                    Ok(client)
                })
                .await?;
                writers.push((name, client));
            }
        }
        Ok(writers)
    }

    /// The `env` command for a writer. Outside, go-redis verifies the certificate against each announced address.
    fn environment(&self, group: &Group<'_>, place: &str) -> Result<Command> {
        let (mut env, server_name) = match place {
            "inside" => (group.bed.program_on(CLIENTS, "env")?, "pipeline-demo"),
            _ => (self.machine.command("env"), ""),
        };
        env.env("REDIS_PASSWORD", &self.password)
            .env("REDIS_CA", self.ca())
            .env("REDIS_SERVER_NAME", server_name);
        Ok(env)
    }

    /// Waits until all writers write again, and prints their longest gaps.
    async fn resume(
        &self,
        writers: &mut [(String, Client)],
        since: Instant,
        event: &str,
    ) -> Result<()> {
        let (now, mut gaps) = (Instant::now(), Vec::new());
        for (name, client) in writers {
            let (acks, has_resumed) = client.writes(now, STEADY, SETTLE).await;
            let log = fs::read_to_string(self.log(name))?;
            let errors: Vec<&str> = log.lines().rev().take(30).collect();
            ensure!(has_resumed, "{event}: {name} does not write: {errors:#?}");
            let gap = longest(&acks, since).unwrap_or_default();
            gaps.push(format!("{name} {} ms", gap.as_millis()));
        }
        figure(&format!("longest write gap, {event}"), gaps.join(", "));
        Ok(())
    }
}

/// Like [`Group::settled`], which needs the plaintext port. Returns the master.
async fn settled(group: &Group<'_>) -> Result<PodView> {
    patiently("all data pods have their role", 2 * SETTLE, async || {
        let master = group.scene.ready("demo", SETTLE).await?.master;
        let pods = group.data().await?;
        let replicas = pods.iter().filter(|pod| pod.ready && pod.role == "replica");
        ensure!(replicas.count() == 2, "{pods:?}");
        let found = pods
            .into_iter()
            .find(|pod| pod.name == master && pod.role == "master");
        found.context("the master has no label yet")
    })
    .await
}

pub(crate) async fn binding(group: &Group<'_>, key: &str) -> Result<String> {
    let secrets = Api::<Secret>::namespaced(group.scene.client.clone(), &group.scene.namespace);
    patiently(&format!("the binding has {key}"), SETTLE, async || {
        let data = secrets.get("pipeline-demo-binding").await?.data;
        let value = data
            .unwrap_or_default()
            .remove(key)
            .context("no such key")?;
        Ok(String::from_utf8(value.0)?)
    })
    .await
}

/// Waits until the group is `Exposed` with a matching endpoint.
pub(crate) async fn exposed(
    group: &Group<'_>,
    matches: impl Fn(&ExternalEndpoint) -> bool,
) -> Result<ExternalEndpoint> {
    patiently("the group is exposed", SETTLE, async || {
        let pipeline = group.scene.pipelines().get("demo").await?;
        let status: PipelineStatus = serde_json::from_value(pipeline.data["status"].clone())?;
        let is_exposed = condition::holds(&status.conditions, ConditionType::Exposed);
        ensure!(is_exposed == Some(true), "{}", group.said().await?);
        let found = status.external.into_iter().find(&matches);
        found.context("no such endpoint")
    })
    .await
}

fn services(group: &Group<'_>) -> Api<Service> {
    Api::namespaced(group.scene.client.clone(), &group.scene.namespace)
}

async fn wait_for_services(group: &Group<'_>, count: usize) -> Result<Vec<String>> {
    patiently(&format!("{count} external Services"), SETTLE, async || {
        let selector = ListParams::default().labels(label::EXTERNAL);
        let found = services(group).list(&selector).await?;
        let names: Vec<String> = found.iter().map(Service::name_any).collect();
        ensure!(names.len() == count, "{names:?}");
        Ok(names)
    })
    .await
}

/// Does the work of a load balancer controller, and returns the address.
async fn assign(group: &Group<'_>, service: &str, number: u8) -> Result<String> {
    let ip = Outside::load_balancer_address(number);
    let status =
        Patch::Merge(json!({ "status": { "loadBalancer": { "ingress": [{ "ip": ip }] } } }));
    services(group)
        .patch_status(service, &PatchParams::default(), &status)
        .await?;
    Ok(ip)
}

#[tokio::test(flavor = "multi_thread")]
async fn admission_requires_each_protection_or_its_opt_out() -> Result<()> {
    let bed = Bed::get().await?;
    let scene = bed.scene("external-admission").await?;
    let ranges = json!({ "sourceRanges": ["192.0.2.0/24"] });
    let open = json!({ "sourceRanges": ["0.0.0.0/0"], "allowPlaintext": true });
    let (tls, mixed) = (
        json!({ "tls": {} }),
        json!({ "tls": { "plaintext": "Allowed" } }),
    );
    for (rest, external, expected) in [
        (&tls, &ranges, None),
        (&json!({}), &open, None),
        (&mixed, &open, None),
        (&json!({}), &ranges, Some("allowPlaintext")),
        (&mixed, &ranges, Some("allowPlaintext")),
        (&tls, &json!({}), Some("every address")),
        (&tls, &json!({ "sourceRanges": [] }), Some("every address")),
        (
            &json!({ "noPassword": true }),
            &open,
            Some("requires authentication"),
        ),
    ] {
        let mut spec = rest.clone();
        spec["networking"] = json!({ "external": external });
        for (kind, spec) in [
            ("ShardedPipeline", json!({ "template": spec })),
            ("Pipeline", spec),
        ] {
            let manifest = json!({
                "apiVersion": "kubernetes.lol/v1", "kind": kind, "metadata": { "name": "demo" }, "spec": spec,
            });
            let outcome = scene.validate(&manifest.to_string()).await;
            let is_expected = match expected {
                Some(words) => format!("{outcome:?}").contains(words),
                None => outcome.is_ok(),
            };
            ensure!(is_expected, "{manifest}: {outcome:?}");
        }
    }
    scene.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn node_ports_follow_a_switchover() -> Result<()> {
    let bed = Bed::get().await?;
    let host = Outside::node_address();
    let external = json!({
        "type": "NodePort", "host": host, "expose": ["Master", "Replicas", "Sentinel"],
        "sourceRanges": ["0.0.0.0/0"],
    });
    let spec = json!({ "auth": {}, "tls": {}, "networking": { "external": external } });
    let group = Group::begin(&bed, "node-ports", &spec).await?;
    let application = Application::new(&group, 1).await?;
    for (change, expected) in [
        (
            json!({ "tls": { "plaintext": "Allowed" } }),
            "allowPlaintext",
        ),
        (
            json!({ "networking": { "external": { "sourceRanges": null } } }),
            "every address",
        ),
    ] {
        let refusal = format!("{:?}", group.patch(&change).await);
        ensure!(refusal.contains(expected), "{change}: {refusal}");
    }

    let replicas = application.uri(&exposed(&group, |it| it.target == "Replicas").await?)?;
    let master = binding(&group, "external.uri").await?;
    let dukes = format!(
        "rediss://{}",
        binding(&group, "external.sentinel.nodes").await?
    );
    let check = async |value: &str| {
        let name = settled(&group).await?.name;
        let pod = exposed(&group, |it| it.pod.as_ref() == Some(&name)).await?;
        ensure!(pod.port.is_none(), "the plaintext port is exposed");
        let address = format!("{host}\n{}", pod.tls_port.context("no TLS port")?);
        let discover = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster";
        application.expect(&dukes, discover, &address).await?;
        application
            .expect(&application.uri(&pod)?, "ROLE", "master")
            .await?;
        application
            .expect(&master, &format!("SET key {value}"), "OK")
            .await?;
        application.expect(&replicas, "GET key", value).await
    };
    check("before").await?;
    group.plugin(&["switchover", "demo"]).await?;
    check("after").await?;

    let password = bed.password(&group.scene, "demo", "operator").await?;
    let login = format!("AUTH operator {password}");
    application.expect(&dukes, &login, "WRONGPASS").await?;
    let status = group.plugin(&["status", "demo"]).await?;
    ensure!(
        status.contains("EXTERNAL") && status.contains(&host),
        "{status}"
    );
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn sentinel_clients_follow_the_master_through_load_balancers() -> Result<()> {
    let mut programs = Vec::new();
    for library in ["lettuce", "redis-py", "go-redis"] {
        programs.push((library, clients::program(library).await?));
    }
    // The testbed enforces the network policies of one namespace at a time.
    let bed = Bed::alone().await?;
    let group = Group::begin(&bed, "load-balancers", &json!({ "auth": {}, "tls": {} })).await?;
    let application = Application::new(&group, 2).await?;
    let networking = json!({
        "networkPolicy": { "enabled": true },
        "external": { "expose": ["Sentinel"], "sourceRanges": [Outside::SUBNET] },
    });
    group.patch(&json!({ "networking": networking })).await?;
    group
        .says(&["has no load balancer address"], SETTLE)
        .await?;
    for (service, number) in wait_for_services(&group, 4).await?.iter().zip(1..) {
        assign(&group, service, number).await?;
    }
    let mut master = settled(&group).await?.name;
    let check = async || check_policies(&group, &application).await;
    bed.enforcing(&group.scene, check).await?;

    let mut writers = application.start_writers(&group, &programs).await?;
    application
        .resume(&mut writers, Instant::now(), "start")
        .await?;
    for event in ["kill", "switchover", "pod deletion"].repeat(Bed::often(1, 5)) {
        let since = Instant::now();
        master = replace_master(&group, &master, event).await?;
        application.resume(&mut writers, since, event).await?;
    }

    let since = Instant::now();
    for (number, ordinal) in (10..).zip(0..3) {
        let host = assign(&group, &format!("external-pod-demo-{ordinal}"), number).await?;
        exposed(&group, |it| it.host == host).await?;
    }
    // Established connections outlive an address, so make the clients reconnect.
    replace_master(&group, &master, "switchover").await?;
    application
        .resume(&mut writers, since, "new addresses")
        .await?;

    drop(writers);
    group.patch(&json!({ "networking": null })).await?;
    wait_for_services(&group, 0).await?;
    group.end().await
}

/// The policies admit `sourceRanges`, and no other source reaches the Dukes' external port.
async fn check_policies(group: &Group<'_>, application: &Application) -> Result<()> {
    let dukes = exposed(group, |it| it.target == "Sentinel").await?;
    let pod = exposed(group, |it| it.target == "Pod").await?;
    group.scene.client_pod().await?;
    let line = "timeout 1 redis-cli -h external-sentinel-demo -p 26379 PING || echo dropped $?";
    patiently("other sources are dropped", SETTLE, async || {
        let words = ["sh", "-c", line];
        let reply = group.scene.exec("client", "client", &words).await?;
        ensure!(reply.trim() == "dropped 124", "{reply}");
        Ok(())
    })
    .await?;
    for uri in [
        format!("rediss://{}:26379", dukes.host),
        application.uri(&pod)?,
    ] {
        application.expect(&uri, "PING", "PONG").await?;
    }
    Ok(())
}

/// Returns the new master, once the group has recovered.
async fn replace_master(group: &Group<'_>, master: &str, event: &str) -> Result<String> {
    match event {
        "kill" => group.bed.kill_server(&group.scene, master).await?,
        "pod deletion" => group.scene.delete_pod(master, false).await?,
        _ => drop(group.plugin(&["switchover", "demo"]).await?),
    }
    group.has_another_master(master).await?;
    Ok(settled(group).await?.name)
}
