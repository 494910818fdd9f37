//! Outgoing connections, for both kinds of groups. A [`Link`] is the book-keeping of one: whether it stands, what
//! was asked on it, since when its peer owes us an answer, and when to try again. All of them together are
//! [`Links`]. Whose they are, what is asked there and how often is the group's own.
//!
//! Silence counts from the oldest attempt to hear something (a connection attempt, a PING) that was
//! not answered, never from the last answer: time without an attempt is not silence.
//!
//! An address proves nothing, because it goes to whoever comes next: until the peer has accepted our login, no answer
//! counts and no order is sent. A peer that refuses the login counts as silent, and its reason is kept for people.

mod login;
mod order;
mod registry;

use std::{
    collections::{BTreeSet, VecDeque},
    fmt::Debug,
    time::Duration,
};

use duke_resp::Frame;

pub(crate) use self::{
    login::{client_name, refusal},
    order::SendOrder,
    registry::Links,
};
use crate::{
    id::{LinkId, RequestId},
    input::LinkError,
    time::Time,
};

/// Between two connection attempts to somebody who cannot be reached.
pub(crate) const RECONNECT: Duration = Duration::from_millis(100);
/// Between two attempts to a peer that has been silent for long, in open groups, which may watch thousands.
pub(crate) const RECONNECT_SLOW: Duration = Duration::from_secs(1);
const LONG_SILENCE: Duration = Duration::from_secs(10);
/// Between two logins at somebody who refuses us: soon enough that one refusal alone is nobody's death, seldom
/// enough not to fill the other's log.
const REFUSED: Duration = Duration::from_millis(500);
/// The most PINGs that wait for an answer at a time.
const PINGS_MAX: usize = 64;
/// How long a connection stands at least before silence alone makes it worth a new one. After a cut
/// TCP itself would repeat what was lost only after many seconds. Sentinel: min-link-reconnect-period,
/// fifteen seconds.
const RENEWAL: Duration = Duration::from_secs(2);
/// How late this Duke may be before it doubts its own clock rather than others' silence. Sentinel:
/// TILT, which stands still for half a minute instead.
pub(crate) const STALL: Duration = Duration::from_millis(100);
/// For how many stalls in a row all the time since our last run is taken off a peer's silence, and not only our delay.
const PARDONS_MAX: u32 = 4;
/// The refusal that is shown when a TLS handshake fails.
const UNTRUSTED: &str = "ERR the peer has no certificate that is trusted here, or does not use TLS";

/// Time in which this process did not run, as its clock tells once it runs again.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Lapse {
    /// How much later it runs than it wanted to.
    pub(crate) late: Duration,
    /// How long ago it last ran.
    pub(crate) whole: Duration,
}

impl Lapse {
    /// It runs again `now`, ran `last` then, and wanted to when it was `due`.
    pub(crate) fn since(last: Time, due: Option<Time>, now: Time) -> Self {
        assert!(now >= last, "time went back from {last:?} to {now:?}");
        Self {
            late: now.since(due.map_or(now, |due| due.max(last))),
            whole: now.since(last),
        }
    }

    /// How much of it is not counted as time in which somebody was waited for, if it is the `nth` of that wait.
    ///
    /// The stall may have begun at any time since our last run, so all that time is taken off. After [`PARDONS_MAX`] stalls
    /// only the delay is: a process that is always late must still come to the end of its patience.
    pub(crate) fn pardoned(self, nth: u32) -> Duration {
        if nth > PARDONS_MAX {
            self.late
        } else {
            self.whole
        }
    }
}

/// How far a connection is.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum State {
    /// There is none; the next attempt is due then.
    Idle(Time),
    /// On its way.
    Connecting(LinkId),
    /// It stands, and nothing may be asked before whoever is there answered what was said first.
    Waiting(LinkId),
    /// It stands, and our login was said on it: questions may follow at once, but no answer counts before that is
    /// accepted.
    LoggingIn(LinkId),
    /// It stands, and we were let in.
    Up(LinkId),
}

