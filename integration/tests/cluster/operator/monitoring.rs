//! Dashboards and alerts before a real Prometheus with the configuration in `example/monitoring`.
//!
//! Debian's cannot ask Kubernetes for pods. So it reads them from a file, with the labels that it would get there. Of Prometheus'
//! operator there are only the names of its kinds: the alerts are read from the object that ours made for the group.

use std::fs;

use anyhow::{Context, Result, ensure};
use integration::{
    debian::package,
    place, process,
    scene::{Scene, patiently},
};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::Child;

use crate::bed::{Bed, SETTLE};

const NAMESPACE: &str = "monitoring";
/// Where it runs, and listens.
const NODE: &str = "node-1";
const ADDRESS: &str = "127.0.0.1:9090";
/// More changes of master than an hour should have, with the one that there was.
const OFTEN: usize = 3;
/// What Grafana puts in the place of its variables.
const VARIABLES: [(&str, &str); 3] = [
    ("$namespace", NAMESPACE),
    ("$pipeline", "demo"),
    ("$__rate_interval", "2m"),
];

/// Debian's Prometheus on a node.
struct Prometheus<'a> {
    bed: &'a Bed,
    process: Child,
    folder: TempDir,
}

impl<'a> Prometheus<'a> {
    async fn start(bed: &'a Bed) -> Result<Self> {
        package::ensure_for_tests().await?;
        let made = TempDir::new()?;
        let folder = made.path();
        let examples = place::workspace().join("example/monitoring");
        // As they are, but for those that wait for minutes.
        let words = [
            "get",
            "prometheusrule/pipeline-demo",
            "-n",
            NAMESPACE,
            "-o=jsonpath={.spec}",
        ];
        let mut alerts: Value = serde_json::from_str(&bed.kubectl(&words).await?)?;
        for rule in alerts["groups"][0]["rules"]
            .as_array_mut()
            .context("there are alerts")?
        {
            rule["for"] = json!("1s");
        }
        fs::write(folder.join("alerts.yaml"), alerts.to_string())?;
        let pods = bed.kubectl(&["get", "pods", "-A", "-o", "json"]).await?;
        let targets = serde_json::to_vec(&targets(&serde_json::from_str(&pods)?))?;
        fs::write(folder.join("pods.json"), targets)?;
        let config = fs::read_to_string(examples.join("prometheus.yaml"))?;
        let asked = "kubernetes_sd_configs:\n      - role: pod";
        ensure!(config.contains(asked), "the example asks Kubernetes");
        let config = config.replace(asked, "file_sd_configs:\n      - files: [pods.json]");
        let file = folder.join("prometheus.yaml");
        fs::write(
            &file,
            format!("global: {{ scrape_interval: 1s, evaluation_interval: 1s }}\n{config}"),
        )?;
        let words = [
            format!("--config.file={}", file.display()),
            format!("--storage.tsdb.path={}", folder.join("data").display()),
            format!("--web.listen-address={ADDRESS}"),
            "--log.level=error".to_owned(),
        ];
        let mut command = bed.program_on(NODE, "prometheus")?;
        let process = command.args(words).kill_on_drop(true).spawn();
        Ok(Self {
            bed,
            process: process.context("starting Prometheus")?,
            folder: made,
        })
    }

    /// Ends it, and removes its folder when it writes there no more.
    async fn end(mut self) -> Result<()> {
        self.process.kill().await?;
        self.folder.close().context("removing its folder")
    }

    /// The samples that a query has, a line each.
    async fn ask(&self, query: &str) -> Result<String> {
        let server = format!("http://{ADDRESS}");
        let words = ["query", "instant", &server, query];
        let mut command = self.bed.program_on(NODE, "promtool")?;
        process::run(command.args(words)).await
    }

    async fn has_data(&self, query: &str) -> Result<()> {
        let answer = self.ask(query).await?;
        let is_number = |line: &str| line.contains(" => ") && !line.contains(" => NaN ");
        ensure!(answer.lines().any(is_number), "{query}: {answer:?}");
        Ok(())
    }
}

