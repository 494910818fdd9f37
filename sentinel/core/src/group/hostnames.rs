//! The DNS names that clients receive in place of IP addresses.
//!
//! A Duke only stores them and puts them into replies and events. It never resolves them.

use std::{collections::BTreeMap, fmt, net::SocketAddr};

/// The option of `SENTINEL SET`, and the field of `DUKE STATUS`, whose value is a [`Hostnames`].
pub const HOSTNAMES: &str = "hostnames";
const NONE: &str = "none";
const DUKES: &str = "dukes";
/// The longest DNS name, in bytes.
const NAME_BYTES_MAX: usize = 253;
const NODES_MAX: usize = 256;

/// The DNS names of a group. The text form is `dukes=NAME,IP:PORT=NAME,…`, or `none`.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct Hostnames {
    dukes: Option<String>,
    nodes: BTreeMap<SocketAddr, String>,
}

impl Hostnames {
    /// `dukes` is a single name that resolves to any of the Dukes.
    #[must_use]
    pub const fn new(dukes: Option<String>, nodes: BTreeMap<SocketAddr, String>) -> Self {
        Self { dukes, nodes }
    }

    /// `None` if the text is invalid.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let mut names = Self::default();
        if text == NONE {
            return Some(names);
        }
        for entry in text.split(',') {
            let (key, name) = entry.split_once('=').filter(|(_, name)| is_name(name))?;
            if key == DUKES {
                names.dukes = Some(name.to_owned());
            } else {
                names.nodes.insert(key.parse().ok()?, name.to_owned());
            }
        }
        (names.nodes.len() <= NODES_MAX).then_some(names)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.dukes.is_none() && self.nodes.is_empty()
    }

    pub(crate) fn of_dukes(&self) -> Option<&str> {
        self.dukes.as_deref()
    }

    pub(crate) fn of_node(&self, node: SocketAddr) -> Option<&str> {
        self.nodes.get(&node).map(String::as_str)
    }
}

impl fmt::Display for Hostnames {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_empty() {
            return formatter.write_str(NONE);
        }
        let dukes = self.dukes.iter().map(|name| format!("{DUKES}={name}"));
        let nodes = self.nodes.iter();
        let nodes = nodes.map(|(node, name)| format!("{node}={name}"));
        formatter.write_str(&dukes.chain(nodes).collect::<Vec<_>>().join(","))
    }
}

/// Whether the text has the length and the characters of a DNS name.
pub(crate) fn is_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-".contains(&byte);
    (1..=NAME_BYTES_MAX).contains(&text.len()) && text.bytes().all(is_allowed)
}
