//! What the agent of a data pod tells: which passwords everybody in the pod goes by, and where its data comes from.

use std::net::SocketAddr;

use duke_http::StatusCode;

use super::{ANSWER_LIMIT, Answer, PodFacts};
use crate::{
    api::AGENT_PORT,
    redis_client::{Credentials, Error},
};

/// What an agent says of its pod's passwords.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PodPasswords {
    /// What tells the agent's from others. The files with which the server starts are of the same time, or newer.
    pub fingerprint: String,
    /// Whether there is an exporter that reads its password only when it is started, and has the one before.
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

/// Where a server's data comes from, as it was noted beside that.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Lineage {
    /// Whether the server was master of the newest stream of writes: a log of it has all that was written there.
    pub was_master: bool,
    /// Whether it kept a log of all writes.
    pub kept_log: bool,
    /// The names of the streams, the newest first.
    pub streams: Vec<String>,
}

impl Lineage {
    fn read(page: &str) -> Option<Self> {
        let mut words = page.split_whitespace().map(str::to_owned);
        Some(Self {
            was_master: words.next()? == "master",
            kept_log: words.next()? == "log",
            streams: words.collect(),
        })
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

/// Asks the agent of a pod, by TLS if its server is asked so. One of an earlier version answers that it does not know.
async fn ask<T>(
    pod: &PodFacts,
    credentials: Option<&Credentials>,
    page: &str,
    read: impl Fn(&str) -> Option<T>,
) -> Answer<T> {
    let Some(address) = pod.ip.map(|ip| SocketAddr::new(ip, AGENT_PORT)) else {
        return Answer::NotAsked;
    };
    let tls = credentials.and_then(|credentials| credentials.tls_of(address));
    let told = match tls.filter(|_| pod.is_probed_by_tls) {
        Some(tls) => duke_http::get_by(tls.connect(address), address, page, ANSWER_LIMIT).await,
        None => duke_http::get(address, page, ANSWER_LIMIT).await,
    };
    let message = match told {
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
