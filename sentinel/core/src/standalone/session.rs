//! Client sessions in standalone mode: each client's user, subscriptions and queued commands.
//!
//! A client's commands are answered in order. If one must wait, for example for a file or a DNS lookup, that client's
//! later commands are queued while other clients continue. A client whose queue gets too long is disconnected. So is
//! one of the largest holders if the queues of several clients together take too much memory.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    net::SocketAddr,
    ops::Deref,
};

use duke_resp::{Bytes, Frame, footprint};

use super::Standalone;
use crate::{
    id::ClientId,
    mutation::Mutant,
    output::Output,
    session::{ClientInfo, holdings::Holdings},
    time::Time,
    words::{Words, unknown},
};

/// How many commands of one client may be queued behind a waiting one.
const BACKLOG_MAX: usize = 1024;

/// The client's `CLIENT REPLY` mode.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Replies {
    /// `ON`: every command is answered.
    All,
    /// `OFF`: no command is answered.
    None,
    /// `SKIP`: the next command is not answered.
    NotTheNext,
}

/// The outcome of a command.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Reply {
    /// Send this reply.
    Now(Frame),
    /// Reply `+OK` once the state with this sequence number is written, or an error if that fails.
    WhenSaved(u64),
    /// Run the command again later, when what it needs is available.
    AskAgain,
    /// Reply when this operation has finished.
    Later(Awaited),
    /// Send no reply.
    None,
}

/// The operation for which a client's reply waits.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Awaited {
    /// The write of `sentinel.conf` with this sequence number.
    Saved(u64),
    /// The read of the ACL file.
    UsersRead,
    /// The write of the ACL file.
    UsersWritten,
}

/// One client.
#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) info: ClientInfo,
    pub(crate) joined: Time,
    /// The client's user. `None` if it must authenticate first.
    pub(crate) user: Option<String>,
    pub(crate) lib_name: String,
    pub(crate) lib_ver: String,
    pub(crate) last_command: String,
    pub(crate) last_at: Time,
    replies: Replies,
    /// Its last command has not been answered yet.
    waiting: bool,
    /// The reply to that command is suppressed.
    mute: bool,
    /// The commands queued behind it.
    backlog: VecDeque<Vec<Bytes>>,
}

impl Session {
    fn new(address: SocketAddr, now: Time, user: Option<String>) -> Self {
        Self {
            info: ClientInfo::new(address),
            joined: now,
            user,
            lib_name: String::new(),
            lib_ver: String::new(),
            last_command: String::new(),
            last_at: now,
            replies: Replies::All,
            waiting: false,
            mute: false,
            backlog: VecDeque::new(),
        }
    }

    /// Records a successful login.
    pub(crate) fn log_in(&mut self, user: &str) {
        self.user = Some(user.to_owned());
    }

    /// `CLIENT REPLY`
    pub(crate) fn want_replies(&mut self, replies: Replies) {
        self.replies = replies;
    }

    /// `CLIENT SETINFO`; returns false if there is no such attribute.
    pub(crate) fn describe_library(&mut self, attribute: &str, value: &str) -> bool {
        match attribute {
            "lib-name" => value.clone_into(&mut self.lib_name),
            "lib-ver" => value.clone_into(&mut self.lib_ver),
            _ => return false,
        }
        true
    }

    /// Whether one of its commands is waiting or queued.
    fn is_busy(&self) -> bool {
        self.waiting || !self.backlog.is_empty()
    }

    /// Whether its next command would get an immediate, ordinary reply.
    pub(crate) fn takes_answers(&self) -> bool {
        !self.is_busy() && !self.info.only_listens() && self.replies == Replies::All
    }
}

/// All clients.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    all: BTreeMap<ClientId, Box<Session>>,
    /// The clients with subscriptions.
    pub(crate) subscribers: BTreeSet<ClientId>,
    /// The clients with queued commands.
    behind: BTreeSet<ClientId>,
    /// The memory of the queued commands.
    backlogs: Holdings,
    /// The clients whose replies wait for file I/O, in the order of their requests.
    waiters: VecDeque<(Awaited, ClientId)>,
    /// The clients to disconnect after their current reply.
    leaving: Vec<ClientId>,
    /// The total number of connections received.
    pub(crate) joined: u64,
    /// The total number of commands processed.
    pub(crate) commands: u64,
}

impl Deref for Sessions {
    type Target = BTreeMap<ClientId, Box<Session>>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

impl Sessions {
    pub(crate) fn get_mut(&mut self, client: ClientId) -> Option<&mut Session> {
        self.all.get_mut(&client).map(Box::as_mut)
    }

