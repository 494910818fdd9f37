//! Servers, Sentinels and links that stop when they are dropped.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{self, Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use pipeline_mover_api::connection::{Access, Listen};
use pipeline_mover_api::link::{
    Cause, Config, Discovery, STATUS_PATH, Sentinels, Source, Status, Target,
};
use redis::{FromRedisValue, InfoDict, RedisResult};
use tempfile::TempDir;

const HANG: Duration = Duration::from_mins(2);
const DEFAULTS: &str =
    "bind 127.0.0.1; save ''; repl-diskless-sync-delay 0; enable-debug-command yes";

#[track_caller]
pub(crate) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < HANG, "timed out waiting until {what}");
        thread::sleep(Duration::from_millis(50));
    }
}

/// An address below the ephemeral ports, so that a process can restart at it.
pub(crate) fn free_address() -> SocketAddr {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    loop {
        let turn = process::id() * 211 + NEXT.fetch_add(1, Ordering::Relaxed);
        let address = (
            Ipv4Addr::LOCALHOST,
            u16::try_from(7000 + turn % 3000).unwrap(),
        )
            .into();
        if TcpStream::connect(address).is_err() && TcpListener::bind(address).is_ok() {
            // A child that another test is spawning may hold the listener for a moment.
            until("the port is released", || {
                TcpStream::connect(address).is_err()
            });
            return address;
        }
    }
}

/// A program with its own directory. Its log is printed if the test fails.
pub(crate) struct Process {
    pub(crate) address: SocketAddr,
    command: Command,
    child: Option<Child>,
    folder: TempDir,
}

impl Process {
    fn new(program: &str, arguments: &[&str]) -> Self {
        let (folder, mut command) = (TempDir::new().unwrap(), Command::new(program));
        let log = File::create(folder.path().join("log")).unwrap();
        command
            .args(arguments)
            .current_dir(&folder)
            .stdin(Stdio::null());
        command.stdout(log.try_clone().unwrap()).stderr(log);
        Self {
            address: free_address(),
            command,
            child: None,
            folder,
        }
    }

    /// Replaces a file atomically, as the kubelet does.
    pub(crate) fn file(&self, name: &str, content: &str) -> PathBuf {
        let (draft, path) = (
            self.folder.path().join("draft"),
            self.folder.path().join(name),
        );
        fs::write(&draft, content).unwrap();
        fs::rename(draft, &path).unwrap();
        path
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap_or_default()
    }

    pub(crate) fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }

    pub(crate) fn restart(&mut self) {
        self.kill();
        self.child = Some(self.command.spawn().unwrap());
        until("the process listens", || {
            TcpStream::connect(self.address).is_ok()
        });
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
        if thread::panicking() {
            eprintln!("--- {}\n{}", self.address, self.log());
        }
    }
}

pub(crate) struct Server(pub(crate) Process);

impl Server {
    /// `directives` are separated by semicolons.
    pub(crate) fn start(directives: &str) -> Self {
        Self::with(&["./config"], &format!("{DEFAULTS};{directives}"))
    }

    /// A master with 1,000 keys.
    pub(crate) fn filled(directives: &str) -> Self {
        let master = Self::start(directives);
        master.run("DEBUG POPULATE 1000");
        master
    }

    fn with(arguments: &[&str], directives: &str) -> Self {
        let mut process = Process::new("redis-server", arguments);
        let port = process.address.port();
        process.file(
            "config",
            &format!("port {port};{directives};").replace(';', "\n"),
        );
        process.restart();
        let server = Self(process);
        until("the server answers", || server.query::<()>("PING").is_ok());
        server
    }

    fn connect(&self) -> RedisResult<redis::Connection> {
        redis::Client::open(format!("redis://{}", self.0.address))?.get_connection()
    }

    pub(crate) fn query<T: FromRedisValue>(&self, line: &str) -> RedisResult<T> {
        let words: Vec<&str> = line.split(' ').collect();
        redis::cmd(words[0])
            .arg(&words[1..])
            .query(&mut self.connect()?)
    }

    #[track_caller]
    pub(crate) fn run(&self, line: &str) {
        self.query::<()>(line).unwrap();
    }

    pub(crate) fn info(&self, key: &str) -> String {
        let info = self.query::<InfoDict>("INFO").ok();
        info.and_then(|info| info.get(key)).unwrap_or_default()
    }

    pub(crate) fn digest(&self) -> Option<String> {
        self.query("DEBUG DIGEST").ok()
    }

    /// Writes to `master`, and waits until this server has the same data.
    #[track_caller]
    pub(crate) fn follows(&self, master: &Self) {
        for _ in 0..2 {
            until("the master takes a write", || {
                master.query::<()>("INCR writes").is_ok()
            });
            until("the data is equal", || self.digest() == master.digest());
        }
    }

