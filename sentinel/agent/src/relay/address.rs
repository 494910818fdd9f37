//! Transfers the server's address between the server and the relay.
//!
//! A running server releases the address through `CONFIG SET bind` with loopback only. The pod's other processes still reach it
//! there, and existing connections stay open. A dead server's address is already free, and the supervisor is kept from restarting
//! it meanwhile.

use std::io;
use std::iter;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

use super::late_clients::cut_off_applications;
use crate::link::{Link, LinkError};
use crate::settings::{Server, Settings};
use crate::supervisor::Supervisor;

/// The server's default `bind` value.
const EVERYWHERE: &str = "* -::*";
/// The timeout for a login, and for disconnecting clients.
const ORDER_PATIENCE: Duration = Duration::from_secs(1);
/// The interval between attempts.
const RETRY: Duration = Duration::from_millis(10);
/// The interval after the server has refused a command.
const REFUSED_RETRY: Duration = Duration::from_secs(1);

/// The server's addresses and ports.
#[derive(Debug)]
pub(super) struct Address {
    /// The address by which the Dukes know the server.
    pub(super) announced: SocketAddr,
    /// The ports at which other pods reach the server or the relay.
    pub(super) ports: Vec<Port>,
    /// Where the server listens while the relay has its address.
    loopback: IpAddr,
    /// The address at which the agent can always reach the server.
    server: Server,
    users: PathBuf,
}

/// One of the server's ports.
#[derive(Clone, Copy, Debug)]
pub(super) struct Port {
    /// The address that other pods use.
    pub(super) outer: SocketAddr,
    /// The loopback address, at which the server always listens.
    pub(super) inner: SocketAddr,
    /// Whether the port uses TLS.
    pub(super) is_secured: bool,
}

impl Port {
    /// The master's address that corresponds to this port. The Dukes report a master by its plaintext port.
    pub(super) const fn to(self, master: SocketAddr) -> SocketAddr {
        if self.is_secured {
            SocketAddr::new(master.ip(), self.outer.port())
        } else {
            master
        }
    }
}

/// Why the agent may listen at the server's address.
#[derive(Debug)]
pub(super) enum Claim {
    /// The server is dead.
    Dead,
    /// The server released its address on this connection.
    Living(Link),
}

impl Address {
    /// Returns `None` if the server's ports are unknown.
    pub(super) fn new(settings: &Settings) -> Option<Self> {
        let announced = settings.announced();
        if matches!(settings.server, Server::Socket(_)) && settings.tls_port.is_none() {
            return None;
        }
        let loopback = settings.loopback();
        let port = |number: u16, is_secured| Port {
            outer: SocketAddr::new(announced.ip(), number),
            inner: SocketAddr::new(loopback, number),
            is_secured,
        };
        let secured = settings.tls_port.map(|number| port(number, true));
        Some(Self {
            announced,
            ports: iter::once(port(announced.port(), false))
                .chain(secured)
                .collect(),
            loopback,
            server: settings.server.clone(),
            users: settings.users.clone(),
        })
    }

    /// Frees the address, whether the server is running or not.
    pub(super) async fn claim(&self, supervisor: &Supervisor) -> Result<Claim, LinkError> {
        if !supervisor.has_server() {
            return Ok(Claim::Dead);
        }
        let loopback = self.loopback.to_string();
        self.listen_on(&loopback, None).await.map(Claim::Living)
    }

    /// Makes a running server listen on loopback only.
    pub(super) async fn vacate(&self, link: &mut Link) -> Result<(), LinkError> {
        listen(link, &self.loopback.to_string()).await
    }

    /// Logs in within `patience`, so that the address can be [returned](Self::give_back) at once. No process listens there between
    /// the relay's end and that command.
    pub(super) async fn prepare_return(&self, patience: Duration) -> Option<Link> {
        let entered = timeout(patience, Link::enter(&self.server, &self.users));
        entered.await.ok()?.ok()
    }