/// One connection.
#[derive(Debug)]
pub(crate) struct Link<P> {
    state: State,
    /// Requests that were not answered yet and what each is for, the oldest first.
    asked: VecDeque<(RequestId, P)>,
    pings: VecDeque<Time>,
    /// The oldest attempt of which no answer has come, from before the last reconnection.
    waiting: Option<Time>,
    /// When the connection came to stand.
    stood: Time,
    /// When it was last to be made anew at once.
    hurried: Option<Time>,
    /// The last answer to PING, whatever it said.
    pub(crate) replied: Time,
    /// The last answer to PING that showed life.
    pub(crate) answered: Time,
    /// Lapses of ours since then.
    lapses: u32,
    /// When the last PING that showed life was sent. Unlike the time of its answer, a stall of this process cannot make it later.
    pub(crate) responsive_at: Time,
    next_ping: Time,
    /// The last attempt failed for a [shortage](LinkError::Shortage) of our own.
    is_short: bool,
    /// Why we are not let in there; nothing as long as we were, or nobody answered.
    pub(crate) refusal: Option<String>,
}

impl<P> Link<P> {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            state: State::Idle(now),
            asked: VecDeque::new(),
            pings: VecDeque::new(),
            waiting: None,
            stood: now,
            hurried: None,
            replied: now,
            answered: now,
            lapses: 0,
            responsive_at: now,
            next_ping: now,
            is_short: false,
            refusal: None,
        }
    }

    pub(crate) fn id(&self) -> Option<LinkId> {
        match self.state {
            State::Idle(_) => None,
            State::Connecting(link)
            | State::Waiting(link)
            | State::LoggingIn(link)
            | State::Up(link) => Some(link),
        }
    }

    pub(crate) fn up(&self) -> Option<LinkId> {
        match self.state {
            State::Up(link) => Some(link),
            State::Idle(_) | State::Connecting(_) | State::Waiting(_) | State::LoggingIn(_) => None,
        }
    }

    fn connecting(&mut self, now: Time, link: LinkId) {
        self.state = State::Connecting(link);
        self.waiting.get_or_insert(now);
    }

    /// The peer is to be heard of from now on, although nothing can be asked yet.
    pub(crate) fn owed(&mut self, now: Time) {
        self.waiting.get_or_insert(now);
    }

    /// The connection on which questions may be asked: their answers come behind that to the login.
    pub(crate) fn reached(&self) -> Option<LinkId> {
        match self.state {
            State::LoggingIn(link) | State::Up(link) => Some(link),
            State::Idle(_) | State::Connecting(_) | State::Waiting(_) => None,
        }
    }

    /// The connection stands. No request may follow until the peer has answered the first one.
    pub(crate) fn begin_handshake(&mut self, now: Time, id: LinkId) {
        self.stands(now, id);
        self.state = State::Waiting(id);
    }

    /// The connection stands and the login is sent. Requests may follow, but their answers count only once it is accepted.
    pub(crate) fn begin_login(&mut self, now: Time, id: LinkId) {
        self.stands(now, id);
        self.state = State::LoggingIn(id);
    }

    fn stands(&mut self, now: Time, id: LinkId) {
        self.state = State::Up(id);
        self.stood = now;
        self.next_ping = now;
    }

    /// The peer accepted our login: from now on its answers count.
    pub(crate) fn admitted(&mut self) {
        self.state = self.id().map_or(self.state, State::Up);
    }

    /// The peer refuses us, in these words. The log says so once.
    pub(crate) fn refused(&mut self, owner: &impl Debug, refusal: String) {
        if self.refusal.as_ref() != Some(&refusal) {
            tracing::warn!(?owner, %refusal, "a peer rejects this Duke's connections");
            self.refusal = Some(refusal);
        }
    }

    /// The peer refuses us no more.
    pub(crate) fn clear_refusal(&mut self, owner: &impl Debug) {
        if self.refusal.take().is_some() {
            tracing::info!(?owner, "a peer accepts this Duke's connections again");
        }
    }

    /// The driver reports that the connection is down; see [`Link::lost`]. A failed TLS handshake is a refusal.
    pub(crate) fn down(
        &mut self,
        owner: &impl Debug,
        now: Time,
        error: LinkError,
        slowest: Duration,
    ) -> bool {
        if error == LinkError::Untrusted {
            self.refused(owner, UNTRUSTED.to_owned());
        }
        let was_short = std::mem::replace(&mut self.is_short, error == LinkError::Shortage);
        if self.is_short && !was_short {
            tracing::warn!(?owner, "cannot connect: out of file descriptors or memory");
        }
        self.lost(now, error, slowest)
    }

    /// When the peer must have answered the login.
    fn login_deadline(&self) -> Time {
        self.stood.after(RENEWAL)
    }

    /// Whether the peer has left the login unanswered for too long.
    pub(crate) fn is_ignored(&self, now: Time) -> bool {
        let logs_in = matches!(self.state, State::Waiting(_) | State::LoggingIn(_));
        logs_in && now >= self.login_deadline()
    }

    /// The connection was lost, or never stood; returns whether it stood.
    ///
    /// One that stood is made anew at once, but not twice within [`RECONNECT`]. If the peer accepts and closes the new one,
    /// too, it may be dying: attempts follow within milliseconds. Otherwise the next one follows a pause of `slowest` at most.
    fn lost(&mut self, now: Time, error: LinkError, slowest: Duration) -> bool {
        let stood = self.up().is_some();
        if matches!(self.state, State::Connecting(_)) && error == LinkError::Refused {
            // Whoever refused our login is not there any more.
            self.refusal = None;
        }
        let hurries = self.hurried.is_none_or(|last| now.since(last) >= RECONNECT);
        let pause = match (stood, hurries) {
            (true, true) => {
                self.hurried = Some(now);
                Duration::ZERO
            }
            (true, false) => RECONNECT,
            (false, _) if self.refusal.is_some() => REFUSED,
            (false, false) if matches!(error, LinkError::Closed | LinkError::Reset) => {
                let passed = self.hurried.map_or(RECONNECT, |last| now.since(last));
                passed.max(Duration::from_millis(1))
            }
            (false, _) => {
                let silent = self.silent_since();
                let long = silent.is_some_and(|since| now.since(since) > LONG_SILENCE);
                slowest.min(if long { RECONNECT_SLOW } else { RECONNECT })
            }
        };
        self.ended(now.after(pause));
        if error == LinkError::Shortage {
            // Nobody was called: the time until the next attempt is not the peer's silence.
            self.waiting = self.waiting.map(|since| since.after(pause));
        }
        stood
    }

    /// If there is no connection the next attempt is due now: its peer has an address now, or another one.
    pub(crate) fn retry(&mut self, now: Time) {
        if let State::Idle(due) = &mut self.state {
            *due = now.min(*due);
        }
    }

    /// How long it has stood.
    pub(crate) fn stood_for(&self, now: Time) -> Duration {
        now.since(self.stood)
    }

    /// Whether a new connection may hear what this one does not, which owes an answer for longer than `patience`.
    pub(crate) fn is_stale(&self, now: Time, patience: Duration) -> bool {
        let is_old = self.up().is_some() && now.since(self.stood) >= RENEWAL;
        self.is_ignored(now) || (is_old && self.is_silent(now, patience))
    }

    /// Takes a stall of this process off the peer's silence.
    pub(crate) fn forgive(&mut self, now: Time, lapse: Lapse) {
        self.lapses = self.lapses.saturating_add(1);
        let lost = lapse.pardoned(self.lapses);
        for since in self.pings.iter_mut().chain(&mut self.waiting) {
            *since = since.after(lost).min(now);
        }
    }

    /// The connection is gone; whatever waited goes on waiting.
    pub(crate) fn ended(&mut self, retry: Time) {
        if let Some(oldest) = self.pings.front() {
            self.waiting = Some(self.waiting.map_or(*oldest, |since| since.min(*oldest)));
        }
        self.pings.clear();
        self.asked.clear();
        self.state = State::Idle(retry);
    }

    /// A request was sent, and its answer is awaited.
    fn sent(&mut self, request: RequestId, purpose: P) {
        self.asked.push_back((request, purpose));
    }

    /// The requests that were not answered yet, the oldest first.
    pub(crate) fn pending(&self) -> impl ExactSizeIterator<Item = &(RequestId, P)> {
        self.asked.iter()
    }

    /// These requests were withdrawn before they left: no answer will come.
    pub(crate) fn cancel(&mut self, requests: &BTreeSet<RequestId>) {
        self.asked.retain(|(id, _)| !requests.contains(id));
    }

    /// Drops the answers still to come to some requests: they describe the time before now.
    pub(crate) fn ignore_pending(&mut self, is_outdated: impl Fn(&P) -> bool)
    where
        P: Default,
    {
        for (_, purpose) in self.asked.iter_mut().filter(|(_, it)| is_outdated(it)) {
            *purpose = P::default();
        }
    }

    /// What was asked with this request, which was answered now. Until we were let in nothing counts but the answers
    /// to what `introduces` us.
    pub(crate) fn take(
        &mut self,
        request: RequestId,
        introduces: impl FnOnce(&P) -> bool,
    ) -> Option<P> {
        let place = self.asked.binary_search_by_key(&request, |(id, _)| *id);
        let (_, purpose) = self.asked.remove(place.ok()?)?;
        (self.up().is_some() || introduces(&purpose)).then_some(purpose)
    }

    /// Whether a PING is due.
    pub(crate) fn wants_ping(&self, now: Time) -> bool {
        self.reached().is_some() && self.may_ping() && self.next_ping <= now
    }

    /// Whether one more PING may wait for its answer.
    pub(crate) fn may_ping(&self) -> bool {
        self.pings.len() < PINGS_MAX
    }

    /// A PING was sent, and the next one is due then.
    fn pinged(&mut self, now: Time, next: Time) {
        self.pings.push_back(now);
        self.next_ping = next;
    }

    /// The next PING is due `period` after the last one that was not answered, or from now.
    pub(crate) fn hurry(&mut self, now: Time, period: Duration) {
        let last = self.pings.back().copied().unwrap_or(now);
        self.next_ping = self.next_ping.min(last.after(period));
    }

    /// The oldest PING was answered; returns whether that shows life. As Sentinel: a server that loads or has lost its master is alive.
    pub(crate) fn ponged(&mut self, now: Time, reply: &Frame) -> bool {
        let lives = |text: &[u8]| text.starts_with(b"LOADING") || text.starts_with(b"MASTERDOWN");
        let is_alive = is_pong(reply) || reply.as_error().is_some_and(|text| lives(text));
        self.record_pong(now, is_alive)
    }

    /// The same for an answer that the caller has judged.
    pub(crate) fn record_pong(&mut self, now: Time, is_alive: bool) -> bool {
        let sent = self.pings.pop_front();
        self.replied = now;
        if is_alive {
            // A lapse moves the send times of outstanding PINGs.
            if let Some(sent) = sent.filter(|_| self.lapses == 0) {
                self.responsive_at = sent;
            }
            self.waiting = None;
            self.lapses = 0;
            self.answered = now;
        } else if let Some(sent) = sent {
            self.waiting.get_or_insert(sent);
        }
        is_alive
    }

    /// The PINGs that are still to be answered count as sent now.
    pub(crate) fn redate_pings(&mut self, now: Time) {
        self.pings.iter_mut().for_each(|sent| *sent = now);
    }

    /// Somebody else has just heard the peer: its silence counts from now, and it is tried again at once.
    pub(crate) fn restart_silence(&mut self, now: Time) {
        self.redate_pings(now);
        self.waiting = self.waiting.map(|_| now);
        self.retry(now);
    }

    /// The peer showed life without answering PING: silence counts from the next attempt.
    pub(crate) fn end_silence(&mut self) {
        (self.waiting, self.lapses) = (None, 0);
    }

    /// Since when the peer owes an answer.
    pub(crate) fn silent_since(&self) -> Option<Time> {
        match (self.waiting, self.pings.front()) {
            (Some(since), Some(ping)) => Some(since.min(*ping)),
            (Some(since), None) => Some(since),
            (None, ping) => ping.copied(),
        }
    }

    /// Whether it has owed one for longer than it may.
    pub(crate) fn is_silent(&self, now: Time, down_after: Duration) -> bool {
        let since = self.silent_since();
        since.is_some_and(|since| now.since(since) > down_after)
    }

    /// From when on that is so, if no answer comes before.
    pub(crate) fn silence_counts(&self, down_after: Duration) -> Option<Time> {
        let since = self.silent_since()?;
        Some(since.after(down_after).after(Duration::from_millis(1)))
    }

    /// When there is something to do for it again.
    pub(crate) fn deadline(&self) -> Option<Time> {
        let ping = self.may_ping().then_some(self.next_ping);
        match self.state {
            State::Idle(due) => Some(due),
            State::Connecting(_) => None,
            State::Waiting(_) => Some(self.login_deadline()),
            State::LoggingIn(_) => ping.into_iter().chain([self.login_deadline()]).min(),
            State::Up(_) => ping,
        }
    }
}

/// Whether this is what a healthy peer answers to PING.
pub(crate) fn is_pong(reply: &Frame) -> bool {
    matches!(reply, Frame::Simple(text) if *text == "PONG")
}

#[cfg(test)]
mod tests;
