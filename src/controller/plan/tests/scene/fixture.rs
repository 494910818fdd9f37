//! Pods, data nodes and Dukes as scenes are made of them, and what they say.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    time::Duration,
};

use crate::{
    api::{DataNode, LastMaster},
    controller::observe::{Answer, DataPod, DukePod, MainContainer, Phase, PodFacts},
    redis_client::{
        Error,
        duke::{DukeReport, KnownNode, Member, Version},
        history::History,
        node::{LastSave, NodeReport, Product, Role, Unwritten, Usage, WriteLog},
    },
};

/// The address of a data pod.
pub(in super::super) fn node(ordinal: u16) -> SocketAddr {
    let last = u8::try_from(ordinal + 1).unwrap();
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 0, 0, last)), 6379)
}

/// A data pod as the record of the last master names it.
pub(in super::super) fn last_master(ordinal: u16) -> LastMaster {
    LastMaster {
        pod: format!("pipeline-tea-{ordinal}"),
        address: node(ordinal).to_string(),
    }
}

/// A data pod as the record of data nodes names it.
pub(in super::super) fn recorded(ordinal: u16) -> DataNode {
    let pod = format!("pipeline-tea-{ordinal}");
    DataNode {
        uid: format!("uid-of-{pod}"),
        pod,
        node: "node-1".to_owned(),
        address: node(ordinal).to_string(),
        claim: None,
        run_id: Some("run".to_owned()),
        caught_up: Some("run".to_owned()),
        in_sync: true,
    }
}

/// The address of a Duke.
pub(in super::super) fn duke(index: u32) -> SocketAddr {
    let last = u8::try_from(index + 1).unwrap();
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 0, 1, last)), 26379)
}

/// A list of Dukes as they name it.
pub(in super::super) fn version(generation: u64, number: u64) -> Version {
    Version {
        generation,
        number,
        names: String::new(),
    }
}

/// A Duke as a member.
pub(in super::super) fn member(index: u32) -> Member {
    Member {
        id: format!("id{index}"),
        address: duke(index),
    }
}

/// A data pod that runs and was not asked.
pub(in super::super) fn data_pod(ordinal: u16) -> DataPod {
    let facts = facts(format!("pipeline-tea-{ordinal}"), node(ordinal).ip());
    DataPod {
        facts,
        ordinal,
        answer: Answer::Given(blank()),
        passwords: Answer::NotAsked,
        lineage: Answer::NotAsked,
    }
}

/// A Duke that was told nothing.
pub(in super::super) fn duke_pod(index: u32) -> DukePod {
    let mut facts = facts(duke_name(index), duke(index).ip());
    facts.role = Some("duke".to_owned());
    DukePod {
        facts,
        answer: Answer::Given(newcomer(index)),
    }
}

pub(super) fn duke_name(index: u32) -> String {
    format!("duke-tea-{index}")
}

fn facts(name: String, ip: IpAddr) -> PodFacts {
    PodFacts {
        uid: format!("uid-of-{name}"),
        name,
        resource_version: "5".to_owned(),
        ip: Some(ip),
        second_ip: None,
        node: Some("node-1".to_owned()),
        zone: None,
        phase: Phase::Running,
        ready: true,
        readiness_since: None,
        hindrance: None,
        terminating: false,
        gone_by: None,
        revision: "r1".to_owned(),
        role: None,
        trouble: None,
        image: None,
        main: MainContainer::Running,
        claim: None,
        claim_awaited_since: None,
        files_requested: None,
        is_probed_by_tls: false,
        has_forwarder: true,
        memory_limit: None,
        oom_killed_at: None,
        created: None,
        resize: None,
        restart: None,
        grace_period: Duration::from_secs(30),
    }
}

