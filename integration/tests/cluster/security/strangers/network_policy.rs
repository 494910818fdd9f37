//! A group behind its network policies does all that it does without them, and only for its clients.

use anyhow::{Result, ensure};
use integration::scene::patiently;
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::Group,
};

/// Waits until the pod `client` is answered by servers and Dukes, or by none of them.
async fn client_is_answered(group: &Group<'_>, is_answered: bool) -> Result<()> {
    let what = format!("whether the client is answered is {is_answered}");
    patiently(&what, SETTLE, async || {
        for (service, port) in [("pipeline-demo", "6379"), ("duke-demo", "26379")] {
            let line = format!("timeout 1 redis-cli -h {service} -p {port} PING || echo $?");
            let said = group
                .scene
                .exec("client", "client", &["sh", "-c", &line])
                .await?;
            // That is the code of a command whose time has run out.
            let wanted = if is_answered { "PONG" } else { "124" };
            ensure!(said.trim() == wanted, "{service}: {said}");
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn behind_its_policies_a_group_serves_its_clients_and_nobody_else() -> Result<()> {
    let bed = Bed::get().await?;
    let clients = json!([{ "podSelector": { "matchLabels": { "app": "shop" } } }]);
    let spec =
        json!({ "networking": { "networkPolicy": { "enabled": true, "clients": clients } } });
    let group = Group::begin(&bed, "policies", &spec).await?;
    let story = async || {
        group.scene.client_pod().await?;
        let first = group.settled().await?;
        client_is_answered(&group, false).await?;
        let label = [
            "label",
            "-n",
            &group.scene.namespace,
            "pod/client",
            "app=shop",
        ];
        bed.kubectl(&label).await?;
        client_is_answered(&group, true).await?;

        // That takes everybody: its agent asks the Dukes, they ask each other and the servers, and the operator admits the new pod.
        group.scene.delete_pod(&first.name, false).await?;
        group.has_another_master(&first.name).await?;
        group.settled().await?;
        client_is_answered(&group, true).await
    };
    bed.enforcing(&group.scene, story).await?;
    group.end().await
}
