//! Clients: who each is, what it subscribed to, and in which order its commands are answered.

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

/// Commands of one client that may wait for an earlier one of its own.
const BACKLOG_MAX: usize = 1024;

/// What a client wants to be answered, by `CLIENT REPLY`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Replies {
    /// Everything.
    All,
    /// Nothing.
    None,
    /// Everything but its next command.
    NotTheNext,
}

/// What a command is answered with.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Reply {
    /// This.
    Now(Frame),
    /// `+OK` or an error, once the file with this number is written or cannot be.
    WhenSaved(u64),
    /// The command is to be given again: something it needs was asked for.
    AskAgain,
    /// The answer comes when this is done.
    Later(Awaited),
    /// Nothing.
    None,
}

/// What a client's answer waits for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Awaited {
    /// That sentinel.conf is written, with this sequence.
    Saved(u64),
    /// That the file of users is read.
    UsersRead,
    /// That it is written.
    UsersWritten,
}

/// One client.
#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) info: ClientInfo,
    pub(crate) joined: Time,
    /// Whom it logged in as, if it may do anything at all.
    pub(crate) user: Option<String>,
    pub(crate) lib_name: String,
    pub(crate) lib_ver: String,
    pub(crate) last_command: String,
    pub(crate) last_at: Time,
    replies: Replies,
    /// Its last command is not answered yet.
    waiting: bool,
    /// That command is not to be answered at all.
    mute: bool,
    /// Commands behind that one.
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

    /// It proved to be this user.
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

    /// Whether one of its commands waits for an answer, or for its turn.
    fn is_busy(&self) -> bool {
        self.waiting || !self.backlog.is_empty()
    }

    /// Whether its next command would be answered at once, in the usual way.
    pub(crate) fn takes_answers(&self) -> bool {
        !self.is_busy() && !self.info.only_listens() && self.replies == Replies::All
    }
}

/// All clients.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    all: BTreeMap<ClientId, Box<Session>>,
    /// Those that subscribed to something.
    pub(crate) subscribers: BTreeSet<ClientId>,
    /// Those with commands behind one that waits.
    behind: BTreeSet<ClientId>,
    /// The memory that these commands take.
    backlogs: Holdings,
    /// Those whose answers wait for a file, in the order in which they asked.
    waiters: VecDeque<(Awaited, ClientId)>,
    /// Those that are closed once they have been answered.
    leaving: Vec<ClientId>,
    /// How many ever connected.
    pub(crate) joined: u64,
    /// How many commands they ever sent.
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

    /// Counts commands of a client; the last one had this name and came then.
    pub(crate) fn count_commands(&mut self, client: ClientId, count: u64, name: &str, at: Time) {
        self.commands = self.commands.saturating_add(count);
        if let Some(session) = self.get_mut(client) {
            session.last_at = at;
            if session.last_command != name {
                name.clone_into(&mut session.last_command);
            }
        }
    }

    /// `SUBSCRIBE` and its kin.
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

    /// Has a client closed behind the answer to its present command.
    pub(crate) fn close_after_reply(&mut self, client: ClientId) {
        self.leaving.push(client);
    }

    /// Takes the client that has waited longest for something that `is_done`.
    pub(crate) fn next_waiter(&mut self, is_done: impl Fn(Awaited) -> bool) -> Option<ClientId> {
        let first = self.waiters.iter().position(|(it, _)| is_done(*it))?;
        self.waiters.remove(first).map(|(_, client)| client)
    }

    /// Whether any client has commands that are still to be looked at.
    pub(crate) fn has_backlog(&self) -> bool {
        !self.behind.is_empty()
    }

    /// A client is gone.
    pub(crate) fn leave(&mut self, client: ClientId) {
        self.all.remove(&client);
        self.subscribers.remove(&client);
        self.behind.remove(&client);
        self.backlogs.note(client, 0);
    }

    /// Keeps a client's command for later, where `put` says. Returns who has to go because too much waits, if anybody.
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

    /// The next command that was kept for later, unless the client waits for an answer.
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

/// What a stranger is told in protected mode. Redis: the first sentence.
const PROTECTED: &str = "DENIED Redis is running in protected mode because protected mode is enabled and no \
                         password is set for the default user. Only clients of this host are served. Set \
                         requirepass, or protected-mode no if the network keeps strangers away.";

impl Standalone {
    /// A client connected, with a certificate that names these users; in protected mode strangers are turned away.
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

    /// A client sent a command.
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

    /// The client's next command is not looked at before this one is answered.
    fn wait(&mut self, client: ClientId, before: Option<Replies>, awaited: Awaited) {
        self.sessions.waiters.push_back((awaited, client));
        let mute = self.is_mute(client, before);
        if let Some(session) = self.sessions.all.get_mut(&client) {
            session.waiting = true;
            session.mute = mute;
        }
    }

    /// Whether the command just obeyed is to be answered at all; `before` is what held when it came.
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

    /// Answers a command that was to be answered later, and goes on with those behind it.
    pub(super) fn answer_later(&mut self, client: ClientId, reply: Frame) {
        self.end_wait(client, reply);
        for client in std::mem::take(&mut self.sessions.leaving) {
            self.close(client);
        }
        self.resume();
    }

    /// Answers the command a client waits for, if it wants to be answered.
    pub(super) fn end_wait(&mut self, client: ClientId, reply: Frame) {
        if let Some(session) = self.sessions.all.get_mut(&client) {
            session.waiting = false;
            if !session.mute {
                self.tell(Output::Answer { client, reply });
            }
        }
    }

    /// Goes on with clients whose commands waited for something.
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

    /// A client has said nothing for as long as it may. As stock: whoever listens to events, or waits for an
    /// answer, may say nothing.
    pub(super) fn quiet(&mut self, client: ClientId) {
        let idle =
            |session: &Session| session.info.subscriptions.count() == 0 && !session.is_busy();
        if self.sessions.get(&client).is_some_and(|it| idle(it)) {
            self.close(client);
        }
    }

    /// Ends a client's connection, after what was said to it is sent.
    pub(super) fn close(&mut self, client: ClientId) {
        self.sessions.leave(client);
        self.outbox.close(client);
    }
}
