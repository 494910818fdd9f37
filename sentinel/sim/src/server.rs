//! A data server as Dukes, replicas and clients see it: role, data, INFO, and the few commands
//! Dukes send.
//!
//! Pure: what a command or a segment brings about in the network is said, not done. Behaves as
//! Redis 7 does where it matters to a Duke: replication ids shift at a promotion, a restart without
//! a snapshot forgets them, a partial resynchronisation needs the right id and a backlog that goes
//! back far enough.

mod access;
mod command;
mod hold;
mod info;
mod lineage;
mod shard;
mod standalone;

use std::net::SocketAddr;

use duke_resp::{Bytes, Frame};

use crate::{
    history::{Branch, History, Place},
    network::{ConnectionId, Host},
    options::group::Group,
    queue::{Micros, SECOND},
};

pub use crate::options::persistence::Persistence;

pub(crate) use self::{
    access::{Access, PASSWORD, Rejection, no_login, wrong_password},
    hold::{Hold, Postponed},
    lineage::{Answer, Backlog},
    shard::{Member, detachment},
    standalone::Standalone,
};

/// Whom a server follows.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Role {
    /// It takes writes.
    Master,
    /// It follows another, at this address; nobody listens at the one every server starts with.
    Replica {
        /// Whom.
        master: SocketAddr,
        /// How far.
        link: Link,
    },
}

/// How far a replica is with its master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Link {
    /// Not connected.
    Down,
    /// On its way.
    Connecting(ConnectionId),
    /// Waits for a whole new data set.
    Copying(ConnectionId),
    /// In touch.
    Up(ConnectionId),
}

/// Somebody who follows this server.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Follower {
    /// Its connection.
    pub(crate) connection: ConnectionId,
    /// Where it listens itself.
    pub(crate) address: SocketAddr,
    /// Whether it is past its copy and gets the stream.
    pub(crate) online: bool,
    /// Whether it is still being sent what it missed.
    pub(crate) behind: bool,
    /// When it was last heard of.
    pub(crate) heard: Micros,
    /// Up to where it has everything, as it said last.
    pub(crate) has: Option<Place>,
}

/// What a server says it holds, with what it truly holds.
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
#[derive(Clone, Copy, Debug)]
pub(crate) struct Witness {
    /// The server.
    pub(crate) node: Host,
    /// Where it listens.
    pub(crate) address: SocketAddr,
    /// Which of its processes.
    pub(crate) life: u32,
    /// Where its data ends.
    pub(crate) place: Place,
    /// Whom it follows, if anybody, and whether it is in touch.
    pub(crate) follows: Option<(SocketAddr, bool)>,
    /// It is not of one history with whom it follows: what it takes for being in touch is a connection of an earlier
    /// reign.
    pub(crate) outdated: bool,
    /// Whether it has been in touch with the master it follows, and is not being given a copy.
    pub(crate) synced: bool,
    /// Whether it says that it has no whole data set.
    pub(crate) unsynced: bool,
    /// Since when it says that it has been out of touch, if it does.
    pub(crate) apart_since: Option<Micros>,
    /// Whether it reads its data in.
    pub(crate) loading: bool,
    /// Its priority.
    pub(crate) priority: u32,
}

/// What a command changed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Change {
    /// It takes writes now.
    Leads,
    /// It follows another now.
    Follows,
}

/// What a command brought about.
#[derive(Debug)]
pub(crate) struct Effect {
    /// The answer.
    pub(crate) reply: Frame,
    /// Every other client's connection is closed.
    pub(crate) kills: bool,
    /// Its role changed.
    pub(crate) change: Option<Change>,
    /// What else comes of it.
    pub(crate) consequence: Option<Consequence>,
}

/// What a Duke's command brought about besides.
#[derive(Clone, Debug)]
pub(crate) enum Consequence {
    /// This is said on the channel of hellos.
    Publish(Bytes),
    /// Clients' writes wait until then.
    Pause(Micros),
    /// They wait no longer.
    Resume,
}

