//! For tests: a server and Dukes that answer as they are told to, on connections in memory.

mod cable;
mod electorate;

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io};

use duke_resp::{Bytes, BytesMut, Frame, Protocol, RequestDecoder, RequestLimit, encode};
use duke_testkit::responder::Responder;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

pub(crate) use self::cable::{Cable, dial};
pub(crate) use self::electorate::Electorate;
use crate::settings;

/// One end of a connection in memory.
pub(crate) type Stream = DuplexStream;

/// Bytes under way in one direction of a connection.
const UNDER_WAY: usize = 64 * 1024;

thread_local! {
    /// Who listens in this test, by address.
    static LISTENERS: RefCell<BTreeMap<String, mpsc::UnboundedSender<Stream>>> = RefCell::default();
}

/// Connects to whoever listens at `address`, at once.
fn connect(address: &str) -> io::Result<Stream> {
    let (ours, theirs) = tokio::io::duplex(UNDER_WAY);
    let taken = LISTENERS.with_borrow(|listeners| listeners.get(address)?.send(theirs).ok());
    taken.ok_or(io::ErrorKind::ConnectionRefused)?;
    Ok(ours)
}

/// Listens at an address of its own.
pub(crate) fn listen() -> (SocketAddr, mpsc::UnboundedReceiver<Stream>) {
    static GIVEN: AtomicU16 = AtomicU16::new(0);
    let port = 10_000 + GIVEN.fetch_add(1, Ordering::Relaxed) % 32_768;
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    Cable::remove(&address.to_string());
    let (sender, receiver) = mpsc::unbounded_channel();
    LISTENERS.with_borrow_mut(|listeners| listeners.insert(address.to_string(), sender));
    (address, receiver)
}

/// A ROLE, in the way servers say it.
pub(crate) type Role = &'static [&'static str];

/// A master with one replica.
pub(crate) const MASTER: Role = &["master", "1"];
/// A master that nobody follows.
pub(crate) const ALONE: Role = &["master", "0"];
/// A replica in sync.
pub(crate) const IN_SYNC: Role = &["slave", "10.0.0.2", "6379", "connected"];
/// A former master that is to follow nobody yet.
pub(crate) const DEMOTED: Role = &["slave", "127.0.0.1", "1", "connect"];

/// From one heartbeat of a master to the next.
pub(crate) const HEARTBEAT_SECONDS: u64 = 10;

/// The password of the user `agent`, unless a test changes it.
const PASSWORD: &str = "secret";

#[derive(Debug)]
struct State {
    password: &'static str,
    role: Role,
    /// ROLEs that were asked for.
    asked: usize,
    connected: usize,
    /// What INFO says.
    info: String,
    /// What CLIENT LIST says.
    clients: String,
    /// How often its clients' writes were held, and until when.
    holds: usize,
    held_until: Option<Instant>,
    /// Where it was told to listen, and how often it will not hear of that.
    listens_on: String,
    deaf_to_bind: usize,
}

/// An agent's folder of passwords.
#[derive(Debug)]
struct Users(PathBuf);

impl Users {
    /// For a test's own address, whose port makes the name its own.
    fn new(address: &str) -> Self {
        let port = address.rsplit(':').next().unwrap();
        let name = format!("duke-agent-{}-{port}", std::process::id());
        let users = std::env::temp_dir().join(name);
        fs::create_dir_all(&users).unwrap();
        fs::write(users.join("agent"), format!("{PASSWORD}\n")).unwrap();
        Self(users)
    }
}

impl Drop for Users {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.0));
    }
}

/// A server that says who it is.
#[derive(Debug)]
pub(crate) struct Server {
    address: SocketAddr,
    /// The agent's folder of passwords.
    pub(crate) users: PathBuf,
    _folder: Users,
    state: Arc<Mutex<State>>,
    held: watch::Sender<bool>,
    /// Counts up when all connections are to be cut.
    cuts: watch::Sender<usize>,
    /// Whether connections are taken and ended at once, as those to a process that is ending.
    is_dying: watch::Sender<bool>,
}

impl Server {
    pub(crate) fn start(role: Role) -> Self {
        let (address, mut calls) = listen();
        let folder = Users::new(&address.to_string());
        let server = Self {
            address,
            users: folder.0.clone(),
            _folder: folder,
            state: Arc::new(Mutex::new(State {
                password: PASSWORD,
                role,
                asked: 0,
                connected: 0,
                info: String::new(),
                clients: String::new(),
                holds: 0,
                held_until: None,
                listens_on: String::new(),
                deaf_to_bind: 0,
            })),
            held: watch::Sender::new(false),
            cuts: watch::Sender::new(0),
            is_dying: watch::Sender::new(false),
        };
        let is_dying = server.is_dying.subscribe();
        let state = Arc::clone(&server.state);
        let (held, cuts) = (server.held.subscribe(), server.cuts.subscribe());
        tokio::spawn(async move {
            while let Some(stream) = calls.recv().await {
                if *is_dying.borrow() {
                    continue;
                }
                state.lock().unwrap().connected += 1;
                let mut cuts = cuts.clone();
                let conversation = serve(stream, Arc::clone(&state), held.clone());
                cuts.mark_unchanged();
                tokio::spawn(async move {
                    tokio::select! {
                        // Also when the server is dropped.
                        _ = cuts.changed() => {}
                        () = conversation => {}
                    }
                });
            }
        });
        server
    }

