//! Tracks which keys were written during an undo's period, what has happened to each since, and between which keys data has
//! moved. No I/O.
//!
//! An undo marks its writes with the position at which its period starts, their *origin*. When such a write appears in the
//! stream, the key's tracked state reverts to what it was at the origin.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use jiff::Timestamp;
use pipeline_mover_api::Position;
use pipeline_mover_api::session::Undo;

use super::expiry::{self, Expiry};
use crate::changes::Decoder;
use crate::changes::command::WORD_BYTES_MAX;
use crate::changes::pattern::is_selected;

const UNKNOWN: &str = "a write has no database";

/// A database, and a key in it.
pub(super) type Name = (u32, Arc<[u8]>);

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum State {
    /// Its value comes from the period, or from an undo with an earlier start.
    Damaged,
    /// An application wrote it after the period, whether or not an undo had repaired it.
    Rewritten,
    /// No write since the start is in effect.
    #[default]
    Repaired,
}

/// The changes of a value, each with its offset in the stream. Offsets continue across a failover.
#[derive(Default)]
struct Changes<T>(Box<[(u64, T)]>);

impl<T: Copy + Default + PartialEq> Changes<T> {
    fn before(&self, offset: u64) -> T {
        let change = self.0.iter().rfind(|(at, _)| *at < offset);
        change.map(|(_, value)| *value).unwrap_or_default()
    }

    fn current(&self) -> T {
        self.before(u64::MAX)
    }

    fn set(&mut self, offset: u64, value: T) {
        if value != self.current() {
            self.0 = self.0.iter().copied().chain([(offset, value)]).collect();
        }
    }
}

/// A selected key that was written during the period.
#[derive(Default)]
struct Tracked {
    state: Changes<State>,
    expiry: Expiry,
    was_in_transaction: bool,
    has_older_state: bool,
}

impl Tracked {
    /// Notes an application's write.
    fn write(&mut self, offset: u64, is_in_period: bool) {
        self.has_older_state = false;
        let state = if is_in_period {
            State::Damaged
        } else {
            State::Rewritten
        };
        self.state.set(offset, state);
    }
}

pub(super) struct Damage<'a> {
    undo: &'a Undo,
    /// Empty for all databases.
    databases: &'a [u32],
    pub(super) start: Position,
    is_in_period: bool,
    keys: BTreeMap<u32, HashMap<Arc<[u8]>, Tracked>>,
    /// For each pair of keys whose first is tracked, whether a data move between them is currently in effect.
    links: BTreeMap<(Name, Name), Changes<bool>>,
    /// The key that another undo wrote last, with its [`Decoder::unit`].
    last_in_unit: Option<(u64, Name)>,
    /// Where the period first flushed or swapped each database. `None` stands for all.
    flushed: BTreeMap<Option<u32>, u64>,
    /// Where the period first swapped two databases, in both orders.
    swapped: BTreeMap<(u32, u32), u64>,
    /// The period's last transaction that wrote an unselected key, and the last that wrote a selected one.
    transactions: [Option<u64>; 2],
    /// Whether a script or transaction in the period wrote both selected and unselected keys.
    pub(super) splits_transaction: bool,
    /// The number of commands in the period that changed no key.
    pub(super) keyless: u64,
}

impl<'a> Damage<'a> {
    pub(super) fn new(undo: &'a Undo, databases: &'a [u32], start: Position) -> Self {
        Self {
            undo,
            databases,
            start,
            is_in_period: true,
            keys: BTreeMap::new(),
            links: BTreeMap::new(),
            last_in_unit: None,
            flushed: BTreeMap::new(),
            swapped: BTreeMap::new(),
            transactions: [None; 2],
            splits_transaction: false,
            keyless: 0,
        }
    }

    pub(super) fn selects(&self, database: u32, key: &[u8]) -> bool {
        (self.databases.is_empty() || self.databases.contains(&database))
            && is_selected(&self.undo.patterns, key)
    }

    fn get(&self, database: u32, key: &[u8]) -> Option<&Tracked> {
        self.keys.get(&database)?.get(key)
    }

    fn get_mut(&mut self, database: u32, key: &[u8]) -> Option<&mut Tracked> {
        self.keys.get_mut(&database)?.get_mut(key)
    }

