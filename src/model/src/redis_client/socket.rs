//! A lightweight RESP2 connection for the sockets that stay open.
//!
//! The operator keeps nine for a default group, and they are almost always idle. The `redis` crate gives each two large
//! buffers, a task and two queues, which adds up in a large installation. This type has no task, and holds no buffer
//! between exchanges.

use std::{io, net::SocketAddr};

use duke_resp::{BytesMut, Frame, ReplyDecoder, ReplyLimit};
use redis::{Cmd, Value};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::TcpStream,
};

use super::{Credentials, Error, secure};

/// Room for the replies to one poll of a server, so that one read gets them all.
const REPLY_BYTES: usize = 16 << 10;

trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

/// Every method can be cancelled without losing bytes.
pub(super) struct Socket {
    address: SocketAddr,
    transport: Box<dyn Transport>,
    unsent: BytesMut,
    received: BytesMut,
    decoder: ReplyDecoder,
    /// The replies that [`Self::exchange`] has requested and not read.
    unread: usize,
}

impl Socket {
    /// Connects without logging in.
    pub(super) async fn open(
        address: SocketAddr,
        credentials: &Credentials,
    ) -> Result<Self, Error> {
        let transport: Box<dyn Transport> = if let Some(tls) = credentials.tls_of(address) {
            Box::new(secure(address, tls).await?)
        } else {
            let stream = TcpStream::connect(address).await;
            let stream = stream.and_then(|it| it.set_nodelay(true).map(|()| it));
            Box::new(stream.map_err(|error| unreachable(address, &error))?)
        };
        Ok(Self {
            address,
            transport,
            unsent: BytesMut::new(),
            received: BytesMut::new(),
            decoder: ReplyDecoder::new(ReplyLimit::default()),
            unread: 0,
        })
    }

    /// Sends the commands in one write, and returns a reply for each. It skips the replies to cancelled calls.
    pub(super) async fn exchange(
        &mut self,
        commands: &[&Cmd],
    ) -> Result<Vec<Result<Value, Error>>, Error> {
        self.unread += commands.len();
        self.send(commands).await?;
        let mut replies = Vec::with_capacity(commands.len());
        while self.unread > 0 {
            let frame = self.receive(REPLY_BYTES).await?;
            if self.unread <= commands.len() {
                replies.push(value(self.address, frame));
            }
            self.unread -= 1;
        }
        if self.received.is_empty() {
            self.received = BytesMut::new();
        }
        Ok(replies)
    }

    pub(super) async fn send(&mut self, commands: &[&Cmd]) -> Result<(), Error> {
        for command in commands {
            self.unsent.extend_from_slice(&command.get_packed_command());
        }
        let address = self.address;
        let failed = |error| unreachable(address, &error);
        let written = self.transport.write_all_buf(&mut self.unsent).await;
        written.map_err(failed)?;
        self.unsent = BytesMut::new();
        self.transport.flush().await.map_err(failed)
    }

    /// Reads one frame. While it waits, it holds a buffer of `room` bytes.
    pub(super) async fn receive(&mut self, room: usize) -> Result<Frame, Error> {
        let address = self.address;
        loop {
            match self.decoder.decode(&mut self.received) {
                Ok(None) => {}
                Ok(Some(frame)) => return Ok(frame),
                Err(error) => {
                    let message = error.to_string();
                    return Err(Error::Garbled { address, message });
                }
            }
            self.received.reserve(room);
            let read = self.transport.read_buf(&mut self.received).await;
            if read.map_err(|error| unreachable(address, &error))? == 0 {
                return Err(unreachable(address, &io::ErrorKind::UnexpectedEof.into()));
            }
        }
    }
}

/// Converts a reply to the type that the `redis` crate parses.
pub(super) fn value(address: SocketAddr, frame: Frame) -> Result<Value, Error> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    match frame {
        Frame::Array(items) => {
            let items = items.into_iter().map(|item| value(address, item));
            items.collect::<Result<_, _>>().map(Value::Array)
        }
        Frame::Bulk(bytes) => Ok(Value::BulkString(bytes.to_vec())),
        Frame::Integer(number) => Ok(Value::Int(number)),
        Frame::Null | Frame::NullArray => Ok(Value::Nil),
        Frame::Simple(status) if status == "OK" => Ok(Value::Okay),
        Frame::Simple(status) => Ok(Value::SimpleString(text(&status))),
        Frame::Error(message) => Err(Error::Answered {
            address,
            message: text(&message),
        }),
        Frame::BigNumber(_)
        | Frame::Boolean(_)
        | Frame::Double(_)
        | Frame::Map(_)
        | Frame::Push(_)
        | Frame::Set(_)
        | Frame::Verbatim { .. } => Err(Error::Garbled {
            address,
            message: "the reply is not RESP2".to_owned(),
        }),
    }
}

fn unreachable(address: SocketAddr, error: &io::Error) -> Error {
    let message = error.to_string();
    Error::Unreachable { address, message }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use redis::cmd;
    use tokio::net::TcpListener;

    use super::*;

    async fn connected() -> (Socket, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let socket = Socket::open(address, &Credentials::default()).await;
        (socket.unwrap(), listener.accept().await.unwrap().0)
    }

    #[tokio::test]
    async fn replies_are_those_of_the_redis_crate_and_leave_no_buffer() {
        let (mut socket, mut server) = connected().await;
        let replies = [
            "+OK\r\n",
            "+PONG\r\n",
            "$-1\r\n",
            "*2\r\n:-7\r\n*1\r\n$2\r\n\r\n\r\n",
        ];
        let sent = format!("-NOPERM no\r\n{}", replies.concat());
        server.write_all(sent.as_bytes()).await.unwrap();
        let mut found = socket.exchange(&[&cmd("X"); 5]).await.unwrap();
        assert_eq!(found.remove(0).unwrap_err().answer(), Some("NOPERM no"));
        let expected = replies.map(|it| Ok(redis::parse_redis_value(it.as_bytes()).unwrap()));
        assert_eq!(found, expected);
        assert_eq!(socket.received.capacity() + socket.unsent.capacity(), 0);
    }

    #[tokio::test]
    async fn a_cancelled_exchange_passes_no_reply_to_the_next() {
        let (mut socket, mut server) = connected().await;
        server.write_all(b":1\r\n$2\r\na").await.unwrap();
        for _ in 0..2 {
            tokio::task::yield_now().await;
            assert!(socket.exchange(&[&cmd("X"); 2]).now_or_never().is_none());
        }
        server.write_all(b"b\r\n:3\r\n:4\r\n:5\r\n").await.unwrap();
        let found = socket.exchange(&[&cmd("X")]).await.unwrap();
        assert_eq!(found, [Ok(Value::Int(5))]);
        drop(socket);
        let mut commands = String::new();
        server.read_to_string(&mut commands).await.unwrap();
        assert_eq!(commands, "*1\r\n$1\r\nX\r\n".repeat(5));
    }
}
