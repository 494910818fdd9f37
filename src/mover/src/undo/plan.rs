//! Decides what an undo does with each key. Keys between which data has moved form a *unit*, which is either repaired or
//! kept as a whole.

use std::collections::HashSet;
use std::num::NonZeroUsize;

use anyhow::Result;
use pipeline_mover_api::session::{Action, Counts, Event, Key, Undo, UndoPlan};

use super::copy::{BATCH_KEYS, Copier, Item, check_room, exist, measure};
use super::damage::{Damage, Name, State};
use crate::changes::command::quote;
use crate::session::Session;

const SPLIT_TRANSACTION: &str = "A script or transaction wrote some of the kept keys. \
    Its writes to other keys are undone, so check that they do not belong together.";
const UNSELECTED_IN_TRANSACTION: &str = "A script or transaction also wrote keys that are not selected. \
    If it moved data to or from them, include them with --match or --database.";

/// The keys to write: deletions, which free memory, then single keys, then units.
pub(super) type Work = [Vec<Item>; 3];

/// Counts keys by action, and sends the plugin the keys of each action up to a limit.
pub(super) struct Listing {
    pub(super) counts: Counts,
    limit: u64,
}

impl Listing {
    pub(super) fn new(undo: &Undo) -> Self {
        Self {
            counts: Counts::default(),
            limit: undo.listed.map_or(u64::MAX, |it| it as u64),
        }
    }

    pub(super) async fn add(&mut self, action: Action, name: &Name, session: &mut Session) {
        let count = match action {
            Action::Restore => &mut self.counts.restore,
            Action::Delete => &mut self.counts.delete,
            Action::Keep => &mut self.counts.keep,
        };
        *count += 1;
        if *count <= self.limit {
            let (database, key) = (name.0, quote(&name.1));
            session
                .queue(&Event::Key(Key {
                    action,
                    database,
                    key,
                }))
                .await;
        }
    }
}

/// The period's keys, sorted by what can be done with them.
#[derive(Default)]
struct Triage {
    /// Each with its [`Item::unit`].
    due: Vec<(Name, Option<NonZeroUsize>)>,
    kept: Vec<Name>,
    /// For each kept unit, one of its keys and the partner that cannot be repaired.
    obstacles: Vec<(Name, Name)>,
    repaired: u64,
}

impl Triage {
    fn of(damage: &Damage<'_>) -> Self {
        let (mut triage, mut seen) = (Self::default(), HashSet::new());
        let mut names = damage.names(|_| true);
        names.sort_unstable();
        for name in names {
            if damage.state(&name) == Some(State::Repaired) {
                triage.repaired += 1;
            } else if !damage.is_due(&name) {
                triage.kept.push(name);
            } else if damage.partners(&name).is_empty() {
                triage.due.push((name, None));
            } else if seen.insert(name.clone()) {
                triage.add_unit(damage, name, &mut seen);
            }
        }
        triage.due.sort_unstable();
        triage
    }

    fn add_unit(&mut self, damage: &Damage<'_>, first: Name, seen: &mut HashSet<Name>) {
        let (mut pending, mut members, mut obstacle) = (vec![first], Vec::new(), None);
        while let Some(name) = pending.pop() {
            for partner in damage.partners(&name) {
                if !damage.is_due(partner) {
                    obstacle.get_or_insert_with(|| (name.clone(), partner.clone()));
                } else if seen.insert(partner.clone()) {
                    pending.push(partner.clone());
                }
            }
            members.push(name);
        }
        if let Some(obstacle) = obstacle {
            self.obstacles.push(obstacle);
            self.kept.extend(members);
        } else {
            let unit = NonZeroUsize::new(seen.len());
            self.due.extend(members.into_iter().map(|it| (it, unit)));
        }
    }

    fn warnings(&self, damage: &Damage<'_>, limit: usize) -> Vec<String> {
        let explain = |(name, partner): &(Name, Name)| {
            let why = if !damage.selects(partner.0, &partner.1) {
                "is not selected; include it with --match or --database"
            } else if damage.state(partner) == Some(State::Rewritten) {
                "was written after the period; --overwrite restores both"
            } else {
                "has nothing to undo in the period; a later --to includes the move"
            };
            let [name, partner] =
                [name, partner].map(|it| format!("{} (database {})", quote(&it.1), it.0));
            format!("{name} is kept, because data was moved between it and {partner}, which {why}.")
        };
        let mut warnings: Vec<_> = self.obstacles.iter().take(limit).map(explain).collect();
        let unlisted = self.obstacles.len() - warnings.len();
        if unlisted > 0 {
            warnings.push(format!(
                "{unlisted} more moves are not undone; --list shows all."
            ));
        }
        if self.due.iter().any(|(it, _)| damage.was_in_transaction(it)) {
            if self.kept.iter().any(|it| damage.was_in_transaction(it)) {
                warnings.push(SPLIT_TRANSACTION.to_owned());
            }
            if damage.splits_transaction {
                warnings.push(UNSELECTED_IN_TRANSACTION.to_owned());
            }
        }
        let older = self
            .due
            .iter()
            .filter(|(it, _)| damage.has_older_state(it))
            .count();
        if older > 0 {
            warnings.push(format!("An undo with an earlier start has repaired {older} of these keys. They get their state at --from."));
        }
        warnings
    }
}

/// Lists the keys and the warnings, and returns what to write.
pub(super) async fn plan(
    undo: &Undo,
    damage: &Damage<'_>,
    copier: &mut Copier,
    session: &mut Session,
) -> Result<(Work, UndoPlan)> {
    let (triage, mut listing) = (Triage::of(damage), Listing::new(undo));
    for name in &triage.kept {
        listing.add(Action::Keep, name, session).await;
    }
    for text in triage.warnings(damage, undo.listed.unwrap_or(usize::MAX)) {
        session.queue(&Event::Warning(text)).await;
    }
    let [mut deleted, mut restored, mut linked] = Work::default();
    let mut changing = HashSet::new();
    let databases = triage.due.chunk_by(|(one, _), (two, _)| one.0 == two.0);
    for chunk in databases.flat_map(|it| it.chunks(BATCH_KEYS)) {
        let ((database, _), _) = chunk[0];
        copier.select(database).await?;
        let keys: Vec<_> = chunk.iter().map(|(name, _)| name.1.clone()).collect();
        let present = exist(&mut copier.master, &keys).await?;
        let items = measure(&mut copier.scratch, database, keys).await?;
        for ((mut item, is_present), (name, unit)) in items.into_iter().zip(present).zip(chunk) {
            item.unit = *unit;
            let action = match item.bytes {
                Some(_) => Some(Action::Restore),
                None => is_present.then_some(Action::Delete),
            };
            if let Some(action) = action {
                listing.add(action, name, session).await;
                changing.insert(*unit);
            }
            match action {
                _ if unit.is_some() => linked.push(item),
                Some(Action::Restore) => restored.push(item),
                Some(_) => deleted.push(item),
                None => {}
            }
        }
    }
    linked.retain(|it| changing.contains(&it.unit));
    linked.sort_by_key(|it| it.unit);
    let added: u64 = restored
        .iter()
        .chain(&linked)
        .filter_map(|it| it.bytes)
        .sum();
    if added > 0 {
        let memory = copier.master.info("memory").await?;
        let needed = memory.number("used_memory").unwrap_or(0) + added;
        check_room(&memory, needed, session).await;
    }
    let plan = UndoPlan {
        counts: listing.counts,
        repaired: triage.repaired,
        keyless: damage.keyless,
    };
    Ok(([deleted, restored, linked], plan))
}
