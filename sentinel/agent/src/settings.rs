//! Parses the agent's command line: the server's command, and where to find the server, the Dukes and the password.
//!
//! No option holds a secret. The password is read from a file.

use std::ffi::OsString;
use std::fmt;
use std::net::{AddrParseError, IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use thiserror::Error;

pub(crate) use self::environment::{Environment, ShardVariables};

mod environment;

/// What the command line asks for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Arguments {
    /// Print the usage text.
    Help,
    /// Wait for a termination signal, and run the forwarder if one is configured.
    Idle,
    /// Copy the program into this directory.
    Install(PathBuf),
    /// Ask the agent at this socket to stop, and wait until its server may be stopped.
    PreStop(PathBuf),
    /// Run a server.
    Run(Box<Settings>),
    /// Print the version.
    Version,
}

/// Where the agent finds its server.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Server {
    /// A Unix socket, for example of a server whose port accepts only TLS.
    Socket(PathBuf),
    /// A local TCP address.
    Tcp(SocketAddr),
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(path) => path.display().fmt(f),
            Self::Tcp(address) => address.fmt(f),
        }
    }
}

impl FromStr for Server {
    type Err = AddrParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.starts_with('/') {
            return Ok(Self::Socket(text.into()));
        }
        text.parse().map(Self::Tcp)
    }
}

/// The agent's settings from the command line.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Settings {
    /// The IP address by which the Dukes know the server. The agent serves HTTP on it.
    pub announce_ip: IpAddr,
    /// Where the cgroup file system is mounted.
    pub cgroup: PathBuf,
    /// The server's program and its arguments.
    pub command: Vec<OsString>,
    /// The server's data directory. Without it, the agent records no lineage and attempts no recovery.
    pub data: Option<PathBuf>,
    /// `HOST:PORT` of the Dukes. Each connection may reach another one.
    pub dukes: String,
    /// A file with the number of replicas that a master needs until it has reached the Dukes. Without that file, such a master
    /// accepts writes without a lease.
    pub followers: Option<PathBuf>,
    /// The time from a request to stop until the server and the agent are killed.
    pub grace_period: Duration,
    /// Directories whose `*.so` files the server loads as modules.
    pub modules: Vec<PathBuf>,
    /// The HTTP port.
    pub port: u16,
    /// The socket at which `pre-stop` finds the agent.
    pub pre_stop: Option<PathBuf>,
    /// The maximum number of consecutive server restarts, after which the agent exits.
    pub restarts: u32,
    /// The server's address.
    pub server: Server,
    /// A shell script that runs concurrently with the handover, before the server is stopped.
    pub shutdown: Option<PathBuf>,
    /// The directory with the certificate that the agent uses while the server replicates over TLS.
    pub tls: Option<PathBuf>,
    /// The server's TLS port, if it has one.
    pub tls_port: Option<u16>,
    /// The folder with the password, in the file `agent`.
    pub users: PathBuf,
}

impl Settings {
    /// Where the Dukes find the server.
    #[must_use]
    pub const fn announced(&self) -> SocketAddr {
        let port = match &self.server {
            Server::Socket(_) => SERVER_PORT,
            Server::Tcp(address) => address.port(),
        };
        SocketAddr::new(self.announce_ip, port)
    }

    /// The address at which processes in the pod reach the server's ports.
    pub(crate) const fn loopback(&self) -> IpAddr {
        match &self.server {
            Server::Socket(_) => IpAddr::V4(Ipv4Addr::LOCALHOST),
            Server::Tcp(address) => address.ip(),
        }
    }
}

