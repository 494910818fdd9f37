//! The agent's HTTP endpoints.
//!
//! - The kubelet probes `/ready`, and Prometheus scrapes `/metrics`.
//! - The operator reads `/passwords` (the pod's active passwords), `/lineage` and `/runs` (the origin of the data), `/status`
//!   (incidents and disk space), `/gate` and `/one-pod`. It announces a switchover to the relay with `/prepare-switchover`, and
//!   keeps a stopping master serving with `/delay-stop`.
//! - The replicas' agents request `/fork-turn`.
//!
//! All but `/ready` and `/metrics` require a [ticket](duke_proof::ticket). No request changes data or roles. The size of requests
//! and the number and duration of connections are limited.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use duke_http::{HOPE, Page, Port, StatusCode, Uri};
use rustls::server::ResolvesServerCert;
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::lineage;
use crate::metrics::Metrics;
use crate::monitor::Monitor;
use crate::relay::Relay;
use crate::status::turns::Request;

use self::passwords::Passwords;

pub mod passwords;

/// The maximum age of the server's last reply that `/ready` uses without querying it again.
const AGE: Duration = Duration::from_millis(200);
/// How long `/ready` waits for a fresh reply. The kubelet's timeout is a second.
const PATIENCE: Duration = Duration::from_millis(400);
/// The interval between checks while a negative answer is delayed.
const LOOK: Duration = Duration::from_millis(50);
/// How long a connection may last.
const CONNECTION_PATIENCE: Duration = Duration::from_secs(5);
/// How long one request to `/delay-stop` keeps a stopping master waiting for a replica.
const STOP_DELAY: Duration = Duration::from_secs(10);
/// The delay after a failure to bind the port.
const PAUSE: Duration = Duration::from_millis(100);

/// The state from which requests are answered.
#[derive(Debug)]
pub struct Endpoints {
    /// The pod's address, to which tickets are bound.
    pub host: IpAddr,
    /// The server's observed state.
    pub monitor: Arc<Monitor>,
    /// The agent's metrics and status.
    pub metrics: Arc<Metrics>,
    /// The pod's active passwords.
    pub passwords: Arc<Passwords>,
    /// The origin of the server's data, if the agent records it.
    pub lineage: Option<Arc<lineage::Keeper>>,
    /// The relay that forwards clients to a new master, if it is enabled.
    pub relay: Option<Arc<Relay>>,
    /// Whether the last answer to `/ready` was negative.
    pub denied: AtomicBool,
}

/// Serves forever, in plaintext and also over TLS if there is a `certificate`.
///
/// Binding is retried, because the host's network may come up after the process has started.
pub async fn serve(
    address: SocketAddr,
    certificate: Option<Arc<dyn ResolvesServerCert>>,
    endpoints: Endpoints,
) -> ! {
    let listener = loop {
        match TcpListener::bind(address).await {
            Ok(listener) => break listener,
            Err(error) => warn!(%address, %error, "cannot bind the HTTP port; retrying"),
        }
        sleep(PAUSE).await;
    };
    info!(%address, "listening for HTTP requests");
    serve_at(listener, certificate, endpoints).await
}

/// Like [`serve`], on an existing listener.
pub async fn serve_at(
    listener: TcpListener,
    certificate: Option<Arc<dyn ResolvesServerCert>>,
    endpoints: Endpoints,
) -> ! {
    let endpoints = Arc::new(endpoints);
    duke_http::serve(
        Port::new(listener, certificate),
        CONNECTION_PATIENCE,
        Duration::ZERO,
        move |uri| {
            let endpoints = Arc::clone(&endpoints);
            async move { endpoints.page(&uri).await }
        },
    )
    .await
}

