//! No emptier node is promoted while a better one may exist.
//!
//! Poor is a node whose process never had a whole copy of the group's data and never was its master, and a master that
//! is back without a single write. A leader may promote one only if every other node answered it in the same
//! election, and none of them holds an acknowledged write that it lacks. Who has read from its disk all that another one
//! told of, which is not poor, is as good as that one; and so is who has read a history that went on from that one's, or
//! more of the master's than a stray one has.
//!
//! An open group knows no history, and promises less: until failover-timeout an elected leader does not put a server that
//! told it of no key, and has nothing of the master's history, in the place of a master that told it of some.

use std::net::SocketAddr;

use super::{Belief, Oracle};
use crate::{
    history::History,
    queue::Micros,
    server::{Server, Witness},
};

impl Oracle {
    /// A leader chose whom to promote.
    pub(super) fn check_emptier(
        &mut self,
        duke: usize,
        belief: &Belief,
        target: SocketAddr,
        nodes: &[Server],
        history: &History,
    ) {
        let (Some(chosen), Some(master)) = (Self::host(nodes, target), belief.master) else {
            return;
        };
        let said = |server: &Server| {
            let mut all = self.watches[duke].witnesses.iter();
            let found = all.find(|(_, witness)| witness.node == server.host);
            found.map(|(_, witness)| *witness)
        };
        // The order goes to the process that answered: if that one is gone, nobody obeys it.
        let Some(own) = said(chosen).filter(|own| own.life == chosen.life) else {
            return;
        };
        let holds = |witness: &Witness| history.has_writes(witness.place);
        let is_poor = |server: &Server, witness: &Witness| {
            if server.address == master {
                !holds(witness)
            } else {
                !server.whole
            }
        };
        let lacks = |witness: &Witness| history.lacks(own.place, witness.place).is_some();
        let shared = |place| history.held(place, own.place.branch);
        let masters = Self::host(nodes, master).and_then(|it| shared(it.place));
        let is_stray = |it: &Witness| {
            shared(it.place).is_some_and(|end| end < own.place.offset && Some(end) < masters)
        };
        let is_matched = |server: &Server| {
            said(server).is_some_and(|it| {
                let held = history.held(own.place, it.place.branch);
                let went_on = held.is_some() && own.place.branch != it.place.branch;
                (went_on || is_stray(&it) || history.includes(own.place, it.place))
                    && holds(&own)
                    && !it.loading
                    && !is_poor(server, &it)
            })
        };
        if !is_poor(chosen, &own) || nodes.iter().any(is_matched) {
            return;
        }
        let better = nodes.iter().find(|server| {
            let Some(witness) = said(server).filter(|witness| !witness.loading) else {
                // It is away, or cannot tell yet: it may have anything.
                return server.host != chosen.host;
            };
            server.host != chosen.host && holds(&witness) && lacks(&witness)
        });
        if let Some(better) = better {
            let better = better.address;
            self.fail(format!(
                "d{} promotes {target}, which never had a whole copy or is empty, although {better} may have more",
                duke + 1
            ));
        }
    }

    /// A server of an open group answered the last question that a Duke put to it.
    pub(crate) fn heeded(&mut self, duke: usize, witness: &Witness) {
        self.watches[duke].heeded.insert(witness.node, *witness);
    }

    /// A leader of an open group chose whom to promote.
    pub(super) fn check_empty(
        &mut self,
        duke: usize,
        now: Micros,
        belief: &Belief,
        target: SocketAddr,
        (nodes, history): (&[Server], &History),
    ) {
        let watch = &self.watches[duke];
        let host = |address| Self::host(nodes, address).map(|server| server.host);
        let has_keys = |said: &Witness| !said.loading && history.has_writes(said.place);
        // Which of its answers the leader goes by nobody else knows.
        let chosen = host(target).and_then(|host| watch.best.get(&host).zip(watch.said.get(&host)));
        let master = belief
            .master
            .and_then(host)
            .and_then(|host| watch.said.get(&host));
        // A leader drops the answer to a question that it has put anew.
        let heeded = master.and_then(|master| watch.heeded.get(&master.node));
        let is_empty = |said: &Witness| {
            !has_keys(said) && !master.is_some_and(|master| is_copy_of(master, said, history))
        };
        let is_ordered = belief
            .leads
            .is_some_and(|epoch| self.seeds.contains(&(0, epoch)));
        let is_awaited = belief.master_down && now - watch.found_down < self.awaited && !is_ordered;
        if is_awaited
            && master.is_some_and(has_keys)
            && heeded.is_some_and(has_keys)
            && chosen.is_some_and(|(best, last)| is_empty(best) && is_empty(last))
        {
            let name = duke + 1;
            self.fail(format!("d{name} promotes {target}, which is empty, although the master has data and may come back"));
        }
    }
}

/// Whether a server has a part of the master's history, or has joined it with a part of the one before.
fn is_copy_of(master: &Witness, server: &Witness, history: &History) -> bool {
    let follows = server
        .follows
        .is_some_and(|(whom, _)| whom == master.address);
    let is_in_its_past =
        history.held(master.place, server.place.branch) >= Some(server.place.offset);
    let has_joined = follows && server.synced && is_in_its_past;
    has_joined || history.held(server.place, master.place.branch).is_some()
}
