//! Reads an RDB file from the store, including a user-supplied one that is compressed with gzip or followed by a marker or padding.

use std::io::Write as _;
use std::mem;

use bytes::Bytes;
use flate2::write::MultiGzDecoder;
use pipeline_mover_api::{Cause, Failure};

use crate::rdb;
use crate::segment::distance;
use crate::store::{Prefetch, Store, damaged};

const GZIP: &[u8] = b"\x1f\x8b";
/// Deflate expands its input about a thousand times at most, so this bounds the size of a chunk.
const INFLATED_AT_ONCE: usize = 8 * 1024;
const AOF: &str = "it is an AOF. Load it into a server, run SAVE, and restore that dump.rdb";
const PACKED: &str =
    "it is packed in a format other than gzip. Unpack it, and restore the RDB file";
/// The first bytes of files that users mistake for RDB files, each with its message.
const OTHER_KINDS: [(&[u8], &str); 7] = [
    (b"*", AOF),
    (b"#TS:", AOF),
    (
        b"file ",
        "it is the manifest of an AOF. Load the AOF into a server, run SAVE, and restore that dump.rdb",
    ),
    (b"PK", PACKED),
    (b"BZh", PACKED),
    (b"\xfd7zXZ", PACKED),
    (b"\x28\xb5\x2f\xfd", PACKED),
];

pub(super) struct Dump {
    pub(super) key: String,
    /// The length of the RDB data.
    pub(super) size: u64,
    pub(super) format: String,
    object_size: u64,
    is_compressed: bool,
}

impl Dump {
    /// Opens a file that the mover wrote. Returns `None` unless it has the recorded size.
    pub(super) async fn of_backup(
        store: &Store,
        key: &str,
        size: u64,
    ) -> Result<Option<Self>, Failure> {
        if store.size(key).await? != Some(size) {
            return Ok(None);
        }
        let mut dump = Self::plain(key, size);
        dump.format = format(key, &dump.head(store).await?)?;
        Ok(Some(dump))
    }

    /// Opens any RDB file. One that does not end with a plain trailer is read once to find its end.
    pub(super) async fn of_file(store: &Store, key: &str) -> Result<Self, Failure> {
        let Some(size) = store.size(key).await? else {
            return Err(missing(store, key).await);
        };
        let mut dump = Self::plain(key, size);
        let head = dump.head(store).await?;
        dump.is_compressed = head.starts_with(GZIP);
        if !dump.is_compressed {
            dump.format = format(key, &head)?;
            let tail = store
                .read_range(key, size.saturating_sub(rdb::TRAILER_BYTES as u64)..size)
                .await?;
            if rdb::has_checksum(&dump.format) && rdb::is_trailer(&tail) {
                return Ok(dump);
            }
        }
        (dump.format, dump.size) = dump.scan(store).await?;
        Ok(dump)
    }

    fn plain(key: &str, size: u64) -> Self {
        Self {
            key: key.to_owned(),
            size,
            format: String::new(),
            object_size: size,
            is_compressed: false,
        }
    }

    async fn head(&self, store: &Store) -> Result<Bytes, Failure> {
        match self.object_size.min(rdb::HEADER_BYTES) {
            0 => Ok(Bytes::new()),
            length => store.read_range(&self.key, 0..length).await,
        }
    }

    /// The format and the length of the RDB data.
    async fn scan(&self, store: &Store) -> Result<(String, u64), Failure> {
        let mut chunks = Chunks {
            left: u64::MAX,
            ..self.chunks(store)
        };
        let (mut head, header_bytes) = (Vec::new(), distance(0, rdb::HEADER_BYTES));
        while head.len() < header_bytes
            && let Some(chunk) = chunks.next().await?
        {
            head.extend_from_slice(&chunk);
        }
        let format = format(&self.key, &head[..head.len().min(header_bytes)])?;
        let mut finder = rdb::EndFinder::new();
        finder.update(&head);
        while let Some(chunk) = chunks.next().await? {
            finder.update(&chunk);
        }
        let size = finder
            .finish(&format)
            .map_err(|why| damaged(&self.key, why))?;
        Ok((format, size))
    }

    /// Reads the RDB data.
    pub(super) fn chunks<'a>(&'a self, store: &'a Store) -> Chunks<'a> {
        Chunks {
            key: &self.key,
            stored: Prefetch::chunks(store, &self.key, self.object_size),
            decoder: self.is_compressed.then(|| MultiGzDecoder::new(Vec::new())),
            compressed: Bytes::new(),
            left: self.size,
        }
    }
}

pub(super) struct Chunks<'a> {
    key: &'a str,
    stored: Prefetch<'a>,
    decoder: Option<MultiGzDecoder<Vec<u8>>>,
    /// What was read and not yet given to the decoder.
    compressed: Bytes,
    left: u64,
}

impl Chunks<'_> {
    /// The next chunk, which is never empty.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        while self.left > 0
            && let Some(mut chunk) = self.read().await?
        {
            chunk.truncate(distance(0, self.left));
            self.left -= chunk.len() as u64;
            if !chunk.is_empty() {
                return Ok(Some(chunk));
            }
        }
        Ok(None)
    }

    async fn read(&mut self) -> Result<Option<Bytes>, Failure> {
        let key = self.key;
        let failed = |error| damaged(key, format!("gzip cannot decompress it: {error}"));
        let Some(decoder) = &mut self.decoder else {
            return Ok(self.stored.next().await?.map(|(_, chunk)| chunk));
        };
        if self.compressed.is_empty() {
            let Some((_, chunk)) = self.stored.next().await? else {
                decoder.try_finish().map_err(failed)?;
                let rest = mem::take(decoder.get_mut());
                self.decoder = None;
                return Ok(Some(rest.into()));
            };
            self.compressed = chunk;
        }
        let piece = self
            .compressed
            .split_to(self.compressed.len().min(INFLATED_AT_ONCE));
        decoder.write_all(&piece).map_err(failed)?;
        Ok(Some(mem::take(decoder.get_mut()).into()))
    }
}

fn format(key: &str, head: &[u8]) -> Result<String, Failure> {
    let format = rdb::format(head).filter(|it| it.len() as u64 == rdb::HEADER_BYTES);
    format.map(str::to_owned).ok_or_else(|| {
        let kind = OTHER_KINDS
            .iter()
            .find(|(start, _)| head.starts_with(start));
        damaged(key, kind.map_or("it is not an RDB file", |(_, why)| *why))
    })
}

async fn missing(store: &Store, key: &str) -> Failure {
    let files = store.files(key).await.unwrap_or_default();
    let has_subfolders = store.folders(key).await.is_ok_and(|it| !it.is_empty());
    let message = if files.iter().any(|(name, _)| name.contains(".aof")) {
        format!(
            "{key} is the folder of an AOF. Load it into a server, run SAVE, and restore that dump.rdb"
        )
    } else if !files.is_empty() || has_subfolders {
        format!("{key} is a folder. Name one RDB file in it")
    } else {
        format!("The store has no file {key}")
    };
    Failure::new(Cause::BackupNotFound, message)
}
