//! The queue of the engine's outputs, which holds some of them back until the state is durable.
//!
//! An output that commits this Duke to something, such as a vote, an event or the repointing of a replica, is released
//! only once all earlier state changes are on disk. A crash then cannot make the Duke contradict it. A leader's
//! commands need not wait for the disk, because its own vote is already on disk.
//!
//! Monitoring does not wait for the disk either: connections, PING, `INFO`, queries and the replies to them. A slow
//! disk must not make peers look silent to this Duke, or this Duke to them.
//!
//! Outputs on one connection keep their order, so even `INFO` or a leader's command waits behind a held output. There
//! are two exceptions. An independent request such as PING may overtake waiting ones, and an announcement on which
//! nothing depends may be overtaken.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use duke_resp::Frame;

use crate::{
    id::{ClientId, LinkId, RequestId},
    output::Output,
};

/// While more outputs than this wait for the disk, periodic messages are skipped.
const BACKLOG_MAX: usize = 256;
/// How soon to check the backlog again when peers may be waiting to learn of a new master. If many masters fail at
/// once, their changes are what keeps the disk busy.
pub(crate) const BACKLOG_PAUSE: Duration = Duration::from_millis(20);

/// The outputs that the driver has not taken yet.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    free: VecDeque<Output>,
    /// Sorted by the sequence number that each needs.
    held: VecDeque<Held>,
    /// For each connection, the held outputs that later ones must not overtake.
    behind: BTreeMap<Connection, Backlog>,
    /// The clients that wait for a master's address, each with the sequence number that it needs.
    seekers: BTreeMap<ClientId, u64>,
    /// The newest state, until the driver takes it. It replaces any older one.
    state: Option<String>,
    /// The sequence number of the newest state.
    sequence: u64,
    /// The sequence number of the newest state that outputs must wait for.
    barrier: u64,
    durable: u64,
    /// An earlier state is still being written, so the newest one is withheld.
    writing: bool,
    /// The last attempt to write a state failed.
    failing: bool,
}

/// An output that waits for the disk.
#[derive(Debug)]
struct Held {
    /// The sequence number that must be durable first.
    needed: u64,
    output: Output,
    /// Later outputs on the same connection wait behind it.
    keeps_place: bool,
}

/// The held outputs of one connection.
#[derive(Debug, Default)]
struct Backlog {
    count: usize,
    /// The sequence number that the last of them needs.
    needed: u64,
}

impl Outbox {
    /// Queues an output that must wait until the current state is durable.
    pub(crate) fn hold(&mut self, output: Output) {
        if self.held.is_empty() && self.is_settled() {
            return self.overtake(output);
        }
        self.hold_until(self.barrier, output);
    }

    /// Queues a reply that names a master which is not on disk yet.
    ///
    /// If the disk fails, the client is disconnected instead, because it might wait forever. Not every library tries
    /// another Duke after an error reply, but all do after a disconnection.
    pub(crate) fn hold_master(&mut self, client: ClientId, reply: Frame) {
        if self.failing {
            return self.cut_off(client);
        }
        self.seekers.insert(client, self.barrier);
        self.hold(Output::Answer { client, reply });
    }

    fn cut_off(&mut self, client: ClientId) {
        self.forget(client);
        self.overtake(Output::Close { client });
    }

    /// Queues an output that waits for the disk, but does not hold up later ones.
    pub(crate) fn hold_apart(&mut self, output: Output) {
        self.held.push_back(Held {
            needed: self.barrier,
            output,
            keeps_place: false,
        });
    }

    fn hold_until(&mut self, needed: u64, output: Output) {
        for connection in connections(&output) {
            let backlog = self.behind.entry(connection).or_default();
            (backlog.count, backlog.needed) = (backlog.count.saturating_add(1), needed);
        }
        let place = self.held.partition_point(|held| held.needed <= needed);
        self.held.insert(
            place,
            Held {
                needed,
                output,
                keeps_place: true,
            },
        );
    }

    /// Queues an output that need not wait for the disk. It stays behind earlier outputs on its connection, but waits
    /// for no later state.
    pub(crate) fn free(&mut self, output: Output) {
        let backlogs = connections(&output).filter_map(|ours| self.behind.get(&ours));
        match backlogs.map(|backlog| backlog.needed).max() {
            Some(needed) => self.hold_until(needed, output),
            None => self.overtake(output),
        }
    }

