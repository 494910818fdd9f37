//! The membership of a managed group: its Dukes and its data servers. Only this module changes the two lists.
//!
//! The operator's updates may arrive twice, late, or at only some Dukes. Two Dukes must still never lead in the same
//! epoch. The list of Dukes therefore has a *version*, each Duke stores one version at a time, and four rules apply:
//!
//! 1. A version is *committed* (`in_force` in the code) once a majority of the previous version's Dukes hold it. They
//!    no longer vote under the older version, so neither that nor a competing successor can elect a leader.
//! 2. A Duke accepts a version only if the previous one is known to be committed: either it holds that one itself, or a
//!    Duke that has accepted the new one reports so. It leaves an uncommitted version only for one that is committed.
//! 3. A Duke that learns that a version is committed adopts the highest epoch of the Dukes that report it. An older
//!    version may have elected a leader in any epoch up to that one.
//! 4. Only a holder of a committed version stands for election, and votes count only between holders of the same
//!    version.
//!
//! Any number of Dukes can thus join and leave in one step. Rule 2 has two exceptions: a Duke without election state
//! has never voted and accepts any version, and a bootstrap replaces the list regardless of the previous one.
//!
//! A version consists of the bootstrap generation, a number and a hash of the members' IDs, because two operators may
//! give the same number to different lists.
//!
//! Data servers do not vote, and may join or leave during a failover. Their list has its own number, a newer list is
//! accepted at once, and votes do not depend on it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::SocketAddr,
    str::FromStr,
};

use super::gate::Gate;
use super::hostnames::Hostnames;
use super::slots::Assignment;

#[cfg(test)]
mod tests;

/// The address of each Duke, by its ID.
pub type Members = BTreeMap<String, SocketAddr>;

/// The number of stored reports at which those of non-members are dropped.
const SAID_MAX: usize = 256;

/// Identifies one list of Dukes.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Version {
    /// The bootstrap generation in which the list was created.
    pub generation: u64,
    /// The list's number within its generation, from 1.
    pub number: u64,
    /// A hash of the members' IDs.
    names: u64,
}

impl Version {
    /// The version of a list with these members.
    #[must_use]
    pub fn of(generation: u64, number: u64, members: &Members) -> Self {
        // FNV-1a gives the same hash on every Duke, whichever compiler built it.
        let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        let bytes = members.keys().flat_map(|name| name.bytes().chain([0]));
        let names = bytes.fold(0xcbf2_9ce4_8422_2325, step);
        Self {
            generation,
            number,
            names,
        }
    }

    /// Whether this version is older than `other`.
    #[must_use]
    pub fn is_before(self, other: Self) -> bool {
        self.place() < other.place()
    }

    fn place(self) -> (u64, u64) {
        (self.generation, self.number)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{:x}", self.generation, self.number, self.names)
    }
}

impl FromStr for Version {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut fields = text.split('.');
        let mut number = |radix| {
            let field = fields.next().ok_or(())?;
            u64::from_str_radix(field, radix).map_err(|_| ())
        };
        let version = Self {
            generation: number(10)?,
            number: number(10)?,
            names: number(16)?,
        };
        fields.next().map_or(Ok(version), |_| Err(()))
    }
}

/// What a Duke that has election state reports about its membership list.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct RosterReport {
    /// The version under which it votes.
    pub(crate) holds: Version,
    /// The newest version that it knows to be committed: `holds`, or the one before.
    pub(crate) in_force: Version,
    /// The highest epoch that it knows.
    pub(crate) epoch: u64,
}

/// Why an offered list is rejected. Each variant carries the version that this Duke holds.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Refusal {
    /// The held version is newer, or is a different list with the same number.
    Stale(Version),
    /// The held version is not known to be committed yet.
    Early(Version),
    /// The offered version does not directly follow the held one, and no other Duke has vouched for it yet.
    Unproven(Version),
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stale(held) => write!(f, "STALE this Duke holds the list {held}"),
            Self::Early(held) => write!(
                f,
                "EARLY member list {held} is not confirmed yet: send the next one again later"
            ),
            Self::Unproven(held) => write!(
                f,
                "EARLY this Duke has member list {held}, and no Duke has confirmed the new one yet: send it again later"
            ),
        }
    }
}