    /// Waits until the link has turned this server away once more.
    #[track_caller]
    pub(crate) fn is_turned_away(&self) {
        let refusals = || self.0.log().matches("NOMASTERLINK").count();
        let before = refusals();
        until("PSYNC is refused", || refusals() > before);
    }

    pub(crate) fn full_syncs(&self) -> usize {
        self.0.log().matches("Full resync from").count()
    }

    pub(crate) fn as_source(&self) -> Discovery {
        Discovery::Address(self.0.address.to_string())
    }
}

/// A master, its replicas and one Sentinel.
pub(crate) struct Group {
    pub(crate) servers: Vec<Server>,
    pub(crate) sentinel: Server,
}

impl Group {
    pub(crate) fn start(replicas: usize) -> Self {
        let mut servers = vec![Server::filled("")];
        let port = servers[0].0.address.port();
        for _ in 0..replicas {
            let replica = Server::start(&format!("replicaof 127.0.0.1 {port}"));
            replica.follows(&servers[0]);
            servers.push(replica);
        }
        let sentinel = Server::with(
            &["./config", "--sentinel"],
            &format!(
                "bind 127.0.0.1; sentinel monitor shop 127.0.0.1 {port} 1; \
                 sentinel down-after-milliseconds shop 5000; sentinel failover-timeout shop 10000"
            ),
        );
        let listed = format!("slaves={replicas},");
        until("Sentinel knows the replicas", || {
            sentinel.info("master0").contains(&listed)
        });
        Self { servers, sentinel }
    }

    /// Lists a Sentinel that is down first.
    pub(crate) fn as_source(&self) -> Discovery {
        Discovery::Sentinel(Sentinels {
            addresses: vec![
                free_address().to_string(),
                self.sentinel.0.address.to_string(),
            ],
            master_name: "shop".to_owned(),
            access: Access::default(),
        })
    }

    /// Kills the master, and waits until its successor is first in `servers`.
    pub(crate) fn fail_over(&mut self) {
        self.servers.remove(0);
        until("a replica is promoted", || {
            self.servers.rotate_left(1);
            self.servers[0].info("role") == "master"
        });
    }
}

pub(crate) struct Link {
    pub(crate) process: Process,
    config: Config,
}

impl Link {
    pub(crate) fn start(master: Discovery) -> Self {
        let process = Process::new(
            env!("CARGO_BIN_EXE_pipeline-mover"),
            &["link", "--config", "config"],
        );
        let config = Config {
            listen: Listen {
                address: free_address(),
                password_files: vec![process.file("replica", "standby-secret")],
                tls: None,
            },
            http: process.address,
            source: Source {
                master,
                replica_address: None,
                access: Access::default(),
            },
            // Newer than any server on PATH, and with its built-in modules.
            target: Some(Target {
                version: "99.0.0".to_owned(),
                modules: vec!["vectorset".to_owned()],
                ..Target::default()
            }),
            history: None,
        };
        let mut link = Self { process, config };
        link.configure(|_| {});
        link.process.restart();
        link
    }

    pub(crate) fn configure(&mut self, change: impl FnOnce(&mut Config)) {
        change(&mut self.config);
        self.process
            .file("config", &serde_json::to_string(&self.config).unwrap());
    }

    /// Starts a server that replicates from the link.
    pub(crate) fn standby(&self, directives: &str) -> Server {
        let port = self.config.listen.address.port();
        Server::start(&format!(
            "replicaof 127.0.0.1 {port}; masteruser replica; masterauth standby-secret; {directives}"
        ))
    }

    /// Stores the replication ID, as the operator does.
    pub(crate) fn store_history(&mut self) {
        let history = self.wait("it has a history", |status| status.history);
        self.configure(|config| config.history = Some(history));
    }

    pub(crate) fn status(&self) -> Status {
        let mut stream = TcpStream::connect(self.config.http).unwrap();
        write!(stream, "GET {STATUS_PATH} HTTP/1.0\r\n\r\n").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
    }

    #[track_caller]
    pub(crate) fn wait<T>(&self, what: &str, pick: impl Fn(Status) -> Option<T>) -> T {
        let mut found = None;
        until(what, || {
            found = pick(self.status());
            found.is_some()
        });
        found.unwrap()
    }

    #[track_caller]
    pub(crate) fn reports(&self, cause: Cause, words: &str) {
        self.wait(&format!("the link reports {cause:?}: {words}"), |status| {
            status
                .problem
                .filter(|problem| problem.cause == cause && problem.message.contains(words))
        });
    }
}
