//! A pool that keeps connections open between the reconciles of a group.
//!
//! A new connection costs the server a login and, with TLS, a handshake on the thread that also serves its clients. The
//! operator queries most often during a master change, so it reuses connections. A pooled connection cannot hide a login
//! problem for long: it is reopened when it breaks, once a minute, and whenever the credentials change.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::Instant;

use super::{Connection, Credentials, Error, info::Info, node::Usage};

/// How long a connection is reused. Only a new one shows whether the server still accepts the operator's password and certificate.
const AGE_MAX: Duration = Duration::from_mins(1);

/// The connections to the servers and Dukes of one group, one for each address.
#[derive(Debug, Default)]
pub struct Pool {
    kept: Mutex<BTreeMap<SocketAddr, Kept>>,
}

#[derive(Debug)]
struct Kept {
    connection: Connection,
    /// Shared between the connections, to save memory.
    credentials: Arc<Credentials>,
    opened: Instant,
}

impl Pool {
    /// Closes all connections. The next query opens a new one.
    pub fn close(&self) {
        self.kept().clear();
    }

    /// Closes the connections to servers that are no longer queried, such as those of a hibernated group.
    pub fn close_unused(&self) {
        self.kept()
            .retain(|_, kept| kept.opened.elapsed() < AGE_MAX * 2);
    }

    /// Runs `questions` on a pooled connection to the server. `limit` bounds each command, as in [`Connection::open`].
    ///
    /// The commands must be safe to repeat. If the caller cancels the call, the connection stays usable for the next one.
    ///
    /// # Errors
    /// If the server refuses or times out, or a new connection fails.
    pub async fn ask<T, F: Future<Output = Result<T, Error>>>(
        &self,
        address: SocketAddr,
        credentials: &Credentials,
        limit: Duration,
        questions: impl Fn(Connection) -> F,
    ) -> Result<T, Error> {
        let found = self.find(address, credentials);
        if let Some((kept, _)) = found.clone().filter(|(_, age)| *age < AGE_MAX) {
            match questions(Connection { limit, ..kept }).await {
                // A retry would wait for a second timeout, and delay the results from all other servers.
                Err(error @ Error::Silent { .. }) => {
                    self.kept().remove(&address);
                    return Err(error);
                }
                Err(error) if is_outlived(&error) => self.kept().remove(&address),
                answer => return answer,
            };
        }
        let expired = found.filter(|(_, age)| *age >= AGE_MAX);
        let expired = expired.map(|(kept, _)| Connection { limit, ..kept });
        let opened = Connection::open_pooled(address, credentials, limit).await;
        let connection = match (opened, expired) {
            // Only the old connection can still raise `maxclients`.
            (Err(error), Some(expired)) if is_full(&error, &expired).await => expired,
            (opened, _) => opened?,
        };
        self.keep(connection.clone(), credentials);
        questions(connection).await
    }

    fn keep(&self, connection: Connection, credentials: &Credentials) {
        let mut all = self.kept();
        let mut known = all.values().map(|it| &it.credentials);
        let same = known.find(|it| ***it == *credentials).cloned();
        let kept = Kept {
            connection,
            credentials: same.unwrap_or_else(|| Arc::new(credentials.clone())),
            opened: Instant::now(),
        };
        all.insert(kept.connection.address, kept);
    }

    /// The connection that was opened with these credentials, and its age; closes those that are no longer used.
    fn find(
        &self,
        address: SocketAddr,
        credentials: &Credentials,
    ) -> Option<(Connection, Duration)> {
        self.close_unused();
        let mut all = self.kept();
        all.retain(|at, kept| *at != address || *kept.credentials == *credentials);
        let kept = all.get(&address)?;
        Some((kept.connection.clone(), kept.opened.elapsed()))
    }

