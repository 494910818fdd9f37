//! A Duke of a closed group: takes inputs to whom they concern, keeps the outputs in order behind
//! their barrier, and wakes everything whose time has come. Decides nothing itself.

pub(crate) mod address;
mod command;
mod directory;
pub(crate) mod durable;
mod election;
mod epoch;
mod event;
mod external;
mod failover;
mod gate;
mod hostnames;
mod link;
mod liveness;
mod member;
mod node;
mod reason;
mod session;
pub mod settings;
mod shard;
#[cfg(test)]
mod tests;
pub(crate) mod view;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

use self::{
    directory::Directory,
    durable::Durable,
    failover::{account::Accounts, last_copy::LastCopy},
    link::{Owner, Passwords, links},
    member::Peers,
    node::{Node, Nodes},
    session::{Audience, Session, stranger::Strangers},
    settings::{MasterSettings, Settings},
    shard::Shard,
    view::metrics::Tally,
};
use crate::{
    group::{
        ballot::Ballot,
        choice::GroupView,
        evidence::Agreement,
        history::History,
        last_promotion::LastPromotion,
        ledger::{Ledger, Unsaved},
        master_change::MasterChange,
        observed_state::MasterRole,
    },
    id::ClientId,
    input::{ClientInput, DiskInput, ErrandInput, Input, LinkInput},
    link::{Lapse, Links, STALL},
    mutation::Broken,
    outbox::Outbox,
    output::{Control, Output},
    secret::Secrets,
    time::{Time, earliest, millis},
};

/// What this Duke presents by TLS, and wants presented, as its files say; nothing where it speaks none.
#[derive(Debug, Default)]
struct Presented {
    /// The file of its certificate.
    path: String,
    /// Whether clients have to show one: the value of `tls-auth-clients`.
    asks: String,
}

/// A Duke of a closed group: one master, members and nodes told by an operator.
///
/// Only this file assigns these fields. The modules below read them, and change them by the verbs of their types.
#[derive(Debug)]
pub(crate) struct Managed {
    settings: Settings,
    passwords: Passwords,
    durable: Ledger<Durable>,
    now: Time,
    nodes: Nodes,
    peers: Peers,
    sessions: BTreeMap<ClientId, Session>,
    master_change: MasterChange<SocketAddr>,
    ballot: Ballot,
    last_promotion: LastPromotion<SocketAddr>,
    /// How the present master holds its role.
    master_role: MasterRole,
    history: History,
    agreement: Agreement,
    accounts: Accounts,
    last_copy: LastCopy,
    directory: Directory,
    /// Set in Cluster mode.
    pub(crate) shard: Option<Shard>,
    /// Connections are made with TLS.
    encrypts: bool,
    certificate: Presented,
    /// Nonce of the recovery questions in flight; answers that carry another one are ignored.
    nonce: u64,
    /// For monitoring alone: nothing is decided by it.
    tally: Tally,
    strangers: Strangers,
    links: Links<Owner>,
    rng: ChaCha8Rng,
    /// A generator of its own, so that a stranger who asks for nonces cannot shift the times of elections.
    nonces: ChaCha8Rng,
    outbox: Outbox,
    started: Time,
    /// When something is to be done next, as of the last input.
    due: Option<Time>,
    pub(crate) broken: Broken,
}

