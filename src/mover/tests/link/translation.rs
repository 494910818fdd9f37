//! A Valkey 9 standby of Redis 8.8. `cargo testbed mover` provides both servers.

mod workload;

use std::collections::BTreeSet;

use pipeline_mover_api::link::{Cause, MISSING_COMMANDS, TRANSLATION_LIBRARY, Target};

pub(crate) use self::workload::valkey;
use self::workload::{Workload, assert_same_data, seed};
use crate::fixture::{Link, Server, until};

const FENCE: &str = "CONFIG SET min-replicas-to-write 999";

/// A link for Valkey servers.
pub(crate) fn link(source: &Server) -> Link {
    let mut link = Link::start(source.as_source());
    link.configure(|config| {
        config.target = Some(Target {
            valkey: true,
            version: "9.1.0".to_owned(),
            ..Target::default()
        });
    });
    link
}

fn offset(server: &Server) -> u64 {
    server.info("master_repl_offset").parse().unwrap_or(0)
}

/// Waits until the standby has applied all that the source has written.
#[track_caller]
fn catch_up(link: &Link, standby: &Server, source: &Server) {
    let wanted = offset(source);
    until("the standby has caught up", || {
        assert_eq!(link.status().problem, None);
        standby.info("master_link_status") == "up" && offset(standby) >= wanted
    });
    assert_eq!(standby.info("unexpected_error_replies"), "0");
}

/// Promotes the standby as the operator does, and compares its data.
#[track_caller]
fn promote(link: &Link, standby: &Server, source: &Server) {
    source.run(FENCE);
    let fence = link.wait("it sees the fence", |status| status.fence);
    catch_up(link, standby, source);
    assert_eq!(standby.info("master_replid"), fence.history);
    // Expiry keeps moving both offsets, so the source's is read last.
    let reached = offset(standby);
    assert!((fence.offset..=offset(source)).contains(&reached));
    standby.run("REPLICAOF NO ONE");
    standby.run(&format!("FUNCTION DELETE {TRANSLATION_LIBRARY}"));
    assert_same_data(source.connect().unwrap(), standby.connect().unwrap());
}

#[test]
#[ignore = "needs Redis 8.8 and Valkey 9"]
fn random_writes_arrive_across_restarts_without_a_second_full_sync() {
    for (seed, sync, load) in [
        (seed(), "yes", "on-empty-db"),
        (seed() + 1, "no", "disabled"),
    ] {
        let source = Server::start(&format!(
            "repl-diskless-sync {sync}; repl-backlog-size 64mb"
        ));
        let mut workload = Workload::new(source.connect().unwrap(), seed, &[]);
        workload.run();
        let mut link = link(&source);
        let mut standby = link.standby_of(&valkey(), &format!("repl-diskless-load {load}"));
        until("the full sync begins", || source.info("sync_full") == "1");
        workload.run();
        catch_up(&link, &standby, &source);
        let findings = link.status().findings;
        assert!(
            findings
                .iter()
                .all(|it| it.message.starts_with(MISSING_COMMANDS)),
            "{findings:?}"
        );

        link.store_history();
        workload.run();
        link.process.restart();
        workload.run();
        catch_up(&link, &standby, &source);

        standby.run("SAVE");
        workload.run();
        standby.0.restart();
        workload.run();
        promote(&link, &standby, &source);
        assert_eq!(source.info("sync_full"), "1");
    }
}

#[test]
#[ignore = "needs Redis 8.8 and Valkey 9"]
fn a_server_that_lags_at_the_promotion_continues_from_the_new_master() {
    let source = Server::start("");
    let link = link(&source);
    let [first, second] = [(); 2].map(|()| link.standby_of(&valkey(), ""));
    let mut workload = Workload::new(source.connect().unwrap(), seed(), &[]);
    workload.run();
    catch_up(&link, &first, &source);
    catch_up(&link, &second, &source);
    second.run("REPLICAOF 127.0.0.1 1");
    workload.run();
    promote(&link, &first, &source);

    first.run("ACL SETUSER replica on >standby-secret +@all");
    second.run(&format!("REPLICAOF 127.0.0.1 {}", first.0.address.port()));
    until("the second server has caught up", || {
        second.info("master_link_status") == "up" && offset(&second) == offset(&first)
    });
    assert_eq!(first.info("sync_full"), "0");
    assert_same_data(source.connect().unwrap(), second.connect().unwrap());
}

