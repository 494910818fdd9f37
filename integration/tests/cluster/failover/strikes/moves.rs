//! The master is moved by order, and all pods stay.

use anyhow::Result;

use super::Strike;
use crate::support::blow::Blow;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn masters_that_are_moved_by_order_lose_no_write() -> Result<()> {
    let strike = Strike {
        name: "orders",
        blow: Blow::Order,
    };
    strike.again_and_again().await
}
