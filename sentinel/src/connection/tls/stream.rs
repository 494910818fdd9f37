//! A common stream type for plaintext TCP, TLS and Unix socket connections.
//!
//! A pending read holds no buffer in this module, so that ten thousand idle clients need little memory.

use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWriteExt as _, Interest, ReadBuf};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;
use tokio_rustls::TlsStream;
use tracing::debug;

/// The most bytes that are read at once.
pub(crate) const READ_BYTES: usize = 16 * 1024;
/// The timeout for sending TLS `close_notify`.
const FAREWELL_PATIENCE: Duration = Duration::from_secs(1);

/// An established connection.
#[derive(Debug)]
pub(crate) enum Stream {
    Plain(Arc<TcpStream>),
    Local(UnixStream),
    Tls(Box<TlsStream<TcpStream>>),
}

impl Stream {
    /// The underlying TCP socket, if there is one.
    pub(crate) fn socket(&self) -> Option<&TcpStream> {
        match self {
            Self::Plain(stream) => Some(stream),
            Self::Local(_) => None,
            Self::Tls(stream) => Some(stream.get_ref().0),
        }
    }

    /// Whether the connection uses TLS.
    pub(crate) fn is_secured(&self) -> bool {
        matches!(self, Self::Tls(_))
    }

    /// The socket of a plaintext TCP connection, for direct writes.
    pub(crate) fn plain(&self) -> Option<Arc<TcpStream>> {
        match self {
            Self::Plain(socket) => Some(Arc::clone(socket)),
            Self::Local(_) | Self::Tls(_) => None,
        }
    }

    /// Waits for input and appends at most `most` bytes. Returns their number, which is 0 at the end of the stream. Cancel-safe.
    pub(crate) async fn read(&mut self, buffer: &mut BytesMut, most: usize) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => loop {
                socket.readable().await?;
                match take(socket, buffer, most) {
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                    done => return done,
                }
            },
            Self::Local(stream) => read(stream, buffer, most).await,
            Self::Tls(stream) => read(stream.as_mut(), buffer, most).await,
        }
    }

    /// Writes and flushes the whole chunk.
    pub(crate) async fn write(&mut self, chunk: &[u8]) -> io::Result<()> {
        match self {
            Self::Plain(socket) => {
                let mut rest = chunk;
                while !rest.is_empty() {
                    socket.writable().await?;
                    match socket.try_write(rest) {
                        Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                        written => rest = rest.get(written?..).unwrap_or_default(),
                    }
                }
                Ok(())
            }
            Self::Local(stream) => stream.write_all(chunk).await,
            Self::Tls(stream) => {
                stream.write_all(chunk).await?;
                stream.flush().await
            }
        }
    }

    /// Sends TLS `close_notify`. A plaintext socket only needs to be closed.
    pub(crate) async fn farewell(&mut self) {
        if let Self::Tls(stream) = self {
            let told = timeout(FAREWELL_PATIENCE, stream.shutdown()).await;
            debug!(?told, "closed a TLS connection");
        }
    }
}

/// Waits for input, and reads it through a buffer on the stack, like `take`.
async fn read(
    stream: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
    most: usize,
) -> io::Result<usize> {
    poll_fn(|context| {
        let mut scratch = [MaybeUninit::uninit(); READ_BYTES];
        let mut taken = ReadBuf::uninit(scratch.split_at_mut(most.min(READ_BYTES)).0);
        ready!(Pin::new(&mut *stream).poll_read(context, &mut taken))?;
        buffer.extend_from_slice(taken.filled());
        Poll::Ready(Ok(taken.filled().len()))
    })
    .await
}

/// Reads the available input without waiting.
///
/// Input goes through a buffer on the stack, so that `buffer` grows only by what arrived, which is usually little. A retained part
/// of a reply keeps its whole allocation alive, and allocating for the maximum costs more than copying. A short read means that the
/// socket is drained, so it clears the readiness flag and saves a system call.
fn take(socket: &TcpStream, buffer: &mut BytesMut, most: usize) -> io::Result<usize> {
    let mut scratch = [MaybeUninit::uninit(); READ_BYTES];
    let mut taken = ReadBuf::uninit(scratch.split_at_mut(most.min(READ_BYTES)).0);
    let asked = socket.try_io(Interest::READABLE, || {
        match socket.try_read_buf(&mut taken)? {
            1.. if taken.remaining() > 0 => Err(io::ErrorKind::WouldBlock.into()),
            _ => Ok(()),
        }
    });
    let count = taken.filled().len();
    if count == 0 {
        asked?;
    }
    buffer.extend_from_slice(taken.filled());
    Ok(count)
}
