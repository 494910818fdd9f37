//! Reads Kubernetes' warning events for problems that appear nowhere else: a StatefulSet whose pods are rejected (by a quota or
//! `LimitRange`), a PVC that is not provisioned, or a pod whose volumes do not mount.
//!
//! Events are listed per object, with backoff, and only while pods are missing or do not start. An idle group therefore causes no
//! requests.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use futures::future::join_all;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Event;
use kube::{Client, api::ListParams};
use tracing::debug;

use super::{ClaimFacts, Observation, Phase, PodFacts};
use crate::{api::names::Names, kubernetes::request::Api};

/// How long an object may be pending before its events are listed.
const GRACE: Duration = Duration::from_secs(3);
/// The first pause between two listings. It doubles each time.
const PAUSE: Duration = Duration::from_secs(5);
/// The longest pause between two listings.
const PAUSE_MAX: Duration = Duration::from_mins(1);
/// The most objects whose events one reconcile lists.
const SUBJECTS_MAX: usize = 4;
/// How long the API server may take.
const LIMIT: Duration = Duration::from_secs(2);
/// The reasons of the events which show that an object has got past its earlier warnings.
const PROGRESS: [&str; 7] = [
    "ProvisioningSucceeded",
    "SuccessfulCreate",
    "SuccessfulAttachVolume",
    "Pulling",
    "Pulled",
    "Created",
    "Started",
];

/// What is known of one object's warnings.
#[derive(Clone, Debug)]
pub struct Warning {
    /// When to list its events again.
    next: Instant,
    /// The pause after that.
    pause: Duration,
    /// The latest warning.
    found: Option<String>,
}

impl Observation {
    /// The PVCs without a volume whose pods wait for a node.
    pub(crate) fn unbound_claims(&self) -> impl Iterator<Item = (&PodFacts, &ClaimFacts)> {
        self.data.iter().filter_map(|pod| {
            let (facts, claim) = (&pod.facts, self.claims.get(&pod.ordinal)?);
            let is_mounted = facts.claim.as_ref() == Some(&claim.name);
            let waits = facts.node.is_none() && !facts.terminating;
            (is_mounted && waits && claim.volume.capacity.is_none()).then_some((facts, claim))
        })
    }
}

/// How a warning about this PVC begins.
pub(crate) fn claim_subject(claim: &ClaimFacts) -> String {
    format!("PersistentVolumeClaim/{}", claim.name)
}

/// The uids and display names of the objects that are pending.
#[must_use]
pub fn subjects(observed: &Observation, names: &Names) -> Vec<(String, String)> {
    let stateful_set = observed.stateful_set(names);
    let desired = stateful_set.and_then(|live| usize::try_from(live.spec.replicas?).ok());
    let lacks_pods = desired.is_some_and(|desired| observed.data.len() < desired);
    let set = stateful_set
        .filter(|_| lacks_pods)
        .and_then(|live| live.metadata.uid.clone())
        .map(|uid| (uid, format!("StatefulSet/{}", names.data())));
    let data = observed.data.iter().map(|pod| &pod.facts);
    let dukes = observed.dukes.iter().map(|pod| &pod.facts);
    let starts = |facts: &&PodFacts| {
        let is_placed = facts.phase == Phase::Pending && facts.node.is_some();
        is_placed && !facts.terminating && facts.trouble.is_none()
    };
    let pods = data
        .chain(dukes)
        .filter(starts)
        .map(|facts| (facts.uid.clone(), facts.name.clone()));
    // All PVCs have one template, so the first explains the others.
    let claim = observed.unbound_claims().next();
    let claim = claim.map(|(_, claim)| (claim.uid.clone(), claim_subject(claim)));
    let all = set.into_iter().chain(claim).chain(pods);
    all.take(SUBJECTS_MAX).collect()
}

/// Lists the events of the subjects that are due, and returns the latest result for every subject.
pub async fn ask(
    client: &Client,
    namespace: &str,
    subjects: &[(String, String)],
    known: &BTreeMap<String, Warning>,
    at: Instant,
) -> BTreeMap<String, Warning> {
    let asked = subjects.iter().map(|(uid, _)| async move {
        let warning = match known.get(uid) {
            None => Warning {
                next: at + GRACE,
                pause: PAUSE,
                found: None,
            },
            Some(known) if at < known.next => known.clone(),
            Some(known) => Warning {
                next: at + known.pause,
                pause: known.pause.saturating_mul(2).min(PAUSE_MAX),
                found: match events(client, namespace, uid).await {
                    Some(events) => last_warning(&events),
                    None => known.found.clone(),
                },
            },
        };
        (uid.clone(), warning)
    });
    join_all(asked).await.into_iter().collect()
}

