//! The Secret that a group's pods mount to speak TLS, and what servers and Dukes read in it.
//!
//! Certificates, whom to trust, and how far the group relies on that stand together, because the
//! kubelet swaps all files of a Secret at once: a server that starts never finds half of a change.
//! The files that servers name are called after their content. So a running server, asked for its
//! configuration, tells which certificate it has read.

use std::collections::BTreeMap;

use duke_core::settings::Encryption;
use jiff::Timestamp;
use k8s_openapi::{ByteString, api::core::v1::Secret};

use super::{hash, metadata};
use crate::{
    api::{ClientAuth, REDIS_PORT, REDIS_TLS_PORT, label::Component, resolved::Resolved},
    certificate::{Authority, Certificate, expiry, peer_names, split},
};

pub mod certificate;

/// Name of the volume in pods of both kinds.
pub const VOLUME: &str = "tls";
/// Where it is mounted.
pub const FOLDER: &str = "/etc/pipeline-tls";
/// What data servers include. A pod that was made without this folder includes nothing.
pub const INCLUDED: &str = "/etc/pipeline-tls/server*.conf";
/// The file that Dukes read.
pub const DUKE_FILE: &str = "/etc/pipeline-tls/duke.conf";

/// Key of both Secrets: a certificate.
pub const CERTIFICATE: &str = "tls.crt";
/// Key of both Secrets: its private key.
pub const KEY: &str = "tls.key";
/// Key of both Secrets: whom to trust.
pub const AUTHORITY: &str = "ca.crt";
/// Key of the authority's Secret: its last day.
pub const EXPIRES: &str = "expires";
/// The directives for data servers.
const SERVER_CONF: &str = "server.conf";
/// Where a server listens for its agent if its ports may speak nothing but TLS.
pub const SOCKET: &str = "/launch/server.sock";
/// The directives for Dukes.
const DUKE_CONF: &str = "duke.conf";
/// The names of which a server's or Duke's certificate has to hold one, for agents, and for Dukes, who look for them
/// beside their directives.
const DUKE_NAMES: &str = "duke.names";
/// The type of Secrets with a certificate and its key.
const TYPE: &str = "kubernetes.io/tls";
const HEAD: &str = "# Made by the pipeline-operator, which overwrites changes.\n";

/// What the pods of a group have to speak TLS.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Bundle {
    /// What every server and Duke presents, to clients and to each other.
    pub certificate: Certificate,
    /// The certificates of all authorities that are trusted, each by itself.
    pub authorities: Vec<String>,
    /// Whether clients show a certificate.
    pub client_auth: ClientAuth,
    /// How far the group relies on TLS.
    pub encryption: Encryption,
}

impl Bundle {
    /// When its certificate runs out, or the last of its authorities if that is sooner.
    #[must_use]
    pub fn expiry(&self) -> Option<Timestamp> {
        let own = self.certificate.expiry()?;
        let authorities = self.authorities.iter();
        let last = authorities.map(|one| expiry(one).unwrap_or(own)).max();
        Some(last.map_or(own, |last| last.min(own)))
    }

    /// What its files are called, but for their endings.
    #[must_use]
    pub fn id(&self) -> String {
        let Certificate { chain, key } = &self.certificate;
        hash::digest(
            [chain, key, &self.authorities.concat()]
                .map(String::as_str)
                .concat()
                .as_bytes(),
        )
    }

