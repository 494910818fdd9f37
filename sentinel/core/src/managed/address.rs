//! The addresses of data servers in the form that clients receive in Sentinel replies and events.
//!
//! Internally, a server is identified by its IP address and plaintext port. Clients may need a DNS name or an external
//! address instead, so these types hold the host as text. Duke never resolves them or connects to them.

use std::{
    fmt,
    net::{IpAddr, SocketAddr},
    str::FromStr,
};

use thiserror::Error;

use crate::group::hostnames::is_name;

/// Where clients of the external port reach a data node. Its text is `host,port,tls-port`, with 0 for a port that is not exposed.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ExternalAddress {
    /// An IP address or a DNS name. Duke neither resolves it nor connects to it.
    pub host: String,
    /// The port for clients without TLS.
    pub port: Option<u16>,
    /// The port for clients with TLS.
    pub tls_port: Option<u16>,
}

/// The text is not an [`ExternalAddress`].
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
#[error("expected <host>,<port>,<tls-port>")]
pub struct ExternalAddressError;

impl FromStr for ExternalAddress {
    type Err = ExternalAddressError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (host, ports) = text.split_once(',').ok_or(ExternalAddressError)?;
        let (port, tls_port) = ports.split_once(',').ok_or(ExternalAddressError)?;
        if !is_name(host) && host.parse::<IpAddr>().is_err() {
            return Err(ExternalAddressError);
        }
        let read = |word: &str| match word.parse::<u16>() {
            Ok(port) => Ok((port != 0).then_some(port)),
            Err(_) => Err(ExternalAddressError),
        };
        Ok(Self {
            host: host.to_owned(),
            port: read(port)?,
            tls_port: read(tls_port)?,
        })
    }
}

impl fmt::Display for ExternalAddress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (port, tls_port) = (self.port.unwrap_or(0), self.tls_port.unwrap_or(0));
        write!(formatter, "{},{port},{tls_port}", self.host)
    }
}

/// A host and port in a reply or an event.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Endpoint {
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl Endpoint {
    /// A placeholder, for formats that require an address when the server has none.
    pub(crate) fn unspecified() -> Self {
        SocketAddr::from(([0, 0, 0, 0], 0)).into()
    }

    /// The address with `name`, if there is one, in place of its IP.
    pub(crate) fn named(name: Option<&str>, address: SocketAddr) -> Self {
        Self {
            host: name.map_or_else(|| address.ip().to_string(), str::to_owned),
            port: address.port(),
        }
    }

    /// `host port`, as in events.
    pub(crate) fn words(&self) -> String {
        format!("{} {}", self.host, self.port)
    }
}

impl From<SocketAddr> for Endpoint {
    fn from(address: SocketAddr) -> Self {
        Self::named(None, address)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') {
            write!(formatter, "[{host}]:{port}")
        } else {
            write!(formatter, "{host}:{port}")
        }
    }
}
