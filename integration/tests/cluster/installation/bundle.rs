//! The bundle for the Operator Lifecycle Manager: its makers' validator accepts it. Needs no cluster.

use anyhow::Result;
use integration::{build::release::bundle, place};

#[tokio::test]
async fn the_bundle_for_the_lifecycle_manager_is_valid() -> Result<()> {
    let folder = place::target()?.join("tmp/bundle");
    bundle::write(place::workspace(), &folder)?;
    bundle::validate(&folder).await
}
