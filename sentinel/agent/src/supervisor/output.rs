//! Copies the server's standard output to the agent's, and scans it for [incidents and load failures](super::diagnosis).
//!
//! A dedicated thread does this with no queue and no dependency on the async runtime. It drops lines only if writing them fails.
//! The server waits for it only when the container's log is blocked, as the server would without the agent.

use std::io::{self, BufRead as _, BufReader, PipeReader, Read, Write};
use std::thread;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

use super::diagnosis::{Diagnosis, Fault, Finding};

/// Longer lines are copied in pieces.
const LINE_MAX: u64 = 16 * 1024;
/// How long to wait for the end of the output. A daemon that a wrapper script started can keep the pipe open.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The output of one server process.
#[derive(Debug)]
pub(super) struct Output(oneshot::Receiver<Option<Fault>>);

impl Output {
    pub(super) fn follow(
        pipe: PipeReader,
        found: impl Fn(Finding) + Send + 'static,
    ) -> io::Result<Self> {
        let (sender, receiver) = oneshot::channel();
        let thread = thread::Builder::new().name("server-log".to_owned());
        thread.spawn(move || sender.send(copy(pipe, io::stdout(), found)))?;
        Ok(Self(receiver))
    }

    /// Waits for the last line of a server that has exited. Returns why it could not load its data, if it logged that.
    pub(super) async fn drain(self) -> Option<Fault> {
        timeout(DRAIN_TIMEOUT, self.0).await.ok()?.ok()?
    }
}

fn copy(from: impl Read, mut to: impl Write, found: impl Fn(Finding)) -> Option<Fault> {
    let (mut from, mut line) = (BufReader::new(from), Vec::new());
    let (mut diagnosis, mut batch) = (Diagnosis::default(), Vec::new());
    while let Ok(1..) = from.by_ref().take(LINE_MAX).read_until(b'\n', &mut line) {
        let finding = diagnosis.read(&String::from_utf8_lossy(&line));
        batch.append(&mut line);
        // One write for all lines that have arrived, so that the copy is faster than the server.
        if finding.is_some() || !from.buffer().contains(&b'\n') {
            // An unwritable log must not stop the server.
            drop(to.write_all(&batch).and_then(|()| to.flush()));
            batch.clear();
        }
        if let Some(finding) = finding {
            found(finding);
        }
    }
    diagnosis.fault
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_binary_and_unterminated_lines_are_copied_unchanged() {
        let log = [&b"first\n\xff\0\n"[..], &vec![b'x'; 100_000], b"\nlast"].concat();
        let mut copied = Vec::new();
        assert_eq!(copy(log.as_slice(), &mut copied, drop), None);
        assert_eq!(copied, log);
    }
}
