//! Replacing the text of a file that people write, too, so that a crash leaves the old text or the new one.
//!
//! As a rule a second file takes its place, with the owner, group and mode of the first. Where that cannot work (the
//! file is mounted alone, its folder may not be written, it belongs to somebody else) it is written in place: first a
//! copy of the new text goes behind the old one, as comments; when that is on disk the old text is overwritten, and then
//! the copy is cut off. Whoever reads the file after a crash goes by the copy if it is whole, and else by what stands
//! before it, which was not touched yet.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use tracing::warn;

use super::{checksum, folder};

/// The line above a copy.
const HEAD: &[u8] =
    b"# Duke is writing this file. If these lines stay, it was interrupted: they count, not those above.";
/// What every line of a copy begins with, and the line with its checksum.
const LINE: &[u8] = b"#> ";
const SUM: &[u8] = b"#= ";
/// Only the owner sees a file that has not got its mode yet: there may be passwords in it.
const PRIVATE: u32 = 0o600;
/// How many replaced files are kept open: as many as a failover leaves.
const REPLACED_MAX: usize = 4;

/// A file whose text is replaced again and again.
#[derive(Debug)]
pub(crate) struct Rewriter {
    path: PathBuf,
    /// No second file can take its place, as was found out.
    in_place: bool,
    /// Files that had the name before. Their blocks are freed when they are closed, which can take as long as a flush.
    replaced: Vec<File>,
}

impl Rewriter {
    pub(crate) fn new(path: &Path) -> Self {
        // A link stays one: what it leads to is replaced.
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
            // They take room and descriptors, and some file systems replace no file that is open.
            self.replaced.clear();
            replace(&self.path, bytes)
        })
    }

    /// The files that were replaced, to be closed when nobody waits for the disk.
    pub(super) fn take_replaced(&mut self) -> Vec<File> {
        std::mem::take(&mut self.replaced)
    }
}

/// Has a second file take the place of the one at `path`.
pub(super) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    // First of all: without it nothing would be sure to stay.
    let folder = File::open(folder(path))?;
    let mut beside = path.as_os_str().to_owned();
    beside.push(".tmp");
    let beside = PathBuf::from(beside);
    // One that a crash left behind, with whatever mode.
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
            // Nobody else can give a file away, and some are ended for trying (Debian's unit for redis-sentinel).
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
        // As it was, if that much can be done.
        drop(file.set_len(old));
        return Err(error);
    }
    file.rewind()?;
    file.write_all(bytes)?;
    file.sync_all()?;
    file.set_len(new)?;
    file.sync_all()
}

/// What goes behind a text of `old` bytes before it is overwritten: so far behind that the new one ends before it.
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

/// The text that counts in a file, whenever its writer was interrupted.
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
    // A file may have got longer before what was written there arrived.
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
