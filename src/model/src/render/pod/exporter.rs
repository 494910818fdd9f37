//! The metrics exporter, beside a data server or a Duke.
//!
//! It has no readiness probe: its pod is out of its Services only while the exporter does not run.

use k8s_openapi::{
    api::core::v1::{Container, EnvVar, HTTPGetAction, Probe, VolumeMount},
    apimachinery::pkg::util::intstr::IntOrString,
};

use super::variable;
use crate::{
    api::{DUKE_PORT, METRICS_PORT, resolved::Exporter},
    render::{pod, service, tls, user},
};

/// Name of its container, of its volume, and of its port beside a Duke, which has metrics of its own.
pub const NAME: &str = "exporter";
/// Where it finds its password.
const FOLDER: &str = "/etc/exporter";

/// Beside a data server, at which it has a user of its own.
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

/// Beside a Duke, which it asks as any client does.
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
            // Nobody else can listen on the pod's own loopback, and the certificate need not name it.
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
