//! The state of an outgoing connection to a server or another Duke, and the measurement of that peer's silence.
//!
//! A [`Link`] tracks whether one connection is established, which requests are outstanding, and when to reconnect.
//! [`Links`] is the registry of all connections. Managed and standalone mode decide what to send on them, and how
//! often.
//!
//! Silence counts from the oldest unanswered connection attempt or PING, never from the last reply. Time in which this
//! Duke did not ask, or was stalled itself, is not held against the peer.
//!
//! An address does not identify a peer, because addresses are reused. Until the peer has accepted our login, no reply
//! counts and no role change is sent. A peer that rejects the login counts as silent, and its error is kept for users
//! to see.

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

/// The pause between connection attempts to an unreachable peer.
pub(crate) const RECONNECT: Duration = Duration::from_millis(100);
/// The pause between attempts to a peer that has long been silent. Standalone mode uses it, because it may monitor
/// thousands.
pub(crate) const RECONNECT_SLOW: Duration = Duration::from_secs(1);
const LONG_SILENCE: Duration = Duration::from_secs(10);
/// The pause after a rejected login. It is short enough that one rejection does not make the peer count as down, and
/// long enough not to flood the peer's log.
const REFUSED: Duration = Duration::from_millis(500);
/// The most PINGs that may be outstanding.
const PINGS_MAX: usize = 64;
/// The minimum age at which a silent connection is replaced. After a partition, TCP would retransmit only after many
/// seconds. Sentinel's `min-link-reconnect-period` is fifteen seconds.
const RENEWAL: Duration = Duration::from_secs(2);
/// How late this process may run before the delay counts as its own stall, and not as the peers' silence. Sentinel
/// instead enters TILT mode, and does nothing for 30 seconds.
pub(crate) const STALL: Duration = Duration::from_millis(100);
/// For this many consecutive stalls, all the time since our last run is deducted from a peer's silence. After that,
/// only our delay is.
const PARDONS_MAX: u32 = 4;
/// The refusal that is shown when a TLS handshake fails.
const UNTRUSTED: &str = "ERR the peer has no certificate that is trusted here, or does not use TLS";

/// A stall of this process, as measured by its clock when it runs again.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Lapse {
    /// How long after its deadline it runs.
    pub(crate) late: Duration,
    /// How long ago it last ran.
    pub(crate) whole: Duration,
}

impl Lapse {
    /// Measures the stall of a process that ran at `last`, was `due` to run again, and runs `now`.
    pub(crate) fn since(last: Time, due: Option<Time>, now: Time) -> Self {
        assert!(now >= last, "time went back from {last:?} to {now:?}");
        Self {
            late: now.since(due.map_or(now, |due| due.max(last))),
            whole: now.since(last),
        }
    }

    /// How much of the stall to deduct from a wait in which it is the `nth` stall.
    ///
    /// The stall may have begun at any time since our last run, so all that time is deducted. After [`PARDONS_MAX`]
    /// stalls only the delay is, so that timeouts still expire in a process that is always late.
    pub(crate) fn pardoned(self, nth: u32) -> Duration {
        if nth > PARDONS_MAX {
            self.late
        } else {
            self.whole
        }
    }
}

/// The state of a connection.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum State {
    /// Disconnected. The next attempt is due at this time.
    Idle(Time),
    /// A connection attempt is in progress.
    Connecting(LinkId),
    /// Connected, but no request may be sent until the peer has answered the handshake.
    Waiting(LinkId),
    /// Connected, with our login sent. Requests may follow at once, but no reply counts until the login is accepted.
    LoggingIn(LinkId),
    /// Connected and logged in.
    Up(LinkId),
}

/// One outgoing connection. `P` describes the purpose of a request.
#[derive(Debug)]
pub(crate) struct Link<P> {
    state: State,
    /// The unanswered requests and their purposes, oldest first.
    asked: VecDeque<(RequestId, P)>,
    pings: VecDeque<Time>,
    /// The start of the peer's silence, apart from `pings`: the oldest connection attempt or earlier PING without a
    /// valid reply.
    waiting: Option<Time>,
    /// When the connection was established.
    stood: Time,
    /// When the last immediate reconnection was scheduled.
    hurried: Option<Time>,
    /// When the last reply to PING arrived, including errors.
    pub(crate) replied: Time,
    /// When the last reply to PING arrived that showed the peer to be alive.
    pub(crate) answered: Time,
    /// Stalls of this process since `answered`.
    lapses: u32,
    /// When the PING for that reply was sent. Unlike the time of the reply, a stall of this process cannot make it
    /// later.
    pub(crate) responsive_at: Time,
    next_ping: Time,
    /// The last attempt failed for a [shortage](LinkError::Shortage) of our own.
    is_short: bool,
    /// Why the peer rejects our connections. `None` if it accepts them or is unreachable.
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

