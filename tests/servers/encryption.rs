//! A real server with what the operator renders for TLS, and the operator as its client.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use duke_core::settings::Encryption;
use duke_testkit::{Folder, Server, address::unique_ip, poll::PATIENCE, server::CONFIG};
use jiff::Timestamp;
use pipeline_operator::{
    api::{ClientAuth, Pipeline, PipelineSpec, access::ClientAccess, names::Names},
    certificate::Authority,
    controller::resolve::{Defaults, resolve},
    redis_client::{Connection, Credentials, Error, Tls, node},
    render::{
        self,
        tls::{Bundle, FOLDER, SOCKET},
    },
};
use redis::cmd;

use crate::{
    login::{operator, passwords},
    server,
};

const ANSWER: Duration = Duration::from_secs(5);

fn hosts() -> Vec<String> {
    Names::new("oolong").hosts("tea")
}

fn issue(authority: &Authority, authorities: &[&Authority]) -> Bundle {
    let certificate = authority.issue("pipeline-oolong", &hosts(), Timestamp::now());
    Bundle {
        certificate: certificate.expect("a certificate is issued"),
        authorities: authorities
            .iter()
            .map(|one| one.certificate.clone())
            .collect(),
        client_auth: ClientAuth::Require,
        encryption: Encryption::Required,
    }
}

/// Brings the files as the kubelet does.
fn mount(folder: &Path, bundle: &Bundle) {
    let mut pipeline = Pipeline::new("oolong", PipelineSpec::default());
    pipeline.metadata.namespace = Some("tea".to_owned());
    let resolved = resolve(&pipeline, &Defaults::default()).expect("the spec is good");
    for (key, text) in bundle.secret(&resolved).data.unwrap_or_default() {
        let text = String::from_utf8(text.0).expect("it is text");
        let text = text.replace(FOLDER, &folder.display().to_string());
        // The agent's volume is not here.
        let text = text.replace(SOCKET, &folder.join("socket").display().to_string());
        fs::write(folder.join(key), text).expect("the folder is there");
    }
}

/// Starts a server whose folder stands for the mounted Secret.
fn start(bundle: &Bundle) -> Server {
    let folder = Folder::new("encryption");
    let users = render::user::users_acl(&passwords(), &ClientAccess::Open, &BTreeMap::new());
    folder.write("users.acl", users);
    mount(&folder, bundle);
    let home = folder.display();
    let config = format!("aclfile {home}/users.acl\nsave \"\"\ninclude {home}/server*.conf");
    Server::start(
        Command::new("redis-server").arg(CONFIG),
        folder,
        (unique_ip(), 6379),
        &config,
    )
}

fn files(server: &Server, bundle: &Bundle) -> Vec<(String, String)> {
    let home = server.process.folder.display().to_string();
    let files = bundle.files().into_iter();
    files
        .map(|(name, path)| (name.to_owned(), path.replace(FOLDER, &home)))
        .collect()
}

/// The operator, trusting whom `bundle` says.
fn trusting(bundle: &Bundle) -> Credentials {
    let plain = BTreeSet::new();
    let tls = Tls::new(&bundle.certificate, &bundle.authorities, &hosts(), plain);
    Credentials {
        tls: Some(tls.expect("the certificate is good")),
        ..operator()
    }
}

#[tokio::test]
async fn a_server_is_asked_by_tls_and_takes_another_authoritys_certificate_while_it_runs() {
    let [old, new] =
        [(), ()].map(|()| Authority::new("pipeline-oolong", Timestamp::now()).expect("it is made"));
    let first = issue(&old, &[&old]);
    let server = start(&first);
    let (address, known) = (server.address(), trusting(&first));
    let keys = BTreeSet::from(["tls-cert-file", "port"].map(str::to_owned));
    let begin = Instant::now();
    let report = loop {
        match server::report(address, &known, &keys).await {
            Ok(report) => break report,
            Err(error) => assert!(begin.elapsed() < PATIENCE, "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    };
    assert_eq!(report.config["port"], "0");

    // Without TLS, and with somebody else's, there is nobody.
    let stranger = trusting(&issue(&new, &[&new]));
    for credentials in [operator(), stranger] {
        let refused = Connection::open(address, &credentials, ANSWER).await;
        assert!(
            matches!(refused, Err(Error::Unreachable { .. })),
            "{refused:?}"
        );
    }

    let standing = Connection::open(address, &known, ANSWER)
        .await
        .expect("it lets us in");
    let next = issue(&new, &[&old, &new]);
    let files = files(&server, &next);
    let early = node::set_together(address, &known, &files, ANSWER).await;
    assert!(
        early.is_err_and(|error| error.answer().is_some()),
        "the files are not there yet"
    );
    mount(&server.process.folder, &next);
    node::set_together(address, &known, &files, ANSWER)
        .await
        .expect("the server reads them");
    let after = trusting(&issue(&new, &[&new]));
    let report = server::report(address, &after, &keys)
        .await
        .expect("the new authority vouches for it");
    assert!(
        files
            .iter()
            .any(|(_, path)| *path == report.config["tls-cert-file"])
    );
    standing
        .ask::<String>(&cmd("INFO"))
        .await
        .expect("no connection is cut");
}
