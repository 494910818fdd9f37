//! The names of the group's data: which stream of writes the present master's is, and who said so.
//!
//! Servers name their stream of writes, and the one before it ([`Lineage`]); offsets mean something only within one.

mod ancestry;
mod position;
mod record;
mod written;

use std::{ops::Range, time::Duration};

pub(crate) use self::ancestry::Position;
pub use self::record::Record;
use self::{ancestry::Ancestry, written::Written};
use super::observed_state::DataState;
use crate::{
    info::{Info, Lineage, Novelty},
    mutation::{Broken, Mutant},
};

/// What a node's data is worth to its group.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Data {
    /// Nobody goes by it, for this reason, in words for people.
    Useless(&'static str),
    /// It may be worth something, but the node cannot be master now, for this reason.
    Withheld(&'static str),
    /// So much, but of an older history, whose offsets say nothing beside the present one's; or not a whole copy yet.
    Doubtful(u64),
    /// So much of the present master's own.
    Sure(u64),
}

/// What a node has kept of all that it confirmed to masters of the group, or had confirmed itself.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Kept {
    /// So much of the present master's history, and nothing else that counts: nobody confirmed what the node may have had
    /// more when that history began.
    part: Option<u64>,
    /// It belongs to that history, or to one that goes on from it. Any other one may have been given up.
    pub(crate) is_fit: bool,
}

/// What became of the data that the master had when it went down.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum MasterData {
    /// It may still come back.
    Awaited,
    /// It is back, read from a log of every write.
    Returned,
    /// It is lost, or can be compared with what others have.
    Settled,
}

impl Data {
    /// That of a former master which may lack any amount of its successor's writes.
    pub(crate) const FORMER: Self = Self::Useless("is a former master that has not resynced");
    /// That of a replica in a history of the group which the master names no more. Nothing tells how much it lacks.
    pub(crate) const ANCIENT: Self = Self::Useless("has data with an outdated replication ID");

    /// The same of a node that lacks what the master had written long before that went down: as long as the master may
    /// come back with it, the node does not take its place.
    pub(crate) fn outdated(self, master: MasterData) -> Self {
        match (self, master) {
            (Self::Useless(_), _) | (_, MasterData::Settled) => self,
            (_, MasterData::Awaited) => Self::Withheld("was far behind when the master went down"),
            (_, MasterData::Returned) => Self::Useless("is far behind the restarted master"),
        }
    }

    /// Why nobody is promoted for it, in words for people; nothing, if somebody could be.
    pub(crate) fn obstacle(self) -> Option<&'static str> {
        match self {
            Self::Useless(why) | Self::Withheld(why) => Some(why),
            Self::Doubtful(_) | Self::Sure(_) => None,
        }
    }
}

/// Whether one node's history contains the other's as far as that goes.
pub(crate) fn holds_all_of(one: &Info, other: &Info) -> bool {
    let part = one.lineage.part_of(&other.lineage.now, one.offset);
    other.lineage.is_known() && part.is_some_and(|part| part >= other.offset)
}

impl Kept {
    /// How much of the present master's history that is.
    pub(crate) fn part(self) -> u64 {
        self.part.unwrap_or_default()
    }

    /// Whether one node, which says this of itself, has all that another one has kept.
    pub(crate) fn includes(self, info: &Info, other: Self, others: &Info) -> bool {
        match (self.part, other.part) {
            (Some(part), Some(other)) => part >= other,
            (_, _) if holds_all_of(info, others) => true,
            // A replica that has just come in touch names the end of its own data as that of the history before.
            (_, _) => {
                let (known, before) = (&others.lineage, &info.lineage.before);
                known.is_known() && *before == known.now && info.offset >= others.offset
            }
        }
    }

    /// The same of a former master.
    pub(crate) fn of_former(self) -> Self {
        Self {
            is_fit: false,
            ..self
        }
    }
}

/// Who named the present history, from the least to the most believed.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
enum Source {
    /// The master before the present one.
    #[default]
    FormerMaster,
    /// A replica in touch with the present one.
    Replica,
    /// The present master.
    Master,
}

/// By how much a replica may overstate the time since it heard its master: its clock counts whole seconds.
const ROUNDING: Duration = Duration::from_secs(1);

