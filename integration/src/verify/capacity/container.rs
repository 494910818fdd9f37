//! An agent and its server in a cgroup of their own, v1 or v2.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::{self, Command},
};

use anyhow::{Context, Result, bail, ensure};
use duke_testkit::{Folder, Process};
use rustix::process::Signal;
use serde_json::Value;

use super::{configuration::Launch, info::PATIENCE, schedule::Schedule};
use crate::{
    cluster::cgroup,
    place,
    process::{Identity, eventually},
};

const MOUNT: &str = "/sys/fs/cgroup";
/// Begins the name of each cgroup. The ID of the testbed's process follows.
const PREFIX: &str = "pipeline-capacity.";

/// The start of the names of a seed's cgroups.
pub(super) fn cgroup_prefix(seed: u32) -> String {
    format!("{PREFIX}{}.{seed}.", process::id())
}

/// Removes the cgroups of interrupted runs, whose processes have died with them.
pub(super) async fn remove_abandoned_cgroups() -> Result<()> {
    for name in cgroup::names(PREFIX)? {
        let owner = name.split('.').nth(1).and_then(|it| it.parse().ok());
        if owner.and_then(Identity::of).is_none() {
            cgroup::remove(&name).await?;
        }
    }
    Ok(())
}

/// Writes a container's files, and runs its command after `prefix`.
pub(super) fn launch(launch: &Launch, root: &Path, prefix: &[&str]) -> Result<Process> {
    for (path, text) in &launch.files {
        place::folder(path.parent().context("a file has a folder")?.to_owned())?;
        fs::write(path, text).with_context(|| format!("writing {}", path.display()))?;
    }
    for folder in ["data", "launch"] {
        place::folder(root.join(folder))?;
    }
    let mut command = Command::new("env");
    command.args(prefix).args(&launch.words);
    Ok(Process::spawn(&command, Folder::kept(root)))
}

#[derive(Debug)]
pub(super) struct Container {
    agent: Process,
    /// Its folder in the memory hierarchy.
    memory: PathBuf,
}

impl Container {
    pub(super) fn start(
        schedule: &Schedule,
        index: usize,
        pod: &Launch,
        root: &Path,
    ) -> Result<Self> {
        let (name, mount) = (
            format!("{}{index}", cgroup_prefix(schedule.seed)),
            Path::new(MOUNT),
        );
        cgroup::create(&name)?;
        cgroup::limit(&name, schedule.cpu)?;
        let limit = (schedule.limit_mib << 20).to_string();
        let (memory, cpu, files) = if cgroup::unified()? {
            let files = [("memory.max", &*limit), ("memory.swap.max", "0")];
            (mount.join(&name), mount.join(&name), files)
        } else {
            let files = [
                ("memory.limit_in_bytes", &*limit),
                ("memory.memsw.limit_in_bytes", &*limit),
            ];
            (
                mount.join("memory").join(&name),
                mount.join("cpu").join(&name),
                files,
            )
        };
        let [(file, limit), (swap_file, swap)] = files;
        fs::write(memory.join(file), limit).context("setting the memory limit")?;
        // A kernel without swap accounting lacks this file.
        fs::write(memory.join(swap_file), swap).ok();
        let enter =
            r#"echo $$ > "$0/cgroup.procs" && echo $$ > "$1/cgroup.procs" && shift && exec "$@""#;
        let prefix = [
            "sh",
            "-c",
            enter,
            &memory.to_string_lossy(),
            &cpu.to_string_lossy(),
        ];
        let agent = launch(pod, root, &prefix)?;
        Ok(Self { agent, memory })
    }

    pub(super) fn data(&self) -> PathBuf {
        self.agent.folder.join("data")
    }

    /// Sends the server `SIGKILL`, and returns it.
    pub(super) fn crash(&self) -> Result<Identity> {
        let agent = Identity::of(self.agent.id().try_into()?).context("the agent has exited")?;
        let server = *agent.children().first().context("no server runs")?;
        server.signal(Signal::KILL)?;
        Ok(server)
    }

    /// Stops the pod as the kubelet does, and starts its successor.
    pub(super) async fn replace(&mut self, keeps_data: bool) -> Result<()> {
        self.agent.signal("TERM");
        eventually(PATIENCE, || self.agent.try_wait().is_some())
            .await
            .context("the agent does not stop")?;
        if !keeps_data {
            place::empty_folder(self.data())?;
        }
        self.agent.restart();
        Ok(())
    }

    /// Fails if the kernel or the agent has killed a process at the limit, or the agent has given up.
    pub(super) fn check(&mut self) -> Result<()> {
        let read = |file| fs::read_to_string(self.memory.join(file));
        let events = read("memory.oom_control").or_else(|_| read("memory.events"))?;
        let kills = events.lines().find_map(|it| it.strip_prefix("oom_kill "));
        let kills = kills.context("the kernel does not count OOM kills")?;
        ensure!(kills == "0", "OOM-killed by the kernel");
        let is_killed = self.incidents().contains_key("OutOfMemory");
        ensure!(!is_killed, "the agent reports OutOfMemory");
        match self.agent.try_wait() {
            Some(status) => bail!("the agent ended with {status}"),
            None => Ok(()),
        }
    }

    /// Counts incidents in the log, which outlasts an agent's metrics.
    pub(super) fn incidents(&self) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for line in self
            .agent
            .log()
            .split('\n')
            .filter(|it| it.contains("\"incident\""))
        {
            let line: Value = serde_json::from_str(line).unwrap_or_default();
            if let Some(kind) = line["incident"].as_str() {
                *counts.entry(kind.to_owned()).or_default() += 1;
            }
        }
        counts
    }
}

impl Drop for Container {
    /// A server's fork would outlive it.
    fn drop(&mut self) {
        self.agent.kill();
        let members = fs::read_to_string(self.memory.join("cgroup.procs")).unwrap_or_default();
        for member in members
            .lines()
            .filter_map(|it| Identity::of(it.parse().ok()?))
        {
            member.signal(Signal::KILL).ok();
        }
    }
}
