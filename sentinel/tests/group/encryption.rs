//! A group that serves clients begins to speak TLS: first beside plain connections, then among its own, then alone.

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::authority::{Authority, Identity};
use crate::metrics::get;
use crate::stall::{outlasts_a_slow_script, outlasts_maxclients};
use crate::wire::text;
use crate::world::{Duke, METRICS_PORT, Node, OPERATOR_PASSWORD, World, wait_for};

/// Where data servers speak TLS.
const PORT: &str = "6380";

/// Asks by TLS with stock's own client; a refusal is an error.
fn ask(authority: &Authority, ip: Ipv4Addr, port: &str, words: &[&str]) -> Result<String> {
    let asked = Command::new(crate::program::find("redis-cli"))
        .args(["--tls", "--cacert"])
        .arg(authority.certificate())
        .args(["-e", "-h", &ip.to_string(), "-p", port])
        .args(words)
        .output()?;
    let said = String::from_utf8_lossy(&asked.stdout).trim().to_owned();
    let refused = String::from_utf8_lossy(&asked.stderr).into_owned();
    ensure!(asked.status.success(), "{said} {refused}");
    Ok(said)
}

/// The port of the master that a Duke names by TLS.
fn named(authority: &Authority, duke: &Duke) -> Result<String> {
    let words = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"];
    let said = ask(authority, duke.ip, "26379", &words)?;
    said.lines()
        .last()
        .map(str::to_owned)
        .context("no master is named")
}

/// Has a data server speak TLS beside its plain port, as the operator does while it runs.
fn offer(node: &Node, authority: &Authority, identity: &Identity) {
    let path = |path: &Path| path.display().to_string();
    let (certificate, key) = (path(&identity.certificate), path(&identity.key));
    let trusted = path(&authority.certificate());
    let words = [
        ["tls-cert-file", certificate.as_str()],
        ["tls-key-file", key.as_str()],
        ["tls-ca-cert-file", trusted.as_str()],
        ["tls-auth-clients", "no"],
        ["tls-port", PORT],
    ];
    let words: Vec<&str> = ["CONFIG", "SET"]
        .into_iter()
        .chain(words.concat())
        .collect();
    node.login().unwrap().ask(&words).unwrap();
}

fn set(node: &Node, setting: [&str; 2]) {
    let [name, value] = setting;
    let words = ["CONFIG", "SET", name, value];
    node.login().unwrap().ask(&words).unwrap();
}

fn rely_on_it(world: &World, how_far: &str) {
    for duke in &world.dukes {
        let words = ["SENTINEL", "SET", "mymaster", "encryption", how_far];
        duke.ask(&words).unwrap();
    }
}

/// Whether every replica follows `master` by TLS, in the words of the servers.
fn follow_by_tls(world: &World, authority: &Authority, master: &str) -> Result<()> {
    for node in world
        .nodes
        .iter()
        .filter(|node| node.ip.to_string() != master)
    {
        let login = [
            "--no-auth-warning",
            "--user",
            "operator",
            "--pass",
            OPERATOR_PASSWORD,
        ];
        let words: Vec<&str> = login.into_iter().chain(["ROLE"]).collect();
        let role = ask(authority, node.ip, PORT, &words)?;
        let expected = format!("slave\n{master}\n{PORT}\nconnected");
        ensure!(role.starts_with(&expected), "{}: {role}", node.ip);
    }
    Ok(())
}

