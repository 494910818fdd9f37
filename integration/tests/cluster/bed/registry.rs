//! A private image registry for the test cluster.
//!
//! Each node runs Debian's `docker-registry` on its own loopback interface, where containerd accepts
//! plain HTTP. All of them serve one directory.

use std::{fs, path::Path, process::Stdio};

use anyhow::Result;
use integration::{
    debian::package,
    place, process,
    scene::{Scene, patiently},
};
use serde_json::json;
use tempfile::TempDir;
use tokio::process::{Child, Command};

use super::{Bed, SETTLE};

const ADDRESS: &str = "127.0.0.1:5000";
const USER: &str = "ci";
const PASSWORD: &str = "only-for-tests";

/// Runs until it is dropped.
pub(crate) struct Registry<'a> {
    bed: &'a Bed,
    /// Differs between runs, so that no node has the images already.
    prefix: String,
    _servers: Vec<Child>,
    folder: TempDir,
}

impl<'a> Registry<'a> {
    pub(crate) async fn start(bed: &'a Bed) -> Result<Self> {
        package::ensure_for_dockerfile().await?;
        let folder = tempfile::tempdir_in(place::target()?)?;
        let [config, users, images] =
            ["config.yaml", "users", "images"].map(|it| folder.path().join(it));
        process::run(
            Command::new("htpasswd")
                .arg("-Bbc")
                .arg(&users)
                .args([USER, PASSWORD]),
        )
        .await?;
        let settings = json!({
            "version": "0.1",
            "http": { "addr": ADDRESS },
            "auth": { "htpasswd": { "realm": "testbed", "path": users } },
            "storage": { "filesystem": { "rootdirectory": images } },
        });
        fs::write(&config, settings.to_string())?;
        let mut servers = Vec::new();
        for number in 1..=bed.cluster.nodes() {
            let node = format!("node-{number}");
            let log = fs::File::create(bed.cluster.log(&format!("registry-{number}")))?;
            let mut server = bed.program_on(&node, "docker-registry")?;
            server
                .arg("serve")
                .arg(&config)
                .stdout(Stdio::null())
                .stderr(log);
            servers.push(server.kill_on_drop(true).spawn()?);
            let connect = format!(": </dev/tcp/{}", ADDRESS.replace(':', "/"));
            patiently("the registry listens", SETTLE, async || {
                bed.cluster
                    .run_in_node(&node, &["bash", "-c", &connect])
                    .await
            })
            .await?;
        }
        let prefix = format!("{ADDRESS}/run-{}", jiff::Timestamp::now().as_second());
        Ok(Self {
            bed,
            prefix,
            _servers: servers,
            folder,
        })
    }

    /// The full name of an image or repository.
    pub(crate) fn name(&self, image: &str) -> String {
        format!("{}/{image}", self.prefix)
    }

    /// Pushes a Docker archive as `image`.
    pub(crate) async fn push(&self, archive: &Path, image: &str) -> Result<()> {
        let buildah = async |words: &[&str]| {
            let mut command = self.bed.program_on("node-1", "buildah")?;
            command
                .arg("--root")
                .arg(self.folder.path().join("storage"));
            command.arg("--runroot").arg(self.folder.path().join("run"));
            process::run(command.arg("--storage-driver=vfs").args(words)).await
        };
        let id = buildah(&[
            "pull",
            "--quiet",
            &format!("docker-archive:{}", archive.display()),
        ])
        .await?;
        let login = format!("--creds={USER}:{PASSWORD}");
        let target = format!("docker://{}", self.name(image));
        buildah(&["push", "--tls-verify=false", &login, id.trim(), &target])
            .await
            .map(drop)
    }

    /// Creates the pull Secret `name`.
    pub(crate) async fn create_secret(&self, scene: &Scene, name: &str) -> Result<()> {
        let line = format!(
            "kubectl create secret docker-registry {name} -n {} --docker-server={ADDRESS} \
             --docker-username={USER} --docker-password={PASSWORD}",
            scene.namespace
        );
        self.bed.shell(&line).await.map(drop)
    }
}
