//! Marks servers that a leader has *set aside*, that is, detached from their master during a failover.
//!
//! Clients may have replicas confirm their writes (`WAIT`). A master that only seems dead must then get no further
//! confirmation once its replacement has been selected, or a confirmed write would be lost. The leader therefore
//! detaches the replicas first, and compares their offsets afterwards.
//!
//! It points them at an unused loopback address that encodes the epoch. A Duke that has not heard of the election sees
//! this address in `INFO`, and leaves them alone.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// A port on which nothing listens.
const PORT: u16 = 2;
/// The mask for the low 24 bits of an epoch, which fit into 127.0.0.0/8.
const TOLD: u64 = (1 << 24) - 1;

/// The epoch in which a server was set aside, truncated to the bits that its master address holds.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Mark(u64);

impl Mark {
    pub(crate) fn of(epoch: u64) -> Self {
        Self(epoch & TOLD)
    }

    /// Decodes the mark from a replica's master address.
    pub(crate) fn read(followed: SocketAddr) -> Option<Self> {
        let IpAddr::V4(ip) = followed.ip() else {
            return None;
        };
        let is_mark = ip.is_loopback() && followed.port() == PORT;
        is_mark.then(|| Self::of(u64::from(ip.to_bits())))
    }

    /// The `REPLICAOF` arguments that set this mark.
    pub(crate) fn address(self) -> [String; 2] {
        let bits = u32::try_from(self.0).unwrap_or_default();
        let ip = Ipv4Addr::from_bits(Ipv4Addr::new(127, 0, 0, 0).to_bits() | bits);
        [ip.to_string(), PORT.to_string()]
    }

    /// The first epoch after `epoch` that this mark can stand for. `None` if it more likely stands for `epoch` or an
    /// earlier one.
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
