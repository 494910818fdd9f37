//! What is known of one data node, and how often it is asked what it is.

use std::{net::SocketAddr, time::Duration};

use crate::{
    closed::{
        Closed,
        durable::{file_name, process_name},
        link::Purpose,
    },
    group::{
        evidence::{Contact, Evidence, Testimony},
        standing::Standing,
        succession::POLL,
    },
    info::{Info, Role},
    link::Link,
    time::Time,
};

/// Between two looks at a node where all is well.
const INFO_PERIOD: Duration = Duration::from_secs(1);
/// Between two looks at a node while something changes.
const INFO_QUICK: Duration = Duration::from_millis(100);
/// After so long a server has tried again to save its data: it does so every five seconds.
const SAVES_AGAIN: Duration = Duration::from_secs(10);

/// How a node came to the present master in its reign.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Arrival {
    /// It has followed it ever since: whatever connection it has may be one of before.
    #[default]
    Unseen,
    /// It was seen to follow somebody else, and still does.
    Elsewhere,
    /// It was first seen to follow it then, and was not in touch yet: nor with anybody else since it started, if it is
    /// `new`.
    At { since: Time, new: bool },
}

/// A data node of record.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) address: SocketAddr,
    pub(crate) link: Link<Purpose>,
    pub(crate) info: Info,
    /// When INFO was last answered.
    pub(crate) informed: Option<Time>,
    pub(crate) next_info: Time,
    /// When its present role was first reported.
    pub(crate) role_since: Time,
    /// Whether this Duke finds it down.
    pub(crate) down: Option<Time>,
    /// Why, if it does.
    pub(crate) evidence: Evidence,
    /// What its last connections tell of its process.
    pub(crate) contact: Contact,
    /// What it has to say of a master that refuses connections.
    pub(crate) testimony: Testimony,
    /// What this Duke saw of its data set.
    pub(crate) standing: Standing,
    pub(crate) arrival: Arrival,
    /// Since when it follows the wrong master.
    pub(crate) stray: Option<Time>,
    /// What it may lack of all that a former process of it had confirmed.
    pub(crate) lacks: Option<Lack>,
    /// Since when it follows the master without being in touch with it.
    pub(crate) behind: Option<Time>,
    /// The port at which it follows its master is the one for TLS.
    pub(crate) follows_by_tls: bool,
    /// It was told to follow the master, and has not said since whom it follows.
    pub(crate) pointing: bool,
    /// When its clients are cut off once more, because it was the master.
    pub(crate) next_cut: Option<Time>,
    /// It failed to become master and is not asked again before then.
    pub(crate) unfit_until: Option<Time>,
}

/// What a server may lack that was started anew: it has what its disk had, and is sent what it missed a moment after it is in
/// touch with its master.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Lack {
    /// When it was found started.
    since: Time,
    /// The master's history, and how far that went at a later time.
    written: Option<(String, u64)>,
}

impl Lack {
    pub(crate) const fn new(since: Time) -> Self {
        Self {
            since,
            written: None,
        }
    }

    /// The first word of the master is enough, but for one that names its history anew.
    fn hear(&mut self, master: &Info) {
        let name = &master.lineage.now;
        if self.written.as_ref().is_none_or(|(known, _)| known != name) {
            self.written = Some((name.clone(), master.offset));
        }
    }

    fn is_made_up_by(&self, info: &Info) -> bool {
        let has = |(name, written): &(String, u64)| {
            info.lineage.now == *name && info.offset >= *written && !info.unsynced
        };
        self.written.as_ref().is_some_and(has)
    }
}

impl Node {
    pub(crate) fn new(now: Time, address: SocketAddr) -> Self {
        Self {
            address,
            link: Link::new(now),
            info: Info::default(),
            informed: None,
            next_info: now,
            role_since: now,
            down: None,
            evidence: Evidence::default(),
            contact: Contact::default(),
            testimony: Testimony::default(),
            standing: Standing::default(),
            arrival: Arrival::default(),
            stray: None,
            lacks: None,
            behind: None,
            follows_by_tls: false,
            pointing: false,
            next_cut: None,
            unfit_until: None,
        }
    }

    /// Whether it can be talked to and has said what it is.
    pub(crate) fn is_known(&self) -> bool {
        self.link.up().is_some() && self.informed.is_some()
    }

    /// Whether it is down, and has said nothing for long since. A master that cannot save its data is down, too, and obeys. It
    /// tries again by itself after some seconds: as a replica it would end itself before that.
    pub(crate) fn is_deaf(&self) -> bool {
        let has_spoken = |since| {
            self.informed
                .is_some_and(|at: Time| at.since(since) >= SAVES_AGAIN)
        };
        self.down.is_some_and(|since| !has_spoken(since))
    }

    /// Whether it takes writes, as far as it said.
    pub(crate) fn is_master(&self) -> bool {
        self.info.role == Role::Master
    }

    /// It said `now` what it is, and whether it follows the present master.
    pub(crate) fn arrive(&mut self, now: Time, follows: bool) {
        let is_new = self.info.untouched;
        self.arrival = match self.arrival {
            _ if !follows => Arrival::Elsewhere,
            Arrival::Unseen if !self.info.unsynced => Arrival::Unseen,
            Arrival::Unseen | Arrival::Elsewhere => Arrival::At {
                since: now,
                new: is_new,
            },
            Arrival::At { since, new } => Arrival::At {
                since,
                new: new || is_new,
            },
        };
    }

