//! What the operator tells the Dukes of each other, and of the data nodes.
//!
//! It looks which lists they hold, and remembers nothing of them itself: the newest list of Dukes is told to all until
//! they hold it, and the next one is made only from one that is in force, and most of whose Dukes it reaches.

use std::collections::BTreeSet;

use duke_core::{Members, Roster, Version};

use super::World;

/// Who is at a Duke's place.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Place {
    /// Nobody.
    Free,
    /// A Duke that is wanted.
    Wanted,
    /// One that is not wanted any more, and lives.
    Former,
}

/// A list of Dukes with its quorum.
type List = (Version, Members, u32);

impl World {
    /// The lists of all Dukes whom the operator reaches, wanted or not.
    fn rosters(&self) -> impl Iterator<Item = (usize, bool, &Roster)> {
        let there =
            (0..self.options.dukes).filter(|duke| self.operator.places[*duke] != Place::Free);
        let heard = there.filter(|duke| self.is_heard(*duke));
        heard.filter_map(|duke| {
            let view = self.dukes[duke].view()?;
            Some((duke, view.memory, view.roster?))
        })
    }

    /// The newest list of Dukes that anybody with memory holds, from whoever knows most of it. Of two with one number the
    /// one that is in force, or could sooner be.
    pub(super) fn newest_roster(&self) -> Option<&Roster> {
        let held = self.rosters().filter(|(_, memory, _)| *memory);
        let held: Vec<&Roster> = held.map(|(_, _, roster)| roster).collect();
        let place = |roster: &&Roster| {
            let version = roster.version();
            let holders = held.iter().filter(|other| other.version() == version);
            let knows = !roster.electors().is_empty();
            (
                (version.generation, version.number),
                roster.is_in_force(),
                holders.count(),
                version,
                knows,
            )
        };
        held.iter().copied().max_by_key(place)
    }

    /// Whether too few Dukes remember the group to elect by its newest list, or to agree on that, besides so many who do
    /// not answer.
    pub(super) fn is_brainless(&self, silent: usize) -> bool {
        let Some(newest) = self.newest_roster() else {
            return true;
        };
        let elects = |duke: &usize| newest.electors().contains_key(self.name_of(*duke));
        // Nobody votes by the list of a generation whose master nobody can tell.
        let mut views = self
            .rosters()
            .filter_map(|(duke, _, _)| self.dukes[duke].view());
        let is_begun = views.any(|view| view.generation >= newest.version().generation);
        let there = self
            .rosters()
            .filter(|(duke, _, _)| is_begun && elects(duke));
        let (old, new): (Vec<_>, Vec<_>) = there.partition(|(_, memory, _)| *memory);
        let old = old
            .into_iter()
            .filter(|(_, _, held)| !are_rivals(held.version(), newest.version()))
            .count();
        // The only one who remembers tells the other one of two.
        let learns = newest.is_in_force() && newest.members().len() == 2 && new.len() == 1;
        old + silent + usize::from(learns && old == 1) < newest.electors().len() / 2 + 1
    }

    /// These Dukes by their names.
    pub(super) fn members(&self, wanted: &[usize]) -> Members {
        let member = |duke: &usize| (self.name_of(*duke).to_owned(), self.dukes[*duke].address);
        wanted.iter().map(member).collect()
    }

    /// Those of these Dukes who may be on the list after this one. Newcomers learn the past from a majority: no more of
    /// them come at a time than those who stay can tell. If nobody stays, nothing changes until the group is seeded.
    fn successors(&self, newest: &Roster, wanted: &[usize]) -> Members {
        let members = self.members(wanted);
        let known = |name: &String| newest.members().contains_key(name);
        let (mut next, new): (Members, Members) =
            members.into_iter().partition(|(name, _)| known(name));
        let staying = next.len();
        if staying == 0 {
            return newest.members().clone();
        }
        for (name, address) in new {
            let count = next.len() + 1;
            if (count / 2 + 1).min(count - 1) <= staying {
                next.insert(name, address);
            }
        }
        next
    }

