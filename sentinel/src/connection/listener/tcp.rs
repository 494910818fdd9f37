//! Opens the TCP listeners on the configured addresses, or on all IPv4 and IPv6 addresses.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use rustix::io::Errno;
use socket2::{Domain, Protocol, Socket, Type};
use thiserror::Error;
use tokio::net::TcpListener;
use tracing::warn;

/// The listen backlog. The kernel caps it at its own limit.
const BACKLOG: i32 = 1024;

/// A TCP listener could not be opened.
#[derive(Debug, Error)]
#[error("could not create server TCP listening socket {address}")]
pub struct ListenError {
    address: SocketAddr,
    source: io::Error,
}

impl ListenError {
    /// Whether to skip this address, as Redis does: the host lacks its address family, or lacks an `optional` address.
    pub(crate) fn is_passed_over(&self, optional: bool) -> bool {
        let errno = Errno::from_io_error(&self.source);
        matches!(errno, Some(Errno::AFNOSUPPORT | Errno::PROTONOSUPPORT))
            || (optional && errno == Some(Errno::ADDRNOTAVAIL))
    }
}

/// Listens on `port` at each of `addresses`, or at all addresses if the list is empty.
///
/// # Errors
///
/// An address is in use or does not belong to this host. With an empty list, missing IPv6 support is only a warning, because many
/// hosts have none.
pub(crate) fn listen(addresses: &[IpAddr], port: u16) -> Result<Vec<TcpListener>, ListenError> {
    if !addresses.is_empty() {
        return addresses
            .iter()
            .map(|ip| open(SocketAddr::new(*ip, port)))
            .collect();
    }
    let mut listeners = vec![open(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port))?];
    // Port 0 selects any free port, and both address families must use the same one.
    let port = listeners
        .first()
        .and_then(|listener| listener.local_addr().ok());
    let address = SocketAddr::new(
        Ipv6Addr::UNSPECIFIED.into(),
        port.map_or(0, |own| own.port()),
    );
    match open(address) {
        Ok(listener) => listeners.push(listener),
        Err(error) if error.source.kind() == io::ErrorKind::AddrInUse => return Err(error),
        Err(error) => warn!(error = %error.source, "listening on IPv4 only"),
    }
    Ok(listeners)
}

fn open(address: SocketAddr) -> Result<TcpListener, ListenError> {
    let opened = || {
        let domain = Domain::for_address(address);
        let socket = Socket::new(domain, Type::STREAM, Some(Protocol::TCP))?;
        if address.is_ipv6() {
            socket.set_only_v6(true)?;
        }
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        socket.bind(&address.into())?;
        socket.listen(BACKLOG)?;
        TcpListener::from_std(socket.into())
    };
    opened().map_err(|source| ListenError { address, source })
}
