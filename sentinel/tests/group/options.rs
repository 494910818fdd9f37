//! Additional master names, and automatic failover turned off.

use anyhow::ensure;

use crate::wire::text;
use crate::world::{World, wait_for};

fn configured(name: &str, line: &str) -> World {
    let mut world = World::seeded(name);
    for duke in &mut world.dukes {
        duke.restart_with(line);
    }
    world.settled(world.nodes[0].address());
    world
}

#[test]
fn clients_follow_a_failover_under_every_name() {
    let mut world = configured("alias", "duke alias shop");
    let old = world.nodes[0].address();
    let mut subscriber = world.dukes[0].anonymous().unwrap();
    subscriber.ask(&["SUBSCRIBE", "+switch-master"]).unwrap();
    world.node(old).process.kill();
    let new = world.next_master(old).ip().to_string();

    let mut client = world.dukes[0].anonymous().unwrap();
    let mut ask = |words: &[&str]| client.ask(words).unwrap().as_array().unwrap().to_vec();
    for (index, name) in ["mymaster", "shop"].into_iter().enumerate() {
        let event = subscriber.receive().unwrap();
        let expected = format!("{name} {} 6379 {new} 6379", old.ip());
        assert_eq!(text(&event.as_array().unwrap()[2]), expected);
        assert_eq!(
            text(&ask(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name])[0]),
            new
        );
        assert_eq!(text(&ask(&["SENTINEL", "MASTER", name])[1]), name);
        assert_eq!(ask(&["SENTINEL", "REPLICAS", name]).len(), 2);
        let masters = ask(&["SENTINEL", "MASTERS"]);
        assert_eq!(text(&masters[index].as_array().unwrap()[1]), name);
    }
    assert!(client.ask(&["SENTINEL", "MASTER", "other"]).is_err());
}

#[test]
fn without_automatic_failover_a_failed_master_is_replaced_on_request() {
    let mut world = configured("manual", "duke automatic-failover no");
    let old = world.nodes[0].address();
    world.node(old).process.kill();
    for duke in &world.dukes {
        wait_for("the outage to be reported", || {
            let reason = duke.status("reason")?;
            ensure!(reason.contains("automatic failover is off"), "{reason}");
            ensure!(duke.master()?.is_none());
            Ok(())
        });
        assert_eq!(duke.status("current-epoch").unwrap(), "1");
        assert_eq!(duke.status("awaits-request").unwrap(), "1");
    }
    let [from, to] = [old, world.nodes[1].address()].map(|it| it.ip().to_string());
    let words = ["DUKE", "DISKFULL", &from, "6379", &to, "6379"];
    let refusal = format!("{:?}", world.dukes[0].login().unwrap().raw(&words));
    assert!(refusal.contains("automatic failover is off"), "{refusal}");
    wait_for("the request to be carried out", || {
        let words = ["DUKE", "HANDOVER", &old.ip().to_string(), "6379"];
        let reply = world.dukes[0].login()?.raw(&words)?;
        ensure!(
            reply
                .as_error()
                .is_some_and(|it| it.starts_with(b"NOTMASTER")),
            "{reply:?}"
        );
        Ok(())
    });
    let new = world.next_master(old);
    world.node(old).restart();
    world.settled(new);
}
