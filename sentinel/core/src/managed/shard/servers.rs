//! Keeps each server's view of the cluster and its [replication login](super::login), which Cluster mode reads together
//! with every `INFO`.
//!
//! With these, the module rewrites the `INFO` to what the server would report outside Cluster mode, so that the
//! ordinary failover rules apply unchanged. It also detects servers that others have removed with `CLUSTER FORGET`,
//! which must not be promoted.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
};

use super::{cluster_view::ClusterView, login::Login};
use crate::info::{Info, Role};

/// The master address that stands for "no master", as on a server that has just started.
pub(super) const PLACEHOLDER: SocketAddr =
    SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 1);

#[derive(Debug)]
pub(super) struct Report {
    pub(super) view: ClusterView,
    pub(super) login: Login,
}

#[derive(Debug, Default)]
struct Server {
    /// Replies that are kept until the `INFO` of the same poll arrives.
    early_view: Option<ClusterView>,
    early_login: Option<Login>,
    /// The last complete report, which may be older than the last `INFO`.
    last_report: Option<Report>,
    is_report_current: bool,
    /// Whether another server of the shard has dropped this server's current node ID from its view.
    is_forgotten: bool,
}

#[derive(Debug, Default)]
pub(super) struct Servers(BTreeMap<SocketAddr, Server>);

impl Servers {
    /// The report that came with a server's last `INFO`.
    pub(super) fn report(&self, address: SocketAddr) -> Option<&Report> {
        let server = self.0.get(&address).filter(|it| it.is_report_current)?;
        server.last_report.as_ref()
    }

    /// The node ID that each server reported last.
    pub(super) fn ids(&self) -> impl Iterator<Item = (SocketAddr, &str)> {
        self.0.iter().filter_map(|(address, server)| {
            let report = server.last_report.as_ref()?;
            Some((*address, report.view.myself.id.as_str()))
        })
    }

    pub(super) fn is_forgotten(&self, address: SocketAddr) -> bool {
        self.0.get(&address).is_some_and(|it| it.is_forgotten)
    }

    pub(super) fn keep(&mut self, is_member: impl Fn(&SocketAddr) -> bool) {
        self.0.retain(|address, _| is_member(address));
    }

    pub(super) fn record_view(&mut self, address: SocketAddr, view: Option<ClusterView>) {
        self.0.entry(address).or_default().early_view = view;
    }

    pub(super) fn record_login(&mut self, address: SocketAddr, login: Option<Login>) {
        self.0.entry(address).or_default().early_login = login;
    }

    /// Completes a server's report with its `INFO`, and rewrites that to what the server would report outside Cluster mode.
    pub(super) fn record_info(&mut self, address: SocketAddr, is_elected: bool, info: &mut Info) {
        let server = self.0.entry(address).or_default();
        let both = server.early_view.take().zip(server.early_login.take());
        let report = both.map(|(view, login)| Report { view, login });
        translate(report.as_ref(), info);
        server.is_report_current = report.is_some();
        let Some(report) = report else { return };
        let before = server.last_report.take();
        let before = before.filter(|it| it.view.myself.id == report.view.myself.id);
        server.is_forgotten &= before.is_some() && !is_elected;
        for other in self.0.values_mut() {
            let Some(id) = other.last_report.as_ref().map(|it| &it.view.myself.id) else {
                continue;
            };
            if report.view.lists(id) {
                other.is_forgotten &= !is_elected;
            } else {
                other.is_forgotten |= before.as_ref().is_some_and(|it| it.view.lists(id));
            }
        }
        self.0.entry(address).or_default().last_report = Some(report);
    }
}

fn translate(report: Option<&Report>, info: &mut Info) {
    let is_master = info.role == Role::Master;
    // A replica claims to be a master while it loads its data at startup, and in the first reply after that.
    if is_master && report.map_or(info.loading, |it| !it.view.is_master) {
        return info.mark_starting(PLACEHOLDER);
    }
    info.discard_offset_of_log();
    let Some(detachment) = report.and_then(|it| it.login.detachment) else {
        return;
    };
    // A handshake that was past its login when the server was detached still succeeds.
    let is_effective = if is_master {
        detachment.is_paused
    } else {
        !info.role.is_in_touch() && !info.copying
    };
    if is_effective {
        info.mark_detached(detachment.address);
    }
}
