//! How the mover connects to the servers of its own Pipeline, and how they connect to it.

use std::{
    net::{IpAddr, Ipv6Addr},
    path::PathBuf,
};

use serde::{Deserialize, Serialize};

/// The Pipeline's mounted credentials. The files are read again for every connection, so rotation needs no restart.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Group {
    /// The key `replica` of the users Secret: the password that the mover logs in with, and requires of servers.
    pub password_file: Option<PathBuf>,
    /// The Pipeline's TLS Secret. The folder may be empty. The mover connects with TLS if `server.conf` there has
    /// `tls-replication yes`.
    pub tls_folder: Option<PathBuf>,
}

/// A Service in front of the Pipeline's servers.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Service {
    /// Its DNS name or IP address.
    pub host: String,
    /// The plaintext port.
    pub port: u16,
    /// The TLS port.
    pub tls_port: u16,
}

/// Where the mover listens. The default suits a pod. Port 0 selects a free port, which is logged.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Listen {
    /// The local address. `::` means every address of both families.
    pub address: IpAddr,
    /// The plaintext replication port. The archiver does not open it.
    pub port: u16,
    /// The TLS replication port. The archiver does not open it.
    pub tls_port: u16,
    /// The HTTP port.
    pub status_port: u16,
}

impl Default for Listen {
    fn default() -> Self {
        Self {
            address: Ipv6Addr::UNSPECIFIED.into(),
            port: 6379,
            tls_port: 6380,
            status_port: crate::STATUS_PORT,
        }
    }
}
