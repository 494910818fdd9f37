//! A minimal HTTP client: one GET per connection, with limits on time and response size.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::header::HOST;
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The largest page that is read, in bytes.
const PAGE_BYTES_MAX: usize = 64 * 1024;

/// Requests `path` from `address`, with `patience` as the overall timeout.
///
/// # Errors
///
/// Any failure to connect or to read the response. The kind `ConnectionRefused` means that no process listens at the address.
pub async fn get(
    address: SocketAddr,
    path: &str,
    patience: Duration,
) -> io::Result<(StatusCode, String)> {
    get_by(TcpStream::connect(address), address, path, patience).await
}

/// Like [`get`], over a connection that the caller opens, for example with TLS. Connecting counts against `patience`.
///
/// # Errors
///
/// As [`get`].
pub async fn get_by<Stream: AsyncRead + AsyncWrite + Unpin>(
    connect: impl Future<Output = io::Result<Stream>>,
    address: SocketAddr,
    path: &str,
    patience: Duration,
) -> io::Result<(StatusCode, String)> {
    let asked = timeout(patience, async { ask(connect.await?, address, path).await }).await;
    asked.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

async fn ask(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    address: SocketAddr,
    path: &str,
) -> io::Result<(StatusCode, String)> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream))
        .await
        .map_err(io::Error::other)?;
    let request = Request::get(path)
        .header(HOST, address.to_string())
        .body(Empty::<Bytes>::new())
        .map_err(io::Error::other)?;
    let answered = async {
        let answer = sender.send_request(request).await;
        let (head, body) = answer.map_err(io::Error::other)?.into_parts();
        let body = Limited::new(body, PAGE_BYTES_MAX).collect().await;
        let text = body.map_err(io::Error::other)?.to_bytes();
        Ok((head.status, String::from_utf8_lossy(&text).into_owned()))
    };
    let driven = async {
        // A failed connection also fails the request, which reports the error.
        drop(connection.await);
        std::future::pending().await
    };
    tokio::select! {
        biased;
        answer = answered => answer,
        never = driven => never,
    }
}
