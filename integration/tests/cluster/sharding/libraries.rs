//! The cluster clients of five libraries, with the settings of the guide. Prints the longest write gap of each.

use anyhow::Result;
use integration::{scene::PodView, verify::clients};
use serde_json::json;

use super::{
    data::SMALL,
    sharded::{Sharded, small},
};
use crate::{
    bed::Bed,
    support::diagnosis::{diagnosed, step},
};

#[tokio::test(flavor = "multi_thread")]
async fn five_cluster_clients_follow_a_kill_a_switchover_and_a_resharding() -> Result<()> {
    let mut programs = Vec::new();
    for library in ["lettuce", "jedis", "ioredis", "redis-py", "go-redis"] {
        programs.push((library, clients::cluster_program(library).await?));
    }
    let bed = Bed::alone().await?;
    let mut spec = small(3);
    // A switchover that spreads the masters would be counted in the gaps of another event.
    spec["spreadMasters"] = json!(false);
    spec["template"]["auth"] = json!({});
    let demo = Sharded::begin(&bed, "sharded-libraries", &spec).await?;
    diagnosed(&bed, &demo.scene, async {
        step("create", demo.fill(SMALL)).await?;
        let writers = &mut step("start the writers", demo.start_writers(&programs)).await?;
        demo.planned(writers, "warm-up", async { Ok(()) }).await?;
        for _ in 0..Bed::often(1, 5) {
            demo.crash(writers, "kill", demo.kill_master(0)).await?;
            let switch = format!("switchover demo --to {}", demo.replica(1).await?.name);
            let switch = async { demo.plugin(&switch).await.map(drop) };
            demo.planned(writers, "switchover", switch).await?;
            let delete = async |pod: &PodView| demo.scene.delete_pod(&pod.name, false).await;
            demo.planned(writers, "pod deletion", demo.fail_master(2, delete))
                .await?;
        }
        demo.planned(writers, "resharding", demo.scale(2)).await
    })
    .await?;
    demo.end().await
}