    /// Queues an output ahead of all held ones, even on the same connection. It cannot split outputs that were queued
    /// together, because those are released together.
    pub(crate) fn overtake(&mut self, output: Output) {
        self.free.push_back(output);
    }

    /// Answers `QUIT`, which does not depend on the state.
    pub(crate) fn quit(&mut self, client: ClientId) {
        let reply = Frame::ok();
        self.free(Output::Answer { client, reply });
        self.close(client);
    }

    /// Closes a client's connection after its queued replies. Waits for the disk only if they do.
    pub(crate) fn close(&mut self, client: ClientId) {
        let close = Output::Close { client };
        if self.is_owed(client) {
            self.hold(close);
        } else {
            self.overtake(close);
        }
    }

    /// Queues `state` for writing, and returns its sequence number. Outputs that are held from now on wait for it.
    pub(crate) fn persist(&mut self, state: String) -> u64 {
        self.persist_in_background(state);
        self.barrier = self.sequence;
        self.sequence
    }

    /// Queues a `state` that makes no new commitment, so that no output waits for it.
    pub(crate) fn persist_in_background(&mut self, state: String) {
        self.sequence = self.sequence.saturating_add(1);
        self.state = Some(state);
    }

    /// Records that every state up to `sequence` is durable.
    pub(crate) fn acknowledge(&mut self, sequence: u64) {
        self.durable = self.durable.max(sequence.min(self.sequence));
        (self.writing, self.failing) = (false, false);
        self.seekers.retain(|_, needed| *needed > self.durable);
    }

    /// Records a failed write, and disconnects the clients that wait for a master's address. Returns whether the
    /// previous write had succeeded.
    pub(crate) fn fail(&mut self) -> bool {
        self.writing = false;
        let seekers = std::mem::take(&mut self.seekers);
        if !seekers.is_empty() {
            self.take_back_answers(|client| seekers.contains_key(&client));
        }
        for client in seekers.into_keys() {
            self.cut_off(client);
        }
        !std::mem::replace(&mut self.failing, true)
    }

    /// Whether the last attempt to write a state failed.
    pub(crate) fn is_failing(&self) -> bool {
        self.failing
    }

    /// Withholds further states until the result of the current write is known.
    pub(crate) fn begin_write(&mut self) {
        self.writing = true;
    }

    /// Whether `sequence` is the newest state, and all earlier ones are durable.
    pub(crate) fn is_last(&self, sequence: u64) -> bool {
        self.sequence == sequence && self.is_durable(sequence.saturating_sub(1))
    }

    /// Withdraws those of `requests` that still wait for the disk, and returns them.
    pub(crate) fn withdraw(&mut self, requests: &BTreeSet<RequestId>) -> BTreeSet<RequestId> {
        let waiting = |output: &Output| {
            let Output::Request { request, .. } = output else {
                return None;
            };
            Some(*request).filter(|id| requests.contains(id))
        };
        let withdrawn = self.take_back(|output| waiting(output).is_some());
        let outputs = withdrawn.iter().map(|held| &held.output);
        outputs.filter_map(waiting).collect()
    }

    /// Drops the held replies of a client that has disconnected.
    pub(crate) fn forget(&mut self, client: ClientId) {
        self.seekers.remove(&client);
        if self.is_owed(client) {
            self.take_back_answers(|other| other == client);
        }
    }

    /// Drops all held outputs for clients that are about to be disconnected, and removes those clients from held
    /// events.
    pub(crate) fn forget_all(&mut self, gone: &BTreeSet<ClientId>) {
        self.seekers.retain(|client, _| !gone.contains(client));
        for held in &mut self.held {
            if let Output::Publish { clients, .. } = &mut held.output {
                clients.retain(|client| !gone.contains(client));
            }
        }
        let is_gone = |to: Connection| to.client().is_some_and(|client| gone.contains(&client));
        self.behind.retain(|to, _| !is_gone(*to));
        self.take_back(|output| {
            let is_unheard =
                matches!(output, Output::Publish { clients, .. } if clients.is_empty());
            is_unheard || connections(output).any(is_gone)
        });
    }

