//! Splits an AOF between two commands, and replaces its beginning with a snapshot.
//!
//! The beginning becomes an AOF of its own that ends with `SAVE` and `SHUTDOWN`. The server runs both while it still loads, so it
//! expires no key whose deadline a later command extends, and never serves the incomplete data.

mod persisted;

use std::fs::{self, File};
use std::io::{
    self, BufRead as _, BufReader, ErrorKind, Read as _, Seek as _, SeekFrom, Write as _,
};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::lineage::log::{LIST, LOG, last_written};

/// The folder of the AOF that has only the beginning.
pub(super) const PART_FOLDER: &str = "replay-part";
/// The file to which the server saves that.
pub(super) const SAVED_BASE: &str = "temp-0.rdb";
/// The temporary file for the remaining commands. As with the snapshot, the agent removes this name before each start.
const SAVED_REST: &str = "temp-rewriteaof-0.aof";
/// Marks the name of a file with the rest of the commands.
const REST: &str = ".after-";
const PART: &str = "part.aof";
/// The last command does not exist, so that the load fails if the server has not exited.
const ENDING: &[u8] = b"*1\r\n$4\r\nSAVE\r\n*3\r\n$8\r\nSHUTDOWN\r\n$6\r\nNOSAVE\r\n$3\r\nNOW\r\n*1\r\n$5\r\nABORT\r\n";
/// Longer than any header, and than the words that matter here.
const WORD_MAX: u64 = 32;

/// A line of the manifest: `file NAME seq NUMBER type KIND`, and further fields.
#[derive(Clone, Debug)]
struct Entry {
    name: String,
    sequence: u64,
    line: String,
}

#[derive(Debug)]
pub(super) struct Aof {
    folder: PathBuf,
    base: Option<Entry>,
    increments: Vec<Entry>,
}

/// An AOF whose beginning a server is to load.
#[derive(Debug)]
pub(super) struct Part {
    aof: Aof,
    /// The index of the file in which the rest begins.
    file: usize,
    cut: Cut,
}

/// A place between two commands, outside a transaction.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
struct Cut {
    offset: u64,
    /// The last `SELECT` before it.
    select: String,
}

impl Aof {
    /// Reads the manifest in a data `folder`.
    pub(super) fn read(folder: &Path) -> io::Result<Self> {
        let (mut base, mut increments) = (None, Vec::new());
        let manifest = fs::read_to_string(folder.join(LOG).join(LIST))?;
        for line in manifest.lines().filter(|it| !it.starts_with('#')) {
            let words: Vec<&str> = line.split(' ').collect();
            let ["file", name, "seq", sequence, "type", kind, ..] = words[..] else {
                return Err(io::Error::other("the AOF's manifest has an unknown line"));
            };
            let entry = Entry {
                name: name.to_owned(),
                sequence: sequence.parse().map_err(io::Error::other)?,
                line: line.to_owned(),
            };
            match kind {
                "b" => base = Some(entry),
                "i" => increments.push(entry),
                _ => {}
            }
        }
        Ok(Self {
            folder: folder.to_owned(),
            base,
            increments,
        })
    }

    /// Removes the rest that an interrupted [`Part::commit`] has left. The server overwrites its base at the next rewrite.
    pub(super) fn tidy(self) -> io::Result<Self> {
        for file in fs::read_dir(self.path(""))? {
            let name = file?.file_name().to_string_lossy().into_owned();
            if name.contains(REST) && self.increments.iter().all(|it| it.name != name) {
                fs::remove_file(self.path(&name))?;
            }
        }
        Ok(self)
    }

    pub(super) fn command_bytes(&self) -> io::Result<u64> {
        let size = |it: &Entry| Ok(fs::metadata(self.path(&it.name))?.len());
        self.increments.iter().map(size).sum()
    }

    /// Writes an AOF with the base and at least the first `bytes` of the commands.
    pub(super) fn write_part(self, bytes: u64) -> io::Result<Part> {
        let folder = self.folder.join(PART_FOLDER);
        fs::create_dir(&folder)?;
        let mut manifest = String::new();
        if let Some(base) = &self.base {
            std::os::unix::fs::symlink(
                Path::new("..").join(LOG).join(&base.name),
                folder.join(&base.name),
            )?;
            manifest = format!("{}\n", base.line);
        }
        fs::write(
            folder.join(LIST),
            format!("{manifest}file {PART} seq 1 type i\n"),
        )?;
        let mut part = File::create(folder.join(PART))?;
        let (mut left, mut end) = (bytes, None);
        for (index, entry) in self.increments.iter().enumerate() {
            let mut file = File::open(self.path(&entry.name))?;
            let cut = find_cut(&file, left)?;
            file.rewind()?;
            io::copy(&mut (&file).take(cut.offset), &mut part)?;
            left = left.saturating_sub(cut.offset);
            let is_last = left == 0 || cut.offset < file.metadata()?.len();
            end = Some((index, cut));
            if is_last {
                break;
            }
        }
        part.write_all(ENDING)?;
        let damaged = || io::Error::other("the AOF is damaged");
        let (file, cut) = end.filter(|_| left == 0).ok_or_else(damaged)?;
        Ok(Part {
            aof: self,
            file,
            cut,
        })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.join(LOG).join(name)
    }
}