/// Has the cluster know the kinds of Prometheus' operator, and applies the example that needs them.
pub(crate) async fn define_kinds(bed: &Bed) -> Result<()> {
    const GROUP: &str = "monitoring.coreos.com";
    for (kind, plural) in [
        ("PodMonitor", "podmonitors"),
        ("PrometheusRule", "prometheusrules"),
    ] {
        let anything = json!({ "type": "object", "x-kubernetes-preserve-unknown-fields": true });
        let definition = json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": { "name": format!("{plural}.{GROUP}") },
            "spec": {
                "group": GROUP, "scope": "Namespaced", "names": { "kind": kind, "plural": plural },
                "versions": [{ "name": "v1", "served": true, "storage": true, "schema": { "openAPIV3Schema": anything } }],
            },
        });
        bed.shell(&format!(
            "kubectl apply --server-side -f - <<< '{definition}'"
        ))
        .await?;
    }
    patiently("the kinds are known", SETTLE, async || {
        let typed = "kubectl get prometheusrules && kubectl apply --server-side -f example/monitoring/operator.yaml";
        bed.shell(typed).await.map(drop)
    })
    .await
}

/// Gives the group every reason for three alerts, and waits until Prometheus has raised each.
async fn raise_alerts(scene: &Scene, prometheus: &Prometheus<'_>) -> Result<()> {
    let is_raised = async |alert: &str| {
        let labels =
            format!("alertname=\"{alert}\",alertstate=\"firing\",namespace=\"{NAMESPACE}\"");
        let raised = format!("ALERTS{{{labels}}}");
        patiently(alert, SETTLE, async || prometheus.has_data(&raised).await).await
    };
    let early = prometheus
        .ask("ALERTS{alertname=\"PipelineLostData\"}")
        .await?;
    ensure!(!early.contains("=>"), "{early}");
    for _ in 0..OFTEN {
        let master = scene.settled("demo", 3, SETTLE).await?;
        prometheus.bed.kill_server(scene, &master.name).await?;
    }
    is_raised("PipelineChangesMasterOften").await?;
    let evidence = format!(
        "duke_evidence_total{{namespace=\"{NAMESPACE}\",kind=~\"connection_refused|exited\"}} > 0"
    );
    patiently("Dukes tell what they went by", SETTLE, async || {
        prometheus.has_data(&evidence).await
    })
    .await?;
    scene.settled("demo", 3, SETTLE).await?;
    // A pod that is deleted by force runs on for seconds, and its successor could copy from it.
    let pods = scene.pods("demo", "pipeline").await?;
    let frozen = pods
        .iter()
        .map(|pod| prometheus.bed.freeze_server(scene, &pod.name));
    futures::future::try_join_all(frozen).await?;
    let all = "kubernetes.lol/pipeline=demo,kubernetes.lol/component=pipeline";
    let words = [
        "-n",
        NAMESPACE,
        "delete",
        "pod",
        "-l",
        all,
        "--force",
        "--grace-period=0",
    ];
    prometheus.bed.kubectl(&words).await?;
    is_raised("PipelineLostData").await?;
    is_raised("PipelineIsDegraded").await
}

/// Every port of every pod, labelled as Prometheus does it for the role `pod`.
fn targets(pods: &Value) -> Vec<Value> {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let mut targets = Vec::new();
    for pod in list(&pods["items"]) {
        let (meta, address) = (&pod["metadata"], pod["status"]["podIP"].as_str());
        let Some(address) = address else { continue };
        let mut labels = json!({
            "__meta_kubernetes_namespace": meta["namespace"],
            "__meta_kubernetes_pod_name": meta["name"],
        });
        for (name, value) in meta["labels"].as_object().into_iter().flatten() {
            let name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
            labels[format!("__meta_kubernetes_pod_label_{name}")] = value.clone();
            labels[format!("__meta_kubernetes_pod_labelpresent_{name}")] = json!("true");
        }
        let containers = list(&pod["spec"]["containers"]);
        for port in containers.iter().flat_map(|one| list(&one["ports"])) {
            let mut labels = labels.clone();
            let name = port["name"].as_str().unwrap_or_default();
            labels["__meta_kubernetes_pod_container_port_name"] = name.into();
            let target = format!("{address}:{}", port["containerPort"]);
            targets.push(json!({ "targets": [target], "labels": labels }));
        }
    }
    targets
}

