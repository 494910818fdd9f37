//! Finds the group's servers, replicates from the chosen one, and monitors whether to switch to another.
//!
//! The archiver only resumes from a server's backlog and never requests a snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use pipeline_mover_api::{Cause, Failure, Listen, Position, Service};
use tokio::time::{Instant, sleep, timeout_at};
use tracing::warn;

use super::choice::{Candidate, Route, Start, View};
use super::{Archiver, SEARCH_PAUSE};
use crate::client::{Client, Info, Psync};
use crate::group::{self, broken};
use crate::shard;

/// Before a gap is accepted, the Service gets this many chances to select a replica that can continue the archive.
const RETRIES: u32 = 10;
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// How long other servers may take to answer once one is known to continue the archive.
const STRAGGLERS: Duration = Duration::from_millis(300);
const WATCH_PERIOD: Duration = Duration::from_millis(500);
/// An address that no server has reported for this long may belong to another pod.
const ADDRESS_LIFETIME: Duration = Duration::from_secs(15);

type Question<'a> = BoxFuture<'a, (Route, Result<(Client, Info), Failure>)>;

pub(super) struct Sources<'a> {
    archiver: &'a Archiver<'a>,
    /// The addresses that servers have reported, and when.
    addresses: BTreeMap<SocketAddr, Instant>,
    /// A second connection to the followed server.
    control: Option<Client>,
}

/// The servers that answered, each with its connection.
#[derive(Default)]
struct Survey {
    candidates: Vec<Candidate>,
    clients: Vec<Client>,
    /// Why the replicas' Service did not answer.
    failure: Option<Failure>,
}

impl<'a> Sources<'a> {
    pub(super) fn new(archiver: &'a Archiver<'a>) -> Self {
        Self {
            archiver,
            addresses: BTreeMap::new(),
            control: None,
        }
    }

    /// Starts replication from the best server.
    pub(super) async fn attach(&mut self) -> Result<(Client, Candidate, Start), Failure> {
        let (view, mut retries) = (self.archiver.view(), 0..RETRIES);
        loop {
            let mut survey = self.survey(&view).await;
            let Some(choice) = view.choose(&survey.candidates) else {
                return Err(survey
                    .failure
                    .unwrap_or_else(|| no_replica("No replica is in sync with a master")));
            };
            if !choice.continues && !view.timeline.runs.is_empty() {
                if retries.next().is_some() {
                    sleep(RETRY_PAUSE).await;
                    continue;
                }
                warn!(
                    "no server's backlog continues the archive, so it has a gap until the next backup"
                );
            }
            let mut client = survey.clients.swap_remove(choice.index);
            let (server, mut start) = (survey.candidates.swap_remove(choice.index), choice.start);
            if shard::is_shard(&server.info) {
                let slots = Some(shard::View::read(&mut client).await?.slots);
                if self
                    .archiver
                    .state
                    .lock()
                    .is_before_migration(slots.as_deref())
                {
                    let current = server.info.number("master_repl_offset");
                    start.position.offset = current.unwrap_or(start.position.offset);
                }
                start.slots = slots;
            }
            replicate(&mut client, &start.position).await?;
            return Ok((client, server, start));
        }
    }

    /// Keeps the servers' addresses current while the archiver follows none.
    pub(super) async fn track(&mut self) -> ! {
        loop {
            sleep(SEARCH_PAUSE).await;
            self.survey(&self.archiver.view()).await;
            if !self.addresses.is_empty() {
                sleep(ADDRESS_LIFETIME / 3).await;
            }
        }
    }

    /// Returns when the archiver should leave the server that it follows.
    pub(super) async fn watch(&mut self, followed: &Candidate) {
        loop {
            sleep(WATCH_PERIOD).await;
            if self.follows_healthy_replica().await {
                continue;
            }
            let view = self.archiver.view();
            let Survey {
                candidates,
                clients,
                ..
            } = self.survey(&view).await;
            let mut answers = candidates.iter().zip(clients);
            self.control = answers
                .find_map(|(it, client)| (it.run_id() == followed.run_id()).then_some(client));
            if view.should_leave(
                followed,
                &candidates,
                self.archiver.state.lock().is_silent(),
            ) {
                return;
            }
        }
    }

    async fn follows_healthy_replica(&mut self) -> bool {
        let Some(mut client) = self.control.take() else {
            return false;
        };
        let Ok(info) = client.info().await else {
            return false;
        };
        self.control = Some(client);
        self.learn(&info);
        Candidate {
            route: Route::Direct,
            info,
        }
        .is_healthy_replica()
    }

