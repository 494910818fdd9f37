//! The operator's client for data servers and Dukes.
//!
//! Every connection attempt and query has a timeout, and a failure is returned as an [`Error`], so an unresponsive server cannot
//! block a reconcile. The planner makes its decisions from what [`node`] and [`duke`] report. No secret leaves this module:
//! [`Credentials`] does not print its passwords, and errors quote only the server or the I/O error.

use std::{
    collections::BTreeSet,
    fmt,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::future::join_all;
use redis::{
    AsyncConnectionConfig, Client, Cmd, ConnectionAddr, FromRedisValue, IntoConnectionInfo,
    RedisConnectionInfo, RedisError, RedisResult, Value, aio::MultiplexedConnection, cmd,
};
use tokio::{net::TcpStream, sync::Mutex};
use tokio_rustls::client::TlsStream;

use self::socket::Socket;

pub mod cluster;
pub mod duke;
pub mod history;
pub mod listen;
pub mod node;
pub mod tls;

mod pool;
mod socket;
mod subscription;

pub use duke_resp::info;
pub use pool::Pool;
pub use tls::Tls;

/// The operator's login at a data server or a Duke.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct Credentials {
    /// The ACL user.
    pub user: String,
    /// Its password, never printed.
    pub password: String,
    /// The previous password, which a server may still expect during a rotation.
    pub former: Option<String>,
    /// The agents' passwords, from which tickets for their HTTP endpoints are derived. Never printed.
    pub of_agents: Vec<String>,
    /// The TLS configuration, if any server uses TLS.
    pub tls: Option<Tls>,
}

impl Credentials {
    /// The TLS configuration for this server, or `None` if it uses plaintext.
    #[must_use]
    pub fn tls_of(&self, server: SocketAddr) -> Option<&Tls> {
        let tls = self.tls.as_ref();
        tls.filter(|tls| tls.is_spoken_by(server))
    }

    /// These credentials restricted to some servers, so that changes to other servers do not affect the result.
    #[must_use]
    pub fn only_for(&self, servers: &BTreeSet<SocketAddr>) -> Self {
        let addresses = servers.iter().map(SocketAddr::ip).collect();
        let tls = self.tls.clone().map(|tls| tls.only_for(&addresses));
        Self {
            tls,
            ..self.clone()
        }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credentials({})", self.user)
    }
}

/// Why a request to a server failed.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum Error {
    /// The server replied with an error.
    #[error("{address} replied: {message}")]
    Answered {
        /// The server.
        address: SocketAddr,
        /// Its error text, code first.
        message: String,
    },
    /// The server's state differs from what the decision was based on, so it was not changed.
    #[error("the operator did not change {address}: {message}")]
    Changed {
        /// The server.
        address: SocketAddr,
        /// What is different.
        message: String,
    },
    /// The reply is malformed.
    #[error("{address} sent a malformed reply: {message}")]
    Garbled {
        /// The server.
        address: SocketAddr,
        /// The parse error.
        message: String,
    },
    /// The connection failed, or broke before the reply.
    #[error("{address} is unreachable: {message}")]
    Unreachable {
        /// The server.
        address: SocketAddr,
        /// The I/O error.
        message: String,
    },
    /// No reply arrived before the timeout.
    #[error("{address} did not respond within {} ms", .limit.as_millis())]
    Silent {
        /// The server.
        address: SocketAddr,
        /// The time allowed.
        limit: Duration,
    },
}

impl Error {
    /// One word for logs, conditions and metric labels.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Answered { .. } => "Answered",
            Self::Changed { .. } => "Changed",
            Self::Garbled { .. } => "Garbled",
            Self::Silent { .. } => "Silent",
            Self::Unreachable { .. } => "Unreachable",
        }
    }

    /// The server's error text if it answered with one.
    #[must_use]
    pub fn answer(&self) -> Option<&str> {
        match self {
            Self::Answered { message, .. } => Some(message),
            Self::Changed { .. }
            | Self::Garbled { .. }
            | Self::Silent { .. }
            | Self::Unreachable { .. } => None,
        }
    }

    /// Whether the server refused the connection because it has reached `maxclients`.
    #[must_use]
    pub fn is_max_clients(&self) -> bool {
        self.answer()
            .is_some_and(|words| words.starts_with("ERR max number of clients"))
    }

    /// Classifies an error of the `redis` crate.
    fn from_redis(address: SocketAddr, limit: Duration, error: &RedisError) -> Self {
        let message = error.to_string();
        if error.is_timeout() {
            return Self::Silent { address, limit };
        }
        if error.is_io_error() || error.is_connection_dropped() {
            return Self::Unreachable { address, message };
        }
        match error.code() {
            Some(code) => Self::Answered {
                address,
                message: format!("{code} {}", error.detail().unwrap_or_default()),
            },
            None => Self::Garbled { address, message },
        }
    }
}

