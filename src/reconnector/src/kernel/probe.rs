//! Checks whether a pod's node still answers TCP connection attempts. The probe sends no data.

use std::{io, net::SocketAddr};

use rustix::io::Errno;
use socket2::{Domain, Socket, Type};

/// Concurrent connection attempts to one pod. They are closed when the probe is dropped.
#[derive(Debug)]
pub(crate) struct Probe {
    /// The port that the client is connected to.
    port: u16,
    /// Each attempt, with the port that it goes to.
    pending: Vec<(Socket, u16)>,
    /// The pod accepted an attempt, or an attempt at `port` failed for a reason that does not show a lost node.
    may_be_alive: bool,
}

impl Probe {
    pub(crate) fn new(port: u16) -> Self {
        Self {
            port,
            pending: Vec::new(),
            may_be_alive: false,
        }
    }

    /// Starts an attempt from the thread's current network namespace.
    pub(crate) fn attempt(&mut self, server: SocketAddr) -> io::Result<()> {
        let socket = Socket::new(
            Domain::for_address(server),
            Type::STREAM.nonblocking(),
            None,
        )?;
        match socket.connect(&server.into()) {
            Err(error) if Errno::from_io_error(&error) != Some(Errno::INPROGRESS) => {
                self.may_be_alive |= self.is_answer(&error, server.port());
            }
            Ok(()) | Err(_) => self.pending.push((socket, server.port())),
        }
        Ok(())
    }

    pub(crate) fn is_unanswered(&mut self) -> bool {
        let is_answered = self
            .pending
            .iter()
            .any(|(socket, port)| match socket.take_error() {
                Ok(None) => socket.peer_addr().is_ok(),
                Ok(Some(error)) | Err(error) => self.is_answer(&error, *port),
            });
        self.may_be_alive |= is_answered;
        !self.may_be_alive
    }

    /// Whether a failed attempt shows that the node is alive. That counts only on the client's port: the client's own node
    /// may refuse any other, because kube-router rejects what an egress policy denies.
    fn is_answer(&self, error: &io::Error, port: u16) -> bool {
        port == self.port && !is_unreachable(error)
    }
}

/// Whether this is the error that a router reports when it has lost its route to the node.
fn is_unreachable(error: &io::Error) -> bool {
    use io::ErrorKind::{HostUnreachable, NetworkUnreachable};
    matches!(error.kind(), HostUnreachable | NetworkUnreachable)
}

#[cfg(test)]
mod tests {
    use std::{net::TcpStream, thread::sleep, time::Duration};

    use super::*;

    fn bound() -> (Socket, SocketAddr) {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
        socket.bind(&any.into()).unwrap();
        let address = socket.local_addr().unwrap().as_socket().unwrap();
        (socket, address)
    }

    /// Whether an attempt at `server` gets an answer within so many checks, for a client that is connected to `port`.
    fn is_answered(server: SocketAddr, port: u16, checks: usize) -> bool {
        let mut probe = Probe::new(port);
        probe.attempt(server).unwrap();
        (0..checks).any(|_| {
            sleep(Duration::from_millis(10));
            !probe.is_unanswered()
        })
    }

    #[test]
    fn a_server_that_refuses_or_never_accepts_has_answered() {
        let (socket, address) = bound();
        assert!(is_answered(address, address.port(), 1000));
        socket.listen(8).unwrap();
        assert!(is_answered(address, address.port(), 1000));
    }

    #[test]
    fn another_port_than_the_clients_answers_only_by_accepting() {
        let (socket, metrics) = bound();
        assert!(!is_answered(metrics, 6379, 5));
        socket.listen(8).unwrap();
        assert!(is_answered(metrics, 6379, 1000));
    }

    #[test]
    fn a_dropped_attempt_is_unanswered() {
        let (socket, address) = bound();
        socket.listen(0).unwrap();
        // The kernel drops attempts while the queue is full.
        let _queued = TcpStream::connect(address).unwrap();
        sleep(Duration::from_millis(50));
        assert!(!is_answered(address, address.port(), 5));
    }
}
