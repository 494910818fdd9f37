//! Passwords that are changed while everything runs, at one Duke after the other.

use std::fs;

use anyhow::ensure;
use rustix::fs::{CWD, Mode, OFlags, mkfifoat, open};

use crate::impostor::refused;
use crate::world::{Duke, World, wait_for};

/// Changes a password as Kubernetes brings a changed Secret, and waits until the Duke has read it.
fn change(duke: &Duke, user: &str, password: &str) {
    let read = || duke.log().matches("read changed passwords").count();
    let before = read();
    duke.set_password(user, password);
    wait_for("the password to be read again", || {
        ensure!(read() > before, "not yet");
        Ok(())
    });
}

#[test]
fn passwords_are_changed_without_a_refusal_and_without_a_cut_connection() {
    let mut world = World::seeded("rotation");
    let ids: Vec<String> = world.dukes.iter().map(Duke::id).collect();
    let mut standing = world.dukes[0].login().unwrap();
    change(&world.dukes[0], "peer", "another");
    change(&world.dukes[0], "operator", "another");
    standing.ask(&["DUKE", "STATUS"]).unwrap();
    // Who still uses the former one is let in; so `world` may go on with it.
    world.dukes[0].login().unwrap();
    // A Duke that has read nothing new has to be let in by one that has, and the other way round.
    world.dukes[1].restart();
    wait_for("all to be in touch", || {
        for duke in &world.dukes {
            let reply = duke
                .anonymous()?
                .ask(&["SENTINEL", "CKQUORUM", "mymaster"])?;
            let text = crate::wire::text(&reply);
            ensure!(text.starts_with("OK 3 usable"), "{text}");
        }
        Ok(())
    });
    for duke in &world.dukes[1..] {
        change(duke, "peer", "another");
    }
    // A failover needs votes, and a Duke that restarts now knows the present password only.
    world.dukes[2].restart();
    let old = world.nodes[0].address();
    world.node(old).process.kill();
    world.next_master(old);
    for duke in &world.dukes {
        for id in &ids {
            assert_eq!(refused(duke, id), 0, "{} refused {id}", duke.ip);
        }
    }
}

/// A pipe into which nothing is written stands for a disk that hangs.
#[test]
fn a_password_that_cannot_be_read_to_its_end_holds_up_no_answer() {
    let world = World::seeded("unread");
    let duke = &world.dukes[0];
    let file = duke.password_file("peer");
    fs::remove_file(&file).unwrap();
    mkfifoat(CWD, &file, Mode::RWXU).unwrap();
    let _silence = wait_for("the Duke to open the file", || {
        Ok(open(
            &file,
            OFlags::WRONLY | OFlags::NONBLOCK,
            Mode::empty(),
        )?)
    });
    duke.anonymous().unwrap().ask(&["PING"]).unwrap();
}
