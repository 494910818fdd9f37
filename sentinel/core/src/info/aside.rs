//! Nodes that are set aside: they follow nothing from a certain moment of an election on.
//!
//! Where clients have replicas confirm their writes (`WAIT`), a master that only seems to be dead must not collect another
//! confirmation after somebody was chosen to take its place who lacks that write. So whoever leads has the replicas
//! follow nothing first, and goes by what they hold then.
//!
//! They are told to follow an address at which nobody listens, and which says in which epoch that was: so a Duke that has
//! not heard of the election sees that there is one, and leaves them alone.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Nobody listens there.
const PORT: u16 = 2;
/// What is told of an epoch: its last 24 bits, as many as there are in 127.0.0.0/8.
const TOLD: u64 = (1 << 24) - 1;

/// In which epoch a node was set aside, as far as its address tells.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Mark(u64);

impl Mark {
    pub(crate) fn of(epoch: u64) -> Self {
        Self(epoch & TOLD)
    }

    /// Reads it from whom a server follows.
    pub(crate) fn read(followed: SocketAddr) -> Option<Self> {
        let IpAddr::V4(ip) = followed.ip() else {
            return None;
        };
        let is_mark = ip.is_loopback() && followed.port() == PORT;
        is_mark.then(|| Self::of(u64::from(ip.to_bits())))
    }

    /// Whom a server is told to follow, as `REPLICAOF` says it.
    pub(crate) fn address(self) -> [String; 2] {
        let bits = u32::try_from(self.0).unwrap_or_default();
        let ip = Ipv4Addr::from_bits(Ipv4Addr::new(127, 0, 0, 0).to_bits() | bits);
        [ip.to_string(), PORT.to_string()]
    }

    /// The first epoch after this one that it can stand for; nothing if it is rather one of before.
    pub(crate) fn after(self, epoch: u64) -> Option<u64> {
        let ahead = self.0.wrapping_sub(epoch) & TOLD;
        let is_later = ahead > 0 && ahead <= TOLD / 2;
        is_later.then(|| epoch.saturating_add(ahead))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_sees_the_address_knows_the_epoch() {
        let read = |epoch| {
            let [ip, port] = Mark::of(epoch).address();
            Mark::read(SocketAddr::new(ip.parse().unwrap(), port.parse().unwrap())).unwrap()
        };
        assert_eq!(Mark::of(0x0103_0405).address(), ["127.3.4.5", "2"]);
        let far = 1 << 24;
        for (epoch, known, after) in [
            (5, 4, Some(5)),
            (5, 5, None),
            (5, 6, None),
            (far, far - 1, Some(far)),
            (far + 7, far - 1, Some(far + 7)),
            (far - 1, far + 1, None),
        ] {
            assert_eq!(read(epoch).after(known), after, "{epoch} {known}");
        }
        for other in ["127.0.0.1:1", "10.0.0.1:2", "[::1]:2"] {
            assert_eq!(Mark::read(other.parse().unwrap()), None, "{other}");
        }
    }
}
