//! The settings with which the mover logs in to servers, and with which it authenticates servers that connect to it.
//!
//! Secrets are given as paths of mounted files. The mover reads them for each connection, so rotation needs no restart.

use std::net::SocketAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The credentials for outgoing connections.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Access {
    /// The user. Defaults to the server's default user.
    pub username: Option<String>,
    /// A file that overrides `username` if it exists.
    pub username_file: Option<PathBuf>,
    /// Passwords, tried in order; at least one file must exist. Without any, the mover does not log in.
    pub password_files: Vec<PathBuf>,
    /// Connect with TLS.
    pub tls: Option<ClientTls>,
}

/// TLS for outgoing connections.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ClientTls {
    /// The trusted CAs. Defaults to the public CAs.
    pub ca_file: Option<PathBuf>,
    /// The client certificate, presented if its file exists.
    pub identity: Option<Identity>,
    /// The name that the server's certificate must contain. By default, any certificate from `ca_file` is
    /// accepted, as in Redis replication, and one from a public CA must contain the host.
    pub server_name: Option<String>,
}

/// A certificate chain and its key, in PEM.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Identity {
    /// The chain.
    pub certificate_file: PathBuf,
    /// The private key.
    pub key_file: PathBuf,
}

/// The port at which the mover acts as a master.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Listen {
    /// The address. `[::]` accepts IPv4 too, and falls back to it on hosts without IPv6.
    pub address: SocketAddr,
    /// The accepted passwords, for any user name. Missing files are skipped.
    pub password_files: Vec<PathBuf>,
    /// The certificate for servers that start a TLS handshake. The same port accepts plaintext.
    pub tls: Option<Identity>,
}
