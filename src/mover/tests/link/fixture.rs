//! Servers, Sentinels and links that stop when they are dropped.

use std::net::{SocketAddr, TcpStream};
use std::ops::{Deref, DerefMut};
use std::process::Command;

use duke_testkit::address::{free_port, local};
pub(crate) use duke_testkit::poll::until;
use duke_testkit::{Folder, poll::until_some, program, wire::http_get};
use pipeline_mover_api::STATUS_PATH;
use pipeline_mover_api::cluster::{FenceReport, Report, Shard};
use pipeline_mover_api::connection::{Access, Listen};
use pipeline_mover_api::link::{Cause, Config, Discovery, Sentinels, Source, Status, Target};
use redis::{FromRedisValue, InfoDict, RedisResult};

const DEFAULTS: &str =
    "bind 127.0.0.1; save ''; repl-diskless-sync-delay 0; enable-debug-command yes";

pub(crate) fn free_address() -> SocketAddr {
    local(free_port())
}

/// A process that listens at `address`.
pub(crate) struct Process {
    pub(crate) address: SocketAddr,
    child: duke_testkit::Process,
}

impl Process {
    fn start(command: &Command, folder: Folder, address: SocketAddr) -> Self {
        let child = duke_testkit::Process::spawn(command, folder);
        until("the process listens", || {
            TcpStream::connect(address).is_ok()
        });
        Self { address, child }
    }

    pub(crate) fn restart(&mut self) {
        self.child.restart();
        until("the process listens", || {
            TcpStream::connect(self.address).is_ok()
        });
    }
}

impl Deref for Process {
    type Target = duke_testkit::Process;

    fn deref(&self) -> &Self::Target {
        &self.child
    }
}

impl DerefMut for Process {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.child
    }
}

pub(crate) struct Server(pub(crate) Process);

impl Server {
    /// `directives` are separated by semicolons.
    pub(crate) fn start(directives: &str) -> Self {
        Self::start_program("redis-server", directives)
    }

    fn start_program(program: &str, directives: &str) -> Self {
        Self::with(program, &["./config"], &format!("{DEFAULTS};{directives}"))
    }

    /// A master with 1,000 keys.
    pub(crate) fn filled(directives: &str) -> Self {
        let master = Self::start(directives);
        master.run("DEBUG POPULATE 1000");
        master
    }

    /// A server in Cluster mode, with this `nodes.conf`.
    pub(crate) fn in_cluster(
        program: &str,
        address: SocketAddr,
        nodes: &str,
        directives: &str,
    ) -> Self {
        let folder = Folder::new("server");
        folder.write("nodes.conf", nodes);
        let directives = format!("{DEFAULTS};cluster-enabled yes;{directives}");
        Self::at(folder, address, (program, &["./config"]), &directives)
    }

    fn with(program: &str, arguments: &[&str], directives: &str) -> Self {
        let folder = Folder::new("server");
        Self::at(folder, free_address(), (program, arguments), directives)
    }

    fn at(
        folder: Folder,
        address: SocketAddr,
        (program, arguments): (&str, &[&str]),
        directives: &str,
    ) -> Self {
        let config = format!("port {};{directives};", address.port());
        folder.write("config", config.replace(';', "\n"));
        let server = Self(Process::start(
            Command::new(program).args(arguments),
            folder,
            address,
        ));
        until("the server answers", || server.query::<()>("PING").is_ok());
        server
    }

    pub(crate) fn connect(&self) -> RedisResult<redis::Connection> {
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
            "redis-server",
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
        let folder = Folder::new("link");
        let config = Config {
            listen: Listen {
                address: free_address(),
                password_files: vec![folder.write("replica", "standby-secret")],
                tls: None,
            },
            http: free_address(),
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
            shard: None,
        };
        folder.write("config", serde_json::to_string(&config).unwrap());
        let mut command = Command::new(env!("CARGO_BIN_EXE_pipeline-mover"));
        command.args(["link", "--config", "config"]);
        let process = Process::start(&command, folder, config.http);
        Self { process, config }
    }

    pub(crate) fn configure(&mut self, change: impl FnOnce(&mut Config)) {
        change(&mut self.config);
        self.process
            .file("config", &serde_json::to_string(&self.config).unwrap());
    }

    /// Makes it the link of a shard. Without `slots`, it reports the source's slot map.
    pub(crate) fn assign(&mut self, slots: Option<&str>) {
        self.config.shard = Some(Shard {
            slots: slots.map(str::to_owned),
        });
        let mut server = Command::new(program::find("redis-server"));
        let version = server.arg("--version").output().unwrap().stdout;
        self.configure(|config| {
            config.target.as_mut().unwrap().valkey = version.starts_with(b"Valkey");
        });
        until("the link has loaded its slots", || {
            self.report().shard == self.config.shard
        });
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.config.listen.address
    }

    pub(crate) fn report(&self) -> Report {
        serde_json::from_str(&http_get(self.config.http, STATUS_PATH)).unwrap()
    }

    /// Runs `pipeline-mover fence` with the link's configuration.
    pub(crate) fn fence(&self, options: &[&str]) -> FenceReport {
        let mut command = Command::new(env!("CARGO_BIN_EXE_pipeline-mover"));
        command.args(["fence", "--config", "config"]).args(options);
        let output = command.current_dir(&self.process.folder).output();
        serde_json::from_slice(&output.unwrap().stdout).unwrap()
    }

    /// Starts a server that replicates from the link.
    pub(crate) fn standby(&self, directives: &str) -> Server {
        self.standby_of("redis-server", directives)
    }

    pub(crate) fn standby_of(&self, program: &str, directives: &str) -> Server {
        let port = self.config.listen.address.port();
        Server::start_program(
            program,
            &format!(
                "replicaof 127.0.0.1 {port}; masteruser replica; masterauth standby-secret; {directives}"
            ),
        )
    }

    /// Stores the replication ID, as the operator does.
    pub(crate) fn store_history(&mut self) {
        let history = self.wait("it has a history", |status| status.history);
        self.configure(|config| config.history = Some(history));
    }

    pub(crate) fn status(&self) -> Status {
        serde_json::from_str(&http_get(self.config.http, STATUS_PATH)).unwrap()
    }

    #[track_caller]
    pub(crate) fn wait<T>(&self, what: &str, pick: impl Fn(Status) -> Option<T>) -> T {
        until_some(what, || pick(self.status()))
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
