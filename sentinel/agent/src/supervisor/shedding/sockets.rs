//! Finds the TCP connections whose peers take no data, and duplicates the server's descriptors for them, so that the agent can
//! reset them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::net::{IpAddr, SocketAddr};

use rustix::io::Errno;
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use socket2::Socket;

const ESTABLISHED: &str = "01";
const ZERO_WINDOW_TIMER: &str = "04:";

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Connection {
    pub(super) local: SocketAddr,
    pub(super) peer: SocketAddr,
}

impl Connection {
    fn of(socket: &Socket) -> Option<Self> {
        Some(Self {
            local: socket.local_addr().ok()?.as_socket()?,
            peer: socket.peer_addr().ok()?.as_socket()?,
        })
    }
}

/// The bytes in each connection's send queue.
pub(super) type Queues = BTreeMap<Connection, u32>;

/// The connections whose peer has closed its receive window, or does not acknowledge.
pub(super) fn blocked() -> Queues {
    let tables = ["/proc/net/tcp", "/proc/net/tcp6"]
        .into_iter()
        .flat_map(File::open);
    let lines = tables.flat_map(|file| BufReader::new(file).lines().map_while(Result::ok));
    lines.filter_map(|line| parse(&line)).collect()
}

/// The connections that were blocked twice and whose queue has not shrunk, sorted.
pub(super) fn stalled(earlier: &Queues, now: &Queues) -> Vec<Connection> {
    let stalled = now
        .iter()
        .filter(|(connection, bytes)| earlier.get(connection).is_some_and(|it| it <= bytes));
    stalled.map(|(connection, _)| *connection).collect()
}

/// Duplicates the descriptors that process `pid` has for these sorted connections. `None` if the kernel or the seccomp profile
/// refuses that.
pub(super) fn borrow(pid: i32, connections: &[Connection]) -> Option<BTreeMap<Connection, Socket>> {
    let process = pidfd_open(Pid::from_raw(pid)?, PidfdFlags::empty()).ok()?;
    let entries = fs::read_dir(format!("/proc/{pid}/fd")).ok()?;
    let mut borrowed = BTreeMap::new();
    for number in entries.filter_map(|it| it.ok()?.file_name().to_str()?.parse().ok()) {
        let socket = match pidfd_getfd(&process, number, PidfdGetfdFlags::empty()) {
            Ok(descriptor) => Socket::from(descriptor),
            Err(Errno::BADF) => continue,
            Err(_) => return None,
        };
        if let Some(connection) =
            Connection::of(&socket).filter(|it| connections.binary_search(it).is_ok())
        {
            borrowed.insert(connection, socket);
        }
    }
    Some(borrowed)
}

fn parse(line: &str) -> Option<(Connection, u32)> {
    let mut fields = line.split_ascii_whitespace().skip(1);
    let (local, peer) = (fields.next()?, fields.next()?);
    fields.next().filter(|state| *state == ESTABLISHED)?;
    let queued = hexadecimal(fields.next()?.split_once(':')?.0).filter(|it| *it > 0)?;
    let (timer, timeouts) = (fields.next()?, hexadecimal(fields.next()?)?);
    let connection = Connection {
        local: address(local)?,
        peer: address(peer)?,
    };
    (timer.starts_with(ZERO_WINDOW_TIMER) || timeouts > 0).then_some((connection, queued))
}

/// The kernel prints an IP address as 32-bit words in the host's byte order.
fn address(text: &str) -> Option<SocketAddr> {
    let (host, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..host.len()).step_by(8) {
        bytes.extend(hexadecimal(host.get(start..start + 8)?)?.to_ne_bytes());
    }
    let ip = match <[u8; 4]>::try_from(bytes) {
        Ok(v4) => IpAddr::from(v4),
        Err(bytes) => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
    };
    Some(SocketAddr::new(ip, hexadecimal(port)?.try_into().ok()?))
}

fn hexadecimal(text: &str) -> Option<u32> {
    u32::from_str_radix(text, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_peer_that_takes_nothing_in_two_samples_is_stalled() {
        let queues = |rest: &str| -> Queues {
            parse(&format!(" 7: 0100007F:18EB 0200007F:C000 {rest}"))
                .into_iter()
                .collect()
        };
        let closed_window = "01 00010000:00000000 04:00000014 00000000";
        let sending = "01 00010000:00000000 01:00000014 00000000";
        for (earlier, now, expected) in [
            (closed_window, closed_window, 1),
            (
                closed_window,
                "01 00020000:00000000 01:00000014 00000002",
                1,
            ),
            (
                closed_window,
                "01 0000F000:00000000 04:00000014 00000000",
                0,
            ),
            (
                closed_window,
                "04 00010001:00000000 04:00000014 00000000",
                0,
            ),
            (closed_window, sending, 0),
            (sending, closed_window, 0),
            (closed_window, "01", 0),
        ] {
            assert_eq!(
                stalled(&queues(earlier), &queues(now)).len(),
                expected,
                "{earlier}, then {now}"
            );
        }
    }

    #[test]
    fn addresses_of_both_families_are_read() {
        assert_eq!(address("0700000A:18EB"), "10.0.0.7:6379".parse().ok());
        assert_eq!(
            address("000000FD000000000000000002000000:0005"),
            "[fd00::2]:5".parse().ok()
        );
        assert_eq!(address("07000:18EB"), None);
    }
}