/// One Duke's copy of the membership lists.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct Roster {
    version: Version,
    members: Members,
    /// The previous version and its Dukes, until the current one is known to be committed.
    former: Option<(Version, Members)>,
    /// How many Dukes must agree that the master is down.
    quorum: u32,
    /// This Duke's address before it was removed. It keeps sending hellos with that address, because rule 1 may need
    /// its report.
    left: Option<SocketAddr>,
    nodes_version: u64,
    nodes: BTreeSet<SocketAddr>,
    /// How clients reach the data servers, and how many replicas confirm a write.
    gate: Gate,
    /// What clients receive in place of IP addresses.
    hostnames: Hostnames,
    /// The slots of a shard, which have a version of their own.
    assignment: Assignment,
    /// The latest report of each other Duke, including non-members.
    said: BTreeMap<String, RosterReport>,
}

impl Roster {
    // --- queries ---

    /// The Dukes.
    #[must_use]
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// The listed data servers.
    #[must_use]
    pub fn nodes(&self) -> &BTreeSet<SocketAddr> {
        &self.nodes
    }

    /// The version of the list of Dukes.
    #[must_use]
    pub fn version(&self) -> Version {
        self.version
    }

    /// The version of the list of data servers.
    #[must_use]
    pub fn nodes_version(&self) -> u64 {
        self.nodes_version
    }

    pub(crate) fn assignment(&self) -> &Assignment {
        &self.assignment
    }

    /// How many Dukes must agree that the master is down, or 0 if that has not been set.
    #[must_use]
    pub fn quorum(&self) -> u32 {
        self.quorum
    }

    /// Whether the current version is known to be committed.
    #[must_use]
    pub fn is_in_force(&self) -> bool {
        self.former.is_none() && !self.members.is_empty()
    }

    /// The Dukes of which a majority is needed for progress. Until the current version is known to be committed, these
    /// are the previous version's. Empty if this Duke never held that version.
    #[must_use]
    pub fn electors(&self) -> &Members {
        let former = self.former.as_ref();
        former.map_or(&self.members, |(_, members)| members)
    }

    /// The previous version and its Dukes, if they are known and the current version is not known to be committed.
    #[must_use]
    pub fn former(&self) -> Option<(Version, &Members)> {
        let former = self.former.as_ref();
        let known = former.filter(|(_, members)| !members.is_empty());
        known.map(|(version, members)| (*version, members))
    }

    /// Votes needed to lead: more than half of the Dukes.
    #[must_use]
    pub fn majority(&self) -> usize {
        majority(&self.members)
    }

    /// A Duke's address. Falls back to this Duke's own address from before its removal.
    pub(crate) fn address_of(&self, own: &str) -> Option<SocketAddr> {
        let listed = self.company().find(|(name, _)| *name == own);
        listed.map(|(_, address)| *address).or(self.left)
    }

    /// The Dukes to stay connected to. They include the previous version's until the current one is known to be
    /// committed.
    pub(crate) fn company(&self) -> impl Iterator<Item = (&String, &SocketAddr)> {
        let former = self.former.iter().flat_map(|(_, members)| members);
        let former = former.filter(|(name, _)| !self.members.contains_key(*name));
        self.members.iter().chain(former)
    }

    /// Whether another Duke last reported that it holds the current version.
    pub(crate) fn is_held_by(&self, name: &str) -> bool {
        let report = self.said.get(name);
        report.is_some_and(|report| report.holds == self.version)
    }

    /// Whether the Dukes that agree are a majority of the current version and, until that is committed, of the previous
    /// one.
    pub(crate) fn carries(&self, agrees: impl Fn(&str) -> bool) -> bool {
        let counts = |members: &Members| {
            let all = members.keys().filter(|name| agrees(name));
            all.count() >= majority(members)
        };
        let former = self.former.as_ref();
        counts(&self.members) && former.is_none_or(|(_, members)| counts(members))
    }

    /// This Duke's report. `epoch` is the highest epoch that it knows.
    pub(crate) fn report(&self, epoch: u64) -> RosterReport {
        let former = self.former.as_ref();
        RosterReport {
            holds: self.version,
            in_force: former.map_or(self.version, |(version, _)| *version),
            epoch,
        }
    }

    /// Whether this Duke may stand for election in this generation.
    pub(crate) fn may_stand(&self, own: &str, generation: u64) -> bool {
        self.is_in_force() && self.may_vote(own, generation, self.version)
    }

