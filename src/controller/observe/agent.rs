//! Requests to a data pod's agent: which passwords the pod uses, where its data comes from, and help with a switchover.

use std::{collections::BTreeMap, net::SocketAddr};

use duke_http::StatusCode;
use duke_proof::ticket;

use super::{ANSWER_LIMIT, Answer, PodFacts};
use crate::{
    api::AGENT_PORT,
    redis_client::{Credentials, Error},
};

/// An agent's report on its pod's passwords.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PodPasswords {
    /// Identifies the passwords that the agent uses. The server's startup files are at least as recent.
    pub fingerprint: String,
    /// Whether an exporter that reads its password only at startup still has the previous one.
    pub exporter_is_behind: bool,
}

impl PodPasswords {
    fn read(page: &str) -> Option<Self> {
        let (fingerprint, exporter) = page.trim_end().split_once(' ')?;
        Some(Self {
            fingerprint: fingerprint.to_owned(),
            exporter_is_behind: exporter == "behind",
        })
    }
}

/// The origin of a server's data, from the `lineage` file that the agent keeps in the data directory.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Lineage {
    /// Whether the server was the master of the newest replication stream. Its AOF then has all writes of that stream.
    pub was_master: bool,
    /// Whether the server kept an AOF.
    pub kept_log: bool,
    /// The replication IDs, newest first.
    pub streams: Vec<String>,
    /// A lower bound on the data's offset in each stream.
    pub reached: BTreeMap<String, u64>,
    /// Whether the data ends at that offset of the newest stream.
    pub end: LineageEnd,
}

/// What is known of where a server's data ends.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub enum LineageEnd {
    /// The data may extend beyond the recorded offset.
    #[default]
    Unknown,
    /// The server shut down cleanly at that offset.
    Stopped,
    /// The server shut down cleanly, and has not crashed since it was last connected to a master. Holds the run IDs of the latest
    /// processes since its last crash, which an old agent does not report.
    Intact(Vec<String>),
}

impl Lineage {
    /// Parses `master log c=107 b:107 a`: the role, the kind of persistence, and the replication IDs. `:` precedes an offset that
    /// was reached, and `=` the offset at which the data ends. The word `intact` and run IDs may follow.
    #[must_use]
    pub fn read(page: &str) -> Option<Self> {
        let intact = page.split_once(" intact");
        let mut words = intact.map_or(page, |(note, _)| note).split_whitespace();
        let mut lineage = Self {
            was_master: words.next()? == "master",
            kept_log: words.next()? == "log",
            end: match (words.clone().next()?.contains('='), intact) {
                (false, _) => LineageEnd::Unknown,
                (true, None) => LineageEnd::Stopped,
                (true, Some((_, ids))) => {
                    LineageEnd::Intact(ids.split_whitespace().map(str::to_owned).collect())
                }
            },
            ..Self::default()
        };
        for word in words {
            let (name, offset) = word.split_once([':', '=']).unwrap_or((word, ""));
            lineage.streams.push(name.to_owned());
            let reached = offset.parse().map(|offset| (name.to_owned(), offset));
            lineage.reached.extend(reached);
        }
        Some(lineage)
    }

    /// Whether the server shut down cleanly, and has not crashed since the process with this run ID.
    #[must_use]
    pub fn is_intact_since(&self, run_id: Option<&str>) -> bool {
        let LineageEnd::Intact(ids) = &self.end else {
            return false;
        };
        ids.is_empty() || ids.iter().any(|id| Some(id.as_str()) == run_id)
    }
}

/// Asks the agent of a pod about its passwords.
pub(super) async fn passwords(
    pod: &PodFacts,
    credentials: Option<&Credentials>,
) -> Answer<PodPasswords> {
    ask(pod, credentials, "/passwords", PodPasswords::read).await
}

/// Asks the agent of a pod where its server's data comes from.
pub(super) async fn lineage(pod: &PodFacts, credentials: Option<&Credentials>) -> Answer<Lineage> {
    ask(pod, credentials, "/lineage", Lineage::read).await
}

/// Fetches a page from a pod's agent, over TLS if the pod is probed over TLS. An older agent returns 404 for an unknown page.
pub(super) async fn ask<T>(
    pod: &PodFacts,
    credentials: Option<&Credentials>,
    page: &str,
    read: impl Fn(&str) -> Option<T>,
) -> Answer<T> {
    let Some((ip, credentials)) = pod.ip.zip(credentials) else {
        return Answer::NotAsked;
    };
    let address = SocketAddr::new(ip, AGENT_PORT);
    let message = match get(address, page, credentials, pod.is_probed_by_tls).await {
        Ok((StatusCode::OK, page)) => match read(&page) {
            Some(read) => return Answer::Given(read),
            None => page,
        },
        Ok((StatusCode::NOT_FOUND, page)) => {
            let message = page.trim_end().to_owned();
            return Answer::Missing(Error::Answered { address, message });
        }
        Ok((_, page)) => page,
        Err(error) => error.to_string(),
    };
    let message = message.trim_end().to_owned();
    Answer::Missing(Error::Unreachable { address, message })
}

/// Has the master's agent hold reconnecting clients during the switchover that follows, so that none of them gets `READONLY`.
/// The switchover is safe without it.
pub(crate) async fn prepare_switchover(master: SocketAddr, credentials: &Credentials) {
    let agent = SocketAddr::new(master.ip(), AGENT_PORT);
    let answer = get(agent, "/prepare-switchover", credentials, true).await;
    tracing::debug!(?answer, "asked the master's agent to prepare a switchover");
}

/// Keeps a terminating master serving for a few more seconds. If the request fails, the pod restarts without a replica.
pub(crate) async fn delay_stop(master: SocketAddr, credentials: &Credentials, uses_tls: bool) {
    let agent = SocketAddr::new(master.ip(), AGENT_PORT);
    let answer = get(agent, "/delay-stop", credentials, uses_tls).await;
    tracing::debug!(?answer, "asked the master's agent to delay its stop");
}

async fn get(
    agent: SocketAddr,
    page: &str,
    credentials: &Credentials,
    may_use_tls: bool,
) -> std::io::Result<(StatusCode, String)> {
    let page = &format!(
        "{page}?{}",
        ticket::query(agent.ip(), &credentials.of_agents)
    );
    match credentials.tls_of(agent).filter(|_| may_use_tls) {
        Some(tls) => duke_http::get_by(tls.connect(agent), agent, page, ANSWER_LIMIT).await,
        None => duke_http::get(agent, page, ANSWER_LIMIT).await,
    }
}
