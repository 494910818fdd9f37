//! What `Bounded` promises of a promotion.
//!
//! A lost master's successor lacks no more than [`BOUND`] of the acknowledged writes that another replica has, as that told the
//! leader last, however long ago and whether or not it is in reach now. That replica must be the same process still, and one that the
//! leader saw in touch with the master. What it got after it last told is not known to anybody, and not counted.
//!
//! That holds for a restarted master that succeeds itself, too, unless it has read a log: that cannot be compared.

use std::net::SocketAddr;

use duke_core::settings::Durability;

use super::{Belief, Oracle};
use crate::{
    history::History,
    queue::{MILLI, Micros},
    server::{Persistence, Server, Witness},
};

/// What Dukes allow, and the second by which a replica may be off when it says how long ago it heard its master.
const BOUND: Micros = 2_500 * MILLI;

impl Oracle {
    /// A story makes its group `Bounded`.
    pub(crate) fn bound_loss(&mut self) {
        self.durability = Durability::Bounded;
    }

    /// A leader chose whom to promote.
    pub(super) fn check_bound(
        &mut self,
        duke: usize,
        belief: &Belief,
        target: SocketAddr,
        nodes: &[Server],
        history: &History,
    ) {
        let has_own_log =
            |it: &&Server| belief.master == Some(target) && it.persistence == Persistence::Log;
        let chosen = Self::host(nodes, target).filter(|it| belief.master_down && !has_own_log(it));
        let watch = &self.watches[duke];
        let own = chosen.and_then(|server| watch.said.get(&server.host));
        let (Some(own), Durability::Bounded) = (own, self.durability) else {
            return;
        };
        let counts = |witness: &&Witness| {
            let is_same = |server: &Server| server.alive && server.life == witness.life;
            watch.touched.get(&witness.node) == Some(&witness.life)
                && witness.follows.map(|(master, _)| master) == belief.master
                && witness.priority > 0
                && Self::host(nodes, witness.address).is_some_and(is_same)
        };
        let lacked = |witness: &Witness| {
            (
                history.span_lacked(own.place, witness.place),
                witness.address,
            )
        };
        let worst = watch.said.values().filter(counts).map(lacked).max();
        if let Some((span, better)) = worst.filter(|(span, _)| *span > BOUND) {
            let (name, span) = (duke + 1, span / MILLI);
            self.fail(format!(
                "d{name} promotes {target}, which lacks {span} ms of writes that {better} said it has"
            ));
        }
    }
}
