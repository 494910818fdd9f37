//! The measured operator process: CPU time and memory from `/proc`, requests from the API server's audit log.

use std::{
    fmt,
    fs::{self, File},
    io::{BufRead as _, BufReader, Seek as _, SeekFrom},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use rustix::{param::clock_ticks_per_second, process::Signal};
use tokio::{process::Command, time::sleep};

use super::{TIMEOUT, servers::Servers};
use crate::{
    cluster::api_only::ApiOnly,
    process::{self, Identity},
};

/// The operator is quiet once it has sent only watch and Lease requests for this long.
const QUIET: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(100);

pub(super) struct Operator {
    pub(super) process: Identity,
    started: Instant,
    log: PathBuf,
    audit: BufReader<File>,
    /// The audit record that the API server is still writing.
    record: String,
    requests: Requests,
}

/// Requests other than watches and Lease renewals.
#[derive(Clone, Copy, Default, Eq, PartialEq)]
pub(super) struct Requests {
    writes: usize,
    lists: usize,
    gets: usize,
}

impl fmt::Display for Requests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            writes,
            lists,
            gets,
        } = self;
        write!(f, "{writes} writes, {lists} lists, {gets} gets")
    }
}

impl Operator {
    pub(super) fn start(program: &Path, api: &ApiOnly<'_>) -> Result<Self> {
        let log = api.log("operator");
        let mut audit = BufReader::new(File::open(api.log("audit"))?);
        audit.seek(SeekFrom::End(0))?;
        let mut command = Command::new(program);
        command.args(["run", "--listen", "127.0.0.1:8080"]);
        command
            .env_clear()
            .env("KUBECONFIG", api.operator_kubeconfig());
        Ok(Self {
            started: Instant::now(),
            process: process::spawn(&mut command, &log)?,
            log,
            audit,
            record: String::new(),
            requests: Requests::default(),
        })
    }

    /// Stops it gracefully, so that the next one need not wait for the Lease to expire.
    pub(super) async fn stop(self, servers: &Servers) -> Result<()> {
        self.process.signal(Signal::TERM)?;
        let is_gone = || !self.process.alive() && servers.subscribed() == 0;
        let stopped = process::eventually(TIMEOUT, is_gone).await;
        stopped.context("stopping the operator")
    }

    /// The time from its start until it had subscribed to every group and sent its last request; `None` after a timeout.
    pub(super) async fn until_quiet(&mut self, servers: &Servers) -> Result<Option<Duration>> {
        let (begun, groups) = (Instant::now(), servers.groups().len());
        let mut busy_at = begun;
        while begun.elapsed() < TIMEOUT {
            ensure!(
                self.process.alive(),
                "the operator exited; {}",
                self.last_log_lines()
            );
            let known = self.requests;
            self.count_requests()?;
            if self.requests != known || servers.subscribed() < groups {
                busy_at = Instant::now();
            } else if busy_at.elapsed() >= QUIET {
                return Ok(Some(busy_at - self.started));
            }
            sleep(POLL).await;
        }
        Ok(None)
    }

    /// Its requests since the last call, or since it started.
    pub(super) fn take_requests(&mut self) -> Result<Requests> {
        self.count_requests()?;
        Ok(std::mem::take(&mut self.requests))
    }

    /// Reads only the verbs of new records: parsing the whole log would take CPU time from the operator.
    fn count_requests(&mut self) -> Result<()> {
        while self.audit.read_line(&mut self.record)? > 0 && self.record.ends_with('\n') {
            let mut parts = self.record.split('"').skip_while(|part| *part != "verb");
            match parts.nth(2) {
                None | Some("watch") => {}
                Some("get") => self.requests.gets += 1,
                Some("list") => self.requests.lists += 1,
                Some(_) => self.requests.writes += 1,
            }
            self.record.clear();
        }
        Ok(())
    }

    /// User and system time of all its threads.
    pub(super) fn cpu_time(&self) -> Result<Duration> {
        let stat = self.proc_file("stat")?;
        let (_, fields) = stat.rsplit_once(") ").context("stat has no process name")?;
        // `utime` and `stime` are fields 14 and 15, and the name is field 2.
        let ticks = fields.split(' ').skip(11).take(2).map(str::parse::<u64>);
        let ticks = ticks.sum::<Result<u64, _>>()?;
        Ok(Duration::from_millis(
            ticks * 1000 / clock_ticks_per_second(),
        ))
    }

    /// A memory field of `/proc/PID/status`.
    pub(super) fn memory_mib(&self, field: &str) -> Result<u64> {
        let status = self.proc_file("status")?;
        let mut words = status.split_whitespace().skip_while(|word| *word != field);
        let kib: u64 = words
            .nth(1)
            .with_context(|| self.last_log_lines())?
            .parse()?;
        Ok(kib.div_ceil(1024))
    }

    fn proc_file(&self, name: &str) -> Result<String> {
        let text = fs::read_to_string(format!("/proc/{}/{name}", self.process.pid));
        text.with_context(|| self.last_log_lines())
    }

    pub(super) fn last_log_lines(&self) -> String {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        let last = &lines[lines.len().saturating_sub(10)..];
        format!("the operator's log ends with:\n{}\n", last.join("\n"))
    }
}
