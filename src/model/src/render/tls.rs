//! Renders the Secret that a group's pods mount for TLS, including the directives that servers and Dukes read from it.
//!
//! The certificate, the trusted CAs and the TLS mode are in one Secret, because the kubelet replaces all files of a Secret
//! atomically. A starting server therefore never sees half of a change. The certificate files are named after a hash of
//! their content, so `CONFIG GET` on a running server shows which certificate it has loaded.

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
/// The pattern that data servers include. It matches nothing in a pod that was created without this folder.
pub const INCLUDED: &str = "/etc/pipeline-tls/server*.conf";
/// The file that Dukes read.
pub const DUKE_FILE: &str = "/etc/pipeline-tls/duke.conf";

/// Key of the TLS Secret and the CA Secret: the certificate.
pub const CERTIFICATE: &str = "tls.crt";
/// Key of the TLS Secret and the CA Secret: the private key.
pub const KEY: &str = "tls.key";
/// Key of the TLS Secret and the CA Secret: the trusted CAs.
pub const AUTHORITY: &str = "ca.crt";
/// Key of the CA Secret: the CA's expiry date.
pub const EXPIRES: &str = "expires";
/// The directives for data servers.
const SERVER_CONF: &str = "server.conf";
/// The Unix socket on which a server listens for its agent, because its ports may accept only TLS.
pub const SOCKET: &str = "/launch/server.sock";
/// The directives for Dukes.
const DUKE_CONF: &str = "duke.conf";
/// The file with the host names of which a server's or Duke's certificate must have one. Agents read it, and Dukes look for
/// it next to their directives.
const DUKE_NAMES: &str = "duke.names";
/// The type of Secrets with a certificate and its key.
const TYPE: &str = "kubernetes.io/tls";
const HEAD: &str = "# Made by the pipeline-operator, which overwrites changes.\n";

/// The TLS material and settings of a group's pods.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Bundle {
    /// What every server and Duke presents, to clients and to each other.
    pub certificate: Certificate,
    /// The certificates of all trusted CAs, one per string.
    pub authorities: Vec<String>,
    /// Whether clients must present a certificate.
    pub client_auth: ClientAuth,
    /// The TLS mode: offered to clients, also used within the group, or required.
    pub encryption: Encryption,
}

impl Bundle {
    /// When the certificate expires, or the longest-lived CA if that is sooner.
    #[must_use]
    pub fn expiry(&self) -> Option<Timestamp> {
        let own = self.certificate.expiry()?;
        let authorities = self.authorities.iter();
        let last = authorities.map(|one| expiry(one).unwrap_or(own)).max();
        Some(last.map_or(own, |last| last.min(own)))
    }

    /// The base name of the bundle's files, which is a hash of their content.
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

    /// The directives that name the files. A server must get all of them at once.
    #[must_use]
    pub fn files(&self) -> [(&'static str, String); 3] {
        let id = self.id();
        [
            ("tls-ca-cert-file", format!("{FOLDER}/{id}.ca")),
            ("tls-cert-file", format!("{FOLDER}/{id}.crt")),
            ("tls-key-file", format!("{FOLDER}/{id}.key")),
        ]
    }

    /// The directives that name no file.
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

    /// Reads a Secret that [`Self::secret`] rendered. Returns `None` if it has been damaged.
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
        // An edit of one of the files makes the content hash differ from the file names.
        let is_whole = value("tls-cert-file") == Some(read.files()[1].1.as_str());
        is_whole.then_some(read)
    }
}

/// A server's TLS mode, derived from its `port` and `tls-replication`.
#[must_use]
pub fn relied_on(port: &str, replication: &str) -> Encryption {
    match (port, replication) {
        ("0", _) => Encryption::Required,
        (_, "yes") => Encryption::Links,
        (_, _) => Encryption::Offered,
    }
}

/// The Secret with the operator's CA for the group. No pod mounts it. Clients read the CAs to trust from its `ca.crt`,
/// which also has the previous CA during a rotation.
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