    /// Where an agent finds it.
    pub(crate) fn address(&self) -> settings::Server {
        settings::Server::Tcp(self.address)
    }

    pub(crate) fn asked(&self) -> usize {
        self.state.lock().unwrap().asked
    }

    pub(crate) fn connected(&self) -> usize {
        self.state.lock().unwrap().connected
    }

    /// Has it fail so often to listen where it is told to.
    pub(crate) fn refuse_to_listen(&self, times: usize) {
        self.state.lock().unwrap().deaf_to_bind = times;
    }

    pub(crate) fn listens_on(&self) -> String {
        self.state.lock().unwrap().listens_on.clone()
    }

    pub(crate) fn holds(&self) -> usize {
        self.state.lock().unwrap().holds
    }

    pub(crate) fn held_until(&self) -> Option<Instant> {
        self.state.lock().unwrap().held_until
    }

    pub(crate) fn info(&self) -> String {
        self.state.lock().unwrap().info.clone()
    }

    pub(crate) fn say_in_info(&self, info: String) {
        self.state.lock().unwrap().info = info;
    }

    pub(crate) fn list_clients(&self, clients: String) {
        self.state.lock().unwrap().clients = clients;
    }

    pub(crate) fn become_role(&self, role: Role) {
        self.state.lock().unwrap().role = role;
    }

    pub(crate) fn set_password(&self, password: &'static str) {
        self.state.lock().unwrap().password = password;
    }

    /// Answers nothing for a while, or again.
    pub(crate) fn hold(&self, held: bool) {
        self.held.send_replace(held);
    }

    /// Cuts all connections.
    pub(crate) fn cut(&self) {
        self.cuts.send_modify(|cuts| *cuts += 1);
    }

    /// Begins to end, as a process whose connections the kernel closes one after the other.
    pub(crate) fn begin_to_die(&self) {
        self.is_dying.send_replace(true);
        self.cut();
    }

    /// Is gone, as a process that ended.
    pub(crate) fn stop(&self) {
        LISTENERS.with_borrow_mut(|listeners| listeners.remove(&self.address.to_string()));
        self.cut();
    }
}

/// Answers on one connection of a server's.
async fn serve(stream: Stream, state: Arc<Mutex<State>>, mut held: watch::Receiver<bool>) {
    let mut talk = Talk::new(stream);
    while let Some(words) = talk.hear().await {
        if held.wait_for(|held| !held).await.is_err() {
            return;
        }
        let reply = {
            let mut state = state.lock().unwrap();
            state.asked += usize::from(words == ["ROLE"]);
            answer(&mut state, &words)
        };
        talk.say(&reply).await;
    }
}

fn answer(state: &mut State, words: &[String]) -> Frame {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["AUTH", "agent", password] if *password == state.password => Frame::ok(),
        ["AUTH", ..] => Frame::error("WRONGPASS invalid username-password pair"),
        ["PING"] => Frame::simple("PONG"),
        ["INFO", "replication"] => Frame::bulk(state.info.clone()),
        ["INFO", "clients"] => Frame::bulk(format!(
            "connected_clients:{}",
            state.clients.lines().count()
        )),
        ["CLIENT", "LIST", ..] => Frame::bulk(state.clients.clone()),
        ["CONFIG", "GET", name @ "repl-ping-replica-period"] => {
            Frame::command([(*name).to_owned(), HEARTBEAT_SECONDS.to_string()].map(Bytes::from))
        }
        ["CONFIG", "SET", "bind", _] if state.deaf_to_bind > 0 => {
            state.deaf_to_bind -= 1;
            state.listens_on.clear();
            Frame::error("ERR CONFIG SET failed - Failed to bind to specified addresses.")
        }
        ["CONFIG", "SET", "bind", addresses] => {
            (*addresses).clone_into(&mut state.listens_on);
            Frame::ok()
        }
        ["CLIENT", "PAUSE", span, "WRITE"] => {
            let until = Instant::now() + Duration::from_millis(span.parse().unwrap());
            state.holds += 1;
            state.held_until = state.held_until.max(Some(until));
            Frame::ok()
        }
        ["ROLE"] => match *state.role {
            ["master", replicas] => Frame::Array(vec![
                Frame::bulk("master"),
                Frame::Integer(1),
                Frame::Array(vec![Frame::Null; replicas.parse().unwrap()]),
            ]),
            [error] => Frame::error(error),
            _ => Frame::Array(state.role.iter().copied().map(Frame::bulk).collect()),
        },
        _ => Frame::error("NOPERM this user has no permissions to run the command"),
    }
}

