//! A shard with the slots 0-99. Its servers are `own0`, `own1` and so on; the other shard has `peer0` and `peer1`.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use super::scene::{Scene, blank, follower, master, orphan, restarted};
use crate::{
    api::{
        ConditionType, FollowStage, FollowStatus, Phase, ShardIdentity, ShardSpec, ShardStep,
        shard::Shard,
    },
    controller::{
        observe::{
            Answer,
            peer::{Peer, PeerServer, Survey},
        },
        plan::{
            input::view::GroupView,
            master::shard::join::survey,
            pods::disruption::may_be_evicted,
            step::{Action, DukeCommand, ServerCommand, Step, Verb},
        },
    },
    redis_client::{
        cluster::{ClusterReport, View},
        node::{NodeReport, Product},
    },
};

mod start;

/// Each node as `id flags master slots`.
const CLUSTER: [&str; 5] = [
    "own0 master - 0-99",
    "own1 slave own0",
    "own2 slave own0",
    "peer0 master - 100-16383",
    "peer1 slave peer0",
];

fn view(myself: &str, nodes: &[&str]) -> View {
    let line = |node: &&str| {
        let mut words = node.splitn(4, ' ');
        let [id, flags, master, slots] = [(); 4].map(|()| words.next().unwrap_or_default());
        let own = if id == myself { "myself," } else { "" };
        let link = if flags.contains("fail") {
            "disconnected"
        } else {
            "connected"
        };
        format!("{id} 10.0.0.9:6379@16379 {own}{flags} {master} 0 0 1 {link} {slots}\n")
    };
    View::parse(&nodes.iter().map(line).collect::<String>()).unwrap()
}

fn serve(scene: &mut Scene, ordinal: u16, mut report: NodeReport, id: &str, nodes: &[&str]) {
    (report.product, report.version) = (Product::Valkey, "9.1.0".to_owned());
    report.cluster = Some(ClusterReport {
        view: view(id, nodes),
        state: Some("ok".to_owned()),
    });
    scene.data(ordinal, report);
}

fn serve_all(scene: &mut Scene, nodes: &[&str]) {
    serve(scene, 0, master(100), "own0", nodes);
    serve(scene, 1, follower(0, 100), "own1", nodes);
    serve(scene, 2, follower(0, 100), "own2", nodes);
}

fn restart(scene: &mut Scene, ordinal: u16, report: NodeReport) {
    let id = format!("new{ordinal}");
    let nodes = [&format!("{id} slave hold"), "hold master,fail - 0-99"];
    serve(scene, ordinal, report, &id, &nodes);
}

fn ask_peers(scene: &mut Scene, survey: Survey, nodes: &[&str]) {
    let server = |index: u8| PeerServer {
        pod: format!("peer{index}"),
        address: SocketAddr::from(([10, 0, 9, index], 6379)),
        is_ready: true,
        view: Some(view(&format!("peer{index}"), nodes)),
    };
    let count = if survey == Survey::All { 2 } else { 1 };
    scene.observed.peers.shards[0].servers = (0..count).map(server).collect();
    scene.observed.peers.survey = Some(survey);
}

fn dukes_report(scene: &mut Scene, field: &str, value: &str) {
    for index in 0..3 {
        let settings = &mut scene.report(index).settings;
        settings.insert(field.to_owned(), value.to_owned());
    }
}

fn spec(scene: &mut Scene) -> &mut ShardSpec {
    &mut scene.desired.shard.as_mut().unwrap().spec
}

fn as_shard(mut scene: Scene) -> Scene {
    let spec = ShardSpec {
        parent: "shop".to_owned(),
        slots: "0-99".parse().unwrap(),
        version: 1,
        ..ShardSpec::default()
    };
    scene.desired.shard = Some(Shard { spec });
    let identity = |id: &str| ShardIdentity {
        pod: id.to_owned(),
        id: id.to_owned(),
        address: String::new(),
    };
    scene.observed.peers.shards = vec![Peer {
        name: "shop-s1".to_owned(),
        slots: "100-16383".parse().unwrap(),
        master: Some("peer0".to_owned()),
        identities: ["peer0", "peer1"].map(identity).into(),
        ..Peer::default()
    }];
    scene
}

