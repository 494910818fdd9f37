//! Detects whether the master's Service still routes to this pod.
//!
//! The agent cannot distinguish a client of that Service from one that reads from this replica on purpose. So it connects to the
//! Service itself. A relay answers the probe with its own address, and a server closes the connection.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// Servers accept `QUIT` without a login and ignore its arguments.
pub(crate) const PROBE: &[u8] = b"QUIT duke-agent-probe\r\n";
const TIMEOUT: Duration = Duration::from_secs(2);
/// Longer than any socket address.
const REPLY_BYTES_MAX: u64 = 128;
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
/// How long a former master waits for the Service to route elsewhere.
const WAIT_MAX: Duration = Duration::from_mins(5);

/// Waits while the server `stays` and `service` routes to `announced`. Calls `on_routed` after each probe that arrives there.
pub(crate) async fn wait_while_routed(
    service: Option<&str>,
    announced: SocketAddr,
    stays: impl Fn() -> bool,
    mut on_routed: impl FnMut(),
) {
    let probes = async {
        while let Some(host) = service.filter(|_| stays()) {
            sleep(PROBE_INTERVAL).await;
            if !(stays() && routes_to(host, announced).await) {
                return;
            }
            on_routed();
        }
    };
    drop(timeout(WAIT_MAX, probes).await);
}

/// Whether a new connection to `service` reaches the relay at `announced`, which must be serving meanwhile.
async fn routes_to(service: &str, announced: SocketAddr) -> bool {
    let reply = timeout(TIMEOUT, probe(service)).await;
    matches!(reply, Ok(Ok(reply)) if reply == announced.to_string())
}

/// Replies to a [`PROBE`].
pub(crate) async fn answer(stream: &mut TcpStream, announced: SocketAddr) -> io::Result<()> {
    stream.write_all(announced.to_string().as_bytes()).await
}

async fn probe(service: &str) -> io::Result<String> {
    let (mut stream, mut reply) = (TcpStream::connect(service).await?, String::new());
    stream.write_all(PROBE).await?;
    let mut stream = stream.take(REPLY_BYTES_MAX);
    stream.read_to_string(&mut reply).await?;
    Ok(reply)
}
