//! Parses a server's `CLIENT LIST`. Pure.

use std::net::{IpAddr, SocketAddr};

use k8s_openapi::api::core::v1::Pod;

/// A line of `CLIENT LIST`.
#[derive(Clone, Debug)]
pub(super) struct Session {
    pub(super) id: u64,
    pub(super) ip: IpAddr,
    /// The server's end. Redis reports it from 6.2.
    pub(super) local: Option<SocketAddr>,
    /// Whether it is a replica, a master or a Sentinel.
    pub(super) is_peer: bool,
    /// Whether it is less than a second old, as a health check is.
    pub(super) is_new: bool,
}

impl Session {
    /// `None` for a Unix socket.
    pub(super) fn parse(line: &str) -> Option<Self> {
        let field = |name: &str| {
            let mut pairs = line.split(' ').filter_map(|it| it.split_once('='));
            pairs.find(|it| it.0 == name).map_or("", |it| it.1)
        };
        let address = |name| {
            let parsed: SocketAddr = field(name).parse().ok()?;
            Some(SocketAddr::new(parsed.ip().to_canonical(), parsed.port()))
        };
        let flags = field("flags");
        // Older servers flag a monitor as a replica too.
        let replicates = flags.contains(['M', 'S']) && !flags.contains('O');
        Some(Self {
            id: field("id").parse().ok()?,
            ip: address("addr")?.ip(),
            local: address("laddr"),
            is_peer: replicates || field("name").starts_with("sentinel-"),
            is_new: field("age") == "0",
        })
    }
}

pub(super) fn has_ip(pod: &Pod, ip: IpAddr) -> bool {
    let mut ips = pod.status.iter().flat_map(|it| it.pod_ips.iter().flatten());
    ips.any(|it| it.ip.parse() == Ok(ip))
}