    /// Counts a client's commands. `name` and `at` describe the last one.
    pub(crate) fn count_commands(&mut self, client: ClientId, count: u64, name: &str, at: Time) {
        self.commands = self.commands.saturating_add(count);
        if let Some(session) = self.get_mut(client) {
            session.last_at = at;
            if session.last_command != name {
                name.clone_into(&mut session.last_command);
            }
        }
    }

    /// `SUBSCRIBE`, `PSUBSCRIBE`, `UNSUBSCRIBE` or `PUNSUBSCRIBE`.
    pub(crate) fn change_subscriptions(
        &mut self,
        client: ClientId,
        name: &str,
        words: Words<'_>,
    ) -> Vec<Frame> {
        let names = words.0.get(1..).unwrap_or_default();
        let all = self.all.values().map(|it| &it.info.subscriptions);
        let own = self.all.get(&client);
        let room = own.map(|own| own.info.subscriptions.room(name, names, all));
        let Some((session, room)) = self.all.get_mut(&client).zip(room) else {
            return Vec::new();
        };
        let replies = session.info.subscriptions.change(name, names, room);
        if session.info.subscriptions.count() > 0 {
            self.subscribers.insert(client);
        } else {
            self.subscribers.remove(&client);
        }
        replies
    }

    /// Disconnects a client after the reply to its current command.
    pub(crate) fn close_after_reply(&mut self, client: ClientId) {
        self.leaving.push(client);
    }

    /// Takes the client that has waited longest for an operation that `is_done`.
    pub(crate) fn next_waiter(&mut self, is_done: impl Fn(Awaited) -> bool) -> Option<ClientId> {
        let first = self.waiters.iter().position(|(it, _)| is_done(*it))?;
        self.waiters.remove(first).map(|(_, client)| client)
    }

    /// Whether any client has queued commands.
    pub(crate) fn has_backlog(&self) -> bool {
        !self.behind.is_empty()
    }

    /// Removes a client.
    pub(crate) fn leave(&mut self, client: ClientId) {
        self.all.remove(&client);
        self.subscribers.remove(&client);
        self.behind.remove(&client);
        self.backlogs.note(client, 0);
    }

    /// Queues a client's command at the end that `put` selects. Returns a client to disconnect if the queues exceed
    /// their limits.
    fn defer(
        &mut self,
        client: ClientId,
        words: Vec<Bytes>,
        put: fn(&mut VecDeque<Vec<Bytes>>, Vec<Bytes>),
    ) -> Option<ClientId> {
        let backlog = &mut self.all.get_mut(&client)?.backlog;
        let held = self.backlogs.of(client).saturating_add(footprint(&words));
        self.backlogs.note(client, held);
        self.behind.insert(client);
        put(backlog, words);
        (backlog.len() > BACKLOG_MAX)
            .then_some(client)
            .or_else(|| self.backlogs.greediest(client))
    }

    /// Takes the client's next queued command, unless it is waiting for a reply.
    fn next_deferred(&mut self, client: ClientId) -> Option<Vec<Bytes>> {
        let session = self.all.get_mut(&client).filter(|it| !it.waiting)?;
        let Some(words) = session.backlog.pop_front() else {
            session.backlog = VecDeque::new();
            self.behind.remove(&client);
            return None;
        };
        let held = self.backlogs.of(client).saturating_sub(footprint(&words));
        self.backlogs.note(client, held);
        Some(words)
    }
}

/// The error for a remote client in protected mode. Its first sentence is Redis's.
const PROTECTED: &str = "DENIED Redis is running in protected mode because protected mode is enabled and no \
                         password is set for the default user. Only clients of this host are served. Set \
                         requirepass, or protected-mode no if the network keeps strangers away.";

impl Standalone {
    /// Handles a new client, whose certificate names `users`. Protected mode rejects remote clients if no password is
    /// set.
    pub(super) fn join(&mut self, client: ClientId, address: SocketAddr, users: &[String]) {
        self.sessions.joined = self.sessions.joined.saturating_add(1);
        let user = self.users.newcomer();
        let is_local = address.ip().to_canonical().is_loopback();
        if self.settings.server.protected && user.is_some() && !is_local {
            let reply = Frame::error(PROTECTED);
            self.tell(Output::Answer { client, reply });
            return self.close(client);
        }
        let session = Session::new(address, self.now, user);
        self.sessions.all.insert(client, Box::new(session));
        self.log_in_certified(client, users);
        self.trust(client);
    }

