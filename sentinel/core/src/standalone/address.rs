//! The address of a server or sentinel: the host as it was configured or announced, and the IP address to which it
//! currently resolves.
//!
//! Both are kept, because one instance may be known by name in one place and by IP address in another.

pub(super) mod name;

use std::{
    borrow::Cow,
    net::{IpAddr, SocketAddr},
};

/// A host and a port, with the host's IP address if that is known.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Address {
    pub(crate) host: String,
    pub(crate) ip: Option<IpAddr>,
    pub(crate) port: u16,
    /// Computed once, because the configuration file may have thousands of addresses and is written for every vote.
    is_name: bool,
}

/// The maximum length of a hostname.
const HOST_BYTES_MAX: usize = 253;

/// Whether a host reported by a peer is safe to use and store. It must be an IP address or, if `names` are allowed, a
/// valid hostname.
pub(crate) fn is_host(text: &str, names: bool) -> bool {
    let is_name = || {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        !text.is_empty() && text.len() <= HOST_BYTES_MAX && text.bytes().all(allowed)
    };
    crate::sentinel_conf::ip(text).is_some() || (names && is_name())
}

impl Address {
    pub(crate) fn new(host: &str, port: u16, ip: Option<IpAddr>) -> Self {
        let literal = crate::sentinel_conf::ip(host);
        Self {
            host: host.to_owned(),
            ip: ip.or(literal),
            port,
            is_name: literal.is_none(),
        }
    }

    /// The address to connect to. `None` if the host is unresolved or the port is 0.
    pub(crate) fn socket(&self) -> Option<SocketAddr> {
        let ip = self.ip.filter(|_| self.port != 0)?;
        Some(SocketAddr::new(ip, self.port))
    }

    /// Records that `host` resolves to `ip`. Returns whether that changed this address.
    pub(crate) fn resolved(&mut self, host: &str, ip: IpAddr) -> bool {
        self.host == host && self.ip.replace(ip) != Some(ip)
    }

    /// Whether the host is a name that needs resolving.
    pub(crate) fn is_name(&self) -> bool {
        self.is_name
    }

    /// The host as it is announced to clients and peers.
    pub(crate) fn shown(&self, by_name: bool) -> String {
        match self.ip {
            Some(ip) if !by_name => ip.to_string(),
            _ => self.host.clone(),
        }
    }

    /// The host as it is written to the configuration file. An IP address keeps its original spelling.
    pub(crate) fn written(&self, by_name: bool) -> Cow<'_, str> {
        if by_name || !self.is_name() {
            self.host.as_str().into()
        } else {
            self.shown(false).into()
        }
    }

    /// `host:port`, with brackets around an IPv6 address.
    pub(crate) fn joined(&self, by_name: bool) -> String {
        let host = self.shown(by_name);
        if host.contains(':') {
            format!("[{host}]:{}", self.port)
        } else {
            format!("{host}:{}", self.port)
        }
    }

    /// Whether `host` and `port` refer to this address.
    pub(crate) fn is(&self, host: &str, port: u16) -> bool {
        let same_ip = self.ip.is_some() && crate::sentinel_conf::ip(host) == self.ip;
        port == self.port && (same_ip || host.eq_ignore_ascii_case(&self.host))
    }

    /// Whether both addresses have the same port, and the same IP address or hostname.
    pub(crate) fn same(&self, other: &Self) -> bool {
        let known = self.ip.is_some() && self.ip == other.ip;
        let is_namesake = || self.is_name && self.host.eq_ignore_ascii_case(&other.host);
        self.port == other.port && (known || is_namesake())
    }
}
