//! Whose the server's address is: the server's own, or the agent's for a while.
//!
//! A living server gives it up by listening on loopback alone, where the agent and its other neighbours
//! in the pod find it; who is connected stays. That of a dead one is free, and the supervisor
//! is kept from starting it again.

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

/// Where a server listens that was not told otherwise.
const EVERYWHERE: &str = "* -::*";
/// How long a login may take, or sending clients away.
const ORDER_PATIENCE: Duration = Duration::from_secs(1);
/// From one attempt to the next.
const RETRY: Duration = Duration::from_millis(10);
/// The same, when the server refused.
const REFUSED_RETRY: Duration = Duration::from_secs(1);

/// The server's addresses, and what decides about those that others know.
#[derive(Debug)]
pub(super) struct Address {
    /// By which the Dukes know the server.
    pub(super) announced: SocketAddr,
    /// Where others find the server, or who stands in for it.
    pub(super) ports: Vec<Port>,
    /// Where the server listens while its address is not its own.
    loopback: IpAddr,
    /// How the agent reaches the server in any case.
    server: Server,
    users: PathBuf,
}

/// One of the server's ports.
#[derive(Clone, Copy, Debug)]
pub(super) struct Port {
    /// Where others find it.
    pub(super) outer: SocketAddr,
    /// Where its neighbours in the pod find it in any case.
    pub(super) inner: SocketAddr,
    /// Whether TLS is spoken there.
    pub(super) is_secured: bool,
}

impl Port {
    /// Where a client that comes here finds the master, which the Dukes name by its port without TLS.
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
    /// The server agreed, on this connection.
    Living(Link),
}

impl Address {
    /// Of a server whose ports are known.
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

    /// Takes the address, whether the server lives or not.
    pub(super) async fn claim(&self, supervisor: &Supervisor) -> Result<Claim, LinkError> {
        if !supervisor.has_server() {
            return Ok(Claim::Dead);
        }
        let loopback = self.loopback.to_string();
        self.listen_on(&loopback, None).await.map(Claim::Living)
    }

    /// Has a running server listen on loopback only.
    pub(super) async fn vacate(&self, link: &mut Link) -> Result<(), LinkError> {
        listen(link, &self.loopback.to_string()).await
    }

    /// A connection on which the address can be [given back](Self::give_back) at once, if the server lets the agent in with so much
    /// `patience`. Nobody listens there until that is done.
    pub(super) async fn prepare_return(&self, patience: Duration) -> Option<Link> {
        let entered = timeout(patience, Link::enter(&self.server, &self.users));
        entered.await.ok()?.ok()
    }

    /// Has the server listen everywhere, unless it is dead: then it does so when it is started.
    ///
    /// Never gives up, since nobody else would do it: not even when the server does not let the agent in.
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

    /// Once the order is sent its answer is waited for, however late: the server may have to be told more on this very connection.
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

/// Has a server listen at these addresses, or, if it cannot, where it did before.
///
/// One that is told so in the moment in which it forks, as for a snapshot, finds its port taken by the child, and then listens
/// nowhere: nobody else could connect to tell it again.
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

/// Whether nobody is there: a socket of a server that never ran has no file.
fn is_absence(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound
    )
}

impl Claim {
    /// Cuts off the server's clients, so that they come again and find the agent. The group's own programs stay.
    ///
    /// Who cannot be cut off is told by the server itself that it takes no writes.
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
