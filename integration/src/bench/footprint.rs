//! The CPU time and memory of a process or its pod.

use std::{fs, time::Duration};

use anyhow::{Context, Result};

use crate::process::Identity;

/// For how long its first thread has run. The others only wait for disks and names.
pub(super) fn processor_time(process: Identity) -> Result<Duration> {
    let told = fs::read_to_string(format!("/proc/{}/schedstat", process.pid))?;
    let nanoseconds = told.split(' ').next().and_then(|word| word.parse().ok());
    Ok(Duration::from_nanos(
        nanoseconds.context("it begins with a time")?,
    ))
}

/// For how long all processes of its pod have run, including those that have exited.
pub(super) fn pod_processor_time(process: Identity) -> Result<Duration> {
    let groups = fs::read_to_string(format!("/proc/{}/cgroup", process.pid))?;
    let own = |prefix: &str| groups.lines().find_map(|it| Some(it.split_once(prefix)?.1));
    if let Some(container) = own("cpuacct:/") {
        let usage = fs::read_to_string(format!(
            "/sys/fs/cgroup/cpuacct/{container}/../cpuacct.usage"
        ))?;
        return Ok(Duration::from_nanos(usage.trim().parse()?));
    }
    let container = own("0::/").context("the process has no CPU cgroup")?;
    let statistics = fs::read_to_string(format!("/sys/fs/cgroup/{container}/../cpu.stat"))?;
    let usage = statistics
        .lines()
        .find_map(|it| it.strip_prefix("usage_usec "));
    Ok(Duration::from_micros(
        usage.context("reading cpu.stat")?.parse()?,
    ))
}

/// A line of its status that holds KiB.
pub(super) fn kib(process: Identity, name: &str) -> Result<u64> {
    let status = fs::read_to_string(format!("/proc/{}/status", process.pid))?;
    let line = status.lines().find_map(|line| line.strip_prefix(name));
    let number = line.and_then(|line| line.split_whitespace().next()?.parse().ok());
    number.with_context(|| format!("a process has {name}"))
}