/// The history of the group's data, as far as this Duke was told.
#[derive(Debug, Default)]
pub(crate) struct History {
    known: Option<Lineage>,
    /// Those before it: whoever tells of one of these has been out of touch since.
    past: Ancestry,
    /// That of the master before.
    former: Option<Lineage>,
    source: Source,
    /// How long after the beginning of time whoever named it had last heard the master.
    heard: Duration,
    /// How far the present master had written, as it and its replicas told in its reign.
    written: Written,
    /// The same of the master before, until the present one has said where it went on from there.
    written_before: Written,
    /// The stream of the master before the present one, and how far it had written that when it came back as a master.
    former_end: Option<(String, u64)>,
    /// The name is from a [`Record`], and no server has confirmed it: the master may have taken another one since.
    is_recalled: bool,
}

impl History {
    /// What to write down of it, if anything is known.
    pub(crate) fn record(&self) -> Option<Record> {
        let written = match self.source {
            Source::FormerMaster => &self.written_before,
            Source::Replica | Source::Master => &self.written,
        };
        Record::new(
            self.source,
            self.known.clone()?,
            written.floor(),
            self.past.clone(),
        )
    }

    /// Takes what an earlier life of this Duke, or another Duke, knew in the present reign.
    pub(crate) fn recall(&mut self, record: &Record) {
        let (lineage, written) = (&record.lineage, Written::recall(record.floor));
        (self.known, self.source) = (Some(lineage.clone()), record.source);
        self.past = record.past.clone();
        self.is_recalled = true;
        if record.source == Source::FormerMaster {
            (self.former, self.written_before) = (Some(lineage.clone()), written);
        } else {
            self.written = written;
        }
    }

    /// Another node is master: what is known is the history that it goes on from.
    pub(crate) fn begin_term(&mut self) {
        // Of a master that nobody has told of there is nothing to keep.
        if std::mem::replace(&mut self.source, Source::FormerMaster) != Source::FormerMaster {
            self.written_before = std::mem::take(&mut self.written);
        }
        self.former_end = None;
        self.former.clone_from(&self.known);
    }

    /// The group was given a new beginning.
    pub(crate) fn forget(&mut self) {
        (self.known, self.written) = (None, Written::default());
        self.past = Ancestry::default();
    }

    /// The master names its own, and how far that goes, at some moment of `said`, after the beginning of time. One that does not
    /// count its writes is taken to have made one.
    pub(crate) fn told_by_master(&mut self, lineage: &Lineage, offset: u64, said: Range<Duration>) {
        // A leader that promotes the master anew in its place hears this before the reign begins.
        if self
            .present()
            .is_some_and(|known| known.now == lineage.before)
        {
            self.begin_term();
        }
        self.take_masters_name(lineage, said.end);
        let end = offset.saturating_add(u64::from(lineage.is_uncounted));
        self.written.note(said, end);
        self.past.end_by(offset);
    }

    /// The Duke that told of the present reign passes on what its master has said. This one may never hear that master itself, and
    /// replicas cannot show which of two branches the group has gone on with. Only names are taken: beside another Duke's
    /// offsets every node that this one has not heard lately would seem to lag.
    pub(crate) fn told_by_duke(&mut self, record: &Record) {
        if (self.source, record.source) != (Source::FormerMaster, Source::Master) {
            return;
        }
        let knows_all = self.newest().is_none_or(|it| record.names(&it.now));
        if record.lineage.is_uncounted && !knows_all {
            // The hello may be older than the name that this Duke has heard.
            return;
        }
        self.take_masters_name(&record.lineage, self.heard);
        self.is_recalled = true;
        if knows_all {
            self.past = record.past.clone();
        }
    }

    /// This is the present history by the master's own word. It may be one that the master had before its reign.
    fn take_masters_name(&mut self, lineage: &Lineage, heard: Duration) {
        let is_repeated = self.source == Source::Master && self.is_present(lineage);
        self.rename(lineage, Source::Master, heard);
        let before = std::mem::take(&mut self.written_before);
        if let Some(fork) = self
            .former
            .as_ref()
            .and_then(|former| lineage.fork_from(former))
        {
            self.written.inherit(before, fork);
        }
        self.former.take_if(|former| former.now == lineage.now);
        if self.past.contains(&lineage.now) {
            self.past.resume(&lineage.now);
        } else if !is_repeated {
            self.past.push(&lineage.before, lineage.left, false);
        }
    }

    /// Who was master before says so still, and how far it has written.
    pub(crate) fn told_by_former_master(&mut self, info: &Info) {
        self.former_end = Some((info.lineage.now.clone(), info.offset));
    }

    /// How many bytes of its stream the group has given up with the master before the present one: what that had written
    /// when the present history left its own, heartbeats for its replicas included. Nothing if it has not come back as it was.
    pub(crate) fn given_up(&self) -> Option<u64> {
        let (name, end) = self.former_end.as_ref()?;
        // A replica's history begins where that came in touch.
        let present = self.present().filter(|_| self.source == Source::Master)?;
        (present.before == *name).then(|| end.saturating_sub(present.left))
    }

