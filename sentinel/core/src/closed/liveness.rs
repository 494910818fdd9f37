//! Is somebody down? Alone (`S_DOWN`) by silence or by evidence, and together (`O_DOWN`) by asking.

use std::{net::SocketAddr, time::Duration};

use duke_resp::Frame;

use crate::{
    closed::{Closed, link::Purpose, node::Arrival},
    group::{
        evidence::{
            Contact, Count, Evidence, Finding, GONE, OPINION_PERIOD, Testimony, is_confirmed_by,
            mark, pause_of_doubt,
        },
        standing::{Follows, Process, Reign, Standing},
    },
    info::{self, Role},
    mutation::Mutant,
    time::Time,
};

/// How long another Duke's finding counts: it is asked anew ten times meanwhile. Sentinel: five
/// times its ask-period.
pub(super) const OPINION_LIFE: Duration = Duration::from_secs(1);

/// How long a master that made way is waited for: its leader promotes another node or gives it its role back.
const HANDOVER: Duration = Duration::from_secs(1);

/// How long a master that restarted is doubted although the others find it well. They notice a restart
/// within a second, if they are in touch with it.
const DOUBT: Duration = Duration::from_secs(5);

impl Closed {
    /// A master that restarted is doubted. A server that starts follows nothing: if it is master all the same,
    /// an elected leader gave it its place again, and perhaps died before it could tell. So if somebody who
    /// believes in the same master finds it well long after everybody in touch with it must have noticed, and
    /// of a majority that was heard too few doubt it to replace it, its process is taken for the master's.
    fn yield_to_the_content(&mut self) {
        let now = self.now;
        let doubted = self.durable.master.and_then(|master| {
            let node = self.nodes.get(&master)?;
            let down = node
                .down
                .filter(|_| self.reign.is_lost() && node.is_master())?;
            let since = down.max(node.role_since);
            let heard = node.informed.is_some() && now.since(since) >= DOUBT;
            heard.then_some((master, since))
        });
        let Some((master, since)) = doubted.filter(|_| !self.agreement.is_reached()) else {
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
        self.reign = Reign::Holds;
        self.remember_process(master);
    }

    /// Marks who is down and who is back.
    pub(crate) fn judge(&mut self) {
        self.yield_to_the_content();
        self.ask_about_refusal();
        let down_after = self.master_settings().down_after;
        let now = self.now;
        let (mut fell, mut rose) = (Vec::new(), Vec::new());
        let master = self.durable.master;
        let deserted = self.is_deserted();
        let left = |since: Time| deserted || now.since(since) >= HANDOVER;
        let is_lost = self.reign.is_lost() || self.reign.made_way().is_some_and(left);
        for node in self.nodes.values_mut() {
            let lost = is_lost && master == Some(node.address);
            // It is back once it has said what it is: it may be another process than the one before.
            let back = node.informed.is_some() || master != Some(node.address);
            // Of who is not the master nothing is decided so soon; but who was found dead stays so.
            let counts = master == Some(node.address) || node.down.is_some();
            let contact = Some(node.contact).filter(|_| counts);
            let silent = node.link.is_silent(now, down_after);
            let evidence = Evidence::of(lost, silent, contact.unwrap_or_default());
            // Who was silent, or lost its role, is not less than that until it has said what it is.
            let weaker = node.down.is_some() && evidence == Some(Evidence::ConnectionRefused);
            node.evidence = evidence.filter(|_| !weaker).unwrap_or(node.evidence);
            let is_down = evidence.is_some() || (node.down.is_some() && !back);
            match (mark(&mut node.down, now, is_down), evidence) {
                (Some(_), Some(evidence)) => fell.push((node.address, evidence)),
                (Some(_), None) => rose.push(node.address),
                (None, _) => {}
            }
        }
        let mut peers_changed = Vec::new();
        for peer in self.peers.values_mut() {
            let news = mark(&mut peer.down, now, peer.link.is_silent(now, down_after));
            peers_changed.extend(news.map(|name| (name, peer.id.clone())));
        }
        for (address, evidence) in fell {
            if master == Some(address) {
                self.tally.count_finding(evidence);
                self.publish_master("+sdown", evidence.remark());
                // The others are asked at once, and everybody is looked at while there is doubt.
                for peer in self.peers.values_mut() {
                    peer.opinion.ask_at(now);
                }
                for node in self.nodes.values_mut() {
                    node.next_info = now;
                }
            } else {
                self.publish_node("+sdown", address);
            }
        }
        for address in rose {
            self.publish_node("-sdown", address);
        }
        for (name, id) in peers_changed {
            self.publish_peer(name, &id);
        }
    }

    /// Whether the master made way for a Duke that cannot be reached any more: nobody waits for its next step.
    pub(crate) fn is_deserted(&self) -> bool {
        let made_way = self.reign.made_way().is_some();
        let leader = || self.peers.get(&self.durable.leader);
        let is_gone = || leader().is_none_or(|peer| peer.link.up().is_none());
        made_way && is_gone() && self.waits_for_another()
    }

    /// When a master that made way is waited for no longer.
    pub(crate) fn handover_expiry(&self) -> Option<Time> {
        let node = self.nodes.get(&self.durable.master?)?;
        let expiry = self.reign.made_way()?.after(HANDOVER);
        node.down.is_none().then_some(expiry)
    }

    /// Whether this Duke finds the master down.
    pub(crate) fn master_down(&self) -> Option<Time> {
        self.nodes.get(&self.durable.master?)?.down
    }

    /// What this Duke found out about the master by itself.
    pub(crate) fn finding(&self) -> Finding {
        let master = self.durable.master.and_then(|at| self.nodes.get(&at));
        let master = master.filter(|master| master.down.is_some());
        master.map_or_else(Finding::default, |master| Finding {
            down: master.evidence != Evidence::ConnectionRefused,
            gone: master.evidence == Evidence::RoleLost || master.contact.is_refused(),
        })
    }

    /// Since when the others have been asked about a master that refuses connections.
    fn refusal_told(&self) -> Option<Time> {
        let master = self.nodes.get(&self.durable.master?)?;
        master.contact.asked()
    }

    /// The master ended its connections. If it died, whoever was in touch with it until now can tell; a replica may say
    /// that it lost touch before this Duke is refused, since a new connection is not tried sooner than a tenth of a second
    /// after the last one.
    pub(super) fn call_witnesses(&mut self, master: SocketAddr) {
        if self.durable.master != Some(master) {
            return;
        }
        self.master_hung_up = Some(self.now);
        for node in self.nodes.values_mut() {
            node.testimony = if node.is_served_by(master) {
                Testimony::Awaited
            } else {
                Testimony::None
            };
        }
    }

    /// The master has just ended its connections and refuses new ones: everybody who may know more is asked at once.
    /// What replicas said before that tells nothing.
    fn ask_about_refusal(&mut self) {
        let now = self.now;
        let master = self.durable.master.and_then(|at| self.nodes.get_mut(&at));
        let Some(node) = master.filter(|master| master.contact == Contact::Refused(None)) else {
            return;
        };
        node.contact = Contact::Refused(Some(now));
        let master = node.address;
        let all: Vec<SocketAddr> = self.nodes.keys().copied().collect();
        for address in all {
            self.doubt(address);
            if let Some(node) = self.nodes.get_mut(&address)
                && (node.testimony != Testimony::None || node.is_served_by(master))
            {
                node.testimony = Testimony::Awaited;
            }
        }
        for peer in self.peers.values_mut() {
            peer.opinion.ask_at(now);
        }
    }

    /// A replica that is in touch with a master that refuses connections may only not have noticed yet.
    fn ask_again_soon(&mut self, replica: SocketAddr) {
        let soon = self
            .refusal_told()
            .and_then(|asked| pause_of_doubt(self.now, asked));
        let master = self.durable.master;
        let node = self.nodes.get_mut(&replica);
        let node = node.filter(|node| master.is_some_and(|master| node.replicates(master)));
        if let (Some(node), Some(soon)) = (node, soon) {
            node.next_info = node.next_info.min(self.now.after(soon));
        }
    }

    /// Whether the master's replicas say that it is gone, too: whoever was in touch with it until then. One that cannot be
    /// asked may have more than the others, and is waited for until it is found down itself.
    fn is_death_confirmed(&self) -> bool {
        let Some(master) = self.durable.master else {
            return false;
        };
        let others = self.nodes.values().filter(|node| node.address != master);
        let said = others.filter_map(|node| {
            // Somebody may have been made master already, or is about to be.
            let (info, others) = (&node.info, node.is_master() || self.is_aside(&node.info));
            let follows = others || info.role.follows(master);
            let (is_there, served) = (node.down.is_none(), node.is_served_by(master));
            match node.testimony {
                Testimony::Awaited => is_there.then_some(None),
                Testimony::Given | Testimony::None if served => is_there.then_some(Some(true)),
                Testimony::Given => follows.then_some(Some(false)),
                Testimony::None => None,
            }
        });
        is_confirmed_by(said) || self.broken.is(Mutant::IgnoreReplicas)
    }

    /// Whether the others' opinion of the master is needed.
    pub(crate) fn wants_opinions(&self) -> bool {
        self.durable.memory && self.finding().is_bad()
    }

    /// The epoch in which a peer is to be asked for its vote: its answer may have been lost.
    fn vote_missing(&self, id: &str) -> Option<u64> {
        let epoch = self.succession.candidacy()?.epoch;
        let opinion = &self.peers.get(id)?.opinion;
        (!opinion.has_voted(epoch)).then_some(epoch)
    }

    /// Asks the others what they think of the master, and draws the conclusion.
    pub(crate) fn consult(&mut self) {
        if !self.finding().is_bad() && !self.agreement.is_reached() {
            return;
        }
        if self.wants_opinions() {
            for id in self.peers_due(|peer| peer.opinion.next()) {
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

    /// How many Dukes find the master down, by the kind of evidence that decides.
    pub(crate) fn decisive_count(&self) -> Count {
        let quorum = usize::try_from(self.durable.roster.quorum().max(1)).unwrap_or(usize::MAX);
        // However few must find it silent: what looks like a refusal to one Duke may be its own firewall.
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

    /// Asks one Duke whether it finds the master down, and for its vote in `epoch`.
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
        let words = [
            "SENTINEL",
            "is-master-down-by-addr",
            &ip,
            &port,
            &current,
            &name,
            &generation,
            &roster,
        ];
        self.ask_peer(id, Purpose::Opinion(epoch), &words);
        let told = self.refusal_told();
        if let Some(peer) = self.peers.get_mut(id) {
            let knows = peer.opinion.finding(now, OPINION_LIFE).is_bad();
            let soon = told.filter(|_| !knows);
            let soon = soon.and_then(|asked| pause_of_doubt(now, asked));
            peer.opinion
                .ask_at(now.after(soon.unwrap_or(OPINION_PERIOD)));
        }
    }

    /// Another Duke answered what it thinks, and perhaps for whom it voted.
    pub(crate) fn opinion(&mut self, id: &str, epoch: Option<u64>, reply: &Frame) {
        let now = self.now;
        if let Some(peer) = self.peers.get_mut(id) {
            peer.opinion.answered(now, reply, epoch.is_some());
            tracing::debug!(id, ?epoch, "heard an opinion");
        }
    }

    /// Another Duke asked what this one thinks, and told by that what it found.
    pub(crate) fn asked_opinion(&mut self, id: &str, finding: Finding) {
        if let Some(peer) = self.peers.get_mut(id) {
            // Who asks about a silent master does not say whether it is gone, too.
            let told = peer.opinion.finding(self.now, OPINION_LIFE);
            let gone = finding.gone || (finding.down && told.gone);
            peer.opinion.tells(self.now, Finding { gone, ..finding });
            peer.link.ignore_pending(&Purpose::Opinion(None));
        }
    }

    /// A replica that was in touch with the master in its reign tells of the master's history.
    fn hear_history(&mut self, address: SocketAddr) {
        let now = self.now;
        let Some(node) = self.nodes.get(&address) else {
            return;
        };
        let ago = Time::from_millis(node.unheard_seconds().saturating_mul(1000));
        let asks = self
            .history
            .told_by_replica(&node.info.lineage, now.since(ago));
        self.ask_master_now(asks);
    }

    /// Asks the master what it is, if `asks`.
    fn ask_master_now(&mut self, asks: bool) {
        let master = self.durable.master.filter(|_| asks);
        if let Some(master) = master.and_then(|master| self.nodes.get_mut(&master)) {
            master.next_info = self.now;
        }
    }

    /// A node answered INFO.
    pub(crate) fn informed(&mut self, address: SocketAddr, reply: &Frame) {
        let Some(text) = reply.as_text() else { return };
        let mut read = info::read(text);
        let (by_tls, encrypts) = (self.name_master(&mut read), self.encrypts_links());
        let now = self.now;
        let master = self.durable.master;
        let is_master = master == Some(address);
        let is_aside = !is_master && self.is_aside(&read);
        let lacks = self
            .nodes
            .get(&address)
            .is_some_and(|node| node.lacks.is_some());
        let said = self.said_by_master().filter(|_| lacks);
        let said = said.map(|(at, info)| (at, info.clone()));
        let Some(node) = self.nodes.get_mut(&address) else {
            return;
        };
        let known = std::mem::replace(&mut node.info, read);
        let first = node.informed.is_none() && known.run_id.is_empty();
        let before = if first && is_master {
            &self.durable.process
        } else {
            &known.run_id
        };
        let process = match before.is_empty() {
            true => Process::Unknown,
            false if *before == node.info.run_id => Process::Same,
            false => Process::Other,
        };
        node.follows_by_tls = by_tls;
        node.informed = Some(now);
        node.contact = Contact::default();
        node.testimony = node.testimony.given();
        node.pointing = false;
        let changed = known.role.word() != node.info.role.word();
        if changed {
            node.role_since = now;
        }
        if process == Process::Other || (first && node.info.role.is_blank()) {
            node.start(now, is_master);
        }
        let asks = node.catch_up(said.as_ref().map(|(at, info)| (*at, info)));
        let follows = master.is_some_and(|master| node.info.role.follows(master));
        if !is_aside {
            node.arrive(now, follows);
        }
        let is_behind = follows && !master.is_some_and(|master| node.replicates(master));
        node.behind = is_behind.then(|| node.behind.unwrap_or(now));
        let has_touched = master.is_some_and(|master| node.has_touched(now, master));
        if has_touched && !node.follows_wrong_port(encrypts) {
            node.stray = None;
        }
        // Only whoever has kept what it confirmed is set aside, a former master among them.
        if has_touched || (is_aside && node.standing != Standing::Former) {
            node.standing = Standing::Whole;
        }
        if has_touched || (is_aside && node.arrival != Arrival::Elsewhere) {
            self.hear_history(address);
        }
        self.ask_master_now(asks);
        self.ask_again_soon(address);
        self.hear_of_former_master(address);
        if is_master {
            self.master_hung_up = None;
            self.master_informed(address, process);
        } else if process == Process::Other {
            self.publish_node("+reboot", address);
        }
        if changed && known.role != Role::Unknown {
            self.publish_node("+role-change", address);
        }
        self.succession.heard(address);
    }

    /// A former master that has come back may have written what nobody else has.
    fn hear_of_former_master(&mut self, address: SocketAddr) {
        let node = self.nodes.get(&address);
        if let Some(node) =
            node.filter(|node| node.is_master() && node.standing == Standing::Former)
        {
            self.history.told_by_former_master(&node.info);
        }
    }

    /// The master said what it is; `process` is the one that said so.
    fn master_informed(&mut self, address: SocketAddr, process: Process) {
        let now = self.now;
        let Some(node) = self.nodes.get(&address) else {
            return;
        };
        let role = &node.info.role;
        let follows = match role {
            Role::Master | Role::Unknown => Follows::Nobody,
            Role::Replica { .. } if role.is_blank() => Follows::Nothing,
            Role::Replica { .. } if role.mark().is_some() => Follows::NothingByOrder,
            Role::Replica { .. } => Follows::Another,
        };
        let was_lost = self.reign.is_lost();
        self.reign.told(now, process, follows);
        // Servers start as replicas of nothing: one that restarted and takes writes was made master again by a
        // leader this Duke has not heard of yet, and what it has now is what goes on.
        if node.is_master() {
            let heard = now.since(Time::default());
            let info = &node.info;
            self.history
                .told_by_master(&info.lineage, info.offset, heard);
            if !self.reign.is_lost() {
                self.remember_process(address);
            }
        }
        if self.reign.is_lost() && !was_lost {
            self.publish_node("+reboot", address);
        }
    }
}
