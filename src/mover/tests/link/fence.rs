//! The fence, which shows that a promotion loses no write.

use std::thread;

use pipeline_mover_api::published;

use crate::fixture::{Group, Link, Server, until};

const FENCE: &str = "CONFIG SET min-replicas-to-write 999 min-replicas-max-lag 10";

#[test]
fn a_server_at_the_fence_has_every_acknowledged_write() {
    let group = Group::start(1);
    let master = &group.servers[0];
    let link = Link::start(group.as_source());
    let standby = link.standby("");
    standby.follows(master);
    let acknowledged = thread::scope(|scope| {
        let writer = scope.spawn(|| {
            (0..20_000)
                .map_while(|_| master.query::<u64>("INCR visits").ok())
                .max()
        });
        until("the writer runs", || {
            master
                .query::<u64>("GET visits")
                .is_ok_and(|visits| visits > 100)
        });
        master.run(FENCE);
        let fence = link.wait("it sees the fence", |status| status.fence);
        until("the standby is at the fence", || {
            standby.info("master_repl_offset").parse().ok() >= Some(fence.offset)
        });
        assert_eq!(standby.info("master_replid"), fence.history);
        standby.run("REPLICAOF NO ONE");
        writer.join().unwrap().unwrap()
    });
    assert_eq!(
        standby.query::<u64>("INCR visits").unwrap(),
        acknowledged + 1
    );
}

#[test]
fn the_position_is_stable_until_the_fence_is_lifted() {
    let master = Server::filled("");
    let link = Link::start(master.as_source());
    let standby = link.standby("");
    standby.follows(&master);
    let mut previous = 0;
    for lifted in [
        "min-replicas-to-write 1",
        "min-replicas-max-lag 0",
        "min-replicas-to-write 0",
    ] {
        master.run(FENCE);
        let fence = link.wait("it sees the fence", |status| status.fence);
        assert!(fence.offset > previous);
        master.run("PUBLISH channel message");
        link.wait("the offset moves", |status| {
            status.master.filter(|master| master.offset > fence.offset)
        });
        assert_eq!(link.wait("it sees the fence", |status| status.fence), fence);

        master.run(&format!("CONFIG SET {lifted}"));
        standby.follows(&master);
        assert_eq!(link.status().fence, None, "{lifted}");
        previous = fence.offset;
    }
}

#[test]
fn a_failover_voids_the_fence() {
    let mut group = Group::start(2);
    let link = Link::start(group.as_source());
    let standby = link.standby("");
    standby.follows(&group.servers[0]);
    group.servers[0].run(FENCE);
    link.wait("it sees the fence", |status| status.fence);

    group.fail_over();
    assert_eq!(link.status().fence, None);
    standby.follows(&group.servers[0]);
    assert_eq!(link.status().fence, None);
    group.servers[0].run(FENCE);
    let fence = link.wait("it sees the new fence", |status| status.fence);
    assert_eq!(fence.history, standby.info("master_replid"));
}

#[test]
fn a_pipeline_shows_its_fence_to_a_user_without_config_get() {
    let master = Server::filled("user dr on >secret +psync +replconf +info +acl|users");
    let publish =
        |name, value| master.run(&format!("ACL SETUSER {}", published::user(name, value)));
    publish("min-replicas-max-lag", "10");
    let mut link = Link::start(master.as_source());
    let files = [("username", "dr"), ("password", "secret")];
    let [username, password] = files.map(|(name, text)| link.process.file(name, text));
    link.configure(|config| {
        let access = &mut config.source.access;
        (access.username_file, access.password_files) = (Some(username), vec![password]);
    });
    let standby = link.standby("");
    standby.follows(&master);
    let denials = || {
        let errors = master.query::<String>("INFO errorstats").unwrap();
        let mut lines = errors.lines();
        lines
            .find(|it| it.starts_with("errorstat_NOPERM"))
            .map(str::to_owned)
    };
    let status = link.status();
    assert_eq!((status.fence, status.findings), (None, Vec::new()));

    // The configuration stays as it is, so only the published value can be the link's evidence.
    publish("min-replicas-to-write", "999");
    link.wait("it sees the fence", |status| status.fence);
    let before = denials();
    master.run(&format!(
        "ACL DELUSER {}",
        published::user("min-replicas-to-write", "999")
    ));
    until("the fence is gone", || link.status().fence.is_none());
    assert_eq!(denials(), before, "it does not repeat what was denied");
}
