//! Polls the server, and keeps the `lineage`, `runs` and `stopped` files in its data directory up to date.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use duke_http::{Page, StatusCode};
use duke_resp::info::field;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tracing::{info, warn};

use super::intact::{Intact, leave_mark, take_mark};
use super::runs::{self, Runs};
use super::snapshot::{SNAPSHOT, modified, position};
use super::{Lineage, Look, is_logged_since, store};
use crate::link::kept::KeptLink;
use crate::monitor::Monitor;
use crate::settings::Settings;

/// The polling interval while the server's role is unchanged.
const PERIOD: Duration = Duration::from_secs(5);
/// The first interval after a change of role, which doubles up to [`PERIOD`]. A replica with an AOF has no lineage until it has
/// rewritten that file, shortly after its full sync.
const FIRST_PERIOD: Duration = Duration::from_millis(50);
/// Clients of `/lineage` read at most 4096 bytes, including the run IDs.
const PAGE_BYTES_MAX: usize = 3750;

/// The modification time of the snapshot, if any, before the server was asked to stop.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct EarlierSnapshot(Option<SystemTime>);

/// Maintains the lineage file.
#[derive(Debug)]
pub struct Keeper {
    folder: PathBuf,
    link: KeptLink,
    /// Whether the initial read of the file has finished.
    has_looked: AtomicBool,
    backlog_start: AtomicU64,
    /// The recorded lineage, with the offsets of the last poll.
    known: Mutex<Option<Lineage>>,
    intact: Mutex<Intact>,
    runs: Mutex<Runs>,
    /// Whether the file lacks the last change of `runs`.
    are_runs_unstored: AtomicBool,
    /// Held from a poll until its result is written, so that an older result cannot overwrite a newer one.
    turn: tokio::sync::Mutex<()>,
    /// The last write error, so that it is logged only once.
    trouble: Mutex<String>,
}

impl Keeper {
    /// Creates the keeper, or returns `None` if no data directory is configured.
    #[must_use]
    pub fn new(settings: &Settings) -> Option<Self> {
        Some(Self {
            folder: settings.data.clone()?,
            link: KeptLink::new(settings.server.clone(), settings.users.clone()),
            has_looked: AtomicBool::new(false),
            backlog_start: AtomicU64::new(0),
            known: Mutex::default(),
            intact: Mutex::default(),
            runs: Mutex::default(),
            are_runs_unstored: AtomicBool::new(false),
            turn: tokio::sync::Mutex::default(),
            trouble: Mutex::default(),
        })
    }

    /// Polls the server periodically, and whenever its role changes.
    pub async fn run(&self, monitor: &Monitor) -> ! {
        let turn = self.turn.lock().await;
        let found = self.on_disk(|folder| Ok(Lineage::find(folder))).await;
        *self.known() = found.ok().flatten();
        self.has_looked.store(true, Ordering::Release);
        drop(turn);
        let mut period = PERIOD;
        loop {
            let role = monitor.knowledge().role();
            self.look_and_note().await;
            let changed = monitor.wait_until(|knowledge| knowledge.role() != role);
            // Poll even if the role does not change.
            period = match timeout(period, changed).await {
                Ok(()) => FIRST_PERIOD,
                Err(_) => (period * 2).min(PERIOD),
            };
        }
    }

    /// Finds out whether the server last stopped cleanly. Must be awaited before its first start.
    pub(crate) async fn before_start(&self) {
        let runs = self.on_disk(|folder| Ok(Runs::read(folder))).await;
        *self.runs() = runs.unwrap_or_default();
        match self.on_disk(take_mark).await {
            Ok(run_ids) => {
                let mut intact = self.intact();
                let first = intact.present();
                for run_id in run_ids.split_whitespace() {
                    intact.find(first, run_id);
                }
            }
            Err(error) => warn!(%error, "cannot check whether the last shutdown was clean"),
        }
    }

    /// Records that the server exited unexpectedly.
    pub(crate) fn after_crash(&self) {
        self.intact().lose();
    }

    /// The oldest offset in the server's backlog when it was last master or in sync. All servers have the same backlog size.
    pub(crate) fn backlog_start(&self) -> u64 {
        self.backlog_start.load(Ordering::Relaxed)
    }

