//! Disconnects applications that reach the master on the pod's address instead of through the gate.
//!
//! The gate cannot hold their replies. This applies only in the mode `Exclusive`, and not to replicas or the group's own programs.
//! Connections on loopback stay too: the gate's own look the same, and `kubectl exec` needs them.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use duke_resp::info::attribute;
use tokio::time::timeout;

use super::Gate;
use crate::link::{LinkError, kept::KeptLink};
use crate::relay::{application_users, is_own};
use crate::status::gate::Mode;

const PERIOD: Duration = Duration::from_secs(1);
/// With more clients, `CLIENT LIST` would stall the server for milliseconds and take megabytes.
const LISTED_MAX: i64 = 1000;

/// A line of `CLIENT LIST` that bypasses the gate.
#[derive(Debug, Eq, PartialEq)]
struct Direct<'a> {
    id: &'a str,
    user: &'a str,
    host: IpAddr,
}

impl<'a> Direct<'a> {
    /// `loopback` is the address at which the gate reaches the server.
    fn read(line: &'a str, loopback: IpAddr) -> Option<Self> {
        let field = |name| attribute(line, ' ', name);
        let host = |name| Some(field(name)?.parse::<SocketAddr>().ok()?.ip());
        let (local, user) = (host("laddr")?, field("user")?);
        let is_local = local == loopback || local == std::net::Ipv6Addr::LOCALHOST;
        let is_replication = field("flags")?.contains(['M', 'S']);
        // The group's own connections count as the default user's until they have logged in.
        let is_logging_in = match field("cmd")? {
            "NULL" => true,
            "auth" | "hello" | "ping" => field("age")?.parse::<u64>().ok()? < 2,
            _ => false,
        };
        let is_exempt = is_local || is_replication || is_logging_in || is_own(user.as_bytes());
        (!is_exempt).then_some(Self {
            id: field("id")?,
            user,
            host: host("addr")?,
        })
    }
}

impl Gate {
    pub(super) async fn disconnect_direct_clients(&self, server: &KeptLink) -> ! {
        let (mut view, status) = (self.view.subscribe(), &self.status.gate);
        // The last term that was swept. Clients found in a term's first sweep are not reported, because they may have connected
        // while that was still allowed.
        let (mut swept, mut was_suspicious) = (None, false);
        loop {
            let seen = *view.borrow_and_update();
            let is_exclusive =
                self.orders.borrow().config.map(|it| it.mode) == Some(Mode::Exclusive);
            if !is_exclusive || seen.master_id.is_none() {
                swept = None;
            } else if let Ok((found, is_certain)) = self.sweep(server).await {
                let is_proven = is_certain || was_suspicious;
                was_suspicious = found.is_some();
                if let Some(client) = found.filter(|_| is_proven && swept == Some(seen.terms)) {
                    status.note_bypass(client);
                }
                swept = Some(seen.terms);
            }
            status.set_swept(swept.is_some());
            drop(timeout(PERIOD, view.wait_for(|it| it.master_id != seen.master_id)).await);
        }
    }

    /// Returns a description of one client that was disconnected, and whether that was certainly an application.
    async fn sweep(&self, server: &KeptLink) -> Result<(Option<String>, bool), LinkError> {
        if self.status.gate.connections.get() <= LISTED_MAX {
            match server.order(&["CLIENT", "LIST"]).await {
                Ok(list) => {
                    let list = String::from_utf8_lossy(list.as_text().map_or(&[], |it| it));
                    return Ok((self.kill_listed(server, &list).await?, true));
                }
                // The reply is too long.
                Err(LinkError::Protocol(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok((self.kill_by_filter(server).await?, false))
    }

    async fn kill_listed(
        &self,
        server: &KeptLink,
        list: &str,
    ) -> Result<Option<String>, LinkError> {
        let (loopback, mut found) = (self.settings.loopback(), None);
        for Direct { id, user, host } in list.lines().filter_map(|it| Direct::read(it, loopback)) {
            server.order(&["CLIENT", "KILL", "ID", id]).await?;
            found = Some(format!("user {user} from {host}"));
        }
        Ok(found)
    }

    /// This can also hit a probe, or one of the group's own connections before its login.
    async fn kill_by_filter(&self, server: &KeptLink) -> Result<Option<String>, LinkError> {
        let (announced, mut found) = (self.dukes.announced, None);
        let users = application_users(&server.order(&["ACL", "LIST"]).await?);
        for port in self.settings.tls_port.into_iter().chain([announced.port()]) {
            let local = SocketAddr::new(announced.ip(), port).to_string();
            for user in users.iter().map(String::as_str).chain(["default"]) {
                let kill = ["CLIENT", "KILL", "LADDR", &local, "USER", user];
                if server.order(&kill).await?.as_integer() > Some(0) {
                    found = Some(format!("user {user}"));
                }
            }
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_applications_on_the_pods_address_count() {
        let line = "id=7 addr=10.0.0.9:4000 laddr=10.0.0.1:6379 name=user=duke age=0 flags=N cmd=set user=default";
        for (changes, is_direct) in [
            (&[][..], true),
            (&[("laddr=10.0.0.1", "laddr=[fd00::1]")], true),
            (&[("flags=N cmd=set", "flags=P cmd=subscribe")], true),
            (&[("cmd=set", "cmd=ping"), ("age=0", "age=2")], true),
            (&[("cmd=set", "cmd=ping")], false),
            (&[("cmd=set", "cmd=NULL"), ("age=0", "age=9")], false),
            (&[("laddr=10.0.0.1", "laddr=127.0.0.1")], false),
            (
                &[("laddr=10.0.0.1:6379", "laddr=/launch/server.sock:0")],
                false,
            ),
            (&[("user=default", "user=duke")], false),
            (&[("flags=N", "flags=S")], false),
        ] {
            let change = |line: String, (old, new): &(&str, &str)| line.replace(old, new);
            let line = changes.iter().fold(line.to_owned(), change);
            let direct = Direct::read(&line, IpAddr::from([127, 0, 0, 1]));
            assert_eq!(direct.is_some(), is_direct, "{line}");
        }
    }
}
