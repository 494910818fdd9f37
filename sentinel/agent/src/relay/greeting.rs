//! Classifies a connection to the relay by its first bytes: an application, or one of the group's own programs.
//!
//! The group's programs must reach this particular server. A Duke, operator or replica that was forwarded to the new master would
//! mistake it for this one. In plaintext they are recognised by the user in their first login. With TLS the login is hidden, so SNI
//! decides: they connect by IP address and send no server name, while clients of the Service send a host name. A TLS application
//! that sends none is therefore taken for one of them, and reaches the local server.

use std::io;

use duke_resp::{Bytes, BytesMut, RequestDecoder, RequestLimit};
use rustls::server::Acceptor;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// The users of the group's own programs.
const OWN: [&[u8]; 5] = [b"agent", b"duke", b"exporter", b"operator", b"replica"];
/// The maximum size of a login, in bytes. A longer incomplete first request is treated as an application's.
const LOGIN_MAX: usize = 1024;
/// The maximum size of a TLS `ClientHello`, in bytes.
const HELLO_MAX: usize = 16 * 1024;

/// The kind of program that has connected.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Origin {
    /// An application, which wants the master.
    Client,
    /// One of the group's own programs.
    Own,
}

/// Whether this is the user of one of the group's own programs.
pub(crate) fn is_own(user: &[u8]) -> bool {
    OWN.contains(&user)
}

/// Reads until the connection can be classified. Also returns the bytes that must still be forwarded.
///
/// # Errors
///
/// The connection ends or fails first.
pub(super) async fn listen(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    is_secured: bool,
) -> io::Result<(Origin, BytesMut)> {
    if is_secured {
        listen_to_hello(stream).await
    } else {
        listen_to_login(stream).await
    }
}

