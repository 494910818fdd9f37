//! The query for one Duke's view of the master and the group, and the parser for its reply.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use duke_resp::Frame;

/// The name under which the Dukes know the group, as Sentinel clients ask for it.
pub(crate) const GROUP: &str = "mymaster";

/// Asks a Duke for the master, the other Dukes, the data nodes, the durability, its own ID and the gate's confirmation count.
pub(super) const QUESTION: &[&str] = &["DUKE", "GROUP", "CONFIRMATIONS"];

/// The data servers that the Dukes could promote in place of the agent's server.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Replicas {
    pub(crate) count: usize,
    /// Their IP addresses.
    pub(crate) hosts: BTreeSet<IpAddr>,
    /// How many of them have to confirm a write at the gate; 0 if the Dukes have no count.
    pub(crate) confirmations: usize,
}

impl Replicas {
    /// The union of both sets, with the higher counts.
    pub(super) fn and(mut self, other: Self) -> Self {
        self.count = self.count.max(other.count);
        self.confirmations = self.confirmations.max(other.confirmations);
        self.hosts.extend(other.hosts);
        self
    }
}

/// One Duke's view of the group.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct Opinion {
    /// Its ID.
    pub(super) speaker: String,
    pub(super) master: Option<SocketAddr>,
    /// The replicas that must follow a master that cannot reach the Dukes. `None` if the group does not fence its master.
    pub(super) replicas: Option<Replicas>,
    pub(super) others: Vec<SocketAddr>,
}

impl Opinion {
    /// Reads the reply to [`QUESTION`], for the agent of the server at `own`.
    pub(super) fn read(reply: &Frame, own: SocketAddr) -> Option<Self> {
        let [master, others, nodes, durability, speaker, count, ..] = reply.as_array()? else {
            return None;
        };
        let nodes = read_addresses(nodes)?;
        let hosts = nodes.iter().map(SocketAddr::ip);
        let replicas = Replicas {
            count: nodes.len().saturating_sub(1),
            hosts: hosts.filter(|ip| *ip != own.ip()).collect(),
            confirmations: text(count)?.parse().ok()?,
        };
        Some(Self {
            speaker: text(speaker)?.to_owned(),
            master: read_addresses(master)?.pop(),
            replicas: (text(durability)? == "bounded").then_some(replicas),
            others: read_addresses(others)?,
        })
    }
}

/// Reads `ip:port ip:port …`.
fn read_addresses(list: &Frame) -> Option<Vec<SocketAddr>> {
    let words = text(list)?.split_whitespace();
    words.map(|word| word.parse().ok()).collect()
}

fn text(frame: &Frame) -> Option<&str> {
    str::from_utf8(frame.as_text()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODES: &str = "[fd00::1]:6379 [fd00::2]:6379";

    fn read(texts: [&'static str; 6]) -> Option<Opinion> {
        let reply = Frame::Array(texts.map(Frame::bulk).into());
        Opinion::read(&reply, "[fd00::1]:6379".parse().unwrap())
    }

    #[test]
    fn the_replicas_exclude_the_agents_own_server() {
        let (master, other) = ("[fd00::2]:6379", "[fd00::7]:26379");
        let expected = Opinion {
            speaker: "d1".to_owned(),
            master: master.parse().ok(),
            replicas: Some(Replicas {
                count: 1,
                hosts: ["fd00::2".parse().unwrap()].into(),
                confirmations: 2,
            }),
            others: vec![other.parse().unwrap()],
        };
        let opinion = read([master, other, NODES, "bounded", "d1", "2"]);
        assert_eq!(opinion, Some(expected));
    }

    #[test]
    fn a_duke_may_name_nobody_but_no_half_address() {
        let opinion = read(["", "", NODES, "async", "d1", "0"]).unwrap();
        assert_eq!((opinion.master, opinion.replicas), (None, None));
        assert_eq!(read(["", "fd00::7", NODES, "async", "d1", "0"]), None);
    }
}
