//! The state of one monitored master in standalone mode: its settings and epochs, its replicas, the other sentinels
//! that monitor it, and any failover in progress.
//!
//! This module only holds and updates that state. Its siblings send the commands and publish the events.

mod claim;
mod identity;
pub(super) mod view;

use std::{collections::BTreeMap, time::Duration};

use duke_resp::{Bytes, Frame};

use super::{
    address::Address,
    peer::Witness,
    server::{Server, Update},
};
use crate::{
    group::{
        ballot::Ballot,
        evidence::Agreement,
        last_promotion::{LastPromotion, Origin},
        ledger::Ledger,
        master_change::MasterChange,
    },
    sentinel_conf::MasterConf,
    time::Time,
};

/// A master's election state, which must survive a restart.
#[derive(Debug)]
pub(crate) struct Term {
    /// The epoch in which the current master was promoted.
    pub(crate) config_epoch: u64,
    /// The epoch of this Duke's last vote. `leader` is the candidate, if that is known.
    pub(crate) leader_epoch: u64,
    pub(crate) leader: Option<String>,
}

impl Term {
    /// Records this Duke's vote.
    pub(crate) fn vote(&mut self, epoch: u64, candidate: &str) {
        self.leader_epoch = epoch;
        self.leader = Some(candidate.to_owned());
    }

    /// Records that the same server was promoted again in `epoch`.
    pub(crate) fn renew(&mut self, epoch: u64) {
        self.config_epoch = epoch;
    }

    /// Records a new master in `epoch`, and forgets the candidate of the last vote.
    pub(crate) fn switch(&mut self, epoch: u64) {
        self.renew(epoch);
        self.leader = None;
    }
}

/// A master's cached lookup reply, with the values from which it was built.
#[derive(Debug)]
pub(crate) struct Listing {
    pub(crate) address: Address,
    pub(crate) by_name: bool,
    pub(crate) reply: Frame,
}

/// One group of servers under a master's name.
#[derive(Debug)]
pub(crate) struct Master {
    pub(crate) name: String,
    /// The options of `SENTINEL SET`. The replicas and sentinels have been moved to the other fields.
    pub(crate) settings: MasterConf,
    pub(crate) term: Ledger<Term>,
    /// The group is known to have had a real master: it has a configuration epoch, or its configuration lists replicas.
    was_made: bool,
    pub(crate) server: Server,
    /// Keyed by name and ID, because a name may be an address that another server has by now. Boxed, because a B-tree
    /// node allocates room for eleven values.
    pub(crate) replicas: BTreeMap<(String, u64), Box<Server>>,
    /// Keyed by sentinel ID.
    pub(crate) sentinels: BTreeMap<String, Witness>,
    pub(crate) agreement: Agreement,
    #[expect(clippy::struct_field_names, reason = "named as in managed mode")]
    pub(crate) master_change: MasterChange<u64>,

    pub(crate) ballot: Ballot,
    pub(crate) last_promotion: LastPromotion<u64>,
    /// The master's entry in the driver's cache.
    pub(crate) listed: Option<Listing>,
}

impl Master {
    pub(crate) fn new(now: Time, name: &str, settings: MasterConf, server: Server) -> Self {
        Self {
            name: name.to_owned(),
            term: Ledger::new(Term {
                config_epoch: settings.config_epoch,
                leader_epoch: settings.leader_epoch,
                leader: None,
            }),
            was_made: settings.config_epoch > 0 || !settings.replicas.is_empty(),
            settings,
            server,
            replicas: BTreeMap::new(),
            sentinels: BTreeMap::new(),
            agreement: Agreement::default(),
            master_change: MasterChange::default(),

            ballot: Ballot::default(),
            last_promotion: LastPromotion::new(now),
            listed: None,
        }
    }

    /// The master and its replicas.
    pub(crate) fn servers(&self) -> impl Iterator<Item = &Server> {
        std::iter::once(&self.server).chain(self.replicas.values().map(Box::as_ref))
    }