/// A TLS client that sends a server name is an application.
async fn listen_to_hello(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<(Origin, BytesMut)> {
    let mut said = BytesMut::new();
    let mut acceptor = Acceptor::default();
    loop {
        let known = said.len();
        if stream.read_buf(&mut said).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let mut new = said.get(known..).unwrap_or_default();
        while !new.is_empty() {
            acceptor.read_tls(&mut new)?;
        }
        let names_host = match acceptor.accept() {
            Ok(Some(hello)) => hello.client_hello().server_name().is_some(),
            Ok(None) if said.len() < HELLO_MAX => continue,
            // Leave an invalid handshake to the local server, which reports the error best.
            Ok(None) | Err(_) => false,
        };
        let origin = if names_host {
            Origin::Client
        } else {
            Origin::Own
        };
        return Ok((origin, said));
    }
}

/// Answers an initial `PING` itself, because a replica waits for that reply before it logs in.
async fn listen_to_login(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
) -> io::Result<(Origin, BytesMut)> {
    let mut said = BytesMut::with_capacity(LOGIN_MAX);
    loop {
        if stream.read_buf(&mut said).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        match read(&said) {
            First::Own => return Ok((Origin::Own, said)),
            First::Ping if said.len() < LOGIN_MAX => {
                stream.write_all(b"+PONG\r\n").await?;
                said.clear();
            }
            First::Part if said.len() < LOGIN_MAX => {}
            First::Client | First::Part | First::Ping => {
                return Ok((Origin::Client, said));
            }
        }
    }
}

#[derive(Debug, Eq, PartialEq)]
enum First {
    /// An application.
    Client,
    /// One of the group's own programs.
    Own,
    /// An incomplete request.
    Part,
    /// Only a `PING`.
    Ping,
}

fn read(said: &[u8]) -> First {
    let mut rest = BytesMut::from(said);
    let words = match RequestDecoder::new(RequestLimit::default()).decode(&mut rest) {
        Ok(Some(words)) => words,
        Ok(None) => return First::Part,
        Err(_) => return First::Client,
    };
    let is = |word: &Bytes, name: &str| word.eq_ignore_ascii_case(name.as_bytes());
    let user = match words.as_slice() {
        [ping] if is(ping, "ping") && rest.is_empty() => return First::Ping,
        [auth, user, _] if is(auth, "auth") => Some(user),
        [hello, options @ ..] if is(hello, "hello") => {
            let login = options.iter().position(|option| is(option, "auth"));
            login.and_then(|login| options.get(login + 1))
        }
        _ => None,
    };
    if user.is_some_and(|user| is_own(user)) {
        First::Own
    } else {
        First::Client
    }
}

#[cfg(test)]
mod tests {
    use duke_testkit::hello::hello;

    use super::*;

    #[test]
    fn the_groups_own_are_told_by_their_login() {
        for (said, first) in [
            ("AUTH duke secret\r\n", First::Own),
            (
                "*3\r\n$4\r\nauth\r\n$7\r\nreplica\r\n$1\r\nx\r\n*1\r\n",
                First::Own,
            ),
            ("HELLO 3 AUTH operator secret SETNAME it\r\n", First::Own),
            ("AUTH secret\r\n", First::Client),
            ("AUTH app secret\r\n", First::Client),
            ("HELLO 3\r\n", First::Client),
            ("HELLO 3 AUTH\r\n", First::Client),
            ("GET duke\r\n", First::Client),
            ("PING\r\n", First::Ping),
            ("PING\r\nGET a\r\n", First::Client),
            ("*2\r\n$3\r\nGET\r\n$1", First::Part),
            ("*x\r\n", First::Client),
        ] {
            assert_eq!(read(said.as_bytes()), first, "{said:?}");
        }
    }

    #[tokio::test]
    async fn a_replica_is_told_although_it_says_ping_first() {
        let (mut ours, mut theirs) = tokio::io::duplex(4096);
        let listening = tokio::spawn(async move { listen(&mut ours, false).await });
        theirs.write_all(b"*1\r\n$4\r\nPING\r\n").await.unwrap();
        let mut pong = [0; 7];
        theirs.read_exact(&mut pong).await.unwrap();
        theirs.write_all(b"AUTH replica secret\r\n").await.unwrap();
        let (origin, said) = listening.await.unwrap().unwrap();
        assert_eq!(
            (origin, said.as_ref()),
            (Origin::Own, &b"AUTH replica secret\r\n"[..])
        );
    }

    #[tokio::test]
    async fn what_a_client_said_is_kept() {
        let (mut ours, mut theirs) = tokio::io::duplex(4096);
        let listening = tokio::spawn(async move { listen(&mut ours, false).await });
        theirs.write_all(b"SET a ").await.unwrap();
        tokio::task::yield_now().await;
        theirs.write_all(b"1\r\n").await.unwrap();
        let (origin, said) = listening.await.unwrap().unwrap();
        assert_eq!(
            (origin, said.as_ref()),
            (Origin::Client, &b"SET a 1\r\n"[..])
        );
    }

    #[tokio::test]
    async fn by_tls_clients_are_told_by_the_host_they_look_for() {
        for (host, origin) in [
            ("pipeline-shop", Origin::Client),
            ("pipeline-shop.tea.svc", Origin::Client),
            ("10.0.0.7", Origin::Own),
        ] {
            let hello = hello(host);
            let (mut ours, mut theirs) = tokio::io::duplex(64);
            let listening = tokio::spawn(async move { listen(&mut ours, true).await });
            theirs.write_all(&hello).await.unwrap();
            let (found, said) = listening.await.unwrap().unwrap();
            assert_eq!((found, said.as_ref()), (origin, hello.as_slice()), "{host}");
        }
        let (mut ours, mut theirs) = tokio::io::duplex(64);
        theirs.write_all(b"*1\r\n$4\r\nPING\r\n").await.unwrap();
        let (origin, _) = listen(&mut ours, true).await.unwrap();
        assert_eq!(origin, Origin::Own, "no TLS at all");
    }

    #[tokio::test]
    async fn a_hello_may_come_byte_by_byte() {
        let hello = hello("pipeline-shop");
        let (mut ours, mut theirs) = tokio::io::duplex(1);
        let listening = tokio::spawn(async move { listen(&mut ours, true).await });
        theirs.write_all(&hello).await.unwrap();
        let (origin, said) = listening.await.unwrap().unwrap();
        assert_eq!((origin, said.as_ref()), (Origin::Client, hello.as_slice()));
    }

    #[tokio::test]
    async fn a_hello_without_end_is_not_listened_to_for_ever() {
        // A record that announces all it may, and a message of 16 MB in records of one byte each.
        let long = [
            &[22, 3, 1, 0x40, 0, 1, 0xff, 0xff, 0xff][..],
            &vec![0; 64 * 1024],
        ]
        .concat();
        let short = [1, 0xff, 0xff, 0xff].into_iter().chain(vec![0; 64 * 1024]);
        let short: Vec<u8> = short.flat_map(|byte| [22, 3, 1, 0, 1, byte]).collect();
        for endless in [long, short] {
            let (mut ours, mut theirs) = tokio::io::duplex(1000);
            let speaking = tokio::spawn(async move { theirs.write_all(&endless).await });
            let (origin, said) = listen(&mut ours, true).await.unwrap();
            assert_eq!(origin, Origin::Own);
            assert!(said.len() < 2 * HELLO_MAX, "{}", said.len());
            drop(ours);
            speaking.await.unwrap().unwrap_err();
        }
    }
}
