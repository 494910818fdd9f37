//! Reads from the agents' metrics how full a group is, and how long its writes were delayed. The status lacks these figures.

use std::{collections::BTreeMap, str::FromStr, time::Duration};

use futures::{StreamExt as _, stream};
use k8s_openapi::api::core::v1::Pod;
use kube::{Client, Resource as _, core::Request};
use serde::Serialize;
use tokio::time::sleep;

use crate::{
    api::{AGENT_PORT, Pipeline},
    plugin::output::{
        chart::{percent, ratio, rounded},
        table::size,
    },
};

const REQUESTS_MAX: usize = 32;
/// The time for all agents together, so that a lost node does not hold up the rest of the output.
const TIMEOUT: Duration = Duration::from_secs(1);
/// No server holds this many bytes. A page that reports more counts as unknown.
const IMPLAUSIBLE: u64 = 1 << 46;

/// The metrics pages of agents, by pod.
#[derive(Debug, Default)]
pub(crate) struct Pages(pub(crate) BTreeMap<String, String>);

impl Pages {
    /// Leaves out the agents that the user may not ask, or that do not reply in time.
    pub(crate) async fn read(client: &Client, namespace: &str, pipelines: &[Pipeline]) -> Self {
        let mut requests = Vec::new();
        for pod in pipelines.iter().flat_map(data_pods) {
            requests.push(async move {
                let page = ask(client, namespace, &pod).await?;
                Some((pod, page))
            });
        }
        let pages = stream::iter(requests).buffer_unordered(REQUESTS_MAX);
        let pages: Vec<_> = pages.take_until(sleep(TIMEOUT)).collect().await;
        Self(pages.into_iter().flatten().collect())
    }
}

/// Reads one agent's metrics page through the API server's proxy.
async fn ask(client: &Client, namespace: &str, pod: &str) -> Option<String> {
    let request = Request::new(Pod::url_path(&(), Some(namespace)));
    let target = format!("{pod}:{AGENT_PORT}");
    let built = request.get_subresource("proxy/metrics", &target).ok()?;
    client.request_text(built).await.ok()
}

/// What one server uses, in bytes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Usage {
    /// What counts against `maxmemory`.
    pub(crate) used: u64,
    /// The most since the agent started. It is the present use for an agent that does not report it.
    pub(crate) peak: u64,
    /// 0 if there is none.
    pub(crate) max_memory: u64,
    /// The container's memory limit, or 0 if it has none.
    pub(crate) limit: u64,
    /// The size of the data directory, if the agent reports it.
    pub(crate) files: Option<u64>,
}

impl Usage {
    /// `None` if the user may not ask the agent, or if it does not report the memory.
    pub(crate) async fn read(client: &Client, namespace: &str, pod: &str) -> Option<Self> {
        Self::parse(&ask(client, namespace, pod).await?)
    }

    fn parse(page: &str) -> Option<Self> {
        let bytes = |metric: &str| sample::<u64>(page, metric).filter(|it| *it < IMPLAUSIBLE);
        let (used, max_memory) = memory_in(page).filter(|it| it.0.max(it.1) < IMPLAUSIBLE)?;
        Some(Self {
            used,
            peak: bytes("duke_agent_memory_peak_bytes").unwrap_or(0).max(used),
            max_memory,
            limit: bytes("duke_agent_memory_limit_bytes").unwrap_or(0),
            files: bytes("duke_agent_disk_used_bytes"),
        })
    }

    /// The data as a percentage of `maxmemory`, if there is one.
    pub(crate) fn percent(&self) -> Option<f64> {
        share_of(self.used, self.max_memory)
    }
}

fn sample<T: FromStr>(page: &str, metric: &str) -> Option<T> {
    let mut samples = page.lines().filter_map(|it| it.split_once(' '));
    samples.find(|(name, _)| *name == metric)?.1.parse().ok()
}

/// The bytes in use, and `maxmemory`.
fn memory_in(page: &str) -> Option<(u64, u64)> {
    // A running server always uses some memory.
    let used = sample::<u64>(page, "duke_agent_memory_used_bytes").filter(|it| *it > 0)?;
    Some((used, sample(page, "duke_agent_maxmemory_bytes")?))
}

fn share_of(used: u64, most: u64) -> Option<f64> {
    (most > 0).then(|| rounded(100.0 * ratio(used, most)))
}

fn data_pods(pipeline: &Pipeline) -> Vec<String> {
    let nodes = pipeline.status.iter().flat_map(|it| &it.nodes);
    let own = nodes.filter(|it| pipeline.names().ordinal(&it.pod).is_some());
    own.map(|it| it.pod.clone()).collect()
}

