//! Publishes Kubernetes events, without retries. `publish` delays a reconcile by at most 200 ms, and lets a slower request continue
//! in the background, because the reconcile may have a master change to handle.

use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{Event, Recorder};
use tokio::time::timeout;
use tracing::{Instrument as _, warn};

/// How long a reconcile waits for an event to be accepted.
const EVENT_PATIENCE: Duration = Duration::from_millis(200);

/// Where events go.
pub struct EventSink<'a> {
    /// Shared by all reconciles, because only the same recorder merges repeated events.
    pub recorder: &'a Recorder,
    /// The Pipeline.
    pub subject: ObjectReference,
}

impl std::fmt::Debug for EventSink<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("EventSink")
            .field("subject", &self.subject)
            .finish_non_exhaustive()
    }
}

/// Publishes an event. A slow request continues in the background, because the reconcile may have a
/// master change to handle.
pub(crate) async fn publish(sink: &EventSink<'_>, event: Event) {
    let (recorder, subject) = (sink.recorder.clone(), sink.subject.clone());
    let sending = async move { send(&recorder, &event, &subject).await };
    drop(timeout(EVENT_PATIENCE, tokio::spawn(sending.in_current_span())).await);
}

/// Sends an event without retrying. The status has the same information if it is lost.
pub(crate) async fn send(recorder: &Recorder, event: &Event, subject: &ObjectReference) {
    if let Err(error) = recorder.publish(event, subject).await {
        warn!(reason = event.reason, %error, "failed to publish an event");
    }
}
