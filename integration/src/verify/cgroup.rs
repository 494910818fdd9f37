//! Tests the agent's memory guards on a real cgroup v2 kernel, in an emulated machine without a network device.
//!
//! The machine's disk holds the agent, the servers and this program, which runs the cases there.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context, Result};
use clap::{Args, builder::PossibleValuesParser};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::Command,
    task::block_in_place,
    time::timeout,
};

use self::{cases::CASES, container::AGENT};
use crate::{
    debian::{kernel, package},
    place, process, progress,
    servers::{REDIS_7_0, REDIS_7_2, REDIS_8_8, Server, VALKEY_9_1},
};

mod cases;
mod container;

/// A guest that prints nothing for this long counts as hung.
const SILENCE: Duration = Duration::from_mins(5);
const MACHINE: &str = "-m 2G -smp 2 -nodefaults -nic none -display none -serial stdio -no-reboot \
    -drive file=disk,format=raw,if=none,id=root,cache=unsafe -device nvme,drive=root,serial=root";
const BOOT: &str =
    "console=ttyS0 loglevel=3 panic=-1 mitigations=off root=/dev/nvme0n1 rootwait rw init=/init";
const INIT: &str = "#!/bin/busybox sh
export PATH=/bin
busybox mkdir -p /proc /sys /dev /tmp
busybox mount -t proc proc /proc
busybox --install -s /bin
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mount -t cgroup2 cgroup /sys/fs/cgroup
set -e
echo +memory > /sys/fs/cgroup/cgroup.subtree_control
# Socket buffers grow as on a large node with Ethernet.
ip link set lo up mtu 1500
echo 400000 400000 400000 > /proc/sys/net/ipv4/tcp_mem
# A client that does not read keeps its initial receive buffer.
echo 4096 131072 131072 > /proc/sys/net/ipv4/tcp_rmem
# Denies pidfd_getfd, as containerd's default seccomp profile does.
echo 3 > /proc/sys/kernel/yama/ptrace_scope
ulimit -n 20000
set +e
";

/// Which cases run.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    /// The servers to test.
    #[arg(long, value_delimiter = ',', default_values = [REDIS_7_2.name, VALKEY_9_1.name])]
    #[arg(value_parser = [REDIS_7_0.name, REDIS_7_2.name, REDIS_8_8.name, VALKEY_9_1.name])]
    server: Vec<String>,
    /// Only these cases.
    #[arg(value_parser = PossibleValuesParser::new(CASES.map(|(name, _)| name)))]
    cases: Vec<String>,
    /// Set in the guest: the server program to run the cases with.
    #[arg(long, hide = true)]
    guest: Option<PathBuf>,
}

/// Returns whether every case passed.
///
/// # Errors
/// When a package cannot be installed, the agent cannot be built, or the guest hangs.
pub async fn run(plan: &Plan) -> Result<bool> {
    if let Some(server) = &plan.guest {
        return Ok(block_in_place(|| cases::run(server, &plan.cases)));
    }
    package::ensure_for_guest().await?;
    let boot = kernel::ensure().await?;
    let mut build = Command::new("cargo");
    // The testbed's package selects the features that the other development builds have.
    build.args(
        "build --locked --package integration --package duke-agent --bin duke-agent".split(' '),
    );
    process::by_hand(&mut build).current_dir(place::workspace());
    progress::step("building the agent", process::run(&mut build)).await?;
    let folder = tempfile::tempdir_in(place::cache()?)?;
    progress::step(
        "creating the guest's disk",
        create_disk(plan, &boot, folder.path()),
    )
    .await?;
    Ok(boot_guest(&boot, folder.path()).await? == plan.server.len())
}

async fn create_disk(plan: &Plan, boot: &Path, folder: &Path) -> Result<()> {
    let root = folder.join("root");
    copy(&boot.join("busybox"), &root, Path::new("/bin/busybox"))?;
    install(
        &place::target()?.join("debug/duke-agent"),
        &root,
        Path::new(AGENT),
    )
    .await?;
    install(&place::program()?, &root, Path::new("/bin/testbed")).await?;
    let mut script = vec![INIT.to_owned()];
    for name in &plan.server {
        // A server finds its libraries relative to its own path.
        let server = Server::named(name)?.program("server").await?;
        install(&server, &root, &server).await?;
        let cases = plan.cases.join(" ");
        script.push(format!(
            "echo {name}; testbed cgroup --guest '{}' {cases}",
            server.display()
        ));
    }
    script.push("poweroff -f\n".to_owned());
    fs::write(root.join("init"), script.join("\n"))?;
    fs::set_permissions(root.join("init"), fs::Permissions::from_mode(0o755))?;
    let mut format = Command::new("/sbin/mke2fs");
    format.args("-q -t ext4 -O ^has_journal -d root disk 3G".split(' '));
    process::run(format.current_dir(folder)).await.map(drop)
}

/// Copies a program and its shared libraries.
async fn install(program: &Path, root: &Path, target: &Path) -> Result<()> {
    copy(program, root, target)?;
    let listing = process::run(
        Command::new("ldd")
            .arg(program)
            .env_remove("LD_LIBRARY_PATH"),
    )
    .await?;
    let mut libraries = listing
        .split_whitespace()
        .map(Path::new)
        .filter(|it| it.is_absolute());
    libraries.try_for_each(|library| copy(library, root, library))
}

fn copy(source: &Path, root: &Path, target: &Path) -> Result<()> {
    let target = root.join(target.strip_prefix("/")?);
    fs::create_dir_all(target.parent().unwrap_or(root))?;
    fs::copy(source, target).with_context(|| format!("copying {}", source.display()))?;
    Ok(())
}

/// Prints the guest's console, and returns the number of servers that passed.
async fn boot_guest(boot: &Path, folder: &Path) -> Result<usize> {
    let mut guest = Command::new("qemu-system-x86_64")
        .args(MACHINE.split(' '))
        .args(["-append", BOOT, "-kernel"])
        .arg(boot.join("vmlinuz"))
        .current_dir(folder)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("starting QEMU")?;
    let console = guest.stdout.take().context("QEMU has no output")?;
    let (mut lines, mut passed) = (BufReader::new(console).split(b'\n'), 0);
    while let Some(line) = timeout(SILENCE, lines.next_segment())
        .await
        .context("the guest hangs")??
    {
        passed += usize::from(line.starts_with(b"test result: ok."));
        progress::print(String::from_utf8_lossy(&line).trim_end());
    }
    guest.wait().await?;
    Ok(passed)
}
