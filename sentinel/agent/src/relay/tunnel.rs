//! Forwards one connection byte for byte, and closes it when its [round](super::rounds) ends.
//!
//! It closes between two requests, so that no reply is lost, but waits at most a second for pending ones. Where it cannot follow
//! the RESP framing, as with TLS, it takes a short silence after a reply to mean that none is pending.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, split};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::exchange::Exchange;

/// How long pending requests may take after the end of a round.
pub(crate) const LAST_ANSWER: Duration = Duration::from_secs(1);
/// Subscribers are closed after all other clients, as in a Redis Sentinel failover. A Celery worker with `retry_on_timeout` hangs
/// if its Pub/Sub connection closes before the one that waits for jobs.
const SUBSCRIBER_DELAY: Duration = LAST_ANSWER.saturating_add(Duration::from_millis(100));
/// How long after the last round the remaining connections are closed.
pub(crate) const LAST_CLOSE: Duration = SUBSCRIBER_DELAY.saturating_add(Duration::from_millis(100));
/// Bytes that are read at a time, in each direction.
pub(super) const CHUNK: usize = 4096;
/// How long the server must be silent after a reply before all requests count as answered.
pub(crate) const QUIET: Duration = Duration::from_millis(20);

/// What the traffic so far shows about when the connection can be closed.
#[derive(Debug)]
struct Progress {
    exchange: Exchange,
    has_subscribed: bool,
    /// When the last bytes reached the client. `None` while it waits for more.
    answered: Option<Instant>,
}

impl Progress {
    fn request(&mut self, bytes: &[u8]) {
        self.exchange.request(bytes);
        self.has_subscribed |= is_subscription(bytes);
        self.answered = None;
    }

    fn reply(&mut self, bytes: &[u8]) {
        self.exchange.reply(bytes);
        self.answered = None;
    }

    /// A request that the client sends during the wait for silence fails, so there is no wait if the replies are known to be complete.
    fn closes_at(&self) -> Option<Instant> {
        let is_complete = self.exchange.is_complete() && !self.has_subscribed;
        Some(self.answered? + if is_complete { Duration::ZERO } else { QUIET })
    }
}

/// Forwards both directions, beginning with the client's bytes in `said`. Once the round `is_over`, it stops reading from the
/// client, and closes when the pending requests are answered or after [`LAST_ANSWER`]. Later requests never reach the server, so
/// the client can safely repeat them.
///
/// # Errors
///
/// Either side's connection fails.
pub(crate) async fn carry(
    client: impl AsyncRead + AsyncWrite,
    server: impl AsyncRead + AsyncWrite,
    said: &[u8],
    mut is_over: watch::Receiver<bool>,
) -> io::Result<()> {
    let ((client, to_client), (server, mut to_server)) = (split(client), split(server));
    to_server.write_all(said).await?;
    let progress = watch::Sender::new(Progress {
        exchange: Exchange::new(),
        has_subscribed: false,
        answered: None,
    });
    let on_request = |bytes: &[u8]| progress.send_modify(|it| it.request(bytes));
    on_request(said);
    let round = async {
        // A dropped sender also ends the round.
        drop(is_over.wait_for(|over| *over).await);
        if progress.borrow().has_subscribed {
            sleep(SUBSCRIBER_DELAY).await;
        }
    };
    let asks = async {
        tokio::select! {
            ended = pump(client, to_server, on_request, || {}) => ended,
            () = round => {
                drop(timeout(LAST_ANSWER, quiet(progress.subscribe())).await);
                Err(io::ErrorKind::ConnectionAborted.into())
            }
        }
    };
    let answers = pump(
        server,
        to_client,
        |bytes| progress.send_modify(|it| it.reply(bytes)),
        || progress.send_modify(|it| it.answered = Some(Instant::now())),
    );
    match tokio::try_join!(asks, answers) {
        Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => Ok(()),
        ended => ended.map(drop),
    }
}

/// Whether these bytes begin with a command that subscribes. Under TLS they never do.
fn is_subscription(request: &[u8]) -> bool {
    // The array's length and the name's length come first.
    let name = request.split(|byte| *byte == b'\n').nth(2);
    let name = name.unwrap_or_default().trim_ascii_end();
    let commands = ["subscribe", "psubscribe", "ssubscribe"];
    commands
        .iter()
        .any(|it| name.eq_ignore_ascii_case(it.as_bytes()))
}

/// Copies one direction, and calls `before` and `after` around the write of each chunk.
async fn pump(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    before: impl Fn(&[u8]),
    after: impl Fn(),
) -> io::Result<()> {
    let mut chunk = [0; CHUNK];
    loop {
        let read = from.read(&mut chunk).await?;
        let Some(bytes @ [_, ..]) = chunk.get(..read) else {
            return to.shutdown().await;
        };
        before(bytes);
        to.write_all(bytes).await?;
        after();
    }
}

