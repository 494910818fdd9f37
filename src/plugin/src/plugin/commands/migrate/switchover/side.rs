//! The connections of the switchover's Job to the servers of one side: the old deployment or the group.
//!
//! They send the commands of each step, and read replication offsets. The offsets show whether the receiving side has every write, and
//! whether a paused master has accepted another one.

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use futures::future::join_all;
use pipeline_mover_api::Position;
use tokio::{
    net::TcpStream,
    time::{sleep, timeout},
};

use super::script::{Server, Step, announcement, epoch};
use crate::{
    api::REDIS_PORT,
    plugin::{
        output::error::describe,
        source::survey::{member::Role, tunnel::Connection},
    },
    redis_client::info::Info,
};

/// The size of a `PING` in the replication stream. A paused master sends nothing else.
const PING_BYTES: u64 = 14;
const CONNECT_MAX: Duration = Duration::from_millis(200);
/// How long a silent server may delay the search for the master.
const ROLE_MAX: Duration = Duration::from_secs(1);
/// Lets a server accept a connection before it is asked about it.
const ACCEPT: Duration = Duration::from_millis(5);

/// Where a master's writes have ended.
#[derive(Clone, Debug)]
pub(super) struct Mark {
    pub(super) position: Position,
    unsaved: u64,
    drifts: bool,
}

impl Mark {
    fn of(info: &Info, drifts: bool) -> Self {
        Self {
            position: Position {
                history: info.text("master_replid").to_owned(),
                offset: info.number("master_repl_offset"),
            },
            unsaved: info.number("rdb_changes_since_last_save"),
            drifts,
        }
    }

    /// Whether the master has accepted no write between this mark and a `later` one.
    pub(super) fn holds(&self, later: &Self) -> bool {
        let sent = later.position.offset.checked_sub(self.position.offset);
        let is_idle = later.unsaved <= self.unsaved && sent.is_some_and(|it| it % PING_BYTES == 0);
        later.position.history == self.position.history && (is_idle || self.drifts)
    }

    fn is_reached_by(&self, info: &Info) -> bool {
        let own = Self::of(info, false).position;
        own.history == self.position.history
            && own.offset >= self.position.offset
            && !info.flag("loading")
    }
}

/// A server that cannot be reached keeps the reason in place of its connection.
pub(super) struct Side<'a>(Vec<(&'a Server, Result<Connection, String>)>);

pub(super) async fn connect(server: &Server, address: &str) -> anyhow::Result<Connection> {
    let mut connection = Connection::direct(&server.pod, address, server.tls.as_ref()).await?;
    if !server.login.is_empty() {
        let words: Vec<&str> = server.login.iter().map(String::as_str).collect();
        connection.require::<()>(&words).await?;
    }
    let found = info(&mut connection).await?;
    let is_same = |id: &String| id == found.text("run_id");
    ensure!(server.run_id.iter().all(is_same), "it has restarted");
    Ok(connection)
}

/// The present master of a deployment without shards. A promoted replica wins over a former master that has not stepped down yet.
///
/// Opens new connections, because a Sentinel closes those of a server whose role it changes.
pub(super) async fn master(servers: &[Server]) -> Option<&Server> {
    let data = servers.iter().filter(|it| it.role != Role::Sentinel);
    let asks = data.map(|server| async move {
        let ask = async { info(&mut connect(server, &server.address.to_string()).await?).await };
        let found = timeout(ROLE_MAX, Box::pin(ask)).await.ok()?.ok()?;
        (found.text("role") == "master").then_some(server)
    });
    let masters = join_all(asks).await.into_iter().flatten();
    masters.min_by_key(|it| it.role == Role::Master)
}

async fn info(connection: &mut Connection) -> anyhow::Result<Info> {
    Ok(Info::parse(&connection.require::<String>(&["INFO"]).await?))
}

fn usable<'c>(
    server: &Server,
    connection: &'c mut Result<Connection, String>,
) -> anyhow::Result<&'c mut Connection> {
    let connection = connection.as_mut();
    connection.map_err(|why| anyhow::anyhow!("cannot use pod/{}: {why}", server.pod))
}

