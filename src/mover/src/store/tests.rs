//! Writes and deletions, also against a stand-in for S3 services that misbehave.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::thread;

use super::*;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Quirk {
    None,
    IgnoresConditions,
    /// Stores the first write and closes the connection without a response.
    LosesResponse,
    /// Never answers the first write.
    Hangs,
}

/// Returns the head and the body.
fn request(stream: &TcpStream) -> (String, Vec<u8>) {
    let mut reader = BufReader::new(stream);
    let lines = (&mut reader).lines().map(Result::unwrap);
    let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let length = head
        .iter()
        .find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
    reader.read_exact(&mut body).unwrap();
    (head.join("\n"), body)
}

/// Serves a bucket with room for one object.
fn serve(listener: &TcpListener, quirk: Quirk) {
    let (mut object, mut hung) = (None::<Vec<u8>>, None);
    for mut stream in listener.incoming().flatten() {
        let (head, body) = request(&stream);
        let is_write = head.starts_with("PUT");
        let is_conditional = head.contains("if-none-match: *") && quirk != Quirk::IgnoresConditions;
        let (status, content) = if !is_write {
            ("200 OK", object.clone().unwrap())
        } else if quirk == Quirk::Hangs && hung.is_none() {
            hung = Some(stream);
            continue;
        } else if is_conditional && object.is_some() {
            ("412 Precondition Failed", Vec::new())
        } else if object.replace(body).is_none() && quirk == Quirk::LosesResponse {
            continue;
        } else {
            ("200 OK", Vec::new())
        };
        let response = format!(
            "HTTP/1.1 {status}\r\nconnection: close\r\netag: 1\r\nlast-modified: Fri, 01 Jan 2027 00:00:00 GMT\r\n\
             content-length: {}\r\n\r\n",
            content.len()
        );
        let content = if head.starts_with("GET") {
            content
        } else {
            Vec::new()
        };
        stream
            .write_all(&[response.into_bytes(), content].concat())
            .unwrap();
    }
}

fn bucket(quirk: Quirk) -> Store {
    rustls::crypto::ring::default_provider()
        .install_default()
        .ok();
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let keys = tempfile::tempdir().unwrap();
    for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
        fs::write(keys.path().join(name), "example").unwrap();
    }
    let config = pipeline_mover_api::Store {
        url: "s3://bucket/shop".to_owned(),
        endpoint: Some(format!("http://{}", listener.local_addr().unwrap())),
        credentials_folder: Some(keys.path().into()),
        ..pipeline_mover_api::Store::default()
    };
    thread::spawn(move || serve(&listener, quirk));
    Store::open(&config).unwrap()
}

#[tokio::test]
async fn create_is_repeatable_and_never_overwrites() {
    let store = Store::in_memory();
    for (content, created) in [("one", true), ("one", true), ("two", false), ("1", false)] {
        assert_eq!(store.create("key", content.into()).await, Ok(created));
    }
    assert_eq!(store.read("key", 3).await, Ok(Some("one".into())));
    assert_eq!(
        store.read("key", 2).await.unwrap_err().cause,
        Cause::ObjectDamaged
    );
}

#[tokio::test]
async fn create_survives_a_lost_response_and_a_hung_request() {
    for quirk in [Quirk::LosesResponse, Quirk::Hangs] {
        let store = bucket(quirk);
        assert_eq!(
            store.create("key", "one".into()).await,
            Ok(true),
            "{quirk:?}"
        );
        assert_eq!(
            store.create("key", "two".into()).await,
            Ok(false),
            "{quirk:?}"
        );
    }
}

#[tokio::test]
async fn a_store_that_ignores_conditions_is_found_out() {
    for (quirk, expected) in [
        (Quirk::None, None),
        (Quirk::IgnoresConditions, Some(Cause::InvalidConfiguration)),
    ] {
        let store = bucket(quirk);
        store.create("key", "one".into()).await.unwrap();
        let checked = store.check_conditional_writes("key").await;
        assert_eq!(checked.err().map(|failure| failure.cause), expected);
        assert_eq!(store.read("key", 3).await, Ok(Some("one".into())));
    }
}

#[tokio::test]
async fn an_emptied_directory_is_deleted_where_it_is_an_object() {
    let store = Store {
        has_directories: true,
        ..Store::in_memory()
    };
    for key in ["stream/0", "stream/0/1"] {
        store.create(key, "x".into()).await.unwrap();
    }
    store.delete_folder("stream/0").await.unwrap();
    assert_eq!(store.size("stream/0").await, Ok(None));
    assert_eq!(store.folders("stream").await, Ok(Vec::new()));
}
