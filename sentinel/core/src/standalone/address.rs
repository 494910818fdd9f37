//! Where an instance is: what was said (an address or a host's name) and what it means just now.

pub(super) mod name;

use std::{
    borrow::Cow,
    net::{IpAddr, SocketAddr},
};

/// A host and a port, with the host's address if it is known.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Address {
    pub(crate) host: String,
    pub(crate) ip: Option<IpAddr>,
    pub(crate) port: u16,
    /// Found out once: the file has thousands of addresses, and is written for every vote.
    is_name: bool,
}

/// The longest name a host may have.
const HOST_BYTES_MAX: usize = 253;

/// Whether somebody else's word for a host may be believed and written down: an address, or, where names
/// may stand, a name.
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

    /// Where to connect to; none if that is not known, or the port says that the address is invalid.
    pub(crate) fn socket(&self) -> Option<SocketAddr> {
        let ip = self.ip.filter(|_| self.port != 0)?;
        Some(SocketAddr::new(ip, self.port))
    }

    /// `host` was found to mean `ip`. Returns whether this address changed by that.
    pub(crate) fn resolved(&mut self, host: &str, ip: IpAddr) -> bool {
        self.host == host && self.ip.replace(ip) != Some(ip)
    }

    /// Whether the host is a name that is to be looked up.
    pub(crate) fn is_name(&self) -> bool {
        self.is_name
    }

    /// The host as others are told of it.
    pub(crate) fn shown(&self, by_name: bool) -> String {
        match self.ip {
            Some(ip) if !by_name => ip.to_string(),
            _ => self.host.clone(),
        }
    }

    /// The host as the file has it. An address stays as it was said.
    pub(crate) fn written(&self, by_name: bool) -> Cow<'_, str> {
        if by_name || !self.is_name() {
            self.host.as_str().into()
        } else {
            self.shown(false).into()
        }
    }

    /// `ip:port`, with brackets around what has colons itself.
    pub(crate) fn joined(&self, by_name: bool) -> String {
        let host = self.shown(by_name);
        if host.contains(':') {
            format!("[{host}]:{}", self.port)
        } else {
            format!("{host}:{}", self.port)
        }
    }

    /// Whether somebody who writes `host` and `port` means this.
    pub(crate) fn is(&self, host: &str, port: u16) -> bool {
        let same_ip = self.ip.is_some() && crate::sentinel_conf::ip(host) == self.ip;
        port == self.port && (same_ip || host.eq_ignore_ascii_case(&self.host))
    }

    /// Whether both are the same place.
    pub(crate) fn same(&self, other: &Self) -> bool {
        let known = self.ip.is_some() && self.ip == other.ip;
        let is_namesake = || self.is_name && self.host.eq_ignore_ascii_case(&other.host);
        self.port == other.port && (known || is_namesake())
    }
}