    /// Drops the lineage of data files that are about to be removed.
    pub(crate) async fn forget(&self) {
        let _turn = self.turn.lock().await;
        *self.known() = None;
    }

    /// Records another lineage while no server runs.
    pub(crate) async fn replace(&self, lineage: Lineage) {
        let _turn = self.turn.lock().await;
        self.note(lineage).await;
    }

    /// Records the snapshot's modification time before the server is stopped.
    pub(crate) async fn before_stop(&self) -> Option<EarlierSnapshot> {
        let found = self.on_disk(|folder| Ok(modified(&folder.join(SNAPSHOT))));
        found.await.ok().map(EarlierSnapshot)
    }

    /// Records where the data ends, if the server saved a snapshot during a clean stop. An AOF does not contain that position.
    pub(crate) async fn after_stop(&self, EarlierSnapshot(earlier): EarlierSnapshot) {
        let _turn = self.turn.lock().await;
        let read = self.on_disk(move |folder| {
            let snapshot = folder.join(SNAPSHOT);
            Ok((modified(&snapshot) != earlier).then(|| position(&snapshot)))
        });
        // The snapshot of a master that never had a replica has no position.
        if let Ok(Some(last)) = read.await {
            let ended = last.and_then(|last| self.known().as_ref()?.ended_at(last));
            let note = async {
                if let Some(ended) = ended {
                    self.note(ended).await;
                }
            };
            let process = self.intact().present();
            tokio::join!(note, self.note_runs(|runs| runs.save(process)));
        }
        // If the server has not replicated since its start, its data still ends at the earlier position.
        let has_ended = self.known().as_ref().is_some_and(|known| known.has_ended);
        let run_ids = self.intact().text().filter(|_| has_ended);
        if let Some(run_ids) = run_ids
            && let Err(error) = self
                .on_disk(move |folder| leave_mark(folder, &run_ids))
                .await
        {
            warn!(%error, "cannot record the clean shutdown");
        }
    }

    /// Polls the server, and records any change.
    pub(crate) async fn look_and_note(&self) {
        let _turn = self.turn.lock().await;
        self.doubt_end().await;
        let process = self.intact().present();
        let Some(info) = self.look().await else {
            return;
        };
        let serving = Look::read(&info).zip(field(&info, "run_id"));
        if let Some((_, run_id)) = serving {
            self.intact().find(process, run_id);
            let start =
                field(&info, "repl_backlog_first_byte_offset").and_then(|it| it.parse().ok());
            self.backlog_start
                .store(start.unwrap_or(0), Ordering::Relaxed);
        }
        let known = self.known().clone();
        match Lineage::after(known.as_ref(), &info) {
            Some(next) if known.is_none_or(|known| next.differs_from(&known)) => {
                self.note(next).await;
            }
            same => *self.known() = same,
        }
        if let Some((look, run_id)) = serving {
            let has_aof = self.known().as_ref().is_some_and(|it| it.keeps_log);
            self.note_runs(|runs| runs.serve(process, run_id, look.is_master, has_aof))
                .await;
        }
    }

    /// Changes the record of processes. If it cannot be written, it stays valid in memory and is stored later.
    async fn note_runs(&self, change: impl FnOnce(&mut Runs)) {
        let before = self.runs().text();
        change(&mut self.runs());
        let text = self.runs().text();
        let was_unstored = self.are_runs_unstored.load(Ordering::Relaxed);
        if text == before && !was_unstored {
            return;
        }
        let stored = self.on_disk(move |folder| store(&folder.join(runs::FILE), &text));
        let error = stored.await.err();
        self.are_runs_unstored
            .store(error.is_some(), Ordering::Relaxed);
        if let Some(error) = error.filter(|_| !was_unstored) {
            warn!(%error, "cannot record whether the server has unsaved writes");
        }
    }

    /// The server's last processes, for the operator.
    #[must_use]
    pub fn runs_page(&self) -> Page {
        Page::line(StatusCode::OK, &self.runs().text())
    }

    /// Discards the end position if the AOF has grown since, because the server may have been killed before the next poll.
    async fn doubt_end(&self) {
        let has_ended = self.known().as_ref().is_some_and(|known| known.has_ended);
        let has_grown = self.on_disk(|folder| Ok(is_logged_since(folder)));
        if has_ended && has_grown.await.unwrap_or(true) {
            let known = self.known().clone();
            *self.known() = known.map(Lineage::going_on);
        }
    }

