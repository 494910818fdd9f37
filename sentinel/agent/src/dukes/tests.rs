//! What is a majority of the Dukes, and what is none, while they come and go.

use super::*;
use crate::stage::{Electorate, listen};

const NEW: &str = "10.0.0.2:6379";
const OLD: &str = "10.0.0.1:6379";

async fn named_by(dukes: &Dukes) -> Option<String> {
    Some(dukes.consult().await?.master.to_string())
}

#[tokio::test(start_paused = true)]
async fn a_majority_decides() {
    for (named, found) in [
        (&[Some(NEW)][..], Some(NEW)),
        (&[Some(NEW), Some(NEW), Some(NEW)], Some(NEW)),
        (&[Some(NEW), Some(OLD), Some(NEW)], Some(NEW)),
        (&[Some(OLD), Some(NEW), Some(NEW)], Some(NEW)),
        (&[Some(NEW), None, Some(NEW)], Some(NEW)),
        (&[None, Some(NEW), Some(NEW)], Some(NEW)),
        (&[Some(NEW), Some(OLD), None], None),
        (&[Some(NEW), None, None], None),
        (&[Some(NEW), Some(OLD)], None),
    ] {
        let electorate = Electorate::start(named.len(), 2);
        electorate.name(named);
        let dukes = electorate.seen_by(OLD);
        assert_eq!(named_by(&dukes).await.as_deref(), found, "{named:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn who_was_known_is_asked_when_the_service_leads_nowhere() {
    let electorate = Electorate::start(3, 2);
    electorate.name(&[Some(NEW); 3]);
    let dukes = electorate.seen_by(OLD);
    // One takes connections and says nothing; one refuses them.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let services = [&silent, &closed].map(|service| service.local_addr().unwrap().to_string());
    drop(closed);
    for service in services {
        let elsewhere = Dukes {
            service,
            ..dukes.clone()
        };
        dukes.known().clear();
        assert_eq!(named_by(&elsewhere).await, None, "nobody is known yet");
        assert_eq!(named_by(&dukes).await.as_deref(), Some(NEW));
        assert_eq!(named_by(&elsewhere).await.as_deref(), Some(NEW));
    }
}

#[tokio::test(start_paused = true)]
async fn dukes_that_are_known_need_no_service() {
    let electorate = Electorate::start(3, 2);
    electorate.name(&[Some(NEW); 3]);
    electorate.give_durability("bounded");
    let dukes = electorate.seen_by(OLD);
    dukes.consult().await.unwrap();
    assert_eq!(dukes.known().len(), 3);
    // One of them is gone.
    let first = dukes.service.parse().unwrap();
    electorate.close_service();
    assert!(dukes.known().remove(&first));
    dukes.known().insert("10.0.0.9:26379".parse().unwrap());
    let agreed = dukes.consult_known().await.unwrap();
    assert_eq!(agreed.master.to_string(), NEW);
    assert_eq!(agreed.replicas.unwrap().count, 2);
    assert!(dukes.known().contains(&first));
}

#[tokio::test(start_paused = true)]
async fn a_dead_duke_is_not_waited_for_when_the_others_come_to_agree() {
    let electorate = Electorate::start(3, 2);
    electorate.name(&[Some(NEW), Some(OLD), None]);
    let dukes = electorate.seen_by(OLD);
    let (dead, _calls) = listen();
    let living = electorate.addresses.iter().take(2);
    dukes.known().extend(living.chain([&dead]));
    let begun = Instant::now();
    let news = async {
        sleep(Duration::from_millis(2)).await;
        electorate.name(&[Some(NEW), Some(NEW), None]);
    };
    let (consent, ()) = tokio::join!(dukes.consult_known(), news);
    assert_eq!(consent.unwrap().master.to_string(), NEW);
    assert_eq!(begun.elapsed(), SECOND_THOUGHT);
}

#[tokio::test(start_paused = true)]
async fn a_duke_that_is_asked_again_counts_once() {
    let electorate = Electorate::start(3, 2);
    electorate.name(&[Some(NEW), Some(OLD), None]);
    let dukes = electorate.seen_by(OLD);
    let (dead, _calls) = listen();
    let living = electorate.addresses.iter().take(2);
    dukes.known().extend(living.chain([&dead]));
    assert_eq!(dukes.consult_known().await, None);
}

#[tokio::test(start_paused = true)]
async fn whoever_does_not_know_the_password_is_not_believed() {
    let electorate = Electorate::start(1, 2);
    electorate.name(&[Some(NEW)]);
    let dukes = electorate.seen_by(OLD);
    assert_eq!(named_by(&dukes).await.as_deref(), Some(NEW));
    std::fs::write(dukes.users.join("agent"), "other\n").unwrap();
    assert_eq!(named_by(&dukes).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_duke_that_answers_at_several_addresses_counts_once() {
    let electorate = Electorate::start(3, 2);
    electorate.name(&[Some(OLD); 3]);
    electorate.become_one();
    assert_eq!(named_by(&electorate.seen_by(OLD)).await, None);
}

/// The only Duke that was known has got two others.
#[tokio::test(start_paused = true)]
async fn one_duke_is_no_majority_of_a_group_that_has_grown() {
    let electorate = Electorate::start(3, 2);
    electorate.name(&[Some(OLD), Some(NEW), Some(NEW)]);
    let dukes = electorate.seen_by(OLD);
    dukes.known().insert(dukes.service.parse().unwrap());
    let consent = dukes.consult_known().await.unwrap();
    assert_eq!(consent.master.to_string(), NEW);
}

#[tokio::test(start_paused = true)]
async fn those_who_have_left_a_single_duke_are_forgotten() {
    let electorate = Electorate::start(1, 2);
    electorate.name(&[Some(NEW)]);
    let dukes = electorate.seen_by(OLD);
    dukes.known().insert("10.0.0.9:26379".parse().unwrap());
    assert!(dukes.consult_known().await.is_some());
    assert_eq!(dukes.addresses(), [electorate.address]);
}
