//! Applies the same seeded events to a group of one pod and to a plain StatefulSet, and compares what their Services serve.
//!
//! The group must have every key that the plain pod has. A bad edit takes the plain pod down, but the group's pod must keep
//! serving, also after crashes. Evictions and graceful deletions must keep its keys even without a volume. The planner's edit model
//! runs more seeds and more kinds of events.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join;
use integration::{
    bench::plain_pod,
    scene::{Scene, patiently},
};
use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{BORROWED, FIRST, alone, delete_twice, spec};
use crate::{
    bed::{Bed, SETTLE},
    support::{Group, figure},
};

/// The StatefulSet and the Service of both deployments.
const WORKLOAD: &str = "pipeline-demo";

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Event {
    Crash,
    Evict,
    Drain,
    Delete,
    /// The group's pod of this name is deleted too, as soon as it has become master.
    DeleteTwice(&'static str),
    /// The operator is down for the first 20 seconds.
    DeleteUnnoticed,
    ForceDelete,
    GoodEdit,
    BadEdit,
    Rollback,
    Reinstall,
}

const EVENTS: [Event; 12] = [
    Event::Crash,
    Event::Evict,
    Event::Drain,
    Event::Delete,
    Event::DeleteTwice(FIRST),
    Event::DeleteTwice(BORROWED),
    Event::DeleteUnnoticed,
    Event::ForceDelete,
    Event::GoodEdit,
    Event::BadEdit,
    Event::Rollback,
    Event::Reinstall,
];

/// What both manifests say. An edit changes an environment variable, and a bad one takes it from a missing Secret.
#[derive(Clone, Copy)]
struct Manifest {
    has_volume: bool,
    revision: u32,
    is_bad: bool,
}

impl Manifest {
    fn after(self, event: Event) -> Self {
        let (revision, is_bad) = match event {
            Event::GoodEdit => (self.revision + 1, false),
            Event::BadEdit => (self.revision, true),
            Event::Rollback if self.is_bad => (self.revision, false),
            Event::Rollback => (self.revision.saturating_sub(1), false),
            Event::Crash
            | Event::Evict
            | Event::Drain
            | Event::Delete
            | Event::DeleteTwice(_)
            | Event::DeleteUnnoticed
            | Event::ForceDelete
            | Event::Reinstall => return self,
        };
        Self {
            revision,
            is_bad,
            ..self
        }
    }

    fn env(self) -> Value {
        if self.is_bad {
            let source = json!({ "secretKeyRef": { "name": "typo", "key": "revision" } });
            json!([{ "name": "BROKEN", "valueFrom": source }])
        } else {
            json!([{ "name": "REVISION", "value": self.revision.to_string() }])
        }
    }

    fn ours(self) -> Value {
        let mut spec = spec(true);
        let pod = &mut spec["pipeline"];
        pod["storage"] = if self.has_volume {
            json!({ "size": "64Mi", "storageClassName": "shared" })
        } else {
            json!({ "emptyDir": {} })
        };
        pod["podTemplate"] =
            json!({ "spec": { "containers": [{ "name": "pipeline", "env": self.env() }] } });
        spec
    }

    fn plain(self) -> String {
        let [mut set, service] = plain_pod(WORKLOAD, self.has_volume);
        set["spec"]["template"]["spec"]["containers"][0]["env"] = self.env();
        format!("{set}\n---\n{service}")
    }
}

/// Kills the container twice, because the kubelet backs off only from the second crash.
async fn crash(bed: &Bed, scene: &Scene) -> Result<()> {
    for _ in 0..2 {
        let before = scene.pod(FIRST).await?;
        let kill = async || bed.kill_container(scene, FIRST).await;
        patiently("the container is killed", SETTLE, kill).await?;
        patiently("the container restarts", 2 * SETTLE, async || {
            let pod = scene.pod(FIRST).await?;
            ensure!(pod.ready && pod.restarts > before.restarts, "{pod:?}");
            Ok(())
        })
        .await?;
    }
    Ok(())
}

/// Evicts or deletes the pod, and waits for its successor. A pod stays if its PDB refuses the eviction.
async fn remove(bed: &Bed, scene: &Scene, event: Event) -> Result<()> {
    let find = async || scene.pod(FIRST).await;
    let before = patiently("the pod exists", SETTLE, find).await?;
    let replace = async || {
        if matches!(event, Event::Delete | Event::ForceDelete) {
            scene.delete_pod(FIRST, event == Event::ForceDelete).await?;
        } else if let Err(error) = scene.evict_pod(FIRST).await {
            let refusal = error.downcast_ref::<kube::Error>();
            let is_refused = matches!(refusal, Some(kube::Error::Api(it)) if it.code == 429);
            return if is_refused { Ok(()) } else { Err(error) };
        }
        patiently("the pod is replaced", 2 * SETTLE, async || {
            let pod = scene.pod(FIRST).await?;
            ensure!(pod.uid != before.uid && !pod.node.is_empty(), "{pod:?}");
            Ok(())
        })
        .await
    };
    if event == Event::Drain && !before.node.is_empty() {
        Box::pin(bed.cordoned(&[before.node.as_str()], replace)).await
    } else {
        Box::pin(replace()).await
    }
}

/// Deletes the pod while the operator is down, and waits for its successor.
async fn delete_unnoticed(bed: &Bed, scene: &Scene) -> Result<()> {
    let before = scene.pod(FIRST).await?;
    bed.operator_stopped(async || {
        scene.delete_pod(FIRST, false).await?;
        sleep(Duration::from_secs(20)).await;
        Ok(())
    })
    .await?;
    patiently("the pod is replaced", 2 * SETTLE, async || {
        ensure!(scene.pod(FIRST).await?.uid != before.uid, "it was kept");
        Ok(())
    })
    .await
}

async fn keys(scene: &Scene) -> Result<BTreeSet<String>> {
    let ask = async || scene.ask(WORKLOAD, 6379, &["KEYS", "written-*"]).await;
    let keys = patiently("the Service answers", SETTLE, ask).await?;
    Ok(keys.lines().map(str::to_owned).collect())
}

struct Pair<'a> {
    ours: Group<'a>,
    plain: Scene,
    manifest: Manifest,
    /// Whether the group's pod was created from a good spec.
    is_healthy: bool,
}