/// A Duke without memory.
pub(in super::super) fn newcomer(index: u32) -> DukeReport {
    DukeReport {
        id: format!("id{index}"),
        memory: false,
        generation: 0,
        current_epoch: 0,
        config_epoch: 0,
        master: None,
        flags: Vec::new(),
        awaits_request: false,
        is_unsupported: false,
        failover_state: "none".to_owned(),
        version: Version::default(),
        in_force: false,
        electors: Vec::new(),
        former: None,
        nodes_version: 0,
        quorum: 0,
        members: Vec::new(),
        nodes: Vec::new(),
        reason: String::new(),
        lost_members: Vec::new(),
        refused_by: BTreeMap::new(),
        settings: BTreeMap::new(),
        certificate: String::new(),
        passwords: String::new(),
        account: None,
        given_up_bytes: None,
        external: None,
    }
}

/// A server that was just started and has nothing.
pub(in super::super) fn blank() -> NodeReport {
    restarted("none", 1, 0)
}

/// A server that was just started and has read an append-only file.
pub(in super::super) fn loaded(keys: u64) -> NodeReport {
    restarted("of-its-own", 1, keys)
}

/// A server that was just started and has read an RDB file that was written under a history.
pub(in super::super) fn restarted(history: &str, offset: u64, keys: u64) -> NodeReport {
    let mut report = replica("127.0.0.1", 1, false, offset, keys);
    history.clone_into(&mut report.history.id);
    report.was_in_touch = false;
    report
}

/// A replica in sync.
pub(in super::super) fn follower(of: u16, offset: u64) -> NodeReport {
    replica(&node(of).ip().to_string(), 6379, true, offset, 1)
}

/// A replica whose link is up and whose first copy is under way.
pub(in super::super) fn syncing(of: u16) -> NodeReport {
    let mut report = follower(of, 0);
    if let Role::Replica { syncing, .. } = &mut report.role {
        *syncing = true;
    }
    report
}

/// A replica whose link is up, and has carried nothing for three seconds.
pub(in super::super) fn unheard(of: u16) -> NodeReport {
    NodeReport {
        unheard_seconds: 3,
        ..follower(of, 100)
    }
}

/// A replica whose master is gone.
pub(in super::super) fn orphan(of: u16, offset: u64) -> NodeReport {
    replica(&node(of).ip().to_string(), 6379, false, offset, 1)
}

/// A master.
pub(in super::super) fn master(offset: u64) -> NodeReport {
    NodeReport {
        role: Role::Master,
        ..replica("", 0, false, offset, 1)
    }
}

fn replica(host: &str, port: u16, link_up: bool, offset: u64, keys: u64) -> NodeReport {
    NodeReport {
        role: Role::Replica {
            host: host.to_owned(),
            port,
            link_up,
            syncing: false,
        },
        offset,
        history: History {
            id: "lineage".to_owned(),
            ..History::default()
        },
        was_in_touch: true,
        unheard_seconds: 0,
        run_id: "run".to_owned(),
        version: "7.0.15".to_owned(),
        loading: false,
        keys,
        keys_loaded: keys,
        log: WriteLog::AtRest,
        unwritten: Unwritten::Nothing,
        last_save: LastSave::Snapshot(None),
        product: Product::Redis,
        followers: Vec::new(),
        config: BTreeMap::new(),
        logins: None,
        usage: Usage::default(),
        cluster: None,
    }
}

/// How a Duke that reaches everybody sees a data pod.
pub(super) fn known(pod: &DataPod, master: SocketAddr) -> KnownNode {
    let (role, master_host, master_port) = match pod.answer.given().map(|report| &report.role) {
        Some(Role::Replica { host, port, .. }) => ("replica", host.clone(), *port),
        Some(Role::Master) => ("master", String::new(), 0),
        None => ("unknown", master.ip().to_string(), master.port()),
    };
    KnownNode {
        address: pod.address().unwrap(),
        up: pod.answer.given().is_some(),
        role: role.to_owned(),
        master_host,
        master_port,
        refusal: String::new(),
        caught_up: pod.answer.given().map(|report| report.run_id.clone()),
    }
}

pub(super) fn silence(address: SocketAddr) -> Error {
    Error::Silent {
        address,
        limit: Duration::from_secs(1),
    }
}
