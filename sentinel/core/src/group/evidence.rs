//! Is the master down? What a Duke goes by, what each says of it, and whether enough of them agree (`O_DOWN`).
//!
//! There are two kinds of evidence. Silence is none of death: it takes its time ([`super::latency`]) before it counts. A
//! process is gone if its agent saw it exit, or if it ended its connections and nobody listens there any more; that is known
//! at once. But a firewall may say so in its name: so one Duke's word is never enough for it, and the master's replicas are
//! asked, who lose touch with it at the same moment, when they have read all that it sent. The two are counted apart: doubts
//! of two kinds never add up.
//!
//! The kernel closes the sockets of a dying process only after it has freed its memory, which takes hundreds of milliseconds for
//! gigabytes. After an agent's report it is therefore enough that the replicas have stopped receiving data.

use std::time::Duration;

use duke_resp::Frame;

use crate::{input::LinkError, time::Time};

/// Between two questions to the others about a master that is down. Sentinel: ask-period, a second.
pub(crate) const OPINION_PERIOD: Duration = Duration::from_millis(100);

/// The word for it between Dukes that the master's process is gone. In a question it stands where a candidate would: a
/// Duke that does not know the word takes it for one that is no member, and neither votes nor counts who asks.
pub(crate) const GONE: &str = "gone";

/// Why a Duke finds somebody down.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Evidence {
    /// It has owed an answer for too long.
    #[default]
    Silence,
    /// It restarted, or is no master any more: whatever it is now, it is not what it was.
    RoleLost,
    /// It ended a connection that stood, and nobody has listened there since.
    ConnectionRefused,
    /// Its agent saw its process end.
    Exited,
}

impl Evidence {
    /// What there is, the kind that needs no further witness first.
    pub(crate) fn of(restarted: bool, silent: bool, contact: Contact) -> Option<Self> {
        match (restarted, silent) {
            (true, _) => Some(Self::RoleLost),
            (false, true) => Some(Self::Silence),
            (false, false) => contact.evidence(),
        }
    }

    /// Whether silence may still come to tell more than this does.
    pub(crate) fn may_become_silence(self) -> bool {
        matches!(self, Self::ConnectionRefused | Self::Exited)
    }

    /// What `+sdown` says of it besides: nothing of what stock means by it, too, nor of what `+reboot` tells.
    pub(crate) fn remark(self) -> &'static str {
        match self {
            Self::Silence | Self::RoleLost => "",
            Self::ConnectionRefused => "#connection-refused",
            Self::Exited => "#exited",
        }
    }
}

/// What the last connections to a server, and its agent, tell of its process.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Contact {
    /// Nothing, or that it is there.
    #[default]
    Usual,
    /// It ended one that stood: what becomes of the next one tells more.
    Ended,
    /// It is gone `by` this evidence; others were `asked` about it then, if they were.
    Gone { by: Evidence, asked: Option<Time> },
}

impl Contact {
    /// A connection ended, or never came to stand; `stood` if we had been let in.
    pub(crate) fn after(self, stood: bool, error: LinkError) -> Self {
        use LinkError::{Closed, Refused, Reset, Shortage, TimedOut, Unreachable};
        let (by, asked) = (Evidence::ConnectionRefused, None);
        match (self, error) {
            // Whoever takes connections in its place, a proxy or its agent, does not bring it back.
            _ if self.has_exited() => self,
            (Self::Usual, _) if !stood => Self::Usual,
            // Also one that was taken and ended before we were let in: it may just have been dying.
            (_, Closed | Reset) => Self::Ended,
            (Self::Ended, Refused) => Self::Gone { by, asked },
            // A pod that is gone takes its address with it in the end.
            (Self::Gone { .. }, Refused | TimedOut | Unreachable) | (_, Shortage) => self,
            // A time-out, or no way there, is silence.
            _ => Self::Usual,
        }
    }

