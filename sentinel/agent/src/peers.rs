//! Reads the HTTP pages of the other agents in the group.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use duke_http::StatusCode;
use duke_proof::ticket;
use tokio::net::TcpStream;

use crate::dukes::Dukes;
use crate::link::passwords;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub(crate) struct Peers {
    /// Has the password and the TLS settings, which apply to agents too.
    dukes: Dukes,
    /// The HTTP port of all agents in the group.
    port: u16,
}

impl Peers {
    pub(crate) const fn new(dukes: Dukes, port: u16) -> Self {
        Self { dukes, port }
    }

    /// The body of a page, if the agent at `host` is ready in this `role`.
    pub(crate) async fn page_of(&self, host: IpAddr, role: &str, path: &str) -> Option<String> {
        let ready = self.get(host, "/ready").await?;
        if ready.trim() != role {
            return None;
        }
        self.query(host, path, "").await
    }

    /// The body of a page that needs a ticket. Each of the `parameters` begins with `&`.
    pub(crate) async fn query(&self, host: IpAddr, path: &str, parameters: &str) -> Option<String> {
        let ticket = ticket::query(host, &passwords(&self.dukes.users).ok()?);
        self.get(host, &format!("{path}?{ticket}{parameters}"))
            .await
    }

    async fn get(&self, host: IpAddr, path: &str) -> Option<String> {
        let agent = SocketAddr::new(host, self.port);
        let answer = if let Some(tls) = self.dukes.required_tls() {
            let connect = async { tls.handshake(TcpStream::connect(agent).await?).await };
            Box::pin(duke_http::get_by(connect, agent, path, REQUEST_TIMEOUT)).await
        } else {
            duke_http::get(agent, path, REQUEST_TIMEOUT).await
        };
        let (status, body) = answer.ok()?;
        (status == StatusCode::OK).then_some(body)
    }
}