/// A data server.
#[expect(
    clippy::struct_excessive_bools,
    reason = "a server's troubles are independent of each other"
)]
#[derive(Debug)]
pub(crate) struct Server {
    /// Its host.
    pub(crate) host: Host,
    /// Where it listens.
    pub(crate) address: SocketAddr,
    /// Whether its process runs.
    pub(crate) alive: bool,
    /// Whether it reads its data in.
    pub(crate) loading: bool,
    /// Which of its processes this is, from 1.
    pub(crate) life: u32,
    /// Whom it follows.
    pub(crate) role: Role,
    /// It was in touch with the master it follows since it was told to, and has a whole data set.
    pub(crate) synced: bool,
    /// This process of it was given a whole data set of the group's, or was its master.
    pub(crate) whole: bool,
    /// Where its data ends.
    pub(crate) place: Place,
    /// Where the branch before this one ended, if its name is still known.
    pub(crate) before: Option<Place>,
    /// Its master's branch, while its data has not got there: it goes by that name from the moment that it is in touch.
    joined: Option<Branch>,
    /// What it keeps of its stream.
    pub(crate) backlog: Backlog,
    /// This process has no place in any stream: it has read none from its disk, has got none, and was not master. Or its
    /// link ended while it was paused.
    is_placeless: bool,
    /// Its priority.
    pub(crate) priority: u32,
    /// How it keeps its data.
    pub(crate) persistence: Persistence,
    /// What a restart leaves of the data.
    stored: Place,
    /// A snapshot tells of which history it is, and how much, unless a master without a backlog took it.
    is_stored_by_name: bool,
    /// Who follows it.
    pub(crate) followers: Vec<Follower>,
    /// Gives whole copies to nobody.
    pub(crate) withholds: bool,
    /// Its disk takes nothing more: it refuses PING, and as master writes.
    pub(crate) is_full: bool,
    /// The Dukes may not PING it.
    pub(crate) denies_ping: bool,
    /// How long BGSAVE takes, if the Dukes may request it.
    pub(crate) save_time: Option<Micros>,
    /// Its `maxmemory` in bytes, all of which it uses; 0 if it has none.
    pub(crate) maxmemory: u64,
    /// When the running BGSAVE ends.
    saving_until: Option<Micros>,
    /// When it was last heard of its master.
    pub(crate) heard: Micros,
    /// Since when it is not in touch with a master, if it is not.
    pub(crate) apart_since: Micros,
    /// It lost touch with a master since it was one itself, or started. Until then it says that it never was in touch.
    /// A server that is told to follow another one does not forget that, although it may never reach it.
    pub(crate) has_parted: bool,
    /// Whom it lets in.
    pub(crate) access: Access,
    /// Set while it is at `maxclients`.
    pub(crate) rejection: Option<Rejection>,
    /// Somebody else's server is at its address; it is dead itself.
    pub(crate) squatter: Option<Access>,
    /// Connections whose login it accepted.
    pub(crate) admitted: Vec<ConnectionId>,
    /// Whether it holds its clients' writes.
    pub(crate) hold: Hold,
    /// Writes whose clients wait until enough replicas have them.
    pub(crate) unconfirmed: Vec<(ConnectionId, Place)>,
    /// What is different in an open group.
    pub(crate) standalone: Standalone,
    /// Set in Cluster mode.
    pub(crate) member: Option<Member>,
    queued: Vec<(ConnectionId, Vec<Vec<Bytes>>)>,
    /// The last INFO, as long as it holds.
    info: Option<Bytes>,
}

/// What a server says whose disk is full.
pub(crate) const FULL: &str = "MISCONF Errors writing to the AOF file: No space left on device";
/// What a server answers to a command that no Duke has reason to send.
pub(crate) const UNKNOWN: &str = "ERR unknown command";

/// Where every server starts: following nothing.
pub(crate) fn nowhere() -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], 1))
}

/// Whether whoever follows this address was set aside for an election.
pub(crate) fn is_aside(followed: SocketAddr) -> bool {
    followed.ip().is_loopback() && followed != nowhere()
}

impl Server {
    /// A server that starts for the first time.
    #[must_use]
    pub(crate) fn new(
        host: Host,
        address: SocketAddr,
        persistence: Persistence,
        history: &mut History,
    ) -> Self {
        let branch = history.branch(None, 0);
        let place = Place { branch, offset: 0 };
        Self {
            host,
            address,
            alive: true,
            loading: false,
            life: 1,
            role: Role::Replica {
                master: nowhere(),
                link: Link::Down,
            },
            synced: false,
            whole: false,
            place,
            before: None,
            joined: None,
            backlog: Backlog::None(0),
            is_placeless: true,
            priority: 100,
            persistence,
            stored: place,
            is_stored_by_name: false,
            followers: Vec::new(),
            withholds: false,
            is_full: false,
            denies_ping: false,
            save_time: Some(SECOND / 50),
            maxmemory: 0,
            saving_until: None,
            heard: 0,
            apart_since: 0,
            has_parted: false,
            access: Access::Ours,
            rejection: None,
            squatter: None,
            admitted: Vec::new(),
            hold: Hold::default(),
            unconfirmed: Vec::new(),
            standalone: Standalone::default(),
            member: None,
            queued: Vec::new(),
            info: None,
        }
    }

