//! Connections to and from the Pipeline's own servers, with the credentials that are currently mounted.

use std::fmt::Display;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use pipeline_mover_api::connection::{Access, ClientTls, Identity, Listen};
use pipeline_mover_api::{Cause, Failure, Group, Service};

use crate::client::{self, Client, Info};

const USER: &str = "replica";

/// Logs in to one of the Service's servers and reads its `INFO`.
pub(crate) async fn connect(service: &Service, group: &Group) -> Result<(Client, Info), Failure> {
    let tls = group.tls_folder.as_deref().and_then(client_tls);
    let port = if tls.is_some() {
        service.tls_port
    } else {
        service.port
    };
    let address = format!("{}:{port}", service.host);
    let access = Access {
        username: Some(USER.to_owned()),
        password_files: group.password_file.iter().cloned().collect(),
        tls,
        ..Access::default()
    };
    let failed = |error: client::Error| {
        Failure::new(
            Cause::ServerUnavailable,
            format!("Cannot connect to {address}: {error}"),
        )
    };
    let mut client = Client::connect(&address, &access).await.map_err(failed)?;
    let info = client.info().await.map_err(failed)?;
    Ok((client, info))
}

/// The TLS settings for connections to the group. The mover uses TLS exactly when the group's replicas do.
pub(crate) fn client_tls(folder: &Path) -> Option<ClientTls> {
    let directives = fs::read_to_string(folder.join("server.conf")).ok()?;
    directives
        .lines()
        .any(|line| line == "tls-replication yes")
        .then(|| ClientTls {
            ca_file: Some(folder.join("ca.crt")),
            identity: Some(identity(folder)),
            server_name: None,
        })
}

pub(crate) fn listen(address: SocketAddr, group: &Group) -> Listen {
    Listen {
        address,
        password_files: group.password_file.iter().cloned().collect(),
        tls: group.tls_folder.as_deref().map(identity),
    }
}

fn identity(folder: &Path) -> Identity {
    Identity {
        certificate_file: folder.join("tls.crt"),
        key_file: folder.join("tls.key"),
    }
}

/// The failure for an established connection that broke.
pub(crate) fn broken(error: impl Display) -> Failure {
    Failure::new(
        Cause::ServerUnavailable,
        format!("Replication from the server failed: {error}"),
    )
}
