//! Who is taken for having lost its group, and who never is.

use std::sync::Arc;

use tokio::time::timeout;

use super::*;
use crate::stage::{Cable, Electorate, HEARTBEAT_SECONDS, IN_SYNC, MASTER, Role, Server};

const OWN: &str = "10.0.0.1:6379";
const FOLLOWED: &str = "10.0.0.2:6379";
const OTHER: &str = "10.0.0.3:6379";
/// Within this time whatever lasts is found, and within that its end.
const FOUND: Duration = Duration::from_millis(8_300);
const CLEARED: Duration = Duration::from_millis(300);

struct Pod {
    server: Server,
    electorate: Electorate,
    monitor: Arc<Monitor>,
}

impl Pod {
    fn master() -> Self {
        let pod = Self::start(MASTER, OWN);
        pod.server.say_in_info("role:master".to_owned());
        pod
    }

    fn replica() -> Self {
        let pod = Self::start(IN_SYNC, FOLLOWED);
        pod.heard_its_master(0);
        pod
    }

    fn start(role: Role, named: &str) -> Self {
        let (server, electorate) = (Server::start(role), Electorate::start(3, 2));
        electorate.name(&[Some(named); 3]);
        let monitor = Arc::new(Monitor::new(server.address(), server.users.clone()));
        let link = KeptLink::new(server.address(), server.users.clone());
        let (upstream, running) = (
            Upstream::new(link, electorate.seen_by(OWN)),
            Arc::clone(&monitor),
        );
        tokio::spawn(async move {
            tokio::select! {
                never = running.run() => never,
                never = upstream.run(&running) => never,
            }
        });
        Self {
            server,
            electorate,
            monitor,
        }
    }

    fn heard_its_master(&self, seconds_ago: u64) {
        self.server.say_in_info(format!(
            "role:slave\r\nmaster_host:10.0.0.2\r\nmaster_port:6380\r\nmaster_last_io_seconds_ago:{seconds_ago}"
        ));
    }

    async fn readiness_after(&self, time: Duration) -> Result<&'static str, String> {
        sleep(time).await;
        self.monitor.knowledge().readiness(Instant::now())
    }

    async fn stays_ready(&self, time: Duration) {
        let found = self.monitor.wait_until(|known| known.astray.is_some());
        assert!(
            timeout(time, found).await.is_err(),
            "{:?}",
            self.monitor.knowledge()
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_master_that_was_replaced_is_not_ready_nor_are_its_replicas() {
    for (pod, right) in [(Pod::master(), OWN), (Pod::replica(), FOLLOWED)] {
        pod.stays_ready(FOUND).await;
        pod.electorate
            .name(&[Some(right), Some(OTHER), Some(OTHER)]);
        let reason = pod.readiness_after(FOUND).await.unwrap_err();
        assert!(reason.ends_with("the Dukes report 10.0.0.3"), "{reason}");
        pod.electorate.name(&[Some(right); 3]);
        pod.readiness_after(CLEARED).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn dukes_without_a_majority_make_nobody_unready() {
    for pod in [Pod::master(), Pod::replica()] {
        for named in [[None; 3], [Some(OTHER), None, None]] {
            pod.electorate.name(&named);
            pod.stays_ready(2 * FOUND).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn changes_of_master_that_take_seconds_do_not_add_up() {
    let pod = Pod::replica();
    for _ in 0..20 {
        pod.electorate.name(&[Some(OTHER); 3]);
        pod.stays_ready(Duration::from_millis(2_900)).await;
        pod.electorate.name(&[Some(FOLLOWED); 3]);
        pod.stays_ready(CLEARED).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_misses_its_masters_heartbeat_is_not_ready_whatever_dukes_say() {
    let pod = Pod::replica();
    pod.heard_its_master(HEARTBEAT_SECONDS + 7);
    pod.stays_ready(2 * FOUND).await;
    pod.electorate.name(&[None; 3]);
    pod.heard_its_master(HEARTBEAT_SECONDS + 8);
    let reason = pod.readiness_after(FOUND).await.unwrap_err();
    assert_eq!(reason, "the replica receives no data from its master");
    pod.heard_its_master(0);
    assert_eq!(pod.readiness_after(CLEARED).await, Ok("replica in sync"));
}

#[tokio::test(start_paused = true)]
async fn a_finding_outlasts_dukes_who_fall_silent_for_half_a_minute() {
    let pod = Pod::master();
    pod.electorate.name(&[Some(OTHER); 3]);
    pod.readiness_after(FOUND).await.unwrap_err();
    pod.electorate.name(&[None; 3]);
    pod.readiness_after(Duration::from_secs(29))
        .await
        .unwrap_err();
    pod.readiness_after(Duration::from_secs(2)).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_promoted_is_ready_before_the_dukes_name_it() {
    let pod = Pod::replica();
    pod.heard_its_master(30);
    pod.readiness_after(FOUND).await.unwrap_err();
    pod.server.become_role(MASTER);
    pod.server.say_in_info("role:master".to_owned());
    pod.server.cut();
    assert_eq!(
        pod.readiness_after(Duration::from_millis(5)).await,
        Ok("master")
    );
    pod.stays_ready(CONFIRMATION).await;
}

#[tokio::test(start_paused = true)]
async fn a_pod_is_not_ready_between_one_finding_and_the_next() {
    let pod = Pod::replica();
    pod.electorate.name(&[Some(OTHER); 3]);
    pod.readiness_after(FOUND).await.unwrap_err();
    let cleared = || timeout(FOUND, pod.monitor.wait_until(|it| it.astray.is_none()));
    pod.electorate.name(&[Some("10.0.0.4:6379"); 3]);
    assert!(cleared().await.is_err(), "after another failover");
    pod.heard_its_master(30);
    assert!(cleared().await.is_err(), "when its link falls silent");
    assert_eq!(pod.monitor.knowledge().astray, Some(Astray::Unheard));
}

#[tokio::test(start_paused = true)]
async fn a_server_that_stalls_between_one_finding_and_the_next_stays_unready() {
    let delay = Duration::from_millis(20);
    for step in 0..20 {
        let pod = Pod::replica();
        for duke in &pod.electorate.addresses {
            Cable::Whole(delay).lay(&duke.to_string());
        }
        pod.electorate.name(&[Some(OTHER); 3]);
        pod.readiness_after(2 * FOUND).await.unwrap_err();
        pod.electorate.name(&[Some("10.0.0.4:6379"); 3]);
        sleep(delay * step).await;
        pod.server.hold(true);
        let cleared = timeout(FOUND, pod.monitor.wait_until(|it| it.astray.is_none()));
        assert!(cleared.await.is_err(), "stalled after {step} delays");
    }
}
