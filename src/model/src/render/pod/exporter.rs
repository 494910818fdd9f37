//! Renders the metrics exporter sidecar of a data server or a Duke.
//!
//! It has no readiness probe, so it makes its pod unready only while its container is not running.

use k8s_openapi::{
    api::core::v1::{Container, EnvVar, HTTPGetAction, Probe, VolumeMount},
    apimachinery::pkg::util::intstr::IntOrString,
};

use super::variable;
use crate::{
    api::{DUKE_PORT, METRICS_PORT, resolved::Exporter},
    render::{pod, service, tls, user},
};

/// The name of its container and volume. In a Duke's pod, where the Duke has the port `metrics`, also the name of its port.
pub const NAME: &str = "exporter";
/// Where it finds its password.
const FOLDER: &str = "/etc/exporter";

/// The sidecar of a data server, where it logs in as its own ACL user.
#[must_use]
pub fn of_server(exporter: &Exporter, speaks_tls: bool) -> Container {
    let variables = vec![
        variable("REDIS_ADDR", user::exporter_address(speaks_tls)),
        variable("REDIS_USER", user::Identity::Exporter.key().to_owned()),
        variable(
            "REDIS_PASSWORD_FILE",
            format!("{FOLDER}/{}", user::EXPORTER_JSON),
        ),
    ];
    let mounts = vec![pod::mount(NAME, FOLDER, true)];
    container(exporter, speaks_tls, service::METRICS, variables, mounts)
}

/// The sidecar of a Duke, which it queries like any client.
#[must_use]
pub fn of_duke(exporter: &Exporter, speaks_tls: bool) -> Container {
    let scheme = if speaks_tls { "rediss" } else { "redis" };
    let address = variable("REDIS_ADDR", format!("{scheme}://localhost:{DUKE_PORT}"));
    container(exporter, speaks_tls, NAME, vec![address], Vec::new())
}

fn container(
    exporter: &Exporter,
    speaks_tls: bool,
    port: &str,
    mut variables: Vec<EnvVar>,
    mut mounts: Vec<VolumeMount>,
) -> Container {
    let mut container = pod::container(NAME, &exporter.container);
    if speaks_tls {
        let file = |key: &str| format!("{}/{key}", tls::FOLDER);
        variables.extend([
            // Only this pod can listen on its loopback address, and the certificate need not name that address.
            variable("REDIS_EXPORTER_SKIP_TLS_VERIFICATION", "true".to_owned()),
            variable(
                "REDIS_EXPORTER_TLS_CLIENT_CERT_FILE",
                file(tls::CERTIFICATE),
            ),
            variable("REDIS_EXPORTER_TLS_CLIENT_KEY_FILE", file(tls::KEY)),
        ]);
        mounts.push(pod::mount(tls::VOLUME, tls::FOLDER, true));
    }
    variables.extend_from_slice(&exporter.env);
    container.args = Some(exporter.args.clone()).filter(|all| !all.is_empty());
    container.env = Some(variables);
    container.ports = Some(vec![pod::port(port, METRICS_PORT)]);
    container.volume_mounts = Some(mounts).filter(|all| !all.is_empty());
    container.liveness_probe = exporter.probes.then(|| Probe {
        failure_threshold: Some(3),
        http_get: Some(HTTPGetAction {
            path: Some("/".to_owned()),
            port: IntOrString::Int(i32::from(METRICS_PORT)),
            ..HTTPGetAction::default()
        }),
        period_seconds: Some(10),
        timeout_seconds: Some(5),
        ..Probe::default()
    });
    container
}