impl Pair<'_> {
    /// Runs `kubectl` in the plain pod's namespace.
    async fn kubectl(&self, words: &[&str]) -> Result<()> {
        let words = [&["-n", self.plain.namespace.as_str()][..], words].concat();
        self.ours.bed.kubectl(&words).await.map(drop)
    }

    async fn apply(&mut self, event: Event) -> Result<()> {
        let (bed, was_bad) = (self.ours.bed, self.manifest.is_bad);
        self.manifest = self.manifest.after(event);
        match event {
            Event::Crash => {
                if self.is_healthy {
                    crash(bed, &self.ours.scene).await?;
                }
                if !was_bad {
                    crash(bed, &self.plain).await?;
                }
            }
            Event::Evict | Event::Drain | Event::Delete | Event::ForceDelete => {
                let before = self.ours.scene.pod(FIRST).await.ok().map(|it| it.uid);
                remove(bed, &self.ours.scene, event).await?;
                self.is_healthy &= Some(self.ours.scene.pod(FIRST).await?.uid) == before;
                if !was_bad {
                    remove(bed, &self.plain, event).await?;
                }
            }
            Event::DeleteTwice(next) => {
                delete_twice(&self.ours.scene, next).await?;
                remove(bed, &self.plain, Event::Delete).await?;
            }
            Event::DeleteUnnoticed => {
                Box::pin(delete_unnoticed(bed, &self.ours.scene)).await?;
                remove(bed, &self.plain, Event::Delete).await?;
            }
            Event::Reinstall => {
                self.ours.delete().await?;
                self.kubectl(&["delete", "statefulset", WORKLOAD, "--cascade=foreground"])
                    .await?;
                self.is_healthy = false;
            }
            Event::GoodEdit | Event::BadEdit | Event::Rollback => {}
        }
        self.install().await?;
        if was_bad && !self.manifest.is_bad {
            // A StatefulSet may wait forever for the pod that cannot start.
            self.kubectl(&["delete", "pod", FIRST, "--ignore-not-found"])
                .await?;
        }
        self.is_healthy |= !self.manifest.is_bad;
        Ok(())
    }

    async fn install(&self) -> Result<()> {
        self.ours.change(&self.manifest.ours()).await?;
        self.plain.apply(&self.manifest.plain()).await
    }

    /// Waits until both have settled, writes `key` to those that serve, and checks that the group has the plain pod's keys.
    async fn compare(&self, key: &str) -> Result<()> {
        if self.manifest.is_bad {
            if self.is_healthy {
                self.ours.says(&["typo"], SETTLE).await?;
                self.ours.scene.write(key, "1", SETTLE).await?;
            }
            return Ok(());
        }
        self.kubectl(&["rollout", "status", "statefulset", WORKLOAD, "--timeout=5m"])
            .await?;
        alone(&self.ours).await?;
        for scene in [&self.ours.scene, &self.plain] {
            scene.write(key, "1", SETTLE).await?;
        }
        let (ours, plain) = (keys(&self.ours.scene).await?, keys(&self.plain).await?);
        ensure!(
            ours.is_superset(&plain),
            "the group has {ours:?}, and the plain pod {plain:?}"
        );
        Ok(())
    }

    async fn step(&mut self, event: Event, key: &str) -> Result<()> {
        let needs_replica = matches!(event, Event::DeleteTwice(_) | Event::DeleteUnnoticed);
        let hands_over =
            needs_replica || matches!(event, Event::Evict | Event::Drain | Event::Delete);
        // No replica starts after a bad edit.
        let is_bad = self.manifest.is_bad;
        let event = if needs_replica && is_bad {
            Event::Delete
        } else {
            event
        };
        let is_harmless = matches!(event, Event::BadEdit | Event::Crash) || (hands_over && !is_bad);
        let mut before = BTreeSet::new();
        if self.is_healthy && is_harmless {
            before = keys(&self.ours.scene).await?;
        }
        Box::pin(self.apply(event)).await?;
        Box::pin(self.compare(key)).await?;
        if !before.is_empty() {
            let after = keys(&self.ours.scene).await?;
            ensure!(after.is_superset(&before), "{after:?} were {before:?}");
        }
        Ok(())
    }
}

