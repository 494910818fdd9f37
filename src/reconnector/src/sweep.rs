//! Finds the connections to suspected pods, and aborts those that are dead.
//!
//! A connection is dead if three attempts to connect to its pod get no answer, and it receives nothing meanwhile. The
//! attempts come from the client's network namespace, so NetworkPolicies treat them as the client's. They go to the pod's
//! metrics port first, because a blocked server accepts no connection, and the kernel drops attempts once its queue is
//! full. Later attempts also use the connection's own port, in case a policy closes the metrics port. A refusal counts as
//! an answer only on the connection's own port.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use pipeline_model::api::{
    AGENT_PORT, DUKE_METRICS_PORT, DUKE_PORT, REDIS_PORT, REDIS_TLS_PORT,
    gate::{GATE_PORT, GATE_TLS_PORT},
};
use tracing::info;

use crate::{
    kernel::{
        conntrack::{self, Translations},
        namespace::Namespace,
        probe::Probe,
        sockets::{self, Connection},
    },
    pods::Targets,
};

/// The ports on which data pods and Dukes serve clients.
pub(crate) const PORTS: [u16; 5] = [
    REDIS_PORT,
    REDIS_TLS_PORT,
    GATE_PORT,
    GATE_TLS_PORT,
    DUKE_PORT,
];
/// A connection that has received something more recently needs no probe.
const SILENCE_MIN: Duration = Duration::from_millis(100);
const ATTEMPTS: u32 = 3;
/// The wait after each attempt is twice the connections' round-trip time, within these bounds.
const WAIT_MIN: Duration = Duration::from_millis(40);
const WAIT_MAX: Duration = Duration::from_millis(500);

/// The silent connections from one network namespace to one port of a suspected pod.
struct Examination<'a> {
    namespace: &'a Namespace,
    server: SocketAddr,
    connections: Vec<Connection>,
    probe: Probe,
}

/// Probes the suspected pods from each namespace, and returns the number of connections that it aborted.
pub(crate) fn sweep(namespaces: &[Namespace], targets: &Targets) -> Result<u64> {
    let translations = conntrack::select(|_, server| is_suspected(server, targets))
        .context("reading the connection tracking table")?;
    let mut examinations = Vec::new();
    for namespace in namespaces {
        let (mut by_server, now) = (BTreeMap::<_, Vec<_>>::new(), Instant::now());
        for connection in namespace.run(sockets::list).context("listing sockets")? {
            if let Some(server) = suspected_server(&connection, &translations, targets, now) {
                by_server.entry(server).or_default().push(connection);
            }
        }
        examinations.extend(
            by_server
                .into_iter()
                .map(|(server, connections)| Examination {
                    namespace,
                    server,
                    connections,
                    probe: Probe::new(server.port()),
                }),
        );
    }
    let started = Instant::now();
    keep_unanswered(&mut examinations)?;
    let mut total = 0;
    for examination in examinations {
        let (server, client) = (examination.server, examination.connections[0].local.ip());
        let namespace = examination.namespace;
        let aborted = namespace.run(|| abort_silent(examination, started));
        let aborted = aborted.context("aborting connections")?;
        if let Some(suspect) = targets.suspects.get(&server.ip()).filter(|_| aborted > 0) {
            info!(pod = suspect.name, %server, %client, connections = aborted, "aborted connections to a lost pod");
        }
        total += aborted;
    }
    Ok(total)
}

fn is_suspected(server: SocketAddr, targets: &Targets) -> bool {
    PORTS.contains(&server.port()) && targets.suspects.contains_key(&server.ip())
}

/// The address of the suspected pod to which a silent connection leads, directly or through a Service.
fn suspected_server(
    connection: &Connection,
    translations: &Translations,
    targets: &Targets,
    now: Instant,
) -> Option<SocketAddr> {
    let translated = translations.get(&(connection.local, connection.peer));
    let server = *translated.unwrap_or(&connection.peer);
    if !is_suspected(server, targets) || targets.members.contains(&connection.local.ip()) {
        return None;
    }
    let is_due = match targets.suspects.get(&server.ip())?.ended {
        None => connection.silence.is_none_or(|it| it >= SILENCE_MIN),
        // A connection that received anything after the pod ended may lead to the address's next owner, so leave it alone.
        Some(ended) => connection.silence > Some(now.duration_since(ended).max(SILENCE_MIN)),
    };
    is_due.then_some(server)
}