    /// Its agent saw it end.
    pub(crate) fn exited(self) -> Self {
        let (by, asked) = (Evidence::Exited, self.asked());
        Self::Gone { by, asked }
    }

    /// What says that it is gone, if anything does.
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

    /// If it is gone and nobody was asked about that yet, notes that they are `now`, and returns true.
    pub(crate) fn ask(&mut self, now: Time) -> bool {
        match self {
            Self::Gone { asked, .. } if asked.is_none() => asked.replace(now).is_none(),
            Self::Gone { .. } | Self::Usual | Self::Ended => false,
        }
    }

    /// Since when others have been asked about it.
    pub(crate) fn asked(self) -> Option<Time> {
        match self {
            Self::Gone { asked, .. } => asked,
            Self::Usual | Self::Ended => None,
        }
    }
}

/// What a replica has to say of a master that is gone.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Testimony {
    /// Nothing: it was not in touch with the master when that began.
    #[default]
    None,
    /// It was, and must have noticed the master's death, but has not answered since.
    Awaited,
    /// It was, and has answered.
    Given,
    /// It has answered twice in a row with the same offset: it has applied all that it received.
    Drained,
}

impl Testimony {
    /// It says what it is now; `is_idle` if its offset has not moved since its previous answer, `is_later` if it was asked after
    /// that answer.
    pub(crate) fn given(self, is_idle: bool, is_later: bool) -> Self {
        match self {
            Self::None => Self::None,
            Self::Given if is_idle && is_later => Self::Drained,
            Self::Drained if is_idle => self,
            Self::Awaited | Self::Given | Self::Drained => Self::Given,
        }
    }
}

/// When to ask once more who had not noticed that the master is gone: within milliseconds, then ever
/// later. After one usual period of questions nothing is hurried any more.
pub(crate) fn pause_of_doubt(now: Time, asked: Time) -> Option<Duration> {
    let passed = now.since(asked);
    (passed < OPINION_PERIOD).then(|| passed.max(Duration::from_millis(1)))
}

/// Whether the master's replicas confirm that its process is gone: all witnesses, and at least one. Each says whether it
/// is in touch with the master, if it has answered since that refused us.
pub(crate) fn is_confirmed_by(mut replicas: impl Iterator<Item = Option<bool>>) -> bool {
    let is_apart = |in_touch| in_touch == Some(false);
    replicas.next().is_some_and(is_apart) && replicas.all(is_apart)
}

/// What a Duke found out about the master by itself.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct Finding {
    /// It is silent, or lost its role.
    pub(crate) down: bool,
    /// The master that it was is gone: it has exited, refuses connections, or lost its role.
    pub(crate) gone: bool,
}

impl Finding {
    pub(crate) fn is_bad(self) -> bool {
        self.down || self.gone
    }
}

/// How many Dukes found one kind of evidence, and how many must.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Count {
    pub(crate) own: bool,
    pub(crate) others: usize,
    pub(crate) needed: usize,
}

impl Count {
    /// Of all Dukes.
    pub(crate) fn all(self) -> usize {
        self.others.saturating_add(usize::from(self.own))
    }

    fn is_enough(self) -> bool {
        self.own && self.all() >= self.needed
    }

    /// By which of the two the master is judged: that it is `gone` if enough say so and its replicas `confirm` it.
    pub(crate) fn decisive(down: Self, gone: Self, confirm: impl FnOnce() -> bool) -> Self {
        if gone.is_enough() && confirm() {
            gone
        } else {
            down
        }
    }
}

/// Notes whether somebody is down now; says by which event that is told, if it is news.
pub(crate) fn mark(down: &mut Option<Time>, now: Time, is_down: bool) -> Option<&'static str> {
    if down.is_some() == is_down {
        return None;
    }
    *down = is_down.then_some(now);
    Some(if is_down { "+sdown" } else { "-sdown" })
}

