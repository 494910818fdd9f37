//! Compares the mover with `redis-cli --rdb` and a plain full sync, and measures the archive's lag and the mover's memory.
//!
//! `cargo testbed measure --only backup` runs this with a release build of the mover.
//! It prints tables and asserts only that the data arrived.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;
use std::sync::LazyLock;
use std::thread;
use std::time::{Duration, Instant};

use pipeline_mover_api::restore::Target;

use crate::bed::process::{Process, until};
use crate::bed::{Bed, server::Server, service};

const VALUE_BYTES: usize = 1000;
const BATCH: u32 = 100;
const WRITES_PER_SECOND: u32 = 10_000;
/// The length of one sample of the archive's lag.
const WINDOW_SECONDS: u32 = 5;
/// No further sample is taken if one takes longer.
const SAMPLE_MAX: Duration = Duration::from_mins(1);

fn setting(name: &str, default: &str) -> Vec<u32> {
    let text = std::env::var(name).unwrap_or_else(|_| default.to_owned());
    text.split(',').map(|it| it.parse().unwrap()).collect()
}

fn samples() -> u32 {
    setting("MOVER_TEST_SAMPLES", "5")[0]
}

fn median(mut times: Vec<Duration>) -> f64 {
    times.sort();
    times[(times.len() - 1) / 2].as_secs_f64()
}

/// Writes incompressible values. An unoptimised client library would be the bottleneck.
fn write_batch(connection: &mut TcpStream, batch: u32) {
    // Values repeat only after a megabyte, far beyond the window of LZF or LZ4.
    static VALUES: LazyLock<Vec<[u8; VALUE_BYTES]>> =
        LazyLock::new(|| rand::random_iter().take(1000).collect());
    let mut commands = Vec::new();
    for key in batch * BATCH..(batch + 1) * BATCH {
        write!(
            commands,
            "*3\r\n$3\r\nSET\r\n$8\r\n{key:08}\r\n${VALUE_BYTES}\r\n"
        )
        .unwrap();
        commands.extend_from_slice(&VALUES[key as usize % VALUES.len()]);
        commands.extend_from_slice(b"\r\n");
    }
    connection.write_all(&commands).unwrap();
    let mut replies = [0; 5 * BATCH as usize];
    connection.read_exact(&mut replies).unwrap();
    assert!(replies.ends_with(b"+OK\r\n"));
}

fn connect(server: &Server) -> TcpStream {
    TcpStream::connect(("127.0.0.1", server.port)).unwrap()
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

/// The time until an empty server has synced from a port.
fn sync(bed: &Bed, port: u16) -> Duration {
    let (server, start) = (Server::start(""), Instant::now());
    server.follow(port);
    until("the server is in sync", || {
        server.info("master_link_status") == "up"
    });
    assert_eq!(server.query::<u64>("DBSIZE"), bed.master.query("DBSIZE"));
    start.elapsed()
}

/// The times of the download, upload, verification, full sync and restore.
fn sample(bed: &Bed, peak: &mut u64) -> [Duration; 5] {
    let (cli, [uploaded, verified]) = (download(bed), back_up(bed, peak));
    let mover = bed.start_restore(Target::LatestBackup);
    let (plain, restored) = (sync(bed, bed.master.port), sync(bed, mover.port()));
    *peak = mover.process.peak_mib().unwrap().max(*peak);
    [cli, uploaded, verified, plain, restored]
}

#[test]
#[ignore = "a benchmark"]
fn backup_and_restore() {
    println!(
        "\n| Data | `redis-cli --rdb` | Backup | With verification | Full sync | Restore | Mover's MiB |\n|---|--:|--:|--:|--:|--:|--:|"
    );
    for megabytes in setting("MOVER_TEST_MEGABYTES", "200,2000") {
        let mut bed = bed();
        bed.use_bucket();
        let mut connection = connect(&bed.master);
        (0..megabytes * 1000 / BATCH).for_each(|batch| write_batch(&mut connection, batch));
        bed.replica.catch_up(&bed.master);
        let (mut all, mut peak) = (Vec::new(), 0);
        for _ in 0..samples() {
            let start = Instant::now();
            all.push(sample(&bed, &mut peak));
            if start.elapsed() > SAMPLE_MAX {
                break;
            }
        }
        let [cli, uploaded, verified, plain, restored] =
            std::array::from_fn(|index| median(all.iter().map(|it| it[index]).collect()));
        let (backup, restore) = (uploaded / cli, restored / plain);
        println!(
            "| {megabytes} MB | {cli:.1} | {uploaded:.1} ({backup:.2}×) | {verified:.1} \
             | {plain:.1} | {restored:.1} ({restore:.2}×) | {peak} |"
        );
    }
}

#[test]
#[ignore = "a benchmark"]
fn archive() {
    let mut bed = bed();
    bed.use_bucket();
    let archiver = bed.start_archiver(1000);
    bed.back_up_for(&archiver);
    let (mut connection, start) = (connect(&bed.master), Instant::now());
    let seconds = samples() * WINDOW_SECONDS;
    let writer = thread::spawn(move || {
        for batch in 0..seconds * WRITES_PER_SECOND / BATCH {
            thread::sleep(
                (Duration::from_secs(1) * batch * BATCH / WRITES_PER_SECOND)
                    .saturating_sub(start.elapsed()),
            );
            write_batch(&mut connection, batch);
        }
        f64::from(seconds * WRITES_PER_SECOND) / start.elapsed().as_secs_f64()
    });
    // Measured from the master's offsets, so that the replica's lag counts too.
    let (mut unstored, mut lags) = (Vec::new(), vec![Duration::ZERO; samples() as usize]);
    until("the writer is done", || {
        unstored.push((Instant::now(), bed.master.position().unwrap().offset));
        let stored = archiver.status().stored.unwrap().offset;
        let window =
            usize::try_from(start.elapsed().as_secs() / u64::from(WINDOW_SECONDS)).unwrap();
        if let Some(lag) = lags.get_mut(window) {
            *lag = unstored[0].0.elapsed().max(*lag);
        }
        unstored.retain(|(_, offset)| *offset > stored);
        writer.is_finished()
    });
    archiver.catch_up(&bed.master);
    bed.assert_restores_latest();
    let (rate, peak) = (writer.join().unwrap(), archiver.process.peak_mib().unwrap());
    let (worst, lag) = (lags.iter().max().unwrap().as_secs_f64(), median(lags));
    println!("\n| Writes per second | Oldest write not archived | Archiver's MiB |\n|--:|--:|--:|");
    println!("| {rate:.0} | {lag:.2} ({worst:.2}) | {peak} |");
}
