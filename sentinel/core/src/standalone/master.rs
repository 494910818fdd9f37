//! One monitored master with its replicas and the sentinels that watch it with us.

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

/// What must not be forgotten of a master's elections.
#[derive(Debug)]
pub(crate) struct Term {
    /// In which the present master was made.
    pub(crate) config_epoch: u64,
    /// In which this Duke voted last, and for whom, if that is known.
    pub(crate) leader_epoch: u64,
    pub(crate) leader: Option<String>,
}

impl Term {
    /// This Duke votes for somebody.
    pub(crate) fn vote(&mut self, epoch: u64, candidate: &str) {
        self.leader_epoch = epoch;
        self.leader = Some(candidate.to_owned());
    }

    /// The same server was made master again, in this epoch.
    pub(crate) fn renew(&mut self, epoch: u64) {
        self.config_epoch = epoch;
    }

    /// A master was made in this epoch: whom this Duke voted for before is of no interest any more.
    pub(crate) fn switch(&mut self, epoch: u64) {
        self.renew(epoch);
        self.leader = None;
    }
}

/// A master's entry in the directory, with what it was printed from.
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
    /// Settings as `SENTINEL SET` knows them; who belongs to it is kept in the other fields.
    pub(crate) settings: MasterConf,
    pub(crate) term: Ledger<Term>,
    /// Somebody made it master, or saw that it is: it has an epoch, or replicas were found by it.
    was_made: bool,
    pub(crate) server: Server,
    /// By their names, and ids: a name may be an address that another one has by now. Boxed, because a map makes room for eleven
    /// values as soon as it has one.
    pub(crate) replicas: BTreeMap<(String, u64), Box<Server>>,
    /// By their ids.
    pub(crate) sentinels: BTreeMap<String, Witness>,
    pub(crate) agreement: Agreement,
    #[expect(clippy::struct_field_names, reason = "named as in managed mode")]
    pub(crate) master_change: MasterChange<u64>,

    pub(crate) ballot: Ballot,
    pub(crate) last_promotion: LastPromotion<u64>,
    /// What the directory says of it.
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

    /// The same, beside the name that its connections go by.
    pub(crate) fn named_server_of_mut(&mut self, id: u64) -> Option<(&str, &mut Server)> {
        let replicas = self.replicas.values_mut().map(Box::as_mut);
        let mut servers = std::iter::once(&mut self.server).chain(replicas);
        let server = servers.find(|server| server.id == id)?;
        Some((&self.name, server))
    }

    /// Sentinels that must agree to elect one, of all that are known and this Duke.
    pub(crate) fn majority(&self) -> usize {
        let known = self.sentinels.len().saturating_add(1);
        known.checked_div(2).unwrap_or(0).saturating_add(1)
    }

    /// Whether the others are to be asked what they think, or for their votes.
    pub(crate) fn consults(&self) -> bool {
        self.server.down.is_some() || self.master_change.candidacy().is_some()
    }

    /// Asks those at once, as soon as they can be, who are not known to find it down.
    pub(crate) fn ask_again(&mut self, now: Time, life: Duration) {
        let opinions = self
            .sentinels
            .values_mut()
            .map(|witness| &mut witness.opinion);
        for opinion in opinions.filter(|opinion| !opinion.finds_down(now, life)) {
            opinion.ask_at(now);
        }
    }

    /// How many more replicas may be given the master's data just now, by parallel-syncs.
    pub(crate) fn syncs_to_spare(&self, now: Time) -> usize {
        let on_its_way = |server: &Server| {
            let is_behind =
                server.follows(&self.server.address) && !server.in_touch() && server.down.is_none();
            // One that does not get in touch for so long may never: others do not wait for it.
            let is_given_up = now.since(server.next_order) > self.settings.failover_timeout;
            server.next_order > now || (is_behind && !is_given_up)
        };
        let busy = self.replicas.values().filter(|it| on_its_way(it)).count();
        self.syncs_at_once().saturating_sub(busy)
    }

    /// The parallel-syncs asked for, at least one.
    pub(crate) fn syncs_at_once(&self) -> usize {
        usize::try_from(self.settings.parallel_syncs.max(1)).unwrap_or(usize::MAX)
    }

    pub(crate) fn quorum(&self) -> usize {
        usize::try_from(self.settings.quorum).unwrap_or(usize::MAX)
    }

    /// What a command is called on its servers.
    pub(crate) fn renamed<'a>(&'a self, command: &'a str) -> &'a str {
        self.settings
            .renames
            .get(command)
            .map_or(command, String::as_str)
    }

    /// Whether it may be about to be replaced, or is being replaced.
    pub(crate) fn is_in_doubt(&self, now: Time, quick: Duration) -> bool {
        self.master_change.is_on()
            || self.agreement.is_reached()
            || self.server.is_in_doubt(now, quick)
    }

    /// How often the master is pinged, and whoever is in doubt: often enough to see a silence in time,
    /// and never more seldom than the period allows.
    pub(crate) fn ping_period(&self, most: Duration) -> Duration {
        let quarter = self.settings.down_after.checked_div(4).unwrap_or_default();
        quarter.clamp(PING_PERIOD_MIN, PING_PERIOD_MAX).min(most)
    }

    /// Whether nothing is wrong with it: its word is that of the group.
    pub(crate) fn is_sane(&self, now: Time, info_period: Duration) -> bool {
        let fresh = |at| now.since(at) <= info_period.saturating_mul(2);
        self.server.down.is_none()
            && !self.agreement.is_reached()
            && !self.server.reports_slave
            && self.server.informed.is_some_and(fresh)
    }

    // --- who belongs to it ---

    pub(crate) fn add_replica(&mut self, server: Server) {
        self.replicas
            .insert((server.name.clone(), server.id), server.into());
    }

    /// Takes the replicas that are meant out of the group.
    pub(crate) fn remove_replicas(&mut self, is_meant: impl Fn(&Server) -> bool) -> Vec<Server> {
        let removed = self.replicas.extract_if(.., |_, server| is_meant(server));
        removed.map(|(_, server)| *server).collect()
    }

    /// The sentinel `id`, whose connection has the number `peer`, watches it, too.
    pub(crate) fn add_sentinel(&mut self, now: Time, id: &str, peer: u64) {
        self.sentinels
            .insert(id.to_owned(), Witness::new(now, peer));
    }

    pub(crate) fn remove_sentinel(&mut self, id: &str) {
        self.sentinels.remove(id);
    }

    /// Puts a server into the master's place, and the master among the replicas. Returns the id of the former master.
    pub(crate) fn exchange(&mut self, now: Time, promoted: Server, by_name: bool) -> u64 {
        let mut old = std::mem::replace(&mut self.server, promoted);
        let id = old.id;
        old.depose(now, by_name);
        self.add_replica(old);
        id
    }

    /// Another tenure begins, which is on disk with the sequence `saved`. Everybody is told at once.
    pub(crate) fn switch(&mut self, now: Time, origin: Origin, moved: bool, saved: u64) {
        for server in self.servers_mut() {
            server.switch(now);
            server.hello_at(now);
        }
        self.server.command.restart_silence(now);
        if origin != Origin::Promoted {
            // An INFO that is on its way may be of the time before.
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

    /// `SENTINEL RESET`: keeps only settings and epochs, and begins anew with this server.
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

    // --- its parts ---

    /// Marks which servers are down and which are back. Returns each change with its event.
    pub(crate) fn judge(&mut self, now: Time) -> Vec<(u64, &'static str)> {
        let replicas = self.replicas.values_mut().map(|it| (it.as_mut(), false));
        let servers = std::iter::once((&mut self.server, true)).chain(replicas);
        let judge = |(server, is_master): (&mut Server, bool)| {
            Some((server.id, server.judge(now, &self.settings, is_master)?))
        };
        servers.filter_map(judge).collect()
    }

    /// Hands an answer to INFO to the server that gave it.
    pub(crate) fn record_info(&mut self, now: Time, id: u64, text: &Bytes) -> Option<Update> {
        if self.server.id == id {
            return Some(self.server.record_info(now, text, Some(&self.settings)));
        }
        Some(self.server_of_mut(id)?.record_info(now, text, None))
    }

    /// Lends out the succession beside the rest of the group, which it decides by.
    pub(crate) fn with_master_change(&mut self, act: impl FnOnce(&mut MasterChange<u64>, &Self)) {
        let mut master_change = std::mem::take(&mut self.master_change);
        act(&mut master_change, self);
        self.master_change = master_change;
    }

    /// The driver was given this entry for the directory.
    pub(crate) fn relist(&mut self, listing: Option<Listing>) {
        self.listed = listing;
    }
}

const PING_PERIOD_MIN: Duration = Duration::from_millis(10);
const PING_PERIOD_MAX: Duration = Duration::from_secs(1);
