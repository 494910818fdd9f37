//! The histories that came before the present one, and where the group left each. A server names only its last two, a snapshot one.

use std::{collections::VecDeque, fmt, str::Split};

use crate::info::is_id;

/// How many are kept in mind.
const ANCESTORS_MAX: usize = 8;

/// What stands behind the record of a history whose master did not count its writes.
pub(super) const UNCOUNTED: &str = ",uncounted";

/// How far a server's data goes on the way to the present history. Of two positions the greater one includes the other.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct Position {
    /// Offsets go on from one history to the next. What a server has beyond the end of its own was given up, and does not count.
    pub(crate) offset: u64,
    /// The later history has the greater one. That decides where offsets stood still, or began anew.
    recency: usize,
}

impl Position {
    /// Beyond whatever any server has.
    pub(crate) const END: Self = Self::present(u64::MAX);

    /// In the newest history that is known.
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
    /// The group has given up what lies behind this offset.
    end: u64,
    /// See [`Lineage::is_uncounted`](crate::info::Lineage::is_uncounted).
    is_uncounted: bool,
}

/// The group's former histories, the last one first. Displayed as `/name,end` for each, with [`UNCOUNTED`] where that is so.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Ancestry(VecDeque<Ancestor>);

impl Ancestry {
    /// Reads what was displayed, split at its slashes.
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

    /// The group has left this history, at `end` or before. Zeros are what a server says for no name.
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

    /// The present history began at this offset, or before.
    pub(super) fn end_by(&mut self, offset: u64) {
        for ancestor in &mut self.0 {
            ancestor.end = ancestor.end.min(offset);
        }
    }

    /// The group goes on with this one after all. Those that came after it count only up to where they left it.
    pub(super) fn resume(&mut self, name: &str) {
        let index = self.0.iter().position(|ancestor| ancestor.name == name);
        if let Some(resumed) = index.and_then(|index| self.0.remove(index)) {
            self.end_by(resumed.end);
        }
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|ancestor| ancestor.name == name)
    }

    /// Where data ends that goes so far in the history of this name, if that is one of these.
    pub(super) fn position(&self, name: &str, offset: u64) -> Option<Position> {
        let mut ancestors = self.0.iter().zip((0..ANCESTORS_MAX).rev());
        let (ancestor, recency) = ancestors.find(|(it, _)| it.name == name)?;
        let offset = offset.min(ancestor.end);
        Some(Position { offset, recency })
    }

    /// The end of the last one, if its master did not count its writes.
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
