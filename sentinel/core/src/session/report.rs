//! Builds the replies to `SENTINEL MASTER`, `REPLICAS`, `SENTINELS` and `CKQUORUM` for both modes.
//!
//! Fields keep Redis Sentinel's order, because tools and its own test suite read some of them by position.

use std::{fmt::Display, time::Duration};

use duke_resp::Frame;

use crate::{
    group::evidence::Opinion,
    info::{Info, Role},
    link::Link,
    time::{Time, millis},
};

/// One row of a reply, as an array of bulk strings.
pub(crate) fn row<const N: usize>(words: [&str; N]) -> Frame {
    Frame::Array(words.map(|word| Frame::bulk(word.to_owned())).into())
}

/// The fields that masters, replicas and sentinels have in common.
#[derive(Debug)]
pub(crate) struct Instance<'a, P> {
    pub(crate) name: String,
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) run_id: &'a str,
    pub(crate) flags: String,
    pub(crate) link: &'a Link<P>,
    /// How many masters share the connection.
    pub(crate) shared: usize,
    /// The `failover-state`, during a failover.
    pub(crate) failover: Option<&'static str>,
    /// When the last reply to PING arrived, including errors.
    pub(crate) replied: Time,
    pub(crate) down: Option<Time>,
    pub(crate) agreed_down: Option<Time>,
    /// Why the instance rejects our connections.
    pub(crate) refusal: Option<&'a str>,
    pub(crate) down_after: Duration,
}

/// Fields in order.
#[derive(Debug)]
pub(crate) struct Fields {
    now: Time,
    all: Vec<(Frame, Frame)>,
}

impl Fields {
    pub(crate) fn new(now: Time) -> Self {
        let all = Vec::new();
        Self { now, all }
    }

    pub(crate) fn of<P>(now: Time, it: Instance<'_, P>) -> Self {
        let mut fields = Self::new(now);
        fields.add("name", it.name);
        fields.add("ip", it.host);
        fields.add("port", it.port);
        fields.add("runid", it.run_id);
        fields.add("flags", it.flags);
        fields.add("link-pending-commands", it.link.pending().len());
        fields.add("link-refcount", it.shared);
        if let Some(state) = it.failover {
            fields.add("failover-state", state);
        }
        fields.add_age("last-ping-sent", it.link.silent_since());
        fields.add_age("last-ok-ping-reply", Some(it.link.answered));
        fields.add_age("last-ping-reply", Some(it.replied));
        if it.down.is_some() {
            fields.add_age("s-down-time", it.down);
        }
        if it.agreed_down.is_some() {
            fields.add_age("o-down-time", it.agreed_down);
        }
        if let Some(refusal) = it.refusal {
            fields.add("disconnected-reason", refusal);
        }
        fields.add("down-after-milliseconds", millis(it.down_after));
        fields
    }

    pub(crate) fn add(&mut self, key: &'static str, value: impl Display) {
        self.add_frame(key, Frame::bulk(value.to_string()));
    }

    pub(crate) fn add_frame(&mut self, key: &'static str, value: Frame) {
        self.all.push((Frame::bulk(key), value));
    }

    /// Adds the milliseconds elapsed since `since`, or 0 for `None`.
    pub(crate) fn add_age(&mut self, key: &'static str, since: Option<Time>) {
        self.add(key, since.map_or(0, |since| millis(self.now.since(since))));
    }

    /// Adds the age of a server's last `INFO`, its reported role, and how long it has had that role.
    pub(crate) fn add_role(&mut self, informed: Option<Time>, role: &str, since: Time) {
        self.add_age("info-refresh", informed);
        self.add("role-reported", role);
        self.add_age("role-reported-time", Some(since));
    }

    /// Adds a replica's link to its master. `announced` replaces the master address that the replica reports.
    pub(crate) fn add_replication(&mut self, info: &Info, announced: Option<(&str, u16)>) {
        let (status, host, named) = match &info.role {
            Role::Replica {
                host,
                port,
                link_up,
                ..
            } => (if *link_up { "ok" } else { "err" }, host.as_str(), *port),
            Role::Master | Role::Unknown => ("err", "?", 0),
        };
        let (host, port) = announced.unwrap_or((host, named));
        let link_down = info.link_down_seconds.saturating_mul(1000);
        self.add("master-link-down-time", link_down);
        self.add("master-link-status", status);
        self.add("master-host", host);
        self.add("master-port", port);
    }

    /// Adds the age of another sentinel's last hello, and its last vote.
    pub(crate) fn add_word(&mut self, last_hello: Option<Time>, opinion: &Opinion) {
        self.add_age("last-hello-message", last_hello);
        let vote = opinion.vote();
        let (leader, epoch) = vote.map_or(("?", 0), |(leader, epoch)| (leader, *epoch));
        self.add("voted-leader", leader);
        self.add("voted-leader-epoch", epoch);
    }

    pub(crate) fn frame(self) -> Frame {
        Frame::Map(self.all)
    }
}

/// Joins the flags that are set with commas, as Redis Sentinel does.
pub(crate) fn joined(flags: &[(bool, &str)]) -> String {
    let set = flags.iter().filter(|(set, _)| *set).map(|(_, name)| *name);
    set.collect::<Vec<_>>().join(",")
}

/// The reply to `SENTINEL CKQUORUM`: whether `usable` sentinels reach both the quorum and a majority. `fault` is any
/// other obstacle to a failover, and `hints` are appended to a negative reply.
pub(crate) fn quorum_reply(
    usable: usize,
    quorum: usize,
    majority: usize,
    fault: Option<&'static str>,
    hints: &[String],
) -> Frame {
    let short = "Not enough available Sentinels to reach the specified quorum for this master";
    let weak = "Not enough available Sentinels to reach the majority and authorize a failover";
    let lacks = [
        fault,
        (usable < quorum).then_some(short),
        (usable < majority).then_some(weak),
    ];
    let mut lacks: Vec<&str> = lacks.into_iter().flatten().collect();
    if lacks.is_empty() {
        return Frame::simple(format!(
            "OK {usable} usable Sentinels. Quorum and failover authorization can be reached"
        ));
    }
    lacks.extend(hints.iter().map(String::as_str));
    let lacks = lacks.join(". ");
    Frame::error(format!("NOQUORUM {usable} usable Sentinels. {lacks}"))
}
