//! A real server with what the operator renders for TLS, and the operator as its client.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::Path,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use duke_core::settings::Encryption;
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
    running::{Running, operator, passwords},
    server::{self, MISSING, PROGRAM},
};

const ANSWER: Duration = Duration::from_secs(5);
const PATIENCE: Duration = Duration::from_mins(1);

/// A server, and the folder that stands for the mounted Secret.
struct Server {
    ip: IpAddr,
    running: Running,
}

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

impl Server {
    fn start(bundle: &Bundle) -> Self {
        let [.., high, low] = std::process::id().to_be_bytes();
        let ip = IpAddr::V4(Ipv4Addr::new(127, 212, high, low.max(1)));
        let folder = std::env::temp_dir().join(format!("encryption-{}", std::process::id()));
        fs::create_dir_all(&folder).expect("the folder can be made");
        let users = render::user::users_acl(&passwords(), &ClientAccess::Open, &BTreeMap::new());
        fs::write(folder.join("users.acl"), users).expect("the users can be written");
        let home = folder.display();
        let conf = format!(
            "port 6379\nbind {ip}\ndir {home}\naclfile {home}/users.acl\nsave \"\"\n\
             include {home}/server*.conf\n"
        );
        fs::write(folder.join("redis.conf"), conf).expect("the configuration can be written");
        mount(&folder, bundle);
        let mut command = Command::new(PROGRAM);
        command.arg(folder.join("redis.conf")).stdout(Stdio::null());
        let process = command.spawn().expect(MISSING);
        Self {
            ip,
            running: Running { folder, process },
        }
    }

    /// By the name that it has everywhere.
    fn address(&self) -> SocketAddr {
        SocketAddr::new(self.ip, 6379)
    }

    fn files(&self, bundle: &Bundle) -> Vec<(String, String)> {
        let home = self.running.folder.display().to_string();
        let files = bundle.files().into_iter();
        files
            .map(|(name, path)| (name.to_owned(), path.replace(FOLDER, &home)))
            .collect()
    }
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
    let server = Server::start(&first);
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
    let files = server.files(&next);
    let early = node::set_together(address, &known, &files, ANSWER).await;
    assert!(
        early.is_err_and(|error| error.answer().is_some()),
        "the files are not there yet"
    );
    mount(&server.running.folder, &next);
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