    /// Starts to count the peer's silence, although no request can be sent yet.
    pub(crate) fn owed(&mut self, now: Time) {
        self.waiting.get_or_insert(now);
    }

    /// The connection, if requests may be sent on it. Their replies follow the reply to the login.
    pub(crate) fn reached(&self) -> Option<LinkId> {
        match self.state {
            State::LoggingIn(link) | State::Up(link) => Some(link),
            State::Idle(_) | State::Connecting(_) | State::Waiting(_) => None,
        }
    }

    /// Marks the connection as established. No further request may be sent until the peer has answered the first one.
    pub(crate) fn begin_handshake(&mut self, now: Time, id: LinkId) {
        self.stands(now, id);
        self.state = State::Waiting(id);
    }

    /// Marks the connection as established and the login as sent. Requests may follow, but their replies count only
    /// once it is accepted.
    pub(crate) fn begin_login(&mut self, now: Time, id: LinkId) {
        self.stands(now, id);
        self.state = State::LoggingIn(id);
    }

    fn stands(&mut self, now: Time, id: LinkId) {
        self.state = State::Up(id);
        self.stood = now;
        self.next_ping = now;
    }

    /// Records that the peer has accepted our login. Its replies count from now on.
    pub(crate) fn admitted(&mut self) {
        self.state = self.id().map_or(self.state, State::Up);
    }

    /// Records why the peer rejects us, and logs each new reason once.
    pub(crate) fn refused(&mut self, owner: &impl Debug, refusal: String) {
        if self.refusal.as_ref() != Some(&refusal) {
            tracing::warn!(?owner, %refusal, "a peer rejects this Duke's connections");
            self.refusal = Some(refusal);
        }
    }

    /// Records that the peer no longer rejects us.
    pub(crate) fn clear_refusal(&mut self, owner: &impl Debug) {
        if self.refusal.take().is_some() {
            tracing::info!(?owner, "a peer accepts this Duke's connections again");
        }
    }

    /// Handles a connection that the driver reports as down; see [`Link::lost`]. A failed TLS handshake counts as a
    /// rejection.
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

    /// Schedules the next attempt after a lost or failed connection. Returns whether it had been logged in.
    ///
    /// Such a connection is retried at once, but not twice within [`RECONNECT`]. If the peer accepts and closes the new
    /// one too, it may be dying, so further attempts follow within milliseconds. A rejected login is retried after
    /// [`REFUSED`], and any other failure after at most `slowest`.
    fn lost(&mut self, now: Time, error: LinkError, slowest: Duration) -> bool {
        let stood = self.up().is_some();
        if matches!(self.state, State::Connecting(_)) && error == LinkError::Refused {
            // The process that rejected our login is gone.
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
            // The peer was not contacted, so the pause does not count as its silence.
            self.waiting = self.waiting.map(|since| since.after(pause));
        }
        stood
    }

    /// Makes the next connection attempt due now, for example because the peer's address has changed.
    pub(crate) fn retry(&mut self, now: Time) {
        if let State::Idle(due) = &mut self.state {
            *due = now.min(*due);
        }
    }

    /// How long ago the connection was established.
    pub(crate) fn stood_for(&self, now: Time) -> Duration {
        now.since(self.stood)
    }

    /// Whether to replace the connection, because the login has timed out or the peer has been silent for longer than
    /// `patience`.
    pub(crate) fn is_stale(&self, now: Time, patience: Duration) -> bool {
        let is_old = self.up().is_some() && now.since(self.stood) >= RENEWAL;
        self.is_ignored(now) || (is_old && self.is_silent(now, patience))
    }

    /// Deducts a stall of this process from the peer's silence.
    pub(crate) fn forgive(&mut self, now: Time, lapse: Lapse) {
        self.lapses = self.lapses.saturating_add(1);
        let lost = lapse.pardoned(self.lapses);
        for since in self.pings.iter_mut().chain(&mut self.waiting) {
            *since = since.after(lost).min(now);
        }
    }

    /// Drops the connection and its requests, and schedules the next attempt. The peer's silence keeps counting.
    pub(crate) fn ended(&mut self, retry: Time) {
        if let Some(oldest) = self.pings.front() {
            self.waiting = Some(self.waiting.map_or(*oldest, |since| since.min(*oldest)));
        }
        self.pings.clear();
        self.asked.clear();
        self.state = State::Idle(retry);
    }

