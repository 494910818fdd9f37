//! The condition `Spread`: whether the data pods and the Dukes are spread over nodes and zones. Pure.
//!
//! After nodes were drained one by one, a single node may hold both the master and a majority of the Dukes. If it fails, the
//! Dukes cannot replace the master. The status reports this until [`crate::controller::plan::master::membership::respread`] has
//! rescheduled a Duke.

use std::collections::BTreeSet;

use crate::{
    api::{ConditionStatus, ConditionType, Reason, Verdict},
    controller::{
        observe::PodFacts,
        plan::{
            input::view::{GroupView, majority},
            master::membership::crowd::Crowd,
        },
    },
};

/// The condition `Spread`.
#[must_use]
pub fn verdict(now: &GroupView<'_>) -> Verdict {
    let problem = single_node(now)
        .map(|message| (Reason::SingleNode, message))
        .or_else(|| Some((Reason::NodeCrowded, crowded(now)?)))
        .or_else(|| Some((Reason::SingleZone, single_zone(now)?)));
    let crowded_zone = crowded_zone(now);
    // With two zones, one of them has a majority however the Dukes are placed.
    let avoidable = crowded_zone.clone().filter(|(_, zones)| *zones > 2);
    let problem = problem.or_else(|| {
        let (message, _) = avoidable?;
        let remedy =
            "add a topology spread constraint for zones to the Dukes, or delete one of those pods";
        Some((Reason::SingleZone, format!("{message}; {remedy}")))
    });
    let truth = ConditionStatus::from(problem.is_none());
    let spread = "the operator found no avoidable concentration of data pods or Dukes";
    let spread = match crowded_zone {
        Some((message, _)) => format!("{spread}, but {message}; that needs a third zone"),
        None => spread.to_owned(),
    };
    let (reason, message) = problem.unwrap_or((Reason::AsWanted, spread));
    Verdict {
        kind: ConditionType::Spread,
        truth,
        reason,
        message,
    }
}

fn single_node(now: &GroupView<'_>) -> Option<String> {
    let node = shared_place(now, |facts| facts.node.as_deref())?;
    Some(format!(
        "all data pods run on node {node}, so its failure affects every copy of the data; add \
         nodes, and require pod anti-affinity or a topology spread constraint{}",
        volume_advice(now)
    ))
}

fn volume_advice(now: &GroupView<'_>) -> &'static str {
    if now
        .observed
        .data
        .iter()
        .all(|pod| pod.facts.claim.is_none())
    {
        return "";
    }
    ". A local or zonal volume pins its pod, so first move the replicas: with a WaitForFirstConsumer StorageClass, \
     delete the PVC and pod of one replica at a time, while the group is Ready"
}

/// Nodes are not watched: only a Duke elsewhere shows that the cluster has another zone.
fn single_zone(now: &GroupView<'_>) -> Option<String> {
    let zone = shared_place(now, |facts| facts.zone.as_deref())?;
    let dukes = now.observed.dukes.iter();
    let other = dukes
        .filter_map(|duke| duke.facts.zone.as_deref())
        .find(|other| *other != zone)?;
    Some(format!(
        "all data pods run in zone {zone}, although the cluster also has zone {other}; add a \
         topology spread constraint for zones{}",
        volume_advice(now)
    ))
}

/// Describes a zone that holds a majority of several Dukes, and counts the zones in which the group has pods.
fn crowded_zone(now: &GroupView<'_>) -> Option<(String, usize)> {
    let dukes = now
        .observed
        .dukes
        .iter()
        .map(|pod| &pod.facts)
        .filter(|it| !it.terminating);
    let pods = dukes
        .clone()
        .chain(now.observed.data.iter().map(|pod| &pod.facts));
    let zones: BTreeSet<&str> = pods.filter_map(|it| it.zone.as_deref()).collect();
    let enough = majority(now.desired.dukes).max(2);
    let count = |zone: &str| {
        dukes
            .clone()
            .filter(|it| it.zone.as_deref() == Some(zone))
            .count()
    };
    let zone = zones
        .iter()
        .find(|zone| zones.len() > 1 && count(zone) >= enough)?;
    let message =
        format!("zone {zone} has a majority of the Dukes, so its loss would stop failover");
    Some((message, zones.len()))
}

/// The node or zone of all scheduled data pods, if there are several and they share it.
fn shared_place<'a>(now: &GroupView<'a>, place: fn(&PodFacts) -> Option<&str>) -> Option<&'a str> {
    let pods = now.observed.data.iter().map(|pod| &pod.facts);
    let scheduled = pods.filter(|facts| facts.node.is_some() && !facts.is_over());
    let places: Vec<&str> = scheduled.map(place).collect::<Option<_>>()?;
    let (first, others) = places.split_first()?;
    (!others.is_empty() && others.iter().all(|other| other == first)).then_some(*first)
}

/// The message for a node with a majority of the Dukes. `None` if there is none, or no better placement is known.
#[must_use]
pub fn crowded(now: &GroupView<'_>) -> Option<String> {
    let crowd = Crowd::of(now)?;
    let (node, room) = (crowd.node, crowd.room());
    let master = now.master.map(|master| &master.facts);
    let and_the_master = match master {
        Some(facts) if facts.node.as_deref() == Some(node) => " and so does the master",
        Some(_) | None => "",
    };
    Some(format!(
        "{} run on node {node}{and_the_master}, while {room}: if {node} fails, too few Dukes \
         remain for a failover. The operator reschedules one of them once the group has been \
         stable for a minute; if it stays on that node, check the pod's events",
        crowd.dukes.join(" and "),
    ))
}
