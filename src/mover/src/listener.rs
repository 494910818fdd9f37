//! The master's side of the replication handshake, for servers that connect to the mover: TLS, `AUTH` and `REPLCONF`, up to
//! `PSYNC`.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use bytes::{Bytes, BytesMut};
use duke_http::Connections;
use duke_resp::{RequestDecoder, RequestLimit};
use pipeline_mover_api::connection::Listen;
use ring::digest::{SHA256, digest};
use socket2::{Domain, SockRef, Socket, TcpKeepalive, Type};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tracing::{debug, warn};

use crate::secret;
use crate::tls::{self, Stream};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const HANDSHAKES_MAX: usize = 64;
const ACCEPT_RETRY: Duration = Duration::from_millis(100);
const KEEPALIVE: Duration = Duration::from_secs(5);
/// The first byte of a TLS handshake.
const TLS_RECORD: u8 = 0x16;

/// An authenticated server that waits for the reply to its `PSYNC`.
pub(crate) struct Replica {
    pub(crate) peer: SocketAddr,
    pub(crate) stream: Stream,
    /// Bytes that were received but not yet consumed.
    pub(crate) buffer: BytesMut,
    /// Its replication ID, or `?`.
    pub(crate) history: String,
    /// The offset of the first byte that it lacks, or -1.
    pub(crate) offset: i64,
    /// The values of `REPLCONF capa`.
    pub(crate) capabilities: Vec<String>,
    /// The value of `REPLCONF version`, which only Valkey sends.
    pub(crate) version: Option<String>,
}

/// Listens at `address`. `[::]` accepts IPv4 too, and falls back to it on hosts without IPv6.
pub(crate) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let listen = |address: SocketAddr| {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
        if address.is_ipv6() {
            socket.set_only_v6(false)?;
        }
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        socket.bind(&address.into())?;
        socket.listen(128)?;
        TcpListener::from_std(socket.into())
    };
    match listen(address) {
        Err(_) if address.ip() == Ipv6Addr::UNSPECIFIED => {
            listen((Ipv4Addr::UNSPECIFIED, address.port()).into())
        }
        bound => bound,
    }
}

/// Runs `handle` in a task of its own for each server that completes the handshake.
pub(crate) async fn serve<Handled>(
    listener: TcpListener,
    listen: impl Fn() -> Listen,
    handle: impl Fn(Replica) -> Handled + Send + Sync + 'static,
) -> !
where
    Handled: Future<Output = ()> + Send + 'static,
{
    let handle = Arc::new(handle);
    let mut handshakes = Connections::new(HANDSHAKES_MAX);
    loop {
        let (tcp, peer) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                warn!(%error, "cannot accept a connection");
                sleep(ACCEPT_RETRY).await;
                continue;
            }
        };
        let (listen, handle) = (listen(), Arc::clone(&handle));
        let task = tokio::spawn(async move {
            match timeout(HANDSHAKE_TIMEOUT, handshake(tcp, peer, &listen)).await {
                // A separate task, so that the limit on handshakes cannot abort it.
                Ok(Ok(replica)) => drop(tokio::spawn(handle(replica))),
                Ok(Err(error)) => debug!(%peer, "handshake failed: {error:#}"),
                Err(_) => debug!(%peer, "handshake timed out"),
            }
        });
        handshakes.admit(peer.ip(), task.abort_handle(), Arc::default());
    }
}

async fn open(tcp: TcpStream, listen: &Listen) -> anyhow::Result<Stream> {
    tcp.set_nodelay(true)?;
    let keepalive = TcpKeepalive::new()
        .with_time(KEEPALIVE)
        .with_interval(KEEPALIVE);
    SockRef::from(&tcp).set_tcp_keepalive(&keepalive)?;
    let mut first = [0];
    tcp.peek(&mut first).await?;
    if first != [TLS_RECORD] {
        return Ok(Box::new(tcp));
    }
    let identity = listen.tls.as_ref().context("TLS is not configured")?;
    let accepted = Box::pin(tls::accept(tcp, identity)).await;
    accepted.inspect_err(|error| warn!("TLS handshake failed: {error:#}"))
}

async fn handshake(tcp: TcpStream, peer: SocketAddr, listen: &Listen) -> anyhow::Result<Replica> {
    let mut requests = Requests::new(open(tcp, listen).await?, BytesMut::new());
    let (mut authenticated, mut capabilities, mut version) = (false, Vec::new(), None);
    let text = |word: &Bytes| String::from_utf8_lossy(word).into_owned();
    loop {
        let words = requests.next().await?;
        let Some((command, arguments)) = words.split_first() else {
            continue;
        };
        let reply = match (command.to_ascii_uppercase().as_slice(), arguments) {
            (b"PING", _) => "+PONG\r\n",
            (b"AUTH", [password] | [_, password]) => {
                authenticated = is_accepted(password, listen);
                if authenticated {
                    "+OK\r\n"
                } else {
                    "-WRONGPASS invalid password\r\n"
                }
            }
            _ if !authenticated => "-NOAUTH Authentication required.\r\n",
            (b"REPLCONF", options) => {
                for [name, value] in options.as_chunks::<2>().0 {
                    match name.to_ascii_lowercase().as_slice() {
                        b"capa" => capabilities.push(text(value)),
                        b"version" => version = Some(text(value)),
                        _ => {}
                    }
                }
                "+OK\r\n"
            }
            (b"PSYNC", [history, offset]) => {
                return Ok(Replica {
                    peer,
                    stream: requests.stream,
                    buffer: requests.buffer,
                    history: text(history),
                    offset: text(offset).parse().context("invalid offset")?,
                    capabilities,
                    version,
                });
            }
            _ => "-ERR this port only serves replication\r\n",
        };
        requests.stream.write_all(reply.as_bytes()).await?;
        requests.stream.flush().await?;
    }
}

/// Compares digests, so that the time taken reveals nothing about a password.
fn is_accepted(password: &[u8], listen: &Listen) -> bool {
    let given = digest(&SHA256, password);
    secret::passwords(&listen.password_files)
        .iter()
        .any(|known| digest(&SHA256, known).as_ref() == given.as_ref())
}

struct Requests<R> {
    stream: R,
    buffer: BytesMut,
    decoder: RequestDecoder,
}

impl<R: AsyncRead + Unpin> Requests<R> {
    fn new(stream: R, buffer: BytesMut) -> Self {
        let decoder = RequestDecoder::new(RequestLimit::default());
        Self {
            stream,
            buffer,
            decoder,
        }
    }

    async fn next(&mut self) -> io::Result<Vec<Bytes>> {
        loop {
            if let Some(words) = self
                .decoder
                .decode(&mut self.buffer)
                .map_err(io::Error::other)?
            {
                return Ok(words);
            }
            if self.stream.read_buf(&mut self.buffer).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// The offsets that a server acknowledges once it has loaded the snapshot.
pub(crate) struct Acks<R>(Requests<R>);

impl<R: AsyncRead + Unpin> Acks<R> {
    pub(crate) fn new(stream: R, buffer: BytesMut) -> Self {
        Self(Requests::new(stream, buffer))
    }

    /// Waits for the next `REPLCONF ACK`. Cancel-safe.
    pub(crate) async fn next(&mut self) -> io::Result<u64> {
        loop {
            if let [_, option, offset, ..] = self.0.next().await?.as_slice()
                && option.eq_ignore_ascii_case(b"ACK")
                && let Ok(offset) = String::from_utf8_lossy(offset).parse()
            {
                return Ok(offset);
            }
        }
    }
}
