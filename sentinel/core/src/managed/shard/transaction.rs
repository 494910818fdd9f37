//! Builds the transactions that detach, reattach and promote a server in Cluster mode, which rejects `REPLICAOF`. The
//! caller adds `MULTI` and `EXEC`.
//!
//! None of them disconnects applications, which follow `MOVED` redirects. Detaching and promoting disconnect the other
//! Dukes instead. That drops their commands in flight, and forces them to read the server's state again before they
//! send another.

use std::net::SocketAddr;

use super::{
    cluster_view::ClusterView,
    login::{Detachment, Login, PING_PERIOD, USER},
};
use crate::{group::slots::Slots, info::Info};

pub(super) type Command = Vec<String>;

pub(super) const DISCONNECT_DUKES: [&str; 4] = ["CLIENT", "KILL", "USER", "duke"];
/// A master cannot be demoted by command, so it pauses writes until a Duke releases it, or for a day.
const PAUSE: [&str; 4] = ["CLIENT", "PAUSE", "86400000", "WRITE"];
/// A paused master still pings its replicas, which advances its offset. It would then seem to have more than its successor.
const NO_PINGS: &str = "1000000000";
const TAKEOVER: [&str; 3] = ["CLUSTER", "FAILOVER", "TAKEOVER"];
/// For how many seconds Valkey keeps a forgotten node out of the cluster, and the default.
const BAN: &str = "cluster-blacklist-ttl";
const BAN_SECONDS: &str = "60";

fn command(words: &[&str]) -> Command {
    words.iter().copied().map(str::to_owned).collect()
}

fn set(name: &str, value: &str) -> Command {
    command(&["CONFIG", "SET", name, value])
}

fn forget(id: &str) -> Command {
    command(&["CLUSTER", "FORGET", id])
}

/// `CLUSTER <verb> first last …`, unless there are no slots.
fn for_slots(verb: &str, slots: &Slots) -> Option<Command> {
    let mut words = command(&["CLUSTER", verb]);
    words.extend(slots.ranges().flatten().map(|slot| slot.to_string()));
    (!slots.is_empty()).then_some(words)
}

/// Stops a server from replicating and from accepting writes. The transaction's first reply is its `INFO` from before
/// the change.
pub(super) fn detach(view: &ClusterView, login: &Login, address: SocketAddr) -> Vec<Command> {
    let is_paused = view.is_master || login.is_paused();
    let detached = Login {
        detachment: Some(Detachment { address, is_paused }),
        ..login.clone()
    };
    let mut all = vec![command(&["INFO"])];
    if is_paused {
        all.extend([command(&PAUSE), set(PING_PERIOD, NO_PINGS)]);
    }
    all.push(set(USER, &detached.to_string()));
    all.push(command(&["CLIENT", "KILL", "TYPE", "master"]));
    all.push(command(&DISCONNECT_DUKES));
    all
}

/// Undoes [`detach`].
pub(super) fn release(login: &Login) -> Vec<Command> {
    let mut all = Vec::from_iter(login.detachment.map(|_| set(USER, &login.user)));
    if login.is_paused() {
        all.push(set(PING_PERIOD, &login.ping_period.to_string()));
        all.push(command(&["CLIENT", "UNPAUSE"]));
    }
    all
}

/// Releases a replica of `master_id`. Repeating `CLUSTER REPLICATE` makes Redis reconnect immediately. Valkey ignores
/// it, and reconnects within a second.
pub(super) fn reattach(login: &Login, master_id: &str) -> Vec<Command> {
    let mut all = release(login);
    all.push(command(&["CLUSTER", "REPLICATE", master_id]));
    all
}

/// Gives a server the shard's `slots` in a new cluster epoch, and removes the `forgotten` nodes from the cluster. Without `slots`
/// it is a master already, and keeps its slots and its epoch.
pub(super) fn promote(
    view: &ClusterView,
    login: &Login,
    info: &Info,
    slots: Option<&Slots>,
    forgotten: &[&str],
) -> Vec<Command> {
    let mut all = vec![command(&DISCONNECT_DUKES)];
    if let Some(slots) = slots {
        let lacking = slots.difference(&view.shard_slots);
        if view.is_master || lacking.is_empty() || assigns_slots_to_replicas(info) {
            // Before the takeover, which deletes the keys of slots that it does not own.
            let misplaced = lacking.intersection(&view.assigned_slots);
            all.extend(for_slots("DELSLOTSRANGE", &misplaced));
            all.extend(for_slots("ADDSLOTSRANGE", &lacking));
            all.push(if view.is_master {
                command(&["CLUSTER", "BUMPEPOCH"])
            } else {
                command(&TAKEOVER)
            });
        } else {
            all.extend(take_over_unassigned(view, &lacking, forgotten));
        }
    }
    all.extend(forgotten.iter().copied().map(forget));
    all.extend(release(login));
    // The agent reads the new role when it reconnects.
    all.push(command(&["CLIENT", "KILL", "USER", "agent"]));
    all
}

