//! The state of one data server in standalone mode: its two connections, its last `INFO`, and its progress in a
//! failover.
//!
//! This module also decides whether the server is subjectively down. Any server is down after `down-after-milliseconds`
//! of silence. A master is also down if it has reported itself as a replica for that long, or at once if it
//! unexpectedly restarts as one. If `master-reboot-down-after-period` is set, so is a master that loads for longer than
//! that after a restart.

pub(super) mod order;
mod reconf;

use std::{collections::BTreeSet, net::IpAddr, time::Duration};

use duke_resp::{Bytes, Frame};

use self::order::OrderLog;
pub(crate) use self::reconf::Reconf;
use super::{
    address::{Address, is_host},
    link::purpose::Purpose,
    timer::Periods,
};
use crate::{
    group::{evidence::mark, observed_state::DataState},
    id::RequestId,
    info::{self, Info, Role},
    link::{Lapse, Link, is_pong},
    sentinel_conf::MasterConf,
    time::Time,
};

/// The `INFO` period for a server that has not settled in its role, such as a disconnected replica. Sentinel uses one
/// second too.
pub(super) const INFO_UNSETTLED: Duration = Duration::from_secs(1);
/// The minimum time between two attempts to repoint one server.
const ORDER_PERIOD: Duration = Duration::from_secs(1);
/// The longest that a leader takes from demoting a master to promoting a server.
const MOVE: Duration = Duration::from_secs(2);
/// How long a second address of a server is remembered. It may later belong to another server.
const ALIAS_LIFE: Duration = Duration::from_mins(10);

/// One data server.
#[derive(Debug)]
pub(crate) struct Server {
    /// Assigned by the engine and never reused.
    pub(crate) id: u64,
    pub(crate) address: Address,
    /// Other addresses at which the same process has replied, and when.
    aliases: Vec<(Address, Time)>,
    /// A replica's name in events and replies: its address when it was discovered.
    pub(crate) name: String,
    pub(crate) command: Link<Purpose>,
    pub(crate) pubsub: Link<Purpose>,
    /// When the last message arrived on its subscription.
    pub(crate) heard: Time,

    pub(crate) info: Info,
    pub(crate) info_text: Option<Bytes>,
    /// When the last valid `INFO` arrived. Cleared when that becomes outdated, for example by a reconnection.
    pub(crate) informed: Option<Time>,
    /// When the last `INFO` arrived, on any connection.
    pub(crate) info_at: Option<Time>,
    pub(crate) next_info: Time,
    pub(crate) next_hello: Time,
    pub(crate) role_since: Time,
    /// Whether it reports itself as a replica. Until its first `INFO`, this is the expected role.
    pub(crate) reports_slave: bool,
    /// When it was first seen running its own `FAILOVER`.
    fails_over: Option<Time>,
    /// When it last reported itself as a master.
    pub(crate) last_master: Option<Time>,
    /// When it restarted as a replica, and so lost the state that it had as master.
    role_lost: Option<Time>,
    pub(crate) down: Option<Time>,
    /// When it was last down, to tell stable servers from flapping ones.
    last_down: Option<Time>,
    /// When it restarted, if it has not replied with PONG since.
    pub(crate) rebooted: Option<Time>,
    /// `SCRIPT KILL` was sent while it was down.
    pub(crate) script_kill_sent: bool,
    /// A former master counts as one only until it is repointed or seen as a replica. Like Redis Sentinel, this mode
    /// tracks roles and not data.
    pub(crate) data_state: DataState,
    pub(crate) reconf: Reconf,
    /// The resolved address of its master, if it replicates from a hostname.
    followed: Option<Address>,
    /// Since when it has been replicating from the wrong master.
    stray: Option<Time>,
    /// The earliest time to repoint it again.
    pub(crate) next_order: Time,
    pub(crate) order_log: OrderLog,
}

/// What has changed in a server's `INFO`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Update {
    /// Its run ID has changed.
    pub(crate) restarted: bool,
    pub(crate) role_changed: bool,
}

impl Server {
    /// Deducts a stall of this process from the server's silence, and from its time in a wrong role or loading.
    pub(crate) fn forgive(&mut self, now: Time, lapse: Lapse) {
        self.command.forgive(now, lapse);
        for since in [&mut self.role_since].into_iter().chain(&mut self.rebooted) {
            *since = since.after(lapse.late).min(now);
        }
    }