/// An invalid command line.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
pub enum ArgumentError {
    /// A value that does not fit its option.
    #[error("invalid value '{value}' for {option}: expected {wanted}")]
    BadValue {
        /// The option.
        option: String,
        /// The value.
        value: String,
        /// The expected form of the value.
        wanted: &'static str,
    },
    /// A required option is missing.
    #[error("{0} is missing; --help lists all options")]
    Missing(&'static str),
    /// An option lacks its value.
    #[error("{0} needs a value")]
    NoValue(String),
    /// An unknown option.
    #[error("unknown option '{0}'; --help lists all options")]
    Unknown(String),
}

/// The servers' default port.
const SERVER_PORT: u16 = 6379;

/// The usage text.
pub const USAGE: &str =
    "Usage: duke-agent --announce-ip IP --dukes HOST:PORT --users FOLDER [OPTION VALUE]... -- COMMAND [ARGUMENT]...
       duke-agent install FOLDER
       duke-agent idle
       duke-agent pre-stop SOCKET

Runs COMMAND, a Redis or Valkey server, and exits with its exit code.

Options:
  --announce-ip IP        Address by which the Dukes know the server; the agent serves HTTP on it
  --dukes HOST:PORT       Address of the Dukes
  --users FOLDER          Directory with the agent's password (file `agent`) and, optionally, the server's users.acl
  --cgroup FOLDER         Mount point of the cgroup file system (default /sys/fs/cgroup)
  --data FOLDER           The server's data directory; enables the lineage file and automatic recovery
  --followers FILE        File with the number of replicas that a master needs until it first reaches the Dukes;
                          a file `gate` beside it opens the gate for synchronous replication
  --grace-period SECONDS  Time available for switchover and shutdown (default 30)
  --modules FOLDER        Load every *.so file in this directory as a module; repeatable
  --port PORT             HTTP port for /ready and /metrics, the same for all agents of a group (default 26381)
  --pre-stop SOCKET       Unix socket on which to listen for `pre-stop`
  --restarts NUMBER       Maximum consecutive restarts of the server (default 5)
  --server IP:PORT        Address or Unix socket path of the server (default 127.0.0.1:6379)
  --shutdown FILE         Script to run with /bin/sh before stopping the server
  --tls FOLDER            Directory with tls.crt, tls.key, ca.crt and duke.names; used while the server replicates over TLS
  --tls-port PORT         The server's TLS port
  -h, --help              Print help
  -v, --version           Print the version

Environment:
  DUKE_AGENT_CONTROL_HOST=HOST:PORT    A name that always resolves, to tell a deleted group from a DNS outage
  DUKE_AGENT_EPHEMERAL=true            Skip the final snapshot, and delete an outdated one, if another master has the data
  DUKE_AGENT_FORWARDER=SOCKET          Unix socket on which `idle` listens, and to which the agent connects
  DUKE_AGENT_MASTER_SERVICE=HOST:PORT  After a switchover, forward clients while this address still routes here
  DUKE_AGENT_ONE_POD=true              Before a master without a replica stops, wait for the operator to add one
  DUKE_AGENT_SHARD_ID=HEX              Run a server of this shard in Cluster mode; 40 hexadecimal digits
  DUKE_AGENT_SLOTS=FILE                File with the shard's slots, such as 0-5460,6000; required for a shard
  DUKE_AGENT_PLACEHOLDER=FILE          File with the IP:PORT to replicate from while the shard has no master

Commands:
  install   Copy this program into FOLDER
  idle      Wait for SIGTERM or SIGINT; with DUKE_AGENT_FORWARDER, forward clients when a master's agent is killed
  pre-stop  Ask the agent at SOCKET to switch over, and wait for it; a signal to the agent then stops the server at once
";

/// Parses the arguments after the program's name.
///
/// # Errors
///
/// An option is unknown or missing, or has an invalid value.
pub fn parse(words: impl IntoIterator<Item = OsString>) -> Result<Arguments, ArgumentError> {
    let mut words = words.into_iter().peekable();
    if words.next_if(|word| word == "idle").is_some() {
        return Ok(Arguments::Idle);
    }
    if let Some(verb) = words.next_if(|word| word == "install" || word == "pre-stop") {
        let missing = || ArgumentError::NoValue(verb.to_string_lossy().into_owned());
        let path = words.next().map(PathBuf::from).ok_or_else(missing)?;
        return Ok(if verb == "install" {
            Arguments::Install(path)
        } else {
            Arguments::PreStop(path)
        });
    }
    let options = words.by_ref().take_while(|word| word != "--");
    let options: Vec<_> = options
        .map(|word| word.to_string_lossy().into_owned())
        .collect();
    parse_options(options.into_iter(), words.collect())
}

fn parse_options(
    mut words: impl Iterator<Item = String>,
    command: Vec<OsString>,
) -> Result<Arguments, ArgumentError> {
    let (mut announce_ip, mut data, mut dukes, mut followers) = (None, None, None, None);
    let (mut pre_stop, mut shutdown, mut tls, mut users) = (None, None, None, None);
    let (mut cgroup, mut modules) = (PathBuf::from("/sys/fs/cgroup"), Vec::new());
    let mut grace_period = Duration::from_secs(30);
    let (mut port, mut restarts, mut tls_port) = (26381, 5, None);
    let mut server = Server::Tcp((Ipv4Addr::LOCALHOST, SERVER_PORT).into());
    while let Some(option) = words.next() {
        match option.as_str() {
            "-h" | "--help" => return Ok(Arguments::Help),
            "-v" | "--version" => return Ok(Arguments::Version),
            "--announce-ip" | "--data" | "--dukes" | "--followers" | "--grace-period"
            | "--port" | "--pre-stop" | "--restarts" | "--server" | "--shutdown" | "--tls"
            | "--tls-port" | "--users" | "--cgroup" | "--modules" => {}
            _ => return Err(ArgumentError::Unknown(option)),
        }
        let Some(value) = words.next() else {
            return Err(ArgumentError::NoValue(option));
        };
        match option.as_str() {
            "--announce-ip" => announce_ip = Some(read(&option, &value, "an IP address")?),
            "--cgroup" => cgroup = PathBuf::from(value),
            "--data" => data = Some(PathBuf::from(value)),
            "--dukes" => {
                let given = value.rsplit_once(':');
                let fits = given.is_some_and(|(host, port)| {
                    !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0)
                });
                if !fits {
                    return Err(bad(&option, &value, "HOST:PORT"));
                }
                dukes = Some(value);
            }
            "--followers" => followers = Some(PathBuf::from(value)),
            "--grace-period" => {
                grace_period = Duration::from_secs(read::<u32>(&option, &value, "seconds")?.into());
            }
            "--modules" => modules.push(PathBuf::from(value)),
            "--port" => port = read(&option, &value, "a port")?,
            "--pre-stop" => pre_stop = Some(PathBuf::from(value)),
            "--restarts" => restarts = read(&option, &value, "a number")?,
            "--server" => server = read(&option, &value, "IP:PORT or a path")?,
            "--shutdown" => shutdown = Some(PathBuf::from(value)),
            "--tls" => tls = Some(PathBuf::from(value)),
            "--tls-port" => tls_port = Some(read(&option, &value, "a port")?),
            _ => users = Some(PathBuf::from(value)),
        }
    }
    let command = Some(command).filter(|words| !words.is_empty());
    Ok(Arguments::Run(Box::new(Settings {
        announce_ip: announce_ip.ok_or(ArgumentError::Missing("--announce-ip"))?,
        cgroup,
        data,
        dukes: dukes.ok_or(ArgumentError::Missing("--dukes"))?,
        followers,
        grace_period,
        modules,
        port,
        pre_stop,
        restarts,
        server,
        shutdown,
        tls,
        tls_port,
        users: users.ok_or(ArgumentError::Missing("--users"))?,
        command: command.ok_or(ArgumentError::Missing("the server's command after --"))?,
    })))
}

