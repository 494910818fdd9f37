//! Real processes on loopback: servers, by themselves or below an agent.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use duke_resp::Frame;
pub(crate) use duke_testkit::poll::{PATIENCE, until as wait_for};
use duke_testkit::process::WITH_PARENT;
pub(crate) use duke_testkit::process::{children, send};
use duke_testkit::wire::{Wire, command, text};
use duke_testkit::{Folder, address::free_port, program};
use serde_json::Value;
use socket2::{Domain, Socket, Type};

/// The step by which the pause between retries grows.
const PAUSE: Duration = Duration::from_millis(5);
/// Where the agent's kubelet is: nobody else asks from there.
const KUBELET: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
/// A server's configuration, in the folder in which it runs.
const CONFIGURATION: &str = "it.conf";

/// An agent and its server, before they are started.
#[derive(Debug)]
pub(crate) struct Pod<'a> {
    pub(crate) name: &'a str,
    /// Where others find both. The server listens on loopback, too.
    pub(crate) ip: Ipv4Addr,
    /// The server's port.
    pub(crate) port: u16,
    /// The agent's port.
    pub(crate) http: u16,
    /// The port of the Dukes.
    pub(crate) dukes: u16,
    /// Further lines of the server's configuration.
    pub(crate) lines: &'a str,
    /// Further options of the agent.
    pub(crate) options: &'a [&'a str],
    /// The agent's environment variables, as `NAME=VALUE`.
    pub(crate) variables: &'a [&'a str],
    /// What starts the server.
    pub(crate) command: &'a [&'a str],
}

impl<'a> Pod<'a> {
    /// With a plain server, and without Dukes.
    pub(crate) fn named(name: &'a str) -> Self {
        Self {
            name,
            ip: Ipv4Addr::new(127, 0, 0, 3),
            port: free_port(),
            http: free_port(),
            dukes: free_port(),
            lines: "",
            options: &[],
            variables: &[],
            command: &["redis-server", CONFIGURATION],
        }
    }

    /// Starts the agent, and waits until it listens.
    pub(crate) fn start(&self) -> Process {
        let agent = self.launch();
        wait_for("the agent to listen", || {
            TcpStream::connect(agent.address()).is_ok()
        });
        agent
    }

    /// Starts the agent.
    pub(crate) fn launch(&self) -> Process {
        let Self { name, ip, .. } = self;
        self.configure();
        fs::write(folder(name).join("agent"), "secret\n").unwrap();
        let (dukes, server, port) = (self.dukes, self.port, self.http);
        let options = format!(
            "--announce-ip {ip} --dukes 127.0.0.1:{dukes} --grace-period 60 --port {port} --server 127.0.0.1:{server} --users ."
        );
        let options: Vec<&str> = options.split(' ').collect();
        let words = [&options, self.options, &["--"], &WITH_PARENT, self.command].concat();
        let words = [self.variables, &[env!("CARGO_BIN_EXE_duke-agent")], &words].concat();
        let mut agent = Process::start(name, port, "env", &words);
        (agent.ip, agent.server) = (*ip, (*ip, server).into());
        agent
    }

    /// Writes the configuration with which its server is started from now on.
    pub(crate) fn configure(&self) {
        let own = format!("127.0.0.1 {}", self.ip);
        let bind = own.strip_suffix(" 127.0.0.1").unwrap_or(&own);
        configure(self.name, self.port, bind, self.lines);
    }
}

/// A child that cannot outlive its test, in a folder that goes with it.
#[derive(Debug)]
pub(crate) struct Process {
    child: duke_testkit::Process,
    pub(crate) folder: PathBuf,
    ip: Ipv4Addr,
    pub(crate) port: u16,
    /// Where it listens if it is a server, or else where its server does.
    pub(crate) server: SocketAddr,
}

impl Deref for Process {
    type Target = duke_testkit::Process;

    fn deref(&self) -> &Self::Target {
        &self.child
    }
}

impl DerefMut for Process {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.child
    }
}

impl Process {
    fn start(name: &str, port: u16, program: &str, arguments: &[&str]) -> Self {
        // The agent starts the server, so a missing one would otherwise show as a timeout.
        program::find("redis-server");
        let folder = folder(name);
        let child = duke_testkit::Process::spawn(
            Command::new(program).args(arguments),
            Folder::temporary(&folder),
        );
        Self {
            child,
            folder,
            ip: Ipv4Addr::LOCALHOST,
            port,
            server: (Ipv4Addr::LOCALHOST, port).into(),
        }
    }

    /// A data server without an agent, with further lines of configuration.
    pub(crate) fn server(name: &str, port: u16, lines: &str) -> Self {
        configure(name, port, "127.0.0.1", lines);
        let server = Self::start(name, port, "redis-server", &[CONFIGURATION]);
        server.waits_for_server();
        server
    }

    /// Waits until its server answers.
    pub(crate) fn waits_for_server(&self) {
        wait_for("the server", || self.ask(&["PING"]).is_some());
    }

    pub(crate) fn address(&self) -> SocketAddr {
        SocketAddr::from((self.ip, self.port))
    }

    /// The processes whose parent it is, those that have ended and are not reaped included.
    pub(crate) fn children(&self) -> Vec<u32> {
        children(self.child.id())
    }

    /// Kills an agent's only child.
    pub(crate) fn kill_server(&self) {
        let [server] = self.children()[..] else {
            panic!("its children are {:?}", self.children());
        };
        send("KILL", server);
        wait_for("its end", || !self.children().contains(&server));
    }

    /// Its exit code, if it has ended.
    pub(crate) fn exit_code(&mut self) -> Option<i32> {
        let status = self.try_wait()?;
        assert!(status.code().is_some(), "{status}: {}", self.log());
        status.code()
    }

