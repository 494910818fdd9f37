//! A real S3 server for tests and benchmarks, with static keys and without telemetry.

use std::{
    fs,
    net::TcpListener,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::{Child, Command};

use crate::{
    build,
    cluster::{Cluster, name},
    place, process,
    scene::patiently,
};

/// The bucket that exists from the start. The server creates any other on the first write.
pub const BUCKET: &str = "backups";
/// The keys of a store's Secret, with the values that the server accepts.
pub const CREDENTIALS: [(&str, &str); 2] = [
    ("AWS_ACCESS_KEY_ID", "testbed"),
    ("AWS_SECRET_ACCESS_KEY", "only-for-tests"),
];
const PACKAGE: &str = "seaweedfs=4.18";
/// The server's components, on consecutive ports.
const PARTS: [&str; 4] = ["s3", "master", "volume", "filer"];
/// How far above its port each component serves gRPC. With the default of 10,000 the master redirects
/// the others to itself, and a race in that reconnection can leave it in a busy loop.
const GRPC: u16 = 9000;

/// Runs until it is dropped.
#[derive(Debug)]
pub struct S3 {
    /// The server's URL.
    pub endpoint: String,
    port: u16,
    cluster: Option<Cluster>,
    server: Child,
    folder: TempDir,
}

impl S3 {
    /// Starts a server on the loopback interface.
    ///
    /// # Errors
    /// When it cannot be installed or does not accept writes.
    pub async fn on_loopback() -> Result<Self> {
        Self::start(None, "127.0.0.1").await
    }

    /// Starts a server on the cluster's first node, where pods can reach it.
    ///
    /// # Errors
    /// As [`Self::on_loopback`].
    pub async fn in_cluster(cluster: &Cluster) -> Result<Self> {
        let address = name::node_address(1);
        Self::start(Some(cluster), &address).await
    }

    async fn start(cluster: Option<&Cluster>, address: &str) -> Result<Self> {
        let program = build::conda(vec![PACKAGE.to_owned()])
            .await?
            .join("bin/weed");
        let folder = tempfile::tempdir_in(place::target()?)?;
        let [config, log] = ["s3.json", "log"].map(|it| folder.path().join(it));
        let identity = json!({
            "name": "testbed",
            "credentials": [{ "accessKey": CREDENTIALS[0].1, "secretKey": CREDENTIALS[1].1 }],
            "actions": ["Admin", "Read", "Write", "List"],
        });
        fs::write(&config, json!({ "identities": [identity] }).to_string())?;
        let port = free_ports()?;
        let mut server = command(cluster, &program)?;
        server
            .args(["-logtostderr=true", "server", "-s3", "-s3.port.iceberg=0"])
            .args([
                "-master.telemetry=false",
                "-ip=127.0.0.1",
                "-s3.ip.bind",
                address,
            ])
            .args(["-volume.max=64", "-volume.minFreeSpace=100MiB"])
            .args(PARTS.iter().zip(port..).flat_map(|(part, port)| {
                [
                    format!("-{part}.port={port}"),
                    format!("-{part}.port.grpc={}", port + GRPC),
                ]
            }))
            .arg("-dir")
            .arg(folder.path())
            .arg("-s3.config")
            .arg(&config)
            .stdout(Stdio::null())
            .stderr(fs::File::create(&log)?);
        let s3 = Self {
            endpoint: format!("http://{address}:{port}"),
            port,
            cluster: cluster.cloned(),
            server: server.kill_on_drop(true).spawn()?,
            folder,
        };
        let write = async || s3.upload(&config, "ready").await;
        let ready = patiently(
            "the S3 server accepts writes",
            Duration::from_mins(3),
            write,
        )
        .await;
        ready.with_context(|| fs::read_to_string(log).unwrap_or_default())?;
        Ok(s3)
    }

    /// A Pipeline's `store` for a prefix of [`BUCKET`]. It needs [`Self::secret`].
    #[must_use]
    pub fn store(&self, prefix: &str) -> Value {
        json!({ "url": format!("s3://{BUCKET}/{prefix}"), "endpoint": self.endpoint, "secretName": "bucket" })
    }

    /// The manifest of the Secret with the credentials.
    #[must_use]
    pub fn secret() -> String {
        let data = Value::from_iter(CREDENTIALS);
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "bucket" }, "stringData": data }).to_string()
    }

    /// Stores a file in [`BUCKET`].
    ///
    /// # Errors
    /// When the server refuses.
    pub async fn upload(&self, file: &Path, key: &str) -> Result<()> {
        self.request(key, "--upload-file", file).await
    }

    /// Copies an object of [`BUCKET`] into a file that lasts as long as the server.
    ///
    /// # Errors
    /// When there is no such object.
    pub async fn download(&self, key: &str) -> Result<PathBuf> {
        let file = self.folder.path().join(key.replace('/', "-"));
        self.request(key, "--output", &file).await?;
        Ok(file)
    }

    async fn request(&self, key: &str, option: &str, file: &Path) -> Result<()> {
        let mut curl = command(self.cluster.as_ref(), Path::new("curl"))?;
        curl.args(["-sSf", "--noproxy", "*", "--max-time", "120"])
            .args(["--aws-sigv4", "aws:amz:us-east-1:s3", "--user"])
            .arg(CREDENTIALS.map(|(_, value)| value).join(":"))
            .args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", option])
            .arg(file)
            .arg(format!("{}/{BUCKET}/{key}", self.endpoint));
        process::run(&mut curl).await.map(drop)
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        self.server.start_kill().ok();
        // The server has no option to put all of its sockets elsewhere.
        for (part, port) in PARTS.iter().zip(self.port..) {
            for name in [port.to_string(), format!("grpc-{}", port + GRPC)] {
                fs::remove_file(format!("/tmp/seaweedfs-{part}-{name}.sock")).ok();
            }
        }
    }
}

fn command(cluster: Option<&Cluster>, program: &Path) -> Result<Command> {
    match cluster {
        Some(cluster) => cluster.command_in_node("node-1", program),
        None => Ok(Command::new(program)),
    }
}

/// The first of four free ports, outside the ranges of kubelets, node ports and outgoing connections.
fn free_ports() -> Result<u16> {
    let is_free = |port: u16| TcpListener::bind(("127.0.0.1", port)).is_ok();
    let mut blocks = (0..100).map(|_| rand::random_range(2750..4000_u16) * 4);
    let found =
        blocks.find(|first| (*first..first + 4).all(|it| is_free(it) && is_free(it + GRPC)));
    found.context("no free ports for the S3 server")
}