/// Waits for a moment at which the server has answered everything.
async fn quiet(mut progress: watch::Receiver<Progress>) {
    loop {
        let closes_at = progress.borrow_and_update().closes_at();
        match closes_at {
            Some(at) if at <= Instant::now() => return,
            Some(at) => drop(timeout_at(at, progress.changed()).await),
            None => drop(progress.changed().await),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{DuplexStream, duplex};
    use tokio::task::JoinHandle;

    use super::*;

    struct Scene {
        client: DuplexStream,
        server: DuplexStream,
        over: watch::Sender<bool>,
        carried: JoinHandle<io::Result<()>>,
    }

    fn scene(said: &'static str) -> Scene {
        let ((client, one), (other, server)) = (duplex(64), duplex(64));
        let over = watch::Sender::new(false);
        let is_over = over.subscribe();
        let carried =
            tokio::spawn(async move { carry(one, other, said.as_bytes(), is_over).await });
        Scene {
            client,
            server,
            over,
            carried,
        }
    }

    async fn heard(stream: &mut DuplexStream, length: usize) -> String {
        let mut bytes = vec![0; length];
        stream.read_exact(&mut bytes).await.unwrap();
        String::from_utf8(bytes).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_is_cut_off_before_the_answer() {
        let mut scene = scene("GET a");
        assert_eq!(heard(&mut scene.server, 5).await, "GET a");
        scene.over.send_replace(true);
        sleep(QUIET * 10).await;
        assert!(!scene.carried.is_finished());
        scene.server.write_all(b"value").await.unwrap();
        assert_eq!(heard(&mut scene.client, 5).await, "value");
        assert!(scene.carried.await.unwrap().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn a_pipeline_is_closed_directly_behind_its_last_reply() {
        let mut scene = scene("*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nPING\r\n");
        scene.over.send_replace(true);
        for _ in 0..2 {
            sleep(QUIET / 2).await;
            scene.server.write_all(b"+PONG\r\n").await.unwrap();
            assert_eq!(heard(&mut scene.client, 7).await, "+PONG\r\n");
        }
        let answered = Instant::now();
        assert_eq!(scene.client.read(&mut [0]).await.unwrap(), 0);
        assert_eq!(answered.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn silence_before_the_end_of_the_round_counts_for_opaque_traffic() {
        for (idle, wait) in [(QUIET, Duration::ZERO), (QUIET / 2, QUIET / 2)] {
            let mut scene = scene("encrypted");
            scene.server.write_all(b"reply").await.unwrap();
            heard(&mut scene.client, 5).await;
            sleep(idle).await;
            let ended = Instant::now();
            scene.over.send_replace(true);
            scene.carried.await.unwrap().unwrap();
            assert_eq!(ended.elapsed(), wait);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_subscriber_is_closed_after_a_blocked_client() {
        let (blocked, mut subscriber) = (scene("BRPOP jobs 0"), scene(""));
        let request = b"*2\r\n$10\r\nPSUBSCRIBE\r\n$1\r\na\r\n";
        subscriber.client.write_all(request).await.unwrap();
        heard(&mut subscriber.server, request.len()).await;
        subscriber.server.write_all(b"ok").await.unwrap();
        let started = Instant::now();
        subscriber.over.send_replace(true);
        blocked.over.send_replace(true);
        blocked.carried.await.unwrap().unwrap();
        assert!(!subscriber.carried.is_finished());
        subscriber.carried.await.unwrap().unwrap();
        assert!(started.elapsed() < LAST_CLOSE);
    }

    #[tokio::test(start_paused = true)]
    async fn half_a_request_is_not_waited_for_long() {
        let scene = scene("SET a");
        scene.over.send_replace(true);
        let ended = timeout(LAST_ANSWER * 2, scene.carried).await;
        assert!(ended.unwrap().unwrap().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn who_never_pauses_is_cut_off_between_two_requests() {
        let mut scene = scene("");
        let (client, server) = (&mut scene.client, &mut scene.server);
        for _ in 0..3 {
            client.write_all(b"GET a").await.unwrap();
            assert_eq!(heard(server, 5).await, "GET a");
            server.write_all(b"value").await.unwrap();
            assert_eq!(heard(client, 5).await, "value");
        }
        client.write_all(b"GET a").await.unwrap();
        assert_eq!(heard(server, 5).await, "GET a");
        scene.over.send_replace(true);
        tokio::task::yield_now().await;
        server.write_all(b"value").await.unwrap();
        assert_eq!(heard(client, 5).await, "value");
        client.write_all(b"INCR b").await.unwrap();
        assert!(scene.carried.await.unwrap().is_ok());
        assert_eq!(
            server.read(&mut [0; 8]).await.unwrap(),
            0,
            "it was not asked again"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn more_than_fits_under_way_passes_in_both_directions_at_once() {
        let scene = scene("");
        let much = vec![b'x'; 100_000];
        let (mut client, mut server) = (split(scene.client), split(scene.server));
        let mut arrived = [vec![0; much.len()], vec![0; much.len()]];
        let [up, down] = &mut arrived;
        let all = tokio::join!(
            client.1.write_all(&much),
            server.1.write_all(&much),
            server.0.read_exact(up),
            client.0.read_exact(down),
        );
        assert!(all.0.is_ok() && all.1.is_ok() && all.2.is_ok() && all.3.is_ok());
        assert!(arrived.iter().all(|bytes| *bytes == much));
        drop((client, server));
        scene.over.send_replace(false);
        assert!(scene.carried.await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn who_has_said_everything_is_still_answered() {
        let mut scene = scene("GET a");
        scene.client.shutdown().await.unwrap();
        assert_eq!(heard(&mut scene.server, 5).await, "GET a");
        assert_eq!(scene.server.read(&mut [0; 8]).await.unwrap(), 0);
        scene.server.write_all(b"value").await.unwrap();
        drop(scene.server);
        assert_eq!(heard(&mut scene.client, 5).await, "value");
        assert!(scene.carried.await.unwrap().is_ok());
    }
}
