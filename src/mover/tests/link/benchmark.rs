//! Measures a standby's lag. Run it with `cargo test -p pipeline-mover --test link -- --ignored --nocapture`.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use crate::fixture::{Group, Link, until};

const BATCH: u32 = 250;
const BATCHES: u32 = 800;
const PERIOD: Duration = Duration::from_millis(25);

#[test]
#[ignore = "benchmark"]
fn lag_at_ten_thousand_writes_a_second() {
    let group = Group::start(1);
    let master = &group.servers[0];
    let link = Link::start(group.as_source());
    let standbys = [(); 3].map(|()| link.standby(""));
    for standby in &standbys {
        standby.follows(master);
    }
    let mut connection = TcpStream::connect(master.0.address).unwrap();
    let mut batch = redis::pipe();
    for key in 0..BATCH {
        batch.set(key, "x".repeat(100));
    }
    // An unoptimised client library cannot keep this rate.
    let batch = batch.get_packed_pipeline();
    let mut replies = b"+OK\r\n".repeat(BATCH as usize);
    let writer = thread::spawn(move || {
        let start = Instant::now();
        for number in 1..=BATCHES {
            connection.write_all(&batch).unwrap();
            connection.read_exact(&mut replies).unwrap();
            thread::sleep((PERIOD * number).saturating_sub(start.elapsed()));
        }
        f64::from(BATCH * BATCHES) / start.elapsed().as_secs_f64()
    });
    let mut lags = Vec::new();
    while !writer.is_finished() {
        let start = Instant::now();
        let marker: u64 = master.query("INCR marker").unwrap();
        for standby in &standbys {
            until("the write arrives", || {
                (0..100).any(|_| standby.query("GET marker").ok() == Some(marker))
            });
        }
        lags.push(start.elapsed());
        thread::sleep(PERIOD * 2);
    }
    lags.sort();
    println!(
        "{:.0} writes/s; until three servers have a write: median {:.1?}, maximum {:.1?}, {} samples",
        writer.join().unwrap(),
        lags[lags.len() / 2],
        lags[lags.len() - 1],
        lags.len()
    );
}
