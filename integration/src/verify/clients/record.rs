//! How a library came through events of one kind, and the sentence and the table's cell that say so.

use std::time::Duration;

use super::{Event, FROZEN, library::Library};

/// How a library came through events of one kind.
#[derive(Debug, Default)]
pub(super) struct Record {
    gaps: Vec<Duration>,
    /// How often it did not come back.
    stuck: usize,
    /// Acknowledged writes that were missing.
    lost: usize,
    pub(super) passed: usize,
    pub(super) failed: usize,
}

impl Record {
    /// Notes one event: how long the library was without an acknowledged write, unless it did not come back, and how many
    /// were lost. Says how it went.
    pub(super) fn add(
        &mut self,
        library: Library,
        event: Event,
        gap: Option<Duration>,
        lost: usize,
    ) -> String {
        let frozen = if event == Event::Freeze {
            FROZEN
        } else {
            Duration::ZERO
        };
        let well = gap.is_some_and(|gap| gap <= library.gap_max + frozen) && lost == 0;
        self.passed += usize::from(well);
        self.failed += usize::from(!well);
        self.lost += lost;
        let back = if let Some(gap) = gap {
            self.gaps.push(gap);
            format!("{} ms", gap.as_millis())
        } else {
            self.stuck += 1;
            "does not come back".to_owned()
        };
        let lost = if lost > 0 {
            format!(" {lost} lost")
        } else {
            String::new()
        };
        let mark = if well { "" } else { " (!)" };
        format!(" {} {back}{lost}{mark}", library.name)
    }

    pub(super) fn summary(&self) -> String {
        let mut gaps: Vec<u128> = self.gaps.iter().map(Duration::as_millis).collect();
        gaps.sort_unstable();
        let median = gaps.get(gaps.len() / 2).copied().unwrap_or_default();
        let worst = gaps.last().copied().unwrap_or_default();
        format!(
            "{} of {} well; without a write for {median} ms (median), {worst} ms (most); {} restarts, {} writes lost",
            self.passed,
            self.count(),
            self.stuck,
            self.lost
        )
    }

    /// Whether the library wrote again before every frozen master continued.
    pub(super) fn beats_the_thaw(&self) -> bool {
        self.stuck == 0 && self.gaps.iter().all(|gap| *gap < FROZEN)
    }

    /// How many events there were.
    pub(super) fn count(&self) -> usize {
        self.passed + self.failed
    }

    /// The longest time without an acknowledged write in milliseconds, and what went wrong besides.
    pub(super) fn cell(&self) -> String {
        let longest = self.gaps.iter().max();
        let longest = longest.map(|gap| gap.as_millis().to_string());
        let stuck =
            (self.stuck > 0).then(|| format!("stuck in {} of {}", self.stuck, self.count()));
        let lost = (self.lost > 0).then(|| format!("{} lost", self.lost));
        let parts: Vec<String> = [longest, stuck, lost].into_iter().flatten().collect();
        parts.join(", ")
    }
}
