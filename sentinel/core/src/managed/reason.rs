//! Explains why the group has no master, why no failover is happening, or why this Duke cannot take part in one.
//!
//! The text is the `reason` field of `DUKE STATUS`. It is derived from the same state and functions as the decisions,
//! so that it stays consistent with them. This module changes no state.

use std::net::SocketAddr;

use crate::{
    group::{ballot::NOBODY_FIT, choice::GroupView},
    managed::{Managed, node::Node},
};

/// The most servers that a reason lists individually.
const TOLD_MAX: usize = 8;
/// The reason when only a request is missing for a failover.
pub(super) const AWAITS_REQUEST: &str =
    "the master is down and automatic failover is off: request a switchover";

impl Managed {
    /// What currently prevents a failover, or this Duke's participation in one. Empty if nothing does.
    pub(crate) fn reason(&self) -> String {
        let durable = &self.durable;
        if durable.roster.members().is_empty() {
            return "this Duke has not received the member list yet".to_owned();
        }
        if self.outbox.is_failing() {
            return "this Duke cannot write its state file and takes no part in elections: check its disk"
                .to_owned();
        }
        if !durable.memory {
            return "this Duke has no election state: it is waiting for a majority of the Dukes, or for bootstrap"
                .to_owned();
        }
        if !durable.roster.members().contains_key(&durable.id) {
            return "this Duke does not belong to its group any more".to_owned();
        }
        if !self.may_stand() {
            return format!(
                "this Duke is waiting for a majority to confirm member list {}",
                durable.roster.version()
            );
        }
        if let Some(rival) = self.rival() {
            return format!(
                "Duke {} reports a different master for the same epoch, {}",
                rival.id,
                rival
                    .hello
                    .as_ref()
                    .map_or_else(String::new, |hello| hello.master.to_string())
            );
        }
        let is_settled = self.master_down().is_none() && durable.master.is_some();
        if is_settled || self.master_change.is_on() {
            return String::new();
        }
        if !self.agreement.is_reached() {
            let finding = self.finding();
            if finding.gone && !finding.down {
                return "the master's process appears to have exited: waiting for a majority of the Dukes and the replicas to \
                        confirm it"
                    .to_owned();
            }
            let count = self.decisive_count();
            let (found, needed) = (count.all(), count.needed);
            return format!("{found} of the required {needed} Dukes report the master as down");
        }
        if let Some(node) = self.last_copy.awaited() {
            return format!(
                "the master crashed, and {node} is saving the last copy of the data before its promotion"
            );
        }
        if durable.roster.nodes().is_empty() {
            return "this Duke has not received the list of servers yet".to_owned();
        }
        let group = durable.master.map(|master| self.group_view(master));
        match group.and_then(|group| group.obstacle()) {
            None if self.awaits_request() => AWAITS_REQUEST.to_owned(),
            None => String::new(),
            Some(NOBODY_FIT) => self.nobody_fit(),
            Some(_) => "too few Dukes are reachable to elect a failover leader".to_owned(),
        }
    }

    /// Explains for each server why it cannot replace the failed master.
    pub(crate) fn nobody_fit(&self) -> String {
        let Some(master) = self.durable.master else {
            return String::new();
        };
        let group = self.group_view(master);
        let best = group.best();
        let tell = |node: &Node| format!("{} {}", node.address, self.hindrance(node, &group, best));
        let mut told: Vec<String> = self.nodes.values().map(tell).collect();
        let is_barred = |best| {
            group
                .nodes
                .get(&best)
                .is_some_and(|said| said.bar.is_some())
        };
        let is_free = |best| group.awaited_by(best).is_empty() && !is_barred(best);
        if group.needs_witnesses() && best.is_some_and(is_free) {
            let (count, needed) = (group.witnesses().count(), group.needed_witnesses);
            told.insert(0, if count < needed {
                format!(
                    "too few servers still have the writes that they confirmed ({count} of {needed}): a write may be lost"
                )
            } else {
                "no server has every confirmed write".to_owned()
            });
        }
        let more = told.len().saturating_sub(TOLD_MAX);
        told.truncate(TOLD_MAX);
        if more > 0 {
            told.push(format!("and {more} more"));
        }
        format!("no server can be promoted: {}", told.join("; "))
    }

    /// Why this server is not promoted. `best` is the highest-ranked candidate.
    fn hindrance(
        &self,
        node: &Node,
        group: &GroupView<'_, SocketAddr>,
        best: Option<SocketAddr>,
    ) -> String {
        let awaited = group.awaited_by(node.address).into_iter();
        let awaited: Vec<String> = awaited.map(|it| it.to_string()).collect();
        let obstacle = group
            .nodes
            .get(&node.address)
            .and_then(|said| said.data.obstacle());
        let is_master = node.address == group.master;
        let has_claim = best == Some(node.address) || (!is_master && obstacle.is_none());
        let title = if is_master { "the master, " } else { "" };
        let why = if node.link.refusal.is_some() {
            "rejects this Duke's connection"
        } else if has_claim && !awaited.is_empty() {
            &format!(
                "waits for {}, which may have more data",
                awaited.join(" and ")
            )
        } else if let Some(bar) = self.promotion_bar(node).filter(|_| has_claim) {
            bar.reason()
        } else if !is_master {
            obstacle.unwrap_or("is eligible")
        } else if !node.is_known() {
            "is unreachable"
        } else if self.has_displaced_master(node) {
            return "was the master's address, and is another server's now".to_owned();
        } else if node.info.loading {
            "is loading its data"
        } else if node.is_master() {
            "has its data but does not answer PING"
        } else if node.info.keys == 0 {
            "restarted empty"
        } else {
            "restarted, but other servers may have more data"
        };
        format!("{title}{why}")
    }
}