/// The answer to `is-master-down-by-addr`, as [`Opinion::answered`] reads it: what this Duke found, and for whom it voted
/// when. That the master's process is gone stands behind the rest: who does not know of that evidence waits for silence.
pub(crate) fn answer(finding: Finding, (leader, epoch): (String, u64)) -> Frame {
    let down = Frame::Integer(i64::from(finding.down));
    let gone = finding.gone.then(|| Frame::bulk(GONE));
    let told = [down, Frame::bulk(leader), Frame::number(epoch)];
    Frame::Array(told.into_iter().chain(gone).collect())
}

/// What another Duke said of the master, and for whom it voted.
#[derive(Debug)]
pub(crate) struct Opinion {
    /// When it last said so, and what it had found.
    said: Option<(Time, Finding)>,
    /// The last vote it told us of, `(leader, epoch)`.
    vote: Option<(String, u64)>,
    /// When it is to be asked again.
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

    /// Takes the answer to `is-master-down-by-addr`; with `votes`, also for whom it voted.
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

    /// It asked what this Duke thinks, or for its vote: it would not if it did not find the master down.
    pub(crate) fn asks(&mut self, now: Time) {
        let (down, gone) = (true, false);
        self.tells(now, Finding { down, gone });
    }

    /// It told by its question what it found.
    pub(crate) fn tells(&mut self, now: Time, finding: Finding) {
        self.said = Some((now, finding));
    }

    /// The master is another one: what was said of the one before tells nothing.
    pub(crate) fn forget(&mut self) {
        self.said = None;
    }

    /// Whether it said, no longer ago than `life`, that the master is down.
    pub(crate) fn finds_down(&self, now: Time, life: Duration) -> bool {
        self.finding(now, life).down
    }

    /// What it said no longer ago than `life`.
    pub(crate) fn finding(&self, now: Time, life: Duration) -> Finding {
        let said = self.said.filter(|(at, _)| now.since(*at) <= life);
        said.map_or_else(Finding::default, |(_, finding)| finding)
    }

    /// Whether it said so after `since`, and no longer ago than `life`; whether it found the master down then.
    pub(crate) fn after(&self, since: Time, now: Time, life: Duration) -> Option<bool> {
        let (at, finding) = self.said?;
        (at > since && now.since(at) <= life).then_some(finding.is_bad())
    }

    /// Whether it may stand for election now that the master is down since then: who said later that it finds the master
    /// well will not.
    pub(crate) fn may_stand(&self, master_down: Option<Time>) -> bool {
        let well = self.said.filter(|(_, finding)| !finding.is_bad());
        let well = well.map(|(at, _)| at);
        well < master_down
    }

    /// The last vote it told us of, `(leader, epoch)`.
    pub(crate) fn vote(&self) -> Option<&(String, u64)> {
        self.vote.as_ref()
    }

    /// Whether its vote in `epoch`, or a later one, is known.
    pub(crate) fn has_voted(&self, epoch: u64) -> bool {
        self.vote.as_ref().is_some_and(|(_, at)| *at >= epoch)
    }

    /// When it is to be asked again.
    pub(crate) fn next(&self) -> Time {
        self.next
    }

    /// Asks again then, not before.
    pub(crate) fn ask_at(&mut self, time: Time) {
        self.next = time;
    }
}

/// Whether enough Dukes find the master down.
#[derive(Debug, Default)]
pub(crate) struct Agreement {
    since: Option<Time>,
}

impl Agreement {
    /// Since when they agree.
    pub(crate) fn since(&self) -> Option<Time> {
        self.since
    }

    pub(crate) fn is_reached(&self) -> bool {
        self.since.is_some()
    }

    /// The master is another one: nobody has found it down yet.
    pub(crate) fn reset(&mut self) {
        self.since = None;
    }

    /// Draws the conclusion from how many Dukes find the master down: this one, if `own`, and `others`. Says which event
    /// to publish if it is another one than before, and what more to say of it.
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
