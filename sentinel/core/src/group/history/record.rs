//! The part of a group's replication history that a Duke persists and passes on to other Dukes.
//!
//! A failed master cannot be asked for its replication ID. Without this record, a Duke that restarts during an outage
//! could not tell which replicas have current data.

use std::fmt;

use super::{
    Source,
    ancestry::{Ancestry, UNCOUNTED},
};
use crate::info::{Lineage, is_id};

/// The newest replication history that a Duke knows.
///
/// It is stored as one word, `source,name,name-before,fork,floor`, with the suffix `,uncounted` if the master does not
/// count its writes. The earlier histories follow, each after a slash.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Record {
    pub(super) source: Source,
    pub(super) lineage: Lineage,
    /// A server below this offset is far behind.
    pub(super) floor: u64,
    pub(super) past: Ancestry,
}

impl Record {
    /// `None` if the server's replication IDs could not be parsed back from the stored form.
    pub(super) fn new(
        source: Source,
        lineage: Lineage,
        floor: u64,
        past: Ancestry,
    ) -> Option<Self> {
        (is_id(&lineage.now) && is_id(&lineage.before)).then_some(Self {
            source,
            lineage,
            floor,
            past,
        })
    }

    /// Parses the displayed form.
    pub(crate) fn read(word: &str) -> Option<Self> {
        let mut parts = word.split('/');
        let word = parts.next()?;
        let uncounted = word.strip_suffix(UNCOUNTED);
        let word = uncounted.unwrap_or(word);
        let [source, now, before, left, floor] = word.split(',').collect::<Vec<_>>()[..] else {
            return None;
        };
        let sources = [Source::FormerMaster, Source::Replica, Source::Master];
        let source = sources.into_iter().find(|it| it.word() == source)?;
        let lineage = Lineage {
            now: now.to_owned(),
            before: before.to_owned(),
            left: left.parse().ok()?,
            is_uncounted: uncounted.is_some(),
        };
        Self::new(source, lineage, floor.parse().ok()?, Ancestry::read(parts)?)
    }

    /// Whether the record contains the replication ID `name`, as the current or an earlier one.
    pub(super) fn names(&self, name: &str) -> bool {
        self.lineage.now == name || self.past.contains(name)
    }

    /// The most informative of several records of one term.
    pub(crate) fn best<'a>(all: impl Iterator<Item = &'a Self>) -> Option<&'a Self> {
        all.max_by_key(|it| (it.source, it.floor))
    }

    /// Whether this record should replace `saved` on disk.
    ///
    /// It should if its history or source differs, or if it shows one of the servers' `positions` lagging more than
    /// twice as far as `saved` does. The lag is updated because an unreachable server may have more data than it last
    /// reported. A group whose replicas keep up thus writes nothing, and one that has lost a replica writes less and
    /// less often.
    pub(crate) fn adds_to(&self, saved: &Self, mut positions: impl Iterator<Item = u64>) -> bool {
        let lag = |record: &Self, position| record.floor.saturating_sub(position);
        (self.source, &self.lineage) != (saved.source, &saved.lineage)
            || positions.any(|at| lag(self, at) > lag(saved, at).saturating_mul(2))
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (source, floor) = (self.source.word(), self.floor);
        let Lineage {
            now,
            before,
            left,
            is_uncounted,
        } = &self.lineage;
        let remark = if *is_uncounted { UNCOUNTED } else { "" };
        write!(
            f,
            "{source},{now},{before},{left},{floor}{remark}{}",
            self.past
        )
    }
}

impl Source {
    fn word(self) -> &'static str {
        match self {
            Self::FormerMaster => "former-master",
            Self::Replica => "replica",
            Self::Master => "master",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_name_or_a_node_that_fell_behind_is_worth_a_write() {
        let saved = Record::read("master,b,a,7,100").unwrap();
        let adds = |word, positions: [u64; 2]| {
            let record = Record::read(word).unwrap();
            record.adds_to(&saved, positions.into_iter())
        };
        assert!(!adds("master,b,a,7,500", [500, 600]));
        assert!(!adds("master,b,a,7,150", [50, 600]), "known to lag");
        assert!(adds("master,b,a,7,151", [50, 600]));
        assert!(adds("master,b,a,7,500", [100, 600]));
        assert!(adds("master,c,b,9,100", [500, 600]));
    }

    #[test]
    fn a_name_that_would_damage_the_state_is_not_recorded() {
        for now in ["", "a b", "a,b", &"a".repeat(65)] {
            let lineage = Lineage {
                now: now.to_owned(),
                before: "0".to_owned(),
                ..Lineage::default()
            };
            assert_eq!(
                Record::new(Source::Master, lineage, 0, Ancestry::default()),
                None
            );
        }
    }
}
