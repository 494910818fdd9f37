//! Mover processes, observed as the operator observes them.

use std::fs;
use std::marker::PhantomData;
use std::net::{IpAddr, Ipv4Addr};
use std::process::Command;

use duke_testkit::{address::local, wire::http_get};
use pipeline_mover_api::backup::{Completed, Report};
use pipeline_mover_api::{
    CONFIG_ENV, Failure, Listen, STATUS_PATH, Store, archive, backup, catalogue, restore,
};
use serde::{Serialize, de::DeserializeOwned};

use super::process::{Process, until, wait};
use super::server::Server;

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_pipeline-mover");
pub(crate) const REPORT: &str = "report";
pub(crate) const LOOPBACK: Listen = Listen {
    address: IpAddr::V4(Ipv4Addr::LOCALHOST),
    port: 0,
    tls_port: 0,
    status_port: 0,
};

/// The benchmarks measure a release build.
pub(crate) fn program() -> String {
    std::env::var("MOVER_TEST_PROGRAM").unwrap_or_else(|_| PROGRAM.to_owned())
}

fn command(verb: &str, config: &impl Serialize, prelude: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", &format!("{prelude}\nexec \"$0\" {verb}"), &program()]);
    // No proxy, log filter or cloud setting of the machine applies.
    for (name, _) in std::env::vars_os().filter(|(name, _)| name != "PATH") {
        command.env_remove(name);
    }
    command.env(CONFIG_ENV, serde_json::to_string(config).unwrap());
    command
}

pub(crate) fn list(store: &Store) -> catalogue::Report {
    let output = command(
        "list",
        &catalogue::Config {
            store: store.clone(),
        },
        "",
    )
    .output()
    .unwrap();
    serde_json::from_slice(&output.stdout).unwrap()
}

pub(crate) struct Job(pub(crate) Process);

impl Job {
    /// Runs the shell commands in `prelude` first.
    pub(crate) fn start(config: &impl Serialize, prelude: &str) -> Self {
        Self(Process::start(&command("backup", config, prelude), &[]))
    }

    pub(crate) fn finish(&mut self) -> Result<Completed, Failure> {
        match self.report() {
            Report::Completed(completed) => Ok(*completed),
            Report::Failed(failure) => Err(failure),
        }
    }

    fn report(&mut self) -> Report {
        let status = self.0.exit();
        let report =
            serde_json::from_slice(&fs::read(self.0.folder.path().join(REPORT)).unwrap()).unwrap();
        assert_eq!(status.success(), matches!(report, Report::Completed(_)));
        report
    }
}

pub(crate) struct Running<Status> {
    pub(crate) process: Process,
    status: PhantomData<Status>,
}

pub(crate) type Archiver = Running<archive::Status>;
pub(crate) type Restorer = Running<restore::Status>;

impl<Status: DeserializeOwned> Running<Status> {
    pub(crate) fn start(verb: &str, config: &impl Serialize) -> Self {
        Self {
            process: Process::start(&command(verb, config, ""), &[]),
            status: PhantomData,
        }
    }

    pub(crate) fn logged_port(&self, field: &str) -> u16 {
        let port =
            |line: &str| serde_json::from_str::<serde_json::Value>(line).ok()?[field].as_u64();
        wait("the mover listens", || {
            self.process.log().lines().find_map(port)
        })
        .try_into()
        .unwrap()
    }

    pub(crate) fn status(&self) -> Status {
        let address = local(self.logged_port("status_port"));
        serde_json::from_str(&http_get(address, STATUS_PATH)).unwrap()
    }

    #[track_caller]
    pub(crate) fn wait<T>(&self, what: &str, pick: impl Fn(Status) -> Option<T>) -> T {
        wait(what, || pick(self.status()))
    }

    pub(crate) fn stop(mut self) {
        self.process.signal("TERM");
        assert!(self.process.exit().success());
    }
}

impl Archiver {
    /// Waits until all writes so far are stored. A message, which changes no data, marks their end.
    #[track_caller]
    pub(crate) fn catch_up(&self, master: &Server) {
        let wanted = master.position().unwrap();
        master.run("PUBLISH marker 1");
        self.wait("the writes are stored", |status| {
            status
                .stored
                .filter(|stored| stored.history == wanted.history && stored.offset >= wanted.offset)
        });
    }
}

impl Restorer {
    pub(crate) fn port(&self) -> u16 {
        self.logged_port("port")
    }

    /// Points a server at the mover, and applies the operator's test for a complete restore.
    pub(crate) fn fill(&self, server: &Server) {
        server.follow(self.port());
        until("the server has all the data", || {
            let status = self.status();
            assert_eq!(status.failure, None);
            status.end.is_some_and(|end| server.has(&end))
        });
        assert_eq!(server.info("unexpected_error_replies"), "0");
    }
}

/// The configuration of an archiver for the group and the store of `config`.
pub(crate) fn archive_config(config: backup::Config, interval_millis: u64) -> archive::Config {
    archive::Config {
        store: config.store,
        owner: config.owner,
        group: config.group,
        replicas: config.replicas,
        interval_millis,
        listen: LOOPBACK,
        master: config.master,
        inherits: false,
        kept_data: None,
        shard_index: None,
    }
}