    /// The response to `/lineage`.
    #[must_use]
    pub fn page(&self) -> Page {
        let run_ids = self.intact().text();
        match (&*self.known(), run_ids) {
            (Some(lineage), Some(run_ids)) if lineage.has_ended => Page::line(
                StatusCode::OK,
                &format!("{} intact {run_ids}", abridged(lineage)),
            ),
            (Some(lineage), _) => Page::line(StatusCode::OK, &abridged(lineage)),
            (None, _) if self.has_looked.load(Ordering::Acquire) => Page::missing(),
            (None, _) => Page::line(
                StatusCode::SERVICE_UNAVAILABLE,
                "the lineage file has not been read yet",
            ),
        }
    }

    /// The server's `INFO` sections on its process, replication and persistence.
    async fn look(&self) -> Option<String> {
        let mut info = String::new();
        for section in ["server", "replication", "persistence"] {
            let reply = self.link.order(&["INFO", section]).await.ok()?;
            info.push_str(&String::from_utf8_lossy(reply.as_text()?));
        }
        // In Cluster mode a replica reports the role of master until its first reply after loading.
        if info.contains("_mode:cluster") && field(&info, "role") == Some("master") {
            let role = self.link.order(&["ROLE"]).await.ok()?;
            role.as_array()?
                .first()?
                .as_text()
                .filter(|it| *it == "master")?;
        }
        Some(info)
    }

    async fn note(&self, lineage: Lineage) {
        let next = lineage.clone();
        match self.on_disk(move |folder| next.write(folder)).await {
            Ok(()) => {
                info!(lineage = lineage.text(), "updated the lineage file");
                *self.known() = Some(lineage);
                self.is_news(String::new());
            }
            Err(error) if self.is_news(error.to_string()) => {
                let folder = self.folder.display();
                warn!(%error, %folder, "cannot write the lineage file");
            }
            Err(_) => {}
        }
    }

    /// Runs `work` in the data directory on a blocking thread, because the disk may hang.
    pub(crate) async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let folder = self.folder.clone();
        spawn_blocking(move || work(&folder)).await?
    }

    /// Records an error, and returns whether it differs from the previous one.
    fn is_news(&self, trouble: String) -> bool {
        let mut known = self.trouble.lock().unwrap_or_else(PoisonError::into_inner);
        let is_other = *known != trouble;
        *known = trouble;
        is_other
    }

    fn intact(&self) -> MutexGuard<'_, Intact> {
        self.intact.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn runs(&self) -> MutexGuard<'_, Runs> {
        self.runs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn known(&self) -> MutexGuard<'_, Option<Lineage>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The text of a lineage without the oldest streams, if they do not fit a page.
fn abridged(lineage: &Lineage) -> String {
    let mut text = lineage.text();
    while text.len() > PAGE_BYTES_MAX {
        text.truncate(text.rfind(' ').unwrap_or(0));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_stays_readable_after_a_hundred_failovers() {
        let streams: Vec<_> = (0..100).map(|it| format!("{it:040}:1234567890")).collect();
        let text = format!("master log {}", streams.join(" "));
        let page = abridged(&Lineage::parse(&text).unwrap());
        assert!(page.len() <= PAGE_BYTES_MAX && text.starts_with(&page));
        assert!(page.ends_with(&streams[70]), "{page}");
    }

    #[tokio::test]
    async fn a_folder_that_cannot_be_written_is_told_once() {
        let nowhere = PathBuf::from("/nowhere");
        let keeper = Keeper {
            link: KeptLink::new(
                crate::settings::Server::Socket(nowhere.clone()),
                nowhere.clone(),
            ),
            folder: nowhere,
            has_looked: AtomicBool::new(false),
            backlog_start: AtomicU64::new(0),
            known: Mutex::default(),
            intact: Mutex::default(),
            runs: Mutex::default(),
            are_runs_unstored: AtomicBool::new(false),
            turn: tokio::sync::Mutex::default(),
            trouble: Mutex::default(),
        };
        keeper.note(Lineage::parse("master log a").unwrap()).await;
        let told = keeper.trouble.lock().unwrap().clone();
        assert!(!told.is_empty() && !keeper.is_news(told));
        assert_eq!(*keeper.known(), None);
    }
}
