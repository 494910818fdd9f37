//! What runs in the master's pod is killed, and the pod stays.

use anyhow::Result;

use super::Strike;
use crate::support::blow::Blow;

#[tokio::test(flavor = "multi_thread")]
async fn clients_of_a_killed_master_write_on_at_the_next_one() -> Result<()> {
    let strike = Strike {
        name: "kills",
        blow: Blow::Kill,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_master_that_comes_back_empty_takes_no_key_with_it() -> Result<()> {
    let strike = Strike {
        name: "losses",
        blow: Blow::Loss,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn clients_of_a_master_whose_agent_dies_write_on_at_the_next_one() -> Result<()> {
    let strike = Strike {
        name: "kills-of-agents",
        blow: Blow::KillOfAgent,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn clients_of_a_master_whose_container_is_killed_write_on_at_the_next_one() -> Result<()> {
    let strike = Strike {
        name: "kills-of-containers",
        blow: Blow::KillOfContainer,
    };
    strike.again_and_again().await
}
