//! Compares the mover with `redis-cli --rdb` and a plain full sync, and measures the archive's lag and the mover's memory.
//!
//! `cargo testbed mover --bench` runs this in a release build. It prints tables and asserts only that the data arrived.

use std::process::Command;
use std::sync::LazyLock;
use std::thread;
use std::time::{Duration, Instant};

use pipeline_mover_api::restore::Target;
use redis::Connection;

use crate::bed::process::{Process, until};
use crate::bed::{Bed, server::Server, service};

const VALUE_BYTES: usize = 1000;
const BATCH: u32 = 100;
const WRITES_PER_SECOND: u32 = 10_000;
const ARCHIVE_SECONDS: u32 = 30;

/// Writes incompressible values.
fn write_batch(connection: &mut Connection, batch: u32) {
    // Values repeat only after a megabyte, far beyond the window of LZF or LZ4.
    static VALUES: LazyLock<Vec<[u8; VALUE_BYTES]>> =
        LazyLock::new(|| rand::random_iter().take(1000).collect());
    let mut pipe = redis::pipe();
    for key in batch * BATCH..(batch + 1) * BATCH {
        pipe.set(key, VALUES[key as usize % VALUES.len()].as_slice());
    }
    pipe.exec(connection).unwrap();
}

fn bed() -> Bed {
    let mut bed = Bed::new("client-output-buffer-limit replica 0 0 0");
    (bed.config.replicas, bed.config.keep_days) = (service::at(bed.replica.port), 0);
    bed
}

fn download(bed: &Bed) -> Duration {
    let (start, port) = (Instant::now(), bed.replica.port.to_string());
    let mut cli = Process::start(
        Command::new("redis-cli").args(["-p", &port, "--rdb", "dump.rdb"]),
        &[],
    );
    assert!(cli.exit().success());
    start.elapsed()
}

/// The times until the upload and the verification end.
fn back_up(bed: &Bed, peak: &mut u64) -> [Duration; 2] {
    let (start, mut job) = (Instant::now(), bed.start_backup());
    let times = ["verifying", "is complete"].map(|stage| {
        until(stage, || {
            *peak = job.0.peak_mib().unwrap_or(0).max(*peak);
            job.0.log().contains(stage)
        });
        start.elapsed()
    });
    job.finish().unwrap();
    times
}

/// The time until two empty servers have synced from a port.
fn sync(bed: &Bed, port: u16) -> Duration {
    let servers = [Server::start(""), Server::start("")];
    let start = Instant::now();
    for server in &servers {
        server.follow(port);
    }
    for server in &servers {
        until("the server is in sync", || {
            server.info("master_link_status") == "up"
        });
        assert_eq!(server.query::<u64>("DBSIZE"), bed.master.query("DBSIZE"));
    }
    start.elapsed()
}

fn snapshot_row(bed: &Bed, label: &str) {
    let mut peak = 0;
    let (cli, [uploaded, verified]) = (download(bed), back_up(bed, &mut peak));
    let mover = bed.start_restore(Target::LatestBackup);
    let (plain, restored) = (sync(bed, bed.master.port), sync(bed, mover.port()));
    peak = peak.max(mover.process.peak_mib().unwrap());
    let [cli, uploaded, verified, plain, restored] =
        [cli, uploaded, verified, plain, restored].map(|time| time.as_secs_f64());
    println!(
        "| {label} | {cli:.1} s | {uploaded:.1} s ({:.2}×) | {verified:.1} s | {plain:.1} s | {restored:.1} s ({:.2}×) | {peak} MiB |",
        uploaded / cli,
        restored / plain
    );
}

fn backup_and_restore(size: &str, keys: u32) {
    let mut bed = bed();
    // Both servers share one snapshot, which starts within a second of the later request.
    bed.master
        .run("CONFIG SET repl-diskless-sync-delay 5 repl-diskless-sync-max-replicas 2");
    let mut connection = bed.master.connect().unwrap();
    (0..keys / BATCH).for_each(|batch| write_batch(&mut connection, batch));
    bed.replica.catch_up(&bed.master);
    println!(
        "\n| Data, store | `redis-cli --rdb` | Backup | With verification | Full sync | Restore | Peak memory |"
    );
    println!("|---|--:|--:|--:|--:|--:|--:|");
    snapshot_row(&bed, &format!("{size}, folder"));
    bed.use_bucket();
    snapshot_row(&bed, &format!("{size}, S3"));
}

#[test]
#[ignore = "a benchmark"]
fn small_backup_and_restore() {
    backup_and_restore("0.2 GB", 200_000);
}

#[test]
#[ignore = "a benchmark"]
fn large_backup_and_restore() {
    backup_and_restore("2 GB", 2_000_000);
}

#[test]
#[ignore = "a benchmark"]
fn archive() {
    let mut bed = bed();
    bed.use_bucket();
    let archiver = bed.start_archiver(1000);
    bed.back_up_for(&archiver);
    let (mut connection, start) = (bed.master.connect().unwrap(), Instant::now());
    let writer = thread::spawn(move || {
        for batch in 0..ARCHIVE_SECONDS * WRITES_PER_SECOND / BATCH {
            thread::sleep(
                (Duration::from_secs(1) * batch * BATCH / WRITES_PER_SECOND)
                    .saturating_sub(start.elapsed()),
            );
            write_batch(&mut connection, batch);
        }
        f64::from(ARCHIVE_SECONDS * WRITES_PER_SECOND) / start.elapsed().as_secs_f64()
    });
    // Measured from the master's offsets, so that the replica's lag counts too.
    let (mut unstored, mut lag) = (Vec::new(), Duration::ZERO);
    until("the writer is done", || {
        unstored.push((Instant::now(), bed.master.position().unwrap().offset));
        let stored = archiver.status().stored.unwrap().offset;
        lag = lag.max(unstored[0].0.elapsed());
        unstored.retain(|(_, offset)| *offset > stored);
        writer.is_finished()
    });
    archiver.catch_up(&bed.master);
    let (server, start) = (Server::start(""), Instant::now());
    let mover = bed.start_restore(Target::LatestTime);
    mover.fill(&server);
    let (replay, rate) = (start.elapsed().as_secs_f64(), writer.join().unwrap());
    assert_eq!(server.contents(), bed.master.contents());
    let [archiving, replaying] =
        [&archiver.process, &mover.process].map(|process| process.peak_mib().unwrap());
    println!(
        "\n| Writes per second | Oldest write not stored | Archiver's memory | Replay | Restore's memory |\n|--:|--:|--:|--:|--:|"
    );
    println!(
        "| {rate:.0} | {:.2} s | {archiving} MiB | {replay:.1} s | {replaying} MiB |",
        lag.as_secs_f64()
    );
}
