//! The errors that prevent Duke from starting. Their messages match those of Redis Sentinel where it has one.

use std::io;
use std::path::PathBuf;

use duke_core::DurableError;
use duke_core::sentinel_conf::ConfError;
use duke_core::settings::SettingsError;
use thiserror::Error;

use crate::connection::listener::{ListenError, LocalError};
use crate::connection::tls::TlsError;
use crate::secret::SecretError;
use crate::store::StoreError;

const FATAL: &str = concat!(
    "\n*** FATAL CONFIG FILE ERROR (Duke ",
    env!("CARGO_PKG_VERSION"),
    ") ***"
);

/// Why Duke could not start.
#[derive(Debug, Error)]
pub enum RunError {
    /// The daemon process could not be started.
    #[error("cannot daemonize")]
    Background(#[source] io::Error),
    /// An invalid configuration in managed mode, reported in Redis Sentinel's format.
    #[error("{}", fatal(.0))]
    Config(SettingsError),
    /// An invalid line in a sentinel.conf.
    #[error("{}", fatal_line(.0.line, &.0.text, &.0.reason))]
    Conf(ConfError),
    /// The working directory could not be changed.
    #[error("Can't chdir to '{dir}'")]
    Dir {
        /// The folder.
        dir: String,
        /// The I/O error.
        source: io::Error,
    },
    /// A TCP listener could not be opened.
    #[error("Failed listening on port {port} (TCP), aborting")]
    Listen {
        /// The port.
        port: u16,
        /// The address and the I/O error.
        source: ListenError,
    },
    /// The Unix socket could not be opened.
    #[error("Failed opening Unix socket, aborting")]
    Local(#[source] LocalError),
    /// The cause has already been reported, in the log file or by the daemon process.
    #[error("Duke could not start; see the log")]
    Told,
    /// The log file cannot be written.
    #[error("Can't open the log file")]
    Log(#[source] io::Error),
    /// A sentinel.conf that cannot be rewritten.
    #[error("Sentinel config file {} is not writable: {source}. Exiting...", path.display())]
    NotWritable {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// Signal handlers could not be installed.
    #[error("cannot install signal handlers")]
    Signal(#[source] io::Error),
    /// A password that cannot be read.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// The state file has a valid checksum, but invalid content.
    #[error("the state file {}", path.display())]
    State {
        /// The file.
        path: PathBuf,
        /// The parse error.
        source: DurableError,
    },
    /// A state file that cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// An argument of `bind` is neither an address nor a resolvable name.
    #[error(
        "cannot bind '{0}': it is not an IP address and does not resolve to an IPv4 address; correct the 'bind' directive"
    )]
    UnknownHost(String),
    /// TLS that cannot be set up as configured.
    #[error("Failed to configure TLS")]
    Tls(#[source] TlsError),
    /// The configuration file cannot be read.
    #[error("Fatal error, can't open config file '{}'", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
}

fn fatal(error: &SettingsError) -> String {
    match error {
        SettingsError::Line { line, text, reason } => fatal_line(*line, text, reason),
        SettingsError::Missing { .. } => format!("{FATAL}\n{error}"),
    }
}

fn fatal_line(line: usize, text: &str, reason: &str) -> String {
    format!("{FATAL}\nReading the configuration file, at line {line}\n>>> '{text}'\n{reason}")
}