fn read<T: FromStr>(option: &str, value: &str, wanted: &'static str) -> Result<T, ArgumentError> {
    value.parse().map_err(|_| bad(option, value, wanted))
}

fn bad(option: &str, value: &str, wanted: &'static str) -> ArgumentError {
    ArgumentError::BadValue {
        option: option.to_owned(),
        value: value.to_owned(),
        wanted,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Arguments, ArgumentError> {
        parse(line.split(' ').map(OsString::from))
    }

    #[test]
    fn what_is_not_said_has_a_default() {
        let line = "--announce-ip fd00::7 --dukes duke-shop:26379 --users /etc/agent -- server";
        let expected = Settings {
            announce_ip: "fd00::7".parse().unwrap(),
            command: vec!["server".into()],
            cgroup: "/sys/fs/cgroup".into(),
            data: None,
            modules: Vec::new(),
            dukes: "duke-shop:26379".to_owned(),
            followers: None,
            grace_period: Duration::from_secs(30),
            port: 26381,
            pre_stop: None,
            restarts: 5,
            server: "127.0.0.1:6379".parse().unwrap(),
            shutdown: None,
            tls: None,
            tls_port: None,
            users: "/etc/agent".into(),
        };
        let socket = Settings {
            server: "/run/redis.sock".parse().unwrap(),
            ..expected.clone()
        };
        assert_eq!(socket.announced(), expected.announced());
        assert_eq!(expected.announced(), "[fd00::7]:6379".parse().unwrap());
        assert_eq!(parsed(line), Ok(Arguments::Run(Box::new(expected))));
    }

    #[test]
    fn what_cannot_be_obeyed_is_refused_by_name() {
        for (line, said) in [
            ("--announce-ip 10.0.0.7", "--dukes is missing"),
            ("--announce-ip $(POD_IP)", "expected an IP address"),
            ("--dukes 26379", "expected HOST:PORT"),
            ("--dukes duke-shop:http", "expected HOST:PORT"),
            ("--grace-period -1", "expected seconds"),
            ("--port 70000", "expected a port"),
            ("--server localhost", "expected IP:PORT"),
            ("--users", "--users needs a value"),
            ("--password secret", "unknown option '--password'"),
            ("install", "install needs a value"),
            ("--restarts often", "expected a number"),
            (
                "--announce-ip ::1 --dukes d:1 --users /u --",
                "the server's command after -- is missing",
            ),
        ] {
            let error = parsed(line).unwrap_err().to_string();
            assert!(error.contains(said), "{line}: {error}");
        }
    }

    #[test]
    fn a_servers_command_is_taken_as_it_is() {
        let line = "--announce-ip ::1 --dukes d:1 --users /u -- redis-server --port 1 -- --help";
        let Ok(Arguments::Run(settings)) = parsed(line) else {
            panic!("{:?}", parsed(line));
        };
        let words = ["redis-server", "--port", "1", "--", "--help"];
        assert_eq!(settings.command, words);
        assert_eq!(settings.port, 26381);
    }

    #[test]
    fn help_needs_nothing_else() {
        assert_eq!(parsed("--help"), Ok(Arguments::Help));
        assert_eq!(parsed("-v"), Ok(Arguments::Version));
    }
}
