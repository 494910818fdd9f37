//! Failure detection: marks servers and Dukes as down in this Duke's own view (Sentinel's `S_DOWN`), and asks the other
//! Dukes whether they agree about the master (`O_DOWN`). A failover starts only after that agreement.
//!
//! Two kinds of [evidence](crate::group::evidence) are counted separately:
//!
//! - The master is *down* if it has been silent for too long, or has lost its role. The quorum must agree.
//! - The master is *gone* if its process has exited or refuses connections. This needs no timeout, but a firewall can
//!   also refuse connections. A majority must therefore agree, even if the quorum is lower, and the replicas that were
//!   connected to the master must confirm that replication has stopped. If there is no such replica, the timeout
//!   applies.

use std::{net::SocketAddr, time::Duration};

use duke_resp::Frame;

use crate::{
    group::evidence::{
        Count, Evidence, Finding, GONE, OPINION_PERIOD, Testimony, is_confirmed_by, pause_of_doubt,
    },
    managed::{Managed, link::purpose::Purpose},
    mutation::Mutant,
    time::Time,
};

/// How long another Duke's finding stays valid. It is requested ten times in that period. Redis Sentinel uses five
/// times its ask period.
pub(super) const OPINION_LIFE: Duration = Duration::from_secs(1);

/// How long a master that has stepped down may wait for the leader to promote another server or restore its role.
const HANDOVER: Duration = Duration::from_secs(1);

/// How long a restarted master stays marked as down although other Dukes consider it healthy. Those that are connected
/// to it notice a restart within a second.
const DOUBT: Duration = Duration::from_secs(5);

impl Managed {
    /// Accepts a restarted master's new process when the other Dukes have.
    ///
    /// Every server starts as a replica without a master. If it is a master nevertheless, an elected leader promoted it
    /// again, and may have died before announcing that. This Duke assumes so when [`DOUBT`] has passed, a majority has
    /// reported, at least one Duke considers the master healthy, and too few consider it down for a failover.
    fn accept_restarted_master(&mut self) {
        let now = self.now;
        let doubted = self.master().and_then(|node| {
            let down = node
                .down
                .filter(|_| self.master_role.is_lost() && node.is_master())?;
            let since = down.max(node.role_since);
            (node.informed.is_some() && now.since(since) >= DOUBT).then_some(since)
        });
        let Some(since) = doubted.filter(|_| !self.agreement.is_reached()) else {
            return;
        };
        let peers = self.peers.values().filter(|peer| self.is_of_one_mind(peer));
        let told = peers.filter_map(|peer| peer.opinion.after(since, now, OPINION_LIFE));
        let (doubting, content): (Vec<bool>, Vec<bool>) = told.partition(|down| *down);
        let (doubting, content) = (doubting.len(), content.len());
        let heard = content.saturating_add(doubting).saturating_add(1);
        if content == 0 || heard < self.durable.roster.majority() {
            return;
        }
        self.master_role.reset();
        self.remember_process();
    }

    /// Handles the first sign that the master's process has exited.
    pub(super) fn suspect_death(&mut self, master: SocketAddr) {
        self.accounts.master_hung_up(self.now);
        self.classify_crash();
        self.nodes.call_witnesses(master);
    }

    /// Handles an agent's report that the process `run_id` has exited. It counts only if that is the master's run ID,
    /// because the report may be late, and another process may have the address by now.
    pub(super) fn process_exited(&mut self, run_id: &str) {
        if let Some(master) = self.durable.master
            && self.nodes.note_exit(master, run_id)
        {
            self.suspect_death(master);
        }
    }

