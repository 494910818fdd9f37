//! The master's pod is taken away.

use anyhow::Result;

use super::Strike;
use crate::support::blow::Blow;

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_masters_pod_hands_over_without_losing_a_write() -> Result<()> {
    let strike = Strike {
        name: "deletions",
        blow: Blow::Deletion,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_master_and_a_replica_that_are_deleted_at_once_lose_no_write() -> Result<()> {
    let strike = Strike {
        name: "deletions-of-two",
        blow: Blow::DeletionOfTwo,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn an_evicted_masters_pod_hands_over_without_losing_a_write() -> Result<()> {
    let strike = Strike {
        name: "evictions",
        blow: Blow::Eviction,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_master_whose_node_is_drained_hands_over_without_losing_a_write() -> Result<()> {
    let strike = Strike {
        name: "drained-masters",
        blow: Blow::Drain,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn a_rolling_update_hands_over_without_losing_a_write() -> Result<()> {
    let strike = Strike {
        name: "rolling-updates",
        blow: Blow::Roll,
    };
    strike.again_and_again().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn clients_of_a_master_that_is_deleted_by_force_write_on_at_the_next_one() -> Result<()> {
    let strike = Strike {
        name: "forced-deletions",
        blow: Blow::ForcedDeletion,
    };
    strike.again_and_again().await
}
