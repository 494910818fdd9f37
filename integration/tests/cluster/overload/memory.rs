//! A memory limit makes a group refuse writes and never costs its data.

use std::fs;

use anyhow::{Context, Result, ensure};
use integration::{place, process, scene::patiently};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use pipeline_model::render::tls::SOCKET;
use pipeline_model::{
    api::{Pipeline, PipelineSpec},
    kubernetes::decode::Decode as _,
};
use serde_json::{Value, json};
use tokio::{process::Command, time::timeout};

use crate::{
    bed::{Bed, SETTLE},
    operator::monitoring,
    support::{Group, SOME},
};

/// Adds a key of 4 KB and returns how many were added so far.
const ADD_KEY: &str = "local number = redis.call('INCR', 'written') \
    redis.call('SET', number, string.rep('v', 4000)) return number";

fn limited() -> Value {
    json!({ "pipeline": { "resources": { "limits": { "memory": "96Mi" } } } })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_group_refuses_writes_and_survives_losing_a_pod() -> Result<()> {
    fill_and_lose_a_pod(&Bed::get().await?, "memory-full", &limited()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn examples_with_a_memory_limit_survive_being_full() -> Result<()> {
    let bed = Bed::get().await?;
    monitoring::define_kinds(&bed).await?;
    let mut tested = 0;
    for entry in fs::read_dir(place::workspace().join("example"))? {
        let entry = entry?;
        let file = entry.file_name().to_string_lossy().into_owned();
        let Some(name) = file.strip_suffix(".yaml").filter(|it| *it != "operator") else {
            continue;
        };
        let objects: Vec<Value> = serde_saphyr::from_multiple(&fs::read_to_string(entry.path())?)?;
        for spec in objects.iter().map(|object| &object["spec"]) {
            if spec.pointer("/pipeline/resources/limits/memory").is_some() {
                let written = Pipeline::new("demo", PipelineSpec::decode_value(spec)?);
                let spec = json!(written.as_new_group().spec);
                let result = fill_and_lose_a_pod(&bed, &format!("full-{name}"), &spec).await;
                result.with_context(|| format!("example/{file}"))?;
                tested += 1;
            }
        }
    }
    ensure!(tested > 0, "no example has a memory limit");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_memory_kill_is_named_in_status_and_events() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::begin(&bed, "memory-kill", &limited()).await?;
    let master = group.settled().await?.name;
    group.fill(SOME).await?;
    // maxmemory does not limit Lua's heap.
    let script = "local all, mb = {}, string.rep('v', 2^20) for i = 1, 200 do all[i] = mb .. i end";
    let reply = group.scene.redis(&master, &["EVAL", script, "0"]).await;
    ensure!(reply.is_err(), "the server outgrew its limit: {reply:?}");

    group.says(&["MemorySafe=False OOMKilled"], SETTLE).await?;
    group.has_event(&[&master, "memory"]).await?;
    group.has_kept(SOME).await?;
    group.end().await
}

/// Fills the master, replaces its pod, and expects the keys on every server.
async fn fill_and_lose_a_pod(bed: &Bed, namespace: &str, spec: &Value) -> Result<()> {
    let group = Group::begin(bed, namespace, spec).await?;
    let master = group.scene.ready("demo", 2 * SETTLE).await?.master;
    let expected = fill(&group, spec, &master).await?;
    if spec["duke"]["replicas"] == 0 {
        // The only pod has the only copy, so it has to borrow a replica first.
        let old = group.scene.pod(&master).await?.uid;
        group.plugin(&["restart", "demo"]).await?;
        patiently("one new pod is left", SETTLE, async || {
            let pods = group.data().await?;
            ensure!(matches!(&pods[..], [pod] if pod.uid != old), "{pods:?}");
            Ok(())
        })
        .await?;
    } else {
        group.recreate(&master).await?;
    }
    patiently("every server has every key", SETTLE, async || {
        for pod in group.data().await? {
            ensure!(pod.ready && pod.restarts == 0, "{pod:?}");
            let keys = process::run(cli(&group, spec, &pod.name).await?.arg("DBSIZE")).await?;
            let keys: u64 = keys.trim().parse()?;
            ensure!(keys >= expected, "{}: {keys} of {expected}", pod.name);
        }
        Ok(())
    })
    .await?;

    // Freeing memory is enough to recover.
    let master = group.scene.view("demo").await?.master;
    process::run(cli(&group, spec, &master).await?.arg("FLUSHDB")).await?;
    group.scene.ready("demo", SETTLE).await?;
    let status = group.said().await?;
    ensure!(!status.contains("OOMKilled"), "{status}");
    group.end().await
}

/// Tries to write as much as the memory limit. Returns how many keys the group has to keep.
async fn fill(group: &Group<'_>, spec: &Value, master: &str) -> Result<u64> {
    let limit = spec["pipeline"]["resources"]["limits"]["memory"].as_str();
    let limit = limit.context("the spec has no memory limit")?;
    let mebibytes: u64 = match limit.strip_suffix("Gi") {
        Some(number) => number.parse::<u64>()? * 1024,
        None => limit.trim_end_matches("Mi").parse()?,
    };
    let writes = mebibytes * 256;
    let mut command = cli(group, spec, master).await?;
    command.args(["-r", &writes.to_string(), "EVAL", ADD_KEY, "0"]);
    let output = timeout(2 * SETTLE, command.output()).await??;
    let error = String::from_utf8(output.stderr)?;
    let replies = String::from_utf8(output.stdout)?;
    // Not the last reply, because a cache can evict the counter.
    let written = u64::try_from(replies.lines().count())?;
    if spec.to_string().contains("allkeys-") {
        ensure!(written == writes, "a cache refused a write: {error}");
        // A cache may evict some more to make room for a new replica's buffers.
        let keys = process::run(cli(group, spec, master).await?.arg("DBSIZE")).await?;
        return Ok(keys.trim().parse::<u64>()? * 3 / 4);
    }
    ensure!(error.contains("OOM command"), "writes ended with {error:?}");
    group.says(&["Degraded", "MemoryFull"], SETTLE).await?;
    // The counter is a key, too.
    Ok(written + 1)
}

/// `redis-cli` for a pod's server, logged in as an application. It runs outside the pod's memory limit.
async fn cli(group: &Group<'_>, spec: &Value, pod: &str) -> Result<Command> {
    let Group { bed, scene, .. } = group;
    let container = bed.container(scene, pod).await?;
    let mut command = container.command(&["redis-cli", "-e"]);
    if spec["tls"].is_object() {
        command.args(["-s", SOCKET]);
    }
    let secrets: Api<Secret> = Api::namespaced(scene.client.clone(), &scene.namespace);
    let binding = secrets.get("pipeline-demo-binding").await?.data;
    if let Some(password) = binding.unwrap_or_default().remove("password") {
        command.env("REDISCLI_AUTH", String::from_utf8(password.0)?);
    }
    Ok(command)
}
