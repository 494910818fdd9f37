//! What a Duke says of one data node in `DUKE STATUS`.

use std::net::SocketAddr;

use super::address;
use crate::redis_client::node::NOWHERE;

/// Where a node's row names its process.
const RUN_ID: usize = 8;
/// Where it says why the Duke's login is refused there.
const REFUSAL: usize = 9;
/// Where it says whether that process has caught up.
const CAUGHT_UP: usize = 10;

/// A data node as one Duke sees it; the role fields are the node's own words.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct KnownNode {
    /// Where the node listens.
    pub address: SocketAddr,
    /// Whether the Duke reaches it.
    pub up: bool,
    /// `master`, `replica` or `unknown`.
    pub role: String,
    /// The host it follows, empty for a master or an unknown one.
    pub master_host: String,
    /// The port it follows, 0 if none.
    pub master_port: u16,
    /// Why the Duke's login is refused there, in the server's words; empty if it is not.
    pub refusal: String,
    /// The run id of its process, if the Duke has seen that as master or caught up with the master.
    pub caught_up: Option<String>,
}

impl KnownNode {
    /// Reads a row of `nodes`.
    pub(super) fn read(row: &[String]) -> Result<Self, String> {
        let [ip, port, state, role, master_host, master_port, ..] = row else {
            return Err("a node row is too short".to_owned());
        };
        // A shorter row stays readable, so that the operator can report its Duke as unsupported.
        let is_caught_up = row.get(CAUGHT_UP).is_some_and(|word| word == "yes");
        Ok(Self {
            address: address(ip, port)?,
            up: state == "up",
            role: role.clone(),
            master_host: master_host.clone(),
            master_port: master_port.parse().unwrap_or(0),
            refusal: row.get(REFUSAL).cloned().unwrap_or_default(),
            caught_up: row.get(RUN_ID).filter(|_| is_caught_up).cloned(),
        })
    }

    /// Whether the Duke sees the node alive with a role: master, or replica of somebody real.
    #[must_use]
    pub fn has_lineage(&self) -> bool {
        let nowhere = (self.master_host.as_str(), self.master_port) == NOWHERE;
        self.up && (self.role == "master" || (self.role == "replica" && !nowhere))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_has_caught_up_if_the_duke_reports_it() {
        for (end, expected) in [(",,yes", Some("r2")), (",,no", None)] {
            let row = format!("10.0.0.2,6379,up,replica,10.0.0.1,6379,up,5,r2{end}");
            let row: Vec<String> = row.split(',').map(str::to_owned).collect();
            let node = KnownNode::read(&row).unwrap();
            assert_eq!(node.caught_up.as_deref(), expected, "{end}");
        }
    }
}