/// The figures of one group.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Capacity {
    /// What counts against `maxmemory`.
    used_bytes: u64,
    /// 0 if there is none.
    max_memory_bytes: u64,
    used_percent: Option<f64>,
    /// Summed over the agents since each one started, because a replica's agent also delays the master's writes.
    writes_delayed_seconds: f64,
}

impl Capacity {
    /// Uses the master's memory, or else that of the fullest server. `None` if no agent reports any.
    pub(crate) fn of(pipeline: &Pipeline, pages: &Pages) -> Option<Self> {
        let memory = |pod: &String| memory_in(pages.0.get(pod)?);
        let pods = data_pods(pipeline);
        let master = pipeline.status.as_ref()?.master.as_ref();
        let (used, most) = master
            .and_then(memory)
            .or_else(|| pods.iter().filter_map(memory).max())?;
        let delays = pods.iter().filter_map(|pod| {
            sample::<f64>(pages.0.get(pod)?, "duke_agent_writes_delayed_seconds_total")
        });
        Some(Self {
            used_bytes: used,
            max_memory_bytes: most,
            used_percent: share_of(used, most),
            // An empty sum is a negative zero.
            writes_delayed_seconds: rounded(delays.sum::<f64>().abs()),
        })
    }

    /// The memory in use, and the delay.
    pub(crate) fn cells(&self) -> [String; 2] {
        let (used, most) = (self.used_bytes, self.max_memory_bytes);
        let share = if most == 0 {
            "no maxmemory".to_owned()
        } else {
            format!("{} of maxmemory", percent(used, most))
        };
        [
            format!("{} ({share})", size(used)),
            format!("{} s", self.writes_delayed_seconds),
        ]
    }

    /// One line, with its line break.
    pub(crate) fn summary(&self) -> String {
        let [memory, delay] = self.cells();
        format!("Data: {memory}. Writes delayed since the pods started: {delay}.\n")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn page(used: u64, most: u64, delayed: &str) -> String {
        format!(
            "# TYPE duke_agent_memory_used_bytes gauge\nduke_agent_memory_used_bytes {}\nduke_agent_maxmemory_bytes {}\n\
             duke_agent_writes_delayed_seconds_total {delayed}\n# EOF\n",
            used << 20,
            most << 20,
        )
    }

    /// The second pod is the master.
    fn capacity(pages: &[String]) -> Option<Capacity> {
        let pods = ["pipeline-shop-0", "pipeline-shop-1"];
        let nodes = pods.map(|pod| json!({ "pod": pod, "revision": "1" }));
        let status = json!({ "master": pods[1], "nodes": nodes });
        let pipeline = json!({ "metadata": { "name": "shop" }, "spec": {}, "status": status });
        let pages = pods
            .map(str::to_owned)
            .into_iter()
            .zip(pages.iter().cloned());
        Capacity::of(
            &serde_json::from_value(pipeline).unwrap(),
            &Pages(pages.collect()),
        )
    }

    #[test]
    fn the_share_is_the_masters_and_the_delay_is_that_of_all_agents() {
        let found = capacity(&[page(390, 400, "0.25"), page(340, 400, "1.0")]).unwrap();
        assert_eq!(
            found.summary(),
            "Data: 340 MiB (85% of maxmemory). Writes delayed since the pods started: 1.25 s.\n"
        );
        let expected = json!({
            "usedBytes": 356_515_840, "maxMemoryBytes": 419_430_400, "usedPercent": 85.0, "writesDelayedSeconds": 1.25,
        });
        assert_eq!(json!(found), expected);
    }

    #[test]
    fn an_older_agent_reports_no_peak_and_no_files() {
        let older = page(20, 400, "0.0");
        let usage = Usage::parse(&older).unwrap();
        assert_eq!((usage.peak, usage.files), (20 << 20, None));
        let newer =
            format!("duke_agent_memory_peak_bytes 99000000\nduke_agent_disk_used_bytes 7\n{older}");
        let usage = Usage::parse(&newer).unwrap();
        assert_eq!((usage.peak, usage.files), (99_000_000, Some(7)));
        assert_eq!(Usage::parse(&page(1 << 40, 400, "0.0")), None);
    }

    #[test]
    fn a_replica_stands_in_for_a_master_that_does_not_reply() {
        let found = capacity(&[page(20, 0, "0.0")]).unwrap();
        assert_eq!(found.cells(), ["20 MiB (no maxmemory)", "0 s"]);
        assert!(found.used_percent.is_none());
    }

    #[test]
    fn nothing_is_shown_without_an_agent_that_has_the_figures() {
        let older = "duke_agent_server_ready 1\n# EOF\n".to_owned();
        assert!(capacity(&[]).is_none());
        assert!(capacity(&[older, page(0, 0, "0.0")]).is_none());
    }
}
