//! An API server and etcd in a network namespace, without nodes or controllers.
//!
//! Every pod address is local to that namespace, so one process can serve all of them.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Result;

use super::{
    HEAP_GROWTH,
    bare::Wire,
    control::{AUDIT_POLICY, Control},
    credential::Credentials,
    name::POD_RANGE,
    operator,
};
use crate::{audit, build, place, process, scene::patiently};

const START_TIMEOUT: Duration = Duration::from_mins(3);

/// The files of such a control plane.
#[derive(Debug)]
pub(crate) struct ApiOnly<'a> {
    pub(crate) folder: &'a Path,
}

impl ApiOnly<'_> {
    pub(crate) fn admin_kubeconfig(&self) -> PathBuf {
        self.folder.join("credential/admin.kubeconfig")
    }

    /// Authenticates as the operator's ServiceAccount.
    pub(crate) fn operator_kubeconfig(&self) -> PathBuf {
        self.folder.join("credential/operator.kubeconfig")
    }

    pub(crate) fn log(&self, name: &str) -> PathBuf {
        self.folder.join(format!("log/{name}.log"))
    }

    /// Starts both programs and installs the CRD and the operator's RBAC rules. Removing `network` stops them.
    pub(crate) async fn start(&self, network: &Wire) -> Result<()> {
        let programs = build::ensure_programs(build::KUBERNETES).await?;
        place::folder(self.folder.join("log"))?;
        fs::write(self.folder.join(AUDIT_POLICY), audit::POLICY)?;
        let route = ["route", "add", "local", POD_RANGE, "dev", "lo"];
        process::run(network.command("ip").args(route)).await?;
        let control = Control {
            programs: &programs,
            credentials: &Credentials::create(&self.folder.join("credential"), 0)?,
            folder: self.folder,
            grace: 0,
            kubernetes: build::KUBERNETES,
        };
        for (name, daemon) in [("etcd", control.etcd()), ("apiserver", control.apiserver())] {
            // Cancels the priority that they have in a full cluster, which would starve the operator.
            let mut command = network.command("nice");
            command.args(["-n", "10", &daemon.program]);
            command.args(&daemon.arguments).env("GOGC", HEAP_GROWTH);
            process::spawn(&mut command, &self.log(name))?;
        }
        let kubectl = async |config: &Path, words: &[&str]| {
            let mut command = network.command(&programs.kubectl);
            process::run(command.env("KUBECONFIG", config).args(words)).await
        };
        let (admin, own) = (self.admin_kubeconfig(), self.operator_kubeconfig());
        patiently("the API server is ready", START_TIMEOUT, async || {
            kubectl(&admin, &["get", "--raw", "/readyz"]).await?;
            kubectl(&admin, &["create", "serviceaccount", "default"]).await
        })
        .await?;
        let manifest = operator::manifest(place::workspace())?;
        kubectl(&admin, &["apply", "--server-side", "-f", &manifest]).await?;
        patiently("the CRD is served", START_TIMEOUT, async || {
            kubectl(&admin, &["get", "pipeline"]).await
        })
        .await?;
        let (account, _) = operator::DEPLOYMENT;
        let token = kubectl(&admin, &["create", "token", account, "--duration=24h"]).await?;
        fs::copy(&admin, &own)?;
        let login = [
            "config",
            "set-credentials",
            "testbed",
            "--token",
            token.trim(),
        ];
        kubectl(&own, &login).await.map(drop)
    }
}
