//! Decides whether the master is down: this Duke's own evidence, the other Dukes' opinions, and their quorum
//! (`O_DOWN`).
//!
//! There are two kinds of evidence, which are counted separately, so one kind cannot complete the other's quorum. Only
//! managed mode collects the second kind, and counts a lost role as both:
//!
//! - **The master is down:** it is silent or has lost its role. Silence does not prove a failure, so it counts only
//!   after a [timeout](super::latency).
//! - **Its process is gone:** its agent saw it exit, or it closed its connections and its port now refuses new ones.
//!   This is known at once, but a firewall can look the same. It therefore takes a majority of the Dukes, however low
//!   the quorum is, and the replicas must confirm it. They lose their link at the same moment, once they have read all
//!   that the master sent.
//!
//! The kernel closes the sockets of a dying process only after it has freed its memory, which takes hundreds of
//! milliseconds for gigabytes. After an agent's report it is therefore enough that the replicas have stopped receiving
//! data.

use std::time::Duration;

use duke_resp::Frame;

use crate::{input::LinkError, time::Time};

/// How often the other Dukes are asked about a master that is down. Sentinel's `ask-period` is one second.
pub(crate) const OPINION_PERIOD: Duration = Duration::from_millis(100);

/// The token by which Dukes report that the master's process is gone. In a request it replaces the candidate's ID. A
/// Duke that does not know the token treats it as a non-member, so it neither votes nor counts the sender's opinion.
pub(crate) const GONE: &str = "gone";

/// Why a Duke considers a server down.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Evidence {
    /// It has not replied for too long.
    #[default]
    Silence,
    /// It has restarted or is no longer a master.
    RoleLost,
    /// It closed an established connection, and its port has refused connections since.
    ConnectionRefused,
    /// Its agent saw its process exit.
    Exited,
}

impl Evidence {
    /// The available evidence. Kinds that need no confirmation by replicas take precedence.
    pub(crate) fn of(restarted: bool, silent: bool, contact: Contact) -> Option<Self> {
        match (restarted, silent) {
            (true, _) => Some(Self::RoleLost),
            (false, true) => Some(Self::Silence),
            (false, false) => contact.evidence(),
        }
    }

    /// Whether this evidence will be replaced by [`Self::Silence`] once the timeout expires.
    pub(crate) fn may_become_silence(self) -> bool {
        matches!(self, Self::ConnectionRefused | Self::Exited)
    }

    /// The suffix of the `+sdown` event. Empty for Redis Sentinel's own reason, and for a restart, which `+reboot`
    /// reports.
    pub(crate) fn remark(self) -> &'static str {
        match self {
            Self::Silence | Self::RoleLost => "",
            Self::ConnectionRefused => "#connection-refused",
            Self::Exited => "#exited",
        }
    }
}

/// What recent connections and the agent's reports show about a server's process.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Contact {
    /// There is no sign that the process has ended.
    #[default]
    Usual,
    /// The server closed an established connection. The next attempt will show whether it is gone.
    Ended,
    /// The process is gone, `by` this evidence. `asked` is when this Duke began to ask others about it.
    Gone { by: Evidence, asked: Option<Time> },
}

impl Contact {
    /// The state after a connection ended or failed. `stood` is whether the login on it had succeeded.
    pub(crate) fn after(self, stood: bool, error: LinkError) -> Self {
        use LinkError::{Closed, Refused, Reset, Shortage, TimedOut, Unreachable};
        let (by, asked) = (Evidence::ConnectionRefused, None);
        match (self, error) {
            // A proxy or the agent may accept connections in place of a process that has exited.
            _ if self.has_exited() => self,
            (Self::Usual, _) if !stood => Self::Usual,
            // This includes a connection that was closed before the login: the process may have been dying.
            (_, Closed | Reset) => Self::Ended,
            (Self::Ended, Refused) => Self::Gone { by, asked },
            // The address of a deleted pod eventually becomes unreachable.
            (Self::Gone { .. }, Refused | TimedOut | Unreachable) | (_, Shortage) => self,
            // A timeout or an unreachable host counts as silence.
            _ => Self::Usual,
        }
    }

    /// The state after the agent has reported the process's exit.
    pub(crate) fn exited(self) -> Self {
        let (by, asked) = (Evidence::Exited, self.asked());
        Self::Gone { by, asked }
    }

    /// The evidence that the process is gone, if any.
    fn evidence(self) -> Option<Evidence> {
        match self {
            Self::Gone { by, .. } => Some(by),
            Self::Usual | Self::Ended => None,
        }
    }

    pub(crate) fn has_exited(self) -> bool {
        self.evidence() == Some(Evidence::Exited)
    }

