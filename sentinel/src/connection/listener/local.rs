//! Opens the Unix socket, with the configured permissions and group.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _, chown};
use std::path::{Path, PathBuf};

use duke_core::sentinel_conf::LocalConf;
use thiserror::Error;
use tokio::net::UnixListener;

/// The system's group database.
const GROUPS: &str = "/etc/group";

/// The Unix socket could not be created.
#[derive(Debug, Error)]
#[error("could not create the Unix socket '{}'", path.display())]
pub struct LocalError {
    path: PathBuf,
    source: io::Error,
}

/// Listens on a Unix socket, and replaces one that an earlier process left behind.
///
/// # Errors
///
/// The path is unusable or holds another kind of file, or the group does not exist.
pub(crate) fn listen_locally(conf: &LocalConf) -> Result<UnixListener, LocalError> {
    let path = PathBuf::from(&conf.path);
    let opened = || {
        let group = conf.group.as_deref().map(group_id).transpose()?;
        make_room(&path)?;
        let listener = UnixListener::bind(&path)?;
        if let Some(mode) = conf.permissions {
            fs::set_permissions(&path, Permissions::from_mode(mode))?;
        }
        if group.is_some() {
            chown(&path, None, group)?;
        }
        Ok(listener)
    };
    opened().map_err(|source| LocalError { path, source })
}

/// Removes a stale socket. Unlike Redis Sentinel, it refuses to remove any other kind of file.
fn make_room(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(found) if found.file_type().is_socket() => fs::remove_file(path),
        Ok(_) => Err(io::Error::new(
            io::ErrorKind::AlreadyExists,
            "the path exists and is not a socket; remove it or use another path",
        )),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// The ID of a group that is given by name or by number.
fn group_id(group: &str) -> io::Result<u32> {
    if let Ok(number) = group.parse() {
        return Ok(number);
    }
    let groups = fs::read_to_string(Path::new(GROUPS))?;
    // As group(5): name:password:number:members
    let numbered = |line: &str| {
        let mut fields = line.split(':');
        (fields.next() == Some(group)).then(|| fields.nth(1)?.parse().ok())?
    };
    groups
        .lines()
        .find_map(numbered)
        .ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, format!("no group '{group}'")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_socket_makes_room() {
        let path = std::env::temp_dir().join(format!("duke-room-{}", std::process::id()));
        fs::write(&path, "precious").unwrap();
        let conf = LocalConf {
            path: path.display().to_string(),
            ..LocalConf::default()
        };
        let refused = listen_locally(&conf).unwrap_err();
        assert_eq!(refused.source.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read_to_string(&path).unwrap(), "precious");
        fs::remove_file(&path).unwrap();
        make_room(&path).unwrap();
    }

    #[test]
    fn groups_have_numbers() {
        assert_eq!(group_id("root").unwrap(), 0);
        assert_eq!(group_id("42").unwrap(), 42);
        assert!(group_id("nobody knows it").is_err());
    }
}
