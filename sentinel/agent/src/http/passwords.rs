//! Reports which passwords the pod's processes use, so that the operator revokes an old one only when no pod needs it.
//!
//! Passwords are files that the kubelet updates. The agent reads its file at every login. The server reads its files at startup.
//! They are not updated atomically with the agent's, so a change is reported only after a short delay. The exporter reads its file
//! at startup and on a reload request.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use duke_http::{Page, StatusCode};
use tokio::time::sleep;
use tracing::{info, warn};

use crate::beat;
use crate::link::{LinkError, passwords};

/// The interval between checks of the file.
const PERIOD: Duration = Duration::from_secs(1);
/// How much later than the agent's file the pod's other files may be updated.
const SETTLING: Duration = Duration::from_secs(3);
/// Where the exporter listens, if there is one.
const EXPORTER: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 9121);
/// The exporter's reload path, and its response on success. Versions before 1.50 lack the path, and return their index page.
const RELOAD: &str = "/-/reload";
const RELOADED: &str = "ok";
/// The timeout for the reload.
const RELOAD_PATIENCE: Duration = Duration::from_secs(2);

/// Tracks the pod's active passwords.
#[derive(Debug)]
pub struct Passwords {
    users: PathBuf,
    exporter: SocketAddr,
    settling: Duration,
    taken: Mutex<Option<Taken>>,
}

/// The passwords that all of the pod's files contain.
#[derive(Clone, Debug, Eq, PartialEq)]
struct Taken {
    fingerprint: String,
    /// Whether the exporter still uses the previous ones.
    exporter_is_behind: bool,
}

impl Passwords {
    /// Tracks the files in `users`.
    #[must_use]
    pub fn new(users: PathBuf) -> Self {
        Self {
            users,
            exporter: EXPORTER.into(),
            settling: SETTLING,
            taken: Mutex::default(),
        }
    }

    /// Polls the files forever.
    pub async fn run(&self) -> ! {
        loop {
            self.look().await;
            sleep(beat::until_next(PERIOD)).await;
        }
    }

    /// The response to `/passwords`: the fingerprint of the agent's passwords, and whether the exporter is up to date.
    #[must_use]
    pub fn page(&self) -> Page {
        match &*self.taken() {
            Some(taken) => {
                let exporter = if taken.exporter_is_behind {
                    "behind"
                } else {
                    "current"
                };
                let line = format!("{} {exporter}", taken.fingerprint);
                Page::line(StatusCode::OK, &line)
            }
            None => Page::line(
                StatusCode::SERVICE_UNAVAILABLE,
                "the passwords have not been read yet",
            ),
        }
    }

    /// Whether a query string has a ticket for this `host` that matches one of the pod's current passwords.
    pub(super) fn admit(&self, query: &str, host: IpAddr) -> bool {
        duke_proof::ticket::is_in(query, host, &passwords(&self.users).unwrap_or_default())
    }

    fn taken(&self) -> MutexGuard<'_, Option<Taken>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn look(&self) {
        // An unreadable file is reported at the next login.
        let Ok(present) = fingerprint(&self.users) else {
            return;
        };
        let known = self.taken().clone();
        let is_new = known
            .as_ref()
            .is_none_or(|known| known.fingerprint != present);
        let was_behind = known.as_ref().is_some_and(|known| known.exporter_is_behind);
        if !is_new && !was_behind {
            return;
        }
        if is_new {
            sleep(self.settling).await;
        }
        let reloaded = self.reload().await;
        if is_new && known.is_some() {
            info!("the pod's passwords changed");
            if let Err(reason) = &reloaded {
                warn!(
                    reason,
                    "the exporter keeps its old password until it restarts"
                );
            }
        }
        *self.taken() = Some(Taken {
            fingerprint: present,
            // At startup, an exporter that cannot reload has normally just read the current files itself.
            exporter_is_behind: reloaded.is_err() && known.is_some(),
        });
    }

    /// Asks the exporter, if there is one, to reload its password file.
    async fn reload(&self) -> Result<(), String> {
        match duke_http::get(self.exporter, RELOAD, RELOAD_PATIENCE).await {
            Ok((StatusCode::OK, page)) if page.trim_end() == RELOADED => Ok(()),
            Ok((status, _)) => Err(format!(
                "the exporter did not confirm the reload (HTTP {status})"
            )),
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => Ok(()),
            Err(error) => Err(error.to_string()),
        }
    }
}

fn fingerprint(users: &Path) -> Result<String, LinkError> {
    let passwords = passwords(users)?;
    let passwords: Vec<&str> = passwords.iter().map(String::as_str).collect();
    Ok(duke_proof::fingerprint(&passwords))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Arc;

    use tokio::net::TcpListener;

    use super::*;
    use crate::link::USER;

    /// A pod's passwords, with an exporter that answers like this.
    async fn pod(name: &str, exporter: Option<(StatusCode, &'static str)>) -> Arc<Passwords> {
        let users = std::env::temp_dir().join(format!("agent-{name}-{}", std::process::id()));
        fs::create_dir_all(&users).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        if let Some((status, page)) = exporter {
            let patience = Duration::from_secs(1);
            let answer = move |uri: duke_http::Uri| async move {
                assert_eq!(uri, RELOAD);
                Page::line(status, page)
            };
            tokio::spawn(duke_http::serve(listener, patience, Duration::ZERO, answer));
        }
        Arc::new(Passwords {
            exporter: address,
            settling: Duration::ZERO,
            ..Passwords::new(users)
        })
    }

    #[tokio::test]
    async fn changed_passwords_count_when_everybody_in_the_pod_has_them() {
        for (name, exporter, word) in [
            ("none", None, "current"),
            ("new", Some((StatusCode::OK, "ok")), "current"),
            (
                "old",
                Some((StatusCode::OK, "<html>Redis Exporter</html>")),
                "behind",
            ),
            ("other", Some((StatusCode::NOT_FOUND, "")), "behind"),
        ] {
            let pod = pod(name, exporter).await;
            pod.look().await;
            assert_eq!(pod.page().status, StatusCode::SERVICE_UNAVAILABLE);
            let mut pages = Vec::new();
            for (text, expected) in [("one\n", "current"), ("two\none", word)] {
                fs::write(pod.users.join(USER), text).unwrap();
                pod.look().await;
                let page = String::from_utf8(pod.page().text.to_vec()).unwrap();
                let (fingerprint, said) = page.trim_end().split_once(' ').unwrap();
                assert_eq!(said, expected, "{name}");
                assert!(!page.contains("one") && !pages.contains(&fingerprint.to_owned()));
                pages.push(fingerprint.to_owned());
            }
            assert_eq!(pages[1], duke_proof::fingerprint(&["two", "one"]));
            fs::remove_dir_all(&pod.users).unwrap();
        }
    }
}
