//! Reads the replicas that currently follow a master from its `INFO replication`.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::time::Duration;

use duke_resp::info::{attribute, fields};

/// The addresses of the replicas that have finished their sync and have certainly acknowledged `within` this time.
pub(crate) fn read(info: &[u8], within: Duration) -> BTreeSet<SocketAddr> {
    let text = String::from_utf8_lossy(info);
    let replicas = fields(&text).filter(|(name, _)| is_numbered(name));
    replicas
        .filter_map(|(_, fields)| read_replica(fields, within))
        .collect()
}

/// Whether a line is `slave0:…`, and not `slave_repl_offset:…`.
fn is_numbered(name: &str) -> bool {
    let number = name.strip_prefix("slave");
    number.is_some_and(|number| number.parse::<u32>().is_ok())
}

/// Reads `ip=10.0.0.2,port=6379,state=online,offset=77,lag=0`.
fn read_replica(fields: &str, within: Duration) -> Option<SocketAddr> {
    let field = |name| attribute(fields, ',', name);
    let is_whole = field("state")? == "online" && field("type") != Some("rdb-channel");
    // `lag` is a difference of whole seconds, so it can be up to one too low. It is negative after the clock was set back.
    let lag: i64 = field("lag")?.parse().ok()?;
    let is_heard = u64::try_from(lag).unwrap_or(0) < within.as_secs();
    let ip: IpAddr = field("ip").filter(|_| is_whole && is_heard)?.parse().ok()?;
    // Tools that replicate from a master announce no port.
    let port: NonZeroU16 = field("port")?.parse().ok()?;
    Some(SocketAddr::new(ip, port.get()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_has_its_copy_and_was_heard_counts() {
        let text = b"# Replication\r\nrole:master\r\nconnected_slaves:3\r\n\
            slave0:ip=10.0.0.2,port=6379,state=online,offset=77,lag=0\r\n\
            slave1:ip=fd00::3,port=6380,state=online,offset=70,lag=1,type=replica\r\n\
            slave5:ip=10.0.0.2,port=6379,state=online,offset=7,lag=40\r\n\
            slave6:ip=10.0.0.5,port=6379,state=online,offset=7,lag=2\r\n\
            slave7:ip=10.0.0.6,port=6379,state=online,offset=7,lag=-9\r\n\
            slave2:ip=10.0.0.4,port=6379,state=wait_bgsave,offset=0,lag=0\r\n\
            slave3:ip=10.0.0.4,port=6379,state=online,offset=0,lag=0,type=rdb-channel\r\n\
            slave4:ip=junk\r\nslave_repl_offset:77\r\n";
        let expected = ["10.0.0.2:6379", "10.0.0.6:6379", "[fd00::3]:6380"];
        assert_eq!(
            read(text, Duration::from_millis(2_900)),
            expected.map(|address| address.parse().unwrap()).into()
        );
    }
}
