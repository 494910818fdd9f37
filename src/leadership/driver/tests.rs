//! The lease against a model of the API server that stalls, and a rival.

use std::{
    convert::Infallible,
    sync::{Arc, Mutex},
};

use http_body_util::BodyExt as _;
use hyper::{Method, Request, Response};
use kube::{Client, client::Body};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::*;

/// A lease, who asked about it, and whether anybody is answered.
#[derive(Clone, Debug)]
struct Model {
    lease: watch::Sender<Option<Value>>,
    requests: Arc<Mutex<Vec<Method>>>,
    answers: watch::Sender<bool>,
}

impl Model {
    fn new() -> Self {
        Self {
            lease: watch::Sender::default(),
            requests: Arc::default(),
            answers: watch::Sender::new(true),
        }
    }

    fn candidate(&self, name: &str) -> Leader {
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let model = self.clone();
        tokio::spawn(async move {
            let mut answers = model.answers.subscribe();
            while let Some((request, answer)) = handle.next_request().await {
                drop(answers.wait_for(|answers| *answers).await);
                let (head, body) = request.into_parts();
                let bytes = body.collect().await.unwrap().to_bytes();
                let (status, value) = model.take(&head.method, serde_json::from_slice(&bytes).ok());
                let body = Body::from(serde_json::to_vec(&value).unwrap());
                answer.send_response(Response::builder().status(status).body(body).unwrap());
            }
        });
        let requests = Client::new(service, "tea");
        Leader::new(requests, self.watches(), "tea", "lease", name.to_owned())
    }

    /// A client whose lists are empty, and whose watches end with the next change.
    fn watches(&self) -> Client {
        let lease = self.lease.clone();
        let service = tower::service_fn(move |request: Request<Body>| {
            let mut changes = lease.subscribe();
            async move {
                let answer = if request.uri().to_string().contains("watch=true") {
                    changes.changed().await.unwrap();
                    json!({ "type": "MODIFIED", "object": *changes.borrow() })
                } else {
                    json!({ "metadata": { "resourceVersion": "1" }, "items": [] })
                };
                let line = format!("{answer}\n").into_bytes();
                Ok::<_, Infallible>(Response::new(Body::from(line)))
            }
        });
        Client::new(service, "tea")
    }

    fn take(&self, method: &Method, written: Option<Value>) -> (u16, Value) {
        let refusal = |code: u16, reason: &str| {
            let status =
                json!({ "kind": "Status", "status": "Failure", "code": code, "reason": reason });
            (code, status)
        };
        self.requests.lock().unwrap().push(method.clone());
        let lease = self.lease.borrow().clone();
        let version = |lease: &Option<Value>| {
            let version = lease
                .as_ref()
                .map(|lease| lease["metadata"]["resourceVersion"].clone());
            version.and_then(|version| version.as_str()?.parse::<u64>().ok())
        };
        let Some(mut written) = written else {
            return lease.map_or_else(|| refusal(404, "NotFound"), |lease| (200, lease));
        };
        if version(&Some(written.clone())) != version(&lease) {
            return refusal(409, "Conflict");
        }
        let next = version(&lease).unwrap_or(0) + 1;
        written["metadata"]["resourceVersion"] = json!(next.to_string());
        self.lease.send_replace(Some(written.clone()));
        (200, written)
    }

    /// Lets nobody be answered until the holder has lost the lead.
    async fn stall(&self, holder: &mut Leader) {
        self.answers.send_replace(false);
        let lost = holder.hold().await;
        assert!(matches!(lost, LeaseLost::Expired { .. }), "{lost}");
        self.answers.send_replace(true);
    }
}

#[tokio::test(start_paused = true)]
async fn a_renewal_is_one_write() {
    let model = Model::new();
    let mut leader = model.candidate("me");
    leader.stand(|| ()).await;
    model.requests.lock().unwrap().clear();
    let LeaseTiming { renew, .. } = LeaseTiming::DEFAULT;
    drop(tokio::time::timeout(renew * 10, leader.hold()).await);
    let requests = model.requests.lock().unwrap().clone();
    assert!((9..=10).contains(&requests.len()), "{requests:?}");
    assert!(requests.iter().all(|method| *method == Method::PUT));
}

#[tokio::test(start_paused = true)]
async fn a_stall_of_five_seconds_costs_no_lead() {
    let model = Model::new();
    let mut leader = model.candidate("me");
    leader.stand(|| ()).await;
    let held = tokio::time::timeout(Duration::from_secs(30), async {
        tokio::join!(leader.hold(), async {
            model.answers.send_replace(false);
            tokio::time::sleep(Duration::from_secs(5)).await;
            model.answers.send_replace(true);
        })
    });
    assert!(held.await.is_err(), "it was lost");
}

#[tokio::test(start_paused = true)]
async fn a_lead_that_nobody_took_is_regained() {
    let model = Model::new();
    let mut leader = model.candidate("me");
    leader.stand(|| ()).await;
    let begun = Instant::now();
    model.stall(&mut leader).await;
    assert!(begun.elapsed() <= LeaseTiming::DEFAULT.give_up);
    assert!(leader.regain().await);
    assert!(leader.election.leads(Instant::now()));
}

#[tokio::test(start_paused = true)]
async fn a_lead_that_another_had_is_not_regained() {
    let model = Model::new();
    let (mut leader, mut rival) = (model.candidate("me"), model.candidate("rival"));
    leader.stand(|| ()).await;
    model.stall(&mut leader).await;
    rival.stand(|| ()).await;
    assert!(!leader.regain().await);
    // Nor when it was given back meanwhile.
    rival.give_back().await;
    assert!(!leader.regain().await);
    leader.stand(|| ()).await;
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_is_given_back_is_taken_at_once() {
    let model = Model::new();
    let (mut leader, mut standby) = (model.candidate("me"), model.candidate("standby"));
    leader.stand(|| ()).await;
    let LeaseTiming { renew, .. } = LeaseTiming::DEFAULT;
    let leave = async {
        drop(tokio::time::timeout(renew * 2 + renew / 4, leader.hold()).await);
        leader.give_back().await;
        Instant::now()
    };
    let ((), given_back) = tokio::join!(standby.stand(|| ()), leave);
    assert_eq!(given_back.elapsed(), Duration::ZERO);
}
