//! A real server with the product's users.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    process::{Child, Command, Stdio},
    sync::atomic::{AtomicU16, Ordering},
    time::{Duration, Instant},
};

use pipeline_operator::{
    api::access::ClientAccess,
    redis_client::{
        Connection, Credentials, Error,
        node::{self, Expected, NodeReport},
    },
    render::{self, user::Identity},
};
use redis::cmd;

use crate::running::{Running, operator, passwords};

pub(crate) const PROGRAM: &str = "redis-server";
pub(crate) const MISSING: &str = "redis-server is not on PATH: run `apt-get install redis-server`";
/// Longest wait for one answer.
pub(crate) const ANSWER: Duration = Duration::from_secs(30);
/// Longest wait for a condition; far beyond what is needed even on a busy machine.
const PATIENCE: Duration = Duration::from_mins(1);

/// A server with the product's users, started as the product starts it: as a replica of nothing.
pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    pub(crate) arguments: Vec<String>,
    pub(crate) running: Running,
}

/// Somebody who may write, and order what Dukes order.
fn anybody() -> Credentials {
    Credentials {
        user: "anybody".to_owned(),
        password: "anybody".to_owned(),
        ..Credentials::default()
    }
}

impl Server {
    pub(crate) async fn start(name: &str, persistence: &[&str]) -> Self {
        static SERVERS: AtomicU16 = AtomicU16::new(0);
        Command::new(PROGRAM)
            .arg("--version")
            .output()
            .expect(MISSING);
        let port = SERVERS
            .fetch_add(1, Ordering::Relaxed)
            .saturating_add(7_000);
        let [.., high, low] = std::process::id().to_be_bytes();
        let address = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 211, high, low.max(1))), port);
        let folder =
            std::env::temp_dir().join(format!("servers-{}-{name}-{port}", std::process::id()));
        fs::create_dir_all(&folder).expect("the folder can be made");
        let replica = Identity::Replica;
        let users = render::user::users_acl(&passwords(), &ClientAccess::Open, &BTreeMap::new());
        let users = format!("{users}user anybody on >anybody ~* &* +@all\n");
        fs::write(folder.join("users.acl"), users).expect("the users can be written");
        let mut arguments: Vec<String> = [
            ("port", port.to_string()),
            ("bind", address.ip().to_string()),
            ("dir", folder.display().to_string()),
            ("replicaof", "127.0.0.1 1".to_owned()),
            ("aclfile", folder.join("users.acl").display().to_string()),
            ("masteruser", replica.key().to_owned()),
            ("masterauth", passwords().of(replica).to_owned()),
            ("repl-diskless-sync-delay", "0".to_owned()),
            ("repl-ping-replica-period", "1".to_owned()),
        ]
        .into_iter()
        .flat_map(|(key, value)| {
            [
                vec![format!("--{key}")],
                value.split(' ').map(str::to_owned).collect(),
            ]
        })
        .flatten()
        .collect();
        arguments.extend(persistence.iter().map(|word| (*word).to_owned()));
        let process = spawn(&arguments);
        let server = Self {
            address,
            arguments,
            running: Running { folder, process },
        };
        server.until("it answers", |report| !report.loading).await;
        server
    }

    pub(crate) fn kill(&mut self) {
        self.running.process.kill().expect("it runs");
        self.running.process.wait().expect("it is ours");
    }

    pub(crate) async fn start_again(&mut self) {
        self.running.process = spawn(&self.arguments);
        self.until("it answers again", |report| !report.loading)
            .await;
    }

    pub(crate) async fn look(&self) -> Result<NodeReport, Error> {
        report(self.address, &operator(), &BTreeSet::new()).await
    }

    pub(crate) async fn until(
        &self,
        what: &str,
        holds: impl Fn(&NodeReport) -> bool,
    ) -> NodeReport {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let seen = self.look().await;
            match &seen {
                Ok(report) if holds(report) => return report.clone(),
                Ok(_) | Err(_) => {}
            }
            assert!(Instant::now() < deadline, "{what}: not yet: {seen:?}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    pub(crate) async fn order(&self, words: &[&str]) {
        self.try_order(words).await.expect("it does as it is told");
    }

    pub(crate) async fn try_order(&self, words: &[&str]) -> Result<(), Error> {
        let connection = Connection::open(self.address, &anybody(), ANSWER)
            .await
            .expect("it lets us in");
        let mut command = cmd(words[0]);
        command.arg(&words[1..]);
        connection.ask::<()>(&command).await
    }

    /// Writes a snapshot. The process that made the replica's copy may still have to end before that.
    pub(crate) async fn save(&self) {
        let deadline = Instant::now() + PATIENCE;
        while let Err(refused) = self.try_order(&["SAVE"]).await {
            let waits = refused.to_string().contains("already in progress");
            assert!(waits && Instant::now() < deadline, "{refused}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    pub(crate) async fn write(&self, keys: usize) {
        for key in 0..keys {
            self.order(&["SET", &format!("key{key}"), "value"]).await;
        }
    }

    pub(crate) async fn follow(&self, master: &Self) {
        let (ip, port) = (
            master.address.ip().to_string(),
            master.address.port().to_string(),
        );
        self.order(&["REPLICAOF", &ip, &port]).await;
        self.until("it is in sync", |report| {
            report.is_in_sync_with(master.address.ip())
        })
        .await;
    }

    /// Waits until it has everything that `master` has at this moment.
    pub(crate) async fn catch_up(&self, master: &Self) -> NodeReport {
        let there = master.look().await.expect("it answers").offset;
        self.until("it has caught up", |report| report.offset >= there)
            .await
    }

    pub(crate) async fn promote(&self, expected: &Expected) -> Result<(), Error> {
        node::promote(self.address, &operator(), expected, ANSWER).await
    }
}

fn spawn(arguments: &[String]) -> Child {
    Command::new("setpriv")
        .args(["--pdeathsig", "KILL", PROGRAM])
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("setpriv (Debian package util-linux) must be installed to run this test")
}

/// What a server tells the operator on a new connection, with the values of these directives.
pub(crate) async fn report(
    address: SocketAddr,
    credentials: &Credentials,
    keys: &BTreeSet<String>,
) -> Result<NodeReport, Error> {
    let connection = Connection::open(address, credentials, ANSWER).await?;
    node::fetch_report(&connection, &credentials.user, keys, &BTreeSet::new()).await
}
