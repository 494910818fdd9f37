//! Who has a password in a group, and by which name.

/// Who has a password.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Identity {
    /// The Dukes, at data servers.
    Duke,
    /// A replica, at its master.
    Replica,
    /// The operator, at data servers and Dukes.
    Operator,
    /// The metrics exporter, at its data server.
    Exporter,
    /// A Duke, at other Dukes.
    Peer,
    /// The agent beside a data server, at that server and at Dukes.
    Agent,
    /// Ordinary clients, where the spec asks for a password and names none. It is made for every
    /// Pipeline, so that it stays the same however often the spec changes.
    Client,
}

impl Identity {
    /// All of them.
    pub const ALL: [Self; 7] = [
        Self::Duke,
        Self::Replica,
        Self::Operator,
        Self::Exporter,
        Self::Peer,
        Self::Agent,
        Self::Client,
    ];

    /// Those of the group's own that servers know.
    pub const AT_SERVERS: [Self; 5] = [
        Self::Duke,
        Self::Replica,
        Self::Operator,
        Self::Exporter,
        Self::Agent,
    ];

    /// The key of the Secret that holds the password; also the name of the servers' user, but for
    /// clients'.
    #[must_use]
    pub fn key(self) -> &'static str {
        match self {
            Self::Duke => "duke",
            Self::Replica => "replica",
            Self::Operator => "operator",
            Self::Exporter => "exporter",
            Self::Peer => "peer",
            Self::Agent => "agent",
            Self::Client => "client",
        }
    }

    /// Whether Dukes and agents read the key, who take several passwords, one a line.
    pub(super) fn may_have_lines(self) -> bool {
        match self {
            Self::Agent | Self::Duke | Self::Operator | Self::Peer => true,
            Self::Client | Self::Exporter | Self::Replica => false,
        }
    }
}
