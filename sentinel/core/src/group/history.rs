//! Tracks the group's replication IDs, to judge which servers have the current master's data.
//!
//! A *history* is the stream of writes under one replication ID. Offsets from unrelated histories cannot be compared,
//! and a server reports only its current and previous ID ([`Lineage`]). A failed master cannot be asked at all.
//! [`History`] therefore remembers the current master's ID, the IDs before it, and how far the master had written.
//!
//! The master's own report is trusted most, and a replica's is used until there is one. [`History::appraise`] then
//! classifies each server's data, so that a high offset in an outdated or unrelated history does not win a failover.
//! Only managed mode tracks histories.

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

/// Whether a server's data makes it eligible for promotion.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Data {
    /// The data does not count. The text gives users the reason.
    Useless(&'static str),
    /// The data may count, but the server cannot be promoted now. The text gives users the reason.
    Withheld(&'static str),
    /// The offset of an incomplete copy, or in an older history that cannot be compared with the current one.
    Doubtful(u64),
    /// The offset in the current master's history.
    Sure(u64),
}

/// The data of a server that still holds every write that it confirmed, or that was confirmed to it as master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Kept {
    /// The server's offset in the current master's history. Any writes that it has beyond the start of that history,
    /// under an older ID, were never confirmed.
    part: Option<u64>,
    /// The data belongs to the current history or to one that continues it. Any other history may have been abandoned.
    pub(crate) is_fit: bool,
}

/// What has become of the data that the master had when it went down.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum MasterData {
    /// The master may still return with it.
    Awaited,
    /// The master has returned, and has loaded it from its AOF.
    Returned,
    /// It is lost, or can be compared with the other servers' data.
    Settled,
}

impl Data {
    /// The data of a former master, which may lack any number of its successor's writes.
    pub(crate) const FORMER: Self = Self::Useless("is a former master that has not resynced");
    /// The data of a replica in a history that the master no longer reports. How much it lacks is unknown.
    pub(crate) const ANCIENT: Self = Self::Useless("has data with an outdated replication ID");

    /// Downgrades the data of a server that was far behind when the master went down. That server is not promoted while
    /// the master may return with the missing writes.
    pub(crate) fn outdated(self, master: MasterData) -> Self {
        match (self, master) {
            (Self::Useless(_), _) | (_, MasterData::Settled) => self,
            (_, MasterData::Awaited) => Self::Withheld("was far behind when the master went down"),
            (_, MasterData::Returned) => Self::Useless("is far behind the restarted master"),
        }
    }

    /// Why this data rules out a promotion, as text for users. `None` if it does not.
    pub(crate) fn obstacle(self) -> Option<&'static str> {
        match self {
            Self::Useless(why) | Self::Withheld(why) => Some(why),
            Self::Doubtful(_) | Self::Sure(_) => None,
        }
    }
}

/// Whether the replication IDs and offsets show that `one` has all of `other`'s data.
pub(crate) fn holds_all_of(one: &Info, other: &Info) -> bool {
    let part = one.lineage.part_of(&other.lineage.now, one.offset);
    other.lineage.is_known() && part.is_some_and(|part| part >= other.offset)
}

impl Kept {
    /// The offset in the current master's history, or 0 if there is none.
    pub(crate) fn part(self) -> u64 {
        self.part.unwrap_or_default()
    }

    /// Whether this server, which reports `info`, has all the data of the server that has kept `other` and reports
    /// `others`.
    pub(crate) fn includes(self, info: &Info, other: Self, others: &Info) -> bool {
        match (self.part, other.part) {
            (Some(part), Some(other)) => part >= other,
            (_, _) if holds_all_of(info, others) => true,
            // A replica that has just connected reports the end of its own data as the end of the previous history.
            (_, _) => {
                let (known, before) = (&others.lineage, &info.lineage.before);
                known.is_known() && *before == known.now && info.offset >= others.offset
            }
        }
    }

    /// Marks the data as a former master's, which can serve as a witness but is not fit for promotion.
    pub(crate) fn of_former(self) -> Self {
        Self {
            is_fit: false,
            ..self
        }
    }
}

/// The source of the newest known replication ID, from least to most trusted.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
enum Source {
    /// The previous master.
    #[default]
    FormerMaster,
    /// A replica that was connected to the current master.
    Replica,
    /// The current master.
    Master,
}

/// How much a replica may overstate the time since it heard from its master, because it reports whole seconds.
const ROUNDING: Duration = Duration::from_secs(1);

