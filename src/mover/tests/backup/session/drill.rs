//! The drill's writer measures a failover, and removes its keys however the drill ends.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread;
use std::time::Duration;

use pipeline_mover_api::session::{Drill, Event, PROCEED, Request};

use super::{Session, live};
use crate::bed::{Bed, process::until, server::Server};

/// Starts a drill whose Duke reports the port in the returned cell.
fn start(bed: &Bed) -> (Session, Arc<AtomicU16>) {
    let duke = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let master = Arc::new(AtomicU16::new(bed.master.port));
    let drill = Drill {
        live: live(bed),
        dukes: duke.local_addr().unwrap().to_string(),
        master_name: "mymaster".to_owned(),
        dukes_need_password: false,
    };
    let reported = Arc::clone(&master);
    thread::spawn(move || {
        for mut client in duke.incoming().flatten() {
            let mut request = [0; 256];
            while let Ok(length @ 1..) = client.read(&mut request) {
                let port = reported.load(Ordering::Relaxed).to_string();
                let reply = if request[..length].ends_with(b"mymaster\r\n") {
                    format!("*2\r\n$9\r\n127.0.0.1\r\n${}\r\n{port}\r\n", port.len())
                } else {
                    "-ERR unknown command\r\n".to_owned()
                };
                client.write_all(reply.as_bytes()).ok();
            }
        }
    });
    let mut session = Session::start(&Request::Drill(drill));
    let event = session.next();
    let process_id = bed.master.info("process_id").parse().unwrap();
    let ip = "127.0.0.1".to_owned();
    assert_eq!(event, Event::Writing { ip, process_id });
    (session, master)
}

fn keys(server: &Server) -> u64 {
    server.query("DBSIZE").unwrap()
}

#[test]
fn a_drill_counts_the_writes_that_the_new_master_lacks() {
    const OUTAGE_MILLIS: u64 = 300;
    let bed = Bed::new("");
    let (mut session, master) = start(&bed);
    bed.replica.run("REPLICAOF NO ONE");
    let replicated = keys(&bed.replica);
    until("writes are missing at the replica", || {
        keys(&bed.master) > replicated + 20
    });
    bed.master.run("CONFIG SET min-replicas-to-write 9");
    let missing = keys(&bed.master) - replicated;
    thread::sleep(Duration::from_millis(OUTAGE_MILLIS));
    master.store(bed.replica.port, Ordering::Relaxed);

    session.send(PROCEED);
    let event = session.next();
    let Event::Drilled(measured) = event else {
        panic!("{event:?}");
    };
    assert_eq!(measured.lost, missing);
    assert!(
        measured.gap_millis >= OUTAGE_MILLIS / 2 && measured.acknowledged > missing,
        "{measured:?}"
    );
    assert_eq!(keys(&bed.replica), 1000);
}

#[test]
fn an_abandoned_drill_deletes_its_keys() {
    let bed = Bed::new("");
    let (mut session, _) = start(&bed);
    assert!(keys(&bed.master) > 1000);
    session.disconnect();
    assert_eq!(keys(&bed.master), 1000);
}