    /// Updates which servers and Dukes are down, and publishes `+sdown` and `-sdown`.
    pub(crate) fn judge(&mut self) {
        self.accept_restarted_master();
        let (now, master) = (self.now, self.durable.master);
        if master.is_some_and(|master| self.nodes.question_witnesses(now, master)) {
            self.peers.hurry_opinions(now);
        }
        let patience = self.patience();
        let deserted = self.is_deserted();
        let left = |since: Time| deserted || now.since(since) >= HANDOVER;
        let is_lost = self.master_role.is_lost() || self.master_role.made_way().is_some_and(left);
        let (mut fell, mut rose) = (Vec::new(), Vec::new());
        for node in self.nodes.values_mut() {
            let is_master = master == Some(node.address);
            let changed = node.judge(now, patience, is_master, is_master && is_lost);
            match node.down {
                Some(_) if changed => fell.push((node.address, node.evidence)),
                None if changed => rose.push(node.address),
                Some(_) | None => {}
            }
        }
        for (address, evidence) in fell {
            if master == Some(address) {
                self.tally.count_finding(evidence);
                self.publish_master("+sdown", evidence.remark());
                // Query the other Dukes and all servers immediately.
                self.peers.hurry_opinions(now);
                self.nodes
                    .values_mut()
                    .for_each(|node| node.refresh_at(now));
            } else {
                self.publish_node("+sdown", address);
            }
        }
        for address in rose {
            self.publish_node("-sdown", address);
        }
        for (event, id) in self.peers.judge(now, patience.down_after) {
            self.publish_peer(event, &id);
        }
    }

    /// Whether the master stepped down for a leader that is now unreachable. There is no point in waiting for that
    /// leader.
    pub(crate) fn is_deserted(&self) -> bool {
        let made_way = self.master_role.made_way().is_some();
        let leader = || self.peers.get(&self.durable.leader);
        let is_gone = || leader().is_none_or(|peer| peer.link.up().is_none());
        made_way && is_gone() && self.waits_for_another()
    }

    /// When a master that has stepped down will be marked as down.
    pub(crate) fn handover_expiry(&self) -> Option<Time> {
        let node = self.master()?;
        let expiry = self.master_role.made_way()?.after(HANDOVER);
        node.down.is_none().then_some(expiry)
    }

    /// Since when this Duke has considered the master down, if it does.
    pub(crate) fn master_down(&self) -> Option<Time> {
        self.master()?.down
    }

    /// This Duke's own finding about the master.
    pub(crate) fn finding(&self) -> Finding {
        let master = self.master().filter(|master| master.down.is_some());
        master.map_or_else(Finding::default, |master| Finding {
            down: !master.evidence.may_become_silence(),
            gone: master.evidence == Evidence::RoleLost || master.contact.is_gone(),
        })
    }

    /// When this Duke started to ask for confirmation that the master's process is gone.
    pub(super) fn death_told(&self) -> Option<Time> {
        let master = self.master()?;
        master.contact.asked()
    }

    /// Whether every replica that was connected to the master, and at least one, has stopped receiving from it. A
    /// replica that does not answer may have the most data, so it is waited for until it is marked as down itself.
    fn is_death_confirmed(&self) -> bool {
        let Some(master) = self.durable.master else {
            return false;
        };
        let has_exited = self.master().is_some_and(|it| it.contact.has_exited());
        let others = self.nodes.values().filter(|node| node.address != master);
        let said = others.filter_map(|node| {
            // A server that is a master or is set aside shows that another leader has promoted one, or is about to.
            let (info, others) = (&node.info, node.is_master() || self.is_aside(&node.info));
            let follows = others || info.role.follows(master);
            let (is_there, served) = (node.down.is_none(), node.is_served_by(master));
            match node.testimony {
                Testimony::Awaited => is_there.then_some(None),
                Testimony::Drained if has_exited => follows.then_some(Some(false)),
                _ if served => is_there.then_some(Some(true)),
                Testimony::Given | Testimony::Drained => follows.then_some(Some(false)),
                Testimony::None => None,
            }
        });
        is_confirmed_by(said) || self.broken.is(Mutant::IgnoreReplicas)
    }

    /// Whether this Duke needs the other Dukes' findings about the master.
    pub(crate) fn wants_opinions(&self) -> bool {
        self.durable.memory && self.finding().is_bad()
    }

    /// The epoch of this Duke's candidacy, if the peer's vote is still missing. The request is repeated, because its
    /// reply may have been lost.
    fn vote_missing(&self, id: &str) -> Option<u64> {
        let epoch = self.master_change.candidacy()?.epoch;
        let opinion = &self.peers.get(id)?.opinion;
        (!opinion.has_voted(epoch)).then_some(epoch)
    }

