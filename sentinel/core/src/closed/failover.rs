//! Replacing the master of a closed group: carries out what [`Succession`] decides.
//!
//! Says here what its steps mean to data nodes that are told by their addresses, and what changes when the master is
//! another one.

pub(super) mod account;
mod steering;

use std::{net::SocketAddr, time::Duration};

use crate::{
    closed::{
        Closed,
        link::purpose::Purpose,
        node::{Arrival, Node},
        settings::Durability,
    },
    group::{
        choice::{GroupView, NodeView, Order, Terms},
        history::{Data, Kept, MasterData, holds_all_of},
        ledger::Unsaved,
        standing::{Reign, Standing},
        succession::{
            Cause, ORDER_PATIENCE, POLL, SELECTION_PATIENCE, Step, Succession,
            cut::Old,
            transaction::{self, Besides},
        },
        tenure::Origin,
    },
    info::Info,
    input::LinkError,
    mutation::Mutant,
    time::{Time, millis},
};

/// How long clients' writes wait at a time, at most. Duke's own questions do not wait with them.
const HOLD: Duration = Duration::from_millis(500);
/// How long a node may take to become master.
const PROMOTION_PATIENCE: Duration = Duration::from_secs(2);

impl Closed {
    /// Goes on with a succession as far as it can go now.
    pub(crate) fn fail_over(&mut self) {
        while self.succession.is_on() && self.decide(Succession::advance) {}
    }