    pub(crate) fn new(now: Time, id: u64, address: Address, by_name: bool, slave: bool) -> Self {
        let mut command = Link::new(now);
        command.owed(now);
        Self {
            id,
            name: address.joined(by_name),
            address,
            aliases: Vec::new(),
            command,
            pubsub: Link::new(now),
            heard: now,

            info: Info::default(),
            info_text: None,
            informed: None,
            info_at: None,
            next_info: now,
            next_hello: now,
            role_since: now,
            reports_slave: slave,
            fails_over: None,
            last_master: None,
            role_lost: None,
            down: None,
            last_down: None,
            rebooted: None,
            script_kill_sent: false,
            data_state: DataState::Unseen,
            reconf: Reconf::None,
            followed: None,
            stray: None,
            next_order: now,
            order_log: OrderLog::default(),
        }
    }

    /// Whether one of its connections is missing, or useless because the server rejects our commands.
    pub(crate) fn is_disconnected(&self) -> bool {
        self.command.refusal.is_some() || self.command.up().is_none() || self.pubsub.up().is_none()
    }

    /// Whether it is configured to replicate from `master`.
    pub(crate) fn follows(&self, master: &Address) -> bool {
        match &self.info.role {
            Role::Replica { host, port, .. } => {
                let named = self.followed.as_ref().filter(|named| named.is(host, *port));
                master.is(host, *port) || named.is_some_and(|named| named.same(master))
            }
            Role::Master | Role::Unknown => false,
        }
    }

    /// The host and port of its master, if that host is a name.
    pub(crate) fn followed_name(&self) -> Option<(&str, u16)> {
        let Role::Replica { host, port, .. } = &self.info.role else {
            return None;
        };
        let is_name = crate::sentinel_conf::ip(host).is_none() && is_host(host, true);
        is_name.then_some((host, *port))
    }

    /// Records that `host` resolves to `ip`, if that is the name of its master.
    pub(crate) fn learn_name(&mut self, host: &str, ip: IpAddr) {
        if let Some((_, port)) = self.followed_name().filter(|(own, _)| *own == host) {
            self.followed = Some(Address::new(host, port, Some(ip)));
        }
    }

    /// Whether this server is the master of `other`. Replication IDs are compared too, because `other` may know it by a
    /// hostname or by an address in another network.
    pub(crate) fn leads(&self, other: &Self) -> bool {
        let (own, theirs) = (&self.info.lineage, &other.info.lineage);
        let shares = other.in_touch() && own.is_known() && own.now == theirs.now;
        self.info.role == Role::Master && (other.follows(&self.address) || shares)
    }

    /// Whether it has only just become a replica. A leader may then still be running a switchover, which no election
    /// has ruled out.
    pub(crate) fn has_just_stepped_down(&self, now: Time) -> bool {
        self.reports_slave && self.down.is_none() && now.since(self.role_since) < MOVE
    }

    /// Whether it is a former master that may still be accepting writes.
    pub(crate) fn is_former(&self) -> bool {
        self.data_state == DataState::Former
    }

    /// Whether its link to its master is up.
    pub(crate) fn in_touch(&self) -> bool {
        self.info.role.is_in_touch()
    }

    /// Whether it has been responding normally, within `patience`, so that another PONG changes nothing.
    pub(crate) fn is_calm(&self, now: Time, patience: Duration) -> bool {
        let owes = self.command.silent_since();
        self.down.is_none()
            && self.rebooted.is_none()
            && self.command.refusal.is_none()
            && self.command.may_ping()
            && owes.is_none_or(|since| now.since(since) <= patience)
    }

    /// Whether it is down, or has been silent for at least `quick`.
    pub(crate) fn is_in_doubt(&self, now: Time, quick: Duration) -> bool {
        let owes = self.command.silent_since();
        self.down.is_some() || owes.is_some_and(|since| now.since(since) >= quick)
    }

    /// Whether it is connected and its `INFO` is fresh.
    pub(crate) fn is_known(&self) -> bool {
        self.command.up().is_some() && self.informed.is_some()
    }

