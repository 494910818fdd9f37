//! A group that is fitted to a platform: an assigned UID, a sidecar, and its own Service and master
//! names.

use anyhow::{Context, Result, ensure};
use integration::scene::patiently;
use serde_json::json;

use crate::bed::{Bed, SETTLE};

const EXAMPLE: &str = include_str!("../../../../example/pod-template.yaml");

#[tokio::test(flavor = "multi_thread")]
async fn a_group_with_its_own_uid_sidecar_and_names_fails_over() -> Result<()> {
    let bed = Bed::get().await?;
    let scene = bed.scene("pod-template").await?;
    scene
        .apply(&EXAMPLE.replace("\nspec:\n", "\nspec:\n  noPassword: true\n"))
        .await?;
    scene.client_pod().await?;
    let old = scene.settled("fitted", 3, SETTLE).await?;
    for container in ["pipeline", "list-files"] {
        let uid = scene.exec(&old.name, container, &["id", "-u"]).await?;
        ensure!(uid.trim() == "12345", "{container} runs as {uid}");
    }
    ensure!(scene.redis(&old.name, &["SET", "key", "value"]).await? == "OK");

    scene.delete_pod(&old.name, false).await?;
    patiently("both names lead to a new master", SETTLE, async || {
        let new = scene.whole("fitted", 3).await?;
        ensure!(new.uid != old.uid, "{} is still the master", old.name);
        for name in ["fitted", "mymaster"] {
            let question = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name];
            let answer = scene.ask("rfs-fitted", 26379, &question).await?;
            ensure!(
                answer.lines().next() == Some(new.ip.as_str()),
                "{name}: {answer}"
            );
        }
        ensure!(scene.ask(&new.ip, 6379, &["GET", "key"]).await? == "value");
        Ok(())
    })
    .await?;

    let host_network = json!({ "podTemplate": { "spec": { "hostNetwork": true } } });
    let service = json!({ "additional": [{ "name": "duke-a", "target": "Master" }] });
    for (field, value, words) in [
        ("duke", host_network, "own IP address"),
        ("services", service, "reserved"),
        (
            "pipeline",
            json!({ "config": { "port": 1 } }),
            "remove port",
        ),
        (
            "networking",
            json!({ "ipFamilies": ["IPv4", "IPv6"] }),
            "ipFamilyPolicy",
        ),
    ] {
        let answer = scene.pipeline("fitted", json!({ field: value })).await;
        let error = answer
            .err()
            .with_context(|| format!("{value} was accepted"))?;
        ensure!(format!("{error:#}").contains(words), "{error:#}");
    }
    bed.end(&scene).await
}