/// Since 9.0.9 and 9.1.5, Valkey refuses `ADDSLOTSRANGE` and `DELSLOTSRANGE` on a replica.
fn assigns_slots_to_replicas(info: &Info) -> bool {
    let numbers = info.version.split('.').map_while(|it| it.parse().ok());
    let release: Vec<u32> = numbers.collect();
    !info.is_valkey || matches!(release[..], [..9, ..] | [9, 0, ..9] | [9, 1, ..5])
}

/// The takeover of a replica that cannot be given its `lacking` slots beforehand.
///
/// A takeover deletes the keys of other nodes' slots, but claims the unassigned slots that have keys. So the replica first forgets
/// the node that it lists as their owner. That node is another shard's master and is not banned, so gossip brings it back.
fn take_over_unassigned(view: &ClusterView, lacking: &Slots, forgotten: &[&str]) -> Vec<Command> {
    let others = view.others.iter();
    let owners = others.filter(|node| !node.slots.intersection(lacking).is_empty());
    let mut all = Vec::new();
    for owner in owners {
        if forgotten.contains(&owner.id.as_str()) {
            all.push(forget(&owner.id));
        } else {
            all.extend([set(BAN, "0"), forget(&owner.id), set(BAN, BAN_SECONDS)]);
        }
    }
    all.push(command(&TAKEOVER));
    // One by one, because a command fails as a whole if the takeover has claimed one of its slots.
    for slot in lacking.ranges().flat_map(|[first, last]| first..=last) {
        let slot = slot.to_string();
        all.push(command(&["CLUSTER", "ADDSLOTSRANGE", &slot, &slot]));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn valkey(version: &str) -> Info {
        Info {
            version: version.to_owned(),
            is_valkey: true,
            ..Info::default()
        }
    }

    #[test]
    fn only_recent_releases_of_valkey_refuse_slots_on_a_replica() {
        for (versions, expected) in [
            ("8.1.4 9.0.8 9.1.0 9.1.4", true),
            ("9.0.9 9.1.5 9.1.10 9.2.0 10.0.0", false),
        ] {
            for version in versions.split(' ') {
                assert_eq!(
                    assigns_slots_to_replicas(&valkey(version)),
                    expected,
                    "{version}"
                );
            }
        }
    }

    #[test]
    fn a_replica_that_refuses_slots_forgets_their_owner_before_the_takeover() {
        let text = "a :1@2 master - 0 0 1 connected 0-9\nb :1@2 myself,slave a 0 0 1 connected\n\
                    c :1@2 master - 0 0 2 connected 10-29\nd :1@2 master - 0 0 3 connected 30-39\n";
        let (view, login) = (ClusterView::read(text).unwrap(), Login::read("replica", 10));
        for (slots, expected) in [
            ("0-9", "CLUSTER FAILOVER TAKEOVER"),
            (
                "0-11,40",
                "CONFIG SET cluster-blacklist-ttl 0; CLUSTER FORGET c; CONFIG SET cluster-blacklist-ttl 60; \
                 CLUSTER FAILOVER TAKEOVER; CLUSTER ADDSLOTSRANGE 10 10; CLUSTER ADDSLOTSRANGE 11 11; CLUSTER ADDSLOTSRANGE 40 40",
            ),
        ] {
            let slots = slots.parse().unwrap();
            let commands = promote(&view, &login, &valkey("9.2.2"), Some(&slots), &["a"]);
            let commands: Vec<String> = commands.iter().map(|words| words.join(" ")).collect();
            assert_eq!(
                commands.join("; "),
                format!(
                    "CLIENT KILL USER duke; {expected}; CLUSTER FORGET a; CLIENT KILL USER agent"
                )
            );
        }
    }

    #[test]
    fn lacking_slots_are_added_before_the_takeover() {
        let text = "a :1@2 master - 0 0 1 connected 0-9\nb :1@2 myself,slave a 0 0 1 connected\nc :1@2 master - 0 0 2 connected 10-29\n";
        let view = ClusterView::read(text).unwrap();
        let login = Login::read("detached,127.0.0.7:2,open,10,replica", 10);
        let slots = "0-19,40".parse().unwrap();
        let commands = promote(&view, &login, &Info::default(), Some(&slots), &["a"]);
        let commands: Vec<String> = commands.iter().map(|words| words.join(" ")).collect();
        let expected = [
            "CLIENT KILL USER duke",
            "CLUSTER DELSLOTSRANGE 10 19",
            "CLUSTER ADDSLOTSRANGE 10 19 40 40",
            "CLUSTER FAILOVER TAKEOVER",
            "CLUSTER FORGET a",
            "CONFIG SET masteruser replica",
            "CLIENT KILL USER agent",
        ];
        assert_eq!(commands, expected);
    }
}