/// The warnings as messages, each prefixed with its object's name.
#[must_use]
pub fn messages(subjects: &[(String, String)], known: &BTreeMap<String, Warning>) -> Vec<String> {
    subjects
        .iter()
        .filter_map(|(uid, name)| {
            let found = known.get(uid)?.found.as_ref()?;
            Some(format!("{name}: {found}"))
        })
        .collect()
}

/// The events about an object, if the API server responds.
async fn events(client: &Client, namespace: &str, uid: &str) -> Option<Vec<Event>> {
    let events = Api::<Event>::namespaced(client.clone(), namespace);
    // Only scheduled pods are asked about, so the scheduler's warnings are out of date.
    let fields = format!("involvedObject.uid={uid},reason!=FailedScheduling");
    let parameters = ListParams::default().fields(&fields).limit(500);
    let listed = tokio::time::timeout(LIMIT, events.list(&parameters)).await;
    match listed {
        Ok(Ok(list)) => Some(list.items),
        Ok(Err(error)) => {
            debug!(%error, "failed to list events");
            None
        }
        Err(_elapsed) => None,
    }
}

/// The last warning, unless the object has made progress since. Times have whole seconds, and the warning wins a tie.
fn last_warning(events: &[Event]) -> Option<String> {
    // Kubernetes reports a PVC without a class in a normal event.
    let is_warning = |event: &Event| {
        event.type_.as_deref() == Some("Warning")
            || event.reason.as_deref() == Some("FailedBinding")
    };
    let is_progress = |event: &Event| {
        event
            .reason
            .as_deref()
            .is_some_and(|it| PROGRESS.contains(&it))
    };
    let relevant = events.iter().filter(|it| is_warning(it) || is_progress(it));
    let last = relevant.max_by_key(|it| (time(it), is_warning(it)))?;
    is_warning(last).then(|| text(last))
}

fn time(event: &Event) -> Option<Timestamp> {
    let last = event.last_timestamp.as_ref().map(|time| time.0);
    let series = event.series.as_ref();
    let series = series.and_then(|series| Some(series.last_observed_time.as_ref()?.0));
    let made = event.event_time.as_ref().map(|time| time.0);
    last.max(series).max(made)
}

fn text(event: &Event) -> String {
    let reason = event.reason.as_deref().unwrap_or_default();
    let message = event.message.as_deref().unwrap_or_default();
    let message: String = message.chars().take(400).collect();
    format!("{reason}: {message}")
}

#[cfg(test)]
mod tests {
    use hyper::{Request, Response};
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use kube::client::Body;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn a_pod_that_had_to_wait_for_its_volume_to_be_scheduled_has_no_warning() {
        for (reason, is_reported) in [("FailedScheduling", false), ("FailedMount", true)] {
            let (service, mut server) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
            let list_events = async {
                let (request, reply) = server.next_request().await.unwrap();
                let query = request.uri().query().unwrap();
                let is_selected = !query.contains(&format!("reason%21%3D{reason}"));
                let event = json!({ "metadata": {}, "involvedObject": {}, "type": "Warning", "reason": reason });
                let items = Vec::from_iter(is_selected.then_some(event));
                let list = json!({ "metadata": {}, "items": items }).to_string();
                reply.send_response(Response::new(Body::from(list.into_bytes())));
            };
            let client = Client::new(service, "tea");
            let (found, ()) = tokio::join!(events(&client, "tea", "uid"), list_events);
            assert_eq!(
                last_warning(&found.unwrap()).is_some(),
                is_reported,
                "{reason}"
            );
        }
    }

    #[test]
    fn the_last_warning_counts_however_it_is_dated() {
        let at = |second: i64| Time(Timestamp::from_second(second).unwrap());
        let old = Event {
            last_timestamp: Some(at(10)),
            ..Event::default()
        };
        let new = Event {
            event_time: Some(k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime(
                Timestamp::from_second(20).unwrap(),
            )),
            ..Event::default()
        };
        assert!(time(&old) < time(&new));
        assert!(time(&Event::default()) < time(&old));
    }

    #[test]
    fn a_warning_ends_with_later_progress() {
        let event = |kind: &str, reason: &str, second| Event {
            type_: Some(kind.to_owned()),
            reason: Some(reason.to_owned()),
            last_timestamp: Some(Time(Timestamp::from_second(second).unwrap())),
            ..Event::default()
        };
        for (reason, second, is_reported) in [
            ("SuccessfulCreate", 9, true),
            ("SuccessfulCreate", 10, true),
            ("SuccessfulCreate", 11, false),
            ("SuccessfulDelete", 11, true),
        ] {
            let events = [
                event("Warning", "FailedCreate", 10),
                event("Normal", reason, second),
            ];
            assert_eq!(
                last_warning(&events).is_some(),
                is_reported,
                "{reason} {second}"
            );
        }
    }
}