/// Probes all servers at once, and drops the examinations of those that answer.
fn keep_unanswered(examinations: &mut Vec<Examination<'_>>) -> Result<()> {
    for attempt in 0..ATTEMPTS {
        let connections = examinations.iter().flat_map(|it| &it.connections);
        let Some(round_trip) = connections.map(|it| it.round_trip).max() else {
            break;
        };
        for it in examinations.iter_mut() {
            let mut servers = probed(it.server, attempt);
            let started = it
                .namespace
                .run(|| servers.try_for_each(|server| it.probe.attempt(server)));
            started.context("probing a pod")?;
        }
        sleep((2 * round_trip).clamp(WAIT_MIN, WAIT_MAX));
        examinations.retain_mut(|it| it.probe.is_unanswered());
    }
    Ok(())
}

/// The addresses that one attempt connects to: the metrics port and, after the first attempt, the server's port.
fn probed(server: SocketAddr, attempt: u32) -> impl Iterator<Item = SocketAddr> {
    let is_duke = server.port() == DUKE_PORT;
    let metrics = SocketAddr::new(
        server.ip(),
        if is_duke {
            DUKE_METRICS_PORT
        } else {
            AGENT_PORT
        },
    );
    [metrics].into_iter().chain((attempt > 0).then_some(server))
}

/// Aborts the examined connections that have received nothing since the probe `started`.
fn abort_silent(examination: Examination<'_>, started: Instant) -> std::io::Result<u64> {
    drop(examination.probe);
    let examined: BTreeSet<_> = examination
        .connections
        .iter()
        .map(Connection::cookie)
        .collect();
    let duration = started.elapsed();
    let mut aborted = 0;
    for connection in sockets::list()? {
        let is_silent = connection.silence.is_none_or(|it| it >= duration);
        if is_silent && examined.contains(&connection.cookie()) && connection.abort()? {
            aborted += 1;
        }
    }
    Ok(aborted)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pods::Suspect;

    const CLIENT: &str = "10.0.1.1:40000";
    const DUKE: &str = "10.0.1.2:40000";
    const SERVICE: &str = "10.96.0.1:6379";
    const LOST: &str = "10.0.0.7:6379";
    const LOST_GATE: &str = "10.0.0.7:6381";
    const DELETED: &str = "10.0.0.8:6379";

    #[test]
    fn a_server_is_probed_itself_only_if_its_agent_has_not_answered() {
        let ports = |attempt| -> Vec<u16> {
            probed(LOST.parse().unwrap(), attempt)
                .map(|it| it.port())
                .collect()
        };
        assert_eq!(
            [ports(0), ports(1)],
            [vec![AGENT_PORT], vec![AGENT_PORT, REDIS_PORT]]
        );
    }

    #[test]
    fn only_silent_client_connections_to_a_suspected_pod_are_examined() {
        let address = |text: &str| text.parse::<SocketAddr>().unwrap();
        let deleted = Instant::now();
        let suspect = |server, ended| {
            let name = String::new();
            (address(server).ip(), Suspect { name, ended })
        };
        let targets = Targets {
            suspects: [suspect(LOST, None), suspect(DELETED, Some(deleted))].into(),
            members: [address(DUKE).ip()].into(),
        };
        let translations = [((address(CLIENT), address(SERVICE)), address(LOST_GATE))].into();
        let now = deleted + Duration::from_secs(2);
        for (case, local, peer, silence_ms, expected) in [
            ("a pod address", CLIENT, LOST, Some(900), Some(LOST)),
            ("an attempt to connect", CLIENT, LOST, None, Some(LOST)),
            ("a Service", CLIENT, SERVICE, Some(900), Some(LOST_GATE)),
            (
                "its other endpoint",
                "10.0.1.1:40001",
                SERVICE,
                Some(900),
                None,
            ),
            ("recent traffic", CLIENT, LOST, Some(20), None),
            ("another pod", CLIENT, "10.0.0.9:6379", Some(900), None),
            (
                "the pod as a client",
                CLIENT,
                "10.0.0.7:51000",
                Some(900),
                None,
            ),
            ("a Duke's link", DUKE, LOST, Some(900), None),
            ("a deleted pod", CLIENT, DELETED, Some(2500), Some(DELETED)),
            ("its reused address", CLIENT, DELETED, Some(1500), None),
            ("an attempt to reach that", CLIENT, DELETED, None, None),
        ] {
            let silence = silence_ms.map(Duration::from_millis);
            let connection = Connection::between(address(local), address(peer), silence);
            let server = suspected_server(&connection, &translations, &targets, now);
            assert_eq!(server, expected.map(address), "{case}");
        }
    }
}