/// What this Duke knows of the group's replication IDs and offsets.
#[derive(Debug, Default)]
pub(crate) struct History {
    known: Option<Lineage>,
    /// The earlier histories. A server that reports one of them has not synced since.
    past: Ancestry,
    /// The previous master's replication IDs.
    former: Option<Lineage>,
    source: Source,
    /// When the source of `known` last heard from the master, measured from the start of the engine's clock.
    heard: Duration,
    /// The current master's offsets over time, as it and its replicas reported them during its term.
    written: Written,
    /// The previous master's offsets, kept until the current master reports where its own history began.
    written_before: Written,
    /// The previous master's replication ID and offset when it reappeared as a master.
    former_end: Option<(String, u64)>,
    /// `known` comes from a [`Record`], and no server has confirmed it. The master may have changed its ID since.
    is_recalled: bool,
}

impl History {
    /// The record to persist, if any history is known.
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

    /// Restores a record of the current term, from this Duke's state file or from another Duke.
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

    /// Starts the term of a new master. The known history becomes the one that the new master continues.
    pub(crate) fn begin_term(&mut self) {
        // If nothing was learned about the last master, keep the offsets of the one before it.
        if std::mem::replace(&mut self.source, Source::FormerMaster) != Source::FormerMaster {
            self.written_before = std::mem::take(&mut self.written);
        }
        self.former_end = None;
        self.former.clone_from(&self.known);
    }

    /// Forgets all histories, because the group has been bootstrapped again.
    pub(crate) fn forget(&mut self) {
        (self.known, self.written) = (None, Written::default());
        self.past = Ancestry::default();
    }

