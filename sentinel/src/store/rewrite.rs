//! Rewrites a file that users also edit, so that a crash leaves either the old or the new text.
//!
//! Normally a temporary file with the same owner, group and mode is renamed over it. That fails if the file is a mount point, its
//! directory is not writable, or it belongs to another user. The file is then rewritten in place:
//!
//! 1. Append a copy of the new text as comments, with a checksum, and sync it.
//! 2. Overwrite the old text, and sync it.
//! 3. Truncate the file to remove the copy.
//!
//! After a crash, `recover` uses the copy if it is intact. Otherwise it uses the text before the copy, which is still unchanged.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use tracing::warn;

use super::{checksum, folder};

/// The line above a copy.
const HEAD: &[u8] =
    b"# Duke is writing this file. If these lines stay, it was interrupted: they count, not those above.";
/// The prefixes of a copy's lines, and of its checksum line.
const LINE: &[u8] = b"#> ";
const SUM: &[u8] = b"#= ";
/// The temporary file's mode until it gets the original's, because it may contain passwords.
const PRIVATE: u32 = 0o600;
/// How many replaced files are kept open, which covers the writes of one failover.
const REPLACED_MAX: usize = 4;

/// A file that is rewritten repeatedly.
#[derive(Debug)]
pub(crate) struct Rewriter {
    path: PathBuf,
    /// Whether replacing the file has failed, so that it is rewritten in place.
    in_place: bool,
    /// Replaced files that are still open. Closing them frees their blocks, which can take as long as a sync.
    replaced: Vec<File>,
}

impl Rewriter {
    pub(crate) fn new(path: &Path) -> Self {
        // Resolve symbolic links, so that the target is replaced and the link stays.
        let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        Self {
            path,
            in_place: false,
            replaced: Vec::new(),
        }
    }

    /// Returns when the new text is on disk.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        if !self.in_place {
            let Err(reason) = self.replace(bytes) else {
                return Ok(());
            };
            if !self.path.exists() {
                return Err(reason);
            }
            write_in_place(&self.path, bytes)?;
            self.in_place = true;
            warn!(path = %self.path.display(), %reason, "cannot replace the file atomically; writing it in place");
            return Ok(());
        }
        write_in_place(&self.path, bytes)
    }

    fn replace(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.replaced.len() < REPLACED_MAX {
            self.replaced.extend(File::open(&self.path));
        }
        replace(&self.path, bytes).or_else(|_| {
            // The open files use disk space and descriptors, and some file systems cannot replace an open file.
            self.replaced.clear();
            replace(&self.path, bytes)
        })
    }

    /// The replaced files, to be closed when no write is waiting for the disk.
    pub(super) fn take_replaced(&mut self) -> Vec<File> {
        std::mem::take(&mut self.replaced)
    }
}

/// Atomically and durably replaces the file at `path`.
pub(super) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    // Open the directory first, because the rename is not durable unless it can be synced.
    let folder = File::open(folder(path))?;
    let mut beside = path.as_os_str().to_owned();
    beside.push(".tmp");
    let beside = PathBuf::from(beside);
    // Remove a temporary file that a crash left behind, which may have any mode.
    drop(fs::remove_file(&beside));
    let replaced = take_place(path, &beside, bytes);
    if replaced.is_err() {
        drop(fs::remove_file(&beside));
    }
    replaced?;
    folder.sync_all()
}

fn take_place(path: &Path, beside: &Path, bytes: &[u8]) -> io::Result<()> {
    let old = match fs::metadata(path) {
        Ok(old) => Some(old),
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => return Err(error),
    };
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    if old.is_some() {
        options.mode(PRIVATE);
    }
    let mut file = options.open(beside)?;
    if let Some(old) = old {
        let own = file.metadata()?;
        if (own.uid(), own.gid()) != (old.uid(), old.gid()) {
            // Only root can change a file's owner, and Debian's unit for redis-sentinel kills a process that tries.
            if !rustix::process::geteuid().is_root() {
                return Err(io::ErrorKind::PermissionDenied.into());
            }
            fchown(&file, Some(old.uid()), Some(old.gid()))?;
        }
        file.set_permissions(Permissions::from_mode(old.mode()))?;
    }
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(beside, path)
}

fn write_in_place(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).open(path)?;
    let old = file.metadata()?.len();
    let new = u64::try_from(bytes.len()).map_err(io::Error::other)?;
    file.seek(SeekFrom::End(0))?;
    let copied = file
        .write_all(&copy_behind(old, bytes))
        .and_then(|()| file.sync_all());
    if let Err(error) = copied {
        // Try to restore the original length.
        drop(file.set_len(old));
        return Err(error);
    }
    file.rewind()?;
    file.write_all(bytes)?;
    file.sync_all()?;
    file.set_len(new)?;
    file.sync_all()
}

