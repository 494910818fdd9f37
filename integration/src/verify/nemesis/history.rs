//! What is left of a run: a folder with what was done and seen, each process's log, and every acknowledged write.

use std::{
    fs::{self, File},
    io::Write as _,
    path::PathBuf,
    sync::{Mutex, PoisonError},
};

use anyhow::{Context, Result};
use tokio::time::Instant;

use super::schedule::Schedule;
use crate::{client::probe::Write, place};

/// The folder of one run.
#[derive(Debug)]
pub(super) struct History {
    pub(super) folder: PathBuf,
    begun: Instant,
    events: Mutex<File>,
}

/// Where a run leaves its history. The same seed may run with other choices.
pub(super) fn folder(schedule: &Schedule) -> Result<PathBuf> {
    let Schedule {
        seed,
        server,
        durability,
        pods,
        scope,
        sentinel,
        ..
    } = schedule;
    let name = format!("{seed}-{server}-{durability:?}-{pods}-{scope}-{sentinel}").to_lowercase();
    Ok(place::cache()?.join("nemesis").join(name))
}

impl History {
    /// Begins with what is going to happen.
    pub(super) fn begin(schedule: &Schedule) -> Result<Self> {
        let folder = place::empty_folder(folder(schedule)?)?;
        let path = folder.join("events");
        let events = File::create(&path).with_context(|| format!("making {}", path.display()))?;
        let strikes = schedule.strikes.iter().map(|strike| format!("{strike}\n"));
        let text: String = std::iter::once(format!("{schedule}\n"))
            .chain(strikes)
            .collect();
        fs::write(folder.join("schedule"), text).context("writing the schedule")?;
        Ok(Self {
            folder,
            begun: Instant::now(),
            events: Mutex::new(events),
        })
    }

    /// Writes down what is happening, in seconds since the beginning.
    pub(super) fn note(&self, what: &str) {
        let mut events = self.events.lock().unwrap_or_else(PoisonError::into_inner);
        let at = self.begun.elapsed().as_secs_f64();
        // A full disk must not change what happens.
        writeln!(events, "{at:>7.3} {what}").ok();
    }

    /// How often the processes have said something.
    pub(super) fn count_in_logs(&self, words: &str) -> Result<usize> {
        let files = fs::read_dir(&self.folder).context("reading a history")?;
        let texts = files.filter_map(|file| fs::read_to_string(file.ok()?.path()).ok());
        Ok(texts.map(|text| text.matches(words).count()).sum())
    }

    /// Leaves the writes of a client.
    pub(super) fn leave_writes(&self, client: usize, writes: &[Write]) -> Result<()> {
        let lines = writes.iter().map(|write| {
            let Write { key, at_us, master } = write;
            format!("{at_us} {master} {key}\n")
        });
        let path = self.folder.join(format!("writes-{}", client + 1));
        fs::write(&path, lines.collect::<String>())
            .with_context(|| format!("writing {}", path.display()))
    }
}
