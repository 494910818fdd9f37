//! What runs in the master's pod is killed, and the pod stays.

use anyhow::Result;

use super::{Strike, blow::Blow};

/// The longest that clients of the Service may wait where no agent is left to pass them on: for kube-proxy, which writes
/// its rules once a second.
const UNRELAYED: u64 = 1_400;

#[tokio::test(flavor = "multi_thread")]
async fn clients_of_a_killed_master_write_on_at_the_next_one() -> Result<()> {
    let strike = Strike {
        name: "kills",
        blow: Blow::Kill,
        sentinel_p95: 300,
        service_p95: 500,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_master_that_comes_back_empty_takes_no_key_with_it() -> Result<()> {
    let strike = Strike {
        name: "losses",
        blow: Blow::Loss,
        sentinel_p95: 300,
        service_p95: 500,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn clients_of_a_master_whose_agent_dies_write_on_at_the_next_one() -> Result<()> {
    let strike = Strike {
        name: "kills-of-agents",
        blow: Blow::KillOfAgent,
        sentinel_p95: 300,
        service_p95: UNRELAYED,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn clients_of_a_master_whose_container_is_killed_write_on_at_the_next_one() -> Result<()> {
    let strike = Strike {
        name: "kills-of-containers",
        blow: Blow::KillOfContainer,
        sentinel_p95: 300,
        service_p95: UNRELAYED,
    };
    strike.again_and_again().await
}