#[test]
fn a_group_that_serves_begins_to_encrypt_without_a_cut_connection_and_fails_over_by_tls() {
    let mut world = World::seeded("encryption");
    let master = world.nodes[0].address();
    let authority = Authority::new(&world.nodes[0].conf().with_file_name("authority"));
    let identity = authority.identity("everybody");
    let mut standing = world.nodes[0].login().unwrap();

    // Beside plain connections.
    for node in &world.nodes {
        offer(node, &authority, &identity);
    }
    for at in 0..world.dukes.len() {
        world.dukes[at].speak_tls(&authority, &identity, PORT);
        world.settled(master);
    }
    for duke in &world.dukes {
        assert_eq!(named(&authority, duke).unwrap(), PORT);
        assert_eq!(duke.master().unwrap(), Some(master), "by the plain port");
    }

    // Among its own.
    for node in &world.nodes {
        set(node, ["tls-replication", "yes"]);
    }
    rely_on_it(&world, "links");
    let ip = master.ip().to_string();
    wait_for("the replicas to follow by TLS", || {
        follow_by_tls(&world, &authority, &ip)
    });

    // A server that stands still shakes no hands.
    outlasts_a_slow_script(&world, "2", "#host-answers");

    let epoch = world.dukes[0].status("config-epoch").unwrap();
    assert_eq!(epoch, "1", "nobody was replaced");

    // Alone.
    let mut before = world.dukes[0].anonymous().unwrap();
    let mut agent = world.dukes[0].agent().unwrap();
    for node in &world.nodes {
        set(node, ["port", "0"]);
    }
    rely_on_it(&world, "required");
    let refusal = before.ask(&["SENTINEL", "MASTERS"]).unwrap_err();
    assert!(refusal.to_string().contains("by TLS only"), "{refusal}");
    let refusal = agent.ask(&["PING"]).unwrap_err();
    assert!(refusal.to_string().contains("by TLS only"), "{refusal}");
    assert!(world.dukes[0].agent().is_err(), "nor is a new member");
    assert!(
        world.dukes[0].login().is_err(),
        "no password is taken in clear"
    );
    assert_eq!(named(&authority, &world.dukes[0]).unwrap(), PORT);
    let kept = standing.ask(&["SET", "k", "v"]).unwrap();
    assert_eq!(text(&kept), "OK", "a connection that stood goes on");

    world.node(master).process.kill();
    let new = wait_for("another master", || {
        let words = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"];
        let said = ask(&authority, world.dukes[1].ip, "26379", &words)?;
        let named = said.lines().next().unwrap_or_default().to_owned();
        ensure!(!named.is_empty() && named != ip, "{said}");
        Ok(named)
    });
    world.nodes.retain(|node| node.ip.to_string() != ip);
    wait_for("the other one to follow by TLS", || {
        follow_by_tls(&world, &authority, &new)
    });
}

/// As a machine in the middle has it, or whoever has come to the address of a server.
#[test]
fn who_answers_with_a_foreign_certificate_is_one_line_and_a_counter_and_moves_nothing() {
    let mut world = World::seeded("middle");
    let master = world.nodes[0].address();
    let folder = |name| world.nodes[0].conf().with_file_name(name);
    let [ours, theirs] = ["ours", "theirs"].map(|name| Authority::new(&folder(name)));
    let identity = ours.identity("everybody");
    for node in &world.nodes[..2] {
        offer(node, &ours, &identity);
        set(node, ["tls-replication", "yes"]);
    }
    offer(&world.nodes[2], &ours, &theirs.identity("everybody"));
    for at in 0..world.dukes.len() {
        world.dukes[at].speak_tls(&ours, &identity, PORT);
        wait_for("it to answer", || named(&ours, &world.dukes[at]));
    }
    rely_on_it(&world, "links");
    for duke in &world.dukes {
        wait_for("the stranger to be called twice", || {
            let text = get(duke, METRICS_PORT, "/metrics")?;
            let name = "duke_strangers_called_total ";
            let count = text.lines().find_map(|line| line.strip_prefix(name));
            ensure!(count.context("it is told")?.parse::<u64>()? > 1);
            Ok(())
        });
        let log = duke.log();
        let told = log.matches("has no certificate that is trusted here");
        assert_eq!(told.count(), 1, "{log}");
        assert_eq!(duke.master().unwrap(), Some(master));
    }
}

#[test]
fn a_master_at_maxclients_is_kept_until_it_dies() {
    let mut world = World::seeded("maxclients-tls");
    let authority = Authority::new(&world.nodes[0].conf().with_file_name("authority"));
    let identity = authority.identity("group");
    for node in &world.nodes {
        offer(node, &authority, &identity);
        set(node, ["tls-replication", "yes"]);
    }
    for duke in &mut world.dukes {
        duke.speak_tls(&authority, &identity, PORT);
    }
    world.set("encryption", "links");
    let master = world.nodes[0].ip.to_string();
    wait_for("the replicas to follow by TLS", || {
        follow_by_tls(&world, &authority, &master)
    });
    outlasts_maxclients(&mut world);
}
