//! The addresses in a pod's configuration, and the Services that they name. Pure.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Service;

use super::{material::Text, route};

/// The words of a configuration that could be hosts, with their ports. Some are passwords, so there is no `Debug`.
pub(super) struct Addresses(pub(super) BTreeSet<(String, Option<u16>)>);

impl Addresses {
    pub(super) fn of(texts: &[Text]) -> Self {
        let is_gap = |it: char| !it.is_ascii_alphanumeric() && !"-._:".contains(it);
        let words = texts.iter().flat_map(|it| it.content.split(is_gap));
        let addresses = words.filter_map(|word| match word.rsplit_once(':') {
            Some((host, port)) => Some((host.to_owned(), Some(port.parse().ok()?))),
            None => Some((word.to_owned(), None)),
        });
        Self(addresses.collect())
    }

    pub(super) fn with_port(&self) -> impl Iterator<Item = &str> {
        let all = self.0.iter().filter(|it| it.1.is_some());
        all.map(|it| it.0.as_str())
    }
}

/// Whether a host is a Service, or a name below it.
pub(super) fn names(host: &str, service: &Service) -> bool {
    let ip = service
        .spec
        .as_ref()
        .and_then(|it| it.cluster_ip.as_deref());
    (ip == Some(host) && !route::is_headless(service))
        || is_name(host, service)
        || hostname(host, service).is_some()
}

fn is_name(host: &str, service: &Service) -> bool {
    let mut labels = host.split('.');
    labels.next() == service.metadata.name.as_deref()
        && labels
            .next()
            .is_none_or(|it| Some(it) == service.metadata.namespace.as_deref())
}

pub(super) fn hostname<'a>(host: &'a str, service: &Service) -> Option<&'a str> {
    let (first, rest) = host.split_once('.')?;
    is_name(rest, service).then_some(first)
}
