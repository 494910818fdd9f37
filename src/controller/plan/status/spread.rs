//! Whether the data pods and the Dukes are spread over nodes. Pure.
//!
//! After nodes were drained one after the other, one of them may hold a majority of the Dukes and
//! the master: lost together, the group cannot replace its master by itself. The status says so until
//! [`crate::controller::plan::master::membership::respread`] has had one of them scheduled anew.

pub use crate::controller::plan::master::membership::crowd::{Crowd, has_room};
use crate::{
    api::condition::{ConditionStatus, ConditionType, Reason, Verdict},
    controller::{observe::PodFacts, plan::situation::Situation},
};

/// The condition `Spread`.
#[must_use]
pub fn verdict(now: &Situation<'_>) -> Verdict {
    let problem = single_node(now)
        .map(|message| (Reason::SingleNode, message))
        .or_else(|| Some((Reason::NodeCrowded, crowded(now)?)))
        .or_else(|| Some((Reason::SingleZone, single_zone(now)?)));
    let truth = ConditionStatus::from(problem.is_none());
    let spread = "the operator found no avoidable concentration of data pods or Dukes";
    let (reason, message) = problem.unwrap_or_else(|| (Reason::AsWanted, spread.to_owned()));
    Verdict {
        kind: ConditionType::Spread,
        truth,
        reason,
        message,
    }
}

fn single_node(now: &Situation<'_>) -> Option<String> {
    let node = shared_place(now, |facts| facts.node.as_deref())?;
    Some(format!(
        "all data pods run on node {node}, so its failure affects every copy of the data; add \
         nodes, and require pod anti-affinity or a topology spread constraint"
    ))
}

/// Nodes are not watched: only a Duke elsewhere shows that the cluster has another zone.
fn single_zone(now: &Situation<'_>) -> Option<String> {
    let zone = shared_place(now, |facts| facts.zone.as_deref())?;
    let dukes = now.seen.dukes.iter();
    let other = dukes
        .filter_map(|duke| duke.facts.zone.as_deref())
        .find(|other| *other != zone)?;
    Some(format!(
        "all data pods run in zone {zone}, although the cluster also has zone {other}; add a \
         topology spread constraint for zones"
    ))
}

/// The node or zone of all scheduled data pods, if there are several and they share it.
fn shared_place<'a>(now: &Situation<'a>, place: fn(&PodFacts) -> Option<&str>) -> Option<&'a str> {
    let pods = now.seen.data.iter().map(|pod| &pod.facts);
    let scheduled = pods.filter(|facts| facts.node.is_some() && !facts.is_over());
    let places: Vec<&str> = scheduled.map(place).collect::<Option<_>>()?;
    let (first, others) = places.split_first()?;
    (!others.is_empty() && others.iter().all(|other| other == first)).then_some(*first)
}

/// What is wrong with the spread, as a sentence; `None` if nothing is, or nothing better is known.
#[must_use]
pub fn crowded(now: &Situation<'_>) -> Option<String> {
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