impl<'a> Side<'a> {
    pub(super) async fn connect(servers: &'a [Server]) -> Self {
        let open = async |server: &'a Server| {
            let connection = Box::pin(connect(server, &server.address.to_string())).await;
            (server, connection.map_err(describe))
        };
        Self(join_all(servers.iter().map(open)).await)
    }

    /// Fails unless every server is connected.
    pub(super) fn check(&mut self) -> anyhow::Result<()> {
        let mut all = self.0.iter_mut();
        all.try_for_each(|(server, it)| usable(server, it).map(drop))
    }

    /// Sends every command of a step, also after one has failed. Returns the first failure.
    pub(super) async fn run(&mut self, step: Step, role: Option<Role>) -> anyhow::Result<()> {
        let chosen = self.0.iter_mut();
        let chosen = chosen.filter(|(server, _)| role.is_none_or(|it| it == server.role));
        let runs = chosen.map(|(server, connection)| async move {
            let mut result = Ok(());
            for words in server.commands.get(&step).into_iter().flatten() {
                let words: Vec<&str> = words.iter().map(String::as_str).collect();
                let connection = usable(server, connection)?;
                result = result.and(connection.require::<redis::Value>(&words).await.map(drop));
            }
            result
        });
        join_all(runs).await.into_iter().collect()
    }

    pub(super) fn has(&self, step: Step) -> bool {
        self.0.iter().any(|it| it.0.commands.contains_key(&step))
    }

    async fn infos(&mut self, role: Role) -> Vec<(&'a Server, anyhow::Result<Info>)> {
        let chosen = self.0.iter_mut().filter(|it| it.0.role == role);
        let asks = chosen.map(|(server, connection)| async move {
            let reply = async { info(usable(server, connection)?).await };
            (*server, reply.await)
        });
        join_all(asks).await
    }

    /// The position of each master. Fails if one is gone, or no longer a master.
    pub(super) async fn marks(&mut self) -> anyhow::Result<Vec<Mark>> {
        let mark = |(server, info): (&Server, anyhow::Result<Info>)| {
            let (info, pod) = (info?, &server.pod);
            ensure!(
                info.text("role") == "master",
                "pod/{pod} is no longer master"
            );
            Ok(Mark::of(&info, server.drifts))
        };
        let infos = self.infos(Role::Master).await;
        ensure!(!infos.is_empty(), "no master is running");
        infos.into_iter().map(mark).collect()
    }

    /// Whether a master has stopped responding.
    pub(super) async fn has_lost_a_master(&mut self) -> bool {
        self.infos(Role::Master)
            .await
            .iter()
            .any(|it| it.1.is_err())
    }

    /// Whether a server that may become master has reached each mark.
    pub(super) async fn has_reached(&mut self, marks: &[Mark]) -> bool {
        let infos = self.infos(Role::Master).await;
        let infos = || infos.iter().filter_map(|it| it.1.as_ref().ok());
        let is_reached = |mark: &Mark| infos().any(|it| mark.is_reached_by(it));
        marks.iter().all(is_reached)
    }

    /// Whether every replica that responds has reached its master's mark.
    pub(super) async fn have_replicas_reached(&mut self, marks: &[Mark]) -> bool {
        let infos = self.infos(Role::Replica).await;
        let mut infos = infos.iter().filter_map(|it| it.1.as_ref().ok());
        infos.all(|info| marks.iter().any(|it| it.is_reached_by(info)))
    }

    /// The masters that would accept a write, because they have the replicas that they require.
    pub(super) async fn writable_masters(&mut self) -> Vec<SocketAddr> {
        let chosen = self.0.iter_mut().filter(|it| it.0.role == Role::Master);
        let asks = chosen.map(|(server, connection)| async move {
            let connection = usable(server, connection).ok()?;
            let words = ["CONFIG", "GET", "min-replicas-to-write"];
            let (_, required): (String, u64) = connection.require(&words).await.ok()?;
            let info = info(connection).await.ok()?;
            let has_replicas = info.number("min_slaves_good_slaves") >= required;
            (info.text("role") == "master" && has_replicas).then_some(server.address)
        });
        join_all(asks).await.into_iter().flatten().collect()
    }

    /// Has the plaintext Sentinels name the group's master, so that their clients need not wait for kube-proxy.
    pub(super) async fn announce(&mut self, master: IpAddr) {
        let (host, port) = (&master.to_string(), &REDIS_PORT.to_string());
        let asks = self.0.iter_mut().map(|(server, connection)| async move {
            let [hello, _] = announcement(server.announces.as_ref()?, host, port, epoch());
            let words: Vec<&str> = hello.iter().map(String::as_str).collect();
            connection.as_mut().ok()?.run(&words).await.ok()
        });
        join_all(asks).await;
    }

    /// Whether a Service passes a connection to one of these servers. A proxy or a NAT in between hides that.
    pub(super) async fn is_behind(&mut self, service: SocketAddr) -> anyhow::Result<bool> {
        let stream = timeout(CONNECT_MAX, TcpStream::connect(service)).await;
        let stream = stream.context("connecting to the Service")??;
        let own = stream.local_addr()?.to_string();
        sleep(ACCEPT).await;
        for connection in self.0.iter_mut().filter_map(|it| it.1.as_mut().ok()) {
            let closed = connection.call(&["CLIENT", "KILL", "ADDR", &own]).await;
            if matches!(closed, Ok(Ok(1_u32..))) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(history: &str, offset: u64, unsaved: u64) -> Mark {
        let text = format!(
            "master_replid:{history}\r\nmaster_repl_offset:{offset}\r\nrdb_changes_since_last_save:{unsaved}\r\n"
        );
        Mark::of(&Info::parse(&text), false)
    }

    #[test]
    fn a_pause_has_held_if_the_master_sent_only_pings() {
        for (later, holds, what) in [
            (mark("a", 100, 5), true, "nothing"),
            (mark("a", 128, 5), true, "two pings"),
            (mark("a", 114, 0), true, "a snapshot"),
            (mark("a", 128, 6), false, "a write as long as two pings"),
            (mark("a", 131, 0), false, "a write and a snapshot"),
            (mark("a", 86, 0), false, "older data"),
            (mark("b", 100, 5), false, "another replication ID"),
        ] {
            assert_eq!(mark("a", 100, 5).holds(&later), holds, "{what}");
        }
    }
}