    /// The newest list, and the one after it that is to be told now; the same, if there is none.
    fn next_roster(&self, newest: &Roster, wanted: &[usize]) -> [List; 2] {
        let (version, members) = (newest.version(), self.successors(newest, wanted));
        let quorum = self.quorum(wanted.len());
        let held = (version, newest.members().clone(), quorum);
        let rosters = self.rosters();
        let reached = rosters.filter(|(duke, _, _)| held.1.contains_key(self.name_of(*duke)));
        if !newest.is_in_force() || held.1 == members || reached.count() < newest.majority() {
            return [held.clone(), held];
        }
        let next = Version::of(version.generation, version.number + 1, &members);
        [held, (next, members, quorum)]
    }

    /// The list before the newest one, as long as nobody knows whether that is in force.
    fn former_roster(&self, newest: &Roster, wanted: usize) -> Option<List> {
        let (version, members) = newest.former()?;
        Some((version, members.clone(), self.quorum(wanted)))
    }

    pub(super) fn quorum(&self, dukes: usize) -> u32 {
        u32::try_from(self.options.quorum.min(dukes)).unwrap_or(1)
    }

    /// Tells whoever holds other lists than these Dukes and all data nodes; only those whose bit is set.
    pub(super) fn feed(&mut self, wanted: &[usize], told: u64) {
        let nodes: BTreeSet<_> = self.nodes.iter().map(|node| node.address).collect();
        let numbers = self.rosters().map(|(_, _, roster)| roster.nodes_version());
        let number = numbers.max().unwrap_or(0).max(1);
        let newest = self.newest_roster();
        let next = newest.map(|newest| self.next_roster(newest, wanted));
        let former = newest.and_then(|newest| self.former_roster(newest, wanted.len()));
        let mut orders = Vec::new();
        for (duke, memory, roster) in self.rosters().filter(|(duke, _, _)| told >> duke & 1 == 1) {
            let concerns = |list: &Members| list.contains_key(self.name_of(duke));
            // Whoever belongs to the newest list and lacks it cannot take the one after it. Nor the newest, without the one
            // before, if nobody on it can tell that it holds it.
            let former = former.as_ref().filter(|(version, members, _)| {
                memory && concerns(members) && roster.version().is_before(*version)
            });
            let next = next.as_ref().map(|[newest, next]| {
                let behind = concerns(&newest.1) && roster.version() != newest.0;
                if behind { newest } else { next }
            });
            let next = former.or(next);
            let elects = newest.is_some_and(|newest| concerns(newest.electors()));
            if let Some((version, members, quorum)) = next
                && (concerns(members) || (memory && elects))
                && (roster.version(), roster.quorum()) != (*version, *quorum)
            {
                let place = [version.generation, version.number].map(|number| number.to_string());
                let mut words = vec!["DUKE".to_owned(), "ROSTER".to_owned()];
                words.extend(place);
                words.extend(list(members, *quorum));
                orders.push((duke, words));
            }
            if *roster.nodes() != nodes {
                let mut words = vec!["DUKE".to_owned(), "NODES".to_owned(), number.to_string()];
                words.extend(nodes.iter().map(ToString::to_string));
                orders.push((duke, words));
            }
        }
        for (duke, words) in orders {
            self.order(duke, &words);
        }
    }
}

/// Whether two different lists have one number.
pub(super) fn are_rivals(one: Version, other: Version) -> bool {
    one != other && (one.generation, one.number) == (other.generation, other.number)
}

/// The quorum and all Dukes, as they are written.
pub(super) fn list(members: &Members, quorum: u32) -> Vec<String> {
    let all = members
        .iter()
        .map(|(name, address)| format!("{name}@{address}"));
    std::iter::once(quorum.to_string()).chain(all).collect()
}
