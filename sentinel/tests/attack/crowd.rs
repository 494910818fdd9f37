//! What is harmless of one client for a moment, done without end or by very many.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use socket2::{Domain, Socket, Type};

use crate::unharmed;
use crate::victim::{PATIENCE, Victim};

#[test]
fn many_who_send_empty_lines_without_end_keep_nobody_waiting() {
    let duke = Victim::duke("lines", "");
    let lines = vec![b'\n'; 1024 * 1024];
    let mut streams: Vec<_> = (0..128).map(|_| duke.send(b"\n")).collect();
    let over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !over.load(Ordering::Relaxed) {
                for stream in &mut streams {
                    stream.set_nonblocking(true).unwrap();
                    drop(stream.write(&lines));
                }
            }
        });
        let begin = Instant::now();
        let is_served = (0..20).all(|_| duke.answers() && begin.elapsed() < PATIENCE);
        over.store(true, Ordering::Relaxed);
        assert!(is_served);
    });
    unharmed(&duke);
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
