//! The operator as Helm installs it, of this source tree and of former commits.

use std::path::Path;

use anyhow::Result;
use integration::{build, place, process, scene::Scene};
use tokio::process::Command;

use super::Bed;

/// The chart's folder in a source tree.
pub(crate) const CHART: &str = "charts/pipelineoperator";
/// The name of its release.
const RELEASE: &str = "pipelines";

impl Bed {
    /// What helm prints in a source tree.
    pub(crate) async fn helm(&self, tree: &Path, words: &[&str]) -> Result<String> {
        let mut command = Command::new(build::ensure_helm().await?);
        command
            .env("KUBECONFIG", self.kubeconfig())
            .current_dir(tree);
        process::run(command.args(words)).await
    }

    /// Installs the chart of a source tree with these values, as `--set` takes them.
    pub(crate) async fn install_chart(
        &self,
        scene: &Scene,
        tree: &Path,
        values: &str,
    ) -> Result<()> {
        let words = ["install", RELEASE, CHART, "--wait", "--set", values];
        self.helm(tree, &[&words[..], &["-n", &scene.namespace]].concat())
            .await
            .map(drop)
    }

    /// Applies the present definition of Pipelines, as the chart's README says.
    pub(crate) async fn upgrade_definition(&self) -> Result<()> {
        let typed = format!("kubectl apply --server-side --force-conflicts -f {CHART}/crds/");
        self.shell(&typed).await.map(drop)
    }

    /// Goes on to the present chart, with these values on top of those of before.
    pub(crate) async fn upgrade_chart(&self, scene: &Scene, values: &str) -> Result<()> {
        let words = [
            "upgrade",
            RELEASE,
            CHART,
            "--wait",
            "--reset-then-reuse-values",
        ];
        let words = [&words[..], &["--set", values, "-n", &scene.namespace]].concat();
        self.helm(place::workspace(), &words).await.map(drop)
    }

    pub(crate) async fn uninstall_chart(&self, scene: &Scene) -> Result<()> {
        let words = ["uninstall", RELEASE, "--wait", "-n", &scene.namespace];
        self.helm(place::workspace(), &words).await.map(drop)
    }
}
