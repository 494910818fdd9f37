//! Generates the `nodes.conf` for each start of a shard's server: a random node ID, and always the role of replica.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};
use std::{fs, iter};

use duke_resp::slots::parse_range;

use super::view::{Address, Node, PLACEHOLDER_BUS_PORT, View};
use crate::settings::ShardVariables;

/// The default source of a placeholder. No server listens there, as with `replicaof 127.0.0.1 1` in an unsharded group.
const NOWHERE: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 1);

/// A failed master that exists only in `nodes.conf`. It holds the shard's slots, so that its replica gets them when promoted.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Placeholder {
    /// Slots and ranges, separated by spaces.
    slots: String,
    /// Where to replicate from, during a restore.
    source: Option<SocketAddr>,
}

impl Placeholder {
    pub(super) fn read(variables: &ShardVariables) -> io::Result<Self> {
        let invalid = |path: &Path, reason: &dyn ToString| {
            io::Error::other(format!("{}: {}", path.display(), reason.to_string()))
        };
        let path = &variables.slots;
        let text = fs::read_to_string(path).map_err(|error| invalid(path, &error))?;
        let slots = parse_slots(&text).map_err(|reason| invalid(path, &reason))?;
        let mut source = None;
        if let Some(path) = &variables.placeholder {
            let text = match fs::read_to_string(path) {
                Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
                text => text.map_err(|error| invalid(path, &error))?,
            };
            let address = Some(text.trim()).filter(|it| !it.is_empty());
            let address = address.map(str::parse).transpose();
            source = address.map_err(|_| invalid(path, &"expected IP:PORT"))?;
        }
        Ok(Self { slots, source })
    }

    /// Whether a server behind this placeholder must restart. The removal of a source keeps the restored data in memory.
    pub(super) fn is_outdated_by(&self, new: &Self) -> bool {
        self.slots != new.slots || (new.source.is_some() && new.source != self.source)
    }
}

fn parse_slots(text: &str) -> Result<String, String> {
    let words = text.split(|it: char| it == ',' || it.is_whitespace());
    let ranges = words.filter(|it| !it.is_empty()).map(|word| {
        let range = parse_range(word).map(|(first, last)| format!("{first}-{last}"));
        range.ok_or_else(|| {
            format!("invalid slots {word:?}: expected a number or range within 0-16383")
        })
    });
    Ok(ranges.collect::<Result<Vec<_>, _>>()?.join(" "))
}

/// The cluster identity for one start of the server.
#[derive(Debug)]
pub(super) struct Identity<'a> {
    pub(super) id: String,
    shard: &'a str,
    announced: SocketAddr,
}

impl<'a> Identity<'a> {
    pub(super) fn new(shard: &'a str, announced: SocketAddr) -> Self {
        Self {
            id: random_id(),
            shard,
            announced,
        }
    }

    /// The file of a replica of the master that has this view.
    ///
    /// It lists only masters: `CLUSTER NODES` omits shard IDs, and servers reject a replica whose ID differs from its master's.
    /// Without their hostnames, the server would send clients to `?` or to IP addresses until it has heard from each of them.
    pub(super) fn under_master(&self, view: &View) -> String {
        let is_listed = |node: &&Node| {
            let is_elsewhere = node.address.is_some_and(|it| it.ip != self.announced.ip());
            node.is_master && node.is_reachable && is_elsewhere && !node.slots.is_empty()
        };
        let others = view.others.iter().filter(is_listed);
        let masters = iter::once((&view.myself, self.shard_field()))
            .chain(others.map(|node| (node, String::new())));
        let lines = masters.filter_map(|(node, field)| {
            let Node {
                id,
                hostname,
                epoch,
                slots,
                ..
            } = node;
            let address = node.address?;
            Some(line(&format!(
                "{id} {address},{hostname}{field} master - 0 0 {epoch} connected {slots}"
            )))
        });
        // The server raises its current epoch to the highest in the file.
        lines.chain([self.ending(&view.myself.id, 0)]).collect()
    }

    /// The file of a replica of a placeholder.
    ///
    /// The current epoch is the time in milliseconds. If this server is promoted, it therefore outranks the shard's earlier masters,
    /// whose epochs it cannot know. Otherwise a node that still lists one of them could make this server delete its keys.
    pub(super) fn under_placeholder(&self, placeholder: &Placeholder, now: SystemTime) -> String {
        let source = placeholder.source.unwrap_or_else(|| NOWHERE.into());
        let address = Address {
            ip: source.ip(),
            port: source.port(),
            bus_port: PLACEHOLDER_BUS_PORT,
        };
        let (id, field, slots) = (random_id(), self.shard_field(), &placeholder.slots);
        let epoch = now.duration_since(UNIX_EPOCH).unwrap_or_default();
        line(&format!(
            "{id} {address},{field} master,fail - 0 0 0 disconnected {slots}"
        )) + &self.ending(&id, epoch.as_millis())
    }

