//! The external port of real Dukes.

use std::net::SocketAddr;
use std::time::Duration;

use crate::wire::{Wire, text};
use crate::world::{World, wait_for};

const PORT: u16 = 26383;

fn connect(duke: SocketAddr) -> anyhow::Result<Wire> {
    let mut wire = Wire::connect((duke.ip(), PORT).into(), Duration::from_secs(30))?;
    wire.ask(&["PING"])?;
    Ok(wire)
}

fn host(node: SocketAddr) -> String {
    format!("{}.example", node.ip().to_string().replace('.', "-"))
}

#[test]
fn external_clients_follow_a_failover_after_a_duke_restart() {
    let mut world = World::seeded("external");
    let (old, duke) = (world.nodes[0].address(), world.dukes[0].address());
    world.dukes[0].restart_with(&format!("duke external-port {PORT}"));
    world.settled(old);
    let mut words = vec!["DUKE".to_owned(), "EXTERNAL".to_owned()];
    for node in &world.nodes {
        let node = node.address();
        words.extend([node.to_string(), format!("{},7000,0", host(node))]);
    }
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    world.dukes[0].ask(&words).unwrap();
    let refusal = world.dukes[1].ask(&words).unwrap_err().to_string();
    assert!(refusal.contains("no external port"), "{refusal}");
    world.dukes[0].restart();
    world.settled(old);

    let mut subscriber = connect(duke).unwrap();
    subscriber.ask(&["SUBSCRIBE", "+switch-master"]).unwrap();
    world.node(old).process.kill();
    let new = world.next_master(old);
    let event = subscriber.receive().unwrap();
    let expected = format!("mymaster {} 7000 {} 7000", host(old), host(new));
    assert_eq!(text(&event.as_array().unwrap()[2]), expected);

    let mut client = connect(duke).unwrap();
    let mut ask = |what| client.ask(&["SENTINEL", what, "mymaster"]).unwrap();
    let master = ask("GET-MASTER-ADDR-BY-NAME");
    assert_eq!(text(&master.as_array().unwrap()[0]), host(new));
    assert!(ask("SENTINELS").as_array().unwrap().is_empty());
}

#[test]
fn external_clients_take_at_most_half_of_maxclients() {
    let mut world = World::start("external-limit");
    let duke = &mut world.dukes[0];
    duke.restart_with(&format!("maxclients 4\nduke external-port {PORT}"));
    let mut clients = Vec::new();
    let mut add = || connect(duke.address()).map(|client| clients.push(client));
    wait_for("the external port", &mut add);
    add().unwrap();
    assert!(add().is_err());
    duke.anonymous().unwrap().ask(&["PING"]).unwrap();
    clients.pop();
    wait_for("a free slot", || connect(duke.address()).map(drop));
}
