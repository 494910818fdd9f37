//! What real servers say of their data, and whom the operator makes master: the facts that a seeding
//! relies on.

use pipeline_operator::redis_client::node::{Expected, NodeReport, Role};

use crate::server::Server;

fn expected(report: &NodeReport) -> Expected {
    Expected {
        run_id: report.run_id.clone(),
        history: report.history.id.clone(),
        offset: report.offset,
        may_be_linked: false,
    }
}

/// A master and a replica in sync.
async fn pair(name: &str, persistence: &[&str]) -> (Server, Server) {
    let master = Server::start(name, persistence).await;
    let replica = Server::start(name, persistence).await;
    master.order(&["REPLICAOF", "NO", "ONE"]).await;
    replica.follow(&master).await;
    (master, replica)
}

#[tokio::test]
async fn a_server_that_was_just_started_has_no_place_in_any_history() {
    let server = Server::start("fresh", &["--save", ""]).await;
    let report = server.look().await.unwrap();
    assert!(report.is_blank() && !report.was_in_touch);
    assert_eq!((report.keys, report.history.before.as_str()), (0, ""));
    assert_eq!(report.offset, 1);
}

#[tokio::test]
async fn a_snapshot_read_back_names_the_history_and_how_far_it_went() {
    let (mut master, mut replica) = pair("snapshot", &["--save", "900 1"]).await;
    master.write(3).await;
    // Before the snapshot: a heartbeat for the replica may move the offset at any time.
    let saved = master.look().await.unwrap();
    master.save().await;
    master.write(500).await;
    let newest = replica.catch_up(&master).await;
    replica.save().await;
    // The master's snapshot is older than its replica's.
    for server in [&mut master, &mut replica] {
        server.process.kill();
        server.start_again().await;
    }
    let (old, new) = (master.look().await.unwrap(), replica.look().await.unwrap());
    assert!(old.is_blank() && new.is_blank());
    assert_eq!(
        (&old.history.id, &new.history.id),
        (&saved.history.id, &saved.history.id)
    );
    assert_eq!((old.keys, new.keys), (3, 500));
    assert!(
        old.offset >= saved.offset && old.offset < newest.offset,
        "{old:?}"
    );
    assert!(new.offset >= newest.offset, "{new:?}");
}

#[tokio::test]
async fn a_first_copy_has_a_place_and_what_its_master_saved_before_has_none() {
    let mut master = Server::start("uncounted", &["--save", ""]).await;
    let mut replica = Server::start("uncounted", &["--save", ""]).await;
    master.order(&["REPLICAOF", "NO", "ONE"]).await;
    master.write(3).await;
    master.save().await;
    master.write(5).await;
    replica.follow(&master).await;
    replica.catch_up(&master).await;
    for server in [&mut master, &mut replica] {
        server.process.kill();
        server.start_again().await;
    }
    let (old, new) = (master.look().await.unwrap(), replica.look().await.unwrap());
    assert_eq!((old.keys, old.has_place()), (3, false), "{old:?}");
    assert_eq!((new.keys, new.has_place()), (5, true), "{new:?}");
}

#[tokio::test]
async fn an_append_only_file_read_back_begins_a_history_of_its_own() {
    let persistence = ["--appendonly", "yes", "--appendfsync", "always"];
    let (mut master, replica) = pair("appended", &persistence).await;
    master.write(5).await;
    let before = replica.catch_up(&master).await;
    master.process.kill();
    master.start_again().await;
    let after = master.look().await.unwrap();
    assert_eq!(after.keys, 5);
    assert_ne!(after.history.id, before.history.id);
    assert!(after.offset == 1 && after.is_blank(), "{after:?}");
}

#[tokio::test]
async fn a_promoted_replica_goes_on_from_the_history_of_its_lost_master() {
    let (mut master, replica) = pair("promoted", &["--save", ""]).await;
    master.write(5).await;
    replica.catch_up(&master).await;
    // Beside a master that it is in touch with nobody promotes it.
    let linked = replica.look().await.unwrap();
    let refused = replica.promote(&expected(&linked)).await.unwrap_err();
    assert_eq!(refused.reason(), "Changed");
    assert!(
        refused.to_string().contains("replicating from"),
        "{refused}"
    );

    let was = master.look().await.unwrap();
    master.process.kill();
    let is_down = |report: &NodeReport| matches!(report.role, Role::Replica { link_up: false, .. });
    let orphan = replica.until("its link is down", is_down).await;
    assert!(orphan.was_in_touch && !orphan.is_blank());
    replica.promote(&expected(&orphan)).await.unwrap();
    // Twice is as good as once.
    replica.promote(&expected(&orphan)).await.unwrap();
    let now = replica.look().await.unwrap();
    assert_eq!((&now.role, now.keys), (&Role::Master, 5));
    assert_eq!(now.history.left, orphan.offset);
    assert!(now.history.succeeds(&was.history));
}

#[tokio::test]
async fn a_server_that_is_not_what_was_chosen_is_left_alone() {
    let mut server = Server::start("another", &["--save", ""]).await;
    let chosen = expected(&server.look().await.unwrap());
    let more = Expected {
        offset: chosen.offset.saturating_add(1),
        ..chosen.clone()
    };
    assert_eq!(server.promote(&more).await.unwrap_err().reason(), "Changed");
    server.process.kill();
    server.start_again().await;
    let refused = server.promote(&chosen).await.unwrap_err();
    assert!(refused.to_string().contains("restarted"), "{refused}");
    assert!(server.look().await.unwrap().is_blank());
}
