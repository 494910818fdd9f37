//! Reads the passwords of managed mode from a directory with one file per user, the layout of a mounted Secret. Clients' passwords
//! are stored as hashes, in one more file.
//!
//! The directory is read at startup and then polled, because the kubelet updates it when the Secret changes. A trailing line break,
//! which editors and `echo` add, is not part of a password.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use duke_core::{ErrandInput, Secrets};
use thiserror::Error;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::{info, warn};

/// A password file that cannot be used.
#[derive(Debug, Error)]
pub enum SecretError {
    /// The file is empty.
    #[error("the password file {} is empty", path.display())]
    Empty {
        /// The file.
        path: PathBuf,
    },
    /// There is no such file.
    #[error("the password file {} does not exist; `duke users` names its folder", path.display())]
    Missing {
        /// The file.
        path: PathBuf,
    },
    /// The file exists, but is unreadable or not UTF-8.
    #[error("cannot read the password file {}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
}

/// The file with the hashes of clients' passwords.
const CLIENTS: &str = "clients.sha256";
/// The content of that file if clients need no password.
const OPEN: &str = "nopass";
/// The polling interval. The files are in memory, and the kubelet takes up to a minute to update them anyway.
const PERIOD: Duration = Duration::from_secs(2);

/// Reads the passwords of all users. If no directory is configured there are none, and no user can log in.
pub(crate) fn all(folder: &Path) -> Result<Secrets, SecretError> {
    if folder.as_os_str().is_empty() {
        return Ok(Secrets::default());
    }
    Ok(Secrets {
        data: read(folder, "duke")?,
        admin: read(folder, "operator")?,
        peer: read(folder, "peer")?,
        agent: read_optional(folder, "agent")?,
        clients: read_hashes(folder)?,
    })
}

/// The hashes of clients' passwords, one per line. `None` if clients need no password.
fn read_hashes(folder: &Path) -> Result<Option<BTreeSet<String>>, SecretError> {
    let path = folder.join(CLIENTS);
    match fs::read_to_string(&path) {
        Ok(text) if text.trim() == OPEN => Ok(None),
        Ok(text) => Ok(Some(text.lines().map(str::to_owned).collect())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(SecretError::Unreadable { path, source }),
    }
}

/// Polls the directory, and reports whenever its passwords differ from the `known` ones. Unusable files change nothing, and each
/// error is logged once.
pub(crate) async fn watch(
    folder: PathBuf,
    mut known: Secrets,
    changes: mpsc::UnboundedSender<ErrandInput>,
) {
    let mut trouble = String::new();
    while !changes.is_closed() {
        sleep(PERIOD).await;
        // The folder may be on a disk that hangs.
        let folder = folder.clone();
        let Ok(read) = spawn_blocking(move || all(&folder)).await else {
            return;
        };
        match read {
            Ok(present) => {
                trouble.clear();
                if present != known {
                    info!("read changed passwords");
                    known = present.clone();
                    // This fails only while the process is shutting down.
                    drop(changes.send(ErrandInput::SecretsChanged(Box::new(present))));
                }
            }
            Err(error) => {
                let reason = error.to_string();
                if reason != trouble {
                    warn!(%reason, "could not reload the passwords; keeping the current ones");
                    trouble = reason;
                }
            }
        }
    }
}

/// Reads the password of `user` in `folder`.
///
/// # Errors
///
/// The file is missing, unreadable or empty.
fn read(folder: &Path, user: &str) -> Result<String, SecretError> {
    let path = folder.join(user);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Err(SecretError::Missing { path });
        }
        Err(source) => return Err(SecretError::Unreadable { path, source }),
    };
    let password = text.trim_end_matches(['\r', '\n']);
    if password.is_empty() {
        return Err(SecretError::Empty { path });
    }
    Ok(password.to_owned())
}

/// Reads the password of an optional `user`. Returns an empty string if the file does not exist.
///
/// # Errors
///
/// The file exists, but is unreadable or empty.
fn read_optional(folder: &Path, user: &str) -> Result<String, SecretError> {
    match read(folder, user) {
        Err(SecretError::Missing { .. }) => Ok(String::new()),
        read => read,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_need_a_password_only_where_there_is_a_list_of_them() {
        let folder = std::env::temp_dir().join(format!("duke-clients-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        let absent = read_hashes(&folder).unwrap();
        let read = ["nopass\n", "ab\ncd\n", ""].map(|text| {
            fs::write(folder.join(CLIENTS), text).unwrap();
            read_hashes(&folder).unwrap().map(|hashes| hashes.len())
        });
        fs::remove_dir_all(&folder).unwrap();
        assert_eq!((absent, read), (None, [None, Some(2), Some(0)]));
    }

    #[test]
    fn a_line_end_is_no_part_of_a_password() {
        let folder = std::env::temp_dir().join(format!("duke-secret-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("duke"), "se cret \r\n").unwrap();
        fs::write(folder.join("peer"), "\n").unwrap();
        let duke = read(&folder, "duke");
        let peer = read(&folder, "peer");
        let operator = read(&folder, "operator");
        let optional = ["operator", "duke", "peer"].map(|user| read_optional(&folder, user));
        fs::remove_dir_all(&folder).unwrap();
        assert_eq!(duke.unwrap(), "se cret ");
        assert!(matches!(peer, Err(SecretError::Empty { .. })));
        assert!(matches!(operator, Err(SecretError::Missing { .. })));
        let [absent, present, empty] = optional;
        assert_eq!(absent.unwrap(), "");
        assert_eq!(present.unwrap(), "se cret ");
        assert!(matches!(empty, Err(SecretError::Empty { .. })));
    }
}