impl Endpoints {
    async fn page(&self, uri: &Uri) -> Page {
        let query = uri.query().unwrap_or_default();
        match uri.path() {
            "/metrics" => {
                let ready = self.look(AGE, PATIENCE).await;
                Page::metrics(self.metrics.text(ready.is_ok()))
            }
            "/delay-stop"
            | "/fork-turn"
            | "/gate"
            | "/lineage"
            | "/one-pod"
            | "/passwords"
            | "/prepare-switchover"
            | "/runs"
            | "/status"
                if !self.passwords.admit(query, self.host) =>
            {
                Page::line(
                    StatusCode::FORBIDDEN,
                    "this route requires a ticket derived from the agent's password",
                )
            }
            "/delay-stop" => {
                self.metrics.status.delay_stop(STOP_DELAY);
                Page::line(StatusCode::OK, "delayed")
            }
            "/fork-turn" => match Request::parse(query) {
                Some(request) => {
                    let turn = self.metrics.status.turns().request(request, Instant::now());
                    Page::line(StatusCode::OK, turn.as_str())
                }
                None => Page::line(
                    StatusCode::BAD_REQUEST,
                    "this route requires `for`, `host` and `received`",
                ),
            },
            "/gate" => self.metrics.status.gate.page(),
            "/lineage" => match &self.lineage {
                Some(keeper) => keeper.page(),
                None => Page::missing(),
            },
            "/one-pod" => self.metrics.status.one_pod_page(),
            "/passwords" => self.passwords.page(),
            "/prepare-switchover" => match &self.relay {
                Some(relay) if relay.prepare_switchover().await => {
                    Page::line(StatusCode::OK, "prepared")
                }
                Some(_) | None => Page::line(
                    StatusCode::SERVICE_UNAVAILABLE,
                    "the server is not the master, or did not release its address",
                ),
            },
            "/runs" => match &self.lineage {
                Some(keeper) => keeper.runs_page(),
                None => Page::missing(),
            },
            "/status" => self.metrics.status.page(),
            "/ready" => self.ready().await,
            _ => Page::missing(),
        }
    }

    async fn ready(&self) -> Page {
        let is_relaying = self.relay.as_deref().is_some_and(Relay::is_lingering_open);
        if is_relaying || self.metrics.status.gate.is_lingering() {
            return Page::line(StatusCode::OK, "relaying clients to the master");
        }
        let begun = Instant::now();
        let mut verdict = self.look(AGE, PATIENCE).await;
        while verdict.is_err() && self.denied.load(Ordering::Relaxed) {
            sleep(LOOK).await;
            let left = HOPE.saturating_sub(begun.elapsed());
            if left.is_zero() {
                break;
            }
            verdict = self.look(LOOK, left.min(PATIENCE)).await;
        }
        self.denied.store(verdict.is_err(), Ordering::Relaxed);
        match verdict {
            Ok(role) => Page::line(StatusCode::OK, role),
            Err(reason) => Page::line(StatusCode::SERVICE_UNAVAILABLE, &reason),
        }
    }

