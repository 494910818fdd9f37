//! Checks whether the node's connection tracking table shows which pod is behind a connection to a Service.
//!
//! Without that, the reconnector cannot abort such connections. kube-proxy records each connection there, but a network
//! plugin that translates each packet in eBPF does not. Such a plugin can leave the node's own connections to kube-proxy,
//! so only the sockets of pods are evidence. Socket load balancing gives a socket the server's own address, and so leaves
//! no evidence either way.

use std::{
    collections::BTreeSet,
    env,
    net::{IpAddr, SocketAddr},
};

use anyhow::{Context as _, Result};

use crate::{
    kernel::{
        conntrack::{self, Translations},
        namespace::Namespace,
        sockets,
    },
    sweep::PORTS,
};

pub(crate) const HIDDEN: &str = "the network plugin or a service mesh translates Service addresses without connection tracking, so \
    only connections to pod addresses can be aborted; enable the plugin's socket load balancing, or give the clients timeouts";

/// What the connections of the node's pods show.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Routing {
    /// No pod is known to be connected through a Service.
    Unconfirmed,
    /// The table names the server of a pod's connection to a Service.
    Traced,
    /// Pods are connected to the API server's Service, and the table has none of those connections.
    Hidden,
}

/// The address of the Service `kubernetes`, which the kubelet passes to every container.
pub(crate) fn api_service() -> Option<SocketAddr> {
    let host = env::var("KUBERNETES_SERVICE_HOST").ok()?.parse().ok()?;
    let port = env::var("KUBERNETES_SERVICE_PORT").ok()?.parse().ok()?;
    Some(SocketAddr::new(host, port))
}

/// Examines the connections in the pods' `namespaces`. `members` are the addresses of the data pods and Dukes.
pub(crate) fn check(
    namespaces: &[Namespace],
    api: Option<SocketAddr>,
    members: &BTreeSet<IpAddr>,
) -> Result<Routing> {
    let may_be_service = |peer: SocketAddr| {
        let is_server = peer.ip().is_loopback() || members.contains(&peer.ip());
        Some(peer) == api || (PORTS.contains(&peer.port()) && !is_server)
    };
    let mut connections = Vec::new();
    for namespace in namespaces {
        let listed = namespace.run(sockets::list).context("listing sockets")?;
        let established = listed.iter().filter(|it| it.silence.is_some());
        let relevant = established.filter(|it| may_be_service(it.peer));
        connections.extend(relevant.map(|it| (it.local, it.peer)));
    }
    if connections.is_empty() {
        return Ok(Routing::Unconfirmed);
    }
    let table = conntrack::select(|dialled, _| may_be_service(dialled))
        .context("reading the connection tracking table")?;
    Ok(judge(&connections, &table, api, members))
}

/// Classifies the routing. `connections` has the local and the dialled address of each socket.
fn judge(
    connections: &[(SocketAddr, SocketAddr)],
    table: &Translations,
    api: Option<SocketAddr>,
    members: &BTreeSet<IpAddr>,
) -> Routing {
    // Other translations, such as that of a host port, can be tracked although those of Services are not.
    let is_traced = connections.iter().any(|ends| {
        let server = table.get(ends).filter(|server| **server != ends.1);
        server.is_some_and(|server| Some(ends.1) == api || members.contains(&server.ip()))
    });
    let to_api = || connections.iter().filter(|ends| Some(ends.1) == api);
    if is_traced {
        Routing::Traced
    } else if to_api().next().is_some() && !to_api().any(|ends| table.contains_key(ends)) {
        Routing::Hidden
    } else {
        Routing::Unconfirmed
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Routing::{Hidden, Traced, Unconfirmed},
        *,
    };

    const POD: &str = "10.0.1.1:40000";
    const NODE: &str = "192.168.0.2:40000";
    const API: &str = "10.96.0.1:443";
    const API_SERVER: &str = "192.168.0.1:6443";
    const SERVICE: &str = "10.96.0.9:6379";
    const MASTER: &str = "10.0.0.7:6379";
    const OTHER: &str = "10.0.0.9:6379";

    #[test]
    fn only_an_entry_for_a_pods_own_socket_is_evidence() {
        let address = |text: &str| text.parse::<SocketAddr>().unwrap();
        let members = BTreeSet::from([address(MASTER).ip()]);
        for (case, dialled, entry, expected) in [
            ("kube-proxy", API, (POD, API, API_SERVER), Traced),
            ("a group", SERVICE, (POD, SERVICE, MASTER), Traced),
            ("Cilium", API, (NODE, API, API_SERVER), Hidden),
            (
                "no API client",
                SERVICE,
                (NODE, API, API_SERVER),
                Unconfirmed,
            ),
            (
                "a host client",
                SERVICE,
                (NODE, SERVICE, MASTER),
                Unconfirmed,
            ),
            (
                "another server",
                SERVICE,
                (POD, SERVICE, OTHER),
                Unconfirmed,
            ),
            ("no translation", API, (POD, API, API), Unconfirmed),
        ] {
            let (client, service, server) = entry;
            let table =
                Translations::from([((address(client), address(service)), address(server))]);
            let connections = [(address(POD), address(dialled))];
            let routing = judge(&connections, &table, Some(address(API)), &members);
            assert_eq!(routing, expected, "{case}");
        }
    }

    #[test]
    fn a_node_without_pods_is_unconfirmed() {
        let routing = check(&[], API.parse().ok(), &BTreeSet::new());
        assert_eq!(routing.unwrap(), Unconfirmed);
    }
}