    /// Queries the Services and all known addresses concurrently.
    async fn survey(&mut self, view: &View) -> Survey {
        let Archiver { config, .. } = self.archiver;
        let mut questions = FuturesUnordered::new();
        questions.push(self.ask(Route::Replicas, config.replicas.clone()));
        if let Some(master) = &config.master {
            questions.push(self.ask(Route::Master, master.clone()));
            questions.extend(self.control.take().map(ask_again));
        }
        self.control = None;
        self.addresses
            .retain(|_, named| named.elapsed() < ADDRESS_LIFETIME);
        let (mut survey, mut asked, mut deadline) = (Survey::default(), BTreeSet::new(), None);
        loop {
            for address in self.addresses.keys().filter(|it| asked.insert(**it)) {
                questions.push(self.ask(Route::Direct, direct(*address)));
            }
            let answer = match deadline {
                Some(deadline) => timeout_at(deadline, questions.next()).await.ok().flatten(),
                None => questions.next().await,
            };
            match answer {
                None => return survey,
                Some((Route::Replicas, Err(failure))) => survey.failure = Some(failure),
                Some((_, Err(_))) => {}
                Some((route, Ok((client, info)))) => {
                    self.learn(&info);
                    let candidate = Candidate { route, info };
                    if let Some(position) = candidate.final_position() {
                        self.archiver.state.lock().master_stops_at(position);
                    }
                    survey.candidates.push(candidate);
                    survey.clients.push(client);
                }
            }
            // A master that is shutting down waits for the archiver, so its answer is acted on promptly too.
            let is_urgent = survey
                .candidates
                .iter()
                .any(|it| it.final_position().is_some());
            if is_urgent
                || view
                    .choose(&survey.candidates)
                    .is_some_and(|it| it.continues)
            {
                deadline.get_or_insert_with(|| Instant::now() + STRAGGLERS);
            }
        }
    }

    fn ask(&self, route: Route, service: Service) -> Question<'a> {
        let group = &self.archiver.config.group;
        async move { (route, group::connect(&service, group).await) }.boxed()
    }

    /// Remembers the addresses of a server's master and replicas.
    fn learn(&mut self, info: &Info) {
        if self.archiver.config.master.is_none() {
            return;
        }
        let replicas = info
            .records("slave")
            .map(|it| (it.get("ip").copied(), it.get("port").copied()));
        let named = replicas.chain([(info.get("master_host"), info.get("master_port"))]);
        let addresses = named
            .filter_map(|(ip, port)| Some(SocketAddr::new(ip?.parse().ok()?, port?.parse().ok()?)));
        // Movers have port 0, and a server without a master follows port 1.
        self.addresses.extend(
            addresses
                .filter(|it| it.port() > 1)
                .map(|it| (it, Instant::now())),
        );
    }
}

fn ask_again(mut client: Client) -> Question<'static> {
    async move {
        let info = client.info().await.map_err(broken);
        (Route::Direct, info.map(|info| (client, info)))
    }
    .boxed()
}

/// A [`Service`] for one server. Servers report their replication port, which is the TLS port exactly when the mover uses TLS. A
/// replica may announce the usual plaintext port instead, for the sake of clients.
fn direct(address: SocketAddr) -> Service {
    let usual = Listen::default();
    Service {
        host: match address.ip() {
            IpAddr::V4(ip) => ip.to_string(),
            IpAddr::V6(ip) => format!("[{ip}]"),
        },
        port: address.port(),
        tls_port: if address.port() == usual.port {
            usual.tls_port
        } else {
            address.port()
        },
    }
}

/// Requests the stream from a position in the backlog. Dropping the connection after a failure cancels a full sync.
pub(crate) async fn replicate(client: &mut Client, from: &Position) -> Result<(), Failure> {
    let capabilities = ["REPLCONF", "capa", "eof", "capa", "psync2"];
    client.call(&capabilities).await.map_err(broken)?;
    let reply = client
        .psync(&from.history, from.offset.cast_signed() + 1)
        .await;
    match reply.map_err(broken)? {
        // A server that was promoted since INFO has a new replication ID.
        Psync::Continue {
            history: Some(current),
        } if current == from.history => Ok(()),
        Psync::Continue { .. } | Psync::Full { .. } => {
            Err(no_replica("The server's role or backlog changed"))
        }
    }
}

fn no_replica(message: &str) -> Failure {
    Failure::new(Cause::NoReplica, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_is_reached_with_tls_whichever_port_it_announces() {
        for (announced, expected) in [(6379, 6380), (6380, 6380), (7001, 7001)] {
            let service = direct(([10, 0, 0, 2], announced).into());
            assert_eq!((service.port, service.tls_port), (announced, expected));
        }
    }
}
