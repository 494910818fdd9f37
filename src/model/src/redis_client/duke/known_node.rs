//! Parses a data server's row in the reply to `DUKE STATUS`.

use std::net::SocketAddr;

use super::address;
use crate::redis_client::node::NOWHERE;

/// The column with the server's run ID.
const RUN_ID: usize = 8;
/// The column with the error by which the server rejects the Duke's login.
const REFUSAL: usize = 9;
/// The column that shows whether the server process has caught up.
const CAUGHT_UP: usize = 10;

/// A data server as one Duke sees it. The role fields are as the server reported them.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct KnownNode {
    /// The server's address.
    pub address: SocketAddr,
    /// Whether the Duke reaches it.
    pub up: bool,
    /// `master`, `replica` or `unknown`.
    pub role: String,
    /// The host that it replicates from. Empty for a master or an unknown role.
    pub master_host: String,
    /// The port that it replicates from, or 0.
    pub master_port: u16,
    /// The error with which the server rejects the Duke's login. Otherwise empty.
    pub refusal: String,
    /// The server's run ID, if the Duke has seen that process as master or caught up with the master.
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

    /// Whether the Duke sees the server up, and either as a master or as a replica of an actual server instead of [`NOWHERE`].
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