    /// Drops the held outputs whose only recipient is one of these clients. It makes one pass, because there may be
    /// thousands.
    fn take_back_answers(&mut self, is_meant: impl Fn(ClientId) -> bool) {
        let is_meant = |to: Connection| to.client().is_some_and(&is_meant);
        self.take_back(|output| connections(output).map(is_meant).eq([true]));
    }

    fn take_back(&mut self, is_meant: impl Fn(&Output) -> bool) -> VecDeque<Held> {
        let (taken, held) = std::mem::take(&mut self.held)
            .into_iter()
            .partition::<VecDeque<_>, _>(|held| is_meant(&held.output));
        self.held = held;
        for held in taken.iter().filter(|held| held.keeps_place) {
            self.leave(&held.output);
        }
        taken
    }

    /// Whether so many outputs wait for the disk that hellos should be skipped. They are repeated anyway.
    pub(crate) fn is_backed_up(&self) -> bool {
        self.held.len() > BACKLOG_MAX
    }

    /// How many outputs wait for the disk.
    pub(crate) fn held(&self) -> usize {
        self.held.len()
    }

    /// Whether an output for this client waits for the disk.
    pub(crate) fn is_owed(&self, client: ClientId) -> bool {
        self.behind.contains_key(&Connection::Client(client))
    }

    /// Every client with an output that waits for the disk.
    pub(crate) fn owed(&self) -> BTreeSet<ClientId> {
        let connections = self.behind.keys().copied();
        connections.filter_map(Connection::client).collect()
    }

    /// Like [`Self::owed`], without the clients that wait only for events.
    pub(crate) fn askers(&self) -> BTreeSet<ClientId> {
        let outputs = self.held.iter().map(|held| &held.output);
        let answers = outputs.filter(|output| !matches!(output, Output::Publish { .. }));
        answers
            .flat_map(connections)
            .filter_map(Connection::client)
            .collect()
    }

    pub(crate) fn is_durable(&self, sequence: u64) -> bool {
        self.durable >= sequence
    }

    /// Whether every state that outputs must wait for is durable.
    pub(crate) fn is_settled(&self) -> bool {
        self.is_durable(self.barrier)
    }

    /// The newest sequence number that is durable.
    pub(crate) fn durable(&self) -> u64 {
        self.durable
    }

    pub(crate) fn next(&mut self) -> Option<Output> {
        if let Some(output) = self.free.pop_front() {
            return Some(output);
        }
        if !self.writing
            && let Some(text) = self.state.take()
        {
            let sequence = self.sequence;
            return Some(Output::Persist { sequence, text });
        }
        let first = self.held.front()?;
        if first.needed > self.durable {
            return None;
        }
        let Held {
            output,
            keeps_place,
            ..
        } = self.held.pop_front()?;
        if keeps_place {
            self.leave(&output);
        }
        Some(output)
    }

    /// Removes a released or withdrawn output from its connections' backlogs.
    fn leave(&mut self, output: &Output) {
        for connection in connections(output) {
            if let Some(Backlog { count, .. }) = self.behind.get_mut(&connection) {
                *count = count.saturating_sub(1);
                if *count == 0 {
                    self.behind.remove(&connection);
                }
            }
        }
    }
}

/// A connection on which outputs must keep their order.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Connection {
    Client(ClientId),
    Link(LinkId),
}

impl Connection {
    fn client(self) -> Option<ClientId> {
        match self {
            Self::Client(client) => Some(client),
            Self::Link(_) => None,
        }
    }
}

fn connections(output: &Output) -> impl Iterator<Item = Connection> {
    let one = match output {
        Output::Answer { client, .. }
        | Output::Close { client }
        | Output::Protocol { client, .. }
        | Output::Trust { client } => Some(Connection::Client(*client)),
        Output::Listen { link } | Output::Request { link, .. } => Some(Connection::Link(*link)),
        Output::Connect { .. }
        | Output::Control(_)
        | Output::Directory { .. }
        | Output::Disconnect { .. }
        | Output::Distrust
        | Output::Errand(_)
        | Output::Knock { .. }
        | Output::Persist { .. }
        | Output::Publish { .. } => None,
    };
    let many = if let Output::Publish { clients, .. } = output {
        clients.as_slice()
    } else {
        &[]
    };
    one.into_iter()
        .chain(many.iter().map(|client| Connection::Client(*client)))
}

#[cfg(test)]
mod tests;