    fn kept(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, Kept>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether a new connection failed because the server has reached `maxclients`. With TLS, the server closes it without an
/// error reply.
async fn is_full(error: &Error, old: &Connection) -> bool {
    if !matches!(error, Error::Unreachable { .. }) {
        return error.is_max_clients();
    }
    let info = old.ask::<String>(&redis::cmd("INFO")).await;
    info.is_ok_and(|text| Usage::of(&Info::parse(&text)).uses_connections(90))
}

/// Whether a retry on a new connection may succeed. Servers disconnect their clients whenever their role changes.
fn is_outlived(error: &Error) -> bool {
    let answer = error.answer();
    answer.is_none_or(|words| words.starts_with("NOAUTH"))
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::{TcpListener, TcpStream},
    };

    use super::*;

    const LIMIT: Duration = Duration::from_secs(30);

    /// A server, played step by step, and the pool of its client.
    struct Stage {
        listener: TcpListener,
        pool: Pool,
    }

    impl Stage {
        async fn new() -> Self {
            Self {
                listener: TcpListener::bind("127.0.0.1:0").await.unwrap(),
                pool: Pool::default(),
            }
        }

        async fn ask(&self, password: &str, limit: Duration) -> Result<(), Error> {
            let credentials = Credentials {
                user: "operator".into(),
                password: password.into(),
                ..Credentials::default()
            };
            let address = self.listener.local_addr().unwrap();
            let info = async |connection: Connection| connection.ask(&redis::cmd("INFO")).await;
            self.pool.ask(address, &credentials, limit, info).await
        }

        /// The pool has to open a connection, log in and ask; returns the server's end of it.
        async fn connects_anew(&self, password: &str) -> TcpStream {
            let server = async {
                let (mut stream, _) = self.listener.accept().await.unwrap();
                answer(&mut stream, password).await;
                answer(&mut stream, "INFO").await;
                stream
            };
            let connected = async { self.ask(password, LIMIT).await.unwrap() };
            tokio::join!(server, connected).0
        }
    }

    /// Reads a question that has this word in it.
    async fn hear(stream: &mut TcpStream, word: &str) {
        let mut question = [0_u8; 64];
        let length = stream.read(&mut question).await.unwrap();
        assert!(String::from_utf8_lossy(&question[..length]).contains(word));
    }

    /// The same, and agrees.
    async fn answer(stream: &mut TcpStream, word: &str) {
        hear(stream, word).await;
        stream.write_all(b"+OK\r\n").await.unwrap();
    }

    #[tokio::test]
    async fn a_connection_is_used_again_until_it_is_cut_or_the_password_changes() {
        let stage = Stage::new().await;
        let mut first = stage.connects_anew("old").await;
        let again = async { stage.ask("old", LIMIT).await.unwrap() };
        tokio::join!(answer(&mut first, "INFO"), again);
        drop(first);
        let _second = stage.connects_anew("old").await;
        stage.connects_anew("new").await;
    }

    #[tokio::test]
    async fn who_stops_waiting_leaves_the_connection_and_takes_its_answer_along() {
        let stage = Stage::new().await;
        let mut server = stage.connects_anew("x").await;
        tokio::select! {
            _ = stage.ask("x", LIMIT) => panic!("nobody has answered"),
            () = hear(&mut server, "INFO") => {}
        }
        server.write_all(b"-ERR too late\r\n").await.unwrap();
        let again = async { stage.ask("x", LIMIT).await.unwrap() };
        tokio::join!(answer(&mut server, "INFO"), again);
    }

    #[tokio::test]
    async fn a_question_that_is_refused_is_not_repeated_and_costs_no_connection() {
        let stage = Stage::new().await;
        let mut server = stage.connects_anew("x").await;
        let refuse = async {
            hear(&mut server, "INFO").await;
            server.write_all(b"-NOPERM no\r\n").await.unwrap();
        };
        let ((), refused) = tokio::join!(refuse, stage.ask("x", LIMIT));
        assert_eq!(refused.unwrap_err().reason(), "Answered");
        let again = async { stage.ask("x", LIMIT).await.unwrap() };
        tokio::join!(answer(&mut server, "INFO"), again);
    }

    #[tokio::test]
    async fn a_connection_is_made_anew_each_minute() {
        let stage = Stage::new().await;
        let _first = stage.connects_anew("x").await;
        tokio::time::pause();
        tokio::time::advance(AGE_MAX).await;
        tokio::time::resume();
        stage.connects_anew("x").await;
    }

    #[tokio::test]
    async fn a_connection_that_is_no_longer_used_is_closed() {
        let stage = Stage::new().await;
        let mut server = stage.connects_anew("x").await;
        stage.pool.close_unused();
        assert_eq!(stage.pool.kept().len(), 1);
        tokio::time::pause();
        tokio::time::advance(AGE_MAX * 2).await;
        tokio::time::resume();
        stage.pool.close_unused();
        assert_eq!(server.read(&mut [0]).await.unwrap(), 0);
    }

    #[tokio::test]
    async fn an_old_connection_is_kept_while_the_server_is_at_maxclients() {
        let stage = Stage::new().await;
        let mut first = stage.connects_anew("x").await;
        tokio::time::pause();
        tokio::time::advance(AGE_MAX).await;
        tokio::time::resume();
        let server = async {
            let (mut refused, _) = stage.listener.accept().await.unwrap();
            hear(&mut refused, "AUTH").await;
            let full = b"-ERR max number of clients reached\r\n";
            refused.write_all(full).await.unwrap();
            answer(&mut first, "INFO").await;
        };
        tokio::join!(server, async { stage.ask("x", LIMIT).await.unwrap() });
    }

    #[tokio::test]
    async fn silence_on_a_kept_connection_is_told_and_ends_it() {
        let stage = Stage::new().await;
        let _silent = stage.connects_anew("x").await;
        let error = stage.ask("x", Duration::from_millis(20)).await;
        assert_eq!(error.unwrap_err().reason(), "Silent");
        stage.connects_anew("x").await;
    }
}
