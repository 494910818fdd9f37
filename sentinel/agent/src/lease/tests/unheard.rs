//! A master whose agent has never heard a majority of the Dukes.

use std::fs;

use super::*;

/// Its pod's file asks for both replicas.
fn unheard() -> Scene {
    let scene = Scene::begin(Electorate::start(3, 2));
    fs::write(followers(&scene.server), "2\n").unwrap();
    scene
}

/// Whether writes are taken again, and for good.
async fn goes_on(scene: &Scene) -> bool {
    sleep(HOLD_MAX + BOUND).await;
    let holds = scene.server.holds();
    sleep(LONG).await;
    scene.server.holds() == holds
}

#[tokio::test(start_paused = true)]
async fn it_is_held_in_time_from_its_first_moment() {
    for age in [0, 100, 330, 1_000, 90_000].map(Duration::from_millis) {
        let scene = unheard();
        sleep(age).await;
        assert_eq!(scene.server.holds(), 0, "both replicas follow");
        scene.replicas[1].stop();
        assert!(scene.is_held(BOUND).await, "cut off after {age:?}");
        scene.agent.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn the_word_of_the_dukes_goes_before_the_file() {
    for durability in ["async", "bounded"] {
        let scene = unheard();
        fs::write(followers(&scene.server), "4\n").unwrap();
        assert!(scene.is_held(BOUND).await, "two replicas are too few");
        scene.dukes.give_durability(durability);
        scene.dukes.name(&[Some(scene.own.as_str()); 3]);
        assert!(goes_on(&scene).await, "{durability}");
        scene.dukes.name(&[None; 3]);
        assert!(goes_on(&scene).await, "{durability}, without Dukes");
        scene.agent.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn dukes_that_name_another_master_tell_the_class_all_the_same() {
    for (durability, is_held) in [("async", false), ("bounded", true)] {
        let scene = unheard();
        let other = scene.replicas[0].address().to_string();
        scene.dukes.give_durability(durability);
        scene.dukes.name(&[Some(other.as_str()); 3]);
        assert_eq!(goes_on(&scene).await, !is_held, "{durability}");
        scene.agent.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn a_file_that_comes_and_goes_is_followed_and_one_that_is_spoilt_is_not() {
    let scene = Scene::begin(Electorate::start(3, 2));
    let file = followers(&scene.server);
    scene.replicas[1].stop();
    assert!(goes_on(&scene).await);
    fs::write(&file, "2\n").unwrap();
    assert!(scene.is_held(PATIENCE + BOUND).await);
    fs::write(&file, "two\n").unwrap();
    assert!(scene.is_held(Duration::ZERO).await);
    fs::remove_file(&file).unwrap();
    assert!(goes_on(&scene).await);
}

/// As after a failover while no names are found: the former master follows nobody.
#[tokio::test(start_paused = true)]
async fn dukes_to_whom_no_service_leads_are_found_among_the_clients_unless_these_are_many() {
    for (others, is_found) in [(0, true), (100, false)] {
        let scene = unheard();
        scene.agent.abort();
        scene.replicas[1].stop();
        scene.dukes.give_durability("bounded");
        scene.dukes.name(&[Some(scene.own.as_str()); 3]);
        let others = "id=1 addr=10.0.0.9:5 user=default\n".repeat(others);
        scene
            .server
            .list_clients(others + "id=2 addr=127.0.0.1:5 user=duke\n");
        let mut dukes = scene.dukes.seen_by(&scene.own);
        dukes.service = dukes.service.replace("127.0.0.1", "duke-demo");
        let agent = start_with(&scene.server, dukes);
        sleep(LONG).await;
        assert_eq!(scene.server.holds() == 0, is_found);
        agent.abort();
    }
}
