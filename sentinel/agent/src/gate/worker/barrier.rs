//! Reads replication offsets: the local server's after each batch of replies, and the replicas' until they have caught up.
//!
//! `INFO` adds nothing to the replication stream and works during a pause, which `WAIT` after a dummy write would not.

use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use duke_resp::Frame;
use duke_resp::info::field;
use tokio::time::{Instant, sleep, timeout};
use tracing::debug;

use super::Worker;
use super::shared::Shared;
use crate::gate::orders::Login;
use crate::gate::sample::{Id, Sample, read_id};
use crate::link::{Link, LinkError, orphan};

const INFO: &[&str] = &["INFO", "replication"];
/// The first pause after a failure. The Dukes close these connections in every change of roles, so there is none before that.
const SHORTEST_PAUSE: Duration = Duration::from_millis(1);
const LONGEST_PAUSE: Duration = Duration::from_millis(100);
/// How long a login or a member's answer may take before the gate reconnects.
const TIMEOUT: Duration = Duration::from_secs(2);
/// A distant member gets further requests before it has answered: this many, this far apart.
const IN_FLIGHT_MAX: usize = 16;
const PIPELINE_INTERVAL: Duration = Duration::from_millis(2);
/// After so many answers without progress, a member is asked at intervals.
const QUICK_RETRIES: u32 = 3;
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(10);
/// A member whose answer was not needed rests this long. It takes over at its next request if another has become slower.
const SPARE_INTERVAL: Duration = Duration::from_millis(2);

/// Pauses between attempts to connect.
#[derive(Debug, Default)]
struct Backoff(Duration);

impl Backoff {
    async fn wait(&mut self, began: Instant) {
        if began.elapsed() > LONGEST_PAUSE {
            self.0 = Duration::ZERO;
        }
        if !self.0.is_zero() {
            sleep(self.0).await;
        }
        self.0 = (self.0 * 2).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
    }
}

pub(super) async fn sample_server(shared: Rc<Shared>) -> ! {
    let (mut orders, mut backoff) = (shared.worker.orders.clone(), Backoff::default());
    let mut exits = orders.borrow().exits;
    let mut refusals = 0_u32;
    loop {
        let began = Instant::now();
        let error = tokio::select! {
            biased;
            Err(error) = converse_with_server(&shared) => Some(error),
            Ok(_) = orders.wait_for(|it| it.exits > exits) => None,
        };
        refusals = match &error {
            Some(error) if error.is_absence() => refusals.saturating_add(1),
            Some(_) | None => 0,
        };
        if error.is_none() {
            exits = orders.borrow().exits;
        }
        // A server refuses connections for a moment when it changes its `bind` addresses.
        if error.is_none() || refusals >= 2 {
            shared.lose_server();
        }
        debug!(?error, "the gate lost its connection to the server");
        backoff.wait(began).await;
    }
}

async fn converse_with_server(shared: &Shared) -> Result<Infallible, LinkError> {
    let (server, users) = (
        &shared.worker.settings.server,
        &shared.worker.settings.users,
    );
    let login = async {
        let mut link = Link::enter(server, users).await?;
        Ok::<_, LinkError>((identify(&mut link).await?, link))
    };
    let (run_id, mut link) = timeout(TIMEOUT, login).await.map_err(io::Error::from)??;
    let mut same_link = false;
    loop {
        let ticket = shared.begin_barrier();
        let reply = tokio::select! {
            biased;
            reply = link.order(INFO) => reply,
            _ = orphan::replacement(server, users) => return Err(LinkError::Closed),
        };
        match reply {
            Ok(reply) => shared.observe(ticket, read(run_id, &reply)?, same_link),
            // A script is running.
            Err(LinkError::Refused(text)) if text.starts_with("BUSY") => {
                sleep(POLL_INTERVAL_MAX).await;
                continue;
            }
            Err(error) => return Err(error),
        }
        same_link = true;
        tokio::select! {
            biased;
            () = shared.sample_wanted.notified() => {}
            error = link.end() => return Err(error),
        }
    }
}

