//! Listens on the Dukes' port, with or without TLS, and runs a [`Session`] for each client.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use duke_http::{Connections, Port};
use duke_resp::{BytesMut, Frame, RequestDecoder, RequestLimit, encode};
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::Permission;
use super::session::Session;
use crate::link::tls::Tls;
use crate::settings::Settings;

/// A further client replaces the oldest connection of the address that has the most.
const CLIENTS_MAX: usize = 2_000;
const LIMIT: RequestLimit = RequestLimit {
    words: 64,
    word_bytes: 1 << 10,
    request_bytes: 4 << 10,
};
/// How long a client of a group with TLS may take for its first byte and its handshake.
const HANDSHAKE: Duration = Duration::from_mins(5);
/// Frees the connections of subscribers on lost nodes.
const KEEPALIVE: Duration = Duration::from_mins(5);
/// The pause after a failed `accept`.
const PAUSE: Duration = Duration::from_millis(100);

/// The listener and its connections. Dropping it closes them.
#[derive(Debug)]
pub(super) struct Discovery {
    permission: watch::Sender<Permission>,
    _listener: JoinSet<()>,
}

impl Discovery {
    pub(super) async fn start(
        address: SocketAddr,
        settings: &Settings,
        tls: Option<Arc<Tls>>,
        permission: Permission,
    ) -> io::Result<Self> {
        let listener = listen(address).await?;
        // Accepted connections inherit the keepalive setting.
        SockRef::from(&listener).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE))?;
        let port = Port::new(listener, tls.map(|it| it as _));
        let (permission, current) = watch::channel(permission);
        let (settings, mut listener) = (Arc::new(settings.clone()), JoinSet::new());
        listener.spawn(async move { accept(port, settings, current).await });
        Ok(Self {
            permission,
            _listener: listener,
        })
    }

    pub(super) fn update(&self, permission: Permission) {
        self.permission.send_replace(permission);
    }
}

/// The Service of a dual-stack pod may lead to either of its addresses.
async fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let all: [IpAddr; 2] = [Ipv6Addr::UNSPECIFIED.into(), Ipv4Addr::UNSPECIFIED.into()];
    if address.ip().is_loopback() {
        TcpListener::bind(address).await
    } else {
        TcpListener::bind(&all.map(|ip| SocketAddr::new(ip, address.port()))[..]).await
    }
}

async fn accept(port: Port, settings: Arc<Settings>, permission: watch::Receiver<Permission>) -> ! {
    let (mut tasks, mut connections) = (JoinSet::new(), Connections::new(CLIENTS_MAX));
    loop {
        let (peer, opening) = match port.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                warn!(%error, "cannot accept a Sentinel client");
                sleep(PAUSE).await;
                continue;
            }
        };
        while tasks.try_join_next().is_some() {}
        let (settings, permission) = (Arc::clone(&settings), permission.clone());
        let has_asked = Arc::<AtomicBool>::default();
        let asked = Arc::clone(&has_asked);
        let task = tasks.spawn(async move {
            let (stream, is_encrypted) = timeout(HANDSHAKE, Box::pin(opening)).await??;
            let session = Session::new(settings, permission, is_encrypted);
            converse(stream, session, &asked).await
        });
        connections.admit(peer.ip(), task, has_asked);
    }
}

async fn converse(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    mut session: Session,
    has_asked: &AtomicBool,
) -> io::Result<()> {
    let mut decoder = RequestDecoder::new(LIMIT);
    let mut input = BytesMut::new();
    while !session.is_over {
        let replies = match decoder.decode(&mut input) {
            Ok(Some(words)) => session.reply(&words).await,
            Ok(None) if stream.read_buf(&mut input).await? > 0 => continue,
            Ok(None) => break,
            Err(error) => {
                session.is_over = true;
                vec![Frame::error(format!("ERR {error}"))]
            }
        };
        has_asked.store(true, Ordering::Relaxed);
        let mut output = BytesMut::new();
        for reply in &replies {
            encode(reply, session.protocol, &mut output);
        }
        stream.write_all(&output).await?;
        stream.flush().await?;
    }
    Ok(())
}
