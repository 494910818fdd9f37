//! Who is held, and who is not, while Dukes and replicas come and go.

use tokio::task::AbortHandle;

use super::*;
use crate::settings::Server as Address;
use crate::stage::{DEMOTED, Electorate, IN_SYNC, MASTER, Server as Stage};

mod partitions;
mod unheard;

const LONG: Duration = Duration::from_mins(1);

/// A master with two replicas, and three Dukes who name it.
struct Scene {
    server: Stage,
    replicas: [Stage; 2],
    dukes: Electorate,
    own: String,
    agent: AbortHandle,
}

impl Scene {
    async fn new(durability: &'static str) -> Self {
        Self::with(Electorate::start(3, 2), durability).await
    }

    async fn with(dukes: Electorate, durability: &'static str) -> Self {
        let scene = Self::begin(dukes);
        scene.dukes.give_durability(durability);
        scene.dukes.name(&[Some(scene.own.as_str()); 3]);
        sleep(LONG).await;
        assert_eq!(scene.server.holds(), 0, "all is well");
        scene
    }

    /// At the moment at which the agent starts, with Dukes who name nobody.
    fn begin(dukes: Electorate) -> Self {
        let server = Stage::start(MASTER);
        let replicas = [(); 2].map(|()| Stage::start(IN_SYNC));
        let line = |(number, replica): (usize, &Stage)| {
            let Address::Tcp(at) = replica.address() else {
                unreachable!("it has an address")
            };
            let (ip, port) = (at.ip(), at.port());
            format!("slave{number}:ip={ip},port={port},state=online,offset=7,lag=0\r\n")
        };
        let lines: String = replicas.iter().enumerate().map(line).collect();
        server.say_in_info(format!("role:master\r\n{lines}"));
        let own = server.address().to_string();
        let agent = start(&server, &dukes);
        Self {
            server,
            replicas,
            dukes,
            own,
            agent,
        }
    }

    /// Whether writes are held all the time from `after` on.
    async fn is_held(&self, after: Duration) -> bool {
        sleep(after).await;
        let mut held = true;
        for _ in 0..2000 {
            held &= self.server.held_until() > Some(Instant::now());
            sleep(Duration::from_millis(10)).await;
        }
        held
    }
}

/// The file of `--followers`, which is not there at first.
fn followers(server: &Stage) -> PathBuf {
    server.users.join("followers")
}

/// Starts an agent's lease, as its process does.
fn start(server: &Stage, dukes: &Electorate) -> AbortHandle {
    start_with(server, dukes.seen_by(&server.address().to_string()))
}

fn start_with(server: &Stage, mut dukes: Dukes) -> AbortHandle {
    let monitor = Arc::new(Monitor::new(server.address(), server.users.clone()));
    let link = || KeptLink::new(server.address(), server.users.clone());
    dukes.server = Some(Arc::new(link()));
    let lease = Lease {
        dukes,
        followers: Some(followers(server)),
        link: link(),
        tls_port: None,
        metrics: Arc::default(),
    };
    let agent = async move {
        tokio::select! {
            never = monitor.run() => never,
            never = lease.run(&monitor) => never,
        }
    };
    tokio::spawn(agent).abort_handle()
}

/// From the cut until writes wait, at most.
const BOUND: Duration = Duration::from_millis(700);
/// How long an agent may take to notice a new role, if its connection is not cut with it.
const NOTICE: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn an_outage_of_the_dukes_alone_stops_nobodys_writes() {
    let scene = Scene::new("bounded").await;
    scene.dukes.name(&[Some(&scene.own), None, None]);
    sleep(LONG).await;
    assert_eq!(scene.server.holds(), 0);
}