#[test]
#[ignore = "needs Redis 8.8 and Valkey 9"]
fn a_key_without_an_equivalent_stops_the_standby_until_it_is_deleted() {
    let source = Server::filled("");
    let mut link = link(&source);
    let standby = link.standby_of(&valkey(), "");
    catch_up(&link, &standby, &source);
    source.run("SET before 1");
    source.run("VADD vectors VALUES 2 1 1 element");
    source.run("SET after 1");
    link.reports(Cause::IncompatibleSource, "VADD on key \"vectors\"");

    source.run(FENCE);
    let fence = link.wait("it sees the fence", |status| status.fence);
    let words = "key \"vectors\" has a type of a module (vectorset)";
    link.reports(Cause::IncompatibleSource, words);
    standby.is_turned_away();
    assert!(offset(&standby) < fence.offset);
    assert_eq!(
        standby.query("MGET before after"),
        Ok((Some(1), None::<u8>))
    );

    source.run("CONFIG SET min-replicas-to-write 0");
    source.run("DEL vectors");
    // A changed configuration ends the pause.
    link.configure(|config| config.target.as_mut().unwrap().maxmemory = 1 << 30);
    until("the problem is gone", || link.status().problem.is_none());
    promote(&link, &standby, &source);
}

#[test]
#[ignore = "needs Redis 8.8 and Valkey 9"]
fn a_full_sync_brings_the_effect_of_a_command_without_an_equivalent() {
    let source = Server::filled("");
    let link = link(&source);
    let standby = link.standby_of(&valkey(), "");
    catch_up(&link, &standby, &source);
    source.run("ZADD scores 5 member");
    source.run("ZUNIONSTORE counts 2 scores scores AGGREGATE COUNT");
    link.reports(Cause::IncompatibleSource, "ZUNIONSTORE on key \"counts\"");
    link.reports(
        Cause::IncompatibleSource,
        "WhenFenced and then fence the source",
    );
    source.run(FENCE);
    until("the problem is gone", || link.status().problem.is_none());
    promote(&link, &standby, &source);
    assert_eq!(source.info("sync_full"), "2");
}

#[test]
#[ignore = "needs Redis 8.8 and Valkey 9"]
fn the_commands_that_valkey_lacks_are_named_until_the_statistics_are_reset() {
    let source = Server::start("");
    let link = link(&source);
    let standby = link.standby_of(&valkey(), "");
    catch_up(&link, &standby, &source);
    assert_eq!(link.status().findings, []);
    source.run("SET a 1");
    source.run("DIGEST a");
    source.run("DELEX a");
    source.run("MSETEX 1 b 1");
    let warning = || link.status().findings.pop().map(|it| it.message);
    let expected = format!("{MISSING_COMMANDS}: DELEX, DIGEST. ");
    until("the commands are named", || {
        warning().is_some_and(|it| it.starts_with(&expected))
    });

    let list = |server: &Server| server.query::<BTreeSet<String>>("COMMAND LIST").unwrap();
    let (theirs, ours) = (list(&source), list(&standby));
    let table = include_str!("../../src/link/commands.rs");
    let is_recent = ours.contains("delex");
    let end = if is_recent {
        "const INTERNAL"
    } else {
        "const VALKEY_9_2"
    };
    let table = table.split(end).next().unwrap();
    let listed: BTreeSet<&str> = table.split([' ', '"']).collect();
    for name in theirs.iter().filter(|it| !it.contains('|')) {
        assert_eq!(
            listed.contains(name.to_uppercase().as_str()),
            ours.contains(name),
            "{name}"
        );
    }

    source.run("CONFIG RESETSTAT");
    until("the warning is gone", || warning().is_none());
}
