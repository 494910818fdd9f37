//! A node is cut off with the master and a client of it, while the others make another master.

use anyhow::{Result, ensure};
use integration::scene::patiently;
use pipeline_operator::api::AGENT_PORT;
use serde_json::json;

use crate::{
    bed::Bed,
    stories::{Group, TOLD, figure},
};

/// How often the client writes in a second.
const RATE: u64 = 100;
/// How many seconds' worth of its writes may be lost: its agent holds them 600 ms after the last word of the Dukes.
const SECONDS: f64 = 0.7;

#[tokio::test(flavor = "multi_thread")]
async fn a_master_that_is_cut_off_takes_writes_for_less_than_a_second() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "cut-off", &json!({})).await?;
    let master = group.settled().await?;
    // A new group may be Ready before that: docs/guarantees.md has this limit.
    patiently("the master's agent has heard the Dukes", TOLD, async || {
        let metrics = bed.fetch_from(&master.ip, AGENT_PORT, "/metrics").await?;
        ensure!(
            metrics.contains("\nduke_agent_writes_bounded 1\n"),
            "{metrics}"
        );
        Ok(())
    })
    .await?;
    let client = group.writes_beside(&master, RATE).await?;
    bed.cut(&master.node).await?;
    let outcome = async {
        group.has_another_master(&master.name).await?;
        bed.window().await
    }
    .await;
    bed.heal(&master.node).await?;
    outcome?;
    group.settled().await?;
    let report = client.stop().await?;
    figure("cut off: lost beside the old master", report.lost);
    #[expect(clippy::cast_precision_loss, reason = "a few thousand writes")]
    let seconds = report.lost as f64 / RATE as f64;
    ensure!(
        seconds <= SECONDS,
        "{seconds} s' worth of writes: {report:?}"
    );
    group.end().await
}
