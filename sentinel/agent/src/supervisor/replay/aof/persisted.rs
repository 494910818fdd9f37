//! Keeps the hash fields whose TTL `HPERSIST` has removed.
//!
//! Redis before 8.12 skips that command in a replay if the field's old deadline has passed, and the field then expires. It does
//! accept `HPEXPIREAT` for such a field, so the agent inserts one with a distant deadline before each `HPERSIST`.

use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read as _, Seek as _, Write as _};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use duke_resp::{BytesMut, RequestDecoder, RequestLimit, encode_command};

use super::{Aof, SAVED_REST, read_command};

/// The start of the year 3000, in milliseconds.
const DISTANT_DEADLINE: &str = "32503680000000";

impl Aof {
    /// Rewrites each file that has an `HPERSIST` without that command before it. Every file is replaced atomically.
    pub(in crate::supervisor::replay) fn keep_persisted_fields(&self) -> io::Result<()> {
        let temporary = self.folder.join(SAVED_REST);
        for entry in &self.increments {
            let path = self.path(&entry.name);
            if let Err(error) = rewrite(&path, &temporary) {
                drop(fs::remove_file(&temporary));
                return Err(error);
            }
        }
        Ok(())
    }
}

fn rewrite(path: &Path, temporary: &Path) -> io::Result<()> {
    let file = File::open(path)?;
    let (metadata, mut commands) = (file.metadata()?, BufReader::with_capacity(64 << 10, &file));
    let (mut source, mut target) = (File::open(path)?, None);
    let (mut offset, mut deadline) = (0, 0..0);
    loop {
        let start = offset;
        let Some([name, _]) =
            read_command(&mut commands, &mut offset)?.filter(|_| offset <= metadata.len())
        else {
            break;
        };
        if name.eq_ignore_ascii_case(b"hpexpireat") {
            deadline = start..offset;
        } else if name.eq_ignore_ascii_case(b"hpersist")
            && let Some(inserted) = postponement(&read(&file, start..offset)?)
            && (deadline.end != start || read(&file, deadline.clone())? != inserted)
        {
            let target = match &mut target {
                Some(target) => target,
                None => target.insert(BufWriter::new(File::create(temporary)?)),
            };
            let count = start - source.stream_position()?;
            io::copy(&mut (&source).take(count), target)?;
            target.write_all(&inserted)?;
        }
    }
    let Some(mut target) = target else {
        return Ok(());
    };
    io::copy(&mut source, &mut target)?;
    let target = target.into_inner()?;
    // The `lineage` file is valid only if it is newer than the AOF.
    target.set_modified(metadata.modified()?)?;
    target.set_permissions(metadata.permissions())?;
    target.sync_all()?;
    fs::rename(temporary, path)?;
    File::open(path.with_file_name("."))?.sync_all()
}

fn read(file: &File, range: Range<u64>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(range.end - range.start).map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, range.start)?;
    Ok(bytes)
}

/// Turns `HPERSIST key FIELDS ...` into `HPEXPIREAT key deadline FIELDS ...`.
fn postponement(command: &[u8]) -> Option<Vec<u8>> {
    let mut decoder = RequestDecoder::new(RequestLimit {
        words: command.len(),
        word_bytes: command.len(),
        request_bytes: command.len(),
    });
    let mut words = decoder.decode(&mut BytesMut::from(command)).ok()??;
    let key = words.get(1)?.clone();
    words.splice(..2, ["HPEXPIREAT".into(), key, DISTANT_DEADLINE.into()]);
    let mut inserted = BytesMut::new();
    encode_command(&words, &mut inserted);
    Some(inserted.into())
}
