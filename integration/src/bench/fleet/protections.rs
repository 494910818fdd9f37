//! Writes what a default group gets before its servers start: its certificate, password, configuration and PVCs.

use anyhow::Result;
use duke_core::settings::Encryption;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Secret};
use kube::{Client, ResourceExt as _};
use pipeline_model::{
    api::{
        ClientAuth,
        label::{self, Component},
        names::Names,
        resolved::Resolved,
    },
    certificate::Authority,
    render::{
        hash,
        server_config::{self, Files},
        tls::{self, Bundle},
    },
};
use serde_json::{Value, json};

use super::requests::{CREATE, MERGE, NAMESPACE, path, write};

/// The operator writes these into the configuration of a new group. Without them it would not size running servers.
const MARKERS: &str = "# The operator limits this group's clients.
# The agents pace this group's writes.
# The operator sizes this group's memory.
";

/// Creates the ConfigMap and the Secrets with the CA, the certificate and the clients' `password`.
pub(super) async fn create(
    client: &Client,
    resolved: &Resolved,
    password: &Secret,
) -> Result<Bundle> {
    let (name, now) = (resolved.names.data(), Timestamp::now());
    let authority = Authority::new(&name, now)?;
    let bundle = Bundle {
        certificate: authority.issue(&name, &resolved.names.hosts(NAMESPACE), now)?,
        authorities: vec![authority.certificate.clone()],
        client_auth: ClientAuth::None,
        encryption: Encryption::Links,
    };
    let ca = json!(hash::stamp(tls::authority_secret(
        resolved,
        &authority,
        &bundle.authorities
    )));
    let mounted = json!(hash::stamp(bundle.secret(resolved)));
    for secret in [ca, mounted, json!(password)] {
        write(client, CREATE, &path::<Secret>(), &secret).await?;
    }
    let mut files = Files::of(resolved);
    files.proven.push_str(MARKERS);
    let config_map = json!(hash::stamp(server_config::config_map(resolved, &files)));
    write(client, CREATE, &path::<ConfigMap>(), &config_map).await?;
    Ok(bundle)
}

/// Creates and binds a pod's PVC, and returns the pod's volume for it.
pub(super) async fn bind_claim(
    client: &Client,
    names: &Names,
    pod: &str,
    template: &PersistentVolumeClaim,
) -> Result<Value> {
    let (volume, mut claim) = (template.name_any(), json!(template));
    let name = format!("{volume}-{pod}");
    claim["metadata"]["name"] = json!(name);
    claim["metadata"]["labels"] = json!(label::selector(names.pipeline(), Component::Data));
    claim["spec"]["volumeName"] = json!(format!("pvc-{:032x}", rand::random::<u128>()));
    let claims = path::<PersistentVolumeClaim>();
    write(client, CREATE, &claims, &claim).await?;
    let spec = &claim["spec"];
    let status = json!({ "status": { "phase": "Bound", "accessModes": spec["accessModes"], "capacity": spec["resources"]["requests"] } });
    write(client, MERGE, &format!("{claims}/{name}/status"), &status).await?;
    Ok(json!({ "name": volume, "persistentVolumeClaim": { "claimName": name } }))
}
