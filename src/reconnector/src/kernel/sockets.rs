//! Lists and aborts the TCP connections of the thread's current network namespace, as `ss` does.

use std::{io, net::SocketAddr, time::Duration};

use netlink_packet_core::{NLM_F_ACK, NLM_F_DUMP};
use netlink_packet_sock_diag::{
    SockDiagDestroy, SockDiagMessage,
    constants::{AF_INET, AF_INET6, IPPROTO_TCP, TCP_ESTABLISHED},
    inet::{ExtensionFlags, InetRequest, InetResponse, SocketId, StateFlags, nlas::Nla},
};
use netlink_sys::protocols::NETLINK_SOCK_DIAG;

use super::netlink;

/// Offsets in `struct tcp_info`. The library decodes only the whole structure, whose length depends on the kernel.
const LAST_DATA_RECEIVED_MS: usize = 52;
const LAST_ACK_RECEIVED_MS: usize = 56;
const ROUND_TRIP_US: usize = 68;

/// An established connection, or an attempt to connect.
#[derive(Debug)]
pub(crate) struct Connection {
    /// The client's address. IPv4-mapped IPv6 addresses, which a JVM's sockets use, are converted to IPv4.
    pub(crate) local: SocketAddr,
    /// The address that the client dialled, which may be a Service's.
    pub(crate) peer: SocketAddr,
    /// The time since the peer's last packet. `None` for a connection attempt.
    pub(crate) silence: Option<Duration>,
    pub(crate) round_trip: Duration,
    id: SocketId,
}

pub(crate) fn list() -> io::Result<Vec<Connection>> {
    let mut connections = Vec::new();
    for any in [SocketId::new_v4(), SocketId::new_v6()] {
        netlink::request(NETLINK_SOCK_DIAG, NLM_F_DUMP, select(any), |reply| {
            if let SockDiagMessage::InetResponse(response) = reply {
                connections.extend(Connection::of(*response));
            }
        })?;
    }
    Ok(connections)
}

fn select(socket_id: SocketId) -> SockDiagMessage {
    let is_ipv4 = socket_id.source_address.is_ipv4();
    SockDiagMessage::InetRequest(InetRequest {
        family: if is_ipv4 { AF_INET } else { AF_INET6 },
        protocol: IPPROTO_TCP,
        extensions: ExtensionFlags::INFO,
        states: StateFlags::ESTABLISHED | StateFlags::SYN_SENT,
        socket_id,
    })
}

impl Connection {
    fn of(response: InetResponse) -> Option<Self> {
        let field = |offset: usize| {
            response.nlas.iter().find_map(|attribute| {
                let Nla::TcpInfo(info) = attribute else {
                    return None;
                };
                let bytes = info.get(offset..)?.first_chunk()?;
                Some(u64::from(u32::from_ne_bytes(*bytes)))
            })
        };
        let silence = field(LAST_DATA_RECEIVED_MS)?.min(field(LAST_ACK_RECEIVED_MS)?);
        let is_established = response.header.state == TCP_ESTABLISHED;
        let round_trip = Duration::from_micros(field(ROUND_TRIP_US)?);
        let id = response.header.socket_id;
        Some(Self {
            local: SocketAddr::new(id.source_address.to_canonical(), id.source_port),
            peer: SocketAddr::new(id.destination_address.to_canonical(), id.destination_port),
            silence: is_established.then(|| Duration::from_millis(silence)),
            round_trip,
            id,
        })
    }

    /// The kernel's identity of the socket, which no later socket gets.
    pub(crate) fn cookie(&self) -> [u8; 8] {
        self.id.cookie
    }

    /// Makes the client's next or current call fail with `ECONNABORTED`. Returns false if the connection has already ended.
    pub(crate) fn abort(self) -> io::Result<bool> {
        let request = SockDiagDestroy::new(select(self.id));
        match netlink::request(
            NETLINK_SOCK_DIAG,
            NLM_F_ACK,
            request,
            drop::<SockDiagMessage>,
        ) {
            Err(error) if has_ended(&error) => Ok(false),
            outcome => outcome.map(|()| true),
        }
    }

    #[cfg(test)]
    pub(crate) fn between(local: SocketAddr, peer: SocketAddr, silence: Option<Duration>) -> Self {
        Self {
            local,
            peer,
            silence,
            round_trip: Duration::ZERO,
            id: SocketId::new_v4(),
        }
    }
}

fn has_ended(error: &io::Error) -> bool {
    use io::ErrorKind::{NotFound, StaleNetworkFileHandle};
    matches!(error.kind(), NotFound | StaleNetworkFileHandle)
}

#[cfg(test)]
mod tests {
    use std::{
        net::{TcpListener, TcpStream},
        thread::sleep,
    };

    use super::*;

    #[test]
    fn a_connection_is_listed_with_its_addresses_and_its_silence() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap();
        let client = TcpStream::connect(server).unwrap();
        let local = client.local_addr().unwrap();
        sleep(Duration::from_millis(120));
        let mut found = list().unwrap();
        found.retain(|it| (it.local, it.peer) == (local, server));
        let silences: Vec<_> = found.iter().filter_map(|it| it.silence).collect();
        let plausible = Duration::from_millis(100)..Duration::from_mins(10);
        assert!(
            matches!(silences[..], [it] if plausible.contains(&it)),
            "{found:?}"
        );
    }
}