pub(super) fn settled() -> Scene {
    let mut scene = as_shard(Scene::settled(3, 3));
    serve_all(&mut scene, &CLUSTER);
    dukes_report(&mut scene, "slots-version", "1");
    scene.observed.status = scene.plan().status;
    scene
}

/// Every server has restarted behind its placeholder, and the Dukes cannot promote any.
fn restarted_with(report: &NodeReport) -> Scene {
    let mut scene = settled();
    for ordinal in 0..3 {
        restart(&mut scene, ordinal, report.clone());
    }
    for index in 0..3 {
        scene.report(index).flags = vec!["s_down".to_owned()];
    }
    dukes_report(&mut scene, "awaits-bootstrap", "10.0.0.1:6379");
    scene
}

fn open_step(scene: &mut Scene) {
    spec(scene).step = Some(ShardStep {
        slots: "90-99".parse().unwrap(),
        from: 0,
        to: 1,
    });
}

/// The cluster commands of the plan, as `name pod arguments`.
fn commands(scene: &mut Scene) -> Vec<String> {
    let steps = scene.plan().steps;
    let data = scene
        .observed
        .data
        .iter()
        .map(|it| (it.address(), &it.facts.name));
    let dukes = scene
        .observed
        .dukes
        .iter()
        .map(|it| (it.address(), &it.facts.name));
    let peers = scene
        .observed
        .peers
        .shards
        .iter()
        .flat_map(|it| &it.servers);
    let peers = peers.map(|it| (Some(it.address), &it.pod));
    let pods: BTreeMap<_, _> = data.chain(dukes).chain(peers).collect();
    let line = |Step { action, .. }: &Step| {
        let arguments = match action {
            Action::Duke(_, DukeCommand::AssignSlots(spec)) => spec.version.to_string(),
            Action::Server(_, ServerCommand::Cluster { verb, .. }) => match verb {
                Verb::Forget(ids)
                | Verb::Fence { rivals: ids, .. }
                | Verb::TakeOver {
                    predecessors: ids, ..
                } => ids.join(" "),
                Verb::Meet { masters, .. } => format!("{masters:?}"),
                Verb::SettleSlots(slots) => slots.to_string(),
            },
            Action::Api(_) | Action::Server(..) | Action::Duke(..) => return None,
        };
        Some(format!(
            "{} {} {arguments}",
            action.name(),
            pods[&action.server()]
        ))
    };
    steps.iter().filter_map(line).collect()
}

fn next_survey(scene: &Scene) -> Option<Survey> {
    survey(&scene.desired, &scene.observed, &scene.state)
}

fn is_evictable(scene: &Scene) -> bool {
    may_be_evicted(&GroupView::of(&scene.desired, &scene.observed)).is_ok()
}

#[test]
fn a_shard_at_rest_writes_nothing_and_asks_no_other_shard() {
    let mut scene = settled();
    assert_eq!(next_survey(&scene), Some(Survey::Masters));
    ask_peers(&mut scene, Survey::Masters, &CLUSTER);
    let plan = scene.plan();
    assert_eq!(
        (plan.steps.len(), &plan.status),
        (0, &scene.observed.status)
    );
    assert_eq!(plan.status.phase, Some(Phase::Ready));
    let status = plan.status.shard.unwrap();
    assert_eq!((status.joined, status.duke_version), (true, Some(1)));
    assert_eq!(status.slots, "0-99".parse().ok());
    assert_eq!(next_survey(&scene), None);
    assert!(is_evictable(&scene));
}

