//! A Duke's disk: one file, replaced as a whole.
//!
//! What was acknowledged survives every crash. What was being written when the process died may be
//! there or not; a torn file is one that was not renamed, so the old one is there.
//!
//! A state that needs no sync is acknowledged from the page cache, once the process has marked its file as unsynced. A marked file
//! survives the process, but not a power loss.

use std::net::SocketAddr;

use duke_core::{Durable, Version, sentinel_conf::Conf};

use crate::options::Group;

/// The name of the master every group has.
pub(crate) const MASTER: &str = "mymaster";

/// What a Duke's file says, as far as anybody here asks.
#[derive(Clone, Debug)]
pub(crate) struct Kept {
    /// Whether the Duke has memory.
    pub(crate) memory: bool,
    /// How often the group was seeded.
    pub(crate) generation: u64,
    /// The highest epoch it heard of.
    pub(crate) current_epoch: u64,
    /// The epoch in which the master was chosen.
    pub(crate) config_epoch: u64,
    /// The last epoch it voted in.
    pub(crate) leader_epoch: u64,
    /// For whom; stock's file does not say.
    leader: Option<String>,
    /// The master.
    pub(crate) master: Option<SocketAddr>,
    /// How many Dukes it knows, itself included.
    pub(crate) dukes: usize,
    /// Which list of Dukes that is, in a closed group.
    pub(crate) list: Version,
}

impl Kept {
    /// Nothing, if the file tells of no group any more.
    fn read(group: Group, text: &str) -> Option<Self> {
        match group {
            Group::Managed => Some(Self::of(
                &Durable::read(text).expect("the engine reads what it wrote"),
            )),
            Group::Standalone => {
                Self::of_conf(&Conf::read(text, &[]).expect("the engine reads what it wrote"))
            }
        }
    }

    fn of(durable: &Durable) -> Self {
        Self {
            memory: durable.memory,
            generation: durable.generation,
            current_epoch: durable.current_epoch,
            config_epoch: durable.config_epoch,
            leader_epoch: durable.leader_epoch,
            leader: Some(durable.leader.clone()),
            master: durable.master,
            dukes: durable.roster.members().len(),
            list: durable.roster.version(),
        }
    }

    fn of_conf(conf: &Conf) -> Option<Self> {
        let master = conf.masters.get(MASTER)?;
        let ip = master.place.host.parse().ok();
        Some(Self {
            memory: true,
            generation: 0,
            current_epoch: conf.sentinel.current_epoch,
            config_epoch: master.config_epoch,
            leader_epoch: master.leader_epoch,
            leader: None,
            master: ip.map(|ip| SocketAddr::new(ip, master.place.port)),
            dukes: master.sentinels.len() + 1,
            list: Version::default(),
        })
    }

    /// Whether the file excludes any vote in `epoch` but that for `candidate`.
    #[must_use]
    pub(crate) fn has_voted(&self, epoch: u64, candidate: &str) -> bool {
        let same = self
            .leader
            .as_ref()
            .is_none_or(|leader| leader == candidate);
        self.leader_epoch > epoch || (self.leader_epoch == epoch && same)
    }

    /// The epoch in which its master was made.
    #[must_use]
    pub(crate) fn configured(&self) -> (u64, u64) {
        (self.generation, self.config_epoch)
    }
}

/// One Duke's disk.
#[derive(Debug)]
pub(crate) struct Disk {
    group: Group,
    /// What a crash leaves, as text and as read.
    kept: Option<(String, Kept)>,
    writing: Option<(u64, String)>,
    /// Whether the newest state needs a sync.
    needs_sync: bool,
    marker: Marker,
}

/// Whether the file is marked as unsynced, and by which process.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Marker {
    None,
    OfEarlierProcess,
    OfThisProcess,
}

impl Disk {
    /// An empty disk of a Duke of such a group.
    pub(crate) fn new(group: Group) -> Self {
        Self {
            group,
            kept: None,
            writing: None,
            needs_sync: true,
            marker: Marker::None,
        }
    }

    /// A disk with a file on it.
    pub(crate) fn with(group: Group, text: String) -> Self {
        let mut disk = Self::new(group);
        disk.keep(text);
        disk
    }

    /// A state is to be written; false if it takes the place of one that failed and is about to be tried again.
    pub(crate) fn save(&mut self, sequence: u64, text: String, needs_sync: bool) -> bool {
        self.needs_sync = needs_sync;
        self.writing.replace((sequence, text)).is_none()
    }

    /// The writing under way is done; says under which sequence.
    pub(crate) fn written(&mut self) -> Option<u64> {
        let (sequence, text) = self.writing.take()?;
        self.keep(text);
        self.marker = if self.needs_sync {
            Marker::None
        } else {
            Marker::OfThisProcess
        };
        Some(sequence)
    }

    /// Whether the current write waits for the device.
    pub(crate) fn syncs(&self) -> bool {
        self.needs_sync || self.marker != Marker::OfThisProcess
    }

    /// Whether a Duke may load the file after a power loss.
    pub(crate) fn survives_power_loss(&self) -> bool {
        self.marker == Marker::None
    }

    /// The sequence of what is being written, if anything is.
    #[must_use]
    pub(crate) fn sequence(&self) -> Option<u64> {
        self.writing.as_ref().map(|(sequence, _)| *sequence)
    }

    /// The process dies; `lucky` if the writing under way had got through.
    pub(crate) fn crash(&mut self, lucky: bool) {
        if let Some((_, text)) = self.writing.take()
            && lucky
        {
            self.keep(text);
        }
        if self.marker == Marker::OfThisProcess {
            self.marker = Marker::OfEarlierProcess;
        }
    }

    /// All is lost.
    pub(crate) fn wipe(&mut self) {
        *self = Self::new(self.group);
    }

    /// What is on it.
    #[must_use]
    pub(crate) fn kept(&self) -> Option<&Kept> {
        self.kept.as_ref().map(|(_, kept)| kept)
    }

    /// The same, as it is written.
    #[must_use]
    pub(crate) fn text(&self) -> Option<&str> {
        self.kept.as_ref().map(|(text, _)| text.as_str())
    }

    fn keep(&mut self, text: String) {
        self.kept = Kept::read(self.group, &text).map(|kept| (text, kept));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn epoch(disk: &Disk) -> Option<u64> {
        disk.kept().map(|kept| kept.current_epoch)
    }

    fn state(epoch: u64) -> String {
        format!("sentinel myid a\nsentinel current-epoch {epoch}\n")
    }

    #[test]
    fn only_what_was_acknowledged_survives_for_certain() {
        for lucky in [false, true] {
            let mut disk = Disk::new(Group::Managed);
            assert!(disk.save(1, state(1), true));
            assert_eq!(disk.written(), Some(1));
            assert!(disk.save(2, state(2), true));
            assert_eq!(epoch(&disk), Some(1));
            disk.crash(lucky);
            assert_eq!(epoch(&disk), Some(if lucky { 2 } else { 1 }));
        }
    }
}
