//! Finds the Dukes' addresses in the local server's `CLIENT LIST`, which works without DNS and without their Service. A server with
//! many clients is not asked, because the command would stall it.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use duke_resp::info::field;

use crate::link::kept::KeptLink;

/// With more clients, `CLIENT LIST` is not sent: it would stall the server, and links limit the size of a reply.
const CLIENTS_MAX: usize = 100;

/// The hosts of the server's clients that are logged in as `duke`. A connection to such a host must still be authenticated.
pub(super) async fn hosts(server: &KeptLink) -> Option<BTreeSet<IpAddr>> {
    let info = text(server, &["INFO", "clients"]).await?;
    let clients: usize = field(&info, "connected_clients")?.parse().ok()?;
    if clients > CLIENTS_MAX {
        return None;
    }
    let list = text(server, &["CLIENT", "LIST", "TYPE", "normal"]).await?;
    Some(list.lines().filter_map(read_duke).collect())
}

async fn text(server: &KeptLink, question: &[&str]) -> Option<String> {
    let reply = server.order(question).await.ok()?;
    Some(String::from_utf8_lossy(reply.as_text()?).into_owned())
}

/// Reads `id=7 addr=10.0.0.2:50000 … user=duke …`. No client can get a space into these fields.
fn read_duke(line: &str) -> Option<IpAddr> {
    let mut fields = line.split(' ');
    let address = fields.find_map(|field| field.strip_prefix("addr="))?;
    let address: SocketAddr = address.parse().ok()?;
    fields
        .any(|field| field == "user=duke")
        .then(|| address.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_who_is_logged_in_as_a_duke_is_taken_for_one() {
        for (line, host) in [
            (
                "id=1 addr=10.0.0.2:5 laddr=10.0.0.1:6379 user=duke resp=2",
                Some("10.0.0.2"),
            ),
            ("id=2 addr=[fd00::2]:5 user=duke", Some("fd00::2")),
            ("id=3 addr=10.0.0.3:5 name=user=duke user=default", None),
            ("id=4 addr=10.0.0.4:5 user=duke2", None),
            ("id=5 addr=/run/redis.sock:0 user=duke", None),
        ] {
            assert_eq!(
                read_duke(line),
                host.map(|host| host.parse().unwrap()),
                "{line}"
            );
        }
    }
}