/// The queries of both dashboards, as Grafana asks them.
fn queries() -> Result<Vec<String>> {
    let mut queries = Vec::new();
    for name in ["pipeline", "pipeline-operator"] {
        let file = format!("charts/pipelineoperator/files/dashboards/{name}.json");
        let text = fs::read_to_string(place::workspace().join(file))?;
        let dashboard: Value = serde_json::from_str(&text)?;
        let panels = dashboard["panels"].as_array().into_iter().flatten();
        let targets = panels.filter_map(|panel| panel["targets"].as_array());
        let expressions = targets.flatten().filter_map(|one| one["expr"].as_str());
        queries.extend(expressions.map(|expression| {
            let put = |text: String, (name, value): (&str, &str)| text.replace(name, value);
            VARIABLES.into_iter().fold(expression.to_owned(), put)
        }));
    }
    ensure!(queries.len() > 20, "{queries:?}");
    Ok(queries)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_panel_of_the_dashboards_has_data_and_alerts_are_raised() -> Result<()> {
    let bed = Bed::get().await?;
    let scene = bed.scene(NAMESPACE).await?;
    define_kinds(&bed).await?;
    scene.apply(crate::backup::restore::CLAIM).await?;
    let spec = json!({
        "monitoring": { "podMonitor": { "enabled": true }, "prometheusRule": { "enabled": true } },
        "duke": { "exporter": { "enabled": true } },
        "backup": { "store": { "claimName": "backups" }, "continuous": {} },
        "tls": { "plaintext": "Allowed" },
        "pipeline": { "exporter": { "enabled": true }, "customConfig": ["maxmemory 100mb"] },
    });
    scene.pipeline("demo", spec).await?;
    let master = scene.settled("demo", 3, SETTLE).await?;
    let prometheus = Prometheus::start(&bed).await?;
    let of_group = format!("up{{namespace=\"{NAMESPACE}\"}}");
    let known = format!("pipeline_operator_pipeline_ready{{namespace=\"{NAMESPACE}\"}}");
    // What increases has to be seen before.
    patiently("Prometheus knows the group", SETTLE, async || {
        prometheus.has_data(&of_group).await?;
        prometheus.has_data(&known).await
    })
    .await?;
    bed.kill_server(&scene, &master.name).await?;
    let master = scene.settled("demo", 3, SETTLE).await?;
    scene.redis(&master.name, &["SET", "key", "value"]).await?;
    let of_sentinels = format!("redis_sentinel_master_ok_slaves{{namespace=\"{NAMESPACE}\"}} == 2");
    for query in queries()?.into_iter().chain([of_sentinels]) {
        if query.contains("pipeline_operator_sharded_") {
            // These have samples only beside a ShardedPipeline, whose server image not every machine can provide.
            prometheus.ask(&query).await?;
            continue;
        }
        patiently("a panel has data", SETTLE, async || {
            // Some panels tell of reads.
            scene.redis(&master.name, &["GET", "key"]).await?;
            prometheus.has_data(&query).await
        })
        .await?;
    }
    patiently("every pod tells its metrics", SETTLE, async || {
        let silent = prometheus.ask(&format!("{of_group} == 0")).await?;
        ensure!(!silent.contains("=>"), "{silent}");
        Ok(())
    })
    .await?;
    raise_alerts(&scene, &prometheus).await?;
    prometheus.end().await?;
    bed.end(&scene).await
}