/// One authenticated connection to a server. It closes when its last clone is dropped.
///
/// Each command that changes a server opens its own. Queries take theirs from a [`Pool`].
#[derive(Clone)]
pub struct Connection {
    /// Whether `CLIENT NO-EVICT` was sent.
    is_exempt: Arc<AtomicBool>,
    address: SocketAddr,
    limit: Duration,
    inner: Link,
}

#[derive(Clone)]
enum Link {
    /// Pipelines concurrent commands.
    Multiplexed(Box<MultiplexedConnection>),
    /// Takes little memory while it is idle. Concurrent callers take turns.
    Pooled(Arc<Mutex<Socket>>),
}

/// The replies to [`Connection::ask_all`], in order.
struct Replies {
    address: SocketAddr,
    values: std::vec::IntoIter<Result<Value, Error>>,
}

impl Replies {
    /// Parses the next one.
    fn parse<T: FromRedisValue>(&mut self) -> Result<T, Error> {
        let value = self.values.next().unwrap_or(Ok(Value::Nil))?;
        T::from_redis_value(value).map_err(|error| Error::Garbled {
            address: self.address,
            message: RedisError::from(error).to_string(),
        })
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Connection({})", self.address)
    }
}

impl Connection {
    /// Connects and authenticates. `limit` is the timeout for both together, and then for each request.
    ///
    /// It sends `AUTH` itself, because the library would report every refusal as a wrong password, even that of a server at
    /// `maxclients`.
    ///
    /// # Errors
    ///
    /// The server is unreachable, times out or refuses the login.
    pub async fn open(
        address: SocketAddr,
        credentials: &Credentials,
        limit: Duration,
    ) -> Result<Self, Error> {
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(limit))
            .set_response_timeout(None);
        let link = async {
            let inner = connect(address, credentials, &config).await?;
            let inner = inner.map_err(|error| Error::from_redis(address, limit, &error))?;
            Ok(Link::Multiplexed(Box::new(inner)))
        };
        Self::start(address, credentials, limit, Box::pin(link)).await
    }

    /// Like [`Self::open`], for a connection that stays open.
    async fn open_pooled(
        address: SocketAddr,
        credentials: &Credentials,
        limit: Duration,
    ) -> Result<Self, Error> {
        let link = async {
            let socket = Socket::open(address, credentials).await?;
            Ok(Link::Pooled(Arc::new(Mutex::new(socket))))
        };
        Self::start(address, credentials, limit, Box::pin(link)).await
    }

    async fn start(
        address: SocketAddr,
        credentials: &Credentials,
        limit: Duration,
        link: impl Future<Output = Result<Link, Error>>,
    ) -> Result<Self, Error> {
        let opened = async {
            let inner = link.await?;
            let connection = Self {
                is_exempt: Arc::default(),
                address,
                limit,
                inner,
            };
            connection.log_in(credentials).await?;
            Ok(connection)
        };
        let in_time = tokio::time::timeout(limit, opened).await;
        in_time.unwrap_or(Err(Error::Silent { address, limit }))
    }

    async fn log_in(&self, credentials: &Credentials) -> Result<(), Error> {
        let login = |password: &str| cmd("AUTH").arg(&credentials.user).arg(password).to_owned();
        let entered = self.ask::<()>(&login(&credentials.password)).await;
        let refusal = entered.as_ref().err().and_then(Error::answer);
        match &credentials.former {
            // The server may have started before the password was changed.
            Some(former) if refusal.is_some_and(|words| words.starts_with("WRONGPASS")) => {
                self.ask(&login(former)).await
            }
            Some(_) | None => entered,
        }
    }

    /// Keeps a data server from closing this connection when clients exceed `maxmemory-clients`. Sends the command only once.
    async fn exempt_from_eviction(&self) -> Result<(), Error> {
        if self.is_exempt.swap(true, Ordering::Relaxed) {
            return Ok(());
        }
        match self
            .ask::<()>(cmd("CLIENT").arg("NO-EVICT").arg("ON"))
            .await
        {
            Ok(()) | Err(Error::Answered { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// The server at the other end.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sends one command and parses its reply as `T`. Concurrent commands are pipelined, unless the connection is from a [`Pool`].
    ///
    /// # Errors
    ///
    /// An error reply, a timeout, a broken connection, or a reply that is not a `T`.
    pub async fn ask<T: FromRedisValue>(&self, command: &Cmd) -> Result<T, Error> {
        self.ask_all(&[command]).await?.parse()
    }

    /// Sends the commands in one round trip. The time limit is for all of them together.
    async fn ask_all(&self, commands: &[&Cmd]) -> Result<Replies, Error> {
        let (address, limit) = (self.address, self.limit);
        let exchange = async {
            let link = match &self.inner {
                Link::Pooled(socket) => return socket.lock().await.exchange(commands).await,
                Link::Multiplexed(link) => &**link,
            };
            let mut queries = Vec::new();
            for command in commands {
                let mut link = link.clone();
                queries.push(async move {
                    let reply = command.query_async::<Value>(&mut link).await;
                    reply.map_err(|error| Error::from_redis(address, limit, &error))
                });
            }
            Ok(join_all(queries).await)
        };
        let values = tokio::time::timeout(limit, exchange).await;
        let values = values.unwrap_or(Err(Error::Silent { address, limit }))?;
        let values = values.into_iter();
        Ok(Replies { address, values })
    }
}

/// Opens a connection, with TLS if the server uses it, and without logging in.
async fn connect(
    address: SocketAddr,
    credentials: &Credentials,
    config: &AsyncConnectionConfig,
) -> Result<RedisResult<MultiplexedConnection>, Error> {
    let login = RedisConnectionInfo::default().set_skip_set_lib_name();
    let Some(tls) = credentials.tls_of(address) else {
        let client = client(address, login)?;
        return Ok(client
            .get_multiplexed_async_connection_with_config(config)
            .await);
    };
    let stream = secure(address, tls).await?;
    let opened = MultiplexedConnection::new_with_config(&login, stream, config.clone()).await;
    Ok(opened.map(|(connection, driver)| {
        // The task ends with the connection.
        tokio::spawn(driver);
        connection
    }))
}

/// Opens a TLS stream to the server.
async fn secure(address: SocketAddr, tls: &Tls) -> Result<TlsStream<TcpStream>, Error> {
    tls.connect(address)
        .await
        .map_err(|error| Error::Unreachable {
            address,
            message: error.to_string(),
        })
}

/// Creates a client for one address, without connecting.
fn client(address: SocketAddr, login: RedisConnectionInfo) -> Result<Client, Error> {
    let garbled = |error: &RedisError| Error::Garbled {
        address,
        message: error.to_string(),
    };
    let info = ConnectionAddr::Tcp(address.ip().to_string(), address.port())
        .into_connection_info()
        .map_err(|error| garbled(&error))?
        .set_redis_settings(login);
    Client::open(info).map_err(|error| garbled(&error))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[test]
    fn credentials_print_no_password() {
        let credentials = Credentials {
            user: "operator".into(),
            password: "hunter2".into(),
            ..Credentials::default()
        };
        assert_eq!(format!("{credentials:?}"), "Credentials(operator)");
    }

    #[tokio::test]
    async fn a_closed_port_is_unreachable_and_not_a_hang() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        drop(listener);
        let credentials = Credentials {
            user: "operator".into(),
            password: "x".into(),
            ..Credentials::default()
        };
        let error = Connection::open(address, &credentials, Duration::from_secs(5))
            .await
            .unwrap_err();
        assert_eq!(error.reason(), "Unreachable");
    }

    #[tokio::test]
    async fn what_a_server_answers_to_a_login_is_told_in_its_own_words() {
        let credentials = Credentials {
            user: "operator".into(),
            password: "x".into(),
            ..Credentials::default()
        };
        for words in [
            "ERR max number of clients reached",
            "WRONGPASS invalid username-password pair or user is disabled.",
            "LOADING Redis is loading the dataset in memory",
        ] {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            let server = tokio::spawn(async move {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut question = [0_u8; 64];
                let length = stream.read(&mut question).await.unwrap();
                let answer = format!("-{words}\r\n");
                stream.write_all(answer.as_bytes()).await.unwrap();
                question[..length].to_vec()
            });
            let opened = Connection::open(address, &credentials, Duration::from_secs(5)).await;
            assert_eq!(opened.unwrap_err().answer(), Some(words));
            let question = b"*3\r\n$4\r\nAUTH\r\n$8\r\noperator\r\n$1\r\nx\r\n";
            assert_eq!(server.await.unwrap(), question);
        }
    }

    #[tokio::test]
    async fn a_server_that_does_not_know_the_present_password_is_told_the_other_one() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let server = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut said = Vec::new();
            for answer in [&b"-WRONGPASS invalid\r\n"[..], b"+OK\r\n"] {
                let mut question = [0_u8; 64];
                let length = stream.read(&mut question).await.unwrap();
                said.push(String::from_utf8_lossy(&question[..length]).into_owned());
                stream.write_all(answer).await.unwrap();
            }
            said
        });
        let credentials = Credentials {
            user: "operator".into(),
            password: "new".into(),
            former: Some("old".into()),
            ..Credentials::default()
        };
        let opened = Connection::open(address, &credentials, Duration::from_secs(5)).await;
        assert!(opened.is_ok(), "{opened:?}");
        let said = server.await.unwrap();
        assert!(
            said[0].contains("new") && said[1].contains("old"),
            "{said:?}"
        );
    }

    #[tokio::test]
    async fn a_mute_server_is_silent() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let credentials = Credentials {
            user: "operator".into(),
            password: "x".into(),
            ..Credentials::default()
        };
        let error = Connection::open(address, &credentials, Duration::from_millis(20))
            .await
            .unwrap_err();
        assert_eq!(error.reason(), "Silent");
    }
}
