//! What the engine wants done, in the order in which it may leave.
//!
//! Decides which outputs wait for the disk. Whatever promises something (votes, events, orders to follow)
//! leaves only when everything remembered before it is durable; orders of whoever leads a succession leave at
//! once, because its own vote is on disk. Whatever only looks (connections,
//! PING, INFO, questions, and answers to these) leaves at once: a slow disk must not make the others
//! look silent to this Duke, nor this Duke to them. On one connection only what depends on nothing
//! else there, as PING does, overtakes what waits; and news, on which nothing depends, are overtaken.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use duke_resp::Frame;

use crate::{
    id::{ClientId, LinkId, RequestId},
    output::Output,
};

/// As long as more than so much waits for the disk, nothing is added that will be said again anyway.
const BACKLOG_MAX: usize = 256;
/// Between two looks at that, where others may wait to hear of a new master. When many masters fail at once, it is they that the
/// disk is busy with.
pub(crate) const BACKLOG_PAUSE: Duration = Duration::from_millis(20);

/// The outputs that were not taken yet.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    free: VecDeque<Output>,
    /// In the order of the sequences that they need.
    held: VecDeque<Held>,
    /// Those of them that keep their place, on each connection that has any.
    behind: BTreeMap<Connection, Backlog>,
    /// Clients that wait to be told of a master, each with the sequence that it waits for.
    seekers: BTreeMap<ClientId, u64>,
    /// The newest state, until it is taken: it replaces any older one.
    state: Option<String>,
    /// Of the newest state.
    sequence: u64,
    /// Of the newest one that anything has to wait for.
    barrier: u64,
    durable: u64,
    /// An earlier state is still being written: the newest one is not given yet.
    writing: bool,
    /// The last attempt to write a state failed.
    failing: bool,
}

/// What waits for the disk.
#[derive(Debug)]
struct Held {
    /// The sequence that must be durable first.
    needed: u64,
    output: Output,
    /// What comes later on the same connection stays behind it.
    keeps_place: bool,
}

/// What waits on one connection.
#[derive(Debug, Default)]
struct Backlog {
    count: usize,
    /// The sequence that the last of it needs.
    needed: u64,
}

impl Outbox {
    /// Adds what must wait for the disk, if anything is still to be written.
    pub(crate) fn hold(&mut self, output: Output) {
        if self.held.is_empty() && self.is_settled() {
            return self.overtake(output);
        }
        self.hold_until(self.barrier, output);
    }

    /// Adds an answer that names a master which is not on disk yet. If the disk fails the client is cut off instead, since it
    /// might wait for ever: not every library asks another Duke after an error, and all do when they are cut off.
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

    /// Adds what must wait for the disk, and nothing else for it.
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

    /// Adds what need not wait, behind what was said on the same connection before, and not for any later state.
    pub(crate) fn free(&mut self, output: Output) {
        let backlogs = connections(&output).filter_map(|ours| self.behind.get(&ours));
        match backlogs.map(|backlog| backlog.needed).max() {
            Some(needed) => self.hold_until(needed, output),
            None => self.overtake(output),
        }
    }

    /// Adds what may leave before anything that waits, also on the same connection. It cannot come
    /// between outputs that were added together: those leave together.
    pub(crate) fn overtake(&mut self, output: Output) {
        self.free.push_back(output);
    }

    /// Answers `QUIT`, which promises nothing.
    pub(crate) fn quit(&mut self, client: ClientId) {
        let reply = Frame::ok();
        self.free(Output::Answer { client, reply });
        self.close(client);
    }

    /// Ends a client's connection behind what was said to it, and waits for the disk only if that does.
    pub(crate) fn close(&mut self, client: ClientId) {
        let close = Output::Close { client };
        if self.is_owed(client) {
            self.hold(close);
        } else {
            self.overtake(close);
        }
    }

    /// Remembers `state` before anything held from now on leaves; says under which sequence.
    pub(crate) fn persist(&mut self, state: String) -> u64 {
        self.persist_in_background(state);
        self.barrier = self.sequence;
        self.sequence
    }

    /// Remembers a `state` that promises no more than the one before: only the next state waits for it.
    pub(crate) fn persist_in_background(&mut self, state: String) {
        self.sequence = self.sequence.saturating_add(1);
        self.state = Some(state);
    }

    /// Everything up to `sequence` is durable.
    pub(crate) fn acknowledge(&mut self, sequence: u64) {
        self.durable = self.durable.max(sequence.min(self.sequence));
        (self.writing, self.failing) = (false, false);
        self.seekers.retain(|_, needed| *needed > self.durable);
    }

    /// A state could not be written. Returns whether the attempt before it had succeeded.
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

    /// Gives no further state until the disk has answered for the one just taken.
    pub(crate) fn begin_write(&mut self) {
        self.writing = true;
    }

    /// Whether the newest state has this number, and everything before it is durable.
    pub(crate) fn is_last(&self, sequence: u64) -> bool {
        self.sequence == sequence && self.is_durable(sequence.saturating_sub(1))
    }

    /// Takes back every request of these that waits for the disk; says which.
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

    /// A client is gone: its answers wait no longer.
    pub(crate) fn forget(&mut self, client: ClientId) {
        self.seekers.remove(&client);
        if self.is_owed(client) {
            self.take_back_answers(|other| other == client);
        }
    }

    /// These clients are about to be cut off: nothing waits for them any longer, not even what others are to hear, too.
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

    /// Drops what waits for any one of these clients alone. In one pass, since they may be thousands.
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

    /// Whether so much waits for the disk that no hello is to be added: it hangs or fails, and nothing need be said twice.
    pub(crate) fn is_backed_up(&self) -> bool {
        self.held.len() > BACKLOG_MAX
    }

    /// How much waits for the disk.
    pub(crate) fn held(&self) -> usize {
        self.held.len()
    }

    /// Whether something said to a client waits for the disk.
    pub(crate) fn is_owed(&self, client: ClientId) -> bool {
        self.behind.contains_key(&Connection::Client(client))
    }

    /// Every client to whom something is said that waits for the disk.
    pub(crate) fn owed(&self) -> BTreeSet<ClientId> {
        let connections = self.behind.keys().copied();
        connections.filter_map(Connection::client).collect()
    }

    /// Those of them who wait for more than events.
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

    /// Whether nothing has to wait for the disk.
    pub(crate) fn is_settled(&self) -> bool {
        self.is_durable(self.barrier)
    }

    /// Everything up to this sequence is durable.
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

    /// What was held for a connection waits no longer.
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

/// Where something is said, and must keep its place.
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
