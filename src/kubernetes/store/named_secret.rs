//! Watches the users' Secrets that specs refer to, each one individually, so that the operator
//! reads no unrelated Secret.
//!
//! A watch of a single object causes no requests while nothing changes. If a watch is lost, the
//! last content is kept.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures::{StreamExt as _, future::join_all};
use k8s_openapi::api::core::v1::Secret;
use kube::{
    Client,
    runtime::{WatchStreamExt as _, reflector::ObjectRef, watcher},
};
use tokio::{
    sync::{mpsc::UnboundedSender, watch},
    task::AbortHandle,
};

use super::{Guarded, tell};
use crate::kubernetes::{
    cache::{NamespacedName, answer, is_refusal, reads::Log},
    request::Api,
};

/// How long a reconcile waits for a Secret's first read. A later result triggers another reconcile.
const FIRST_READING: Duration = Duration::from_secs(1);

/// What is known of a Secret that a spec names.
#[derive(Clone, Default)]
pub enum Reading {
    /// It has not been read yet.
    #[default]
    Unread,
    /// It does not exist.
    Missing,
    /// The API server refused the read, with this message.
    Refused(String),
    /// Its content.
    Found(Arc<Secret>),
}

impl fmt::Debug for Reading {
    /// Omits the content.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unread => "Unread",
            Self::Missing => "Missing",
            Self::Refused(_) => "Refused",
            Self::Found(_) => "Found",
        })
    }
}

/// One result of [`NamedSecrets::get`].
#[derive(Clone)]
pub(super) struct Read {
    pipeline: NamespacedName,
    name: String,
    reading: Reading,
}

/// One watched Secret.
struct Watched {
    reading: watch::Receiver<Reading>,
    task: AbortHandle,
}

impl Drop for Watched {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The watched Secrets, by the Pipeline that refers to them and by name.
#[derive(Clone)]
pub struct NamedSecrets {
    client: Client,
    wake: UnboundedSender<ObjectRef<Guarded>>,
    watched: Arc<Mutex<BTreeMap<NamespacedName, BTreeMap<String, Watched>>>>,
    log: Log<Read>,
}

impl fmt::Debug for NamedSecrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NamedSecrets").finish_non_exhaustive()
    }
}

impl NamedSecrets {
    /// Starts without watches. A change of a Secret wakes the Pipeline that refers to it.
    #[must_use]
    pub fn new(client: Client, wake: UnboundedSender<ObjectRef<Guarded>>) -> Self {
        Self {
            client,
            wake,
            watched: Arc::default(),
            log: Log::off(),
        }
    }

    /// Watches exactly these Secrets for a Pipeline, and waits briefly for those that have not been
    /// read yet.
    pub async fn follow(&self, pipeline: &NamespacedName, secrets: &[&str]) {
        if secrets.is_empty() {
            return self.forget(pipeline);
        }
        let readings: Vec<_> = {
            let mut watched = self.watched();
            let known = watched.entry(pipeline.clone()).or_default();
            known.retain(|name, _| secrets.contains(&name.as_str()));
            for name in secrets {
                if !known.contains_key(*name) {
                    known.insert((*name).to_owned(), self.watch(pipeline, name));
                }
            }
            known.values().map(|one| one.reading.clone()).collect()
        };
        let is_read = |reading: &Reading| !matches!(reading, Reading::Unread);
        let all = join_all(readings.into_iter().map(async |mut reading| {
            // If a watch has ended, there is nothing to wait for.
            drop(reading.wait_for(is_read).await);
        }));
        if tokio::time::timeout(FIRST_READING, all).await.is_err() {
            tracing::debug!(?secrets, "still waiting for referenced Secrets");
        }
    }

    /// The state of a Secret that a Pipeline refers to. It is `Unread` until the Secret is watched.
    #[must_use]
    pub fn get(&self, pipeline: &NamespacedName, name: &str) -> Reading {
        let watched = self.watched();
        let one = watched.get(pipeline).and_then(|all| all.get(name));
        let reading = one.map(|one| one.reading.borrow().clone());
        let reading = reading.unwrap_or_default();
        self.log.edit(|reads| {
            reads.push(Read {
                pipeline: pipeline.clone(),
                name: name.to_owned(),
                reading: reading.clone(),
            });
        });
        reading
    }

    /// A copy that notes its reads in `log`.
    pub(super) fn recording(&self, log: &Log<Read>) -> Self {
        Self {
            log: log.clone(),
            ..self.clone()
        }
    }

    /// Whether each of the reads would return the same now.
    pub(super) fn is_unchanged(&self, reads: &[Read]) -> bool {
        let is_same = |read: &Read| match (&read.reading, self.get(&read.pipeline, &read.name)) {
            (Reading::Unread, Reading::Unread) | (Reading::Missing, Reading::Missing) => true,
            (Reading::Refused(before), Reading::Refused(words)) => *before == words,
            (Reading::Found(before), Reading::Found(secret)) => Arc::ptr_eq(before, &secret),
            _ => false,
        };
        reads.iter().all(is_same)
    }

    /// Sets a Secret's state without a watch.
    #[cfg(test)]
    pub fn put(&self, pipeline: &NamespacedName, name: &str, reading: Reading) {
        let watched = Watched {
            reading: watch::channel(reading).1,
            task: tokio::spawn(std::future::ready(())).abort_handle(),
        };
        let mut all = self.watched();
        let known = all.entry(pipeline.clone()).or_default();
        known.insert(name.to_owned(), watched);
    }

    /// Stops a Pipeline's watches.
    pub fn forget(&self, pipeline: &NamespacedName) {
        self.watched().remove(pipeline);
    }