    /// Whether this Duke may vote in this generation for a candidate that holds version `theirs`.
    pub(crate) fn may_vote(&self, own: &str, generation: u64, theirs: Version) -> bool {
        let belongs = self.members.contains_key(own) && self.version.generation == generation;
        belongs && theirs == self.version
    }

    // --- changes ---

    /// Accepts a list of Dukes from the operator, if rule 2 allows it. Returns the epoch up to which this Duke must no
    /// longer vote, or `None` if nothing has changed.
    ///
    /// A Duke without election state (`memory`) has never voted, so it accepts any version. That includes an older one,
    /// because its current list may have come from an operator with outdated information.
    pub(crate) fn take(
        &mut self,
        own: &str,
        memory: bool,
        (version, members, quorum): (Version, Members, u32),
    ) -> Result<Option<u64>, Refusal> {
        if version == self.version {
            let same = (self.quorum, &self.members) == (quorum, &members);
            (self.quorum, self.members) = (quorum, members);
            return Ok((!same).then_some(0));
        }
        let (ours, theirs) = (self.version.place(), version.place());
        let listed = |name: &str| members.contains_key(name);
        let proof = self.proof(version, listed);
        let follows = theirs == (ours.0, ours.1.saturating_add(1));
        let (former, epoch) = if !memory {
            (None, 0)
        } else if let Some(epoch) = proof.filter(|_| theirs >= ours) {
            (None, epoch)
        } else if theirs <= ours {
            return Err(Refusal::Stale(self.version));
        } else if follows && self.is_in_force() {
            (Some((self.version, self.members.clone())), 0)
        } else if let Some(report) = self.holder(version, listed) {
            // The previous version's Dukes are unknown, so others must establish that the offered one is committed.
            (Some((report.in_force, Members::new())), report.epoch)
        } else if follows {
            return Err(Refusal::Early(self.version));
        } else {
            return Err(Refusal::Unproven(self.version));
        };
        self.left = self.address_of(own).filter(|_| !members.contains_key(own));
        (self.version, self.members, self.former) = (version, members, former);
        self.quorum = quorum;
        Ok(Some(epoch))
    }

    /// The highest epoch among the Dukes that `counts` accepts and that report `version` as committed.
    fn proof(&self, version: Version, counts: impl Fn(&str) -> bool) -> Option<u64> {
        let reports = self.said.iter().filter(|(name, _)| counts(name));
        let knows = reports.filter(|(_, report)| report.in_force == version);
        knows.map(|(_, report)| report.epoch).max()
    }

    /// The report of a Duke that `counts` accepts and that holds `version`.
    fn holder(&self, version: Version, counts: impl Fn(&str) -> bool) -> Option<RosterReport> {
        let mut reports = self.said.iter().filter(|(name, _)| counts(name));
        let holds = reports.find(|(_, report)| report.holds == version);
        holds.map(|(_, report)| *report)
    }

    /// Records an authenticated Duke's report. Non-members are recorded too, because they may be on the next list.
    pub(crate) fn hear(&mut self, name: &str, report: RosterReport) {
        if self.said.len() >= SAID_MAX && !self.said.contains_key(name) {
            // Many Dukes have come and gone. Those that still run report again within a second.
            let company: BTreeSet<String> = self.company().map(|(name, _)| name.clone()).collect();
            self.said.retain(|name, _| company.contains(name));
        }
        self.said.insert(name.to_owned(), report);
    }

    /// Marks the current version as committed if the reports now show that. Returns the epoch up to which an older
    /// version may have elected a leader.
    pub(crate) fn settle(&mut self, own: &str) -> Option<u64> {
        let (_, former) = self.former.as_ref()?;
        let holds = |name: &&String| *name == own || self.is_held_by(name);
        let holders = former.keys().filter(holds);
        let mut epoch = self.proof(self.version, |name| {
            self.company().any(|(known, _)| known == name)
        });
        if holders.clone().count() >= majority(former) {
            let reports = holders.filter_map(|name| self.said.get(name));
            epoch = epoch.max(Some(reports.map(|report| report.epoch).max().unwrap_or(0)));
        }
        if epoch.is_some() {
            self.former = None;
        }
        epoch
    }

    /// Starts a new bootstrap generation with these Dukes, regardless of the previous membership.
    pub(crate) fn begin(&mut self, generation: u64, members: Members, quorum: u32) {
        self.version = Version::of(generation, 1, &members);
        (self.members, self.quorum) = (members, quorum);
        self.former = None;
        let is_listed = |left: &mut SocketAddr| self.members.values().any(|it| it == left);
        self.left.take_if(is_listed);
    }

