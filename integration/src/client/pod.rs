//! Runs clients in a pod, for a cluster whose nodes the tests cannot enter.
//!
//! The pod gets a copy of this program with its loader and libraries, so no test image has to be published. `testbed in-pod`
//! represents a client on this machine: it has the client's output and exit status, passes SIGTERM on, and the client ends
//! when it is killed. It passes on neither other signals nor environment variables.

use std::{ffi::OsString, path::Path, process::Stdio};

use anyhow::{Context, Result, ensure};
use clap::Args;
use tokio::{
    io::AsyncWriteExt as _,
    process::Command,
    signal::unix::{SignalKind, signal},
    sync::OnceCell,
};

use crate::{cluster::Cluster, place, scene::Scene};

const POD: &str = "testbed";
/// Prints a compressed archive of the program `$0`, its libraries and its loader.
const PACK: &str = r#"set -e; strip -o testbed "$0"; cp $(ldd "$0" | grep -o '/[^ ]*') .; mv ld-linux* loader; tar -czf - *"#;
/// Starts the copy in the pod.
const TESTBED: [&str; 4] = ["/tmp/loader", "--library-path", "/tmp", "/tmp/testbed"];
/// Runs its arguments. A line of input terminates them, and the end of the input kills them.
const SUPERVISE: &str = r#"exec 3<&0; "$@" & client=$!
{ read -r _ && kill $client && read -r _; kill -9 $client; } <&3 > /dev/null 2>&1 &
wait $client; status=$?; kill $! 2> /dev/null; exit $status"#;

/// Starts the pod in a scene, and copies this program into it.
///
/// # Errors
/// When the pod does not start, or cannot run this machine's programs.
pub async fn start(cluster: &Cluster, scene: &Scene) -> Result<()> {
    static ARCHIVE: OnceCell<Vec<u8>> = OnceCell::const_new();
    let (archive, ()) = tokio::try_join!(ARCHIVE.get_or_try_init(pack), scene.tool_pod(POD, None))?;
    let mut unpack = exec(cluster, &scene.namespace);
    let mut unpack = unpack.args(["tar", "-C", "/tmp", "-xzf", "-"]).spawn()?;
    let mut input = unpack.stdin.take().context("its input is piped")?;
    input.write_all(archive).await?;
    drop(input);
    let is_unpacked = unpack.wait().await?.success();
    ensure!(is_unpacked, "cannot copy the clients into pod {POD}");
    let version = [&TESTBED[..], &["--version"]].concat();
    let started = scene.exec(POD, "client", &version).await;
    started
        .map(drop)
        .context("the nodes must have this machine's architecture")
}

async fn pack() -> Result<Vec<u8>> {
    let folder = tempfile::tempdir()?;
    let mut shell = Command::new("sh");
    shell.args(["-c", PACK]).arg(place::program()?);
    let packed = shell.current_dir(&folder).output().await?;
    let errors = String::from_utf8_lossy(&packed.stderr);
    ensure!(packed.status.success(), "packing the clients: {errors}");
    Ok(packed.stdout)
}

/// A command that runs `program` in the pod of a namespace. That is the testbed itself, or a program of the Redis image.
///
/// # Errors
/// When the testbed is not built.
pub fn command(namespace: &str, program: &Path) -> Result<Command> {
    let testbed = place::program()?;
    let mut command = Command::new(&testbed);
    command.args(["in-pod", namespace, "--"]);
    if program == testbed {
        command.args(TESTBED);
    } else {
        command.arg(program);
    }
    Ok(command)
}

fn exec(cluster: &Cluster, namespace: &str) -> Command {
    let mut kubectl = cluster.kubectl();
    kubectl
        .args(["exec", "--stdin", "--namespace", namespace, POD])
        .args(["--container=client", "--"])
        .stdin(Stdio::piped());
    kubectl
}

/// The arguments of `testbed in-pod`.
#[derive(Debug, Args)]
pub struct Options {
    /// The pod's namespace.
    namespace: String,
    /// The program and its arguments.
    #[arg(last = true, required = true)]
    words: Vec<OsString>,
}

/// Runs a program in the pod, and returns whether it succeeded.
///
/// # Errors
/// When no cluster is named, or kubectl cannot be started.
pub async fn run(options: Options) -> Result<bool> {
    let cluster = Cluster::existing()?.context("TESTBED_KUBECONFIG is not set")?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut kubectl = exec(&cluster, &options.namespace);
    kubectl.args(["sh", "-c", SUPERVISE, "sh"]);
    let mut kubectl = kubectl.args(options.words).spawn()?;
    let mut input = kubectl.stdin.take().context("its input is piped")?;
    loop {
        tokio::select! {
            status = kubectl.wait() => return Ok(status?.success()),
            _ = terminate.recv() => input.write_all(b"\n").await?,
        }
    }
}
