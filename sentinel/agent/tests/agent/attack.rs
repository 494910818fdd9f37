//! Clients and servers that mean harm: the agent goes on answering the kubelet, and stays small.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use crate::process::{PATIENCE, Pod, Process, wait_for};

/// The most memory the agent may hold of its own, whatever happens, in KiB.
const OWN_KIB_MAX: u64 = 5 * 1024;

/// The agent of a master, to be attacked.
fn victim(name: &str) -> Process {
    let agent = Pod::named(name).start();
    agent.becomes(200, "master");
    agent
}

/// The kubelet is answered, and nothing was piled up.
fn unharmed(agent: &Process) {
    assert_eq!(agent.get("/ready"), (200, "master".to_owned()));
    let own = agent.memory_kib("RssAnon");
    assert!(own < OWN_KIB_MAX, "holds {own} KiB");
}

/// A connection on which these bytes were sent, as many as were taken.
fn send(agent: &Process, bytes: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(agent.address()).unwrap();
    stream.set_write_timeout(Some(PATIENCE)).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    // It may be closed before all is sent, which is the point.
    drop(stream.write_all(bytes));
    stream
}

#[test]
fn connections_that_are_held_keep_nobody_out() {
    let agent = victim("held");
    for begun in ["", "GET /re", "GET /ready HTTP/1.1\r\n\r\n"] {
        let held: Vec<_> = (0..300)
            .map(|_| {
                let stream = send(&agent, begun.as_bytes());
                unharmed(&agent);
                stream
            })
            .collect();
        unharmed(&agent);
        drop(held);
    }
}

#[test]
fn requests_of_any_size_and_kind_are_refused() {
    let agent = victim("size");
    let head = "POST /ready HTTP/1.1\r\nContent-Length: 1000000000\r\n\r\n";
    for bytes in [
        [head.as_bytes(), &vec![b'x'; 4 * 1024 * 1024]].concat(),
        [b"GET /".as_slice(), &vec![b'a'; 4 * 1024 * 1024]].concat(),
        [
            b"GET / HTTP/1.1\r\n".as_slice(),
            &b"A: b\r\n".repeat(500_000),
        ]
        .concat(),
        b"GET /ready HTTP/1.1\r\n\r\n".repeat(100_000),
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(),
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc".to_vec(),
        b"AUTH agent secret\r\nROLE\r\n".to_vec(),
        vec![0; 1024 * 1024],
    ] {
        drop(send(&agent, &bytes));
        unharmed(&agent);
    }
}

#[test]
fn who_asks_and_never_reads_is_dropped() {
    let agent = victim("deaf");
    let deaf: Vec<_> = (0..100)
        .map(|_| send(&agent, b"GET /ready HTTP/1.1\r\n\r\n"))
        .collect();
    unharmed(&agent);
    drop(deaf);
}

#[test]
fn whoever_is_where_the_dukes_were_learns_no_password() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let agent = Pod {
        dukes: listener.local_addr().unwrap().port(),
        ..Pod::named("impostor")
    }
    .start();
    agent.becomes(200, "master");
    agent.signal("TERM");
    // It agrees to everything, or says that it is a Duke and agrees to the rest.
    let nonce = "0".repeat(32);
    let duke = format!("*2\r\n$1\r\nd\r\n$32\r\n{nonce}\r\n+OK\r\n");
    for (answer, last) in [("+OK\r\n+OK\r\n", "CHALLENGE"), (&duke, "PROVE")] {
        // A machine that is late has the agent hang up before it has said all.
        wait_for("the agent to log in", || {
            let text = heard(&listener, answer);
            assert!(!text.contains("secret"), "{text}");
            assert!(!text.contains("HANDOVER"), "it gives a stranger orders");
            assert!(!text.contains("PROVE") || answer == duke, "{text}");
            text.contains(last)
        });
    }
}