    /// Marks its `INFO` as outdated, including replies in flight, and schedules a new request.
    pub(crate) fn invalidate_info(&mut self, now: Time) {
        self.informed = None;
        self.next_info = now;
        self.command.ignore_pending(|it| *it == Purpose::Info);
    }

    /// The unanswered requests that belong to role changes.
    pub(crate) fn orders(&self) -> BTreeSet<RequestId> {
        self.unanswered(|purpose| {
            matches!(
                purpose,
                Purpose::Order | Purpose::Courtesy(_) | Purpose::Role(_)
            )
        })
    }

    /// The unanswered requests whose purpose `is_meant` accepts.
    pub(crate) fn unanswered(&self, is_meant: impl Fn(&Purpose) -> bool) -> BTreeSet<RequestId> {
        let asked = self.command.pending();
        asked
            .filter(|(_, purpose)| is_meant(purpose))
            .map(|(request, _)| *request)
            .collect()
    }

    /// Whether this Duke has not seen it down within the last `span`.
    pub(crate) fn was_up_for(&self, now: Time, span: Duration) -> bool {
        let calm = self.last_down.is_none_or(|last| now.since(last) > span);
        self.down.is_none() && calm
    }

    /// Whether both have reported the same run ID.
    pub(crate) fn is_one_with(&self, other: &Self) -> bool {
        !self.info.run_id.is_empty() && self.info.run_id == other.info.run_id
    }

    /// Whether this is its address, or a recent alias.
    pub(crate) fn is_at(&self, address: &Address, now: Time) -> bool {
        let lately = |(alias, since): &(Address, Time)| {
            now.since(*since) <= ALIAS_LIFE && alias.same(address)
        };
        self.address.same(address) || self.aliases.iter().any(lately)
    }

    /// Records another address at which the same process has replied.
    pub(crate) fn add_alias(&mut self, now: Time, address: Address) {
        self.aliases.push((address, now));
    }

    // --- scheduling ---

    /// Schedules the next `INFO`.
    pub(crate) fn refresh_at(&mut self, time: Time) {
        self.next_info = time;
    }

    /// Schedules the next hello.
    pub(crate) fn hello_at(&mut self, time: Time) {
        self.next_hello = time;
    }

    /// Brings pending requests forward after the periods have changed.
    pub(crate) fn hurry(&mut self, now: Time, periods: &Periods) {
        self.command.hurry(now, periods.ping);
        self.next_info = self.next_info.min(now.after(periods.info));
        self.next_hello = self.next_hello.min(now.after(periods.publish));
    }

    // --- replies ---

    /// Records a message on its subscription.
    pub(crate) fn channel_heard(&mut self, now: Time) {
        self.heard = now;
    }

    /// Records a reply to PING. Returns whether to send `SCRIPT KILL`, which happens once if a script keeps the server
    /// down.
    pub(crate) fn record_pong(&mut self, now: Time, reply: &Frame) -> bool {
        self.command.ponged(now, reply);
        self.rebooted.take_if(|_| is_pong(reply));
        let busy = matches!(reply, Frame::Error(text) if text.starts_with(b"BUSY"));
        busy && self.down.is_some() && !std::mem::replace(&mut self.script_kill_sent, true)
    }

    /// Records a reply to `INFO`. `as_master` has the group's settings if this server is the master.
    pub(crate) fn record_info(
        &mut self,
        now: Time,
        text: &Bytes,
        as_master: Option<&MasterConf>,
    ) -> Update {
        (self.informed, self.info_at) = (Some(now), Some(now));
        let mut restarted = false;
        if self.info_text.as_ref() != Some(text) || self.info.is_withheld {
            self.info_text = Some(text.clone());
            let known = std::mem::replace(&mut self.info, info::read(text));
            restarted = !known.run_id.is_empty() && known.run_id != self.info.run_id;
            // A former master may have been repointed and promoted again without this Duke noticing.
            if self.is_former() && known.lineage.now != self.info.lineage.now {
                self.role_since = now;
            }
        }
        if restarted {
            self.aliases.clear();
        }
        if self.info.role == Role::Master {
            self.last_master = Some(now);
        }
        let slave = matches!(self.info.role, Role::Replica { .. });
        let role_changed = slave != self.reports_slave;
        if role_changed {
            (self.reports_slave, self.role_since) = (slave, now);
        }
        if role_changed || self.info.loading || (slave && !self.in_touch()) {
            // The next `INFO` was scheduled for a settled server. One that is loading or waiting for a sync does not
            // report its final keys or replication ID yet.
            self.next_info = self.next_info.min(now.after(INFO_UNSETTLED));
        }
        if let Some(settings) = as_master.filter(|_| restarted) {
            if settings.reboot_down_after > Duration::ZERO {
                self.rebooted = Some(now);
            }
            // If the master was down recently, the others already know, and Redis Sentinel's tests expect it to come
            // back.
            if self.was_up_for(now, settings.down_after) {
                self.role_lost.get_or_insert(now);
            }
        }
        self.role_lost.take_if(|_| !slave);
        if slave {
            self.data_state = DataState::Unseen;
        }
        Update {
            restarted,
            role_changed,
        }
    }

