//! Where no secret may be written down: everywhere that more people read than a Secret.

use anyhow::{Result, ensure};

use super::Group;

/// The keys of the passwords that the operator makes.
const USERS: [&str; 7] = [
    "agent", "client", "duke", "exporter", "operator", "peer", "replica",
];
/// Selects the pods of the operator.
const OPERATORS: &str = "app.kubernetes.io/name=pipelineoperator";

/// Nobody has told any of these secrets, nor one of the group's own passwords.
pub(crate) async fn nobody_told(group: &Group<'_>, secrets: &[&str]) -> Result<()> {
    let mut secrets: Vec<String> = secrets.iter().map(|one| (*one).to_owned()).collect();
    for user in USERS {
        secrets.push(group.bed.password(&group.scene, "demo", user).await?);
    }
    let mut all = of_kubernetes(group).await?;
    all.extend(of_metrics(group).await?);
    all.extend(of_plugin(group).await?);
    for (source, text) in all {
        ensure!(!text.trim().is_empty(), "{source} shows nothing at all");
        let is_told = secrets.iter().any(|secret| text.contains(secret));
        ensure!(!is_told, "{source} shows a secret");
    }
    Ok(())
}

/// Objects, with all arguments and variables; events; logs, also of processes that have ended.
async fn of_kubernetes(group: &Group<'_>) -> Result<Vec<(String, String)>> {
    let kinds = "pipeline,configmap,statefulset,deployment,pod,service,events";
    let within = format!("-n {}", group.scene.namespace);
    let mut all = Vec::new();
    for typed in [
        format!("get {kinds} {within} -o yaml"),
        format!("logs -l {OPERATORS} --tail=-1"),
        format!(
            "logs {within} -l kubernetes.lol/pipeline=demo --tail=-1 --all-containers --max-log-requests=50"
        ),
    ] {
        let said = group.bed.shell(&format!("kubectl {typed}")).await?;
        all.push((typed, said));
    }
    for pod in group.data().await?.into_iter().chain(group.dukes().await?) {
        if pod.restarts == 0 {
            continue;
        }
        let typed = format!(
            "logs {within} {} --all-containers --previous --ignore-errors",
            pod.name
        );
        let said = group.bed.shell(&format!("kubectl {typed} 2>&1")).await?;
        all.push((typed, said));
    }
    Ok(all)
}

/// What agents, Dukes, operators and exporters tell monitoring.
async fn of_metrics(group: &Group<'_>) -> Result<Vec<(String, String)>> {
    let addresses = "jsonpath={.items[*].status.podIP}";
    let words = ["get", "pods", "-l", OPERATORS, "-o", addresses];
    let operators = group.bed.kubectl(&words).await?;
    let operators = operators.split_whitespace().map(|ip| (ip.to_owned(), 8080));
    let agents = group.data().await?.into_iter().map(|pod| (pod.ip, 26381));
    let dukes = group.dukes().await?.into_iter().map(|pod| (pod.ip, 26382));
    let spec = group.scene.pipelines().get("demo").await?.data["spec"].take();
    let exports = spec["pipeline"]["exporter"]["enabled"] == true;
    let exporters = group.data().await?.into_iter().filter(|_| exports);
    let exporters = exporters.map(|pod| (pod.ip, 9121));
    let mut all = Vec::new();
    for (ip, port) in operators.chain(agents).chain(dukes).chain(exporters) {
        let said = group.bed.fetch_from(&ip, port, "/metrics").await?;
        all.push((format!("{ip}:{port}/metrics"), said));
    }
    Ok(all)
}

/// What the plugin prints, and what it packs for a bug report: that has the last words of processes that ended, too.
async fn of_plugin(group: &Group<'_>) -> Result<Vec<(String, String)>> {
    let mut all = Vec::new();
    for verb in ["explain", "history", "status"] {
        all.push((verb.to_owned(), group.plugin(&[verb, "demo"]).await?));
    }
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("report.tar.gz").display().to_string();
    group.plugin(&["report", "demo", "--file", &file]).await?;
    let packed = group.bed.shell(&format!("tar -xzOf {file}")).await?;
    all.push(("the report".to_owned(), packed));
    Ok(all)
}
