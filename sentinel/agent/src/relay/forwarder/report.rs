//! What the forwarder needs to replace an agent, as one line of JSON. Both containers mount the folders at the same paths.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;

use serde_json::{Value, from_value, json};

use crate::dukes::Dukes;
use crate::link::tls::Tls;
use crate::settings::Settings;

#[derive(Debug, Eq, PartialEq)]
pub(crate) struct Report {
    pub(super) server: SocketAddr,
    pub(super) tls_port: Option<u16>,
    pub(super) gate_ports: Vec<u16>,
    /// `HOST:PORT` of the Dukes' Service.
    service: String,
    /// Their addresses, so that forwarding does not depend on DNS.
    dukes: BTreeSet<SocketAddr>,
    users: PathBuf,
    /// The certificate's folder, while the Dukes are asked over TLS.
    tls: Option<PathBuf>,
}

impl Report {
    pub(crate) fn new(settings: &Settings, dukes: &Dukes, gate_ports: Vec<u16>) -> Self {
        let resolve = |path: &Path| absolute(path).unwrap_or_else(|_| path.to_owned());
        Self {
            server: settings.announced(),
            tls_port: settings.tls_port,
            gate_ports,
            service: settings.dukes.clone(),
            dukes: dukes.known().clone(),
            users: resolve(&settings.users),
            tls: dukes
                .required_tls()
                .and(settings.tls.as_deref())
                .map(resolve),
        }
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "server": self.server,
            "tlsPort": self.tls_port,
            "gatePorts": self.gate_ports,
            "service": self.service,
            "dukes": self.dukes,
            "users": self.users.to_string_lossy(),
            "tls": self.tls.as_deref().map(Path::to_string_lossy),
        })
    }

    pub(super) fn parse(line: &str) -> Option<Self> {
        let json: Value = serde_json::from_str(line).ok()?;
        let field = |name: &str| json[name].clone();
        Some(Self {
            server: from_value(field("server")).ok()?,
            tls_port: from_value(field("tlsPort")).ok()?,
            gate_ports: from_value(field("gatePorts")).ok()?,
            service: from_value(field("service")).ok()?,
            dukes: from_value(field("dukes")).ok()?,
            users: from_value(field("users")).ok()?,
            tls: from_value(field("tls")).ok()?,
        })
    }

    pub(super) fn dukes(&self) -> Dukes {
        let mut dukes = Dukes::behind(self.service.clone(), self.server, self.users.clone());
        dukes.tls = self.tls.clone().map(Tls::new).map(Arc::new);
        dukes.known().clone_from(&self.dukes);
        dukes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_report_is_read() {
        let report = Report {
            server: "[fd00::1]:6379".parse().unwrap(),
            tls_port: Some(6380),
            gate_ports: vec![6381, 6382],
            service: "duke-shop:26379".to_owned(),
            dukes: ["[fd00::2]:26379".parse().unwrap()].into(),
            users: "/etc/agent".into(),
            tls: Some("/etc/tls".into()),
        };
        assert!(report.dukes().required_tls().is_some());
        let line = report.json().to_string();
        assert_eq!(Report::parse(&line), Some(report));
        for other in ["null", "{}", "[]", &line[..line.len() - 1]] {
            assert_eq!(Report::parse(other), None, "{other}");
        }
    }
}