impl Part {
    /// Replaces the beginning with the snapshot that the server has saved. Renaming the manifest is the commit point.
    pub(super) fn commit(self) -> io::Result<()> {
        let Self { aof, file, cut } = self;
        remove_part(&aof.folder)?;
        // The `lineage` file is valid only if it is newer than the AOF.
        let written = last_written(&aof.folder)?.unwrap_or_else(SystemTime::now);
        let finish = |file: File| file.set_modified(written).and_then(|()| file.sync_all());
        let (saved, rest) = (aof.folder.join(SAVED_BASE), aof.folder.join(SAVED_REST));
        finish(File::options().write(true).open(&saved)?)?;
        let (replaced, kept) = aof.increments.split_at(file + 1);
        let split = &replaced[file];
        let (mut source, mut target) = (File::open(aof.path(&split.name))?, File::create(&rest)?);
        source.seek(SeekFrom::Start(cut.offset))?;
        target.write_all(cut.select.as_bytes())?;
        io::copy(&mut source, &mut target)?;
        finish(target)?;

        let sequence = aof.base.as_ref().map_or(1, |it| it.sequence + 1);
        let base_name = format!("appendonly.aof.{sequence}.base.rdb");
        let rest_name = format!("appendonly.aof.{}{REST}{sequence}.incr.aof", split.sequence);
        fs::rename(saved, aof.path(&base_name))?;
        fs::rename(rest, aof.path(&rest_name))?;
        let replaced = || aof.base.iter().chain(replaced);
        // The server deletes files of the type `h`, in case the agent does not get that far.
        let history = replaced().map(|it| format!("file {} seq {} type h", it.name, it.sequence));
        let lines = [format!("file {base_name} seq {sequence} type b")]
            .into_iter()
            .chain(history)
            .chain([split.line.replacen(&split.name, &rest_name, 1)])
            .chain(kept.iter().map(|it| it.line.clone()));
        let (next, folder) = (aof.folder.join(SAVED_REST), File::open(aof.path(""))?);
        fs::write(&next, lines.map(|it| it + "\n").collect::<String>())?;
        File::open(&next)?.sync_all()?;
        folder.sync_all()?;
        fs::rename(next, aof.path(LIST))?;
        folder.sync_all()?;
        replaced().try_for_each(|it| fs::remove_file(aof.path(&it.name)))
    }
}

pub(super) fn remove_part(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder.join(PART_FOLDER)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

/// The first cut at or after `least` bytes, or the last one before the file ends or is damaged.
fn find_cut(file: &File, least: u64) -> io::Result<Cut> {
    let (mut reader, size) = (
        BufReader::with_capacity(64 << 10, file),
        file.metadata()?.len(),
    );
    let (mut cut, mut next, mut is_in_transaction) = (Cut::default(), Cut::default(), false);
    while cut.offset < least {
        let Some([name, argument]) = read_command(&mut reader, &mut next.offset)? else {
            break;
        };
        if next.offset > size {
            break;
        }
        match name.to_ascii_lowercase().as_slice() {
            b"multi" => is_in_transaction = true,
            b"exec" => is_in_transaction = false,
            b"select" => {
                let number = String::from_utf8_lossy(&argument);
                next.select = format!("*2\r\n$6\r\nSELECT\r\n${}\r\n{number}\r\n", number.len());
            }
            _ => {}
        }
        if !is_in_transaction {
            cut.offset = next.offset;
            cut.select.clone_from(&next.select);
        }
    }
    Ok(cut)
}

/// Skips a command or an annotation, and advances the `offset`. Returns its first two words, where they are short.
fn read_command(
    reader: &mut BufReader<&File>,
    offset: &mut u64,
) -> io::Result<Option<[Vec<u8>; 2]>> {
    let (mut line, mut words) = (Vec::new(), [Vec::new(), Vec::new()]);
    let mut header = |reader: &mut BufReader<&File>, offset: &mut u64, kind: u8| {
        line.clear();
        *offset += reader.take(WORD_MAX).read_until(b'\n', &mut line)? as u64;
        let number = match line.strip_suffix(b"\r\n").and_then(<[u8]>::split_first) {
            Some((b'#', _)) if kind == b'*' => Some(0),
            Some((first, digits)) if *first == kind => str::from_utf8(digits)
                .ok()
                .and_then(|it| it.parse::<u32>().ok()),
            _ => None,
        };
        io::Result::Ok(number)
    };
    let Some(count) = header(reader, offset, b'*')? else {
        return Ok(None);
    };
    for index in 0..count as usize {
        let Some(length) = header(reader, offset, b'$')? else {
            return Ok(None);
        };
        let mut skipped = i64::from(length) + 2;
        *offset += skipped.cast_unsigned();
        if let Some(word) = words
            .get_mut(index)
            .filter(|_| u64::from(length) < WORD_MAX)
        {
            reader.take(length.into()).read_to_end(word)?;
            skipped = 2;
        }
        reader.seek_relative(skipped)?;
    }
    Ok(Some(words))
}

#[cfg(test)]
mod tests;