/// What the next one who comes says to somebody who answers this, whatever is said.
fn heard(listener: &TcpListener, answer: &str) -> String {
    let (mut stream, _) = listener.accept().unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    // Who comes may be gone already, or hang up without reading on, which the kernel tells as a reset.
    drop(stream.write_all(answer.as_bytes()));
    let mut said = Vec::new();
    drop(stream.read_to_end(&mut said));
    String::from_utf8_lossy(&said).into_owned()
}

#[test]
fn a_flood_does_not_have_the_server_asked_without_end() {
    let agent = victim("flood");
    let over = AtomicBool::new(false);
    let commands = || {
        let info = agent.ask(&["INFO", "commandstats"]).unwrap();
        let text = String::from_utf8_lossy(info.as_text().unwrap()).into_owned();
        let line = text
            .lines()
            .find_map(|line| line.strip_prefix("cmdstat_role:calls="));
        let calls = line.and_then(|line| line.split(',').next()?.parse::<u64>().ok());
        calls.unwrap()
    };
    let (before, begin) = (commands(), Instant::now());
    let answered = AtomicU64::new(0);
    let flood = || {
        while !over.load(Ordering::Relaxed) {
            let mut said = Vec::new();
            let mut stream = send(&agent, b"GET /ready HTTP/1.1\r\n\r\n");
            drop(stream.read_to_end(&mut said));
            answered.fetch_add(said.starts_with(b"HTTP/1.1 200").into(), Ordering::Relaxed);
        }
    };
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(flood);
        }
        // The flood is answered, too, and may begin late.
        let is_on = || answered.load(Ordering::Relaxed) < 100 && begin.elapsed() < PATIENCE;
        for _ in (0..).take_while(|probes| *probes < 50 || is_on()) {
            unharmed(&agent);
        }
        over.store(true, Ordering::Relaxed);
    });
    // Five times a second, once more each time for requests that arrive during a slow reply, and what the beginning and the end make of it.
    let most = begin.elapsed().as_secs() * 10 + 20;
    let asked = commands() - before;
    assert!(
        asked <= most,
        "asked {asked} times in {:?}",
        begin.elapsed()
    );
    let answered = answered.into_inner();
    assert!(answered >= 100, "{answered} answers");
}

#[test]
fn noise_is_nothing() {
    let agent = victim("noise");
    let mut state = 1_u64;
    for _ in 0..500 {
        let noise: Vec<u8> = (0..4096)
            .map(|_| {
                state = state
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1_442_695_040_888_963_407);
                state.to_be_bytes()[0]
            })
            .collect();
        drop(send(&agent, &noise));
    }
    unharmed(&agent);
}

#[test]
fn a_server_that_is_none_fills_nothing() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let agent = Pod {
        port: listener.local_addr().unwrap().port(),
        command: &["sleep", "1000"],
        ..Pod::named("fake")
    }
    .start();
    let junk: [(&[u8], Vec<u8>); 4] = [
        (b"$2000000000\r\n", vec![b'x'; 64 * 1024]),
        (b"+", vec![b'x'; 64 * 1024]),
        (b"*2000000000\r\n", b":1\r\n".repeat(4096)),
        (b"SSH-2.0-OpenSSH_9.2\r\n", Vec::new()),
    ];
    for (first, again) in junk {
        let (mut stream, _) = listener.accept().unwrap();
        stream.set_write_timeout(Some(PATIENCE)).unwrap();
        let mut talked = stream.write_all(first);
        for _ in 0..1024 {
            if talked.is_err() || again.is_empty() {
                break;
            }
            talked = stream.write_all(&again);
        }
        assert!(talked.is_err() || again.is_empty(), "it listens for ever");
    }
    drop(listener);
    wait_for("the server to be gone", || {
        agent
            .get("/ready")
            .1
            .starts_with("the server is not listening")
    });
    let own = agent.memory_kib("RssAnon");
    assert!(own < OWN_KIB_MAX, "holds {own} KiB");
}