pub(super) async fn sample_peer(shared: Rc<Shared>, host: IpAddr) -> ! {
    let mut backoff = Backoff::default();
    loop {
        while !shared.awaits(host) {
            shared.peers_wanted.notified().await;
        }
        let began = Instant::now();
        let Err(error) = converse_with_peer(&shared, host).await;
        debug!(%host, %error, "the gate lost its connection to a replica");
        backoff.wait(began).await;
    }
}

async fn converse_with_peer(shared: &Shared, host: IpAddr) -> Result<Infallible, LinkError> {
    let login = timeout(TIMEOUT, Box::pin(enter_peer(&shared.worker, host)));
    let (run_id, mut link) = login.await.map_err(io::Error::from)??;
    let (mut in_flight, mut fruitless) = (0, 0_u32);
    let (mut sent, mut heard) = (Instant::now(), Instant::now());
    let mut early_barriers = shared.early_barriers();
    let mut is_woken = true;
    loop {
        let is_early =
            std::mem::replace(&mut early_barriers, shared.early_barriers()) != early_barriers;
        let is_due = if in_flight == 0 {
            shared.awaits(host) || (is_early && fruitless == 0)
        } else {
            let has_room = in_flight < IN_FLIGHT_MAX && sent.elapsed() >= PIPELINE_INTERVAL;
            is_woken && has_room && shared.awaits(host)
        };
        if is_due {
            link.send(&[INFO]).await?;
            sent = Instant::now();
            if in_flight == 0 {
                heard = sent;
            }
            in_flight += 1;
        }
        if in_flight > 0 && heard.elapsed() > TIMEOUT {
            return Err(io::Error::from(io::ErrorKind::TimedOut).into());
        }
        let reply = tokio::select! {
            biased;
            reply = link.reply() => Some(reply?),
            () = shared.peers_wanted.notified() => None,
        };
        is_woken = reply.is_none();
        if let Some(reply) = reply {
            (in_flight, heard) = (in_flight.saturating_sub(1), Instant::now());
            let has_advanced = shared.hear(host, read(run_id, &reply)?);
            fruitless = if has_advanced {
                0
            } else {
                fruitless.saturating_add(1)
            };
            if in_flight == 0 && fruitless > QUICK_RETRIES {
                sleep((SHORTEST_PAUSE * (fruitless / QUICK_RETRIES)).min(POLL_INTERVAL_MAX)).await;
            } else if in_flight == 0 && has_advanced && shared.is_spare(host) {
                sleep(SPARE_INTERVAL).await;
            }
        }
    }
}

/// Connects as the server itself would replicate: with its login, and with TLS if its links use that.
async fn enter_peer(worker: &Worker, host: IpAddr) -> Result<(Id, Link), LinkError> {
    let tls = worker.tls.as_deref().filter(|tls| tls.is_required());
    let mut link = Link::connect_to_peer(&worker.settings, tls, host).await?;
    let Login { user, password } = worker.orders.borrow().login.clone();
    match (user.as_str(), password.as_str()) {
        (_, "") => {}
        ("", _) => drop(link.order(&["AUTH", &password]).await?),
        _ => drop(link.order(&["AUTH", &user, &password]).await?),
    }
    Ok((identify(&mut link).await?, link))
}

async fn identify(link: &mut Link) -> Result<Id, LinkError> {
    let reply = link.order(&["INFO", "server"]).await?;
    let info = reply.as_text().map(|text| String::from_utf8_lossy(text));
    info.and_then(|info| read_id(field(&info, "run_id")?))
        .ok_or_else(unreadable)
}

fn read(run_id: Id, reply: &Frame) -> Result<Sample, LinkError> {
    reply
        .as_text()
        .and_then(|info| Sample::read(run_id, info))
        .ok_or_else(unreadable)
}

fn unreadable() -> LinkError {
    LinkError::Refused("unexpected reply to INFO".to_owned())
}
