//! The two profiles of a cluster: short timeouts for fast tests, or the defaults of Kubernetes.

use std::{env, fs, path::Path, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use super::name::ClusterName;
use crate::{place, progress};

/// Records the profile in the cluster's folder.
const FILE: &str = "profile";

/// How closely a cluster follows the defaults of Kubernetes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Profile {
    /// Short timeouts, and hardly any eviction.
    Fast,
    /// The default back-off, eviction, volume statistics and node timeout, and latency between nodes.
    Stock,
}

impl Profile {
    /// Selects the stock profile when it is `1`.
    pub(crate) const VARIABLE: &str = "TESTBED_STOCK";

    /// The profile that `TESTBED_STOCK` selects.
    ///
    /// # Errors
    /// When the variable is neither 0 nor 1.
    pub fn from_environment() -> Result<Self> {
        match env::var_os(Self::VARIABLE).unwrap_or_default().to_str() {
            Some("" | "0") => Ok(Self::Fast),
            Some("1") => Ok(Self::Stock),
            _ => bail!("{} must be 0 or 1", Self::VARIABLE),
        }
    }

    /// The longest that a kubelet waits before it restarts a container.
    #[must_use]
    pub const fn longest_back_off(self) -> Duration {
        match self {
            Self::Fast => Duration::from_secs(2),
            Self::Stock => Duration::from_mins(5),
        }
    }

    /// Checks that a running cluster has this profile.
    ///
    /// # Errors
    /// When it has another one, or an older testbed started it.
    pub fn check(self, cluster: &ClusterName) -> Result<()> {
        let recorded = fs::read_to_string(place::clusters()?.join(cluster.as_str()).join(FILE));
        ensure!(
            recorded.is_ok_and(|it| it == self.name()),
            "cluster {cluster} is up, but not with the {} profile: run `cargo testbed --cluster {cluster} down`, or change {}",
            self.name(),
            Self::VARIABLE
        );
        Ok(())
    }

    pub(super) fn record(self, folder: &Path) -> Result<()> {
        fs::write(folder.join(FILE), self.name()).context("recording the profile")
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Fast => "fast",
            Self::Stock => "stock",
        }
    }

    /// Flags of the controller manager. `grace` is the fast profile's node timeout, in seconds.
    pub(super) fn node_monitor_flags(self, grace: u32) -> Vec<String> {
        match self {
            Self::Fast => vec![
                format!("--node-monitor-grace-period={grace}s"),
                "--node-monitor-period=1s".to_owned(),
            ],
            Self::Stock => Vec::new(),
        }
    }

    /// The settings that depend on the profile, for a kubelet whose files are in `folder`.
    pub(super) fn kubelet_settings(self, grace: u32, folder: &Path) -> Result<Value> {
        Ok(match self {
            Self::Fast => json!({
                "nodeStatusUpdateFrequency": "4s",
                "nodeStatusReportFrequency": "1m",
                // A lease is renewed after a quarter of its time.
                "nodeLeaseDurationSeconds": grace,
                "volumeStatsAggPeriod": "-1s",
                "evictionHard": { "nodefs.available": "1%", "imagefs.available": "1%", "memory.available": "50Mi" },
                "crashLoopBackOff": { "maxContainerRestartPeriod": format!("{}s", self.longest_back_off().as_secs()) },
                "featureGates": { "KubeletCrashLoopBackOffMax": true },
            }),
            Self::Stock => json!({ "evictionHard": eviction_thresholds(folder)? }),
        })
    }
}

fn eviction_thresholds(folder: &Path) -> Result<Value> {
    let disk = rustix::fs::statvfs(folder).context("reading the free disk space")?;
    let mut thresholds = json!({ "memory.available": "100Mi" });
    for (signal, stock, free, total) in [
        ("nodefs.available", 10, disk.f_bavail, disk.f_blocks),
        ("imagefs.available", 15, disk.f_bavail, disk.f_blocks),
        ("nodefs.inodesFree", 5, disk.f_ffree, disk.f_files),
        ("imagefs.inodesFree", 5, disk.f_ffree, disk.f_files),
    ] {
        let percent = threshold(stock, free, total);
        if percent < stock {
            let node = folder.file_name().unwrap_or_default().display();
            progress::say(&format!(
                "{node} evicts at {signal} < {percent}% instead of {stock}%, because the host's disk is short"
            ));
        }
        thresholds[signal] = json!(format!("{percent}%"));
    }
    Ok(thresholds)
}

/// Nodes share the host's disk, so a threshold is at most half of what is free there. Zero disables it.
fn threshold(stock_percent: u64, free: u64, total: u64) -> u64 {
    let half = free.saturating_mul(50).checked_div(total);
    half.unwrap_or(0).min(stock_percent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_eviction_threshold_stays_below_the_hosts_free_space() {
        let thresholds = [1000, 300, 120, 10, 0].map(|free| threshold(15, free, 1000));
        assert_eq!(thresholds, [15, 15, 6, 0, 0]);
        // Btrfs reports no inodes.
        assert_eq!(threshold(5, 0, 0), 0);
    }
}
