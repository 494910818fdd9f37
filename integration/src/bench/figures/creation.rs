//! The time until a new Pipeline is Ready, beside as many pods without an operator.

use anyhow::Result;
use serde_json::json;

use super::{
    group::{NAME, unprotected},
    markdown::{Table, spread},
};
use crate::{
    bench::{PATIENCE, floor},
    cluster::Cluster,
    scene::{self, Scene},
};

const NAMESPACE: &str = "creation";

pub(super) async fn measure(cluster: &Cluster, samples: usize) -> Result<Table> {
    let volumes = scene::volumes("2Gi");
    let mut table = Table::new(&["Spec", "Pipeline", "Bare pods"]);
    for (label, spec, storage) in [
        ("Default", json!({}), Some(&volumes)),
        (
            "No internal TLS",
            json!({ "internalTls": false }),
            Some(&volumes),
        ),
        ("No password, volume, limit or TLS", unprotected(), None),
    ] {
        let (mut ours, mut bare) = (Vec::new(), Vec::new());
        for _ in 0..samples {
            let scene = Scene::open(cluster, NAMESPACE).await?;
            let time = scene.time_creation(NAME, spec.clone(), PATIENCE).await?;
            ours.push(time.as_millis().try_into()?);
            scene.removed().await?;

            let scene = Scene::open(cluster, NAMESPACE).await?;
            let time = Box::pin(floor::time_creation(&scene, storage)).await?;
            bare.push(time.as_millis().try_into()?);
            scene.removed().await?;
        }
        table.add(label, [spread(&ours), spread(&bare)]);
    }
    Ok(table)
}
