//! The agent's port: whatever comes there is answered by HTTP or not at all, and the next one who asks is served.

use std::{
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream},
    panic,
    path::PathBuf,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use duke_agent::{
    http::{Endpoints, passwords::Passwords, serve_at},
    monitor::Monitor,
    settings::Server,
};

/// How long the agent may take to end a connection on which nothing more comes.
const PATIENCE: Duration = Duration::from_secs(10);
/// The name of the thread in which it runs.
const THREAD: &str = "agent";

/// Where the one agent of this process listens.
static PORT: LazyLock<io::Result<SocketAddr>> = LazyLock::new(start);
/// Its runtime would keep the panic of a connection's task to itself.
static HAS_PANICKED: AtomicBool = AtomicBool::new(false);

pub(crate) fn port(bytes: &[u8]) {
    let Ok(address) = *PORT else {
        panic!("the agent did not start: {:?}", *PORT);
    };
    let answer =
        ask(address, bytes, true).map(|answer| String::from_utf8_lossy(&answer).into_owned());
    let is_http = |answer: &String| answer.is_empty() || answer.starts_with("HTTP/1.");
    assert!(answer.as_ref().is_ok_and(is_http), "{answer:?}");
    let next = ask(address, b"GET /none HTTP/1.1\r\n\r\n", false);
    let is_served = |answer: &Vec<u8>| answer.starts_with(b"HTTP/1.1 404");
    assert!(next.as_ref().is_ok_and(is_served), "{next:?}");
    assert!(!HAS_PANICKED.swap(false, Ordering::Relaxed), "it panicked");
}

/// What is answered until the connection ends. After noise the agent is told that nothing more will come.
fn ask(address: SocketAddr, request: &[u8], is_noise: bool) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    // It may hang up on noise before it has heard all of it.
    if stream.write_all(request).is_ok() && is_noise {
        drop(stream.shutdown(Shutdown::Write));
    }
    let mut answer = Vec::new();
    match stream.read_to_end(&mut answer) {
        Err(error) if error.kind() != io::ErrorKind::ConnectionReset => Err(error),
        Ok(_) | Err(_) => Ok(answer),
    }
}

/// Starts an agent that has neither a server nor passwords. No page waits for long.
fn start() -> io::Result<SocketAddr> {
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        HAS_PANICKED.fetch_or(thread::current().name() == Some(THREAD), Ordering::Relaxed);
        report(panic);
    }));
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?;
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let listener = runtime.block_on(async { tokio::net::TcpListener::from_std(listener) })?;
    let endpoints = Endpoints {
        host: address.ip(),
        monitor: Arc::new(Monitor::new(Server::Tcp(address), PathBuf::new())),
        metrics: Arc::default(),
        passwords: Arc::new(Passwords::new(PathBuf::new())),
        lineage: None,
        relay: None,
        denied: AtomicBool::new(false),
    };
    let agent = thread::Builder::new().name(THREAD.to_owned());
    agent.spawn(move || runtime.block_on(serve_at(listener, None, endpoints)))?;
    Ok(address)
}