    /// Makes the server listen on all addresses again. A dead server does so when it is restarted.
    ///
    /// It retries forever, even if the login is refused, because nothing else would restore the address.
    pub(super) async fn give_back(&self, mut link: Option<Link>) {
        loop {
            let pause = match self.listen_on(EVERYWHERE, link.take()).await {
                Ok(_) => return,
                Err(LinkError::Io(error)) if is_absence(&error) => return,
                Err(LinkError::Closed | LinkError::Io(_)) => RETRY,
                Err(error) => {
                    warn!(%error, "cannot restore the server's bind address; retrying");
                    REFUSED_RETRY
                }
            };
            sleep(pause).await;
        }
    }

    /// Once the command is sent, its reply is awaited without a timeout, because this connection may be the only one left for a
    /// retry.
    async fn listen_on(&self, addresses: &str, link: Option<Link>) -> Result<Link, LinkError> {
        let mut link = match link {
            Some(link) => link,
            None => timeout(ORDER_PATIENCE, Link::enter(&self.server, &self.users))
                .await
                .map_err(io::Error::from)??,
        };
        listen(&mut link, addresses).await?;
        Ok(link)
    }
}

/// Makes a server listen at these addresses, or at all addresses if that fails.
///
/// If the server forks at that moment, for example for a snapshot, the child holds the port and the server ends up listening
/// nowhere. Only this connection can then repair it.
async fn listen(link: &mut Link, addresses: &str) -> Result<(), LinkError> {
    loop {
        let told = link.order(&["CONFIG", "SET", "bind", addresses]).await;
        if !matches!(told, Err(LinkError::Refused(_))) {
            return told.map(drop);
        }
        let back = link.order(&["CONFIG", "SET", "bind", EVERYWHERE]).await;
        if !matches!(back, Err(LinkError::Refused(_))) {
            return told.map(drop);
        }
        sleep(RETRY).await;
    }
}

/// Whether no server is there. The Unix socket of a server that never ran does not exist.
fn is_absence(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound
    )
}

impl Claim {
    /// Disconnects the server's applications, so that they reconnect to the relay. The group's own programs stay connected.
    ///
    /// A client that is not disconnected gets `READONLY` from the server.
    pub(super) async fn send_clients_away(self) {
        let Self::Living(mut link) = self else {
            return;
        };
        match timeout(ORDER_PATIENCE, cut_off_applications(&mut link)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => debug!(%error, "cannot disconnect clients"),
            Err(_) => debug!("disconnecting clients timed out"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use crate::stage::{DEMOTED, Server as Stage};

    fn address(server: &Stage) -> Address {
        Address {
            announced: "10.0.0.7:6379".parse().unwrap(),
            ports: Vec::new(),
            loopback: Ipv4Addr::LOCALHOST.into(),
            server: server.address(),
            users: server.users.clone(),
        }
    }

    /// A fork of much data takes seconds, and its child has the port.
    #[tokio::test(start_paused = true)]
    async fn a_server_that_fails_late_to_take_its_new_address_gets_its_old_one_again() {
        let server = Stage::start(DEMOTED);
        let address = address(&server);
        let link = address.prepare_return(ORDER_PATIENCE).await;
        server.refuse_to_listen(1);
        server.hold(true);
        let fork = async {
            sleep(ORDER_PATIENCE * 3).await;
            server.hold(false);
        };
        let (told, ()) = tokio::join!(address.listen_on("127.0.0.1", link), fork);
        assert!(matches!(told, Err(LinkError::Refused(_))), "{told:?}");
        assert_eq!(server.listens_on(), EVERYWHERE);
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_that_cannot_take_its_new_address_gets_its_old_one_again() {
        let server = Stage::start(DEMOTED);
        server.refuse_to_listen(3);
        let address = address(&server);
        let refused = address.listen_on("127.0.0.1", None).await.unwrap_err();
        assert!(matches!(refused, LinkError::Refused(_)), "{refused}");
        assert_eq!(server.listens_on(), EVERYWHERE);
        address.listen_on("127.0.0.1", None).await.unwrap();
        assert_eq!(server.listens_on(), "127.0.0.1");
    }
}