    /// The pod's readiness, judged by a reply of the server that is no older than `age`, if one arrives within `patience`.
    async fn look(&self, age: Duration, patience: Duration) -> Result<&'static str, String> {
        if let Some(reason) = self.metrics.status.gate.obstacle() {
            return Err(reason);
        }
        let knowledge = self.monitor.look(age, patience).await;
        self.monitor.readiness(&knowledge, Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stage::{DEMOTED, IN_SYNC, MASTER, Server};

    const HOST: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));

    struct Scene {
        endpoints: Endpoints,
    }

    fn scene(server: &Server) -> Scene {
        let monitor = Arc::new(Monitor::new(server.address(), server.users.clone()));
        let running = Arc::clone(&monitor);
        tokio::spawn(async move { running.run().await });
        let endpoints = Endpoints {
            host: HOST,
            monitor,
            metrics: Arc::default(),
            passwords: Arc::new(Passwords::new(server.users.clone())),
            lineage: None,
            relay: None,
            denied: AtomicBool::new(true),
        };
        Scene { endpoints }
    }

    impl Scene {
        async fn get(&self, path: &str) -> (u16, String) {
            let page = self.endpoints.page(&path.parse().unwrap()).await;
            let text = String::from_utf8(page.text.to_vec()).unwrap();
            (page.status.as_u16(), text)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn ready_follows_the_server_from_one_probe_to_the_next() {
        let server = Server::start(DEMOTED);
        let scene = scene(&server);
        assert_eq!(scene.get("/ready").await.0, 503);
        for (role, status) in [(IN_SYNC, 200), (MASTER, 200), (DEMOTED, 503)] {
            server.become_role(role);
            sleep(Duration::from_millis(300)).await;
            assert_eq!(scene.get("/ready").await.0, status, "{role:?}");
        }
        server.become_role(&["LOADING Redis is loading the dataset in memory"]);
        sleep(Duration::from_millis(300)).await;
        let expected = (503, "the server is loading its data\n".to_owned());
        assert_eq!(scene.get("/ready").await, expected);
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_that_becomes_ready_is_told_of_before_the_next_probe() {
        let server = Server::start(DEMOTED);
        let scene = scene(&server);
        let begun = Instant::now();
        let sync = async {
            sleep(Duration::from_millis(500)).await;
            server.become_role(IN_SYNC);
        };
        let ((status, _), ()) = tokio::join!(scene.get("/ready"), sync);
        assert_eq!(status, 200);
        assert!(begun.elapsed() <= Duration::from_millis(600));
        // That it is ready no longer is told at once.
        server.become_role(DEMOTED);
        sleep(Duration::from_millis(300)).await;
        let begun = Instant::now();
        assert_eq!(scene.get("/ready").await.0, 503);
        assert!(begun.elapsed() <= Duration::from_millis(100));
    }

    #[tokio::test(start_paused = true)]
    async fn ready_is_answered_in_time_whatever_the_server_does() {
        let server = Server::start(MASTER);
        let scene = scene(&server);
        assert_eq!(scene.get("/ready").await.0, 200);
        server.hold(true);
        for second in 0..30 {
            let begun = Instant::now();
            let (status, text) = scene.get("/ready").await;
            assert!(begun.elapsed() <= Duration::from_millis(900));
            let expected = if second < 5 { 200 } else { 503 };
            assert!(
                status == expected || (5..=7).contains(&second),
                "{second} s: {text}"
            );
            sleep(Duration::from_secs(1).saturating_sub(begun.elapsed())).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn monitoring_is_told_whether_the_server_may_be_counted_on() {
        let server = Server::start(MASTER);
        let scene = scene(&server);
        for (role, line) in [(MASTER, "ready 1"), (DEMOTED, "ready 0")] {
            server.become_role(role);
            sleep(Duration::from_millis(300)).await;
            let (status, text) = scene.get("/metrics").await;
            assert_eq!(status, 200);
            assert!(
                text.contains(&format!("duke_agent_server_{line}\n")),
                "{text}"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_operators_pages_take_a_ticket() {
        let server = Server::start(MASTER);
        let scene = scene(&server);
        let ticket = |password| duke_proof::ticket::query(HOST, &[password]);
        // Nothing is noted here, and the passwords have not been looked at.
        for (page, status) in [
            ("/delay-stop", 200),
            ("/gate", 200),
            ("/lineage", 404),
            ("/one-pod", 200),
            ("/passwords", 503),
            ("/prepare-switchover", 503),
            ("/runs", 404),
            ("/status", 200),
        ] {
            let ask = async |query: &str| scene.get(&format!("{page}?{query}")).await.0;
            assert_eq!(scene.get(page).await.0, 403, "{page}");
            assert_eq!(ask(&ticket("other")).await, 403, "{page}");
            assert_eq!(ask(&ticket("secret")).await, status, "{page}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn there_are_no_other_pages() {
        let server = Server::start(MASTER);
        let scene = scene(&server);
        for path in ["/", "/ready/../metrics"] {
            assert_eq!(scene.get(path).await.0, 404, "{path}");
        }
    }
}
