//! Handshakes on this host between a Duke's two sides, with the files of a closed group.

use std::fs;
use std::net::Ipv4Addr;

use duke_testkit::Folder;
use duke_testkit::authority::{Authority, NAME};

use super::*;

/// Whether a Duke believes one that has the same files.
async fn believes(tls: &Tls) -> bool {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    let accepted = async {
        let (stream, from) = listener.accept().await.unwrap();
        let acceptor = tls.acceptor.as_ref().unwrap();
        acceptor.handshake(stream, from).await.is_ok()
    };
    let connected = async {
        let stream = TcpStream::connect(address).await.unwrap();
        let connector = tls.connector.as_ref().unwrap();
        connector.handshake(stream, address).await.is_ok()
    };
    tokio::join!(accepted, connected) == (true, true)
}

#[tokio::test]
async fn who_has_none_of_the_names_in_the_file_is_not_believed() {
    let folder = Folder::new("names");
    let own = Authority::new(&folder);
    let directives = own.directives(&own.identity("everybody")) + "tls-auth-clients no\n";
    let file = folder.write("duke.conf", directives);
    let names = file.with_extension("names");
    let source = Source::Own { file, port: 1 };
    let (tls, _watch) = Watch::start(source.clone()).unwrap();
    assert!(believes(&tls).await, "any name will do without the file");
    for (text, expected) in [
        (format!("duke-oolong.tea\r\n\r\n{NAME}\r\n"), true),
        ("duke-oolong.tea\n".to_owned(), false),
        ("*.example\n".to_owned(), false),
    ] {
        fs::write(&names, &text).unwrap();
        let read = tls.renew(&source);
        assert_eq!(read.is_ok() && believes(&tls).await, expected, "{text}");
    }
    fs::write(&names, NAME).unwrap();
    tls.renew(&source).unwrap();
    for nonsense in ["", "no name\n"] {
        fs::write(&names, nonsense).unwrap();
        let error = tls.renew(&source).unwrap_err().to_string();
        assert!(error.contains("host names"), "{error}");
        assert!(believes(&tls).await, "what is wrong changes nothing");
    }
}
