//! A cluster that the user provides, such as kind or a cloud cluster, with the operator already installed.
//!
//! Only `TESTBED_KUBECONFIG` selects one. The default kubeconfig and `KUBECONFIG` never do, so that a test cannot reach a
//! production cluster by accident. The testbed knows no machine of such a cluster, so every fault of a node fails.

use std::{env, path, sync::Arc};

use anyhow::{Context, Result, ensure};

use super::{Cluster, ClusterName};
use crate::{build::Programs, place};

/// Names the kubeconfig of the cluster. Its current context is used.
const KUBECONFIG: &str = "TESTBED_KUBECONFIG";

impl Cluster {
    /// The cluster that `TESTBED_KUBECONFIG` names, if that is set.
    ///
    /// # Errors
    /// When the variable names no file, or kubectl is not on `PATH`.
    pub fn existing() -> Result<Option<Self>> {
        let Some(file) = env::var_os(KUBECONFIG) else {
            return Ok(None);
        };
        let file = path::absolute(file).context(KUBECONFIG)?;
        // kubectl splits the path at colons, and falls back to other clusters if it finds no file.
        ensure!(
            file.is_file() && env::split_paths(&file).count() == 1,
            "{KUBECONFIG} must name one file, not {}",
            file.display()
        );
        let folder = place::cache()?.join("existing");
        place::folder(folder.join("log"))?;
        Ok(Some(Self {
            name: ClusterName::new("existing")?,
            folder,
            nodes: 0,
            programs: Arc::new(Programs {
                kubectl: place::on_path("kubectl", "kubectl")?,
                ..Programs::default()
            }),
            given_kubeconfig: Some(file),
        }))
    }

    /// Whether the user provided it.
    #[must_use]
    pub const fn is_existing(&self) -> bool {
        self.given_kubeconfig.is_some()
    }
}
