//! Every password and the certificate are changed again and again under three client libraries, in peace and while
//! something else goes wrong.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use pipeline_model::certificate::Authority;
use serde_json::json;
use tokio::time::Instant;

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group,
        group::CLIENTS,
        libraries::{Libraries, Manner},
        nothing_lost,
        rotation::{
            EFFECT, are_refused, authority, done, is_under_way, nothing_failed, order, passwords,
            renew, with_own_certificate,
        },
        was_served,
    },
};

/// What happens in the middle of each change.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Trouble {
    Nothing,
    MasterKilled,
    /// One with a replica, and neither the master nor the clients.
    NodeCutOff,
    OperatorsKilled,
}

impl Trouble {
    /// Ends when it is over.
    async fn strike(self, group: &Group<'_>) -> Result<()> {
        let bed = group.bed;
        let master = group.scene.view("demo").await?.master;
        ensure!(is_under_way(group).await?, "the change is over already");
        match self {
            Self::Nothing => Ok(()),
            Self::MasterKilled => {
                bed.kill_server(&group.scene, &master).await?;
                group.has_another_master(&master).await
            }
            Self::NodeCutOff => {
                let leading = group.scene.pod(&master).await?.node;
                let mut nodes = group.data().await?.into_iter().map(|pod| pod.node);
                let node = nodes.find(|node| *node != leading && node != CLIENTS);
                let node = node.context("the pods are spread")?;
                bed.cut(&node).await?;
                let noticed = group.says(&["ReplicasInSync=False"], SETTLE).await;
                bed.heal(&node).await.and(noticed)
            }
            Self::OperatorsKilled => bed.kill_operators().await,
        }
    }
}

/// Everything is changed once; returns how long that took when the trouble was over.
async fn round(group: &Group<'_>, authority: &Authority, trouble: Trouble) -> Result<Duration> {
    let former = passwords(group).await?;
    renew(group, authority).await?;
    order(group).await?;
    group.says(&["new passwords"], EFFECT).await?;
    trouble.strike(group).await?;
    let begun = Instant::now();
    done(group, EFFECT).await?;
    group.scene.ready("demo", EFFECT).await?;
    let took = begun.elapsed();
    are_refused(group, &former).await?;
    Ok(took)
}

async fn again_and_again(namespace: &str, trouble: Trouble) -> Result<()> {
    let bed = Bed::alone().await?;
    let authority = authority()?;
    let libraries = Libraries::ensure().await?;
    let mut spec = with_own_certificate()?;
    spec["auth"] = json!({});
    let group = Group::begin(&bed, namespace, &spec).await?;
    renew(&group, &authority).await?;
    group.scene.ready("demo", 2 * SETTLE).await?;
    for number in 1..=Bed::often(2, 20) {
        let manner = Manner {
            password: &bed.password(&group.scene, "demo", "client").await?,
            authority: Some(&authority.certificate),
            repeats: trouble == Trouble::MasterKilled,
        };
        let mut clients = libraries.start(&group, &number.to_string(), manner).await?;
        // The libraries keep their connections, and so would not notice that a login is refused.
        let newcomer = group.logs_in_with(manner.password).await?;
        let begun = Instant::now();
        let took = round(&group, &authority, trouble).await?.as_secs();
        let what = format!("{trouble:?}, round {number}, {took} s");
        clients.were_served(begun, &what).await?;
        let report = newcomer.stop().await?;
        was_served(&what, &report)?;
        match trouble {
            Trouble::Nothing | Trouble::OperatorsKilled => nothing_failed(&what, &report)?,
            // It asks the Dukes' Service for each write, which leads to the one on that node, too, until Kubernetes notices.
            Trouble::NodeCutOff => nothing_lost(&what, &report)?,
            Trouble::MasterKilled => {}
        }
    }
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn everything_secret_is_changed_under_three_libraries() -> Result<()> {
    again_and_again("rotation-load", Trouble::Nothing).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn everything_secret_is_changed_while_the_master_is_killed() -> Result<()> {
    again_and_again("rotation-kills", Trouble::MasterKilled).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn everything_secret_is_changed_while_a_node_is_cut_off() -> Result<()> {
    again_and_again("rotation-cuts", Trouble::NodeCutOff).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn everything_secret_is_changed_while_the_operators_are_killed() -> Result<()> {
    again_and_again("rotation-operators", Trouble::OperatorsKilled).await
}
