//! Installing for some namespaces, from a private registry, and with `cargo install`.

use std::{fs, net::TcpListener, path::Path, process::Stdio};

use anyhow::{Context, Result, ensure};
use integration::{
    image, place, process,
    scene::{Scene, patiently},
    servers::REDIS_7_2,
};
use serde_json::{Value, json};
use tokio::process::Command;

use crate::bed::{
    Bed, SETTLE,
    registry::Registry,
    shell::{build_environment, docker},
};

const VERSION: &str = env!("CARGO_PKG_VERSION");

fn small(replicas: u8) -> Value {
    json!({ "pipeline": { "replicas": replicas }, "duke": { "replicas": 1 } })
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_serves_each_listed_namespace_and_no_other() -> Result<()> {
    let bed = Bed::alone().await?;
    bed.without_operator(async |bed| {
        let home = bed.scene("unwatched").await?;
        let (shop, jobs) = (
            bed.scene("watched-shop").await?,
            bed.scene("watched-jobs").await?,
        );
        let values = "replicas=1,watchNamespaces={watched-jobs,watched-shop}";
        bed.install_chart(&home, place::workspace(), values).await?;
        for scene in [&home, &shop, &jobs] {
            scene.pipeline("demo", small(1)).await?;
        }
        for scene in [&shop, &jobs] {
            scene.settled("demo", 1, SETTLE).await?;
        }
        let ignored = home.view("demo").await?;
        ensure!(ignored.phase.is_empty(), "{ignored:?}");
        let account = "--as=system:serviceaccount:unwatched:pipelineoperator";
        let secrets = bed
            .kubectl(&["get", "secrets", "-n", "unwatched", account])
            .await;
        ensure!(secrets.is_err_and(|it| it.to_string().contains("Forbidden")));

        // The operator restarts without access to one of its namespaces.
        bed.shell("kubectl delete rolebinding pipelineoperator -n watched-jobs")
            .await?;
        bed.shell("kubectl delete pods --all -n unwatched").await?;
        shop.pipeline("demo", small(2)).await?;
        shop.settled("demo", 2, SETTLE).await?;
        jobs.pipeline("demo", small(2)).await?;
        bed.upgrade_chart(&home, values).await?;
        jobs.settled("demo", 2, SETTLE).await?;

        bed.uninstall_chart(&home).await?;
        for scene in [home, shop, jobs] {
            scene.close().await?;
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_dockerfile_image_runs_from_a_private_registry() -> Result<()> {
    // Alone during the build too, which would starve other tests.
    let bed = Bed::alone().await?;
    let built =
        docker("docker build --tag localhost/built:1 . && docker push localhost/built:1").await?;
    let registry = Registry::start(&bed).await?;
    registry
        .push(
            &built.path().join("image.tar"),
            &format!("operator:{VERSION}"),
        )
        .await?;
    let servers = image::ensure(bed.cluster().programs()).await?;
    let server = servers.iter().find(|it| it.tag == REDIS_7_2.image);
    registry
        .push(&server.context("the default image")?.path, "redis:7.2")
        .await?;
    bed.without_operator(async |bed| {
        let scene = bed.scene("private").await?;
        registry.create_secret(&scene, "login").await?;
        let values = format!(
            "replicas=1,namespaced=true,imagePullSecrets[0].name=login,image.repository={},redisImage={}",
            registry.name("operator"),
            registry.name("redis:7.2")
        );
        bed.install_chart(&scene, place::workspace(), &values).await?;
        let mover = "kubectl exec -n private deployment/pipelineoperator -- /pipeline-mover --version";
        let mover = bed.shell(mover).await?;
        ensure!(mover.trim() == format!("pipeline-mover {VERSION}"), "{mover}");
        needs_pull_secrets(&scene).await?;
        bed.uninstall_chart(&scene).await?;
        scene.close().await
    })
    .await
}

async fn needs_pull_secrets(scene: &Scene) -> Result<()> {
    scene.pipeline("demo", json!({})).await?;
    patiently("the status reports the failed pull", SETTLE, async || {
        let conditions = format!("{:?}", scene.view("demo").await?.conditions);
        ensure!(conditions.contains("cannot be pulled"), "{conditions}");
        Ok(())
    })
    .await?;
    let secrets = json!({ "imagePullSecrets": [{ "name": "login" }] });
    scene
        .pipeline("demo", json!({ "pipeline": secrets, "duke": secrets }))
        .await?;
    let master = scene.settled("demo", 3, 2 * SETTLE).await?;
    ensure!(scene.redis(&master.name, &["SET", "key", "value"]).await? == "OK");
    scene.replicated("key", SETTLE).await
}

/// Installs from the last commit, so it also finds files that were never committed.
async fn cargo_install(root: &Path, package: &str, program: &str) -> Result<Command> {
    let url = format!("file://{}", place::workspace().display());
    let mut cargo = Command::new("cargo");
    process::by_hand(&mut cargo)
        .current_dir(root)
        .args([
            "install", "--locked", "--git", &url, package, "--bin", program, "--root", ".",
        ])
        // The Dockerfile's settings, so that the two builds share compiled dependencies.
        .envs(build_environment()?)
        .env("RUSTFLAGS", "-C target-feature=+crt-static")
        .args(["--target", "host-tuple"]);
    process::run(&mut cargo).await?;
    let mut installed = Command::new(root.join("bin").join(program));
    installed.current_dir(root);
    Ok(installed)
}

#[tokio::test(flavor = "multi_thread")]
async fn cargo_installs_the_programs_from_git() -> Result<()> {
    // The build would starve other tests.
    let _bed = Bed::alone().await?;
    let folder = tempfile::tempdir()?;
    let root = folder.path();

    let mut plugin = cargo_install(root, "pipeline-operator", "kubectl-pipeline").await?;
    let old = "{ kind: RedisFailover, metadata: { name: shop }, spec: { redis: { replicas: 4 } } }";
    let imported: Value = serde_saphyr::from_str(&process::feed(plugin.arg("import"), old).await?)?;
    ensure!(imported["spec"]["pipeline"]["replicas"] == 4, "{imported}");

    let mut operator = cargo_install(root, "pipeline-operator", "pipeline-operator").await?;
    let definitions = process::run(operator.arg("crd")).await?;
    ensure!(
        definitions.contains("name: pipeline.kubernetes.lol"),
        "{definitions}"
    );

    let mut duke = cargo_install(root, "duke", "duke").await?;
    let silent_master = TcpListener::bind("127.0.0.1:0")?;
    let master = silent_master.local_addr()?.port();
    let port = TcpListener::bind("127.0.0.1:0")?
        .local_addr()?
        .port()
        .to_string();
    let config =
        format!("bind 127.0.0.1\nport {port}\nsentinel monitor shop 127.0.0.1 {master} 2\n");
    fs::write(root.join("sentinel.conf"), config)?;
    let _duke = duke
        .arg("sentinel.conf")
        .stdout(Stdio::null())
        .kill_on_drop(true)
        .spawn()?;
    patiently("Duke names the master", SETTLE, async || {
        let question = ["-p", &port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "shop"];
        let answer = process::run(Command::new("redis-cli").args(question)).await?;
        ensure!(answer == format!("127.0.0.1\n{master}\n"), "{answer}");
        Ok(())
    })
    .await
}
