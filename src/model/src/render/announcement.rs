//! Renders the directives that set the address which a shard's server announces to clients.
//!
//! Running servers get them by `CONFIG SET`. Each pod's configuration file has them too, so that a server keeps its address
//! when it restarts without the operator. The cluster bus, replication and slot migration always use `cluster-announce-ip`.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ConfigMap;

use super::server_config;
use crate::api::{
    discovery::{Announce, DiscoveryStatus},
    external::is_host,
};

/// The directive with a server's own hostname, which it gossips to the others.
pub const HOSTNAME: &str = "cluster-announce-hostname";
/// The directive that selects what a server's replies contain. With `hostname`, they have `?` for a server that has none.
pub const ENDPOINT_TYPE: &str = "cluster-preferred-endpoint-type";
/// The default value of [`ENDPOINT_TYPE`].
pub const BY_IP: &str = "ip";
/// All directives, in the order in which they are set.
pub const DIRECTIVES: [&str; 2] = [HOSTNAME, ENDPOINT_TYPE];

/// The values for one pod's server. Without `announced`, they are the servers' defaults.
#[must_use]
pub fn directives<'a>(
    announced: Option<&'a DiscoveryStatus>,
    pod: &str,
) -> [(&'static str, &'a str); 2] {
    let host = announced.and_then(|it| it.hosts.get(pod));
    let host = host.filter(|it| is_host(it)).map_or("", String::as_str);
    let by_name = announced.is_some_and(|it| it.announce == Announce::Hostname);
    let kind = if by_name { "hostname" } else { BY_IP };
    [(HOSTNAME, host), (ENDPOINT_TYPE, kind)]
}

/// Adds the directives to the pods' own files in the data ConfigMap.
pub(super) fn append(announced: &DiscoveryStatus, files: &mut BTreeMap<String, String>) {
    for pod in announced.hosts.keys() {
        if let Some(file) = files.get_mut(&server_config::key(pod)) {
            let set = directives(Some(announced), pod).into_iter();
            let set = set.filter(|(_, value)| !value.is_empty());
            file.extend(set.map(|(name, value)| format!("{name} {value}\n")));
        }
    }
}

/// The lines of a ConfigMap that set these directives.
pub fn lines(config_map: &ConfigMap) -> impl Iterator<Item = &str> {
    let files = config_map.data.iter().flat_map(BTreeMap::values);
    let lines = files.flat_map(|file| file.lines());
    lines.filter(|line| DIRECTIVES.iter().any(|name| line.starts_with(name)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        api::names::Names,
        render::server_config::{Candidate, Files},
    };

    #[test]
    fn each_pod_starts_with_its_own_hostname_and_its_text() {
        let names = Names::new("shop-s0");
        let files = Files {
            pods: 3,
            candidate: Some(Candidate {
                pod: names.pod(0),
                ..Candidate::default()
            }),
            ..Files::default()
        };
        let mut config_map = ConfigMap::default();
        files.write(&names, &mut config_map);
        let hosts = [(0, "a.n.svc"), (1, "b\nport 1"), (3, "d.n.svc")];
        let announced = DiscoveryStatus {
            announce: Announce::Hostname,
            hosts: hosts
                .map(|(it, host)| (names.pod(it), host.to_owned()))
                .into(),
            duke_host: None,
        };
        append(&announced, config_map.data.as_mut().unwrap());
        let preference = "cluster-preferred-endpoint-type hostname";
        let expected = ["cluster-announce-hostname a.n.svc", preference, preference];
        assert!(lines(&config_map).eq(expected));
        assert_eq!(Files::read(&names, &config_map), Some(files));
    }
}
