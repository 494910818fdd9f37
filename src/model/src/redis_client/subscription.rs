//! A Pub/Sub connection to one Duke, which detects a dead peer by sending `PING` when idle.

use std::{net::SocketAddr, time::Duration};

use redis::{Value, cmd};
use tokio::time::timeout;

use super::{
    Credentials, Error,
    socket::{Socket, value},
};

/// The time allowed for subscribing, and for the reply to a `PING`.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The idle time after which a `PING` checks that the connection is still alive.
pub(super) const PING_PERIOD: Duration = Duration::from_secs(30);

/// Room for one event.
const READ_BYTES: usize = 256;

pub(super) struct Subscription {
    address: SocketAddr,
    socket: Socket,
}

impl Subscription {
    /// Connects, authenticates, and returns when the Duke has confirmed every channel.
    pub(super) async fn open(
        address: SocketAddr,
        credentials: &Credentials,
        channels: &[&str],
    ) -> Result<Self, Error> {
        let open = async {
            let socket = Socket::open(address, credentials).await?;
            let mut subscription = Self { address, socket };
            let mut login = cmd("AUTH");
            login.arg(&credentials.user).arg(&credentials.password);
            subscription.socket.send(&[&login]).await?;
            subscription.receive().await?;
            let subscribe = cmd("SUBSCRIBE").arg(channels).to_owned();
            subscription.socket.send(&[&subscribe]).await?;
            for _ in channels {
                subscription.receive().await?;
            }
            Ok(subscription)
        };
        // Boxed, or every subscription would keep the memory of a TLS handshake.
        in_time(address, Box::pin(open)).await
    }

    /// Waits for the next event, and returns its channel.
    pub(super) async fn next_channel(&mut self) -> Result<String, Error> {
        loop {
            let reply = if let Ok(reply) = timeout(PING_PERIOD, self.receive()).await {
                reply?
            } else {
                self.socket.send(&[&cmd("PING")]).await?;
                in_time(self.address, self.receive()).await?
            };
            if let Some([Value::BulkString(kind), Value::BulkString(channel), _]) =
                reply.as_sequence()
                && kind == b"message"
            {
                return Ok(String::from_utf8_lossy(channel).into_owned());
            }
        }
    }

    async fn receive(&mut self) -> Result<Value, Error> {
        value(self.address, self.socket.receive(READ_BYTES).await?)
    }
}

async fn in_time<T>(
    address: SocketAddr,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let limit = TIMEOUT;
    timeout(limit, work)
        .await
        .unwrap_or(Err(Error::Silent { address, limit }))
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::AsyncWriteExt as _,
        net::{TcpListener, TcpStream},
    };

    use super::*;

    const CONFIRMED: &str = "+OK\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n";

    /// Subscribes to a Duke that sends `replies`, and returns that Duke's end too.
    async fn open(replies: &str) -> (Result<Subscription, Error>, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, credentials) = (listener.local_addr().unwrap(), Credentials::default());
        let duke = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(replies.as_bytes()).await.unwrap();
            stream
        };
        tokio::join!(Subscription::open(address, &credentials, &["a"]), duke)
    }

    #[tokio::test]
    async fn a_refusal_has_the_words_of_the_duke() {
        for (replies, expected) in [
            ("-WRONGPASS no\r\n", "WRONGPASS no"),
            ("+OK\r\n-NOPERM no\r\n", "NOPERM no"),
        ] {
            let error = open(replies).await.0.err().unwrap();
            assert_eq!(error.answer(), Some(expected));
        }
    }

    #[tokio::test]
    async fn a_long_event_follows_a_pong_and_garbage_ends_the_subscription() {
        let pong = "*2\r\n$4\r\npong\r\n$0\r\n\r\n";
        let event = format!(
            "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1000\r\n{}\r\n",
            "x".repeat(1000)
        );
        let (subscription, _duke) = open(&format!("{CONFIRMED}{pong}{event}?\r\n")).await;
        let mut subscription = subscription.unwrap();
        assert_eq!(subscription.next_channel().await.unwrap(), "a");
        assert_eq!(
            subscription.next_channel().await.unwrap_err().reason(),
            "Garbled"
        );
    }
}