impl Managed {
    /// A Duke that starts at `now`, with what it kept of an earlier life, if anything.
    pub(crate) fn new(
        settings: Settings,
        secrets: Secrets,
        kept: Option<Durable>,
        seed: u64,
        now: Time,
    ) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut nonces = ChaCha8Rng::seed_from_u64(seed);
        nonces.set_stream(1);
        let mut durable = Ledger::new(kept.unwrap_or_default());
        let named = durable
            .id
            .is_empty()
            .then(|| durable.change(|state| state.name(rng.random(), rng.random())));
        let nonce = rng.random();
        let mut engine = Self {
            settings,
            passwords: Passwords::new(secrets),
            durable,
            now,
            nodes: Nodes::default(),
            peers: Peers::default(),
            sessions: BTreeMap::new(),
            master_change: MasterChange::default(),
            ballot: Ballot::default(),
            last_promotion: LastPromotion::new(now),
            accounts: Accounts::default(),
            last_copy: LastCopy::default(),
            directory: Directory::default(),
            shard: None,
            encrypts: false,
            certificate: Presented::default(),
            master_role: MasterRole::default(),
            history: History::default(),
            agreement: Agreement::default(),

            nonce,
            tally: Tally::default(),
            strangers: Strangers::default(),
            links: Links::new(),
            rng,
            nonces,
            outbox: Outbox::default(),
            started: now,
            due: None,
            broken: Broken::default(),
        };
        if let Some(record) = &engine.durable.history {
            engine.history.recall(record);
        }
        if let Some(unsaved) = named {
            engine.persist(unsaved);
        }
        engine.sync_roster();
        engine.emit(Output::Control(Control::Ready(engine.durable.memory)));
        engine.advance();
        engine.shard = engine.settings.cluster.then(Shard::default);
        engine
    }

    /// Takes one thing that happened.
    pub(crate) fn handle(&mut self, now: Time, input: Input) {
        self.pass(now);
        let is_idle = self.take(input);
        // If nothing has changed and nothing is due there is nothing to decide anew.
        if !is_idle || self.due.is_some_and(|due| now >= due) {
            self.advance();
        }
    }

    /// Takes one thing that happened; true if nothing follows from it.
    fn take(&mut self, input: Input) -> bool {
        match input {
            Input::Client(client, input) => return self.client_input(client, input),
            Input::Link(link, LinkInput::Replied { request, reply }) => {
                return self.replied(link, request, &reply);
            }
            Input::Disk(DiskInput::Failed(_)) => self.persist_failed(),
            Input::Disk(DiskInput::Persisted(sequence)) => self.outbox.acknowledge(sequence),
            Input::Errand(ErrandInput::CertificatesRead { path, asks }) => {
                self.certificate = Presented { path, asks };
            }
            Input::Errand(ErrandInput::HandshakeFailed { from, error }) => {
                self.strangers.fail_to_shake_hands(self.now, from, &error);
                return true;
            }
            Input::Errand(ErrandInput::SecretsChanged(secrets)) => {
                self.passwords.change(self.now, *secrets);
            }
            Input::Link(link, LinkInput::Down(error)) => self.link_down(link, error),
            Input::Link(link, LinkInput::Up) => self.link_up(link),
            // A closed group runs no scripts, looks up no names, reads no files of users. It says its own address
            // nowhere, and listens to no channels.
            Input::Errand(_) | Input::Link(_, LinkInput::Local(_) | LinkInput::Published(_)) => {}
        }
        false
    }

    /// Takes what a client did; true if it only looked.
    fn client_input(&mut self, client: ClientId, input: ClientInput) -> bool {
        match input {
            ClientInput::Asked(words) => return self.asked(client, &words),
            ClientInput::Joined(address) => self.join(client, address, Audience::PLAIN),
            ClientInput::JoinedAs(address, _) | ClientInput::JoinedSecurely(address) => {
                self.join(client, address, Audience::TLS);
            }
            ClientInput::JoinedExternally { address, secured } => {
                self.join(client, address, Audience::external(secured));
            }
            ClientInput::Left => {
                self.sessions.remove(&client);
                self.outbox.forget(client);
            }
            // However long clients say nothing, they may stay: the kernel finds out who is gone. Nor is anybody
            // told how many commands there were.
            ClientInput::Quiet | ClientInput::Served { .. } => {}
        }
        false
    }

    fn join(&mut self, client: ClientId, address: SocketAddr, audience: Audience) {
        // As with servers, a client that came before a password was asked for may stay.
        let is_admitted = !self.passwords.are_asked_of_clients();
        let session = Session::new(client, address, audience, is_admitted);
        self.sessions.insert(client, session);
        self.trust(client);
    }

    /// Lets time pass.
    pub(crate) fn tick(&mut self, now: Time) {
        self.pass(now);
        self.advance();
    }

    /// The next thing to do, if it may be done yet.
    pub(crate) fn poll(&mut self) -> Option<Output> {
        self.outbox.next()
    }

    pub(crate) fn outbox(&self) -> &Outbox {
        &self.outbox
    }

    pub(crate) fn forget_clients(&mut self, clients: &BTreeSet<ClientId>) {
        self.outbox.forget_all(clients);
    }

    /// When [`Managed::tick`] must be called at the latest.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.due
    }

    /// Computes the deadline from all parts.
    fn next_due(&self) -> Option<Time> {
        let patience = self.patience();
        let nodes = self
            .nodes
            .values()
            .filter_map(|node| node.deadline(patience));
        let (memory, consults) = (self.durable.memory, self.wants_opinions());
        let peers = self
            .peers
            .values()
            .filter_map(|peer| peer.deadline(patience.down_after, memory, consults));
        let own = [
            self.host_probe_deadline(),
            self.candidacy_deadline(),
            self.master_change.deadline(),
            self.handover_expiry(),
            // A cut that is overdue waits for the old master to answer, not for a time.
            self.last_promotion
                .cut()
                .map(|cut| cut.until)
                .filter(|until| *until > self.now),
            self.vacant_from().filter(|from| *from > self.now),
        ];
        earliest([nodes.min(), peers.min(), earliest(own)])
    }

    fn pass(&mut self, now: Time) {
        let lapse = Lapse::since(self.now, self.deadline(), now);
        self.now = now;
        if lapse.late.is_zero() {
            return;
        }
        // With a short down-after, a shorter delay of our own is enough to look like silence.
        let tenth = self.master_settings().down_after.checked_div(10);
        if lapse.late > STALL.min(tenth.unwrap_or(STALL)) {
            for link in links(&mut self.nodes, &mut self.peers) {
                link.forgive(now, lapse);
            }
        }
        if lapse.late > STALL {
            tracing::warn!(
                late_ms = millis(lapse.late),
                "this process was stalled; check its CPU limit"
            );
            self.tally.count_stall();
            self.ballot.forgive(now, lapse);
            // An order that waited for the disk meanwhile may no longer be right when it leaves.
            self.withdraw_pointing();
        }
    }

    /// Does everything whose time has come, in the order in which facts become decisions.
    fn advance(&mut self) {
        let encrypts = self.encrypts_links();
        if std::mem::replace(&mut self.encrypts, encrypts) != encrypts {
            self.reconnect_all(encrypts);
        }
        self.tend_links();
        self.probe_host();
        self.judge();
        self.consult();
        self.recover();
        self.save_last_copy();
        self.elect();
        self.fail_over();
        self.repoint();
        self.cut_again();
        // Behind everything that asks nodes for reasons of its own: of two questions at one moment only the
        // second one's answer would count.
        self.refresh_info();
        self.send_hellos();
        self.publish_directory();
        self.due = self.next_due();
    }

    // --- what the parts share ---

    /// Lets the succession decide by what the group looks like now, and carries out what comes of it; false if there is
    /// nothing to do.
    fn decide(
        &mut self,
        act: impl FnOnce(&mut MasterChange<SocketAddr>, Time, &GroupView<'_, SocketAddr>),
    ) -> bool {
        let mut master_change = std::mem::take(&mut self.master_change);
        if let Some(master) = self.durable.master {
            act(&mut master_change, self.now, &self.group_view(master));
        }
        self.master_change = master_change;
        self.carry_out()
    }

    fn session(&mut self, client: ClientId) -> &mut Session {
        let address = SocketAddr::from(([0, 0, 0, 0], 0));
        let unknown = || Session::new(client, address, Audience::PLAIN, false);
        self.sessions.entry(client).or_insert_with(unknown)
    }

    /// The master's node, if there is a master.
    fn master(&self) -> Option<&Node> {
        self.nodes.get(&self.durable.master?)
    }

    /// The settings in force: those of the file, or what was set since.
    #[must_use]
    pub(crate) fn master_settings(&self) -> MasterSettings {
        self.durable.settings.unwrap_or(self.settings.master)
    }

    /// Wants something done, once everything remembered until now is durable.
    pub(crate) fn emit(&mut self, output: Output) {
        self.outbox.hold(output);
    }

    /// Wants something said that promises nothing.
    pub(crate) fn tell(&mut self, output: Output) {
        self.outbox.free(output);
    }

    /// Wants something done before anything that waits, also on the same connection.
    pub(crate) fn overtake(&mut self, output: Output) {
        self.outbox.overtake(output);
    }

    /// Makes a changed state durable before anything emitted from now on leaves; says under which number.
    pub(crate) fn persist(&mut self, unsaved: Unsaved) -> u64 {
        unsaved.settle();
        let state = self.state_with_history();
        self.outbox.persist(state)
    }

    /// Writes the history down. No order waits for that, so that a Duke whose disk fails goes on steering.
    fn persist_history(&mut self) {
        let state = self.state_with_history();
        self.outbox.persist_in_background(state);
    }

    /// The text to write. The history goes with every write, so that the one on disk is always that of the master on disk.
    fn state_with_history(&mut self) -> String {
        let history = self.history.record();
        self.durable.note(|state| state.record_history(history));
        self.durable.print(&self.settings.group)
    }

    /// Whether this Duke must keep its state through a power loss, instead of recovering it as a new member.
    ///
    /// Recovery takes a majority of other Dukes, and so a group of three. Confirmed writes must survive the loss of all machines,
    /// after which only the state files show which server was master and which ones had caught up.
    pub(crate) fn needs_sync(&self) -> bool {
        let can_recover = self.durable.memory && self.durable.roster.members().len() >= 3;
        !can_recover || self.master_settings().witnesses > 0
    }

    /// Whether everything up to this number is durable.
    pub(crate) fn is_durable(&self, sequence: u64) -> bool {
        self.outbox.is_durable(sequence)
    }
}