    /// The directives that name the files. A server takes all of them or none.
    #[must_use]
    pub fn files(&self) -> [(&'static str, String); 3] {
        let id = self.id();
        [
            ("tls-ca-cert-file", format!("{FOLDER}/{id}.ca")),
            ("tls-cert-file", format!("{FOLDER}/{id}.crt")),
            ("tls-key-file", format!("{FOLDER}/{id}.key")),
        ]
    }

    /// The directives that need no files.
    #[must_use]
    pub fn switches(&self) -> [(&'static str, String); 4] {
        let plain = match self.encryption {
            Encryption::Offered | Encryption::Links => REDIS_PORT,
            Encryption::Required => 0,
        };
        let links = match self.encryption {
            Encryption::Offered => "no",
            Encryption::Links | Encryption::Required => "yes",
        };
        [
            ("port", plain.to_string()),
            ("tls-auth-clients", self.asks().to_owned()),
            ("tls-port", REDIS_TLS_PORT.to_string()),
            ("tls-replication", links.to_owned()),
        ]
    }

    fn asks(&self) -> &'static str {
        match self.client_auth {
            ClientAuth::None => "no",
            ClientAuth::Optional => "optional",
            ClientAuth::Require => "yes",
        }
    }

    /// The Secret that the pods mount.
    #[must_use]
    pub fn secret(&self, resolved: &Resolved) -> Secret {
        let Certificate { chain, key } = &self.certificate;
        let (id, trusted) = (self.id(), self.authorities.concat());
        let lines = |directives: &[(&str, String)]| -> String {
            let lines = directives.iter();
            let lines = lines.map(|(name, value)| format!("{name} {value}\n"));
            std::iter::once(HEAD.to_owned()).chain(lines).collect()
        };
        let files = self.files();
        let socket = [("unixsocket", SOCKET.to_owned())];
        let server = lines(&[&files[..], &self.switches()[..], &socket].concat());
        let asks = [("tls-auth-clients", self.asks().to_owned())];
        let duke = lines(&[&files[..], &asks].concat());
        let names = peer_names(&self.certificate, &resolved.names, &resolved.namespace);
        let names = names.join("\n");
        let data = [
            (CERTIFICATE.to_owned(), chain.clone()),
            (KEY.to_owned(), key.clone()),
            (AUTHORITY.to_owned(), trusted.clone()),
            (format!("{id}.crt"), chain.clone()),
            (format!("{id}.key"), key.clone()),
            (format!("{id}.ca"), trusted),
            (SERVER_CONF.to_owned(), server),
            (DUKE_CONF.to_owned(), duke),
            (DUKE_NAMES.to_owned(), names),
        ];
        secret(resolved, resolved.names.tls_secret(), data.into())
    }

    /// Reads what [`Self::secret`] wrote; nothing from a Secret that somebody has damaged.
    #[must_use]
    pub fn read(secret: &Secret) -> Option<Self> {
        let conf = text(secret, SERVER_CONF)?;
        let value = |name: &str| {
            let mut lines = conf.lines().filter_map(|line| line.split_once(' '));
            lines
                .find(|(known, _)| *known == name)
                .map(|(_, value)| value)
        };
        let client_auth = match value("tls-auth-clients")? {
            "no" => ClientAuth::None,
            "optional" => ClientAuth::Optional,
            _ => ClientAuth::Require,
        };
        let encryption = relied_on(value("port")?, value("tls-replication")?);
        let read = Self {
            certificate: Certificate {
                chain: text(secret, CERTIFICATE)?,
                key: text(secret, KEY)?,
            },
            authorities: split(&text(secret, AUTHORITY)?),
            client_auth,
            encryption,
        };
        // Who changes one of the files leaves the names of the others behind.
        let is_whole = value("tls-cert-file") == Some(read.files()[1].1.as_str());
        is_whole.then_some(read)
    }
}

/// How far a server relies on TLS, by the values of `port` and `tls-replication`.
#[must_use]
pub fn relied_on(port: &str, replication: &str) -> Encryption {
    match (port, replication) {
        ("0", _) => Encryption::Required,
        (_, "yes") => Encryption::Links,
        (_, _) => Encryption::Offered,
    }
}

/// The Secret with the authority that the operator keeps. No pod mounts it. Clients read there whom to trust: while the
/// authority is being replaced, the one before, too.
#[must_use]
pub fn authority_secret(resolved: &Resolved, authority: &Authority, trusted: &[String]) -> Secret {
    let Authority {
        certificate,
        key,
        expires,
    } = authority;
    let before = trusted.iter().filter(|one| *one != certificate);
    let authorities: String = before
        .map(String::as_str)
        .chain([certificate.as_str()])
        .collect();
    let data = [
        (CERTIFICATE, certificate),
        (KEY, key),
        (AUTHORITY, &authorities),
        (EXPIRES, &expires.to_string()),
    ];
    let data = data.map(|(key, text)| (key.to_owned(), text.clone()));
    secret(resolved, resolved.names.ca_secret(), data.into())
}

/// Reads what [`authority_secret`] wrote.
#[must_use]
pub fn read_authority(secret: &Secret) -> Option<Authority> {
    Some(Authority {
        certificate: text(secret, CERTIFICATE)?,
        key: text(secret, KEY)?,
        expires: text(secret, EXPIRES)?.parse().ok()?,
    })
}

/// A key of a Secret, if it is there and holds text.
#[must_use]
pub fn text(secret: &Secret, key: &str) -> Option<String> {
    let found = secret.data.as_ref()?.get(key)?;
    String::from_utf8(found.0.clone()).ok()
}

fn secret(resolved: &Resolved, name: String, data: BTreeMap<String, String>) -> Secret {
    let bytes = |(key, text): (String, String)| (key, ByteString(text.into()));
    Secret {
        data: Some(data.into_iter().map(bytes).collect()),
        metadata: metadata(resolved, Component::Data, name),
        type_: Some(TYPE.to_owned()),
        ..Secret::default()
    }
}
