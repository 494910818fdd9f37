//! Blocking clients: one for RESP, which shows replies exactly as they were sent, and one for HTTP status pages.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use duke_proof::{Exchange, Nonce, Party, User};
use duke_resp::{BytesMut, Frame, ReplyDecoder, ReplyLimit, encode_command};

use crate::poll::PATIENCE;

/// One connection to a server or sentinel.
#[derive(Debug)]
pub struct Wire<S = TcpStream> {
    /// The underlying stream.
    pub stream: S,
    decoder: ReplyDecoder,
    buffer: BytesMut,
}

/// Opens a TCP connection. `timeout` also limits each read and write.
pub fn dial(address: SocketAddr, timeout: Duration) -> Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&address, timeout)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(timeout))?;
    stream.set_write_timeout(Some(timeout))?;
    Ok(stream)
}

impl Wire {
    /// Connects without TLS. `timeout` also limits each read and write.
    pub fn connect(address: SocketAddr, timeout: Duration) -> Result<Self> {
        dial(address, timeout).map(Self::new)
    }

    /// Lowers the timeout to half a second, for replies that are not expected.
    #[must_use]
    pub fn impatient(self) -> Self {
        let timeout = Some(Duration::from_millis(500));
        self.stream.set_read_timeout(timeout).unwrap();
        self.stream.set_write_timeout(timeout).unwrap();
        self
    }

    /// Connects and sends `AUTH`.
    pub fn login(
        address: SocketAddr,
        timeout: Duration,
        user: &str,
        password: &str,
    ) -> Result<Self> {
        let mut wire = Self::connect(address, timeout)?;
        wire.ask(&["AUTH", user, password])
            .context("could not log in")?;
        Ok(wire)
    }

    /// Connects to a Duke as `name`, and runs the exchange in which both sides prove that they know the password.
    pub fn prove(
        address: SocketAddr,
        timeout: Duration,
        (user, name): (User, &str),
        password: &str,
    ) -> Result<Self> {
        let mut wire = Self::connect(address, timeout)?;
        let (name, nonce) = (name.to_owned(), Nonce(7));
        let initiator = Party { name, nonce };
        let challenge = initiator.challenge(user);
        let reply = wire.ask(&challenge.each_ref().map(String::as_str))?;
        let responder = Party::answered(&reply).context("the Duke did not identify itself")?;
        let exchange = Exchange {
            group: "mymaster".to_owned(),
            user,
            initiator,
            responder,
        };
        let proof = exchange.prove(&[password]);
        let proof: Vec<&str> = proof.iter().map(String::as_str).collect();
        let reply = wire.ask(&proof)?;
        let proven = exchange.is_proven_by(&reply, &[password]);
        ensure!(proven, "the Duke's proof is wrong: {reply:?}");
        Ok(wire)
    }
}

impl<S: Read + Write> Wire<S> {
    /// Uses an open stream.
    pub fn new(stream: S) -> Self {
        Self {
            stream,
            decoder: ReplyDecoder::new(ReplyLimit::default()),
            buffer: BytesMut::new(),
        }
    }

    /// Sends a command and returns its reply. An error reply is an error.
    pub fn ask(&mut self, words: &[&str]) -> Result<Frame> {
        let reply = self.raw(words)?;
        if let Some(error) = reply.as_error() {
            bail!("{words:?} was answered {}", lossy(error));
        }
        Ok(reply)
    }

    /// Sends a command and returns its reply, even an error reply.
    pub fn raw(&mut self, words: &[&str]) -> Result<Frame> {
        self.send(&command(words))?;
        self.receive()
    }

    /// Sends bytes unchanged.
    pub fn send(&mut self, bytes: &[u8]) -> Result<()> {
        Ok(self.stream.write_all(bytes)?)
    }

    /// Waits for the next reply or push message.
    pub fn receive(&mut self) -> Result<Frame> {
        loop {
            if let Some(reply) = self.decoder.decode(&mut self.buffer)? {
                return Ok(reply);
            }
            let mut chunk = [0; 4096];
            let read = self.stream.read(&mut chunk)?;
            ensure!(read > 0, "the connection was closed");
            self.buffer.extend_from_slice(&chunk[..read]);
        }
    }

    /// Waits until the peer closes the connection. Fails if it sends data instead.
    pub fn closed(&mut self) -> Result<bool> {
        let mut chunk = [0; 64];
        match self.stream.read(&mut chunk) {
            Ok(0) => Ok(true),
            Ok(read) => bail!("received {:?} instead of the end", lossy(&chunk[..read])),
            Err(error) if error.kind() == ErrorKind::ConnectionReset => Ok(true),
            Err(error) => Err(error.into()),
        }
    }
}

/// Encodes a command.
pub fn command(words: &[&str]) -> BytesMut {
    let mut bytes = BytesMut::new();
    encode_command(words, &mut bytes);
    bytes
}

/// A string or integer reply as text. Empty for other replies.
pub fn text(frame: &Frame) -> String {
    let number = frame.as_integer().map(|number| number.to_string());
    let string = frame.as_text().map(|text| lossy(text));
    string.or(number).unwrap_or_default()
}

/// The [`text`] of each element of a reply, with nested arrays flattened.
pub fn texts(frame: &Frame) -> Vec<String> {
    match frame.as_array() {
        Some(elements) => elements.iter().flat_map(texts).collect(),
        None => vec![text(frame)],
    }
}

/// One value of a reply that lists names and values in turn.
pub fn field(frame: &Frame, name: &str) -> Option<String> {
    let mut pairs = frame.as_array()?.chunks_exact(2);
    pairs
        .find(|pair| text(&pair[0]) == name)
        .map(|pair| text(&pair[1]))
}

/// The body of an HTTP response.
pub fn http_get(address: SocketAddr, path: &str) -> String {
    let mut stream = dial(address, PATIENCE).unwrap();
    let request = format!("GET {path} HTTP/1.0\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let response = io::read_to_string(stream).unwrap();
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