    /// Records the master's own replication IDs and offset, sampled at some time within `said`. A master whose offset
    /// does not count writes is assumed to have made one.
    pub(crate) fn told_by_master(&mut self, lineage: &Lineage, offset: u64, said: Range<Duration>) {
        // A leader that promotes the same server again sees its new ID before the new term begins.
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

    /// Records the master's replication IDs as passed on by the Duke that announced the current term.
    ///
    /// This Duke may never reach that master, and replicas cannot show which of two branches the group has continued.
    /// Only the IDs are taken. Compared with another Duke's offsets, every server that this Duke has not polled
    /// recently would seem to lag.
    pub(crate) fn told_by_duke(&mut self, record: &Record) {
        if (self.source, record.source) != (Source::FormerMaster, Source::Master) {
            return;
        }
        let knows_all = self.newest().is_none_or(|it| record.names(&it.now));
        if record.lineage.is_uncounted && !knows_all {
            // The hello may be older than the ID that this Duke knows.
            return;
        }
        self.take_masters_name(&record.lineage, self.heard);
        self.is_recalled = true;
        if knows_all {
            self.past = record.past.clone();
        }
    }

    /// Adopts the history that the master itself reported. It may be one that the master had before its term.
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

    /// Records the replication ID and offset of the previous master, which still reports itself as a master.
    pub(crate) fn told_by_former_master(&mut self, info: &Info) {
        self.former_end = Some((info.lineage.now.clone(), info.offset));
    }

    /// How many bytes the previous master wrote after the current history branched from its own, including replication
    /// heartbeats. The group has discarded them. `None` unless that master returned with the same history.
    pub(crate) fn given_up(&self) -> Option<u64> {
        let (name, end) = self.former_end.as_ref()?;
        // A replica reports the offset at which it connected, not the one at which the history began.
        let present = self.present().filter(|_| self.source == Source::Master)?;
        (present.before == *name).then(|| end.saturating_sub(present.left))
    }

    /// Records the report of a replica that was connected to the master in this term, most recently at `heard`. The
    /// replica will be polled next at `asked_again`.
    ///
    /// Its replication ID is accepted until the master reports its own. After that it is accepted only if the master
    /// may have changed its ID, as it does when its first replica connects. Returns whether to query the master to
    /// confirm that.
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

    /// Whether a replica's replication ID should replace the known one.
    ///
    /// A replica may not have noticed that its connection to an earlier master process is dead. It then reports an
    /// older history than the others or, if the previous history is unknown, has not heard from the master for longer.
    fn believes_replica(&self, lineage: &Lineage, heard: Duration) -> bool {
        let former = self.former.as_ref();
        let novelty = |lineage: &Lineage| {
            if self.past.contains(&lineage.now) {
                Novelty::Former
            } else {
                lineage.novelty(former)
            }
        };
        // A history that continues another is the newer one, whichever was reported last.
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
                // A master that counts its writes keeps its ID, so a replica with another ID got it from another
                // server.
                let may_replace = |known: &Lineage| {
                    known.now != lineage.now && (known.is_uncounted || self.is_recalled)
                };
                let may_be_later = heard.saturating_add(ROUNDING) >= self.heard;
                known.is_none_or(may_replace) && may_be_later && novelty(lineage) != Novelty::Former
            }
        }
    }

    /// Makes `lineage` the current history. The replaced one becomes an ancestor, unless one replica's report merely
    /// corrects another's.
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

    /// The newest known history: the current master's, or the one that it continues.
    pub(crate) fn newest(&self) -> Option<&Lineage> {
        self.known.as_ref()
    }

    /// The current master's history, if it is known.
    pub(crate) fn present(&self) -> Option<&Lineage> {
        let known = self.known.as_ref().filter(|known| known.is_known());
        known.filter(|_| self.source > Source::FormerMaster)
    }

    /// Whether the current master's history is unknown, and the server reports the last one that is known.
    fn is_last_known(&self, info: &Info) -> bool {
        let newest = self.newest().filter(|known| known.is_known());
        self.source == Source::FormerMaster && newest.is_some_and(|it| it.now == info.lineage.now)
    }

    /// Whether the server reports the history that the current master is believed to continue.
    pub(crate) fn is_of_previous_term(&self, info: &Info) -> bool {
        let present = self.present().filter(|_| info.lineage.is_known());
        self.is_last_known(info) || present.is_some_and(|it| it.before == info.lineage.now)
    }

    /// Whether the server's replication ID may be a newer ID of the current master that this Duke has missed. Its
    /// offsets could then not be compared with the known ones.
    fn may_be_renamed(&self, info: &Info) -> bool {
        self.is_recalled
            && !self.past.contains(&info.lineage.now)
            && self.present().is_some_and(|it| !it.meets(&info.lineage))
    }

    /// The offset up to which the server has the current master's stream, if it reports that history or the previous
    /// one.
    pub(crate) fn extent(&self, info: &Info) -> Option<u64> {
        let present = self.present().filter(|_| info.lineage.is_known())?;
        match &info.lineage.now {
            name if *name == present.now => Some(info.offset),
            // Its writes were the group's until the current history began. Only the master knows that offset.
            name if *name == present.before && self.source == Source::Master => {
                Some(info.offset.min(present.left))
            }
            _ => None,
        }
    }

    /// The data that a server holds as a witness, given its appraisal `worth`. The caller checks that it has lost no
    /// confirmed write.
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

    /// The offset in the current history that a server is known to have, given its appraisal `worth`. `None` if it is
    /// not eligible.
    pub(crate) fn part_worth(&self, info: &Info, worth: Data) -> Option<u64> {
        match worth {
            Data::Sure(part) => Some(part),
            Data::Doubtful(_) | Data::Useless(_) | Data::Withheld(_) => {
                self.keeps(info, worth).map(Kept::part)
            }
        }
    }

    /// Whether the server can do a partial resync from the current master, provided that the backlog is long enough.
    pub(crate) fn continues(&self, info: &Info) -> bool {
        self.extent(info) == Some(info.offset) && !info.copying
    }

    /// Whether a server at offset `part` of the current history lacks writes made long before the master was last heard
    /// from, because it was disconnected or lagging. While that history is unknown, the previous master's is used.
    pub(crate) fn is_outdated(&self, info: &Info, part: u64) -> bool {
        if self.is_last_known(info) {
            return self.written_before.is_outdated(info.offset);
        }
        self.written.is_outdated(part) && !self.may_be_renamed(info)
    }

    /// Whether offset `part` of the current history is known to be recent enough for bounded durability.
    pub(crate) fn is_within_bound(&self, part: u64) -> bool {
        self.written.is_within_bound(part)
    }

    /// The server's offset in the current history, if it reports that history or one that continues it.
    ///
    /// If the IDs cannot be compared, the offset of a server that `follows` the master and has synced is taken as it
    /// is. That server may, however, have synced with an earlier process at the master's address.
    pub(crate) fn part(&self, info: &Info, follows: bool) -> Option<u64> {
        match self.present().filter(|_| !self.may_be_renamed(info)) {
            Some(known) if info.lineage.is_known() => info.lineage.part_of(&known.now, info.offset),
            Some(_) | None => follows.then_some(info.offset),
        }
    }

    /// Classifies a server's data. `follows` is whether it is configured to replicate from the current master.
    ///
    /// A restarted server may have old data, and a former master may have writes of its own, so neither counts until it
    /// has resynced. That requires that it follows the master and reports exactly the current replication ID. It must
    /// also not report `master_link_down_since_seconds:-1`, as a server does that has only loaded an old copy from
    /// disk.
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