    pub(crate) fn servers_mut(&mut self) -> impl Iterator<Item = &mut Server> {
        std::iter::once(&mut self.server).chain(self.replicas.values_mut().map(Box::as_mut))
    }

    pub(crate) fn server_of(&self, id: u64) -> Option<&Server> {
        self.servers().find(|server| server.id == id)
    }

    pub(crate) fn server_of_mut(&mut self, id: u64) -> Option<&mut Server> {
        self.named_server_of_mut(id).map(|(_, server)| server)
    }

    /// Like [`Self::server_of_mut`], and also returns the master's name.
    pub(crate) fn named_server_of_mut(&mut self, id: u64) -> Option<(&str, &mut Server)> {
        let replicas = self.replicas.values_mut().map(Box::as_mut);
        let mut servers = std::iter::once(&mut self.server).chain(replicas);
        let server = servers.find(|server| server.id == id)?;
        Some((&self.name, server))
    }

    /// A majority of the known sentinels, including this Duke.
    pub(crate) fn majority(&self) -> usize {
        let known = self.sentinels.len().saturating_add(1);
        known.checked_div(2).unwrap_or(0).saturating_add(1)
    }

    /// Whether the other sentinels must be asked for their opinions or votes.
    pub(crate) fn consults(&self) -> bool {
        self.server.down.is_some() || self.master_change.candidacy().is_some()
    }

    /// Schedules an immediate query of each sentinel that is not known to consider the master down.
    pub(crate) fn ask_again(&mut self, now: Time, life: Duration) {
        let opinions = self
            .sentinels
            .values_mut()
            .map(|witness| &mut witness.opinion);
        for opinion in opinions.filter(|opinion| !opinion.finds_down(now, life)) {
            opinion.ask_at(now);
        }
    }

    /// How many more replicas `parallel-syncs` allows to start a resync now.
    pub(crate) fn syncs_to_spare(&self, now: Time) -> usize {
        let on_its_way = |server: &Server| {
            let is_behind =
                server.follows(&self.server.address) && !server.in_touch() && server.down.is_none();
            // A replica that has not connected by then may never do so, and must not hold up the others.
            let is_given_up = now.since(server.next_order) > self.settings.failover_timeout;
            server.next_order > now || (is_behind && !is_given_up)
        };
        let busy = self.replicas.values().filter(|it| on_its_way(it)).count();
        self.syncs_at_once().saturating_sub(busy)
    }

    /// `parallel-syncs`, but at least one.
    pub(crate) fn syncs_at_once(&self) -> usize {
        usize::try_from(self.settings.parallel_syncs.max(1)).unwrap_or(usize::MAX)
    }

    pub(crate) fn quorum(&self) -> usize {
        usize::try_from(self.settings.quorum).unwrap_or(usize::MAX)
    }

    /// A command's name on this group's servers.
    pub(crate) fn renamed<'a>(&'a self, command: &'a str) -> &'a str {
        self.settings
            .renames
            .get(command)
            .map_or(command, String::as_str)
    }

    /// Whether the master is suspect or is being replaced.
    pub(crate) fn is_in_doubt(&self, now: Time, quick: Duration) -> bool {
        self.master_change.is_on()
            || self.agreement.is_reached()
            || self.server.is_in_doubt(now, quick)
    }

    /// The PING period for the master and for suspect servers. It is short enough to detect silence in time, and at
    /// most `most`.
    pub(crate) fn ping_period(&self, most: Duration) -> Duration {
        let quarter = self.settings.down_after.checked_div(4).unwrap_or_default();
        quarter.clamp(PING_PERIOD_MIN, PING_PERIOD_MAX).min(most)
    }

    /// Whether the master is up and has recently reported itself as a master, so that servers may be pointed at it.
    pub(crate) fn is_sane(&self, now: Time, info_period: Duration) -> bool {
        let fresh = |at| now.since(at) <= info_period.saturating_mul(2);
        self.server.down.is_none()
            && !self.agreement.is_reached()
            && !self.server.reports_slave
            && self.server.informed.is_some_and(fresh)
    }