    /// Waits until it has ended by itself, with this exit code.
    pub(crate) fn ends_with(&mut self, code: i32) {
        wait_for("it to end", || self.exit_code().is_some());
        assert_eq!(self.exit_code(), Some(code), "{}", self.log());
    }

    /// A line of its `/proc/PID/status` that holds KiB.
    pub(crate) fn memory_kib(&self, line: &str) -> u64 {
        self.status_kib(line).unwrap()
    }

    /// What its server answers; nothing if that cannot be reached.
    pub(crate) fn ask(&self, words: &[&str]) -> Option<Frame> {
        ask(&mut TcpStream::connect(self.server).ok()?, words)
    }

    /// Asks the server on loopback, where the agent never relays.
    pub(crate) fn ask_directly(&self, words: &[&str]) -> Option<Frame> {
        // The agent may be moving the server's listener or disconnecting its clients.
        (0..20).find_map(|attempt| {
            sleep(PAUSE * attempt);
            ask(
                &mut TcpStream::connect((Ipv4Addr::LOCALHOST, self.server.port())).ok()?,
                words,
            )
        })
    }

    /// The server's `INFO`, or an empty string.
    pub(crate) fn info(&self) -> String {
        let reply = self.ask_directly(&["INFO"]);
        reply.as_ref().map(text).unwrap_or_default()
    }

    pub(crate) fn waits_for_info(&self, text: &str) {
        wait_for(text, || self.info().contains(text));
    }

    pub(crate) fn waits_for_lineage(&self, prefix: &str) {
        wait_for(prefix, || {
            self.get(&self.with_ticket("/lineage"))
                .1
                .starts_with(prefix)
        });
    }

    /// Waits until its log contains `text`.
    pub(crate) fn logs(&self, text: &str) {
        wait_for(text, || self.log().contains(text));
    }

    pub(crate) fn status(&self) -> Value {
        serde_json::from_str(&self.get(&self.with_ticket("/status")).1).unwrap()
    }

    pub(crate) fn incident(&self, kind: &str) -> Option<Value> {
        let status = self.status();
        status["incidents"]
            .as_array()?
            .iter()
            .find(|it| it["kind"] == kind)
            .cloned()
    }

    /// Waits for an incident of this kind, and returns its detail.
    pub(crate) fn reports(&self, kind: &str) -> String {
        wait_for(kind, || self.incident(kind).is_some());
        let incident = self.incident(kind).unwrap();
        assert!(incident["ageSeconds"].is_u64(), "{incident}");
        incident["detail"].as_str().unwrap().to_owned()
    }

    /// What an agent answers to the kubelet: status and body.
    pub(crate) fn get(&self, path: &str) -> (u16, String) {
        let mut stream = self.called_by_kubelet();
        let request = format!("GET {path} HTTP/1.1\r\nHost: pod\r\n\r\n");
        stream.write_all(request.as_bytes()).unwrap();
        let mut said = String::new();
        stream.read_to_string(&mut said).unwrap();
        let status = said.split(' ').nth(1).and_then(|word| word.parse().ok());
        let body = said.split_once("\r\n\r\n").map(|(_, body)| body.trim());
        (status.unwrap(), body.unwrap().to_owned())
    }

    /// A page's path as the operator asks for it.
    pub(crate) fn with_ticket(&self, path: &str) -> String {
        let query = duke_proof::ticket::query(self.address().ip(), &["secret"]);
        format!("{path}?{query}")
    }

    fn called_by_kubelet(&self) -> TcpStream {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.bind(&SocketAddr::from((KUBELET, 0)).into()).unwrap();
        socket
            .connect_timeout(&self.address().into(), PATIENCE)
            .unwrap();
        let stream = TcpStream::from(socket);
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream
    }

    /// Waits until `/ready` is answered with this status and a body that begins like this.
    pub(crate) fn becomes(&self, status: u16, body: &str) {
        wait_for(&format!("{status} {body}"), || {
            let said = self.get("/ready");
            said.0 == status && said.1.starts_with(body)
        });
    }
}

/// What a server answers on a connection; nothing if that ends.
pub(crate) fn ask(stream: &mut TcpStream, words: &[&str]) -> Option<Frame> {
    ask_within(PATIENCE, stream, words)
}

/// The same, if it answers so soon.
pub(crate) fn ask_within(
    patience: Duration,
    stream: &mut TcpStream,
    words: &[&str],
) -> Option<Frame> {
    stream.write_all(&command(words)).ok()?;
    answer(patience, stream)
}

/// The next answer on a connection.
pub(crate) fn answer(patience: Duration, stream: &mut TcpStream) -> Option<Frame> {
    stream.set_read_timeout(Some(patience)).ok()?;
    Wire::new(stream).receive().ok()
}

/// Writes a server's configuration, by which it obeys an agent.
fn configure(name: &str, port: u16, bind: &str, lines: &str) {
    let rights = "+ping +info +role +client|pause +config|get +config|set +client|kill +client|list +acl|list \
        +cluster|nodes +cluster|forget";
    let user = format!("user agent on >secret resetkeys resetchannels -@all {rights}");
    let conf =
        format!("port {port}\nbind {bind}\nsave \"\"\nrepl-diskless-sync-delay 0\n{user}\n{lines}");
    fs::write(folder(name).join(CONFIGURATION), conf).unwrap();
}

pub(crate) fn folder(name: &str) -> PathBuf {
    let name = format!("duke-agent-{name}-{}", std::process::id());
    let folder = std::env::temp_dir().join(name);
    fs::create_dir_all(&folder).unwrap();
    folder
}
