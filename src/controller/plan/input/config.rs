//! The configuration that servers and Dukes should have.

use std::collections::BTreeMap;

use super::{sizing, tls::DesiredTls};

/// The configuration of servers and Dukes.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct ConfigRequirements {
    /// The directives for running servers. One that was removed from the spec appears with its
    /// default value.
    pub(crate) live: BTreeMap<String, String>,
    /// The data servers' configuration file.
    pub(crate) file: ConfigFile,
    /// Sentinel settings for running Dukes.
    pub(crate) duke_settings: BTreeMap<String, String>,
    /// The spec's memory settings. `None` if the spec is invalid.
    pub(crate) sizing: Option<sizing::Request>,
    /// The desired TLS state. `None` if neither the spec nor any pod uses TLS.
    pub(crate) encryption: Option<DesiredTls>,
}

/// The configuration file that the spec asks for.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ConfigFile {
    /// The text.
    pub text: String,
    /// The names of its custom directives that can change at run time, separated by spaces.
    pub live: String,
}
