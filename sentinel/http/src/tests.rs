//! The port as a client sees it, by real connections.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::*;

/// A port with one page that is told at once, and one that never is.
async fn port() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(serve(
        listener,
        Duration::from_millis(100),
        Duration::ZERO,
        |uri: Uri| async move {
            match uri.path() {
                "/here" => Page::line(StatusCode::OK, "hello"),
                "/numbers" => Page {
                    status: StatusCode::OK,
                    format: "text/numbers",
                    text: "1 2 3".into(),
                },
                "/never" => std::future::pending().await,
                _ => Page::missing(),
            }
        },
    ));
    address
}

/// What comes back for these bytes.
async fn send(address: SocketAddr, request: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    // The port may close before it took everything.
    drop(stream.write_all(request.as_bytes()).await);
    let mut answer = Vec::new();
    drop(stream.read_to_end(&mut answer).await);
    String::from_utf8(answer).unwrap()
}

async fn get(address: SocketAddr, path: &str) -> String {
    send(
        address,
        &format!("GET {path} HTTP/1.1\r\nhost: duke\r\n\r\n"),
    )
    .await
}

#[tokio::test]
async fn a_page_is_told_by_its_path() {
    let address = port().await;
    let page = get(address, "/here?x=y").await;
    assert!(page.starts_with("HTTP/1.1 200 OK\r\n"), "{page}");
    assert!(page.ends_with("\r\n\r\nhello\n"), "{page}");
    assert!(!page.contains("content-type"), "{page}");
    let page = get(address, "/numbers").await;
    assert!(
        page.contains("\r\ncontent-type: text/numbers\r\n"),
        "{page}"
    );
    let page = get(address, "/here/../there").await;
    assert!(page.starts_with("HTTP/1.1 404"), "{page}");
}

#[tokio::test]
async fn what_is_no_short_get_is_refused() {
    let address = port().await;
    for (request, status) in [
        ("POST /here HTTP/1.1\r\nhost: duke\r\n\r\n", "HTTP/1.1 405"),
        ("PING\r\n\r\n", "HTTP/1.1 400"),
    ] {
        let answer = send(address, request).await;
        assert!(answer.starts_with(status), "{answer}");
    }
    let endless = format!("GET /here HTTP/1.1\r\nx: {}\r\n\r\n", "x".repeat(100_000));
    let answer = send(address, &endless).await;
    // A connection that is closed with bytes unread may lose its answer on the way.
    assert!(
        answer.is_empty() || answer.starts_with("HTTP/1.1 431"),
        "{answer}"
    );
}

#[tokio::test]
async fn who_keeps_connections_open_keeps_nobody_waiting() {
    let address = port().await;
    let mut silent = Vec::new();
    for _ in 0..2 * CONNECTIONS_MAX {
        silent.push(TcpStream::connect(address).await.unwrap());
    }
    assert!(get(address, "/here").await.ends_with("hello\n"));
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_takes_too_long_is_given_up() {
    assert_eq!(get(port().await, "/never").await, "");
}

#[tokio::test]
async fn the_other_side_reads_a_page_or_hears_that_nobody_listens() {
    let patience = Duration::from_secs(5);
    let address = port().await;
    let read = async |address, path| crate::get(address, path, patience).await;
    let page = (StatusCode::OK, "hello\n".to_owned());
    assert_eq!(read(address, "/here").await.unwrap(), page);
    let (status, _) = read(address, "/there").await.unwrap();
    assert_eq!(status, StatusCode::NOT_FOUND);
    assert!(read(address, "/never").await.is_err());
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let nobody = closed.local_addr().unwrap();
    drop(closed);
    let refused = read(nobody, "/here").await.unwrap_err();
    assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
}