/// The copy to append to a file of `old` bytes. It is padded so that the new text ends before the copy begins.
fn copy_behind(old: u64, bytes: &[u8]) -> Vec<u8> {
    let old = usize::try_from(old).unwrap_or(usize::MAX);
    let room = bytes.len().saturating_sub(old).saturating_add(1);
    let mut copy = vec![b'\n'; room];
    copy.extend_from_slice(HEAD);
    for line in bytes.split(|byte| *byte == b'\n') {
        copy.push(b'\n');
        copy.extend_from_slice(LINE);
        copy.extend_from_slice(line);
    }
    copy.push(b'\n');
    copy.extend_from_slice(SUM);
    copy.extend_from_slice(format!("{:08x}\n", checksum(bytes)).as_bytes());
    copy
}

/// The valid text of a file, at whichever point its rewrite was interrupted.
pub(crate) fn recover(bytes: Vec<u8>) -> Vec<u8> {
    let mut copy: Option<Vec<&[u8]>> = None;
    let mut whole = None;
    let mut untouched = None;
    let mut at = 0_usize;
    for line in bytes.split(|byte| *byte == b'\n') {
        if line == HEAD {
            untouched.get_or_insert(at);
            copy = Some(Vec::new());
        } else if let (Some(line), Some(copy)) = (line.strip_prefix(LINE), &mut copy) {
            copy.push(line);
        } else if let (Some(sum), Some(copy)) = (line.strip_prefix(SUM), copy.take()) {
            let text = copy.join(&b'\n');
            if sum == format!("{:08x}", checksum(&text)).as_bytes() {
                whole = Some(text);
            }
        }
        at = at.saturating_add(line.len()).saturating_add(1);
    }
    if let Some(text) = whole {
        return text;
    }
    // After a crash, a file can have its new length but zeros in place of the appended data.
    let hole = bytes.iter().position(|byte| *byte == 0);
    let Some(end) = untouched.into_iter().chain(hole).min() else {
        return bytes;
    };
    let text = bytes.get(..end).unwrap_or_default().trim_ascii_end();
    [text, b"\n"].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::tests::Folder;

    const OLD: &str = "port 1\nsentinel current-epoch 3\n";
    const NEWS: [&str; 2] = ["port 1\n", "port 1\n# longer ü\nsentinel current-epoch 4\n"];

    #[test]
    fn a_crash_at_any_byte_leaves_the_old_text_or_the_new_one() {
        let read = |bytes: Vec<u8>| String::from_utf8(recover(bytes)).unwrap();
        for new in NEWS {
            let copy = copy_behind(OLD.len().try_into().unwrap(), new.as_bytes());
            let whole = [OLD.as_bytes(), &copy].concat();
            for end in OLD.len()..whole.len() - 1 {
                assert!(read(whole[..end].to_vec()).starts_with(OLD), "{end}");
                let mut holed = whole[..end].to_vec();
                holed.resize(whole.len(), 0);
                assert!(read(holed).starts_with(OLD), "{end}");
            }
            for written in 0..=new.len() {
                let mut half = whole.clone();
                half[..written].copy_from_slice(&new.as_bytes()[..written]);
                assert_eq!(read(half), new, "{written}");
            }
        }
        assert_eq!(read(OLD.into()), OLD);
    }

    #[test]
    fn a_copy_of_a_later_crash_counts() {
        let first = [OLD.as_bytes(), &copy_behind(0, b"first\n")].concat();
        let length = first.len().try_into().unwrap();
        let second = [&first[..], &copy_behind(length, b"second\n")].concat();
        assert_eq!(recover(second), b"second\n");
    }

    #[test]
    fn a_file_that_cannot_be_replaced_is_written_in_place() {
        let folder = Folder::new("in-place");
        let path = folder.state();
        fs::write(&path, OLD).unwrap();
        let before = fs::metadata(&path).unwrap().ino();
        // Nothing can take the place of a folder that is not empty.
        fs::create_dir_all(path.with_extension("state.tmp").join("x")).unwrap();
        let mut rewriter = Rewriter::new(&path);
        for new in NEWS {
            rewriter.write(new.as_bytes()).unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), new);
        }
        assert_eq!(fs::metadata(&path).unwrap().ino(), before);
    }

    #[test]
    fn only_a_few_replaced_files_are_kept_and_none_beyond_a_failure() {
        let folder = Folder::new("replaced");
        let mut rewriter = Rewriter::new(&folder.state());
        for _ in 0..3 * REPLACED_MAX {
            rewriter.write(OLD.as_bytes()).unwrap();
        }
        assert_eq!(rewriter.replaced.len(), REPLACED_MAX);
        fs::create_dir_all(folder.state().with_extension("state.tmp").join("x")).unwrap();
        rewriter.write(OLD.as_bytes()).unwrap();
        assert_eq!(rewriter.replaced.len(), 0);
    }

    #[test]
    fn the_mode_survives_and_a_link_stays_one() {
        let folder = Folder::new("mode");
        let (path, link) = (folder.state(), folder.state().with_extension("link"));
        fs::write(&path, OLD).unwrap();
        std::os::unix::fs::symlink(&path, &link).unwrap();
        for mode in [0o600, 0o640, 0o666] {
            fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
            Rewriter::new(&link).write(b"port 2\n").unwrap();
            assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, mode);
            assert_eq!(fs::read(&path).unwrap(), b"port 2\n");
        }
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
    }
}