    pub(crate) fn is_gone(self) -> bool {
        self.evidence().is_some()
    }

    /// Records that others are asked `now`, and returns true, if the process is gone and they have not been asked yet.
    pub(crate) fn ask(&mut self, now: Time) -> bool {
        match self {
            Self::Gone { asked, .. } if asked.is_none() => asked.replace(now).is_none(),
            Self::Gone { .. } | Self::Usual | Self::Ended => false,
        }
    }

    /// When this Duke began to ask others about the process.
    pub(crate) fn asked(self) -> Option<Time> {
        match self {
            Self::Gone { asked, .. } => asked,
            Self::Usual | Self::Ended => None,
        }
    }
}

/// A replica's part in confirming that the master's process is gone.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Testimony {
    /// It cannot confirm anything, because it was not connected to the master at the time.
    #[default]
    None,
    /// It was connected and should have noticed the failure, but has not replied since.
    Awaited,
    /// It was connected, and has replied since.
    Given,
    /// It has reported the same offset twice in a row, so it has applied all that it received.
    Drained,
}

impl Testimony {
    /// The state after another reply. `is_idle` means that the offset has not changed since the previous reply, and
    /// `is_later` that the query was sent after that reply arrived.
    pub(crate) fn given(self, is_idle: bool, is_later: bool) -> Self {
        match self {
            Self::None => Self::None,
            Self::Given if is_idle && is_later => Self::Drained,
            Self::Drained if is_idle => self,
            Self::Awaited | Self::Given | Self::Drained => Self::Given,
        }
    }
}

/// The delay before asking again those who have not noticed that the master is gone. It doubles from one millisecond.
/// `None` after one [`OPINION_PERIOD`], when the normal schedule resumes.
pub(crate) fn pause_of_doubt(now: Time, asked: Time) -> Option<Duration> {
    let passed = now.since(asked);
    (passed < OPINION_PERIOD).then(|| passed.max(Duration::from_millis(1)))
}

/// Whether the replicas confirm that the master's process is gone. There must be at least one, and all must have lost
/// their link.
///
/// Each item is whether a replica's link is up, or `None` if it has not replied since the failure.
pub(crate) fn is_confirmed_by(mut replicas: impl Iterator<Item = Option<bool>>) -> bool {
    let is_apart = |in_touch| in_touch == Some(false);
    replicas.next().is_some_and(is_apart) && replicas.all(is_apart)
}

/// What one Duke has observed of the master.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct Finding {
    /// The master is silent, or has lost its role.
    pub(crate) down: bool,
    /// The master has exited, refuses connections, or has lost its role.
    pub(crate) gone: bool,
}

impl Finding {
    pub(crate) fn is_bad(self) -> bool {
        self.down || self.gone
    }
}

/// How many Dukes have found one kind of evidence, and how many are needed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Count {
    pub(crate) own: bool,
    pub(crate) others: usize,
    pub(crate) needed: usize,
}

impl Count {
    /// The total, including this Duke.
    pub(crate) fn all(self) -> usize {
        self.others.saturating_add(usize::from(self.own))
    }

    fn is_enough(self) -> bool {
        self.own && self.all() >= self.needed
    }

    /// The count that decides: `gone` if it reaches its quorum and the replicas `confirm` it, otherwise `down`.
    pub(crate) fn decisive(down: Self, gone: Self, confirm: impl FnOnce() -> bool) -> Self {
        if gone.is_enough() && confirm() {
            gone
        } else {
            down
        }
    }
}

/// Updates the time since which an instance has been down. Returns the event to publish if its state has changed.
pub(crate) fn mark(down: &mut Option<Time>, now: Time, is_down: bool) -> Option<&'static str> {
    if down.is_some() == is_down {
        return None;
    }
    *down = is_down.then_some(now);
    Some(if is_down { "+sdown" } else { "-sdown" })
}

/// Builds the reply to `is-master-down-by-addr`, which [`Opinion::answered`] parses: this Duke's finding and its last
/// vote.
///
/// [`GONE`] is an extra last element, so a peer that does not know it simply waits for the timeout.
pub(crate) fn answer(finding: Finding, (leader, epoch): (String, u64)) -> Frame {
    let down = Frame::Integer(i64::from(finding.down));
    let gone = finding.gone.then(|| Frame::bulk(GONE));
    let told = [down, Frame::bulk(leader), Frame::number(epoch)];
    Frame::Array(told.into_iter().chain(gone).collect())
}

/// Another Duke's latest finding about the master, and its latest vote.
#[derive(Debug)]
pub(crate) struct Opinion {
    /// The finding, and when it arrived.
    said: Option<(Time, Finding)>,
    /// The last vote that it reported, as `(leader, epoch)`.
    vote: Option<(String, u64)>,
    /// When to ask it again.
    next: Time,
}