#[test]
fn a_restarted_shard_is_forgotten_elsewhere_before_it_is_promoted() {
    let mut scene = restarted_with(&restarted("lineage", 100, 5));
    assert_eq!(commands(&mut scene), [""; 0]);
    assert_eq!(next_survey(&scene), Some(Survey::All));
    ask_peers(&mut scene, Survey::All, &CLUSTER);
    assert_eq!(
        commands(&mut scene),
        [
            "ForgetNodes peer0 own0 own1 own2",
            "ForgetNodes peer1 own0 own1 own2",
            "Promote pipeline-tea-0 hold",
            "SettleSlots pipeline-tea-0 0-99",
        ]
    );
    let steps = scene.plan().steps;
    assert!(steps.iter().any(|it| it.action.name() == "SeedDuke"));
    let is_foundation = |it: &Step| it.action.is_foundation();
    let ordered = |it: &&Step| ["ForgetNodes", "Promote"].contains(&it.action.name());
    assert!(steps.iter().filter(ordered).all(is_foundation));
}

#[test]
fn a_shard_that_lost_all_data_resumes_empty_with_its_slots() {
    let mut scene = restarted_with(&blank());
    ask_peers(&mut scene, Survey::All, &CLUSTER);
    assert!(commands(&mut scene).contains(&"SettleSlots pipeline-tea-0 0-99".to_owned()));
    let mut steps = scene.plan().steps.into_iter();
    let record = steps.find(|it| it.action.name() == "RecordSeed").unwrap();
    assert!(record.why.contains("data is lost"), "{}", record.why);
}

#[test]
fn an_unreachable_shard_delays_a_bootstrap_only_for_a_while() {
    let mut scene = restarted_with(&restarted("lineage", 100, 5));
    ask_peers(&mut scene, Survey::All, &CLUSTER);
    scene.observed.peers.shards[0].servers[1].view = None;
    assert_eq!(commands(&mut scene), [""; 0]);
    scene.wait(Duration::from_secs(13));
    assert_eq!(commands(&mut scene)[1], "Promote pipeline-tea-0 hold");
}

#[test]
fn a_bootstrap_takes_no_slots_from_a_living_master() {
    let mut scene = restarted_with(&restarted("lineage", 100, 5));
    ask_peers(
        &mut scene,
        Survey::All,
        &["peer0 master - 90-16383", CLUSTER[4]],
    );
    assert_eq!(commands(&mut scene), [""; 0]);
    let (_, message, _) = scene.said(ConditionType::MasterAvailable);
    assert!(message.contains("holds slots 90-99"), "{message}");
}

#[test]
fn a_replica_with_a_stale_view_is_not_promoted() {
    let mut scene = settled();
    scene.crash(0);
    scene.dukes_forget();
    spec(&mut scene).slots = "0-89".parse().unwrap();
    serve(&mut scene, 1, orphan(0, 100), "own1", &CLUSTER);
    serve(&mut scene, 2, orphan(0, 90), "own2", &CLUSTER);
    ask_peers(&mut scene, Survey::All, &CLUSTER);
    let (_, message, _) = scene.said(ConditionType::MasterAvailable);
    assert!(
        message.contains("slots 90-99 belong to another shard"),
        "{message}"
    );
    spec(&mut scene).slots = "0-99".parse().unwrap();
    assert_eq!(
        commands(&mut scene)[3..7],
        [
            "FenceServer pipeline-tea-2 ",
            "ForgetNodes peer0 own0",
            "ForgetNodes peer1 own0",
            "Promote pipeline-tea-1 own0"
        ]
    );
}

#[test]
fn a_master_that_outlives_its_dukes_forgets_the_servers_that_they_may_have_promoted() {
    let mut scene = settled();
    scene.dukes_forget();
    let fence = |ordinal: u8| format!("FenceServer pipeline-tea-{ordinal} ");
    assert_eq!(commands(&mut scene)[3..], [fence(1), fence(2), fence(0)]);
    scene.mute_data(2);
    assert_eq!(
        commands(&mut scene)[3..],
        [fence(1), "FenceServer pipeline-tea-0 own2".to_owned()]
    );
    let steps = scene.plan().steps;
    let is_fence = |it: &Step| it.action.name() == "FenceServer";
    let last_fence = steps.iter().rposition(is_fence).unwrap();
    let first_seed = steps.iter().position(|it| it.action.name() == "SeedDuke");
    assert!(last_fence < first_seed.unwrap());
    assert!(
        steps
            .iter()
            .all(|it| !is_fence(it) || it.action.is_foundation())
    );
}

