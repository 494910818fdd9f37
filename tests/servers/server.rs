//! A real server with the product's users.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    process::Command,
    time::{Duration, Instant},
};

use duke_testkit::{
    Folder, Process,
    address::{free_port, unique_ip},
    poll::PATIENCE,
    server::CONFIG,
};
use pipeline_operator::{
    api::access::ClientAccess,
    redis_client::{
        Connection, Credentials, Error, Pool,
        node::{self, Expected, NodeReport},
    },
    render::{self, user::Identity},
};
use redis::cmd;

use crate::login::{operator, passwords};

/// Longest wait for one answer.
pub(crate) const ANSWER: Duration = Duration::from_secs(30);

/// A server with the product's users, started as the product starts it: as a replica of nothing.
pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    pub(crate) process: Process,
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
        let (folder, replica) = (Folder::new(name), Identity::Replica);
        let users = render::user::users_acl(&passwords(), &ClientAccess::Open, &BTreeMap::new());
        let users = format!("{users}user anybody on >anybody ~* &* +@all\n");
        let config = format!(
            "replicaof 127.0.0.1 1\naclfile {}\nmasteruser {}\nmasterauth {}\nrepl-diskless-sync-delay 0\nrepl-ping-replica-period 1",
            folder.write("users.acl", users).display(),
            replica.key(),
            passwords().of(replica)
        );
        let mut command = Command::new("redis-server");
        command.arg(CONFIG).args(persistence);
        let started =
            duke_testkit::Server::start(&command, folder, (unique_ip(), free_port()), &config);
        let server = Self {
            address: started.address(),
            process: started.process,
        };
        server.until("it answers", |report| !report.loading).await;
        server
    }

    pub(crate) async fn start_again(&mut self) {
        self.process.restart();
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

    /// A connection that may run every command.
    pub(crate) async fn connect(&self) -> Connection {
        let opened = Connection::open(self.address, &anybody(), ANSWER).await;
        opened.expect("it lets us in")
    }

    pub(crate) async fn try_order(&self, words: &[&str]) -> Result<(), Error> {
        let connection = self.connect().await;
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

/// What a server tells the operator on a new connection, with the values of these directives.
pub(crate) async fn report(
    address: SocketAddr,
    credentials: &Credentials,
    keys: &BTreeSet<String>,
) -> Result<NodeReport, Error> {
    let fetch = |connection| async move { node::fetch_report(&connection, keys).await };
    let pool = Pool::default();
    pool.ask(address, credentials, ANSWER, fetch).await
}