    /// The selected keys that were written during the period, in the databases that pass the filter.
    pub(super) fn names(&self, filter: impl Fn(u32) -> bool) -> Vec<Name> {
        let maps = self.keys.iter().filter(|(database, _)| filter(**database));
        maps.flat_map(|(database, keys)| keys.keys().map(|key| (*database, Arc::clone(key))))
            .collect()
    }

    pub(super) fn state(&self, name: &Name) -> Option<State> {
        Some(self.get(name.0, &name.1)?.state.current())
    }

    /// Whether a script or transaction of the period wrote the key.
    pub(super) fn was_in_transaction(&self, name: &Name) -> bool {
        self.get(name.0, &name.1)
            .is_some_and(|it| it.was_in_transaction)
    }

    /// Whether the key's last write came from an undo with an earlier start.
    pub(super) fn has_older_state(&self, name: &Name) -> bool {
        self.get(name.0, &name.1)
            .is_some_and(|it| it.has_older_state)
    }

    /// Whether the key should get its earlier state, provided that its [`Self::partners`] do.
    pub(super) fn is_due(&self, name: &Name) -> bool {
        match self.state(name) {
            Some(State::Damaged) => true,
            Some(State::Rewritten) => self.undo.overwrite,
            Some(State::Repaired) | None => false,
        }
    }

    /// The keys that this one has given data to or taken data from since the start, unless that was undone.
    pub(super) fn partners(&self, name: &Name) -> Vec<&Name> {
        // Older movers undo only one half of a move. The other half then counts as independent.
        let is_mutual = |other: &Name| {
            let reverse = self.links.get(&(other.clone(), name.clone()));
            reverse.is_none_or(Changes::current)
        };
        self.links
            .range((name.clone(), Name::default())..)
            .take_while(|((own, _), _)| own == name)
            .filter(|((_, other), link)| link.current() && is_mutual(other))
            .map(|((_, other), _)| other)
            .collect()
    }

    /// Notes the decoder's current write, which arrived at `time`.
    pub(super) fn record(&mut self, write: &Decoder, time: Timestamp) -> Result<()> {
        let number = |word| write.command().number::<u32>(word).context(UNKNOWN);
        match write.name.as_slice() {
            b"flushall" => self.flush(None, write.start),
            b"flushdb" => self.flush(Some(write.database.context(UNKNOWN)?), write.start),
            b"swapdb" => self.swap(number(1)?, number(2)?, write.start),
            // `PFCOUNT` is a read, and is replicated only because it caches its result in the key.
            b"pfcount" => {}
            _ if write.keys.is_empty() => self.keyless += u64::from(self.is_in_period),
            _ => self.write_keys(write, time)?,
        }
        Ok(())
    }

    fn write_keys(&mut self, write: &Decoder, time: Timestamp) -> Result<()> {
        let (command, is_in_period) = (write.command(), self.is_in_period);
        let source = write.database.filter(|_| expiry::is_inherited(write));
        let mut inherited =
            source.and_then(|it| Some(self.get(it, command.word(1))?.expiry.clone()));
        // The destination comes first, and takes the inherited expiry times.
        for written in write.keys.iter().rev() {
            let (database, key) = (
                written.database.context(UNKNOWN)?,
                command.word(written.word),
            );
            ensure!(
                !(command.is_truncated(written.word) && self.selects(database, key)),
                "a key's name exceeds {} KiB; exclude it with --match",
                WORD_BYTES_MAX >> 10
            );
            if is_in_period {
                self.add(database, key);
            }
            if is_in_period && write.in_transaction && write.undo.is_none() {
                let is_selected = self.get(database, key).is_some();
                self.transactions[usize::from(is_selected)] = Some(write.start);
                self.splits_transaction |= self.transactions[0] == self.transactions[1];
            }
            let inherited = inherited.take();
            if let Some(tracked) = self.get_mut(database, key) {
                let is_expiry = tracked.expiry.record(write, time);
                if let Some(inherited) = inherited {
                    tracked.expiry = inherited;
                }
                if write.undo.is_none() && (is_in_period || !is_expiry) {
                    tracked.write(write.start, is_in_period);
                    tracked.was_in_transaction |= is_in_period && write.in_transaction;
                }
            }
            if let Some(origin) = write.undo {
                self.revert(&(database, key.into()), origin, write);
            }
        }
        // Without `overwrite`, the keys of a later move are kept in any case.
        if let [from, to] = write.keys[..]
            && (is_in_period || self.undo.overwrite)
            && write.is_move()
        {
            let from = (
                from.database.context(UNKNOWN)?,
                command.word(from.word).into(),
            );
            let to = (to.database.context(UNKNOWN)?, command.word(to.word).into());
            self.link(&from, &to, write.start);
        }
        Ok(())
    }