#[test]
fn a_shard_that_restarts_during_a_step_needs_a_decision() {
    let mut scene = restarted_with(&restarted("lineage", 100, 5));
    open_step(&mut scene);
    ask_peers(&mut scene, Survey::All, &CLUSTER);
    assert_eq!(commands(&mut scene), [""; 0]);
    scene.wait(Duration::from_secs(13));
    assert_eq!(
        scene.said(ConditionType::MasterAvailable).0,
        "NeedsDecision"
    );
    spec(&mut scene).step = None;
    assert_eq!(commands(&mut scene)[2], "Promote pipeline-tea-0 hold");
}

#[test]
fn an_old_server_is_not_bootstrapped() {
    let mut scene = as_shard(Scene::fresh(2, 3));
    for ordinal in 0..2 {
        restart(&mut scene, ordinal, blank());
    }
    if let Answer::Given(report) = &mut scene.pod(0).answer {
        report.version = "8.1.3".to_owned();
    }
    let (_, message, _) = scene.said(ConditionType::MasterAvailable);
    assert!(message.contains("runs version 8.1.3"), "{message}");
}

#[test]
fn a_restore_promotes_a_server_that_still_follows_the_mover() {
    let mut scene = as_shard(Scene::fresh(2, 3));
    scene.observed.peers.shards.clear();
    let mut report = follower(8, 100);
    report.history.id = "a".repeat(40);
    scene.observed.status.restore = Some(FollowStatus {
        stage: FollowStage::Promoting,
        position: Some(format!("{}:100", report.history.id)),
        ..FollowStatus::default()
    });
    for ordinal in 0..2 {
        restart(&mut scene, ordinal, report.clone());
    }
    let steps = scene.plan().steps;
    let takes_over = |it: &Step| {
        let Action::Server(_, ServerCommand::Cluster { verb, .. }) = &it.action else {
            return false;
        };
        matches!(verb, Verb::TakeOver { expected, .. } if expected.may_be_linked)
    };
    assert!(steps.iter().any(takes_over));
    assert!(steps.iter().all(|it| it.action.name() != "Replicate"));
}

#[test]
fn a_new_master_settles_its_slots_then_meets_and_its_replicas_follow() {
    let mut scene = settled();
    serve_all(
        &mut scene,
        &["own0 master - 0-99 500", CLUSTER[1], CLUSTER[2]],
    );
    assert_eq!(next_survey(&scene), Some(Survey::Masters));
    let with_rival = ["old master,fail - 0-99", CLUSTER[3], CLUSTER[4]];
    ask_peers(&mut scene, Survey::Masters, &with_rival);
    assert_eq!(commands(&mut scene), ["SettleSlots pipeline-tea-0 0-99"]);
    serve_all(&mut scene, &CLUSTER[..3]);
    assert_eq!(commands(&mut scene), ["ForgetNodes peer0 old"]);
    ask_peers(&mut scene, Survey::Masters, &CLUSTER[3..]);
    assert_eq!(
        commands(&mut scene),
        ["MeetNodes pipeline-tea-0 [10.0.9.0]"]
    );
    assert_eq!(
        scene.said(ConditionType::MasterAvailable).0,
        "MasterNotJoined"
    );
    serve_all(&mut scene, &CLUSTER);
    ask_peers(
        &mut scene,
        Survey::Masters,
        &[CLUSTER[0], CLUSTER[1], CLUSTER[3]],
    );
    assert_eq!(
        commands(&mut scene),
        ["MeetNodes pipeline-tea-2 [10.0.9.0]"]
    );
    assert_eq!(
        scene.said(ConditionType::ReplicasInSync).0,
        "ReplicaNotJoined"
    );
    assert!(!is_evictable(&scene));
}

