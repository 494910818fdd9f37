//! Which external Services a Pipeline has, and their names.

#![expect(missing_docs, reason = "the remaining names explain themselves")]

use std::net::IpAddr;

use super::{
    names::Names,
    spec::external::{Expose, ExternalSpec},
    status::ExternalEndpoint,
};

/// The port on which Dukes return external addresses.
pub(crate) const DUKE_EXTERNAL_PORT: u16 = 26383;

/// A valid `spec.networking.external`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct External {
    pub spec: ExternalSpec,
    /// Whether the data servers' plaintext port is exposed.
    pub has_plaintext: bool,
    /// Whether their TLS port is exposed.
    pub has_tls: bool,
    /// The addresses that the Services have been assigned so far.
    pub endpoints: Vec<ExternalEndpoint>,
}

impl External {
    /// One target per Service, for a group with this many data pods.
    pub fn targets(&self, pods: u16) -> impl Iterator<Item = Target> {
        let shared = [
            (Expose::Master, Target::Master),
            (Expose::Replicas, Target::Replicas),
            (Expose::Sentinel, Target::Sentinel),
        ];
        let pods = (0..pods).map(|ordinal| (Expose::Sentinel, Target::Pod(ordinal)));
        let all = shared.into_iter().chain(pods);
        all.filter_map(|(way, target)| self.spec.exposes(way).then_some(target))
    }

    /// Like [`Self::targets`], but a shard exposes each data pod instead. Its parent has the seed Service.
    #[must_use]
    pub fn targets_of(&self, is_shard: bool, pods: u16) -> Vec<Target> {
        if is_shard {
            (0..pods).map(Target::Pod).collect()
        } else {
            self.targets(pods).collect()
        }
    }

    #[must_use]
    pub fn endpoint(&self, target: Target) -> Option<&ExternalEndpoint> {
        self.endpoints
            .iter()
            .find(|it| it.target == target.as_str())
    }
}

/// The pods to which an external Service routes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Target {
    Master,
    Replicas,
    Sentinel,
    /// The data pod with this ordinal.
    Pod(u16),
}

impl Target {
    /// The value in the status and in the Service's label.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Master => "Master",
            Self::Replicas => "Replicas",
            Self::Sentinel => "Sentinel",
            Self::Pod(_) => "Pod",
        }
    }

    /// The Service's name. The target comes first, so that names of two Pipelines cannot collide.
    #[must_use]
    pub fn service(self, names: &Names) -> String {
        let name = names.pipeline();
        match self {
            Self::Master => format!("external-master-{name}"),
            Self::Replicas => format!("external-replicas-{name}"),
            Self::Sentinel => format!("external-sentinel-{name}"),
            Self::Pod(ordinal) => format!("external-pod-{name}-{ordinal}"),
        }
    }
}

/// Whether this is an IP address or a DNS name that a certificate can contain.
pub(crate) fn is_host(host: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.trim_matches('-') == label
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    let last = host.rsplit('.').next().unwrap_or(host);
    let is_name = host.len() <= 253
        && host.split('.').all(is_label)
        && !last.chars().all(|c| c.is_ascii_digit());
    is_name || host.parse::<IpAddr>().is_ok()
}
