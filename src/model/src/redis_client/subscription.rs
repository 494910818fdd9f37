//! A subscription to one Duke.
//!
//! The operator holds one for every Duke, and they are almost always idle. The `redis` crate keeps two large buffers, a
//! task and two queues for each, which adds up in a large installation. This one keeps a small buffer.

use std::{io, net::SocketAddr, time::Duration};

use duke_resp::{BytesMut, Frame, ReplyDecoder, ReplyLimit, encode_command};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};

use super::{Credentials, Error, secure};

/// The time allowed for subscribing, and for the reply to a `PING`.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The silence after which a `PING` checks that the Duke still has its end of the connection.
pub(super) const PING_PERIOD: Duration = Duration::from_secs(30);

/// Room for one event.
const READ_BYTES: usize = 256;

trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

pub(super) struct Subscription {
    address: SocketAddr,
    transport: Box<dyn Transport>,
    received: BytesMut,
    decoder: ReplyDecoder,
}

impl Subscription {
    /// Connects, authenticates, and returns when the Duke has confirmed every channel.
    pub(super) async fn open(
        address: SocketAddr,
        credentials: &Credentials,
        channels: &[&str],
    ) -> Result<Self, Error> {
        let open = async {
            let transport: Box<dyn Transport> = if let Some(tls) = credentials.tls_of(address) {
                Box::new(secure(address, tls).await?)
            } else {
                let stream = TcpStream::connect(address).await;
                Box::new(stream.map_err(|error| unreachable(address, &error))?)
            };
            let mut subscription = Self {
                address,
                transport,
                received: BytesMut::new(),
                decoder: ReplyDecoder::new(ReplyLimit::default()),
            };
            subscription
                .send(&["AUTH", &credentials.user, &credentials.password])
                .await?;
            subscription.receive().await?;
            subscription
                .send(&[&["SUBSCRIBE"], channels].concat())
                .await?;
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
            let frame = if let Ok(frame) = timeout(PING_PERIOD, self.receive()).await {
                frame?
            } else {
                self.send(&["PING"]).await?;
                in_time(self.address, self.receive()).await?
            };
            if let Some([Frame::Bulk(kind), Frame::Bulk(channel), _]) = frame.as_array()
                && kind.as_ref() == b"message"
            {
                return Ok(String::from_utf8_lossy(channel).into_owned());
            }
        }
    }

    async fn send(&mut self, words: &[&str]) -> Result<(), Error> {
        let mut command = BytesMut::new();
        encode_command(words, &mut command);
        let address = self.address;
        let failed = |error| unreachable(address, &error);
        self.transport.write_all(&command).await.map_err(failed)?;
        self.transport.flush().await.map_err(failed)
    }

    /// Reads one frame. It can be cancelled without losing bytes.
    async fn receive(&mut self) -> Result<Frame, Error> {
        let address = self.address;
        loop {
            match self.decoder.decode(&mut self.received) {
                Ok(None) => {}
                Ok(Some(Frame::Error(text))) => {
                    let message = String::from_utf8_lossy(&text).into_owned();
                    return Err(Error::Answered { address, message });
                }
                Ok(Some(frame)) => return Ok(frame),
                Err(error) => {
                    let message = error.to_string();
                    return Err(Error::Garbled { address, message });
                }
            }
            self.received.reserve(READ_BYTES);
            let read = self.transport.read_buf(&mut self.received).await;
            if read.map_err(|error| unreachable(address, &error))? == 0 {
                return Err(unreachable(address, &io::ErrorKind::UnexpectedEof.into()));
            }
        }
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

fn unreachable(address: SocketAddr, error: &io::Error) -> Error {
    let message = error.to_string();
    Error::Unreachable { address, message }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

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
