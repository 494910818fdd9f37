//! The input of a switchover: the servers of both sides, their commands for each step, and the changes to Kubernetes objects.
//!
//! The plugin decides all of this in advance, so the Job needs rights only on the objects that the script names.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use anyhow::Context as _;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use kube::{
    ResourceExt as _,
    api::{ApiResource, GroupVersionKind},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    api::{Pipeline, ShardedPipeline},
    plugin::source::survey::{member::Role, tunnel::Tls},
};

/// How long the first pause lasts. If the Job dies before it has switched a Service, writes continue by themselves.
pub(crate) const PAUSE: Duration = Duration::from_secs(25);
/// The pause of a side that has lost its Services. It outlasts the servers.
const HOLD: Duration = Duration::from_hours(24 * 3650);

/// Holds passwords, so it has no `Debug`.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Script {
    pub(crate) group: String,
    /// Whether the clients leave the group.
    pub(crate) is_return: bool,
    pub(crate) transfer: Transfer,
    pub(crate) from: Vec<Server>,
    pub(crate) to: Vec<Server>,
    /// As they are to be written.
    pub(crate) services: Vec<Value>,
    /// The addresses of those that clients must find switched when their connections close.
    pub(crate) probes: Vec<SocketAddr>,
    pub(crate) bypasses: Vec<Bypass>,
    /// The Dukes, which a Sentinel client would keep asking for as long as they run.
    pub(crate) dukes: Vec<Change>,
    /// What stops the side that the clients have left.
    pub(crate) changes: Vec<Change>,
    /// The `host:port` by which the old deployment knows its master.
    pub(crate) master_name: Option<String>,
    /// The words of `AUTH` for reading the group's keys.
    pub(crate) client_login: Vec<String>,
}

impl Script {
    /// A move into `group` that has no servers, Services or changes yet.
    pub(crate) const fn new(group: String, transfer: Transfer) -> Self {
        Self {
            group,
            is_return: false,
            transfer,
            from: Vec::new(),
            to: Vec::new(),
            services: Vec::new(),
            probes: Vec::new(),
            bypasses: Vec::new(),
            dukes: Vec::new(),
            changes: Vec::new(),
            master_name: None,
            client_login: Vec::new(),
        }
    }
}

/// The Service of an old proxy, which a return first leads straight to the master.
#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Bypass {
    /// As it is to be written once the proxies have found the master.
    pub(crate) service: Value,
    pub(crate) proxies: Vec<SocketAddr>,
}

/// How the last writes reach the other side.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) enum Transfer {
    Replication,
    /// The Job copies the keys.
    Keys,
    /// They do not: the user has chosen the other side's data.
    None,
}

/// In the order in which they run. `Resume` ends a switchover that has failed.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub(crate) enum Step {
    Pause,
    Promote,
    /// Points replicas and Sentinels at the promoted master's pod.
    Follow,
    Hold,
    /// Sends cluster clients to the Service.
    Redirect,
    Close,
    Shutdown,
    /// Points replicas and Sentinels at [`Script::master_name`].
    Rename,
    /// Restores the settings that need replicas.
    Settle,
    Resume,
}

#[derive(Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Server {
    pub(crate) pod: String,
    pub(crate) address: SocketAddr,
    pub(crate) tls: Option<Tls>,
    /// The words of `AUTH`.
    pub(crate) login: Vec<String>,
    /// On the receiving side, `Master` marks the servers that may become one.
    pub(crate) role: Role,
    /// A server that has restarted since has lost its pause, and perhaps its data.
    pub(crate) run_id: Option<String>,
    /// Whether its offset moves despite the fence, because it lacks `CLIENT PAUSE WRITE` and keeps expiring keys.
    pub(crate) drifts: bool,
    /// For a Sentinel that is to announce the new master, its name for the master.
    pub(crate) announces: Option<String>,
    pub(crate) commands: BTreeMap<Step, Vec<Vec<String>>>,
}

impl Server {
    pub(crate) fn new(pod: &Pod, port: u16, role: Role) -> anyhow::Result<Self> {
        Ok(Self {
            pod: pod.name_any(),
            address: SocketAddr::new(ip(pod)?, port),
            tls: None,
            login: Vec::new(),
            role,
            run_id: None,
            drifts: false,
            announces: None,
            commands: BTreeMap::new(),
        })
    }

    pub(crate) fn add(&mut self, step: Step, words: &[&str]) {
        let words = words.iter().map(|it| (*it).to_owned());
        self.commands.entry(step).or_default().push(words.collect());
    }

    /// Makes writes wait.
    pub(crate) fn add_pause(&mut self) {
        for (step, length) in [(Step::Pause, PAUSE), (Step::Hold, HOLD)] {
            let length = length.as_millis().to_string();
            self.add(step, &["CLIENT", "PAUSE", &length, "WRITE"]);
        }
    }

    /// A client keeps its connection when a Service changes, and may return before its node has the change.
    pub(crate) fn add_close(&mut self) {
        self.add(Step::Close, &["CONFIG", "SET", "bind", "127.0.0.1"]);
        for kind in ["normal", "pubsub"] {
            self.add(Step::Close, &["CLIENT", "KILL", "TYPE", kind]);
        }
    }
}

/// An epoch above every earlier one.
pub(crate) fn epoch() -> i64 {
    Timestamp::now().as_millisecond()
}

/// Makes a Sentinel monitor another address. Unlike `SENTINEL REMOVE`, this keeps its passwords and timers.
///
/// The Sentinel takes the address from a hello message with a newer epoch. The reset removes that message's sender, and the
/// replicas of the previous master.
pub(crate) fn announcement(name: &str, host: &str, port: &str, epoch: i64) -> [Vec<String>; 2] {
    let sender = "0".repeat(40);
    let hello = format!("127.0.0.1,1,{sender},{epoch},{name},{host},{port},{epoch}");
    [
        ["PUBLISH", "__sentinel__:hello", &hello],
        ["SENTINEL", "RESET", name],
    ]
    .map(|words| words.map(str::to_owned).into())
}

pub(crate) fn ip(pod: &Pod) -> anyhow::Result<IpAddr> {
    let ip = pod.status.as_ref().and_then(|it| it.pod_ip.as_ref());
    ip.and_then(|it| it.parse().ok())
        .with_context(|| format!("pod/{} has no IP address", pod.name_any()))
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Change {
    /// The API group, whose version is `v1`.
    pub(crate) api: String,
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) action: Action,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) enum Action {
    Patch(Value),
    /// With the grace period of a pod, in seconds.
    Delete(Option<u32>),
}

impl Change {
    pub(crate) fn new(api: &str, kind: &str, name: &str, action: Action) -> Self {
        Self {
            api: api.to_owned(),
            kind: kind.to_owned(),
            name: name.to_owned(),
            action,
        }
    }

    pub(crate) fn resource(&self) -> ApiResource {
        resource(&self.api, &self.kind)
    }
}

pub(crate) fn resource(api: &str, kind: &str) -> ApiResource {
    let own = [
        ApiResource::erase::<Pipeline>(&()),
        ApiResource::erase::<ShardedPipeline>(&()),
    ];
    let own = own.into_iter().find(|it| it.kind == kind);
    own.unwrap_or_else(|| ApiResource::from_gvk(&GroupVersionKind::gvk(api, "v1", kind)))
}
