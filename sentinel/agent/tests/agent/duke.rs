//! A Duke that does as it is told.

use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use duke_resp::{Bytes, BytesMut, Frame, Protocol, RequestDecoder, RequestLimit, encode};

use crate::process::wait_for;
use crate::responder::Responder;

/// The only Duke of its group. It names no master before another one has taken the server's place.
#[derive(Debug)]
pub(crate) struct Duke {
    pub(crate) port: u16,
    server: u16,
    successor: Arc<Mutex<SocketAddr>>,
    orders: Arc<AtomicUsize>,
    refusals: Arc<AtomicUsize>,
    has_moved: Arc<AtomicBool>,
    asked: Arc<AtomicUsize>,
    exited: Arc<Mutex<Vec<String>>>,
}

impl Duke {
    /// Refuses the order to hand the `server` over so often, then carries it out: the server follows `successor`.
    pub(crate) fn start(server: u16, successor: u16, refusals: usize) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let duke = Self {
            port: listener.local_addr().unwrap().port(),
            server,
            successor: Arc::new(Mutex::new((Ipv4Addr::LOCALHOST, successor).into())),
            orders: Arc::new(AtomicUsize::new(0)),
            refusals: Arc::new(refusals.into()),
            has_moved: Arc::new(AtomicBool::new(false)),
            asked: Arc::default(),
            exited: Arc::default(),
        };
        let (orders, has_moved) = (Arc::clone(&duke.orders), Arc::clone(&duke.has_moved));
        let (asked, exited) = (Arc::clone(&duke.asked), Arc::clone(&duke.exited));
        let (successor, refusals) = (Arc::clone(&duke.successor), Arc::clone(&duke.refusals));
        let successor = move || *successor.lock().unwrap();
        let answer = move |words: &[&str]| match words {
            ["DUKE", "GROUP", "CONFIRMATIONS"] => {
                asked.fetch_add(1, Ordering::Relaxed);
                let master = has_moved
                    .load(Ordering::Relaxed)
                    .then(|| successor().to_string());
                let nodes = "127.0.0.1:1 127.0.0.1:2 127.0.0.1:3";
                Frame::command(
                    [
                        &master.unwrap_or_default(),
                        "",
                        nodes,
                        "bounded",
                        "duke",
                        "0",
                    ]
                    .map(|it| Bytes::from(it.to_owned())),
                )
            }
            ["SENTINEL", "REPLICAS", _] => Frame::Array(vec![Frame::Null; 2]),
            ["DUKE", "HANDOVER", _, port] if *port == server.to_string() => {
                if orders.fetch_add(1, Ordering::Relaxed) < refusals.load(Ordering::Relaxed) {
                    return Frame::error("INPROG another failover");
                }
                follow(server, successor().port());
                has_moved.store(true, Ordering::Relaxed);
                Frame::ok()
            }
            ["DUKE", "EXITED", run_id] => {
                exited.lock().unwrap().push((*run_id).to_owned());
                Frame::ok()
            }
            _ => panic!("{words:?}"),
        };
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let answer = answer.clone();
                thread::spawn(move || converse(stream, answer));
            }
        });
        duke
    }

    /// How often it was told to hand the server over.
    pub(crate) fn orders(&self) -> usize {
        self.orders.load(Ordering::Relaxed)
    }

    /// Refuses all such orders from now on.
    pub(crate) fn refuse_orders(&self) {
        self.refusals.store(usize::MAX, Ordering::Relaxed);
    }

    /// Has the server follow its successor, as somebody orders it to.
    pub(crate) fn move_master(&self) {
        follow(self.server, self.successor.lock().unwrap().port());
        self.fail_over();
    }

    /// Has the server make way, and names no successor yet.
    pub(crate) fn begin_move(&self) {
        follow(self.server, 1);
    }

    /// Whether anybody has asked who is master.
    pub(crate) fn was_asked(&self) -> bool {
        self.questions() > 0
    }

    /// How often it was asked for the master.
    pub(crate) fn questions(&self) -> usize {
        self.asked.load(Ordering::Relaxed)
    }

    /// The run ids of which it was told that they have exited.
    pub(crate) fn exited(&self) -> Vec<String> {
        self.exited.lock().unwrap().clone()
    }

    /// Has the server at this address for the successor from now on.
    pub(crate) fn replace_successor(&self, address: impl Into<SocketAddr>) {
        *self.successor.lock().unwrap() = address.into();
    }

    /// Names nobody any more.
    pub(crate) fn forget_master(&self) {
        self.has_moved.store(false, Ordering::Relaxed);
    }

    /// Has the successor in the server's place, as after a failover.
    pub(crate) fn fail_over(&self) {
        self.has_moved.store(true, Ordering::Relaxed);
    }
}

/// Answers whoever proves to be an agent.
pub(crate) fn converse(mut stream: impl Read + Write, answer: impl Fn(&[&str]) -> Frame) {
    let mut responder = Responder::default();
    while let Some(words) = heard(&mut stream) {
        let proof = responder.answer(&words, "secret");
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let said = proof.unwrap_or_else(|| answer(&words));
        let mut bytes = BytesMut::new();
        encode(&said, Protocol::Resp2, &mut bytes);
        drop(stream.write_all(&bytes));
    }
}

/// The next command, whatever came with it.
fn heard(stream: &mut impl Read) -> Option<Vec<String>> {
    let mut decoder = RequestDecoder::new(RequestLimit::default());
    let mut bytes = BytesMut::new();
    let mut byte = [0];
    loop {
        if let Some(words) = decoder.decode(&mut bytes).unwrap() {
            let text = |word: Bytes| String::from_utf8(word.to_vec()).unwrap();
            return Some(words.into_iter().map(text).collect());
        }
        // One by one, since the next command may be right behind.
        stream.read_exact(&mut byte).ok()?;
        bytes.extend_from_slice(&byte);
    }
}

/// The agent may still be disconnecting the clients of an earlier demotion. It spares a real Duke by its user.
fn follow(server: u16, successor: u16) {
    let (order, mut reply) = (
        format!("REPLICAOF 127.0.0.1 {successor}\r\n"),
        String::new(),
    );
    wait_for("the server to reply", || {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, server)).unwrap();
        let sent = stream.write_all(order.as_bytes());
        let read = sent.and_then(|()| BufReader::new(stream).read_line(&mut reply));
        read.is_ok_and(|length| length > 0)
    });
    assert!(reply.starts_with("+OK"), "{reply}");
}
