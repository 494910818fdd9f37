//! What one Duke says of the master and of the group: how it is asked for that, and how its answer is read.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use duke_resp::Frame;

/// The name under which the Dukes know the group, as Sentinel clients ask for it.
pub(crate) const GROUP: &str = "mymaster";

/// Whom a Duke names, which other Dukes it knows, and what it knows of the group.
pub(super) const QUESTION: [&[&str]; 1] = [&["DUKE", "GROUP"]];
/// The same, and how many replicas have to confirm a write.
pub(super) const QUESTION_OF_GATE: [&[&str]; 1] = [&["DUKE", "GROUP", "CONFIRMATIONS"]];
/// The same for a Duke that does not know that question. Data pods and Dukes are replaced independently, so an agent may be
/// newer than its Dukes for any time.
pub(super) const FORMER_QUESTIONS: [&[&str]; 3] = [
    &["SENTINEL", "GET-MASTER-ADDR-BY-NAME", GROUP],
    &["SENTINEL", "SENTINELS", GROUP],
    &["SENTINEL", "MASTER", GROUP],
];

/// The data nodes that the Dukes could make master instead of the agent's server.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Replicas {
    pub(crate) count: usize,
    /// Where they are.
    pub(crate) hosts: BTreeSet<IpAddr>,
    /// How many of them have to confirm a write at the gate; 0 if the Dukes have no count.
    pub(crate) confirmations: usize,
}

impl Replicas {
    /// So many of these nodes, which are not at `own`.
    fn among(count: usize, nodes: impl Iterator<Item = IpAddr>, own: SocketAddr) -> Self {
        let hosts = nodes.filter(|ip| *ip != own.ip()).collect();
        Self {
            count,
            hosts,
            confirmations: 0,
        }
    }

    /// Those of both.
    pub(super) fn and(mut self, other: Self) -> Self {
        self.count = self.count.max(other.count);
        self.confirmations = self.confirmations.max(other.confirmations);
        self.hosts.extend(other.hosts);
        self
    }
}

/// What a Duke answered, and whether it was asked by TLS.
#[derive(Debug)]
pub(super) struct Replies {
    pub(super) frames: Vec<Frame>,
    pub(super) by_tls: bool,
}

impl Replies {
    /// Whether the Duke does not know the [`QUESTION`].
    pub(super) fn is_refusal(&self) -> bool {
        matches!(self.frames.as_slice(), [Frame::Error(_)])
    }
}

/// What one Duke says.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct Opinion {
    /// Its id, which earlier Dukes do not tell.
    pub(super) speaker: Option<String>,
    pub(super) master: Option<SocketAddr>,
    /// Who has to follow a master without Dukes; nothing where nothing is bounded.
    pub(super) replicas: Option<Replicas>,
    pub(super) others: Vec<SocketAddr>,
}

impl Opinion {
    /// Reads the replies to [`QUESTION`] or to [`FORMER_QUESTIONS`], for the agent of the server at `own`.
    pub(super) fn read(replies: &Replies, own: SocketAddr) -> Option<Self> {
        match replies.frames.as_slice() {
            [group] => Self::read_group(group, own),
            [named, others, master] => {
                let mut named = read_address(named);
                if let Some(named) = named.as_mut().filter(|_| replies.by_tls) {
                    // Who asks by TLS is told the port for TLS; servers are known by the other one.
                    named.set_port(own.port());
                }
                let others = others.as_array().unwrap_or_default();
                Some(Self {
                    speaker: None,
                    master: named,
                    replicas: read_replicas(master, own),
                    others: others.iter().filter_map(read_peer).collect(),
                })
            }
            _ => None,
        }
    }