    /// Asks the other Dukes whether the master is down, and publishes `+odown` or `-odown` when the result changes.
    pub(crate) fn consult(&mut self) {
        if !self.finding().is_bad() && !self.agreement.is_reached() {
            return;
        }
        if self.wants_opinions() {
            for id in self.peers.due(self.now, |peer| peer.opinion.next()) {
                self.ask_opinion(&id, self.vote_missing(&id));
            }
        }
        let Count {
            own,
            others,
            needed,
        } = self.decisive_count();
        let conclusion = self.agreement.conclude(self.now, own, others, needed);
        if let Some((event, more)) = conclusion {
            self.publish_master(event, &more);
        }
    }

    /// How many Dukes report the master as failed, and how many must, for the kind of evidence that decides.
    pub(crate) fn decisive_count(&self) -> Count {
        let quorum = usize::try_from(self.durable.roster.quorum().max(1)).unwrap_or(usize::MAX);
        // "Gone" needs a majority however low the quorum is, because a single Duke may be refused by its own firewall.
        let several = if self.broken.is(Mutant::BelieveOneRefusal) {
            1
        } else {
            quorum.max(self.durable.roster.majority())
        };
        let own = self.finding();
        let others = |is: fn(Finding) -> bool| {
            let peers = self.peers.values();
            let said = peers.map(|peer| peer.opinion.finding(self.now, OPINION_LIFE));
            said.filter(|finding| is(*finding)).count()
        };
        let down = Count {
            own: own.down,
            others: others(|finding| finding.down),
            needed: quorum,
        };
        let gone = Count {
            own: own.gone,
            others: others(|finding| finding.gone),
            needed: several,
        };
        Count::decisive(down, gone, || self.is_death_confirmed())
    }

    /// Asks one Duke whether the master is down and, with an `epoch`, for its vote. In a failover, the vote request
    /// names the server that this Duke would promote.
    pub(crate) fn ask_opinion(&mut self, id: &str, epoch: Option<u64>) {
        let Some(master) = self.durable.master else {
            return;
        };
        let now = self.now;
        let (ip, port) = (master.ip().to_string(), master.port().to_string());
        let current = epoch.unwrap_or(self.durable.current_epoch).to_string();
        let generation = self.durable.generation.to_string();
        let roster = self.durable.roster.version().to_string();
        let name = match epoch {
            Some(_) => self.durable.id.clone(),
            None if self.finding().down => "*".to_owned(),
            None => GONE.to_owned(),
        };
        let nominee = epoch.and_then(|_| self.master_change.authorisation.nominee());
        let nominee = nominee.map(|node| node.to_string());
        let mut words = vec![
            "SENTINEL",
            "is-master-down-by-addr",
            &ip,
            &port,
            &current,
            &name,
            &generation,
            &roster,
        ];
        words.extend(nominee.as_deref());
        self.ask_peer(id, Purpose::Opinion(epoch), &words);
        let told = self.death_told();
        if let Some(peer) = self.peers.get_mut(id) {
            let knows = peer.opinion.finding(now, OPINION_LIFE).is_bad();
            let soon = told.filter(|_| !knows);
            let soon = soon.and_then(|asked| pause_of_doubt(now, asked));
            peer.opinion
                .ask_at(now.after(soon.unwrap_or(OPINION_PERIOD)));
        }
    }

    /// Records another Duke's finding and, if `epoch` is set, its vote.
    pub(crate) fn opinion(&mut self, id: &str, epoch: Option<u64>, reply: &Frame) {
        let now = self.now;
        if let Some(peer) = self.peers.get_mut(id) {
            peer.opinion.answered(now, reply, epoch.is_some());
            tracing::debug!(id, ?epoch, "heard an opinion");
        }
    }

    /// Records the finding that another Duke's own question implies.
    pub(crate) fn asked_opinion(&mut self, id: &str, finding: Finding) {
        if let Some(peer) = self.peers.get_mut(id) {
            // A question about a silent master does not show whether it is also gone, so keep the earlier finding.
            let told = peer.opinion.finding(self.now, OPINION_LIFE);
            let gone = finding.gone || (finding.down && told.gone);
            peer.opinion.tells(self.now, Finding { gone, ..finding });
            peer.link.ignore_pending(|it| *it == Purpose::Opinion(None));
        }
    }
}