async fn run(bed: &Bed, seed: u64, events: &[Event]) -> Result<()> {
    let namespace = format!("differential-{seed}");
    let mut pair = Pair {
        ours: Group::of(bed, bed.scene(&namespace).await?),
        plain: bed.scene(&format!("{namespace}-plain")).await?,
        manifest: Manifest {
            has_volume: seed.is_multiple_of(2),
            revision: 0,
            is_bad: false,
        },
        is_healthy: true,
    };
    pair.install().await?;
    try_join(pair.ours.scene.client_pod(), pair.plain.client_pod()).await?;
    pair.compare("written-first").await?;
    for (index, &event) in events.iter().enumerate() {
        let key = format!("written-{index}");
        if let Err(error) = Box::pin(pair.step(event, &key)).await {
            let status = pair.ours.said().await.unwrap_or_default();
            return Err(error.context(format!("event {index}, {event:?}; status: {status}")));
        }
    }
    pair.plain.close().await?;
    pair.ours.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn one_pod_is_never_worse_than_a_plain_stateful_set() -> Result<()> {
    let bed = Bed::alone().await?;
    let seeds = match std::env::var("ONE_POD_SEED") {
        Ok(seed) => vec![seed.parse::<u64>()?],
        Err(_) => vec![0, 1, 2],
    };
    for seed in seeds {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let draw = |_| EVENTS[rng.random_range(0..EVENTS.len())];
        let mut events: Vec<Event> = (0..4).map(draw).collect();
        // So few seeds would rarely draw these orders.
        match seed {
            0 => events[..2].copy_from_slice(&[Event::BadEdit, Event::Crash]),
            1 => (events[0], events[1]) = (Event::DeleteTwice(BORROWED), Event::DeleteUnnoticed),
            2 => events[0] = Event::DeleteTwice(FIRST),
            _ => {}
        }
        events.push(Event::Rollback);
        let what = format!("ONE_POD_SEED={seed}");
        figure(&what, format!("{events:?}"));
        let ended = Box::pin(run(&bed, seed, &events)).await;
        ended.with_context(|| format!("{what}: {events:?}"))?;
    }
    Ok(())
}
