//! Compares the server's view of the cluster with that of its shard's master, and decides the steps that make it a member. Does no
//! I/O.
//!
//! When the Dukes promote a replica, they have the cluster forget unreachable servers, so that an abandoned master cannot depose
//! its successor. Such an identity must never return: a former member that the master no longer lists sends no `MEET`, and is
//! restarted with a new identity.

use std::iter;
use std::time::Duration;

use tokio::time::Instant;

use super::view::{Address, Node, View};

/// The Dukes report a new master a few milliseconds after its promotion, so one observation proves nothing.
const CONFIRMATION: Duration = Duration::from_millis(100);
/// How long gossip gets to move a replica to the new master.
const GOSSIP: Duration = Duration::from_secs(1);
/// How long it gets to demote a former master. A switchover pauses that server's writes for longer.
const DEMOTION: Duration = Duration::from_secs(3);
/// The interval between attempts to join. On Redis, a repeated `CLUSTER REPLICATE` restarts the sync.
const RETRY: Duration = Duration::from_secs(1);
/// How long a promoted replica may wait for a majority of the Dukes. They may have replaced it with a server of the same epoch, and
/// Valkey reintroduces itself to the cluster after `cluster-node-timeout` (15 s), even when it was forgotten.
const ABANDONMENT: Duration = Duration::from_secs(8);
/// A server that still answers this long after `SIGTERM` has failed to save.
const SHUTDOWN: Duration = Duration::from_secs(5);

/// The master that most Dukes report.
#[derive(Debug)]
pub(super) enum Master {
    Myself,
    /// Another server, which confirms that role in this view.
    Other(View),
    Unknown,
}

#[derive(Clone, Copy, Debug, Default)]
enum Promotion {
    /// The Dukes have confirmed it. A bootstrap from behind a placeholder needs no confirmation.
    #[default]
    Accepted,
    /// The server is a replica of a real master.
    Possible,
    /// First seen at this time.
    Unconfirmed(Instant),
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Step {
    Meet(Address),
    Replicate(String),
    Forget(String),
    /// Stop the server cleanly, for this reason.
    Restart(&'static str),
    Kill,
}

/// How the server differs from a replica that its master knows.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Difference {
    Forgotten,
    StillMaster,
    NotMet,
    OtherMaster,
}

/// What has been observed of one identity.
#[derive(Debug, Default)]
pub(super) struct Membership {
    id: String,
    promotion: Promotion,
    was_member: bool,
    is_listed: bool,
    /// The current difference, the master that it refers to, and since when it has lasted.
    difference: Option<(Difference, String, Instant)>,
    met: Option<Instant>,
    terminated: Option<Instant>,
}

impl Membership {
    /// Whether the master listed this identity when it was last asked.
    pub(super) const fn is_listed(&self) -> bool {
        self.is_listed
    }

    /// Whether the master is known, and the server is not yet a listed replica of it.
    pub(super) const fn is_joining(&self) -> bool {
        self.difference.is_some()
    }

    /// The next steps. `is_outdated` means that the server follows a placeholder whose files have changed.
    pub(super) fn next(
        &mut self,
        own: &View,
        master: &Master,
        is_outdated: bool,
        now: Instant,
    ) -> Vec<Step> {
        if self.id != own.myself.id {
            *self = Self::default();
            self.id.clone_from(&own.myself.id);
        }
        let is_named = own.myself.is_master && matches!(master, Master::Myself);
        self.promotion = match self.promotion {
            _ if is_named || own.follows_placeholder() => Promotion::Accepted,
            _ if !own.myself.is_master => Promotion::Possible,
            Promotion::Possible => Promotion::Unconfirmed(now),
            unchanged @ (Promotion::Accepted | Promotion::Unconfirmed(_)) => unchanged,
        };
        self.was_member |= own.myself.is_master;
        // A server that copies from a restore source has no cluster to join yet, and is ready as in an unsharded group.
        self.is_listed |= is_named || own.follows_placeholder();
        let is_abandoned =
            matches!(self.promotion, Promotion::Unconfirmed(at) if now - at >= ABANDONMENT);
        let mut steps = if let Master::Other(master) = master {
            self.join(own, master, now)
        } else {
            self.difference = None;
            let step = if is_abandoned {
                self.restart("the Dukes have not confirmed this server's promotion", now)
            } else if is_outdated {
                self.restart("the shard's slots or its restore source changed", now)
            } else {
                None
            };
            step.into_iter().collect()
        };
        let obsolete = own.others.iter().filter(|node| is_obsolete(node, own));
        steps.extend(obsolete.map(|node| Step::Forget(node.id.clone())));
        steps
    }

    fn join(&mut self, own: &View, master: &View, now: Instant) -> Vec<Step> {
        let master_id = &master.myself.id;
        self.is_listed = master.other(&self.id).is_some();
        self.was_member |= self.is_listed;
        let difference = if !self.is_listed && self.was_member {
            Difference::Forgotten
        } else if own.myself.is_master {
            Difference::StillMaster
        } else if !self.is_listed || own.other(master_id).is_none() {
            Difference::NotMet
        } else if own.myself.master.as_ref() != Some(master_id) {
            Difference::OtherMaster
        } else {
            self.difference = None;
            return Vec::new();
        };
        let age = self.age(difference, master_id, now);
        let step = match difference {
            Difference::Forgotten if age >= CONFIRMATION => {
                self.restart("the shard's master has forgotten this server", now)
            }
            Difference::StillMaster if age >= DEMOTION => {
                self.restart("the replaced master did not step down", now)
            }
            Difference::NotMet if self.met.is_none_or(|at| now - at >= RETRY) => {
                self.met = Some(now);
                // Gossip alone takes seconds to introduce a node to all others.
                let others = master.others.iter().filter(|it| it.id != self.id);
                let nodes = iter::once(&master.myself).chain(others.filter(|it| it.is_reachable));
                let addresses = nodes.filter(|it| !it.is_placeholder());
                return addresses
                    .filter_map(|it| it.address.map(Step::Meet))
                    .collect();
            }
            Difference::OtherMaster if age >= GOSSIP || own.follows_placeholder() => {
                self.difference = Some((difference, master_id.clone(), now));
                Some(Step::Replicate(master_id.clone()))
            }
            Difference::Forgotten
            | Difference::StillMaster
            | Difference::NotMet
            | Difference::OtherMaster => None,
        };
        step.into_iter().collect()
    }

    /// How long this difference has lasted without interruption.
    fn age(&mut self, difference: Difference, master: &str, now: Instant) -> Duration {
        let is_same = |(kind, id, _): &(_, String, _)| *kind == difference && id == master;
        let known = self.difference.take().filter(is_same);
        let current = known.unwrap_or_else(|| (difference, master.to_owned(), now));
        now - self.difference.insert(current).2
    }

    fn restart(&mut self, reason: &'static str, now: Instant) -> Option<Step> {
        if let Some(at) = self.terminated {
            return (now - at >= SHUTDOWN).then_some(Step::Kill);
        }
        self.terminated = Some(now);
        Some(Step::Restart(reason))
    }
}

/// A placeholder, or an identity without slots whose address now belongs to another process. A server cannot forget its master.
fn is_obsolete(node: &Node, own: &View) -> bool {
    let is_replaced = node.address.is_none() && node.slots.is_empty();
    (node.is_placeholder() || is_replaced) && own.myself.master.as_ref() != Some(&node.id)
}

#[cfg(test)]
mod tests;