    // --- members ---

    pub(crate) fn add_replica(&mut self, server: Server) {
        self.replicas
            .insert((server.name.clone(), server.id), server.into());
    }

    /// Removes and returns the replicas for which `is_meant` holds.
    pub(crate) fn remove_replicas(&mut self, is_meant: impl Fn(&Server) -> bool) -> Vec<Server> {
        let removed = self.replicas.extract_if(.., |_, server| is_meant(server));
        removed.map(|(_, server)| *server).collect()
    }

    /// Adds the sentinel `id`, whose connection has the number `peer`.
    pub(crate) fn add_sentinel(&mut self, now: Time, id: &str, peer: u64) {
        self.sentinels
            .insert(id.to_owned(), Witness::new(now, peer));
    }

    pub(crate) fn remove_sentinel(&mut self, id: &str) {
        self.sentinels.remove(id);
    }

    /// Makes `promoted` the master, and lists the old master as a replica. Returns the old master's ID.
    pub(crate) fn exchange(&mut self, now: Time, promoted: Server, by_name: bool) -> u64 {
        let mut old = std::mem::replace(&mut self.server, promoted);
        let id = old.id;
        old.depose(now, by_name);
        self.add_replica(old);
        id
    }

    /// Resets the state after a promotion, which has the state sequence number `saved`. Schedules immediate hellos to
    /// announce it.
    pub(crate) fn switch(&mut self, now: Time, origin: Origin, moved: bool, saved: u64) {
        for server in self.servers_mut() {
            server.switch(now);
            server.hello_at(now);
        }
        self.server.command.restart_silence(now);
        if origin != Origin::Promoted {
            // An `INFO` reply in flight may predate the promotion.
            self.server.invalidate_info(now);
        }
        for witness in self.sentinels.values_mut() {
            witness.switch();
            witness.hello_at(now);
        }
        self.agreement.reset();
        self.ballot.reset();
        self.last_promotion.begin(now, origin, moved, saved);
        self.was_made = true;
    }

    /// `SENTINEL RESET`: keeps only the settings and epochs, and starts again with `server`.
    pub(crate) fn reset(&mut self, server: Server) {
        self.server = server;
        self.replicas.clear();
        self.sentinels.clear();
        self.term.note(|term| term.leader = None);
        self.master_change = MasterChange::default();
        self.last_promotion.take_cut(|_| true);
        self.agreement.reset();
        self.ballot.reset();
    }

    // --- access to the parts ---

    /// Updates which servers are down. Returns each changed server with its event.
    pub(crate) fn judge(&mut self, now: Time) -> Vec<(u64, &'static str)> {
        let replicas = self.replicas.values_mut().map(|it| (it.as_mut(), false));
        let servers = std::iter::once((&mut self.server, true)).chain(replicas);
        let judge = |(server, is_master): (&mut Server, bool)| {
            Some((server.id, server.judge(now, &self.settings, is_master)?))
        };
        servers.filter_map(judge).collect()
    }

    /// Passes an `INFO` reply to the server that sent it.
    pub(crate) fn record_info(&mut self, now: Time, id: u64, text: &Bytes) -> Option<Update> {
        if self.server.id == id {
            return Some(self.server.record_info(now, text, Some(&self.settings)));
        }
        Some(self.server_of_mut(id)?.record_info(now, text, None))
    }

    /// Lends out the master change state machine together with the rest of the group, which it needs to read.
    pub(crate) fn with_master_change(&mut self, act: impl FnOnce(&mut MasterChange<u64>, &Self)) {
        let mut master_change = std::mem::take(&mut self.master_change);
        act(&mut master_change, self);
        self.master_change = master_change;
    }

    /// Records the cache entry that the driver was given.
    pub(crate) fn relist(&mut self, listing: Option<Listing>) {
        self.listed = listing;
    }
}

const PING_PERIOD_MIN: Duration = Duration::from_millis(10);
const PING_PERIOD_MAX: Duration = Duration::from_secs(1);
