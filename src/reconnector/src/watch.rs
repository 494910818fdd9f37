//! Watches the data pods and Dukes, in one namespace or in all, and wakes the worker when one becomes suspected.
//!
//! After repeated watch errors it marks its table as outdated, so that no sweep uses an address that another pod may have by now.

use std::{
    collections::BTreeSet,
    pin::pin,
    sync::{Mutex, MutexGuard, PoisonError, mpsc::SyncSender},
    time::{Duration, Instant},
};

use futures::{Stream, StreamExt as _};
use k8s_openapi::api::core::v1;
use kube::{
    Api, Client, ResourceExt as _,
    core::ApiResource,
    runtime::watcher::{self, Event, watcher},
};
use pipeline_model::api::label::{self, Component};
use tokio::time::{sleep, timeout};
use tracing::warn;

use crate::pods::{Pod, Pods};

/// Small pages keep the memory of a list small.
const PAGE_SIZE: u32 = 25;
/// The timeout of a watch request. It is short, because the lost node may have run this watch's API server, and the watcher
/// reconnects only after a request should have ended.
const REQUEST_SECONDS: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(16);
/// After this many errors in a row, the table may be outdated.
const ERRORS_MAX: u32 = 3;
/// The watcher resumes without an event, so it counts as recovered after this long without an error.
const RECOVERY: Duration = Duration::from_secs(20);

#[derive(Debug)]
pub(crate) struct State {
    pub(crate) pods: Pods,
    /// Why the table cannot be trusted.
    pub(crate) problem: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Watch {
    namespace: Option<String>,
    state: Mutex<State>,
}

impl Watch {
    pub(crate) fn new(namespace: Option<String>) -> Self {
        let state = Mutex::new(State {
            pods: Pods::default(),
            problem: Some("the pods have not been listed yet".to_owned()),
        });
        Self { namespace, state }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Wakes the worker for each new suspicion.
    pub(crate) async fn run(&self, client: Client, wake: &SyncSender<()>) {
        let resource = ApiResource::erase::<v1::Pod>(&());
        let api: Api<Pod> = match &self.namespace {
            Some(namespace) => Api::namespaced_with(client, namespace, &resource),
            None => Api::all_with(client, &resource),
        };
        let components = [Component::Data, Component::Duke].map(Component::as_str);
        let (pipeline, component) = (label::PIPELINE, label::COMPONENT);
        let selector = format!("{pipeline},{component} in ({})", components.join(","));
        let config = watcher::Config::default().labels(&selector);
        let config = config.page_size(PAGE_SIZE).timeout(REQUEST_SECONDS);
        Box::pin(self.follow(watcher(api, config), wake)).await;
    }

    async fn follow(
        &self,
        events: impl Stream<Item = watcher::Result<Event<Pod>>>,
        wake: &SyncSender<()>,
    ) {
        let mut events = pin!(events);
        // The UIDs of a list that is under way.
        let mut listed = Some(BTreeSet::new());
        let (mut errors, mut current) = (0, Instant::now());
        loop {
            let (event, mut is_news) = (timeout(RECOVERY, events.next()).await, false);
            let now = Instant::now();
            match event {
                Ok(None) => return,
                Ok(Some(Err(error))) => {
                    errors += 1;
                    self.report(&error, errors);
                    sleep(PAUSE_MAX.min(PAUSE_MIN * 2_u32.pow(errors.min(8) - 1))).await;
                    continue;
                }
                Ok(Some(Ok(Event::Init))) => listed = Some(BTreeSet::new()),
                Ok(Some(Ok(Event::InitApply(pod)))) => {
                    self.state().pods.record(&pod, false, now);
                    listed.get_or_insert_default().extend(pod.uid());
                }
                Ok(Some(Ok(Event::InitDone))) => {
                    let present = listed.take().unwrap_or_default();
                    self.state().pods.end_all_but(&present, current);
                    is_news = true;
                }
                Ok(Some(Ok(Event::Apply(pod)))) => {
                    is_news = self.state().pods.record(&pod, false, now);
                }
                Ok(Some(Ok(Event::Delete(pod)))) => {
                    is_news = self.state().pods.record(&pod, true, now);
                }
                Err(_) => {}
            }
            if listed.is_none() {
                (errors, current) = (0, now);
                is_news |= self.state().problem.take().is_some();
            }
            if is_news {
                // If the channel is full, a wake-up is already pending.
                wake.try_send(()).unwrap_or_default();
            }
        }
    }

    fn report(&self, error: &watcher::Error, errors: u32) {
        let scope = self.namespace.as_deref().unwrap_or("all namespaces");
        let problem = format!("cannot watch the pods in {scope}: {error}");
        warn!(problem, "the watch failed; retrying");
        if errors >= ERRORS_MAX {
            self.state().problem = Some(problem);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures::stream;
    use serde_json::json;

    use super::*;
    use crate::pods::Targets;

    fn pod(number: u8) -> Pod {
        let pod = json!({
            "metadata": { "namespace": "shop", "name": format!("pod-{number}"), "uid": number.to_string() },
            "spec": {},
            "status": { "podIPs": [{ "ip": format!("10.0.0.{number}") }], "conditions": [{ "type": "Ready", "status": "True" }] },
        });
        serde_json::from_value(pod).unwrap()
    }

    fn list(pods: &[u8]) -> Vec<Option<Event<Pod>>> {
        let pods = pods.iter().map(|it| Event::InitApply(pod(*it)));
        [Event::Init]
            .into_iter()
            .chain(pods)
            .chain([Event::InitDone])
            .map(Some)
            .collect()
    }

    /// Whether the table is trusted, and its suspects, after these events and `silence`. `None` stands for an error.
    async fn after(events: Vec<Option<Event<Pod>>>, silence: Duration) -> (bool, Vec<String>) {
        let (watch, (wake, _woken)) = (Watch::new(None), mpsc::sync_channel(1));
        let events = stream::iter(events).map(|it| it.ok_or(watcher::Error::NoResourceVersion));
        let end = stream::once(async { sleep(silence).await }).filter_map(async |()| None);
        Box::pin(watch.follow(events.chain(end), &wake)).await;
        let (mut state, mut targets) = (watch.state(), Targets::default());
        state.pods.collect(&mut targets, Instant::now());
        let suspects = targets.suspects.into_values().map(|it| it.name);
        (state.problem.is_none(), suspects.collect())
    }

    #[tokio::test(start_paused = true)]
    async fn only_lasting_errors_suspend_the_table_and_only_until_they_end() {
        for (errors, silence, is_trusted) in [
            (2, Duration::ZERO, true),
            (3, Duration::ZERO, false),
            (30, 2 * RECOVERY, true),
        ] {
            let events = [list(&[1]), vec![None; errors]].concat();
            assert_eq!(
                after(events, silence).await,
                (is_trusted, Vec::new()),
                "{errors}"
            );
        }
        assert!(!after(vec![Some(Event::Init), None], 2 * RECOVERY).await.0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_pod_that_was_deleted_between_two_lists_is_suspected() {
        let events = [list(&[1, 2]), vec![None], list(&[1])].concat();
        assert_eq!(
            after(events, Duration::ZERO).await,
            (true, vec!["shop/pod-2".to_owned()])
        );
    }
}
