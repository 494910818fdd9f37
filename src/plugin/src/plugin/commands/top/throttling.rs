//! Reads how often the masters' containers reach their CPU limit. Only the container's own cgroup knows that.

use std::{collections::BTreeMap, time::Duration};

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::{ResourceExt as _, api::ListParams};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines},
    process::{Child, ChildStdout},
    time::timeout,
};

use crate::{
    api::label::{self, Component},
    kubernetes::pod::main_status,
    plugin::{cluster::Cluster, output::chart::ratio},
};

/// Answers each line with the counters of cgroup v2 or v1. One shell costs the container less than an `exec` for each interval.
const SCRIPT: &str = "while read -r _; do echo $(cat /sys/fs/cgroup/cpu.stat /sys/fs/cgroup/cpu/cpu.stat 2>/dev/null); done";
const TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct Throttling {
    /// By container ID.
    meters: BTreeMap<String, Meter>,
}

struct Meter {
    pipeline: String,
    kubectl: Child,
    lines: Lines<BufReader<ChildStdout>>,
    /// The throttled periods, and all periods, at the last reading.
    last: Option<[u64; 2]>,
}

impl Throttling {
    /// For each Pipeline where it is known, the fraction of scheduler periods since the last call that were throttled.
    pub(super) async fn read(
        &mut self,
        cluster: &Cluster,
        pipelines: &[String],
    ) -> BTreeMap<String, f64> {
        let names = pipelines.join(",");
        let selector = format!(
            "{} in ({names}),{}={}",
            label::PIPELINE,
            label::ROLE,
            label::ROLE_MASTER
        );
        let masters = timeout(
            TIMEOUT,
            cluster.pods.list(&ListParams::default().labels(&selector)),
        )
        .await;
        let (mut former, mut found) = (std::mem::take(&mut self.meters), BTreeMap::new());
        for pod in masters.into_iter().flatten().flatten() {
            let pipeline = pod
                .labels()
                .get(label::PIPELINE)
                .cloned()
                .unwrap_or_default();
            if !has_cpu_limit(&pod) {
                found.insert(pipeline, 0.0);
            } else if let Some(id) = main_status(&pod).and_then(|it| it.container_id.clone())
                && let Some(meter) = former
                    .remove(&id)
                    .or_else(|| Meter::start(cluster, &pod, pipeline))
            {
                self.meters.insert(id, meter);
            }
        }
        let readings = self
            .meters
            .values_mut()
            .map(|it| timeout(TIMEOUT, it.read()));
        found.extend(join_all(readings).await.into_iter().flatten().flatten());
        found
    }
}

fn has_cpu_limit(pod: &Pod) -> bool {
    let mut containers = pod.spec.iter().flat_map(|it| &it.containers);
    let server = containers.find(|it| it.name == Component::Data.as_str());
    let limits = server.and_then(|it| it.resources.as_ref()?.limits.as_ref());
    limits.is_some_and(|it| it.contains_key("cpu"))
}

impl Meter {
    fn start(cluster: &Cluster, pod: &Pod, pipeline: String) -> Option<Self> {
        let (pod, container) = (pod.name_any(), Component::Data.as_str());
        let words = [
            "exec",
            "--stdin",
            &pod,
            "--container",
            container,
            "--",
            "sh",
            "-c",
            SCRIPT,
        ];
        let mut kubectl = cluster.kubectl.spawn(&words.map(str::to_owned)).ok()?;
        Some(Self {
            pipeline,
            lines: BufReader::new(kubectl.stdout.take()?).lines(),
            kubectl,
            last: None,
        })
    }

    async fn read(&mut self) -> Option<(String, f64)> {
        self.kubectl.stdin.as_mut()?.write_all(b"\n").await.ok()?;
        let line = self.lines.next_line().await.ok()??;
        let counter = |name: &str| {
            line.split(' ')
                .skip_while(|word| *word != name)
                .nth(1)?
                .parse()
                .ok()
        };
        let now: [u64; 2] = [counter("nr_throttled")?, counter("nr_periods")?];
        let before = self.last.replace(now)?;
        let [throttled, periods] = [0, 1].map(|index| now[index].saturating_sub(before[index]));
        Some((self.pipeline.clone(), ratio(throttled, periods)))
    }
}
