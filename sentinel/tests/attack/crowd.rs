//! What is harmless of one client for a moment, done without end or by very many.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::time::Instant;

use duke_testkit::address::free_port;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::{Domain, SockRef, Socket, Type};

use crate::unharmed;
use crate::victim::{PATIENCE, Victim, wait_for};

/// Says the same again and again on all connections and reads the answers, until the other end of `over` is dropped.
fn flood(streams: Vec<TcpStream>, said: &[u8], over: &Receiver<()>) {
    let mut answers = vec![0; 1024 * 1024];
    for stream in &streams {
        stream.set_nonblocking(true).unwrap();
        SockRef::from(stream)
            .set_send_buffer_size(16 * 1024)
            .unwrap();
    }
    let mut streams: Vec<_> = streams.into_iter().map(|stream| (stream, 0)).collect();
    while over.try_recv() == Err(TryRecvError::Empty) {
        for (stream, sent) in &mut streams {
            *sent = (*sent + stream.write(&said[*sent..]).unwrap_or(0)) % said.len();
            drop(stream.read(&mut answers));
        }
    }
}

fn allow_many_files() {
    let files = getrlimit(Resource::Nofile);
    let current = files.maximum;
    setrlimit(Resource::Nofile, Rlimit { current, ..files }).unwrap();
}

/// While a `crowd` says this without end another client is answered, and the master is found down when it dies and not before.
fn does_its_duty(name: &str, crowd: usize, said: &str) {
    allow_many_files();
    let port = free_port();
    let mut master = Victim::server(&format!("{name}-master"), port, "");
    let watch = format!(
        "sentinel monitor lake 127.0.0.1 {port} 2\nsentinel down-after-milliseconds lake 2000\n"
    );
    let duke = Victim::duke(name, &watch);
    let was_found_down = || duke.log().contains("+sdown");
    let streams = (0..crowd).map(|_| duke.send(said.as_bytes())).collect();
    std::thread::scope(|scope| {
        let (_goes_on, over) = channel();
        scope.spawn(move || flood(streams, said.as_bytes(), &over));
        let begin = Instant::now();
        assert!((0..100).all(|_| duke.answers() && begin.elapsed() < PATIENCE));
        wait_for("down-after to pass twice", || {
            duke.answers() && begin.elapsed().as_secs() >= 4
        });
        assert!(!was_found_down());
        master.0.process.kill();
        wait_for("the master to be found down", was_found_down);
    });
    unharmed(&duke);
}

#[test]
fn many_who_send_empty_lines_without_end_keep_nobody_waiting() {
    does_its_duty("lines", 4000, &"\n".repeat(16 * 1024));
}

#[test]
fn many_who_send_long_pipelines_without_end_keep_nobody_waiting() {
    does_its_duty("pipelines", 1000, &"SENTINEL MASTERS\r\n".repeat(200));
}

#[test]
fn what_many_send_in_the_same_moment_costs_little_together() {
    allow_many_files();
    let words = format!("{}\n", "a ".repeat(1000));
    let unfinished = format!("*1024\r\n{}", "$0\r\n\r\n".repeat(1000));
    let long_name = format!("{}\n", "a".repeat(30_000));
    let one_byte_left = format!("PING{}\nP", " ".repeat(30_000));
    let behind_a_wait = format!("SENTINEL FLUSHCONFIG\n{}", words.repeat(2));
    for said in [words, unfinished, long_name, one_byte_left, behind_a_wait] {
        let duke = Victim::duke("moment", "");
        let mut held: Vec<_> = (0..2500).map(|_| duke.wire()).collect();
        assert!(duke.answers());
        duke.process.signal("STOP");
        for wire in &mut held {
            wire.send(said.as_bytes()).unwrap();
        }
        duke.process.signal("CONT");
        wait_for("everything to be read", || duke.has_read_all());
        unharmed(&duke);
    }
}

#[test]
fn many_who_subscribe_to_all_they_may_leave_room_for_a_client_library() {
    let duke = Victim::duke("patterns", "sentinel monitor lake 127.0.0.1 1 1\n");
    let pattern = format!("*[{}]", "Z".repeat(64_000));
    let subscribe = |_| {
        let mut wire = duke.wire();
        wire.raw(&["PSUBSCRIBE", &pattern]).unwrap();
        wire
    };
    let held: Vec<_> = (0..900).map(subscribe).collect();
    let mut library = duke.wire();
    for channel in [
        "+switch-master",
        "+sdown",
        "-sdown",
        "+slave",
        "+reset-master",
    ] {
        library.ask(&["SUBSCRIBE", channel]).unwrap();
    }
    duke.wire().ask(&["SENTINEL", "RESET", "*"]).unwrap();
    library.receive().unwrap();
    unharmed(&duke);
    drop(held);
}

#[test]
fn many_who_never_read_their_answers_cost_little_together() {
    let duke = Victim::duke("deaf", "");
    // Each is answered less than may pile up for one.
    let asked = "COMMAND\r\n".repeat(64);
    let ask = |_| {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        // The kernel takes little for such a one.
        socket.set_recv_buffer_size(1).unwrap();
        socket.set_tcp_mss(536).unwrap();
        socket.connect(&duke.address().into()).unwrap();
        let mut stream = TcpStream::from(socket);
        stream.write_all(asked.as_bytes()).unwrap();
        // Its answers are on their way, or it was cut off.
        drop(stream.read(&mut [0]));
        stream
    };
    let held: Vec<_> = (0..300).map(ask).collect();
    unharmed(&duke);
    drop(held);
}
