//! Measures a search, and compares an undo with a restore of one server. It prints figures and asserts only the results.

use std::fs;
use std::time::Instant;

use pipeline_mover_api::restore::Target;
use pipeline_mover_api::session::{Event, Request, Search};

use super::{Session, boundary, search, undo};
use crate::bed::Bed;

const KEYS: u32 = 1_000_000;
const DAMAGED: u32 = 10_000;
const BATCH: u32 = 1000;

#[test]
#[ignore = "a benchmark"]
fn search_and_undo_among_a_million_keys() {
    let bed = Bed::new("client-output-buffer-limit replica 0 0 0");
    let archiver = bed.archive();
    let since = boundary(&bed, &archiver);
    let mut connection = bed.master.connect().unwrap();
    for batch in 0..KEYS / BATCH {
        let mut pipe = redis::pipe();
        for key in batch * BATCH..(batch + 1) * BATCH {
            pipe.set(format!("user:{key}"), &rand::random::<[u8; 200]>()[..])
                .ignore();
        }
        pipe.exec(&mut connection).unwrap();
    }
    archiver.catch_up(&bed.master);
    bed.back_up();
    let from = boundary(&bed, &archiver);
    let damaged: Vec<_> = (0..DAMAGED)
        .map(|key| format!("user:{}", key * (KEYS / DAMAGED)))
        .collect();
    redis::cmd("DEL")
        .arg(damaged)
        .exec(&mut connection)
        .unwrap();
    let to = boundary(&bed, &archiver);

    let (patterns, start) = (vec!["user:*7".to_owned()], Instant::now());
    let mut session = Session::start(&Request::Search(Search {
        patterns,
        summary: true,
        ..search::everything(&bed, since)
    }));
    let bytes = loop {
        if let Event::Searched(coverage) = session.next() {
            break coverage.bytes;
        }
    };
    let speed = u128::from(bytes) / start.elapsed().as_micros();
    let status = fs::read_to_string(format!("/proc/{}/status", session.serve.id())).unwrap();
    let peak = status
        .lines()
        .find(|line| line.starts_with("VmHWM"))
        .unwrap();
    println!("search: {} MB at {speed} MB/s, {peak}", bytes / 1_000_000);
    drop(session);

    let start = Instant::now();
    let restored = bed.restore(Target::Time(from));
    println!("restore of one server: {:.2?}", start.elapsed());
    drop(restored);
    let start = Instant::now();
    let counts = undo::plan(&undo::request(&bed, from, to)).0.apply();
    println!("undo of {DAMAGED} keys: {:.2?}", start.elapsed());
    assert_eq!(counts.restore, u64::from(DAMAGED));
}

#[test]
#[ignore = "a large data set"]
fn a_deploy_is_undone_among_a_million_keys() {
    undo::undo_a_deploy(KEYS, DAMAGED);
}
