//! What differs with a real object store: multipart uploads, conditional writes, credentials and errors.

use std::io::{self, BufRead as _, BufReader, Read as _, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::sync::Arc;
use std::{fs, thread};

use pipeline_mover_api::{Cause, Store, restore::Target};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::bed::process::{free_port, until};
use crate::bed::{Bed, assert_failure};

#[test]
#[ignore = "needs the S3 server of `cargo testbed mover`"]
fn a_bucket_takes_large_backups_pruning_and_competing_archivers() {
    let mut bed = Bed::new("rdbcompression no");
    bed.use_bucket();
    bed.config.keep_days = 0;
    let archivers = [bed.archive(), bed.start_archiver(30)];
    bed.master.run("SETRANGE large 20000000 x");
    let backup = bed.back_up();
    assert!(backup.bytes > 20_000_000);
    bed.master.under_load(|| {
        until("they collide", || {
            archivers
                .iter()
                .any(|archiver| archiver.process.log().contains("another archiver"))
        });
    });
    bed.master.write_every_type(1);
    let expected = bed.master.contents();
    bed.master.run("FLUSHALL");
    archivers[0].catch_up(&bed.master);
    assert_eq!(bed.catalogue().backups, [backup]);
    assert_eq!(bed.restore(Target::BeforeLastFlush).contents(), expected);
}

#[test]
#[ignore = "needs the S3 server of `cargo testbed mover`"]
fn a_wrong_key_is_reported_and_a_corrected_one_is_picked_up() {
    const WRONG: &str = "wrongKey";
    let (mut bed, folder) = (Bed::new(""), tempfile::tempdir().unwrap());
    bed.use_bucket();
    let valid = bed
        .config
        .store
        .credentials_folder
        .replace(folder.path().into())
        .unwrap();
    let mount = |is_valid: bool| {
        for file in fs::read_dir(&valid).unwrap().flatten() {
            let keeps = is_valid || !file.file_name().to_string_lossy().ends_with("_KEY");
            let value = if keeps {
                fs::read(file.path()).unwrap()
            } else {
                WRONG.into()
            };
            fs::write(folder.path().join(file.file_name()), value).unwrap();
        }
    };
    mount(false);
    let archiver = bed.start_archiver(100);
    for failure in [
        bed.start_backup().finish().unwrap_err(),
        archiver.wait("it is refused", |status| status.failure),
    ] {
        assert_failure(&failure, Cause::StoreAccessDenied, "403");
    }
    bed.assert_restore_fails(Target::LatestBackup, Cause::StoreAccessDenied, "403");
    mount(true);
    archiver.catch_up(&bed.master);
    assert!(!archiver.process.log().contains(WRONG));
}

#[test]
#[ignore = "needs the S3 server of `cargo testbed mover`"]
fn a_missing_bucket_and_a_dead_endpoint_are_told_apart() {
    let mut bed = Bed::new("");
    bed.use_bucket();
    bed.config.store.url = bed.config.store.url.replace("://", "://missing-");
    bed.assert_restore_fails(Target::LatestBackup, Cause::BucketNotFound, "404");
    bed.config.store.endpoint = Some(format!("http://127.0.0.1:{}", free_port()));
    assert_failure(
        &bed.start_backup().finish().unwrap_err(),
        Cause::StoreUnavailable,
        "refused",
    );
}

/// Answers one request as S3 does for a missing bucket. The real test server would create the bucket on a write.
fn answer_no_such_bucket(stream: impl io::Read + Write) -> io::Result<()> {
    let (mut stream, mut length) = (BufReader::new(stream), 0);
    for line in (&mut stream)
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
    {
        length = line
            .strip_prefix("content-length: ")
            .map_or(length, |value| value.parse().unwrap());
    }
    stream.read_exact(&mut vec![0; length])?;
    let body = "<Error><Code>NoSuchBucket</Code></Error>";
    write!(
        stream.get_mut(),
        "HTTP/1.1 404 Not Found\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )?;
    stream.get_mut().flush()
}

#[test]
fn an_https_endpoint_is_trusted_only_with_its_ca() {
    let issued = rcgen::generate_simple_self_signed([Ipv4Addr::LOCALHOST.to_string()]).unwrap();
    let tls = ServerConfig::builder()
        .with_no_client_auth()
        .with_single_cert(vec![issued.cert.der().clone()], issued.signing_key.into());
    let (tls, listener) = (
        Arc::new(tls.unwrap()),
        TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap(),
    );
    let (mut bed, folder) = (Bed::new(""), tempfile::tempdir().unwrap());
    for (name, text) in [
        ("AWS_ACCESS_KEY_ID", "id\n"),
        ("AWS_SECRET_ACCESS_KEY", "key\n"),
        ("ca.crt", &issued.cert.pem()),
    ] {
        fs::write(folder.path().join(name), text).unwrap();
    }
    bed.config.store = Store {
        url: "s3://absent".into(),
        endpoint: Some(format!("https://{}", listener.local_addr().unwrap())),
        credentials_folder: Some(folder.path().into()),
        ..Store::default()
    };
    thread::spawn(move || {
        for tcp in listener.incoming().flatten() {
            answer_no_such_bucket(StreamOwned::new(
                ServerConnection::new(Arc::clone(&tls)).unwrap(),
                tcp,
            ))
            .ok();
        }
    });
    assert_failure(
        &bed.start_backup().finish().unwrap_err(),
        Cause::StoreUnavailable,
        "certificate",
    );
    bed.config.store.ca_file = Some(folder.path().join("ca.crt"));
    assert_failure(
        &bed.start_backup().finish().unwrap_err(),
        Cause::BucketNotFound,
        "NoSuchBucket",
    );
}
