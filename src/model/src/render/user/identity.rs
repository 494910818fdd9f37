//! The identities that have a generated password in every group, and their keys in the users Secret.

/// The holder of a generated password.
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
    /// A data pod's agent, at its server and at the Dukes.
    Agent,
    /// Ordinary clients, if the spec requires a password but supplies none. The password is generated for every Pipeline,
    /// so that it stays the same however often the spec changes.
    Client,
}

impl Identity {
    /// All identities.
    pub const ALL: [Self; 7] = [
        Self::Duke,
        Self::Replica,
        Self::Operator,
        Self::Exporter,
        Self::Peer,
        Self::Agent,
        Self::Client,
    ];

    /// The system users that exist on data servers.
    pub const AT_SERVERS: [Self; 5] = [
        Self::Duke,
        Self::Replica,
        Self::Operator,
        Self::Exporter,
        Self::Agent,
    ];

    /// The key of the Secret that holds the password. Except for [`Self::Client`], it is also the user name.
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

    /// Whether the key may hold several passwords, one per line. That is true of the keys that Dukes and agents read.
    pub(super) fn may_have_lines(self) -> bool {
        match self {
            Self::Agent | Self::Duke | Self::Operator | Self::Peer => true,
            Self::Client | Self::Exporter | Self::Replica => false,
        }
    }
}
