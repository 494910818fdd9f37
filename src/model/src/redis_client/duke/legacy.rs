//! The protocol of Dukes of the first release, which keep running after an operator upgrade until the user restarts them.
//!
//! Their lists have no versions: they take `DUKE MEMBERS` in place of `DUKE ROSTER`, and shorter forms of `NODES` and `SEED`.

use std::net::SocketAddr;

use redis::{Cmd, cmd};

use super::{DukeReport, Member, Version, add_members};

/// Begins the name of a member list that has no version.
const UNVERSIONED: &str = "unversioned:";

/// Released Dukes have no field for this, and their wording cannot change any more.
pub(super) fn awaits_request(reason: &str) -> bool {
    reason.contains("automatic failover is off")
}

impl DukeReport {
    /// Whether the Duke is of the first release.
    #[must_use]
    pub fn is_legacy(&self) -> bool {
        self.version.names.starts_with(UNVERSIONED)
    }

    /// Presents the member list of such a Duke as version 1. It applies a list immediately.
    #[must_use]
    pub fn into_legacy(self) -> Self {
        let ids: Vec<&str> = self.members.iter().map(|it| it.id.as_str()).collect();
        let version = Version {
            generation: self.generation,
            number: u64::from(!ids.is_empty()),
            names: format!("{UNVERSIONED}{}", ids.join(",")),
        };
        Self {
            version,
            in_force: true,
            ..self
        }
    }
}

/// Replaces the member list. A Duke that remembers its group only lets the size grow by one per command.
pub(super) fn members(duke: &DukeReport, quorum: u32, members: &[Member]) -> Vec<Cmd> {
    let size = members.len();
    let first = if duke.memory {
        size.min(duke.members.len() + 1)
    } else {
        size
    };
    let command = |size: usize| {
        let mut command = cmd("DUKE");
        add_members(command.arg("MEMBERS").arg(size), quorum, members);
        command
    };
    (first..=size).map(command).collect()
}

pub(super) fn nodes(nodes: &[SocketAddr]) -> Cmd {
    let nodes: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    cmd("DUKE").arg("NODES").arg(nodes).to_owned()
}

#[cfg(test)]
mod tests {
    use redis::Value;

    use super::{super::read_status, *};

    /// Reads the status of a Duke with these members, and the field that tells the releases apart.
    fn report(field: [&str; 2], ids: &[&str]) -> DukeReport {
        let bulk = |text: &str| Value::BulkString(text.into());
        let row =
            |id: &&str| Value::Array([*id, "10.0.1.1", "26379", "up", "yes"].map(bulk).into());
        let words = field
            .into_iter()
            .chain(["memory", "yes", "generation", "2", "members"]);
        let members = Value::Array(ids.iter().map(row).collect());
        read_status(&Value::Array(words.map(bulk).chain([members]).collect())).unwrap()
    }

    #[test]
    fn a_list_without_a_version_is_active_and_named_by_its_members() {
        let old = report(["size", "2"], &["a", "b"]);
        assert!(old.is_legacy() && old.in_force);
        assert_eq!((old.version.generation, old.version.number), (2, 1));
        assert_ne!(old.version, report(["size", "2"], &["a", "c"]).version);
        assert_eq!(report(["size", "0"], &[]).version.number, 0);
        assert!(!report(["roster", "2.1.9f"], &["a"]).is_legacy());
    }

    #[test]
    fn a_group_grows_by_one_member_per_command() {
        let duke = report(["size", "3"], &["a", "b", "c"]);
        let five = report(["size", "5"], &["a", "b", "c", "d", "e"]).members;
        for (count, expected) in [(2, &["2"][..]), (3, &["3"]), (5, &["4", "5"])] {
            let commands = members(&duke, 2, &five[..count]);
            assert_eq!(commands.len(), expected.len());
            for (command, size) in commands.iter().zip(expected) {
                let sent = String::from_utf8(command.get_packed_command()).unwrap();
                assert!(
                    sent.contains(&format!("MEMBERS\r\n$1\r\n{size}\r\n")),
                    "{sent}"
                );
            }
        }
    }
}