/// As a tool does that copies the data elsewhere. It tells no port, or one at which nobody listens.
#[tokio::test(start_paused = true)]
async fn a_follower_that_is_no_data_node_need_not_be_in_reach() {
    for (nodes, stranger) in [
        ("127.0.0.1:1 127.0.0.1:2 127.0.0.1:3", "ip=127.0.0.1,port=0"),
        (
            "10.0.0.1:6379 127.0.0.1:2 127.0.0.1:3",
            "ip=10.9.9.9,port=6379",
        ),
    ] {
        let scene = Scene::begin(Electorate::start(3, 2));
        scene.agent.abort();
        let own = nodes.split(' ').next().unwrap();
        scene.dukes.give_nodes(nodes);
        scene.dukes.give_durability("bounded");
        scene.dukes.name(&[Some(own); 3]);
        let line = format!("slave2:{stranger},state=online,offset=7,lag=0\r\n");
        scene.server.say_in_info(scene.server.info() + &line);
        let agent = start_with(&scene.server, scene.dukes.seen_by(own));
        sleep(LONG).await;
        scene.dukes.name(&[None; 3]);
        sleep(LONG).await;
        assert_eq!(scene.server.holds(), 0, "{stranger}");
        scene.replicas[1].stop();
        assert!(scene.is_held(BOUND).await, "it stands in for nobody");
        agent.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_away_for_a_moment_in_an_outage_of_the_dukes_stops_nobody() {
    let scene = Scene::new("bounded").await;
    scene.dukes.name(&[None; 3]);
    let all = scene.server.info();
    let (fewer, _) = all.rsplit_once("slave1").unwrap();
    for _ in 0..50 {
        scene.server.say_in_info(fewer.to_owned());
        sleep(PATIENCE / 2).await;
        scene.server.say_in_info(all.clone());
        sleep(PATIENCE * 3).await;
    }
    assert_eq!(scene.server.holds(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_master_that_lost_dukes_and_a_replica_is_held_until_it_is_named_again() {
    let scene = Scene::new("bounded").await;
    scene.dukes.name(&[Some(&scene.own), None, None]);
    // The server takes it for a follower yet.
    scene.replicas[1].stop();
    sleep(BOUND).await;
    assert!(scene.server.holds() > 0);
    assert!(scene.is_held(Duration::ZERO).await);
    // A server that is busy for a moment, or says so, is no other one.
    scene.server.hold(true);
    sleep(PATIENCE * 3).await;
    scene.server.hold(false);
    assert!(scene.is_held(PATIENCE).await);
    scene.server.set_password("other");
    sleep(PATIENCE * 3).await;
    scene.server.set_password("secret");
    assert!(scene.is_held(PATIENCE).await);
    scene
        .dukes
        .name(&[Some(&scene.own), None, Some(&scene.own)]);
    sleep(BOUND).await;
    let holds = scene.server.holds();
    sleep(LONG).await;
    assert_eq!(scene.server.holds(), holds);
}

/// It was promoted behind the cut. The end of its connection is sent again only seconds after the network is back.
#[tokio::test(start_paused = true)]
async fn a_replica_that_is_in_reach_again_ends_no_hold_before_it_is_heard() {
    let scene = Scene::new("bounded").await;
    let all = scene.server.info();
    scene.dukes.name(&[Some(&scene.own), None, None]);
    scene.server.say_in_info(String::new());
    let cut = Instant::now();
    sleep(BOUND).await;
    while cut.elapsed() < LONG {
        let lag = format!("lag={}", cut.elapsed().as_secs());
        scene.server.say_in_info(all.replacen("lag=0", &lag, 1));
        assert!(scene.server.held_until() > Some(Instant::now()), "{lag}");
        sleep(TICK).await;
    }
    scene.server.say_in_info(all);
    sleep(HOLD_MAX + BOUND).await;
    assert!(scene.server.held_until() < Some(Instant::now()));
}

/// As behind a proxy, which takes every connection.
#[tokio::test(start_paused = true)]
async fn a_replica_that_stays_in_reach_counts_until_it_has_been_silent_for_three_seconds() {
    let scene = Scene::new("bounded").await;
    let all = scene.server.info();
    scene.dukes.name(&[None; 3]);
    scene.server.say_in_info(all.replacen("lag=0", "lag=2", 1));
    sleep(LONG).await;
    assert_eq!(scene.server.holds(), 0);
    scene.server.say_in_info(all.replacen("lag=0", "lag=3", 1));
    assert!(scene.is_held(BOUND).await);
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_has_left_the_group_stands_in_for_nobody() {
    let scene = Scene::new("bounded").await;
    scene
        .dukes
        .give_nodes("127.0.0.1:6379 127.0.0.1:6380 10.0.0.9:6379");
    sleep(LONG).await;
    scene.dukes.name(&[None; 3]);
    assert!(scene.is_held(BOUND).await);
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_the_server_has_ended_is_made_again_before_it_is_needed() {
    let scene = Scene::new("bounded").await;
    let before = scene.server.connected();
    scene.server.cut();
    sleep(KEEP_ALIVE + NOTICE).await;
    assert_eq!(
        scene.server.connected(),
        before + 2,
        "the monitor's, and this one"
    );
}

#[tokio::test(start_paused = true)]
async fn a_master_in_whose_place_another_is_named_is_held() {
    let scene = Scene::new("bounded").await;
    let other = scene.replicas[0].address().to_string();
    scene.dukes.name(&[None, Some(&other), Some(&other)]);
    assert!(scene.is_held(BOUND).await);
}

#[tokio::test(start_paused = true)]
async fn a_master_that_was_made_while_no_names_are_found_is_held() {
    let scene = Scene::new("bounded").await;
    scene.agent.abort();
    scene.server.become_role(IN_SYNC);
    start(&scene.server, &scene.dukes);
    sleep(LONG).await;
    scene.dukes.close_service();
    scene.server.become_role(MASTER);
    sleep(LONG).await;
    assert_eq!(scene.server.holds(), 0);
    scene.dukes.name(&[Some(&scene.own), None, None]);
    scene.replicas[1].stop();
    assert!(scene.is_held(NOTICE + BOUND).await);
}

/// As when the first master dies within a minute of the group's beginning.
#[tokio::test(start_paused = true)]
async fn a_master_that_was_made_in_a_new_group_is_held() {
    let scene = Scene::new("bounded").await;
    scene.agent.abort();
    scene.server.become_role(IN_SYNC);
    scene.dukes.name(&[None; 3]);
    start(&scene.server, &scene.dukes);
    sleep(PATIENCE * 4).await;
    let other = scene.replicas[0].address().to_string();
    scene.dukes.name(&[Some(other.as_str()); 3]);
    sleep(PATIENCE * 8).await;
    scene.dukes.name(&[Some(&scene.own), None, None]);
    scene.replicas[1].stop();
    scene.server.become_role(MASTER);
    assert!(scene.is_held(NOTICE + BOUND).await);
}

#[tokio::test(start_paused = true)]
async fn where_nothing_is_bounded_nobody_is_held() {
    let scene = Scene::new("async").await;
    scene.dukes.name(&[None; 3]);
    scene.replicas[1].stop();
    sleep(LONG).await;
    assert_eq!(scene.server.holds(), 0);
}

#[tokio::test(start_paused = true)]
async fn one_attempt_that_fails_holds_nobody() {
    let scene = Scene::new("bounded").await;
    scene.replicas[1].stop();
    for _ in 0..20 {
        scene.dukes.name(&[None; 3]);
        sleep(PATIENCE / 2).await;
        scene.dukes.name(&[Some(scene.own.as_str()); 3]);
        sleep(RENEWAL + PATIENCE).await;
    }
    assert_eq!(scene.server.holds(), 0);
}

#[tokio::test(start_paused = true)]
async fn writes_wait_in_time_whenever_the_cut_comes() {
    for offset in (0..RENEWAL.as_millis()).step_by(10) {
        let scene = Scene::new("bounded").await;
        sleep(Duration::from_millis(offset.try_into().unwrap())).await;
        scene.dukes.name(&[Some(&scene.own), None, None]);
        scene.replicas[1].stop();
        assert!(scene.is_held(BOUND).await, "{offset} ms after a renewal");
        scene.agent.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn a_short_lapse_holds_writes_for_a_short_time() {
    let scene = Scene::new("bounded").await;
    scene.replicas[1].stop();
    scene.dukes.name(&[None; 3]);
    sleep(BOUND).await;
    assert!(scene.server.holds() > 0);
    scene.dukes.name(&[Some(scene.own.as_str()); 3]);
    let named = Instant::now();
    sleep(LONG).await;
    assert!(scene.server.held_until() < Some(named + BOUND));
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_was_not_run_asks_before_it_holds() {
    let scene = Scene::new("bounded").await;
    scene.replicas[1].stop();
    scene.dukes.name(&[None; 3]);
    // The lease is overdue by now, and not over.
    sleep(OVERDUE + TICK).await;
    scene.dukes.name(&[Some(scene.own.as_str()); 3]);
    tokio::time::advance(LONG).await;
    sleep(LONG).await;
    assert_eq!(scene.server.holds(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_server_that_is_busy_in_an_outage_of_the_dukes_is_not_held_for_that() {
    let scene = Scene::new("bounded").await;
    scene.dukes.name(&[None; 3]);
    for busy in (50..2_000).step_by(70).map(Duration::from_millis) {
        scene.server.hold(true);
        sleep(busy).await;
        scene.server.hold(false);
        sleep(BOUND).await;
    }
    assert_eq!(scene.server.holds(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_new_master_that_is_named_late_is_not_held() {
    let scene = Scene::new("bounded").await;
    scene.agent.abort();
    scene.replicas[1].stop();
    scene.dukes.name(&[None; 3]);
    start(&scene.server, &scene.dukes);
    sleep(OVERDUE + TICK * (TICKS - 2) + TICK / 2).await;
    scene.dukes.name(&[Some(scene.own.as_str()); 3]);
    sleep(LONG).await;
    assert_eq!(scene.server.holds(), 0);
}

/// The leader of a move is cut off with it, and undoes the move. That ends no connection of the server's.
#[tokio::test(start_paused = true)]
async fn a_master_that_gets_its_role_back_behind_a_cut_is_held_in_time() {
    for offset in (0..1_000).step_by(130).map(Duration::from_millis) {
        let scene = Scene::new("bounded").await;
        scene.dukes.name(&[Some(&scene.own), None, None]);
        scene.server.become_role(DEMOTED);
        sleep(NOTICE * 4 + offset).await;
        scene.replicas[1].stop();
        scene.server.become_role(MASTER);
        assert!(scene.is_held(BOUND).await, "{offset:?}");
        scene.agent.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn the_lease_of_a_deposed_master_leaves_the_dukes_alone_while_its_clients_move() {
    let scene = Scene::new("bounded").await;
    sleep(RENEWAL / 2).await;
    let before = scene.dukes.asked();
    scene.server.become_role(DEMOTED);
    scene.server.cut();
    sleep(PATIENCE / 2).await;
    assert_eq!(scene.dukes.asked(), before);
    sleep(PATIENCE).await;
    assert_eq!(scene.dukes.asked(), before + 3);
}

#[tokio::test(start_paused = true)]
async fn a_single_duke_renews_the_lease_while_no_names_are_found() {
    let scene = Scene::with(Electorate::start(1, 2), "bounded").await;
    scene.dukes.close_service();
    scene.replicas[1].stop();
    sleep(LONG).await;
    assert_eq!(scene.server.holds(), 0);
}

/// As after a short loss of all packets: those of a question are sent again only after a while.
#[tokio::test(start_paused = true)]
async fn questions_that_hang_hold_nobody_while_new_connections_are_answered() {
    let scene = Scene::new("bounded").await;
    scene.replicas[1].stop();
    scene.dukes.stall_connections();
    sleep(LONG).await;
    assert_eq!(scene.server.holds(), 0);
}

#[tokio::test]
async fn a_replica_whose_announced_port_is_closed_is_reached_on_the_tls_port() {
    let (open, _connections) = crate::stage::listen();
    let announced = SocketAddr::new(open.ip(), 1);
    assert!(call_any_port(announced, Some(open.port())).await.is_ok());
    assert!(call_any_port(announced, None).await.is_err());
}