    /// Updates whether the server is down. Returns the event if that has changed.
    pub(crate) fn judge(
        &mut self,
        now: Time,
        settings: &MasterConf,
        is_master: bool,
    ) -> Option<&'static str> {
        // Sentinel gives a master that reports another role two more `INFO` periods. Duke gives it only down-after, and
        // no time at all if it has restarted, because it then has no work as a master to resume.
        let for_long = self.role_lost.is_some() || now.since(self.role_since) > settings.down_after;
        let reboot = settings.reboot_down_after;
        let loads =
            reboot > Duration::ZERO && self.rebooted.is_some_and(|at| now.since(at) > reboot);
        let unfit = (self.reports_slave && for_long) || loads;
        let down = self.command.is_silent(now, settings.down_after) || (is_master && unfit);
        if down {
            self.last_down = Some(now);
        }
        let event = mark(&mut self.down, now, down)?;
        self.script_kill_sent &= down;
        Some(event)
    }

    /// Whether to abort its own `FAILOVER` now, because that has lasted longer than `patience`. Never true for `None`.
    pub(crate) fn is_stuck(&mut self, now: Time, patience: Option<Duration>) -> bool {
        self.fails_over = self.info.fails_over.then(|| self.fails_over.unwrap_or(now));
        let is_over = |since: &mut Time| patience.is_some_and(|most| now.since(*since) > most);
        self.fails_over.take_if(is_over).is_some()
    }

    // --- role in the group ---

    /// Records whether it replicates from the wrong master. If so, returns for how long.
    pub(crate) fn mark_stray(&mut self, now: Time, strays: bool) -> Option<Duration> {
        self.stray = strays.then(|| self.stray.unwrap_or(now));
        self.stray.map(|since| now.since(since))
    }

    /// Records that it was pointed at the master.
    pub(crate) fn pointed(&mut self, now: Time) {
        self.next_order = now.after(ORDER_PERIOD);
        self.stray = None;
    }

    /// Records that this old master was pointed at the new one, which also disconnected its clients.
    pub(crate) fn cut_off(&mut self, now: Time) {
        self.data_state = DataState::Unseen;
        self.next_order = now.after(ORDER_PERIOD);
        self.next_hello = now;
        self.reconf.begin(now);
    }

    /// Handles a role change that was withdrawn before it was sent. Repointing after a failover is repeated, at once if
    /// the server is a master.
    pub(crate) fn order_withdrawn(&mut self) {
        if matches!(self.reconf, Reconf::Sent(_)) {
            self.reconf.reset();
            if !self.reports_slave {
                self.data_state = DataState::Former;
            }
        }
    }

    /// Turns the master into a listed replica. Another sentinel may already have repointed it.
    pub(crate) fn depose(&mut self, now: Time, by_name: bool) {
        self.data_state = DataState::Former;
        self.name = self.address.joined(by_name);
        self.invalidate_info(now);
    }

    /// Forgets the state that concerned the previous master.
    pub(crate) fn switch(&mut self, now: Time) {
        (self.down, self.last_down, self.stray) = (None, None, None);
        (self.rebooted, self.role_lost) = (None, None);
        self.reconf.reset();
        (self.next_order, self.next_info, self.role_since) = (now, now, now);
    }
}