/// Answers whoever proves to be an agent.
async fn converse(stream: Stream, answer: impl Fn(&[String]) -> Frame) {
    let mut talk = Talk::new(stream);
    let mut responder = Responder::default();
    while let Some(words) = talk.hear().await {
        let proof = responder.answer(&words, PASSWORD);
        talk.say(&proof.unwrap_or_else(|| answer(&words))).await;
    }
}

/// What a Duke says to a request; the next one for each request, the last one for ever.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Says {
    /// An answer to DUKE HANDOVER.
    Line(&'static str),
    /// It begins the hand-over: the server becomes this, at once.
    Begins(Role),
    /// It closes the connection.
    Closes,
    /// It never answers.
    Nothing,
}

/// Dukes behind one address, who do as a test says.
#[derive(Debug)]
pub(crate) struct Obedient {
    pub(crate) address: String,
    /// Everything they were asked after the proof.
    heard: Arc<Mutex<Vec<String>>>,
}

impl Obedient {
    /// Those who say this, one after the other, and know of so many nodes besides the master.
    pub(crate) fn start(server: &Server, lines: &[Says], others: usize) -> Self {
        let (address, mut calls) = listen();
        let heard = Arc::new(Mutex::new(Vec::new()));
        let dukes = Self {
            address: address.to_string(),
            heard: Arc::clone(&heard),
        };
        let lines: VecDeque<Says> = lines.iter().copied().collect();
        let lines = Arc::new(Mutex::new(lines));
        let state = Arc::clone(&server.state);
        tokio::spawn(async move {
            while let Some(stream) = calls.recv().await {
                let (lines, state) = (Arc::clone(&lines), Arc::clone(&state));
                let heard = Arc::clone(&heard);
                tokio::spawn(async move {
                    let mut talk = Talk::new(stream);
                    let mut responder = Responder::default();
                    while let Some(words) = talk.hear().await {
                        let password = state.lock().unwrap().password;
                        if let Some(reply) = responder.answer(&words, password) {
                            talk.say(&reply).await;
                            continue;
                        }
                        match duke_turn(&words, &lines, &state, others, &heard) {
                            Turn::Say(reply) => talk.say(&reply).await,
                            Turn::Hang => std::future::pending().await,
                            Turn::Close => return,
                        }
                    }
                });
            }
        });
        dukes
    }

    /// What they were asked after the proof.
    pub(crate) fn heard(&self) -> Vec<String> {
        self.heard.lock().unwrap().clone()
    }
}

/// What a Duke does next.
enum Turn {
    Close,
    Hang,
    Say(Frame),
}

fn duke_turn(
    words: &[String],
    lines: &Mutex<VecDeque<Says>>,
    state: &Mutex<State>,
    others: usize,
    heard: &Mutex<Vec<String>>,
) -> Turn {
    heard.lock().unwrap().push(words.join(" "));
    if words.first().is_some_and(|command| command == "SENTINEL") {
        return Turn::Say(Frame::Array(vec![Frame::Null; others]));
    }
    let mut lines = lines.lock().unwrap();
    let next = match lines.len() {
        1 => lines.front().copied(),
        _ => lines.pop_front(),
    };
    match next.unwrap() {
        Says::Begins(role) => {
            state.lock().unwrap().role = role;
            Turn::Say(Frame::ok())
        }
        Says::Closes => Turn::Close,
        Says::Line(line) => Turn::Say(Frame::error(line)),
        Says::Nothing => Turn::Hang,
    }
}

/// The other end of a connection of the agent's.
struct Talk {
    stream: Stream,
    decoder: RequestDecoder,
    buffer: BytesMut,
}

impl Talk {
    fn new(stream: Stream) -> Self {
        Self {
            stream,
            decoder: RequestDecoder::new(RequestLimit::default()),
            buffer: BytesMut::new(),
        }
    }

    async fn hear(&mut self) -> Option<Vec<String>> {
        loop {
            if let Some(words) = self.decoder.decode(&mut self.buffer).unwrap() {
                let text = |word: Bytes| String::from_utf8(word.to_vec()).unwrap();
                return Some(words.into_iter().map(text).collect());
            }
            if !matches!(self.stream.read_buf(&mut self.buffer).await, Ok(1..)) {
                return None;
            }
        }
    }

    async fn say(&mut self, reply: &Frame) {
        let mut bytes = BytesMut::new();
        encode(reply, Protocol::Resp2, &mut bytes);
        // The other side may be gone, which is the point of some tests.
        drop(self.stream.write_all(&bytes).await);
    }
}
