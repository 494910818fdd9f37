//! Another version of the operator: nobody is restarted for it.

use anyhow::{Result, ensure};
use integration::{
    build::source::Source,
    place,
    scene::{PodView, patiently},
};
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group, SOME, nothing_lost,
        rotation::{everybody, nothing_failed},
    },
};

pub(crate) mod released;

/// A default image that an older operator did not know.
const NEWER: &str = "docker.io/pipelineoperator/pipelineoperator:newer";
/// The last commit that knew neither passwords for clients nor TLS.
const FORMER: &str = "b58a63ad930453f0118a96f6e19c7fee57c4568e";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn an_upgrade_of_the_operator_restarts_nobody() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "upgrade", &json!({})).await?;
    let pods = async || -> Result<Vec<PodView>> {
        Ok([group.data().await?, group.dukes().await?].concat())
    };
    let before = pods().await?;
    bed.with_operator_variable("DUKE_IMAGE", NEWER, async || {
        bed.operator_leads().await?;
        // A person is told that there is something newer, and when it comes into force.
        group.says(&["UpdateAvailable"], SETTLE).await?;
        bed.window().await?;
        let after = pods().await?;
        ensure!(before == after, "{before:?}\nbecame\n{after:?}");
        Ok(())
    })
    .await?;
    group.settled().await?;
    ensure!(before == pods().await?, "the way back restarted somebody");
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_group_of_a_former_version_goes_on_untouched_and_can_be_secured() -> Result<()> {
    let bed = Bed::alone().await?;
    let former = Source::export(&place::target()?.join("former"), FORMER).await?;
    bed.load_former(&former, &NEWER.replace("newer", "former"))
        .await?;
    bed.without_operator(async |bed| {
        let group = Group::of(bed, bed.scene("former").await?);
        bed.install_chart(&group.scene, &former.folder, "image.tag=former")
            .await?;
        let outcome = upgrade(&group).await;
        bed.uninstall_chart(&group.scene).await?;
        outcome?;
        group.end().await
    })
    .await
}

/// Makes a group under the former operator, and goes on with the present one.
async fn upgrade(group: &Group<'_>) -> Result<()> {
    let bed = group.bed;
    let data = json!({ "customConfig": ["logfile \"\"", "maxmemory 100mb"] });
    group.change(&json!({ "pipeline": data })).await?;
    group.says(&["Ready=True"], SETTLE).await?;
    group.fill(SOME).await?;
    let before = everybody(group).await?;
    let writer = group.writes_by_sentinel(100).await?;
    bed.upgrade_definition().await?;
    bed.upgrade_chart(&group.scene, "image.tag=").await?;
    group
        .says(&["UpdateAvailable", "Ready=True"], SETTLE)
        .await?;
    bed.quiet(&group.scene).await?;
    group.has_kept(SOME).await?;
    ensure!(before == everybody(group).await?, "somebody was restarted");
    nothing_failed("a client during the upgrade", &writer.stop().await?)?;

    let password = bed.password(&group.scene, "demo", "client").await?;
    let writer = group.writes_by_sentinel(100).await?;
    let tls = json!({ "plaintext": "Allowed" });
    group
        .change(&json!({ "pipeline": data, "tls": tls }))
        .await?;
    group.says(&["TLSReady=True"], 2 * SETTLE).await?;
    let master = group.has_kept(SOME).await?;
    nothing_lost("a client while pods were replaced", &writer.stop().await?)?;
    group
        .change(&json!({ "pipeline": data, "tls": tls, "auth": {} }))
        .await?;
    patiently("a password is asked for", SETTLE, async || {
        let login = ["--no-auth-warning", "AUTH", &password];
        ensure!(group.scene.redis(&master.name, &login).await? == "OK");
        Ok(())
    })
    .await
}
