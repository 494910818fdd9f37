//! `cargo demo`: says what is to come, compiles the testbed, and becomes its `demo`.
//!
//! A program of its own, without dependencies, so that it speaks at once where nothing was ever built.

use std::{
    env, fs,
    io::{self, Write as _},
    os::unix::{fs::MetadataExt as _, process::CommandExt as _},
    process::{Command, ExitCode},
    sync::mpsc::{RecvTimeoutError, channel},
    thread::{self, Scope},
    time::{Duration, Instant},
};

#[path = "../src/bootstrap.rs"]
mod bootstrap;

const ON_OUR_CLUSTER: &str = "\
The demo shows a failover on a three-node Kubernetes cluster on this machine:

  1. Compile the operator and its plugin, and download Kubernetes. The first run takes
     several minutes, and longer without micromamba, because Kubernetes is then compiled too.
  2. Start the cluster, install the operator and create a Pipeline.
  3. Kill the master while a client writes.
";

const ON_YOURS: &str = "\
The demo compiles its programs, installs the operator and a Pipeline in your cluster,
and deletes the master's pod while a client writes.
";

/// How long it is silent at most.
const REMINDER: Duration = Duration::from_secs(8);

fn main() -> io::Result<ExitCode> {
    let is_yours = env::args().any(|word| word.starts_with("--context"));
    let needs_cluster = !is_yours && !env::args().any(|word| word == "--help" || word == "-h");
    if needs_cluster && !fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0) {
        writeln!(
            io::stderr(),
            "error: the demo's cluster needs root on Linux. To use your own cluster, pass --context NAME."
        )?;
        return Ok(ExitCode::FAILURE);
    }
    if needs_cluster && !has_go() {
        writeln!(
            io::stderr(),
            "error: the demo's cluster needs Go 1.26 or later on PATH. Install it from https://go.dev/dl."
        )?;
        return Ok(ExitCode::FAILURE);
    }
    let plan = if is_yours { ON_YOURS } else { ON_OUR_CLUSTER };
    writeln!(io::stderr(), "{plan}")?;

    let (begun, (tell, ended)) = (Instant::now(), channel());
    thread::spawn(move || {
        tell.send(thread::scope(|scope| {
            if needs_cluster {
                prepare(scope);
            }
            by_hand(bootstrap::development_build())
                .args(["--quiet", "--bin=testbed"])
                .status()
        }))
    });
    let status = loop {
        match ended.recv_timeout(REMINDER) {
            Err(RecvTimeoutError::Timeout) => {
                let seconds = begun.elapsed().as_secs();
                writeln!(io::stderr(), "compiling: {seconds} s …")?;
            }
            ended => break ended.map_err(io::Error::other)??,
        }
    };
    if !status.success() {
        return Ok(ExitCode::FAILURE);
    }
    let seconds = begun.elapsed().as_secs();
    writeln!(io::stderr(), "compiling: {seconds} s")?;
    let words = env::args_os().skip(1);
    Err(by_hand(Command::new("cargo"))
        .args(["testbed", "demo"])
        .args(words)
        .exec())
}

/// Whether Go can read the testbed's modules. The testbed would find out only after minutes of compiling.
fn has_go() -> bool {
    let listed = Command::new("go")
        .args(["list", "-buildvcs=false"])
        .current_dir("integration/go/pause")
        .output();
    listed.is_ok_and(|output| output.status.success())
}

/// Starts the downloads. The testbed repeats these steps, so it reports their errors.
fn prepare<'scope>(scope: &'scope Scope<'scope, '_>) {
    scope.spawn(|| {
        bootstrap::conda(&bootstrap::kubernetes_packages())?;
        bootstrap::conda(&[bootstrap::COREDNS.to_owned()])?;
        bootstrap::conda(&[bootstrap::DEFAULT_SERVER.to_owned()])
    });
}

/// Removes the variables that cargo set for this program. Build scripts that read them would run again.
fn by_hand(mut cargo: Command) -> Command {
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    cargo
}
