//! `cargo demo`: says what is to come, compiles the testbed, and becomes its `demo`.
//!
//! A program of its own, without dependencies, so that it speaks at once where nothing was ever built.

use std::{
    env,
    io::{self, Write as _},
    os::unix::process::CommandExt as _,
    process::{Command, ExitCode},
    sync::mpsc::{RecvTimeoutError, channel},
    thread,
    time::{Duration, Instant},
};

/// The times are those of `docs/measurements.md`, "From nothing".
const ON_OUR_CLUSTER: &str = "\
The demo brings a Kubernetes of three nodes up on this machine, and kills a master there. On two processors that takes:

                                                       the first time   later
  1. compiling the testbed                             4 min            -
  2. building operator and cluster, side by side       10 min           -
     (without micromamba Kubernetes is compiled, too, which takes longer)
  3. starting the cluster, the operator and a group    30 s             30 s
  4. killing the master under a client that writes     3 s              3 s
";

const ON_YOURS: &str = "\
The demo compiles its program (4 min the first time, on two processors), installs the operator and a group in your cluster
(as long as that takes to pull their images), and deletes the master's pod under a client that writes (seconds).
";

/// How long it is silent at most.
const REMINDER: Duration = Duration::from_secs(8);

fn main() -> io::Result<ExitCode> {
    let is_yours = env::args().any(|word| word.starts_with("--context"));
    let plan = if is_yours { ON_YOURS } else { ON_OUR_CLUSTER };
    writeln!(io::stderr(), "{plan}")?;

    let (begun, (tell, ended)) = (Instant::now(), channel());
    thread::spawn(move || tell.send(cargo("build").status()));
    let status = loop {
        match ended.recv_timeout(REMINDER) {
            Err(RecvTimeoutError::Timeout) => {
                let seconds = begun.elapsed().as_secs();
                writeln!(io::stderr(), "compiling the testbed: {seconds} s …")?;
            }
            ended => break ended.map_err(io::Error::other)??,
        }
    };
    if !status.success() {
        return Ok(ExitCode::FAILURE);
    }
    let seconds = begun.elapsed().as_secs();
    writeln!(io::stderr(), "compiling the testbed: {seconds} s")?;
    let words = env::args_os().skip(1);
    Err(cargo("run").args(["--", "demo"]).args(words).exec())
}

/// A verb of cargo's for the testbed. What cargo told this program of its package is left out: build scripts that look at it
/// would run again.
fn cargo(verb: &str) -> Command {
    let mut cargo = Command::new("cargo");
    cargo.args([verb, "--quiet", "--package=integration", "--bin=testbed"]);
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    cargo
}