    fn watched(&self) -> MutexGuard<'_, BTreeMap<NamespacedName, BTreeMap<String, Watched>>> {
        self.watched.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn watch(&self, pipeline: &NamespacedName, name: &str) -> Watched {
        let (namespace, owner) = pipeline;
        let secrets: Api<Secret> = Api::namespaced(self.client.clone(), namespace);
        let news = secrets.watch_object(name).default_backoff();
        let (sender, reading) = watch::channel(Reading::Unread);
        let (wake, owner) = (
            self.wake.clone(),
            ObjectRef::<Guarded>::new(owner).within(namespace),
        );
        let task = tokio::spawn(async move {
            let mut news = std::pin::pin!(news);
            while let Some(news) = news.next().await {
                let is_unread = matches!(*sender.borrow(), Reading::Unread | Reading::Refused(_));
                if let Some(reading) = read(news, is_unread) {
                    sender.send_replace(reading);
                    tell(&wake, owner.clone());
                }
            }
        });
        Watched {
            reading,
            task: task.abort_handle(),
        }
    }
}

/// Converts a watch result. `None` if the watch was only interrupted.
///
/// Before the first read, any error from the API server is reported. Afterwards only a missing
/// permission is: other errors are temporary, and the last content is still the best available.
fn read(news: watcher::Result<Option<Secret>>, is_unread: bool) -> Option<Reading> {
    match news {
        Ok(Some(secret)) => Some(Reading::Found(Arc::new(secret))),
        Ok(None) => Some(Reading::Missing),
        Err(error) => {
            let told = answer(&error).filter(|_| is_unread || is_refusal(&error));
            if told.is_none() {
                tracing::debug!(%error, "watch of a referenced Secret failed");
            }
            told.map(|status| Reading::Refused(status.message.clone()))
        }
    }
}

#[cfg(test)]
mod tests {
    use hyper::{Request, Response};
    use kube::client::Body;
    use serde_json::{Value, json};
    use tokio::sync::mpsc::unbounded_channel;

    use super::*;

    /// Secrets as an API server sees them that gives these answers, one after the other, and then none.
    fn secrets(answers: Vec<(u16, Value)>) -> (NamedSecrets, Arc<Mutex<Vec<String>>>) {
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let asked = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::clone(&asked);
        tokio::spawn(async move {
            for (code, answer) in answers {
                let (request, respond) = handle.next_request().await.unwrap();
                noted.lock().unwrap().push(request.uri().to_string());
                let body = Body::from(format!("{answer}\n").into_bytes());
                let response = Response::builder().status(code).body(body).unwrap();
                respond.send_response(response);
            }
            std::future::pending::<()>().await;
        });
        let (wake, _woken) = unbounded_channel();
        (NamedSecrets::new(Client::new(service, "tea"), wake), asked)
    }

    fn key() -> NamespacedName {
        ("tea".to_owned(), "oolong".to_owned())
    }

    fn secret() -> Value {
        let metadata = json!({ "name": "app", "namespace": "tea", "resourceVersion": "8" });
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata })
    }

    fn list(items: &[Value]) -> (u16, Value) {
        let metadata = json!({ "resourceVersion": "7" });
        let list = json!({ "apiVersion": "v1", "kind": "SecretList", "metadata": metadata, "items": items });
        (200, list)
    }

    #[tokio::test]
    async fn one_secret_is_asked_for_and_followed_until_another_is_named() {
        let deleted = json!({ "type": "DELETED", "object": secret() });
        let (named, asked) = secrets(vec![list(&[secret()]), (200, deleted)]);
        named.follow(&key(), &["app"]).await;
        let mut reading = named.watched()[&key()]["app"].reading.clone();
        let is_missing = |reading: &Reading| matches!(reading, Reading::Missing);
        reading.wait_for(is_missing).await.unwrap();
        assert!(is_missing(&named.get(&key(), "app")));
        assert!(matches!(named.get(&key(), "other"), Reading::Unread));
        for uri in asked.lock().unwrap().iter() {
            assert!(
                uri.starts_with("/api/v1/namespaces/tea/secrets?")
                    && uri.contains("fieldSelector=metadata.name%3Dapp"),
                "{uri}"
            );
        }
        named.follow(&key(), &[]).await;
        assert!(matches!(named.get(&key(), "app"), Reading::Unread));
    }

    fn refusal(code: u16, words: &str) -> (u16, Value) {
        let status = json!({ "apiVersion": "v1", "kind": "Status", "status": "Failure",
            "code": code, "reason": "", "message": words });
        (code, status)
    }

    #[tokio::test]
    async fn a_secret_that_we_cannot_read_is_told_apart_from_one_that_is_missing() {
        let words = "the words of the API server";
        for (answer, is_refused) in [
            (refusal(403, words), true),
            (refusal(500, words), true),
            (list(&[]), false),
        ] {
            let (named, _) = secrets(vec![answer]);
            named.follow(&key(), &["app"]).await;
            match named.get(&key(), "app") {
                Reading::Refused(said) => assert!(is_refused && said == words),
                Reading::Missing => assert!(!is_refused),
                other @ (Reading::Unread | Reading::Found(_)) => panic!("{other:?}"),
            }
        }
    }

    #[test]
    fn what_was_read_stays_when_the_api_server_has_trouble() {
        let lost = |code| {
            let status = kube::core::Status::failure("", "").with_code(code);
            let error = kube::Error::Api(status.boxed());
            read(Err(watcher::Error::WatchStartFailed(error)), false)
        };
        assert!(lost(500).is_none());
        assert!(matches!(lost(403), Some(Reading::Refused(_))));
    }
}