    /// The server's own line and the `vars` line. The server replaces its ports with the configured ones.
    fn ending(&self, master: &str, epoch: u128) -> String {
        let (id, field) = (&self.id, self.shard_field());
        let (ip, port) = (self.announced.ip(), self.announced.port());
        format!(
            "{id} {ip}:{port}@0,{field} myself,slave {master} 0 0 0 connected\nvars currentEpoch {epoch} lastVoteEpoch 0\n"
        )
    }

    /// The shard ID, which follows a node's hostname.
    fn shard_field(&self) -> String {
        format!(",shard-id={}", self.shard)
    }
}

fn line(text: &str) -> String {
    format!("{}\n", text.trim_end())
}

/// 40 hexadecimal digits.
fn random_id() -> String {
    let (high, low): (u32, u128) = rand::random();
    format!("{high:08x}{low:032x}")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use duke_testkit::Folder;

    use super::*;

    fn identity() -> Identity<'static> {
        Identity {
            id: "me".to_owned(),
            ..Identity::new("s", "10.0.0.9:6379".parse().unwrap())
        }
    }

    fn read(slots: &str, source: Option<&str>) -> io::Result<Placeholder> {
        let folder = Folder::new("placeholder");
        if let Some(source) = source {
            folder.write("placeholder", source);
        }
        Placeholder::read(&ShardVariables {
            id: String::new(),
            slots: folder.write("slots", slots),
            placeholder: Some(folder.join("placeholder")),
        })
    }

    #[test]
    fn a_replica_lists_the_live_masters_of_its_masters_view() {
        let text = "r 10.0.0.2:6379@16379 slave m 0 0 4 connected\n\
                    m 10.0.0.1:6379@16379,m.svc myself,master,nofailover - 0 0 4 connected 0-99 [7->-o]\n\
                    o 10.0.0.3:6379@16379,o.svc master - 0 0 7 connected 100-199 300\n\
                    dead 10.0.0.4:6379@16379 master - 0 0 2 disconnected 400\n\
                    here 10.0.0.9:6379@16379 master - 0 0 3 connected 500\n";
        let view = View::parse(text, "10.0.0.1".parse().unwrap()).unwrap();
        assert_eq!(
            identity().under_master(&view),
            "m 10.0.0.1:6379@16379,m.svc,shard-id=s master - 0 0 4 connected 0-99\n\
             o 10.0.0.3:6379@16379,o.svc master - 0 0 7 connected 100-199 300\n\
             me 10.0.0.9:6379@0,,shard-id=s myself,slave m 0 0 0 connected\n\
             vars currentEpoch 0 lastVoteEpoch 0\n"
        );
    }

    #[test]
    fn a_placeholder_holds_the_slots_at_the_address_of_the_source() {
        for (slots, source, expected) in [
            ("0-5,\r\n 9\n", None, ("127.0.0.1:1@1", " 0-5 9-9")),
            ("", Some("\n"), ("127.0.0.1:1@1", "")),
            ("3", Some("[fd00::7]:80\n"), ("fd00::7:80@1", " 3-3")),
        ] {
            let now = UNIX_EPOCH + Duration::from_secs(2);
            let text = identity().under_placeholder(&read(slots, source).unwrap(), now);
            let (id, (address, slots)) = (&text[..40], expected);
            let expected = format!(
                "{id} {address},,shard-id=s master,fail - 0 0 0 disconnected{slots}\n\
                 me 10.0.0.9:6379@0,,shard-id=s myself,slave {id} 0 0 0 connected\n\
                 vars currentEpoch 2000 lastVoteEpoch 0\n"
            );
            assert_eq!(text, expected);
        }
    }

    #[test]
    fn invalid_files_are_refused_with_their_name() {
        for (slots, source, expected) in [
            ("0-16384", None, "slots: invalid slots \"0-16384\""),
            ("9-3", None, "slots: invalid slots \"9-3\""),
            ("1 two", None, "slots: invalid slots \"two\""),
            ("1", Some("mover:6379"), "placeholder: expected IP:PORT"),
        ] {
            let error = read(slots, source).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn only_new_slots_or_a_new_source_need_a_restart() {
        let restoring = read("0-9", Some("10.0.0.7:6379")).unwrap();
        for (slots, source, expected) in [
            ("0-9\n", Some("10.0.0.7:6379"), false),
            ("0-9", None, false),
            ("0-9", Some("10.0.0.8:6379"), true),
            ("0-8", Some("10.0.0.7:6379"), true),
        ] {
            let new = read(slots, source).unwrap();
            assert_eq!(restoring.is_outdated_by(&new), expected, "{new:?}");
        }
    }
}
