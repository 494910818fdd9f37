//! Why Duke could not start, in the words of the stock server where that has some.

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
    /// No second process can be started.
    #[error("cannot daemonize")]
    Background(#[source] io::Error),
    /// A line of the configuration that cannot be obeyed; told as the stock server tells it.
    #[error("{}", fatal(.0))]
    Config(SettingsError),
    /// A line of a sentinel.conf that cannot be obeyed.
    #[error("{}", fatal_line(.0.line, &.0.text, &.0.reason))]
    Conf(ConfError),
    /// The folder to work in cannot be entered.
    #[error("Can't chdir to '{dir}'")]
    Dir {
        /// The folder.
        dir: String,
        /// What the operating system said.
        source: io::Error,
    },
    /// An address that cannot be listened on.
    #[error("Failed listening on port {port} (TCP), aborting")]
    Listen {
        /// The port.
        port: u16,
        /// Which address, and what the operating system said.
        source: ListenError,
    },
    /// A socket in the file system that cannot be listened on.
    #[error("Failed opening Unix socket, aborting")]
    Local(#[source] LocalError),
    /// What is wrong was said already: in the log file, or by the process that was to go to the background.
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
        /// What the operating system said.
        source: io::Error,
    },
    /// The signals of the operating system cannot be heard.
    #[error("cannot install signal handlers")]
    Signal(#[source] io::Error),
    /// A password that cannot be read.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// A state that is whole but makes no sense.
    #[error("the state file {}", path.display())]
    State {
        /// The file.
        path: PathBuf,
        /// What makes no sense.
        source: DurableError,
    },
    /// A state file that cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A word behind `bind` that is no address, and no name of one.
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
        /// What the operating system said.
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
