//! Whom a leader of an open group promotes.
//!
//! Stock chooses by what servers say of themselves: the lowest priority, then the highest offset, then
//! the lowest run id; Duke puts last whoever is in the middle of a full synchronization, and behind these
//! who says it is a master: first of them the one that the group's master says it follows. Offsets of
//! different histories are compared as if they were of one, so nothing is demanded of what servers truly
//! hold.
//!
//! Whom the group's master is in touch with as its own master may be promoted whatever others have: a leader made it
//! master before, or the group's master was never one. Whoever takes writes already, or made way, goes before the best
//! of the others if that has no more than a part of its data; and nobody is a rival who has less than a master that made way.
//!
//! The bound that is checked: when a leader decides, no *eligible* server has, by its own words in the
//! same election, the better claim. Eligible is whoever answered this leader in this election, does not
//! load, has a write or a whole copy, has a priority above 0, was in touch with its master lately enough, and was not tried in vain just
//! before; and answered so lately that the leader cannot have found it down again. Which of several answers
//! the leader goes by nobody else knows: of the chosen one the best counts, and what it said before if it did not
//! answer in time; of the others the last, unless they were asked anew since.

use std::{cmp::Reverse, net::SocketAddr};

use super::{Belief, Oracle};
use crate::{
    history::History,
    queue::{Micros, SECOND},
    server::{Server, Witness, nowhere},
};

/// For so long after it chose a server that did not become master a leader leaves it alone: three seconds for the promotion,
/// five after that, and what clocks may add.
const UNFIT: Micros = 9 * SECOND;

impl Oracle {
    /// A server told a Duke what it has; `asked` is when it was asked for an election, if it was.
    pub(crate) fn informed_standalone(
        &mut self,
        duke: usize,
        witness: &Witness,
        asked: Option<Micros>,
    ) {
        let watch = &mut self.watches[duke];
        watch.said.insert(witness.node, *witness);
        let best = watch.best.entry(witness.node).or_insert(*witness);
        if claim(witness, None) < claim(best, None) {
            *best = *witness;
        }
        if let Some(asked) = asked {
            watch
                .witnesses
                .retain(|(_, other)| other.node != witness.node);
            watch.witnesses.push((asked, *witness));
        }
    }

    /// A leader chose whom to promote.
    pub(super) fn check_claim(
        &mut self,
        duke: usize,
        now: Micros,
        belief: &Belief,
        target: SocketAddr,
        (nodes, history): (&[Server], &History),
    ) {
        let Some(chosen) = Self::host(nodes, target).map(|server| server.host) else {
            return self.fail(format!("d{} promotes {target}, which is no node", duke + 1));
        };
        let watch = &self.watches[duke];
        let Some(own) = watch.best.get(&chosen) else {
            return self.fail(format!("d{} promotes {target} unasked", duke + 1));
        };
        let master = belief
            .master
            .and_then(|master| Self::host(nodes, master))
            .and_then(|master| watch.said.get(&master.host));
        let followed = master.and_then(|master| master.follows);
        let claim = |witness: &Witness| claim(witness, followed.map(|(address, _)| address));
        let made_way = master.filter(|_| followed.is_some_and(|(whom, _)| whom == nowhere()));
        let made_way = made_way.map(|master| master.place.offset);
        let inherits = |other: &Witness| {
            watch.said.get(&chosen).is_some_and(|last| {
                let leads = last.follows.is_none_or(|(master, _)| master == nowhere());
                let is_its_own = last.place.branch == other.place.branch;
                leads && (is_its_own || history.includes(last.place, other.place))
            })
        };
        // An empty copy does not go before data, nor one of another history before a copy of the master as it was heard. Of a
        // master that was never heard, whoever follows it counts as its copy.
        let is_foreign = |said: &Witness| match master {
            Some(master) => master.place.branch != said.place.branch,
            None => said.follows.map(|(whom, _)| whom) != belief.master,
        };
        let is_spent =
            |it: &Witness| history.has_writes(own.place) || (is_foreign(it) && !is_foreign(own));
        let is_copy = |it: &Witness| it.follows.is_some() && !it.unsynced && !is_spent(it);
        let asked = watch.witnesses.iter();
        let rivals = asked
            .filter(|(asked, witness)| witness.node != chosen && now - asked < self.trust)
            .map(|(_, witness)| witness)
            .filter(|witness| made_way.is_none_or(|end| witness.place.offset >= end))
            .filter(|witness| is_copy(witness) || history.has_writes(witness.place))
            .filter(|witness| self.is_candidate(duke, now, belief, witness));
        let best = rivals.min_by_key(|witness| claim(witness));
        // The leader may have gone by somebody with as good a claim who is not eligible here.
        let succeeds = |best: &Witness| {
            let mut others = watch.said.values().filter(|other| other.node != chosen);
            inherits(best) || others.any(|other| claim(other) <= claim(best) && inherits(other))
        };
        let chosen_end = watch.said.get(&chosen).map_or(0, |last| last.place.offset);
        let has_more = best.is_some_and(|best| chosen_end >= best.place.offset);
        let is_followed = followed.is_some_and(|(whom, is_in_touch)| {
            whom == target && (is_in_touch || (has_more && master.is_some_and(inherits)))
        });
        let better =
            best.filter(|best| claim(best) < claim(own) && !succeeds(best) && !is_followed);
        if let Some(better) = better {
            let (better, own) = (claim(better), claim(own));
            self.fail(format!(
                "d{} promotes {target} with the claim {own:?} although another one has {better:?}",
                duke + 1
            ));
        }
        self.watches[duke].targets.insert(chosen, now);
    }

    fn is_candidate(&self, duke: usize, now: Micros, belief: &Belief, witness: &Witness) -> bool {
        let spared = self.watches[duke]
            .targets
            .get(&witness.node)
            .is_some_and(|at| now - at < UNFIT);
        let lately = witness
            .apart_since
            .is_none_or(|since| now - since + SECOND < self.apart_max);
        let is_master = belief.master == Some(witness.address);
        !is_master && !witness.loading && witness.priority > 0 && lately && !spared
    }
}

/// What a server has to show, when the group's master says it follows that one: the least comes first.
fn claim(witness: &Witness, followed: Option<SocketAddr>) -> (bool, bool, bool, u32, Reverse<u64>) {
    let is_master = witness.follows.is_none();
    (
        is_master,
        is_master && followed != Some(witness.address),
        witness.unsynced,
        witness.priority,
        Reverse(witness.place.offset),
    )
}
