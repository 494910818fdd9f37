//! Parses an RDB file on its own thread, while the next chunk arrives.

use std::io::{self, BufReader, Read};

use bytes::{Buf as _, Bytes};
use pipeline_mover_translate::walk::{self, Visitor};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// Returns the sender for the file's chunks, and the result of [`walk::keys`]. Drop the sender before awaiting the result.
pub(crate) fn spawn<V: Visitor + Send + 'static>(
    visitor: V,
) -> (mpsc::Sender<Bytes>, JoinHandle<Result<V, String>>) {
    let (sender, receiver) = mpsc::channel(2);
    let file = BufReader::with_capacity(64 << 10, Chunks(receiver, Bytes::new()));
    let walker = tokio::task::spawn_blocking(|| walk::keys(file, visitor));
    (sender, walker)
}

/// The chunks of a file, and the rest of the current one.
struct Chunks(mpsc::Receiver<Bytes>, Bytes);

impl Read for Chunks {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.1.is_empty()
            && let Some(chunk) = self.0.blocking_recv()
        {
            self.1 = chunk;
        }
        let length = buffer.len().min(self.1.len());
        self.1.copy_to_slice(&mut buffer[..length]);
        Ok(length)
    }
}
