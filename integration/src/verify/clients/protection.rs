//! What protects the group from strangers: nothing, or a password and TLS, set up as an operator does for `spec.auth` and
//! `spec.tls`.
//!
//! Decides what everybody has to know for it: servers, Dukes, clients and whoever asks them in the test's name.

use std::{
    collections::BTreeSet,
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use duke_testkit::managed::{OPERATOR_PASSWORD, Options};
use jiff::Timestamp;
use pipeline_model::{
    api::{REDIS_TLS_PORT, names::Names},
    certificate::Authority,
    redis_client::{Credentials, Tls},
};

/// What clients log in with where they have to.
const CLIENT_PASSWORD: &str = "greeting";
/// The name that the certificate is made for.
const NAME: &str = "example";
const NAMESPACE: &str = "default";

/// How the group is protected.
#[derive(Debug, Clone)]
pub(super) struct Protection {
    /// How servers and Dukes are asked in the operator's name.
    pub(super) operator: Credentials,
    /// Where the certificates lie, if there are any.
    certificates: Option<PathBuf>,
}

impl Protection {
    /// Everybody may come, and nothing is encrypted.
    pub(super) fn none() -> Self {
        Self {
            operator: operator(None),
            certificates: None,
        }
    }

    /// Clients have a password, and everything is encrypted. The certificate holds the names of a group's Services, and the
    /// address `service`, which stands for the name by which clients know the Dukes. It holds no address of a server or Duke.
    pub(super) fn full(folder: &Path, service: Ipv4Addr) -> Result<Self> {
        let names = Names::new(NAME);
        let now = Timestamp::now();
        let authority = Authority::new(&names.data(), now).context("making an authority")?;
        let mut hosts = names.hosts(NAMESPACE);
        hosts.push(service.to_string());
        let certificate = authority.issue(&names.data(), &hosts, now);
        let certificate = certificate.context("issuing a certificate")?;
        let own = names.own_hosts(NAMESPACE);
        let trusted = [authority.certificate.clone()];
        let tls = Tls::new(&certificate, &trusted, &own, BTreeSet::new())?;
        let home = folder.display();
        let duke = format!(
            "tls-cert-file {home}/tls.crt\ntls-key-file {home}/tls.key\ntls-ca-cert-file {home}/ca.crt\ntls-auth-clients no\n"
        );
        let files = [
            ("ca.crt", &authority.certificate),
            ("tls.crt", &certificate.chain),
            ("tls.key", &certificate.key),
            ("duke.conf", &duke),
            ("duke.names", &own.join("\n")),
        ];
        for (name, text) in files {
            write(&folder.join(name), text)?;
        }
        Ok(Self {
            operator: operator(Some(tls)),
            certificates: Some(folder.to_owned()),
        })
    }

    /// The settings of a group that runs this Duke.
    pub(super) fn options(&self, duke: PathBuf) -> Options {
        let mut options = Options::new(duke);
        if let Some(folder) = &self.certificates {
            let file = folder.join("duke.conf");
            let file = file.display();
            let server =
                format!("port 0\ntls-port {REDIS_TLS_PORT}\ntls-replication yes\ninclude {file}\n");
            let duke = format!(
                "duke tls {file} {REDIS_TLS_PORT}\nsentinel encryption mymaster required\n"
            );
            options.client_password = Some(CLIENT_PASSWORD);
            options.server_config.push_str(&server);
            options.duke_config.push_str(&duke);
        }
        options
    }

    /// What a client program is told of it.
    pub(super) fn environment(&self) -> Vec<(&'static str, String)> {
        let Some(folder) = &self.certificates else {
            return Vec::new();
        };
        vec![
            ("REDIS_PASSWORD", CLIENT_PASSWORD.to_owned()),
            ("REDIS_CA", folder.join("ca.crt").display().to_string()),
            ("REDIS_SERVER_NAME", Names::new(NAME).data()),
        ]
    }
}

fn operator(tls: Option<Tls>) -> Credentials {
    Credentials {
        user: "operator".to_owned(),
        password: OPERATOR_PASSWORD.to_owned(),
        tls,
        ..Credentials::default()
    }
}

/// Writes a file of the group's.
pub(super) fn write(path: &Path, text: &str) -> Result<()> {
    fs::write(path, text).with_context(|| format!("writing {}", path.display()))
}