    /// A replica that was in touch with the master in its reign, last at `heard`, tells of the master's history, as long
    /// as the master itself has not; and after that if the master may have taken another name since, as it does when its
    /// first replica comes. It is `asked_again` then. Says whether the master is to be asked for its own word.
    pub(crate) fn told_by_replica(
        &mut self,
        lineage: &Lineage,
        offset: u64,
        heard: Duration,
        asked_again: Duration,
    ) -> bool {
        let is_believed = lineage.is_known() && self.believes_replica(lineage, heard);
        let asks = is_believed && self.source == Source::Master;
        if is_believed {
            self.rename(lineage, Source::Replica, heard);
        }
        if self.is_present(lineage) {
            self.is_recalled = false;
            let until = heard.saturating_add(ROUNDING).min(asked_again);
            self.written.note_at_least(heard, until, offset);
        }
        asks
    }

    /// Whether a replica's word for the history goes before what is known.
    ///
    /// It may take a connection to a former process of the master for alive: then it tells of an older history than
    /// others, or, where nothing is known of the one before, has not heard of the master for long.
    fn believes_replica(&self, lineage: &Lineage, heard: Duration) -> bool {
        let former = self.former.as_ref();
        let novelty = |lineage: &Lineage| {
            if self.past.contains(&lineage.now) {
                Novelty::Former
            } else {
                lineage.novelty(former)
            }
        };
        // Of two histories of one master the one that goes on from the other is the newer, whoever was heard last.
        let newer =
            |known: &Lineage| match (lineage.novelty(Some(known)), known.novelty(Some(lineage))) {
                (Novelty::Successor, _) => true,
                (_, Novelty::Successor) => false,
                (_, _) => {
                    let (one, other) = (novelty(lineage), novelty(known));
                    one > other || (one == other && heard >= self.heard)
                }
            };
        let known = self.known.as_ref();
        match self.source {
            Source::FormerMaster => true,
            Source::Replica => known.is_none_or(newer),
            Source::Master => {
                // A master that counts keeps its name. A replica with another one has been with somebody else.
                let may_replace = |known: &Lineage| {
                    known.now != lineage.now && (known.is_uncounted || self.is_recalled)
                };
                let may_be_later = heard.saturating_add(ROUNDING) >= self.heard;
                known.is_none_or(may_replace) && may_be_later && novelty(lineage) != Novelty::Former
            }
        }
    }

    /// This is the present history from now on. What one replica had called so is not over because another one knows better.
    fn rename(&mut self, lineage: &Lineage, source: Source, heard: Duration) {
        if !self.is_present(lineage) {
            self.written = Written::default();
        }
        let is_rumour = (self.source, source) == (Source::Replica, Source::Replica);
        let known = self.known.replace(lineage.clone());
        if let Some(ended) = known.filter(|known| known.now != lineage.now && !is_rumour) {
            let end = if ended.is_uncounted {
                ended.left
            } else {
                u64::MAX
            };
            self.past.push(&ended.now, end, ended.is_uncounted);
        }
        (self.source, self.heard, self.is_recalled) = (source, heard, false);
    }

    fn is_present(&self, lineage: &Lineage) -> bool {
        self.present().is_some_and(|known| known.now == lineage.now)
    }

    /// The newest history that is known, the present master's or the one it goes on from.
    pub(crate) fn newest(&self) -> Option<&Lineage> {
        self.known.as_ref()
    }

    /// The present master's history, if it is known.
    pub(crate) fn present(&self) -> Option<&Lineage> {
        let known = self.known.as_ref().filter(|known| known.is_known());
        known.filter(|_| self.source > Source::FormerMaster)
    }

    /// Whether a node names the last history that is known, while nothing is known of the present master's.
    fn is_last_known(&self, info: &Info) -> bool {
        let newest = self.newest().filter(|known| known.is_known());
        self.source == Source::FormerMaster && newest.is_some_and(|it| it.now == info.lineage.now)
    }

    /// Whether a node names the history that the present master has gone on from, for all that is known.
    pub(crate) fn is_of_previous_term(&self, info: &Info) -> bool {
        let present = self.present().filter(|_| info.lineage.is_known());
        self.is_last_known(info) || present.is_some_and(|it| it.before == info.lineage.now)
    }

    /// Whether a node may have a name of the present history that this Duke has missed, with offsets of its own.
    fn may_be_renamed(&self, info: &Info) -> bool {
        self.is_recalled
            && !self.past.contains(&info.lineage.now)
            && self.present().is_some_and(|it| !it.meets(&info.lineage))
    }