    /// Records a request that awaits its reply.
    fn sent(&mut self, request: RequestId, purpose: P) {
        self.asked.push_back((request, purpose));
    }

    /// The unanswered requests, oldest first.
    pub(crate) fn pending(&self) -> impl ExactSizeIterator<Item = &(RequestId, P)> {
        self.asked.iter()
    }

    /// Forgets requests that were withdrawn before they were sent, and so will get no reply.
    pub(crate) fn cancel(&mut self, requests: &BTreeSet<RequestId>) {
        self.asked.retain(|(id, _)| !requests.contains(id));
    }

    /// Ignores the future replies to some outstanding requests, because they may describe an earlier state.
    pub(crate) fn ignore_pending(&mut self, is_outdated: impl Fn(&P) -> bool)
    where
        P: Default,
    {
        for (_, purpose) in self.asked.iter_mut().filter(|(_, it)| is_outdated(it)) {
            *purpose = P::default();
        }
    }

    /// Removes an answered request and returns its purpose. Before the login is accepted, only requests that
    /// `introduces` accepts are returned.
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

    /// Whether there is room for another outstanding PING.
    pub(crate) fn may_ping(&self) -> bool {
        self.pings.len() < PINGS_MAX
    }

    /// Records a PING, and schedules the next one.
    fn pinged(&mut self, now: Time, next: Time) {
        self.pings.push_back(now);
        self.next_ping = next;
    }

    /// Brings the next PING forward to `period` after the last unanswered one, or after `now` if there is none.
    pub(crate) fn hurry(&mut self, now: Time, period: Duration) {
        let last = self.pings.back().copied().unwrap_or(now);
        self.next_ping = self.next_ping.min(last.after(period));
    }

    /// Records the reply to the oldest PING, and returns whether it shows the peer to be alive. As in Sentinel,
    /// `LOADING` and `MASTERDOWN` do.
    pub(crate) fn ponged(&mut self, now: Time, reply: &Frame) -> bool {
        let lives = |text: &[u8]| text.starts_with(b"LOADING") || text.starts_with(b"MASTERDOWN");
        let is_alive = is_pong(reply) || reply.as_error().is_some_and(|text| lives(text));
        self.record_pong(now, is_alive)
    }

    /// Like [`Self::ponged`], for a reply that the caller has judged.
    pub(crate) fn record_pong(&mut self, now: Time, is_alive: bool) -> bool {
        let sent = self.pings.pop_front();
        self.replied = now;
        if is_alive {
            // A stall has shifted the send times of outstanding PINGs.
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

    /// Treats the outstanding PINGs as sent `now`.
    pub(crate) fn redate_pings(&mut self, now: Time) {
        self.pings.iter_mut().for_each(|sent| *sent = now);
    }

    /// Restarts the count of the peer's silence and reconnects at once, because another source has just heard from it.
    pub(crate) fn restart_silence(&mut self, now: Time) {
        self.redate_pings(now);
        self.waiting = self.waiting.map(|_| now);
        self.retry(now);
    }

    /// Records a sign of life other than a reply to PING. Silence then counts from the next attempt or outstanding
    /// PING.
    pub(crate) fn end_silence(&mut self) {
        (self.waiting, self.lapses) = (None, 0);
    }

    /// When the peer's silence began, if a reply is outstanding.
    pub(crate) fn silent_since(&self) -> Option<Time> {
        match (self.waiting, self.pings.front()) {
            (Some(since), Some(ping)) => Some(since.min(*ping)),
            (Some(since), None) => Some(since),
            (None, ping) => ping.copied(),
        }
    }

    /// Whether the peer has been silent for longer than `down_after`.
    pub(crate) fn is_silent(&self, now: Time, down_after: Duration) -> bool {
        let since = self.silent_since();
        since.is_some_and(|since| now.since(since) > down_after)
    }

    /// When [`Self::is_silent`] becomes true, unless a reply arrives first.
    pub(crate) fn silence_counts(&self, down_after: Duration) -> Option<Time> {
        let since = self.silent_since()?;
        Some(since.after(down_after).after(Duration::from_millis(1)))
    }

    /// When the next reconnection, PING or login timeout is due.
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

/// Whether this is a healthy peer's reply to PING.
pub(crate) fn is_pong(reply: &Frame) -> bool {
    matches!(reply, Frame::Simple(text) if *text == "PONG")
}

#[cfg(test)]
mod tests;
