//! The configuration that servers and Dukes should have.

use std::collections::BTreeMap;

use super::{sizing, tls::DesiredTls};

/// The configuration of servers and Dukes.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct ConfigRequirements {
    /// Directives for running data nodes, those that go back to their defaults because the spec no
    /// longer names them included.
    pub(crate) live: BTreeMap<String, String>,
    /// The data servers' configuration file.
    pub(crate) file: ConfigFile,
    /// Sentinel settings for running Dukes.
    pub(crate) duke_settings: BTreeMap<String, String>,
    /// What the spec asks of the servers' memory; none if the spec cannot be followed.
    pub(crate) sizing: Option<sizing::Request>,
    /// How the group is to be encrypted; none for one that has nothing to do with TLS.
    pub(crate) encryption: Option<DesiredTls>,
}

/// The file as the spec wants it.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ConfigFile {
    /// The text.
    pub text: String,
    /// The names of the custom directives in it that running servers take.
    pub live: String,
}