    /// Whether it is in touch with `master`, or was in this reign, as far as was seen. A server that lost touch says how
    /// long ago, in whole seconds, but not with whom: that may have been the master it followed before.
    pub(crate) fn has_touched(&self, now: Time, master: SocketAddr) -> bool {
        let lost = Duration::from_secs(self.info.link_down_seconds.saturating_add(1));
        let was_there =
            matches!(self.arrival, Arrival::At { since, new } if new || now.since(since) >= lost);
        let has = was_there && self.info.role.follows(master) && !self.info.unsynced;
        has || self.replicates(master)
    }

    /// Seconds since it last heard its master.
    pub(crate) fn unheard_seconds(&self) -> u64 {
        let up = self.info.role.is_in_touch();
        if up {
            self.info.heard_seconds
        } else {
            self.info.link_down_seconds
        }
    }

    /// Another process of it runs.
    pub(crate) fn start(&mut self, now: Time, is_master: bool) {
        self.standing.start();
        self.lacks = (!is_master).then(|| Lack::new(now));
    }

    /// It said what it is, and the master said that of itself at that time. Returns whether the master has to be asked.
    pub(crate) fn catch_up(&mut self, master: Option<(Time, &Info)>) -> bool {
        let Some(lack) = &mut self.lacks else {
            return false;
        };
        if let Some((_, master)) = master.filter(|(at, _)| *at > lack.since) {
            lack.hear(master);
        }
        let is_over = lack.is_made_up_by(&self.info);
        let is_unknown = lack.written.is_none();
        self.lacks.take_if(|_| is_over);
        is_unknown
    }

    /// Whether `master` serves it, be it with a first copy.
    pub(crate) fn is_served_by(&self, master: SocketAddr) -> bool {
        self.replicates(master) || (self.info.role.follows(master) && self.info.copying)
    }

    /// Whether it is in touch with `master`.
    pub(crate) fn replicates(&self, master: SocketAddr) -> bool {
        self.info.role.follows(master) && self.info.role.is_in_touch()
    }
}

impl Closed {
    /// Asks nodes for INFO whose last one is old.
    pub(super) fn look(&mut self) {
        let master = self.durable.master;
        let busy = self.succession.is_on();
        let due: Vec<(SocketAddr, Time)> = self
            .nodes
            .values()
            .filter(|node| node.link.reached().is_some() && node.next_info <= self.now)
            .map(|node| {
                let settled = !busy
                    && master.is_some_and(|master| {
                        if master == node.address {
                            node.is_master()
                        } else {
                            node.replicates(master) && node.lacks.is_none()
                        }
                    });
                let next = if self.succession.hurries(node.address) {
                    self.now.after(POLL)
                } else if settled {
                    self.now.beat(INFO_PERIOD)
                } else {
                    self.now.after(INFO_QUICK)
                };
                (node.address, next)
            })
            .collect();
        for (address, next) in due {
            self.inform(address, next);
        }
    }

    /// What the master said of itself last, and when.
    pub(super) fn said_by_master(&self) -> Option<(Time, &Info)> {
        let master = self.nodes.get(&self.durable.master?)?;
        let at = master.informed.filter(|_| master.is_master())?;
        Some((at, &master.info))
    }

    /// The master's process was seen at its work.
    pub(super) fn remember_process(&mut self, master: SocketAddr) {
        let Some(Node { info, .. }) = self.nodes.get(&master) else {
            return;
        };
        let (process, file) = (process_name(&info.run_id), file_name(&info.config_file));
        let is_known = self.durable.process == process && self.durable.config_file == file;
        if !process.is_empty() && !is_known {
            let unsaved = self.durable.change(|state| {
                (state.process, state.config_file) = (process.to_owned(), file.to_owned());
            });
            self.persist(unsaved);
        }
    }

    /// Whether another server of the group has come to the master's address, as after a power cut: what it has on its disk
    /// is not what the master had. Servers that are started with files of their own, in one folder, are told apart by these.
    pub(super) fn has_displaced_master(&self, node: &Node) -> bool {
        if !self.reign.is_lost() || self.durable.master != Some(node.address) {
            return false;
        }
        let known = self.durable.config_file.rsplit_once('/');
        let found = known.zip(node.info.config_file.rsplit_once('/'));
        found.is_some_and(|((folder, file), (same, other))| folder == same && file != other)
    }

    /// Whether too few nodes can be left to know every write that clients were told is confirmed, whoever else is in reach of
    /// somebody else. A Duke that was started anew cannot tell, and must not lead.
    pub(super) fn lacks_witnesses(&self) -> bool {
        let master = self.durable.master;
        let may_know = |node: &&Node| {
            if master == Some(node.address) {
                // One that made way is found down for that after a while, and answers all the same.
                node.down.is_none() || self.reign.made_way().is_some()
            } else {
                node.lacks.is_none() || node.down.is_some()
            }
        };
        let needed = usize::try_from(self.master_settings().witnesses).unwrap_or(usize::MAX);
        self.nodes.values().filter(may_know).count() < needed
    }

    /// Asks a node for INFO now, and again at `next`.
    pub(crate) fn inform(&mut self, address: SocketAddr, next: Time) {
        self.ask_node(address, Purpose::Info, &["INFO"]);
        if let Some(node) = self.nodes.get_mut(&address) {
            node.next_info = next;
        }
    }

    /// Forgets what a node said of itself, because it was said before something changed.
    pub(crate) fn doubt(&mut self, address: SocketAddr) {
        if let Some(node) = self.nodes.get_mut(&address) {
            node.informed = None;
            node.next_info = self.now;
            node.link.ignore_pending(&Purpose::Info);
        }
    }
}