    /// Starts the process again; `emptied` if its data was lost meanwhile. Servers of a closed group always
    /// start following nothing; those of an open one as their configuration says.
    pub(crate) fn start(&mut self, now: Micros, emptied: bool, history: &mut History) {
        self.alive = true;
        self.life += 1;
        self.saving_until = None;
        (self.before, self.joined) = (None, None);
        let kept = if emptied {
            Persistence::Nothing
        } else {
            self.persistence
        };
        self.place = match kept {
            Persistence::Snapshot if self.is_stored_by_name => self.stored,
            Persistence::Snapshot | Persistence::Log => Place {
                branch: history.branch(Some(self.stored), 0),
                offset: 0,
            },
            Persistence::Nothing => Place {
                branch: history.branch(None, 0),
                offset: 0,
            },
        };
        self.stored = self.place;
        self.is_placeless = kept != Persistence::Snapshot || !self.is_stored_by_name;
        self.is_stored_by_name = !self.is_placeless;
        self.backlog = Backlog::None(self.place.offset);
        self.role = Role::Replica {
            master: nowhere(),
            link: Link::Down,
        };
        self.apart_since = now;
        self.has_parted = false;
        self.synced = false;
        self.whole = false;
        self.rejection = None;
        self.squatter = None;
        self.admitted.clear();
        self.queued.clear();
        self.unconfirmed.clear();
        self.hold.end();
        self.followers.clear();
        if self.standalone.group == Group::Standalone {
            self.take_written_role(kept, history);
        }
        self.changed();
    }

    /// Something that INFO tells has changed.
    pub(crate) fn changed(&mut self) {
        self.info = None;
    }

    /// Whether it is in touch with the master it follows.
    #[must_use]
    pub(crate) fn in_touch(&self) -> Option<SocketAddr> {
        match self.role {
            Role::Replica {
                master,
                link: Link::Up(_),
            } => Some(master),
            Role::Replica { .. } | Role::Master => None,
        }
    }

    /// What it holds, and says it does.
    #[must_use]
    pub(crate) fn witness(&self) -> Witness {
        let (follows, apart_since, unsynced) = match self.role {
            Role::Master => (None, None, false),
            Role::Replica { master, link } => {
                let up = matches!(link, Link::Up(_));
                let since = (!up).then_some(self.apart_since);
                let copying = matches!(link, Link::Copying(_));
                let unsynced = copying || (!up && !self.has_parted);
                (Some((master, up)), since, unsynced)
            }
        };
        Witness {
            node: self.host,
            address: self.address,
            unsynced,
            apart_since,
            life: self.life,
            place: self.place,
            follows,
            outdated: false,
            synced: self.synced,
            loading: self.loading,
            priority: match self.role {
                // A master does not tell; whoever reads its INFO takes the usual one.
                Role::Master => 100,
                Role::Replica { .. } => self.priority,
            },
        }
    }

    /// Whether a write is taken now, given how many replicas must be at most so late.
    ///
    /// # Errors
    /// The server's refusal.
    pub(crate) fn write(
        &mut self,
        now: Micros,
        bytes: u64,
        needed: (usize, u64),
    ) -> Result<Place, &'static str> {
        if self.loading {
            return Err("LOADING Redis is loading the dataset in memory");
        }
        if self.role != Role::Master {
            return Err("READONLY You can't write against a read only replica.");
        }
        if self.is_full {
            return Err(FULL);
        }
        let (count, seconds) = needed;
        let good = |follower: &&Follower| {
            follower.online && now.saturating_sub(follower.heard) / SECOND <= seconds
        };
        if self.followers.iter().filter(good).count() < count {
            return Err("NOREPLICAS Not enough good replicas to write.");
        }
        self.grow(bytes);
        Ok(self.place)
    }

    /// Takes the writes out that so many replicas have by now, with who waits for that.
    pub(crate) fn take_confirmed(&mut self, needed: usize) -> Vec<(ConnectionId, Place)> {
        let (branch, followers) = (self.place.branch, &self.followers);
        let is_confirmed = |(_, write): &mut (ConnectionId, Place)| {
            let has = |it: &&Follower| {
                let place = it.has.filter(|_| it.online);
                place.is_some_and(|has| has.branch == branch && has.offset >= write.offset)
            };
            followers.iter().filter(has).count() >= needed
        };
        self.unconfirmed.extract_if(.., is_confirmed).collect()
    }

    /// The stream grows.
    pub(crate) fn grow(&mut self, bytes: u64) {
        self.place.offset += bytes;
        self.changed();
    }

    /// A connection is gone, and what was queued on it.
    pub(crate) fn forget(&mut self, connection: ConnectionId) {
        self.queued.retain(|(id, _)| *id != connection);
        self.admitted.retain(|id| *id != connection);
        self.standalone.forget(connection);
        self.hold.postponed.retain(|(id, _)| *id != connection);
        self.unconfirmed.retain(|(id, _)| *id != connection);
        self.followers
            .retain(|follower| follower.connection != connection);
    }
}

impl Effect {
    fn plain(reply: Frame) -> Self {
        Self {
            reply,
            kills: false,
            change: None,
            consequence: None,
        }
    }
}
