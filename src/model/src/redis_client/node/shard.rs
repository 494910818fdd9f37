//! What differs for a server in Cluster mode: its role, its promotion, its slots, and which nodes it knows.

use std::net::IpAddr;

use redis::{Cmd, Value, cmd};

use super::{Connection, Error, Expected, NOWHERE, NodeReport, Product, Role, read_report};
use crate::{
    api::{CLUSTER_BUS_PORT, Slots},
    redis_client::{
        cluster::{self, ClusterNode, ClusterReport, View},
        info::Info,
    },
};

/// Adds the server's view of the cluster to its report.
pub(super) async fn complete(
    connection: &Connection,
    report: &mut NodeReport,
) -> Result<(), Error> {
    let state = async {
        if report.role != Role::Master {
            return None;
        }
        let text: String = connection.ask(&command("INFO")).await.ok()?;
        Some(Info::parse(&text).text("cluster_state").to_owned())
    };
    report.cluster = match futures::join!(cluster::view(connection), state) {
        (Ok(view), state) => Some(ClusterReport { view, state }),
        (Err(error), _) if is_refused_with(&error, "LOADING") => None,
        (Err(error), _) => return Err(error),
    };
    // `INFO` reports a starting replica as master until shortly after it has loaded its data.
    if report.role == Role::Master && !myself(report).is_some_and(|it| it.is_master) {
        report.loading = true;
        report.role = Role::Replica {
            host: NOWHERE.0.to_owned(),
            port: NOWHERE.1,
            link_up: false,
            syncing: false,
        };
    }
    Ok(())
}

/// Whether a replica has loaded its AOF and has not synced since. In Cluster mode it loads as a master, and then reports an offset
/// in a stream that no other server has.
pub(super) fn has_only_loaded_aof(info: &Info) -> bool {
    // After a rewrite, the AOF was enabled at runtime and the data came from an RDB file.
    let has_loaded_aof = info.flag("aof_enabled")
        && info.number("aof_rewrites") == 0
        && !info.flag("aof_rewrite_scheduled");
    info.flag("cluster_enabled")
        && info.text("role") != "master"
        && has_loaded_aof
        && !info.flag("repl_backlog_active")
}

/// Promotes the expected replica, and makes it forget `predecessors` in the same transaction.
///
/// # Errors
/// When the server is unreachable, refuses, or is not in the expected state.
pub async fn take_over(
    connection: &Connection,
    expected: &Expected,
    predecessors: &[String],
) -> Result<(), Error> {
    let report = read_report(connection).await?;
    if let Some(message) = expected.objection(&report) {
        return Err(changed(connection, message));
    }
    if report.role == Role::Master {
        return Ok(());
    }
    // An unknown ID would fail its command in the transaction.
    let view = report.cluster.as_ref().map(|it| &it.view);
    let is_known = |id: &&String| view.is_some_and(|view| view.get(id).is_some());
    connection.ask::<()>(&cmd("MULTI")).await?;
    connection
        .ask::<()>(command("FAILOVER").arg("TAKEOVER"))
        .await?;
    for id in predecessors.iter().filter(is_known) {
        connection.ask::<()>(command("FORGET").arg(id)).await?;
    }
    connection.ask::<Value>(&cmd("EXEC")).await?;
    if read_report(connection).await?.role != Role::Master {
        return Err(changed(connection, "it refused the takeover".to_owned()));
    }
    Ok(())
}

/// Gives a master that knows no other master exactly these slots. Other servers are left alone.
///
/// A promoted Valkey claims every unassigned slot in which it has keys. If it met the slot's real owner with that
/// claim, the owner would delete its keys.
///
/// # Errors
/// When the server is unreachable, refuses, or is not in the expected state.
pub async fn settle_slots(connection: &Connection, slots: &Slots) -> Result<(), Error> {
    let report = read_report(connection).await?;
    let is_alone = report.cluster.as_ref().is_some_and(|it| it.view.is_alone());
    let Some(own) = myself(&report).filter(|it| it.is_master && is_alone) else {
        return Ok(());
    };
    let surplus = &own.slots - slots;
    // Redis has no such command, and serves no key outside its slots.
    for slot in surplus.iter().filter(|_| report.product == Product::Valkey) {
        let mut flush = command("FLUSHSLOT");
        connection.ask::<()>(flush.arg(slot).arg("ASYNC")).await?;
    }
    for (name, slots) in [
        ("DELSLOTSRANGE", surplus),
        ("ADDSLOTSRANGE", slots - &own.slots),
    ] {
        if !slots.is_empty() {
            let mut change = command(name);
            connection.ask::<()>(change.arg(slots.ranges())).await?;
        }
    }
    Ok(())
}

/// Makes a server forget nodes. It may have forgotten them already.
///
/// # Errors
/// When the server is unreachable, refuses, or is not in the expected state.
pub async fn forget(connection: &Connection, ids: &[String]) -> Result<(), Error> {
    for id in ids {
        match connection.ask::<()>(command("FORGET").arg(id)).await {
            Err(error) if is_refused_with(&error, "ERR Unknown node") => {}
            outcome => outcome?,
        }
    }
    Ok(())
}

/// Introduces the server with this node ID to others.
///
/// # Errors
/// When the server is unreachable, refuses, or is not in the expected state.
pub async fn meet(
    connection: &Connection,
    id: &str,
    others: &[IpAddr],
    port: u16,
) -> Result<(), Error> {
    let view: View = cluster::view(connection).await?;
    if view.myself().is_none_or(|it| it.id != id) {
        return Err(changed(connection, "its server has restarted".to_owned()));
    }
    for ip in others {
        let mut meet = command("MEET");
        meet.arg(ip.to_string()).arg(port).arg(CLUSTER_BUS_PORT);
        connection.ask::<()>(&meet).await?;
    }
    Ok(())
}

fn myself(report: &NodeReport) -> Option<&ClusterNode> {
    report.cluster.as_ref()?.view.myself()
}

fn command(name: &str) -> Cmd {
    cmd("CLUSTER").arg(name).to_owned()
}

fn is_refused_with(error: &Error, start: &str) -> bool {
    error.answer().is_some_and(|text| text.starts_with(start))
}

fn changed(connection: &Connection, message: String) -> Error {
    let address = connection.address();
    Error::Changed { address, message }
}
