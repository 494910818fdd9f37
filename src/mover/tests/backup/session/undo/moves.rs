//! A command that moves data between keys is undone as a whole or not at all.

use pipeline_mover_api::session::{PROCEED, Request, Undo};

use super::{boundary, plan, plan_in, request};
use crate::bed::{Bed, mover::Archiver, process::until};

/// Runs commands, and returns the request that undoes them.
fn accident(bed: &Bed, archiver: &Archiver, commands: &str) -> Undo {
    let from = boundary(bed, archiver);
    bed.master.run(commands);
    request(bed, from, boundary(bed, archiver))
}

#[test]
fn moved_data_stays_if_its_source_cannot_be_restored() {
    let bed = Bed::new("");
    let archiver = bed.archive();
    bed.master
        .run("HSET a:cart book 1; RPUSH a:todo job; SET old 1");
    let before = bed.master.contents();
    let commands = "MULTI; RENAME a:cart a:cart2; LMOVE a:todo a:dead LEFT RIGHT; RENAME old a:new; SET a:gone 1; DEL a:gone; EXEC";
    let mut undo = accident(&bed, &archiver, commands);
    bed.master.run("HSET a:cart pen 1; RPUSH a:todo next");
    let after = bed.master.contents();

    undo.patterns = vec!["a:*".to_owned()];
    let (session, _, planned) = plan(&undo);
    let warnings = session.warnings.join("\n");
    for part in [
        "a:cart (database 0), which was written after",
        "a:dead (database 0) is kept",
        "old (database 0), which is not selected",
        "wrote some of the kept keys",
    ] {
        assert!(warnings.contains(part), "{warnings}");
    }
    assert_eq!(planned.counts.keep, 5);
    session.apply();
    assert_eq!(bed.master.contents(), after);

    (undo.overwrite, undo.patterns) = (true, Vec::new());
    plan(&undo).0.apply();
    assert_eq!(bed.master.contents(), before);
}

#[test]
fn the_plan_warns_if_a_script_also_wrote_unselected_keys() {
    let bed = Bed::new("");
    let archiver = bed.archive();
    bed.master.run("RPUSH todo job");
    let commands = "EVAL redis.call('RPUSH','done',redis.call('LPOP','todo')) 0; MULTI; SET a:1 1; SET a:2 1; EXEC";
    let mut undo = accident(&bed, &archiver, commands);
    for (pattern, warns) in [("done", true), ("a:*", false), ("*", false)] {
        undo.patterns = vec![pattern.to_owned()];
        let warnings = plan(&undo).0.warnings.concat();
        assert_eq!(warnings.contains("not selected"), warns, "{pattern}");
    }
}

#[test]
fn a_write_after_the_plan_or_an_oversized_key_keeps_the_whole_move() {
    let bed = Bed::new("");
    let archiver = bed.archive();
    let value: Vec<u8> = rand::random_iter().take(2 << 20).collect();
    let mut connection = bed.master.connect().unwrap();
    redis::cmd("SET")
        .arg("large")
        .arg(value)
        .exec(&mut connection)
        .unwrap();
    let undo = accident(
        &bed,
        &archiver,
        "RENAME large renamed; RENAME key:1 step; MOVE step 4",
    );
    bed.master.run("CONFIG SET proto-max-bulk-len 1mb");
    let (mut session, ..) = plan(&undo);
    bed.master.run("SET key:1 meanwhile");
    let after = bed.master.contents();
    session.send(PROCEED);
    session.assert_fails("large (skipped with");
    assert_eq!(bed.master.contents(), after);
}

#[test]
fn only_the_selected_database_is_repaired() {
    let bed = Bed::new("");
    let archiver = bed.archive();
    let undo = accident(
        &bed,
        &archiver,
        "SET new 0; MOVE key:1 4; SELECT 4; SET new 4",
    );
    plan_in(&undo, &[4]).0.apply();
    let keys: Vec<String> = bed.master.query("SELECT 4; KEYS *").unwrap();
    assert_eq!(keys, ["key:1"]);
    assert!(bed.master.query::<bool>("EXISTS new").unwrap());

    // An older mover knows only the request `undo`, and ignores unknown fields in it.
    let is_released = |databases: &[u32]| {
        serde_json::json!(Request::undo(undo.clone(), databases))["undo"].is_object()
    };
    assert!(is_released(&[]) && !is_released(&[4]));
}

#[test]
fn a_move_between_sorted_sets_stays_whole_and_an_expired_member_is_no_later_write() {
    let bed = Bed::new("");
    let archiver = bed.archive();
    bed.master.run("ZADD due 1 job; SADD online a b");
    let before = bed.master.contents();
    // Only Redis 8.12 and later have these commands.
    let commands = if bed.master.query::<()>("STTL absent MEMBERS 1 a").is_ok() {
        "CONFIG SET bitmap-default-roaring yes; SETBIT seen 9 1; BITOP OR both seen; \
         ZMOVE due running MIN; SPEXPIRE online 700 MEMBERS 1 a"
    } else {
        "RENAME due running; PEXPIRE online 700"
    };
    let mut undo = accident(&bed, &archiver, commands);
    until("the member has expired", || {
        bed.master.query::<u32>("SCARD online").unwrap() < 2
    });
    undo.patterns = vec!["running".to_owned()];
    let warnings = plan(&undo).0.warnings.concat();
    assert!(
        warnings.contains("due (database 0), which is not selected"),
        "{warnings}"
    );
    undo.patterns.clear();
    plan(&undo).0.apply();
    assert_eq!(bed.master.contents(), before);
}
