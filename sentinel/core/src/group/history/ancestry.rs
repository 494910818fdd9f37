//! The group's earlier replication IDs, up to [`ANCESTORS_MAX`] of them, and the offset at which it left each of them.
//!
//! A server reports only its last two IDs, and an RDB file only one. With this list, a Duke can still compare a server
//! that has missed several failovers with the others.

use std::{collections::VecDeque, fmt, str::Split};

use crate::info::is_id;

/// How many earlier histories are remembered.
const ANCESTORS_MAX: usize = 8;

/// The suffix that marks a stored history whose master did not count its writes in its offset.
pub(super) const UNCOUNTED: &str = ",uncounted";

/// How far a server's data reaches along the group's sequence of histories. A greater position includes the data of a
/// smaller one.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct Position {
    /// Offsets continue from one history to the next. Data beyond the end of a history was discarded by the group, and
    /// does not count.
    pub(crate) offset: u64,
    /// Greater for a later history. It breaks ties where offsets did not advance, or restarted.
    recency: usize,
}

impl Position {
    /// A position beyond every server's data.
    pub(crate) const END: Self = Self::present(u64::MAX);

    /// A position in the newest known history.
    pub(crate) const fn present(offset: u64) -> Self {
        Self {
            offset,
            recency: ANCESTORS_MAX,
        }
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
struct Ancestor {
    name: String,
    /// The group has discarded this history's writes after this offset.
    end: u64,
    /// See [`Lineage::is_uncounted`](crate::info::Lineage::is_uncounted).
    is_uncounted: bool,
}

/// The group's earlier histories, newest first. Each is displayed as `/name,end`, followed by [`UNCOUNTED`] if that
/// applies.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Ancestry(VecDeque<Ancestor>);

impl Ancestry {
    /// Parses the displayed form, already split at its slashes.
    pub(super) fn read(parts: Split<'_, char>) -> Option<Self> {
        let ancestors = parts.take(ANCESTORS_MAX).map(|part| {
            let uncounted = part.strip_suffix(UNCOUNTED);
            let (name, end) = uncounted.unwrap_or(part).split_once(',')?;
            is_id(name).then_some(Ancestor {
                name: name.to_owned(),
                end: end.parse().ok()?,
                is_uncounted: uncounted.is_some(),
            })
        });
        ancestors.collect::<Option<_>>().map(Self)
    }

    /// Records that the group left history `name` at or before offset `end`. Ignores the all-zero ID, which means none.
    pub(super) fn push(&mut self, name: &str, end: u64, is_uncounted: bool) {
        if !is_id(name) || name.bytes().all(|byte| byte == b'0') {
            return;
        }
        self.resume(name);
        self.0.push_front(Ancestor {
            name: name.to_owned(),
            end,
            is_uncounted,
        });
        self.0.truncate(ANCESTORS_MAX);
        self.end_by(end);
    }

    /// Records that the current history began at or before `offset`.
    pub(super) fn end_by(&mut self, offset: u64) {
        for ancestor in &mut self.0 {
            ancestor.end = ancestor.end.min(offset);
        }
    }

    /// Removes a history that the group continues after all. The others then count only up to its recorded end.
    pub(super) fn resume(&mut self, name: &str) {
        let index = self.0.iter().position(|ancestor| ancestor.name == name);
        if let Some(resumed) = index.and_then(|index| self.0.remove(index)) {
            self.end_by(resumed.end);
        }
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|ancestor| ancestor.name == name)
    }

    /// The position of `offset` in history `name`, if that is an ancestor.
    pub(super) fn position(&self, name: &str, offset: u64) -> Option<Position> {
        let mut ancestors = self.0.iter().zip((0..ANCESTORS_MAX).rev());
        let (ancestor, recency) = ancestors.find(|(it, _)| it.name == name)?;
        let offset = offset.min(ancestor.end);
        Some(Position { offset, recency })
    }

    /// The end of the newest ancestor, if its master did not count its writes.
    pub(super) fn uncounted_end(&self) -> Option<Position> {
        let last = self.0.front().filter(|last| last.is_uncounted)?;
        self.position(&last.name, last.end)
    }
}

impl fmt::Display for Ancestry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|ancestor| {
            let remark = if ancestor.is_uncounted { UNCOUNTED } else { "" };
            write!(f, "/{},{}{remark}", ancestor.name, ancestor.end)
        })
    }
}