impl Opinion {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            said: None,
            vote: None,
            next: now,
        }
    }

    /// Records a reply to `is-master-down-by-addr`. The vote in it is recorded only if `votes` is set.
    pub(crate) fn answered(&mut self, now: Time, reply: &Frame, votes: bool) {
        let Some(([down, leader, epoch], more)) =
            reply.as_array().and_then(|all| all.split_first_chunk())
        else {
            return;
        };
        let gone = more.first().and_then(Frame::as_text);
        let finding = Finding {
            down: down.as_integer() == Some(1),
            gone: gone.is_some_and(|word| word[..] == *GONE.as_bytes()),
        };
        self.said = Some((now, finding));
        let leader = leader.as_text().map(|text| String::from_utf8_lossy(text));
        let epoch = epoch.as_integer().and_then(|at| u64::try_from(at).ok());
        if let (Some(leader), Some(epoch)) = (leader.filter(|id| votes && id != "*"), epoch) {
            self.vote = Some((leader.into_owned(), epoch));
        }
    }

    /// Records that the Duke asked for our opinion or vote, which implies that it considers the master down.
    pub(crate) fn asks(&mut self, now: Time) {
        let (down, gone) = (true, false);
        self.tells(now, Finding { down, gone });
    }

    /// Records a finding that the Duke sent with its request.
    pub(crate) fn tells(&mut self, now: Time, finding: Finding) {
        self.said = Some((now, finding));
    }

    /// Discards the finding, because the master has changed.
    pub(crate) fn forget(&mut self) {
        self.said = None;
    }

    /// Whether the Duke reported the master down within the last `life`.
    pub(crate) fn finds_down(&self, now: Time, life: Duration) -> bool {
        self.finding(now, life).down
    }

    /// The Duke's finding, or an empty one if it is older than `life`.
    pub(crate) fn finding(&self, now: Time, life: Duration) -> Finding {
        let said = self.said.filter(|(at, _)| now.since(*at) <= life);
        said.map_or_else(Finding::default, |(_, finding)| finding)
    }

    /// Whether the Duke found the master down or gone. `None` unless it reported after `since` and within the last
    /// `life`.
    pub(crate) fn after(&self, since: Time, now: Time, life: Duration) -> Option<bool> {
        let (at, finding) = self.said?;
        (at > since && now.since(at) <= life).then_some(finding.is_bad())
    }

    /// Whether the Duke may stand for election. It will not if it has reported the master healthy since `master_down`.
    pub(crate) fn may_stand(&self, master_down: Option<Time>) -> bool {
        let well = self.said.filter(|(_, finding)| !finding.is_bad());
        let well = well.map(|(at, _)| at);
        well < master_down
    }

    /// The last vote that the Duke reported, as `(leader, epoch)`.
    pub(crate) fn vote(&self) -> Option<&(String, u64)> {
        self.vote.as_ref()
    }

    /// Whether it is known to have voted in `epoch` or later.
    pub(crate) fn has_voted(&self, epoch: u64) -> bool {
        self.vote.as_ref().is_some_and(|(_, at)| *at >= epoch)
    }

    /// When to ask it again.
    pub(crate) fn next(&self) -> Time {
        self.next
    }

    /// Schedules the next query.
    pub(crate) fn ask_at(&mut self, time: Time) {
        self.next = time;
    }
}

/// Whether a quorum of Dukes considers the master down.
#[derive(Debug, Default)]
pub(crate) struct Agreement {
    since: Option<Time>,
}

impl Agreement {
    /// When the quorum was reached.
    pub(crate) fn since(&self) -> Option<Time> {
        self.since
    }

    pub(crate) fn is_reached(&self) -> bool {
        self.since.is_some()
    }

    /// Clears the state, because the master has changed.
    pub(crate) fn reset(&mut self) {
        self.since = None;
    }

    /// Updates the state from the Dukes that consider the master down: this one if `own`, and `others`. The quorum must
    /// include this Duke. If the state has changed, returns the event to publish and its suffix.
    pub(crate) fn conclude(
        &mut self,
        now: Time,
        own: bool,
        others: usize,
        quorum: usize,
    ) -> Option<(&'static str, String)> {
        let count = others.saturating_add(usize::from(own));
        let agreed = own && count >= quorum;
        if agreed == self.is_reached() {
            return None;
        }
        self.since = agreed.then_some(now);
        Some(if agreed {
            ("+odown", format!("#quorum {count}/{quorum}"))
        } else {
            ("-odown", String::new())
        })
    }
}

#[cfg(test)]
mod tests;
