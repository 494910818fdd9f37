//! The agent of a group with a certificate: by what it asks Dukes, whom it does not ask at all, and what its own port shows.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex};
use std::thread;

use duke_resp::Frame;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::server::WebPkiClientVerifier;
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
};

use crate::duke::converse;
use crate::process::{PATIENCE, Pod, Process, folder, wait_for};

/// The group's name in certificates.
const NAME: &str = "duke-tea.shop";
/// The first byte of a handshake.
const HANDSHAKE: u8 = 22;

struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    fn issue(&self, name: &str) -> (rcgen::Certificate, KeyPair) {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new([name.to_owned()]).unwrap();
        (params.signed_by(&key, &self.0).unwrap(), key)
    }

    /// Writes what a pod of its group has.
    fn furnish(&self, folder: &Path) {
        let (certificate, key) = self.issue(NAME);
        fs::write(folder.join("tls.crt"), certificate.pem()).unwrap();
        fs::write(folder.join("tls.key"), key.serialize_pem()).unwrap();
        fs::write(folder.join("ca.crt"), self.0.pem()).unwrap();
        fs::write(folder.join("duke.names"), NAME).unwrap();
    }

    /// What somebody of this name accepts connections by, of clients with a certificate of `clients` only.
    fn server(&self, name: &str, clients: &Self) -> Arc<ServerConfig> {
        let (certificate, key) = self.issue(name);
        let mut trusted = RootCertStore::empty();
        trusted.add(clients.0.der().clone()).unwrap();
        let verifier = WebPkiClientVerifier::builder(trusted.into()).build();
        let config = ServerConfig::builder().with_client_cert_verifier(verifier.unwrap());
        let config = config.with_single_cert(vec![certificate.into()], key.into());
        Arc::new(config.unwrap())
    }
}

/// What came of a connection of the agent's.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Call {
    AskedInClear,
    AskedByTls,
    HungUp,
}

/// A Duke that knows the agent's password and no master, and hangs up after each answer, so that it is called again and again.
struct Duke {
    port: u16,
    shown: Arc<Mutex<Arc<ServerConfig>>>,
    calls: Receiver<Call>,
}

impl Duke {
    fn start(shown: Arc<ServerConfig>) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        let shown = Arc::new(Mutex::new(shown));
        let (present, (tell, calls)) = (Arc::clone(&shown), channel());
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let call = std::cell::Cell::new(Call::HungUp);
                let line = stream.try_clone().unwrap();
                let asked = |how| {
                    call.set(how);
                    drop(line.shutdown(Shutdown::Read));
                    Frame::Null
                };
                let mut first = [0];
                if stream.peek(&mut first).is_ok() && first == [HANDSHAKE] {
                    let tls = ServerConnection::new(present.lock().unwrap().clone()).unwrap();
                    converse(StreamOwned::new(tls, stream), |_| asked(Call::AskedByTls));
                } else {
                    converse(stream, |_| asked(Call::AskedInClear));
                }
                if tell.send(call.get()).is_err() {
                    return;
                }
            }
        });
        Self { port, shown, calls }
    }

    /// Waits for three such calls in a row; returns all that there were.
    fn is_called(&self, how: Call) -> Vec<Call> {
        let mut calls = Vec::new();
        wait_for(&format!("{how:?}"), || {
            calls.push(self.calls.recv_timeout(PATIENCE).unwrap());
            calls.ends_with(&[how; 3])
        });
        calls
    }
}

#[test]
fn dukes_are_asked_by_tls_while_the_server_encrypts_and_strangers_not_at_all() {
    let (ours, next) = (Authority::new(), Authority::new());
    ours.furnish(&folder("tls"));
    let duke = Duke::start(ours.server(NAME, &ours));
    let agent = Pod {
        dukes: duke.port,
        lines: "tls-cert-file tls.crt\ntls-key-file tls.key\ntls-ca-cert-file ca.crt\ntls-replication yes\n",
        options: &["--tls", "."],
        ..Pod::named("tls")
    }
    .start();
    let mut calls = duke.is_called(Call::AskedByTls);

    for stranger in [
        next.server(NAME, &ours),
        ours.server("duke-coffee.shop", &ours),
    ] {
        let own = std::mem::replace(&mut *duke.shown.lock().unwrap(), stranger);
        calls.extend(duke.is_called(Call::HungUp));
        *duke.shown.lock().unwrap() = own;
        calls.extend(duke.is_called(Call::AskedByTls));
    }
    let log = agent.log();
    assert_eq!(log.matches("invalid peer certificate").count(), 2, "{log}");

    // Files that are half changed change nothing; whole ones are read without a restart.
    fs::write(agent.folder.join("tls.key"), "").unwrap();
    calls.extend(duke.is_called(Call::AskedByTls));
    next.furnish(&agent.folder);
    *duke.shown.lock().unwrap() = next.server(NAME, &next);
    calls.extend(duke.is_called(Call::AskedByTls));
    assert!(!calls.contains(&Call::AskedInClear), "{calls:?}");

    let order = ["CONFIG", "SET", "tls-replication", "no"];
    assert_eq!(agent.ask(&order), Some(Frame::ok()));
    duke.is_called(Call::AskedInClear);
}

/// What the agent says at `/passwords` to somebody who asks by TLS, and believes nobody but this authority.
fn page(agent: &Process, believed: &Authority) -> anyhow::Result<String> {
    let mut trusted = RootCertStore::empty();
    trusted.add(believed.0.der().clone())?;
    let config = ClientConfig::builder().with_root_certificates(trusted);
    let config = Arc::new(config.with_no_client_auth());
    let tls = ClientConnection::new(config, NAME.try_into()?)?;
    let mut stream = StreamOwned::new(tls, TcpStream::connect(agent.address())?);
    let path = agent.with_ticket("/passwords");
    write!(stream, "GET {path} HTTP/1.1\r\nhost: agent\r\n\r\n")?;
    let mut page = String::new();
    stream.read_to_string(&mut page)?;
    Ok(page)
}

#[test]
fn its_own_port_shows_the_certificate_of_the_moment_whoever_else_is_shaking_hands() {
    let (ours, next) = (Authority::new(), Authority::new());
    ours.furnish(&folder("tls-port"));
    let agent = Pod {
        options: &["--tls", "."],
        ..Pod::named("tls-port")
    }
    .start();
    let is_told = |by| page(&agent, by).is_ok_and(|page| page.starts_with("HTTP/1.1 200"));
    wait_for("the page", || is_told(&ours));
    assert!(!is_told(&next));

    let begin = |_| {
        let mut stranger = TcpStream::connect(agent.address()).unwrap();
        stranger.write_all(&[HANDSHAKE]).unwrap();
        stranger
    };
    let _half_done: Vec<TcpStream> = (0..100).map(begin).collect();
    next.furnish(&agent.folder);
    assert!(is_told(&next));
    assert!(!is_told(&ours));
}