    /// Handles a client's command, or queues it behind an earlier one.
    pub(super) fn asked(&mut self, client: ClientId, words: Vec<Bytes>) {
        if self.answer_quickly(client, &words) {
            return;
        }
        let Some(session) = self.sessions.all.get_mut(&client) else {
            return;
        };
        if session.is_busy() {
            if let Some(greedy) = self.sessions.defer(client, words, VecDeque::push_back) {
                self.close(greedy);
            }
            return;
        }
        self.answer(client, words);
        self.trust(client);
    }

    fn answer(&mut self, client: ClientId, words: Vec<Bytes>) {
        let meant = self.meant(&words);
        let words_only = Words(&meant);
        let looks = self.may_skip_disk(words_only)
            || (self.broken.is(Mutant::VoteEarly) && words_only.lower(0) == "sentinel");
        let before = self.sessions.get(&client).map(|session| session.replies);
        let replies = if meant.is_empty() {
            vec![Reply::Now(unknown(Words(&words)))]
        } else {
            self.replies(client, words_only)
        };
        for reply in replies {
            match reply {
                Reply::None => {}
                Reply::Now(_) if self.is_mute(client, before) => {}
                Reply::Now(reply) if looks => self.tell(Output::Answer { client, reply }),
                Reply::Now(reply) if self.tells_too_early(words_only) => {
                    self.outbox.hold_master(client, reply);
                }
                Reply::Now(reply) => self.emit(Output::Answer { client, reply }),
                Reply::WhenSaved(sequence) => self.wait(client, before, Awaited::Saved(sequence)),
                Reply::Later(awaited) => self.wait(client, before, awaited),
                Reply::AskAgain => {
                    if let Some(session) = self.sessions.all.get_mut(&client) {
                        session.waiting = true;
                    }
                    if let Some(greedy) = self.sessions.defer(client, words, VecDeque::push_front) {
                        self.close(greedy);
                    }
                    return;
                }
            }
        }
        for client in std::mem::take(&mut self.sessions.leaving) {
            self.close(client);
        }
    }

    /// Holds back the client's further commands until `awaited` has finished.
    fn wait(&mut self, client: ClientId, before: Option<Replies>, awaited: Awaited) {
        self.sessions.waiters.push_back((awaited, client));
        let mute = self.is_mute(client, before);
        if let Some(session) = self.sessions.all.get_mut(&client) {
            session.waiting = true;
            session.mute = mute;
        }
    }

    /// Whether to suppress the reply to the command that has just run. `before` is the reply mode when it arrived.
    fn is_mute(&mut self, client: ClientId, before: Option<Replies>) -> bool {
        let Some(session) = self.sessions.all.get_mut(&client) else {
            return false;
        };
        let skipped = before == Some(Replies::NotTheNext);
        if skipped && session.replies == Replies::NotTheNext {
            session.replies = Replies::All;
            return true;
        }
        session.replies == Replies::None
    }

    /// Sends a deferred reply, and resumes the queued commands.
    pub(super) fn answer_later(&mut self, client: ClientId, reply: Frame) {
        self.end_wait(client, reply);
        for client in std::mem::take(&mut self.sessions.leaving) {
            self.close(client);
        }
        self.resume();
    }

    /// Ends a client's wait, and sends the reply unless it is suppressed.
    pub(super) fn end_wait(&mut self, client: ClientId, reply: Frame) {
        if let Some(session) = self.sessions.all.get_mut(&client) {
            session.waiting = false;
            if !session.mute {
                self.tell(Output::Answer { client, reply });
            }
        }
    }

    /// Runs the queued commands of all clients that are not waiting for file I/O.
    pub(super) fn resume(&mut self) {
        let waiters = self.sessions.waiters.iter();
        let waited_for: BTreeSet<ClientId> = waiters.map(|(_, client)| *client).collect();
        let waiting: Vec<ClientId> = self
            .sessions
            .behind
            .difference(&waited_for)
            .copied()
            .collect();
        for client in waiting {
            if let Some(session) = self.sessions.all.get_mut(&client) {
                session.waiting = false;
            }
            while let Some(words) = self.sessions.next_deferred(client) {
                self.answer(client, words);
            }
        }
    }

    /// Disconnects a client that has reached the idle timeout. As in Redis Sentinel, subscribers and clients that wait
    /// for a reply are exempt.
    pub(super) fn quiet(&mut self, client: ClientId) {
        let idle =
            |session: &Session| session.info.subscriptions.count() == 0 && !session.is_busy();
        if self.sessions.get(&client).is_some_and(|it| idle(it)) {
            self.close(client);
        }
    }

    /// Closes a client's connection after its pending replies.
    pub(super) fn close(&mut self, client: ClientId) {
        self.sessions.leave(client);
        self.outbox.close(client);
    }
}