    pub(crate) fn group_view(&self, master: SocketAddr) -> GroupView<'_, SocketAddr> {
        // A Duke that was not told the data nodes of record cannot know who else may have more.
        let is_told = !self.durable.roster.nodes().is_empty();
        let nodes = self.nodes.values().filter(|_| is_told);
        let needed_witnesses = self.master_settings().witnesses;
        let needed_witnesses = usize::try_from(needed_witnesses).unwrap_or(usize::MAX);
        GroupView {
            master,
            nodes: nodes
                .map(|node| (node.address, self.node_view(node, master)))
                .collect(),
            electorate: self.electorate(),
            agreed_down: self.agreement.is_reached(),
            needed_witnesses,
            durable: self.outbox.durable(),
            disk_fails: self.outbox.is_failing(),
            terms: Terms {
                hold: HOLD,
                catch_up: ORDER_PATIENCE.min(self.master_settings().failover_timeout),
                promotion: PROMOTION_PATIENCE,
                insists: false,
                holds: needed_witnesses > 0,
                proves: false,
            },
            order: Order::History(self.reign),
            broken: self.broken,
        }
    }

    /// Whether another server of the group has come to the master's address, as after a power cut: what it has on its disk
    /// is not what the master had. Servers that are started with files of their own, in one folder, are told apart by these.
    pub(super) fn has_displaced_master(&self, node: &Node) -> bool {
        if !self.reign.is_lost() || self.durable.master != Some(node.address) {
            return false;
        }
        let known = self.durable.config_file.rsplit_once('/');
        let found = known.zip(node.info.config_file.rsplit_once('/'));
        found.is_some_and(|((folder, file), (same, other))| folder == same && file != other)
    }

    /// Whether a node was set aside by an election after the one that made the master.
    pub(crate) fn is_aside(&self, info: &Info) -> bool {
        info.role.is_aside_after(self.durable.config_epoch)
    }

    /// What is known of a node of which `master` is the master.
    pub(crate) fn node_view<'a>(&self, node: &'a Node, master: SocketAddr) -> NodeView<'a> {
        let (info, down) = (&node.info, self.master_down());
        let is_master = node.address == master;
        let whole = if is_master {
            let part = self.history.part(info, false);
            part.map_or(Data::Doubtful(0), Data::Sure)
        } else {
            // A node that was set aside counts as following the master that it followed before.
            let followed = self.is_aside(info) && node.arrival != Arrival::Elsewhere;
            let follows = info.role.follows(master) || followed;
            let history = &self.history;
            history.appraise(info, node.standing, follows, self.broken)
        };
        let part = self.history.part_worth(info, whole);
        let data = match down {
            _ if is_master => whole,
            None if !node.replicates(master) => {
                Data::Useless("has lost touch with the master, which lives")
            }
            None => whole,
            Some(_) if info.loads_copy_of(master) && !self.is_data_back(master) => {
                Data::Withheld("is loading its data")
            }
            Some(_) => match part.and_then(|part| self.better_replica(part, master)) {
                Some(why) => Data::Withheld(why),
                None if part.is_some_and(|part| self.history.is_outdated(part)) => {
                    whole.outdated(self.master_data(master))
                }
                None => whole,
            },
        };
        let is_displaced = self.has_displaced_master(node);
        let said = NodeView {
            info,
            is_fresh: node.is_known() && !is_displaced,
            is_linked: node.link.reached().is_some(),
            is_down: node.down.is_some(),
            is_absent: is_displaced || node.is_absent(self.now, self.patience()),
            is_spared: self.is_spared(node),
            kept: self.kept(node, master, whole),
            data,
        };
        if is_master {
            return said;
        }
        let is_reached = said.is_fresh && !said.is_down;
        let silent = node.link.silent_since();
        let since = if is_reached { down } else { silent };
        let patience = self.master_settings().failover_timeout;
        let is_awaited = since.is_none_or(|since| self.now.since(since) <= patience);
        said.weighed(
            is_reached,
            is_awaited || self.has_what_master_lost(node, master),
        )
    }

    /// Whether what is left after the master's restart lacks more than may be lost where that is bounded, and this node was seen
    /// to have more. It is then waited for as any [better replica](Self::better_replica) is.
    fn has_what_master_lost(&self, node: &Node, master: SocketAddr) -> bool {
        let part = self.history.part(&node.info, false);
        let left = self.part_left(master);
        left.is_some_and(|left| part > Some(left) && self.lacks_too_much(left))
    }

    /// How much of its history a restarted master has, or the best node at hand that has read more of the same from its disk.
    /// A snapshot of an earlier history has none of it. Of an append-only file that cannot be told.
    fn part_left(&self, master: SocketAddr) -> Option<u64> {
        let back = self.nodes.get(&master).filter(|_| self.reign.is_lost())?;
        let part = |node: &Node| self.history.part(&node.info, false);
        let own = part(back).or_else(|| (!back.info.logs).then_some(0))?;
        let may_succeed = |it: &&Node| {
            let is_able = !it.is_away() && !it.info.loading && it.info.priority > 0;
            is_able && !self.is_spared(it) && holds_all_of(&it.info, &back.info)
        };
        let successors = self.nodes.values().filter(may_succeed);
        Some(successors.filter_map(part).fold(own, u64::max))
    }

    /// Whether it is bounded what may be lost, and this `part` of the master's history may lack more than that.
    fn lacks_too_much(&self, part: u64) -> bool {
        self.master_settings().durability == Durability::Bounded
            && !self.broken.is(Mutant::PromoteLeftBehind)
            && !self.history.is_within_bound(part)
    }

    /// Why a node with this `part` of the master's history has to wait for a replica that was seen to have more, in words for people.
    ///
    /// That one is waited for until it is found down. Where it is bounded what may be lost, and this node may lack more than that,
    /// it is waited for until it or the master's data is back, it leaves the group, or a person accepts the loss. One that loads a
    /// copy does not say how new that is, and is waited for by whoever is far behind.
    fn better_replica(&self, part: u64, master: SocketAddr) -> Option<&'static str> {
        let mut better = self.nodes.values().filter(|other| {
            let has_more = self.history.part(&other.info, false) > Some(part);
            // One that stops says that it is to be no master, and may be one when it is back.
            let may_lead = other.info.priority > 0 || other.is_away();
            other.address != master && may_lead && has_more
        });
        let lacks_too_much = self.lacks_too_much(part);
        let is_hindered = |other: &Node| other.is_away() || self.is_spared(other);
        let loads = |other: &Node| {
            other.info.loads_copy_of(master) && other.info.priority > 0 && other.down.is_none()
        };
        // Whoever is back from behind a cut may have gone on with the master since it last told.
        let is_back = |it: &Node| it.address != master && it.link.up().is_some() && it.owes_info();
        if better.clone().any(Node::owes_info)
            || (lacks_too_much && self.nodes.values().any(is_back))
        {
            Some("may have less than a replica that has yet to answer")
        } else if self.is_data_back(master) {
            None
        } else if lacks_too_much && better.any(is_hindered) {
            Some("lacks the last second of writes, and a replica that had more is out of reach")
        } else if (lacks_too_much || self.history.is_outdated(part))
            && self.nodes.values().any(loads)
        {
            Some("lacks the last writes, and another replica is loading a copy that may have them")
        } else {
            None
        }
    }

    fn is_spared(&self, node: &Node) -> bool {
        self.tenure
            .is_spared(self.now, node.address, &node.info, self.master_down())
    }

    /// Whether the master is back from a restart with all of its data but what may be lost.
    fn is_data_back(&self, master: SocketAddr) -> bool {
        let answers = |node: &&Node| node.is_known() && !self.has_displaced_master(node);
        let back = self
            .nodes
            .get(&master)
            .filter(answers)
            .filter(|_| self.reign.is_lost());
        let part = back.and_then(|node| self.history.part(&node.info, false));
        self.master_data(master) == MasterData::Returned
            || part.is_some_and(|part| self.history.is_within_bound(part))
    }

    /// What a node has kept of all that it confirmed, if its data is worth this much. While the master lives others may have
    /// gone over to another one.
    fn kept(&self, node: &Node, master: SocketAddr, worth: Data) -> Option<Kept> {
        let info = &node.info;
        if node.address == master {
            let kept = self.history.keeps(info, Data::Sure(info.offset));
            return kept.filter(|_| !self.reign.is_lost());
        }
        let is_aside = self.is_aside(info);
        let is_near = node.replicates(master) || is_aside;
        // A former master that is back has lost nothing either, and is still not what the group goes on with.
        let is_former = node.standing == Standing::Former && (node.is_master() || is_aside);
        let kept = if is_former {
            let kept = self.history.keeps(info, Data::Doubtful(info.offset));
            kept.map(Kept::of_former)
        } else {
            let kept = self.history.keeps(info, worth);
            kept.filter(|_| node.lacks.is_none())
        };
        kept.filter(|_| is_near || self.master_down().is_some())
    }

    /// What became of the data that the master had when it went down.
    fn master_data(&self, master: SocketAddr) -> MasterData {
        let Some(node) = self.nodes.get(&master) else {
            return MasterData::Settled;
        };
        let patience = self.master_settings().failover_timeout;
        let in_time = node
            .down
            .is_none_or(|since| self.now.since(since) <= patience);
        // Its answer is on its way, or it says that it is reading its data.
        let answers = node.link.up().is_some() && !self.has_displaced_master(node);
        let (info, is_back) = (&node.info, self.reign != Reign::Holds);
        match node.informed {
            Some(_) if answers && is_back && !info.loading => {
                let is_logged =
                    info.logs && info.keys > 0 && self.history.part(info, false).is_none();
                if is_logged {
                    MasterData::Returned
                } else {
                    MasterData::Settled
                }
            }
            Some(_) if answers && is_back => MasterData::Awaited,
            None if answers => MasterData::Awaited,
            Some(_) | None if in_time => MasterData::Awaited,
            Some(_) | None => MasterData::Settled,
        }
    }

    /// Carries out what was decided; false if that was nothing.
    pub(crate) fn carry_out(&mut self) -> bool {
        let mut any = false;
        while let Some(step) = self.leadership().poll() {
            any = true;
            self.take_step(step);
        }
        any
    }

    fn take_step(&mut self, step: Step<SocketAddr>) {
        match step {
            Step::SetAside(node, mark) => {
                let [host, port] = mark.address();
                self.give_role(node, [&host, &port], Besides::CUT, Purpose::Part);
            }
            Step::Ask(node) => self.ask_now(node),
            Step::AskAnew(node) => {
                self.invalidate_info(node);
                self.ask_now(node);
            }
            Step::Hold {
                master,
                span,
                epoch,
            } => {
                let span = millis(span).to_string();
                let words = ["CLIENT", "PAUSE", &span, "WRITE"];
                self.ask_node(master, Purpose::Hold(epoch), &words);
            }
            Step::Release { node, epoch: _ } => {
                self.ask_node(node, Purpose::Part, &["CLIENT", "UNPAUSE"]);
            }
            Step::Order {
                node,
                role,
                besides,
                epoch,
            } => self.give_role(node, role, besides, Purpose::Role(epoch)),
            Step::Follow { node, master } => {
                let master = self.reach(master);
                let (ip, port) = (master.ip().to_string(), master.port().to_string());
                self.give_role(node, [&ip, &port], Besides::default(), Purpose::Part);
            }
            Step::Publish(event, node) => self.report_progress(event, node),
            Step::Withdraw(node) => self.withdraw(node),
            Step::Replace { by, epoch, old } => self.replace(by, epoch, old),
        }
    }

    fn report_progress(&mut self, event: &'static str, node: Option<SocketAddr>) {
        self.enter_in_account(event);
        match node {
            Some(node) => self.publish_node(event, node),
            None => self.publish_master(event, ""),
        }
    }

    /// Asks a node for INFO. A master holds its clients' writes until its heir says that it has everything.
    fn ask_now(&mut self, node: SocketAddr) {
        let next = if self.succession.hurries(node) {
            POLL
        } else {
            SELECTION_PATIENCE
        };
        self.request_info(node, self.now.after(next));
    }

    /// Gives a node another role, in one transaction; what it said before counts no more.
    fn give_role(
        &mut self,
        address: SocketAddr,
        role: [&str; 2],
        besides: Besides,
        purpose: Purpose,
    ) {
        let leads = matches!(purpose, Purpose::Role(_) | Purpose::Part);
        let part = if leads {
            Purpose::Part
        } else {
            Purpose::Nothing
        };
        if besides.cut && self.nodes.get(&address).is_some_and(Node::is_master) {
            self.ask_node(address, part, &transaction::PRELUDE);
        }
        for words in transaction::commands("REPLICAOF", role, besides) {
            self.ask_node(address, part, &words);
        }
        self.ask_node(address, purpose, &["EXEC"]);
        self.invalidate_info(address);
    }

    /// An order that is still waiting for the disk must not leave once it is no longer meant: its
    /// connection goes with it.
    pub(crate) fn withdraw(&mut self, address: SocketAddr) {
        let link = self.nodes.get(&address).and_then(|node| node.link.up());
        if let Some(link) = link {
            self.disconnect(link, LinkError::Other);
        }
    }

    /// Withdraws every order to follow the master that was not answered yet.
    pub(super) fn withdraw_pointing(&mut self) {
        for address in self.nodes.select(|node| node.pointing) {
            self.withdraw(address);
        }
    }

    /// This Duke made `by` the master.
    fn replace(&mut self, by: SocketAddr, epoch: u64, old: Option<Old<SocketAddr>>) {
        let configured = (self.durable.generation, epoch);
        let unsaved = self.durable.change(|state| state.configure(configured));
        self.accounts.close(by, configured);
        let node = self.nodes.get(&by);
        let process = node.map(|node| node.info.run_id.clone());
        self.switch(by, &process.unwrap_or_default(), Origin::Promoted, unsaved);
        if let Some(old) = old {
            self.tenure.defer_cut(self.now, old);
        }
        self.publish_master("+failover-end", "");
    }

    /// Somebody else made `address` master, in an epoch and generation that are `unsaved`.
    pub(crate) fn adopt(&mut self, address: SocketAddr, unsaved: Unsaved) {
        // What it said before may be of an earlier time in which it was master, and of another history.
        self.invalidate_info(address);
        self.switch(address, "", Origin::Adopted, unsaved);
        // A process that restarted since cannot pass for the master: it follows nothing.
        if let Some(node) = self.nodes.get_mut(&address) {
            node.forget_process();
        }
    }

    /// `address` is the master from now on, by what the state already says of epochs and generation;
    /// `process` is its run id, if it was this Duke that saw it become master.
    fn switch(&mut self, address: SocketAddr, process: &str, origin: Origin, unsaved: Unsaved) {
        // Another Duke may have promoted the very node that this one is promoting. This succession then goes on: the nodes
        // that it set aside follow the master only once it has finished.
        let goes_on = self.succession.promotes(address, self.durable.config_epoch);
        if !goes_on {
            self.succession.superseded(Some(address));
            self.carry_out();
        }
        if self.durable.master != Some(address) {
            // These orders name the former master.
            self.withdraw_pointing();
        }
        let old = self.durable.master;
        let said = self.nodes.get(&address).map(|node| &node.info);
        let said = said.filter(|info| info.run_id == process);
        let file = said.map_or("", |info| &info.config_file);
        let changed = self
            .durable
            .change(|state| state.record_master(address, process, file));
        self.sync_roster();
        self.nodes
            .switch(self.now, old, address, self.reign.is_lost());
        self.history.begin_reign();
        let master = self.nodes.get(&address);
        if let Some(Node { info, .. }) = master.filter(|node| node.is_known() && node.is_master()) {
            let heard = self.now.since(Time::default());
            self.history
                .told_by_master(&info.lineage, info.offset, heard);
        }
        self.reign.reset();
        self.ballot.reset();
        self.agreement.reset();
        self.accounts.forget_hang_up();
        for peer in self.peers.values_mut() {
            peer.opinion.forget();
            peer.link.ignore_pending(&Purpose::Opinion(None));
        }
        let saved = self.persist(unsaved.and(changed));
        self.tenure
            .begin(self.now, origin, old != Some(address), saved);
        self.peers.hurry_hellos(self.now);
        self.publish_switch(old.unwrap_or(address), address);
        for replica in self.nodes.select(|node| node.address != address) {
            self.publish_node("+slave", replica);
        }
    }

    /// Starts a failover because somebody asked for it; false if there is nobody to promote.
    ///
    /// Whether somebody has all the data is seen once everybody was asked; what is known now may be
    /// a moment old.
    pub(crate) fn start_by_order(&mut self, cause: Cause) -> bool {
        let master = self.durable.master;
        let able =
            |node: &Node| !node.is_away() && node.info.priority > 0 && master != Some(node.address);
        let possible = self.nodes.values().any(able);
        if possible {
            self.stand(cause);
        }
        possible
    }
}
