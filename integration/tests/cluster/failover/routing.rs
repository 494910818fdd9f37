//! Clients of the master Service reach a master about as soon as Sentinel clients do.

use anyhow::{Result, ensure};
use integration::{client::probe::Report, scene::patiently};
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, figure},
};

/// Writes through the Service and through the Dukes during a fault, and prints both gaps. Returns the Service client's report.
async fn compare(
    group: &Group<'_>,
    what: &str,
    fault: impl AsyncFnOnce() -> Result<()>,
) -> Result<Report> {
    let service = group.writes_by_service_anew(100).await?;
    let sentinel = group.writes_by_sentinel(100).await?;
    Box::pin(fault()).await?;
    let (service, sentinel) = (service.stop().await?, sentinel.stop().await?);
    let gaps = format!("Service {}, Sentinel {}", service.gap_ms, sentinel.gap_ms);
    figure(&format!("{what}: gap, ms"), gaps);
    Ok(service)
}

#[tokio::test(flavor = "multi_thread")]
async fn late_probes_leave_the_master_and_the_dukes_in_their_services() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "late-probes", &json!({})).await?;
    let (master, dukes) = (group.settled().await?, group.dukes().await?);
    let pods: Vec<&str> = dukes
        .iter()
        .chain([&master])
        .map(|it| it.name.as_str())
        .collect();
    let unready = async || {
        patiently("no probed pod is ready", SETTLE, async || {
            ensure!(group.dukes().await?.iter().all(|it| !it.ready));
            ensure!(!group.scene.pod(&master.name).await?.ready);
            Ok(())
        })
        .await?;
        // Time for kube-proxy to follow.
        bed.lease_is_renewed(2).await?;
        group.has_master(SETTLE).await
    };
    let fault = async || bed.with_late_probes(&group.scene, &pods, unready).await;
    let report = compare(&group, "late probes", fault).await?;
    ensure!(!report.gaps.iter().any(|it| it.is_outage), "{report:?}");
    group.end().await
}