    /// Notes that an undo gave the key the state that it had at `origin`.
    fn revert(&mut self, name: &Name, origin: u64, write: &Decoder) {
        let is_known = origin >= self.start.offset;
        if let Some(Tracked {
            state,
            has_older_state,
            ..
        }) = self.get_mut(name.0, &name.1)
        {
            *has_older_state = !is_known;
            let earlier = if is_known {
                state.before(origin)
            } else {
                State::Damaged
            };
            state.set(write.start, earlier);
        }
        if is_known {
            let links = self.links.range_mut((name.clone(), Name::default())..);
            for (_, link) in links.take_while(|((own, _), _)| own == name) {
                link.set(write.start, link.before(origin));
            }
        } else if let Some(unit) = write.unit
            && let Some((previous, other)) = self.last_in_unit.replace((unit, name.clone()))
            && previous == unit
        {
            // That undo may have reversed a move from before the start, which itself counts as a move.
            self.link(name, &other, write.start);
        }
    }

    fn link(&mut self, one: &Name, two: &Name, offset: u64) {
        for (own, other) in [(one, two), (two, one)] {
            if own != other && self.state(own).is_some() {
                let link = self.links.entry((own.clone(), other.clone()));
                link.or_default().set(offset, true);
            }
        }
    }

    /// Notes a write to every key of a database, or of all databases.
    fn flush(&mut self, database: Option<u32>, offset: u64) {
        if self.is_in_period {
            self.flushed.entry(database).or_insert(offset);
        }
        let affected = self
            .keys
            .iter_mut()
            .filter(|(it, _)| database.is_none_or(|one| one == **it));
        for tracked in affected.flat_map(|(_, keys)| keys.values_mut()) {
            tracked.write(offset, self.is_in_period);
            tracked.expiry = Expiry::default();
        }
    }

    /// Records a `SWAPDB`, which moves data between the keys of the same name in the two databases.
    fn swap(&mut self, one: u32, two: u32, offset: u64) {
        if one == two {
            return;
        }
        let mut expiries = Vec::new();
        for name in self.names(|it| it == one || it == two) {
            let other = (if name.0 == one { two } else { one }, Arc::clone(&name.1));
            if self.is_in_period {
                self.add(other.0, &other.1);
            }
            self.link(&name, &other, offset);
            expiries.extend(
                self.get(name.0, &name.1)
                    .map(|it| (other, it.expiry.clone())),
            );
        }
        for pair in [(one, two), (two, one)] {
            self.flush(Some(pair.0), offset);
            if self.is_in_period {
                self.swapped.entry(pair).or_insert(offset);
            }
        }
        for ((database, key), expiry) in expiries {
            if let Some(tracked) = self.get_mut(database, &key) {
                tracked.expiry = expiry;
            }
        }
    }

    /// Where the period first affected all keys of a database. The caller must then [`Self::add`] those that it had before.
    pub(super) fn first_flush(&self, database: u32) -> Option<u64> {
        [None, Some(database)]
            .iter()
            .filter_map(|it| self.flushed.get(it).copied())
            .min()
    }

    /// Starts to track a key if it is selected, and applies the flushes and swaps so far to it.
    pub(super) fn add(&mut self, database: u32, key: &[u8]) {
        if !self.selects(database, key) || self.get(database, key).is_some() {
            return;
        }
        let (key, mut tracked) = (Arc::<[u8]>::from(key), Tracked::default());
        if let Some(offset) = self.first_flush(database) {
            tracked.write(offset, true);
        }
        for (&(_, other), &offset) in self.swapped.range((database, 0)..=(database, u32::MAX)) {
            let pair = ((database, Arc::clone(&key)), (other, Arc::clone(&key)));
            self.links.entry(pair).or_default().set(offset, true);
        }
        self.keys.entry(database).or_default().insert(key, tracked);
    }

    /// Ends the period. After `SWAPDB`, a key can be in any of the exchanged databases.
    pub(super) fn end_period(&mut self) {
        self.is_in_period = false;
        let swapped: BTreeSet<u32> = self.swapped.keys().map(|pair| pair.0).collect();
        for (_, key) in self.names(|it| swapped.contains(&it)) {
            for &database in &swapped {
                self.add(database, &key);
            }
        }
    }
}