    /// Up to which of the present master's offsets a node has its stream, if it names that history or the one before.
    pub(crate) fn extent(&self, info: &Info) -> Option<u64> {
        let present = self.present().filter(|_| info.lineage.is_known())?;
        match &info.lineage.now {
            name if *name == present.now => Some(info.offset),
            // Its writes were the group's until the present history began. Only the master itself knows when that was.
            name if *name == present.before && self.source == Source::Master => {
                Some(info.offset.min(present.left))
            }
            _ => None,
        }
    }

    /// What a node has kept that lost nothing of what it confirmed, if its data is worth this much.
    pub(crate) fn keeps(&self, info: &Info, worth: Data) -> Option<Kept> {
        let part = self.extent(info);
        match worth {
            Data::Useless(_) | Data::Withheld(_) => None,
            Data::Sure(_) => Some(Kept { part, is_fit: true }),
            Data::Doubtful(_) => Some(Kept {
                part,
                is_fit: part.is_some() || self.is_last_known(info),
            }),
        }
    }

    /// How much of the present history a node is known to have whose data is worth this much; nothing if it is worth nothing.
    pub(crate) fn part_worth(&self, info: &Info, worth: Data) -> Option<u64> {
        match worth {
            Data::Sure(part) => Some(part),
            Data::Doubtful(_) | Data::Useless(_) | Data::Withheld(_) => {
                self.keeps(info, worth).map(Kept::part)
            }
        }
    }

    /// Whether the present master can go on from where a node's data ends, as long as its backlog reaches that far.
    pub(crate) fn continues(&self, info: &Info) -> bool {
        self.extent(info) == Some(info.offset) && !info.copying
    }

    /// Whether a node with this `part` of the present history lacks what was written long before the master was last heard: it had
    /// lost touch by then, or lags far behind. While that history is not known, the same of the master before.
    pub(crate) fn is_outdated(&self, info: &Info, part: u64) -> bool {
        if self.is_last_known(info) {
            return self.written_before.is_outdated(info.offset);
        }
        self.written.is_outdated(part) && !self.may_be_renamed(info)
    }

    /// Whether so much of the present history is known to be enough where it is bounded what may be lost.
    pub(crate) fn is_within_bound(&self, part: u64) -> bool {
        self.written.is_within_bound(part)
    }

    /// What the present master's own data is worth, or that of a node that `follows` it and was in touch: so much of its
    /// history, or of one that goes on from it. Where one of them names none it has at least been in touch since it was
    /// told to follow; but perhaps with an earlier process at that address, whose history ended when it was made anew.
    pub(crate) fn part(&self, info: &Info, follows: bool) -> Option<u64> {
        match self.present().filter(|_| !self.may_be_renamed(info)) {
            Some(known) if info.lineage.is_known() => info.lineage.part_of(&known.now, info.offset),
            Some(_) | None => follows.then_some(info.offset),
        }
    }

    /// What a node's data is worth that `follows` the master or another one.
    ///
    /// Who restarted may have what it once had, and a former master writes of its own, until it has taken over the
    /// present one's history. It has if it follows the master, names its very history, and does not say that it never was
    /// in touch (`master_link_down_since_seconds:-1`), as who has only read an old copy back from its disk.
    pub(crate) fn appraise(
        &self,
        info: &Info,
        data_state: DataState,
        follows: bool,
        broken: Broken,
    ) -> Data {
        let follows = follows && !info.unsynced;
        let has_followed = follows && self.is_present(&info.lineage);
        let keeps = data_state == DataState::Whole && info.has_data_left();
        let part = self.part(info, follows);
        let part = part.or_else(|| broken.is(Mutant::IgnoreLineage).then_some(info.offset));
        let meets = |known: &Lineage| known.meets(&info.lineage);
        match (data_state, part) {
            (DataState::Former, _) if !has_followed => Data::FORMER,
            _ if info.role.is_blank() || (data_state == DataState::Stale && !has_followed) => {
                Data::Useless("restarted and has not resynced")
            }
            _ if info.unsynced && !keeps => Data::Useless("has not completed its initial sync"),
            (_, Some(part)) => Data::Sure(part),
            (_, None) if self.newest().is_some_and(meets) => Data::Doubtful(info.offset),
            (_, None) if self.past.contains(&info.lineage.now) => Data::ANCIENT,
            (_, None) => Data::Useless("has data with an unrelated replication ID"),
        }
    }
}

#[cfg(test)]
mod tests;
