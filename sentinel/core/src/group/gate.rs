//! The settings for synchronous replication, in which each server's agent runs a *gate*: a proxy that holds the reply
//! to a write until enough replicas have confirmed it.
//!
//! Elections do not use them. A Duke only stores them, passes the required number of confirmations on to agents, and
//! announces the gates' ports to clients.

/// The option of `SENTINEL SET`, and the field of `DUKE STATUS`, for how many replicas confirm a write at the gate.
pub const CONFIRMATIONS: &str = "confirmations";
/// The option and field for the ports that clients receive in place of the servers' own: `PORT,TLS-PORT`, or `none`.
pub const CLIENT_PORTS: &str = "client-ports";
const NO_PORTS: &str = "none";

#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Gate {
    pub(crate) confirmations: u32,
    /// The plaintext port and the TLS port.
    pub(crate) client_ports: Option<[u16; 2]>,
}

impl Gate {
    pub(crate) fn has_option(name: &str) -> bool {
        [CONFIRMATIONS, CLIENT_PORTS].contains(&name)
    }

    /// A copy with one option changed. `None` for an unknown option or a bad value.
    pub(crate) fn with(self, option: &str, value: &str) -> Option<Self> {
        let port = |text: &str| text.parse().ok().filter(|port| *port > 0);
        let (confirmations, client_ports) = match (option, value.split_once(',')) {
            (CONFIRMATIONS, _) => (value.parse().ok()?, self.client_ports),
            (CLIENT_PORTS, Some((plain, tls))) => {
                (self.confirmations, Some([port(plain)?, port(tls)?]))
            }
            (CLIENT_PORTS, None) if value == NO_PORTS => (self.confirmations, None),
            _ => return None,
        };
        Some(Self {
            confirmations,
            client_ports,
        })
    }

    /// The options and their values.
    pub(crate) fn words(self) -> [(&'static str, String); 2] {
        let ports = self
            .client_ports
            .map(|[plain, tls]| format!("{plain},{tls}"));
        [
            (CONFIRMATIONS, self.confirmations.to_string()),
            (CLIENT_PORTS, ports.unwrap_or_else(|| NO_PORTS.to_owned())),
        ]
    }

    /// Like [`Self::words`], but empty for the defaults, so that older Dukes can read the state file of a group without
    /// a gate.
    pub(crate) fn words_if_set(self) -> impl Iterator<Item = (&'static str, String)> {
        self.words()
            .into_iter()
            .filter(move |_| self != Self::default())
    }

    /// The higher count, and the ports of either.
    pub(crate) fn or_stricter(self, other: Self) -> Self {
        Self {
            confirmations: self.confirmations.max(other.confirmations),
            client_ports: self.client_ports.or(other.client_ports),
        }
    }
}