    /// Accepts a list of data servers, and returns whether it is new. Fails with the current version if the list is
    /// older, or differs under the same version.
    pub(crate) fn take_nodes(
        &mut self,
        version: u64,
        nodes: BTreeSet<SocketAddr>,
    ) -> Result<bool, u64> {
        let (known, same) = (self.nodes_version, self.nodes == nodes);
        if version < known || (version == known && !same) {
            return Err(known);
        }
        (self.nodes_version, self.nodes) = (version, nodes);
        Ok(version != known)
    }

    /// Replaces the slots of a shard.
    pub(crate) fn assign(&mut self, assignment: Assignment) {
        self.assignment = assignment;
    }

    /// Sets how many Dukes must agree that the master is down.
    pub(crate) fn set_quorum(&mut self, quorum: u32) {
        self.quorum = quorum;
    }

    pub(crate) const fn gate(&self) -> Gate {
        self.gate
    }

    pub(crate) const fn set_gate(&mut self, gate: Gate) {
        self.gate = gate;
    }

    pub(crate) const fn hostnames(&self) -> &Hostnames {
        &self.hostnames
    }

    pub(crate) fn set_hostnames(&mut self, hostnames: Hostnames) {
        self.hostnames = hostnames;
    }

    // --- the state file ---

    /// The lines that [`Roster::read_line`] reads back.
    pub(crate) fn lines(&self, group: &str) -> Vec<String> {
        let place = |address: &SocketAddr| format!("{} {}", address.ip(), address.port());
        let mut lines = vec![
            format!("duke roster {}", self.version),
            format!("duke quorum {}", self.quorum),
            format!("duke nodes-version {}", self.nodes_version),
        ];
        lines.extend(self.assignment.line());
        for node in &self.nodes {
            lines.push(format!("sentinel known-replica {group} {}", place(node)));
        }
        for (name, address) in &self.members {
            let place = place(address);
            lines.push(format!("sentinel known-sentinel {group} {place} {name}"));
        }
        if let Some((version, members)) = &self.former {
            lines.push(format!("duke former-roster {version}"));
            let line = |(name, address)| format!("duke former-member {} {name}", place(address));
            lines.extend(members.iter().map(line));
        }
        let gate = self.gate.words_if_set();
        lines.extend(gate.map(|(option, value)| format!("duke gate {option} {value}")));
        if !self.hostnames.is_empty() {
            lines.push(format!("duke hostnames {}", self.hostnames));
        }
        if let Some(address) = &self.left {
            lines.push(format!("duke former-address {}", place(address)));
        }
        lines
    }

    /// Parses one line of [`Roster::lines`]. `None` if the line is invalid or of another kind.
    pub(crate) fn read_line(&mut self, words: &[&str]) -> Option<()> {
        let place = |ip: &str, port: &str| {
            let (ip, port) = (ip.parse().ok()?, port.parse().ok()?);
            Some(SocketAddr::new(ip, port))
        };
        match words {
            ["duke", "roster", version] => self.version = version.parse().ok()?,
            ["duke", "gate", option, value] => self.gate = self.gate.with(option, value)?,
            ["duke", "hostnames", names] => self.hostnames = Hostnames::read(names)?,
            ["duke", "quorum", number] => self.quorum = number.parse().ok()?,
            ["duke", "nodes-version", number] => self.nodes_version = number.parse().ok()?,
            ["duke", "slots", version, slots, step] => {
                self.assignment = Assignment::read(version, slots, step)?;
            }
            ["sentinel", "known-replica", _, ip, port] => {
                self.nodes.insert(place(ip, port)?);
            }
            ["sentinel", "known-sentinel", _, ip, port, name] => {
                self.members.insert((*name).to_owned(), place(ip, port)?);
            }
            ["duke", "former-address", ip, port] => self.left = Some(place(ip, port)?),
            ["duke", "former-roster", version] => {
                self.former = Some((version.parse().ok()?, Members::new()));
            }
            ["duke", "former-member", ip, port, name] => {
                let (_, members) = self.former.as_mut()?;
                members.insert((*name).to_owned(), place(ip, port)?);
            }
            _ => return None,
        }
        Some(())
    }
}

fn majority(members: &Members) -> usize {
    (members.len() / 2).saturating_add(1)
}