    fn read_group(reply: &Frame, own: SocketAddr) -> Option<Self> {
        let [master, others, nodes, durability, speaker, more @ ..] = reply.as_array()? else {
            return None;
        };
        let nodes = read_addresses(nodes)?;
        let (count, hosts) = (
            nodes.len().saturating_sub(1),
            nodes.iter().map(SocketAddr::ip),
        );
        let replicas = Replicas {
            confirmations: more.first().map_or(Some(0), |it| text(it)?.parse().ok())?,
            ..Replicas::among(count, hosts, own)
        };
        Some(Self {
            speaker: Some(text(speaker)?.to_owned()),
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

/// An address and a port, as `SENTINEL GET-MASTER-ADDR-BY-NAME` tells them.
fn read_address(reply: &Frame) -> Option<SocketAddr> {
    let [ip, port] = reply.as_array()? else {
        return None;
    };
    address(text(ip)?, text(port)?)
}

/// Who has to stand by a master at `own`, by the reply to `SENTINEL MASTER`; nothing where nothing is bounded.
fn read_replicas(master: &Frame, own: SocketAddr) -> Option<Replicas> {
    let is_bounded = value(master, "durability") == Some("bounded");
    let count = value(master, "num-slaves")
        .filter(|_| is_bounded)?
        .parse()
        .ok()?;
    let nodes = value(master, "data-nodes").unwrap_or_default().split(',');
    Some(Replicas::among(
        count,
        nodes.filter_map(|ip| ip.parse().ok()),
        own,
    ))
}

/// Where a Duke in the reply to `SENTINEL SENTINELS` answers.
fn read_peer(fields: &Frame) -> Option<SocketAddr> {
    address(value(fields, "ip")?, value(fields, "port")?)
}

/// The value of a field: names and values take turns.
fn value<'a>(fields: &'a Frame, name: &str) -> Option<&'a str> {
    let mut pairs = fields.as_array()?.chunks_exact(2);
    text(
        pairs
            .find(|pair| pair.first().and_then(text) == Some(name))?
            .last()?,
    )
}

fn address(ip: &str, port: &str) -> Option<SocketAddr> {
    Some(SocketAddr::new(ip.parse().ok()?, port.parse().ok()?))
}

fn text(frame: &Frame) -> Option<&str> {
    str::from_utf8(frame.as_text()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODES: &str = "[fd00::1]:6379 [fd00::2]:6379";

    fn texts(texts: &[&'static str]) -> Frame {
        Frame::Array(texts.iter().copied().map(Frame::bulk).collect())
    }

    fn read(frames: Vec<Frame>) -> Option<Opinion> {
        let own = "[fd00::1]:6379".parse().unwrap();
        Opinion::read(
            &Replies {
                frames,
                by_tls: true,
            },
            own,
        )
    }

    #[test]
    fn both_ways_of_asking_come_to_the_same() {
        let expected = |speaker: Option<&str>| {
            Some(Opinion {
                speaker: speaker.map(str::to_owned),
                master: "[fd00::2]:6379".parse().ok(),
                replicas: Some(Replicas {
                    count: 1,
                    hosts: ["fd00::2".parse().unwrap()].into(),
                    confirmations: 0,
                }),
                others: vec!["[fd00::7]:26379".parse().unwrap()],
            })
        };
        let group = texts(&["[fd00::2]:6379", "[fd00::7]:26379", NODES, "bounded", "d1"]);
        assert_eq!(read(vec![group]), expected(Some("d1")));
        let former = vec![
            texts(&["fd00::2", "6380"]),
            Frame::Array(vec![texts(&[
                "name", "ip", "ip", "fd00::7", "port", "26379",
            ])]),
            texts(&[
                "num-slaves",
                "1",
                "durability",
                "bounded",
                "data-nodes",
                "fd00::1,fd00::2",
            ]),
        ];
        assert_eq!(read(former), expected(None));
    }

    #[test]
    fn a_duke_may_name_nobody_but_no_half_address() {
        let opinion = read(vec![texts(&["", "", NODES, "async", "d1"])]).unwrap();
        assert_eq!((opinion.master, opinion.replicas), (None, None));
        assert_eq!(
            read(vec![texts(&["", "fd00::7", NODES, "async", "d1"])]),
            None
        );
    }
}
