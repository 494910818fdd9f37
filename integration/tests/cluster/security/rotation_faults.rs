//! The group's own passwords are changed while operators die and a node is cut off.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group, figure,
        rotation::{EFFECT, are_refused, done, is_under_way, nothing_failed, order, passwords},
    },
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_change_of_passwords_outlives_operators_and_waits_for_who_is_cut_off() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::begin(&bed, "rotation-struck", &json!({ "auth": {} })).await?;
    group.scene.ready("demo", 2 * SETTLE).await?;
    let client = bed.password(&group.scene, "demo", "client").await?;
    let writer = group.logs_in_with(&client).await?;
    let former = passwords(&group).await?;
    order(&group).await?;
    group.says(&["new passwords"], EFFECT).await?;
    for _ in 0..Bed::often(2, 5) {
        bed.kill_operators().await?;
    }
    let took = done(&group, 2 * EFFECT).await?;
    figure(
        "rotation under dying operators: full effect, s",
        took.as_secs(),
    );
    are_refused(&group, &former).await?;
    nothing_failed("a client while operators died", &writer.stop().await?)?;

    let former = passwords(&group).await?;
    let master = group.scene.ready("demo", SETTLE).await?.master;
    let data = group.data().await?;
    let replica = data.iter().find(|pod| pod.name != master);
    let replica = replica.context("there is a replica")?;
    order(&group).await?;
    bed.cut(&replica.node).await?;
    let waits = async {
        group.says(&["new passwords", "to respond"], SETTLE).await?;
        bed.window().await?;
        ensure!(
            is_under_way(&group).await?,
            "nobody waited for {}",
            replica.name
        );
        anyhow::Ok(())
    }
    .await;
    bed.heal(&replica.node).await?;
    waits?;
    let took = done(&group, 2 * EFFECT).await?;
    figure(
        "rotation after a node was cut off: full effect, s",
        took.as_secs(),
    );
    group.scene.ready("demo", 2 * SETTLE).await?;
    are_refused(&group, &former).await?;
    group.end().await
}
