//! Translates a snapshot of Redis 7.4 or later while sending it to a Valkey server.

use pipeline_mover_api::{Cause, Failure};
use pipeline_mover_translate::{self as translate, Snapshot, Valkey};

use super::{Error, Feed, verify};
use crate::restore::plan::Plan;
use crate::store::{Store, damaged};
use crate::{rdb, translation};

/// Small, because compressed input can grow a hundredfold.
const PIECE_BYTES: usize = 64 * 1024;

impl Feed<'_> {
    /// Sends the end mark only after the file has been verified, so that no server finishes loading a damaged one.
    pub(super) async fn send_translated_snapshot(
        &mut self,
        store: &Store,
        plan: &Plan,
        offset: u64,
        valkey: Valkey,
    ) -> Result<(), Error> {
        let (dump, history, mark) = (&plan.dump, &self.restore.history, translation::end_mark());
        let start = format!("+FULLRESYNC {history} {offset}\r\n$EOF:{mark}\r\n");
        self.write(start.as_bytes()).await?;
        let failed = |error| failure(&dump.key, error);
        let (mut chunks, mut checksum) = (dump.chunks(store), rdb::Checksum::new());
        let (mut snapshot, mut output) = (Snapshot::file(valkey), Vec::new());
        while let Some(chunk) = chunks.next().await? {
            checksum.update(&chunk);
            for mut piece in chunk.chunks(PIECE_BYTES) {
                snapshot.push(&mut piece, &mut output).map_err(failed)?;
                self.write(&output).await?;
                output.clear();
            }
            self.count(chunk.len() as u64);
        }
        snapshot.finish().map_err(failed)?;
        if plan.manifest.is_some() {
            verify(plan, checksum)?;
        }
        self.write(mark.as_bytes()).await?;
        self.acknowledged.notified().await;
        Ok(())
    }
}

/// Converts a translation error in the stored object `key`.
pub(super) fn failure(key: &str, error: translate::Error) -> Failure {
    match error {
        translate::Error::Damaged(why) => damaged(key, why),
        translate::Error::Untranslatable(why) => Failure::new(
            Cause::UnsupportedFormat,
            format!("Valkey cannot load {key}: {why}"),
        ),
    }
}