#[test]
fn no_server_meets_a_reused_address_or_a_master_with_surplus_slots() {
    let mut scene = settled();
    serve_all(&mut scene, &CLUSTER[..3]);
    ask_peers(
        &mut scene,
        Survey::Masters,
        &["peer0 master - 50 100-16383"],
    );
    assert_eq!(commands(&mut scene), [""; 0]);
    scene.observed.peers.shards[0].servers[0].view = None;
    assert_eq!(commands(&mut scene), [""; 0]);
}

#[test]
fn only_dead_identities_without_slots_are_forgotten() {
    let mut scene = settled();
    let nodes = [
        CLUSTER[0],
        CLUSTER[1],
        "own2 slave,fail own0",
        "former-master master,fail - 100-16383",
        "peer1 slave,fail former-master",
        "starting slave former-master",
        "dead slave,fail own0",
    ];
    serve_all(&mut scene, &nodes);
    scene.mute_data(2);
    assert_eq!(
        commands(&mut scene),
        [
            "ForgetNodes pipeline-tea-0 dead",
            "ForgetNodes pipeline-tea-1 dead"
        ]
    );
}

#[test]
fn an_open_step_reaches_the_dukes_at_once_and_keeps_every_pod() {
    let mut scene = settled();
    open_step(&mut scene);
    (spec(&mut scene).version, spec(&mut scene).may_update) = (2, true);
    scene.pod(2).facts.revision = "old".to_owned();
    assert_eq!(commands(&mut scene)[0], "AssignSlots duke-tea-0 2");
    assert!(scene.plan().requeue < Duration::from_millis(100));
    assert_eq!((scene.deleted().len(), is_evictable(&scene)), (0, false));
    dukes_report(&mut scene, "slots-version", "2");
    assert_eq!(scene.plan().status.shard.unwrap().duke_version, Some(2));
    scene.mute_duke(1);
    assert_eq!(scene.plan().status.shard.unwrap().duke_version, None);
}

#[test]
fn a_rolling_update_waits_for_its_turn_and_keeps_it_until_the_last_pod_is_back() {
    let mut scene = settled();
    let is_pending = |scene: &mut Scene| {
        scene.observed.status = scene.plan().status;
        scene.observed.status.shard.as_ref().unwrap().update_pending
    };
    scene.pod(2).facts.revision = "old".to_owned();
    assert!(is_pending(&mut scene) && scene.deleted().is_empty());
    spec(&mut scene).may_update = true;
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
    let facts = &mut scene.pod(2).facts;
    (facts.revision, facts.ready) = ("r1".to_owned(), false);
    assert!(is_pending(&mut scene));
    scene.pod(2).facts.ready = true;
    assert!(!is_pending(&mut scene));
}

#[test]
fn a_pod_that_is_down_is_replaced_out_of_turn() {
    let mut scene = settled();
    scene.crash(2);
    scene.pod(2).facts.revision = "old".to_owned();
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
}

#[test]
fn clusterdown_names_the_shards_without_a_master() {
    let mut scene = settled();
    let mut nodes = CLUSTER;
    nodes[3] = "peer0 master,fail? - 100-16383";
    serve_all(&mut scene, &nodes);
    assert_eq!(scene.plan().status.phase, Some(Phase::Ready));
    if let Answer::Given(report) = &mut scene.pod(0).answer {
        report.cluster.as_mut().unwrap().state = Some("fail".to_owned());
    }
    let (reason, message, phase) = scene.said(ConditionType::MasterAvailable);
    assert_eq!((reason.as_str(), phase), ("ClusterDown", Phase::Degraded));
    assert!(message.contains("none in shop-s1"), "{message}");
}
