//! What is known of one data server: its two connections, what it says of itself, and how far it is
//! in a failover.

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

/// Between two INFOs of a replica that is merely out of touch with its master. Sentinel: one second, too.
pub(super) const INFO_UNSETTLED: Duration = Duration::from_secs(1);
/// Between two orders to one server.
const ORDER_PERIOD: Duration = Duration::from_secs(1);
/// The longest that a leader takes from the moment a master made way until there is a master again.
const MOVE: Duration = Duration::from_secs(2);
/// For so long another address of a server is not taken for another server: it may lead to one in the end.
const ALIAS_LIFE: Duration = Duration::from_mins(10);

/// One data server.
#[derive(Debug)]
pub(crate) struct Server {
    /// Numbered by the engine, never used twice.
    pub(crate) id: u64,
    pub(crate) address: Address,
    /// Other addresses at which the same process answered, and when.
    aliases: Vec<(Address, Time)>,
    /// The name it had when it was found, for replicas.
    pub(crate) name: String,
    pub(crate) command: Link<Purpose>,
    pub(crate) pubsub: Link<Purpose>,
    /// When anything was last heard of its channel.
    pub(crate) heard: Time,

    pub(crate) info: Info,
    pub(crate) info_text: Option<Bytes>,
    /// When INFO was last answered on the present connection.
    pub(crate) informed: Option<Time>,
    /// When INFO was last answered on any connection.
    pub(crate) info_at: Option<Time>,
    pub(crate) next_info: Time,
    pub(crate) next_hello: Time,
    pub(crate) role_since: Time,
    /// Whether the role it reports is that of a replica; before it reports any, what it should be.
    pub(crate) reports_slave: bool,
    /// Since when it is in the middle of its own `FAILOVER`.
    fails_over: Option<Time>,
    /// When it last said that it is a master.
    pub(crate) last_master: Option<Time>,
    /// When it came back as another process that is a replica: what it held as a master is gone for good.
    role_lost: Option<Time>,
    pub(crate) down: Option<Time>,
    /// When it was last down, to tell the sane from the shaky.
    last_down: Option<Time>,
    /// It restarted then and has not answered PING since.
    pub(crate) rebooted: Option<Time>,
    /// `SCRIPT KILL` was sent while it was down.
    pub(crate) script_kill_sent: bool,
    /// A former master is one here only until it is told to follow, or seen following: stock goes by roles, not by data.
    pub(crate) data_state: DataState,
    pub(crate) reconf: Reconf,
    /// What the name means by which it calls its master, if it was told one.
    followed: Option<Address>,
    /// Since when it follows the wrong master.
    stray: Option<Time>,
    /// It is not given orders again before then.
    pub(crate) next_order: Time,
    pub(crate) order_log: OrderLog,
}

/// What is news in a server's INFO.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Update {
    /// It is another process than before.
    pub(crate) restarted: bool,
    pub(crate) role_changed: bool,
}

impl Server {
    /// This process did not run for a while: neither silence nor a wrong role lasted for that.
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

    /// Whether one of its connections is missing, or of no use because we may do nothing on it.
    pub(crate) fn is_disconnected(&self) -> bool {
        self.command.refusal.is_some() || self.command.up().is_none() || self.pubsub.up().is_none()
    }

    /// Whether it follows the server at `master`.
    pub(crate) fn follows(&self, master: &Address) -> bool {
        match &self.info.role {
            Role::Replica { host, port, .. } => {
                let named = self.followed.as_ref().filter(|named| named.is(host, *port));
                master.is(host, *port) || named.is_some_and(|named| named.same(master))
            }
            Role::Master | Role::Unknown => false,
        }
    }

    /// The host and port of its master, if it calls that by a name.
    pub(crate) fn followed_name(&self) -> Option<(&str, u16)> {
        let Role::Replica { host, port, .. } = &self.info.role else {
            return None;
        };
        let is_name = crate::sentinel_conf::ip(host).is_none() && is_host(host, true);
        is_name.then_some((host, *port))
    }

    /// `host` was found to mean `ip`, which may be the name by which it calls its master.
    pub(crate) fn learn_name(&mut self, host: &str, ip: IpAddr) {
        if let Some((_, port)) = self.followed_name().filter(|(own, _)| *own == host) {
            self.followed = Some(Address::new(host, port, Some(ip)));
        }
    }

    /// Whether it is the master that `other` follows, by whatever name that calls it: servers may have been told a host name,
    /// or an address in another network.
    pub(crate) fn leads(&self, other: &Self) -> bool {
        let (own, theirs) = (&self.info.lineage, &other.info.lineage);
        let shares = other.in_touch() && own.is_known() && own.now == theirs.now;
        self.info.role == Role::Master && (other.follows(&self.address) || shares)
    }

    /// Whether it has just been made a replica: by a leader who may yet promote another one or give it its role back, and whom
    /// no election has excluded.
    pub(crate) fn has_just_stepped_down(&self, now: Time) -> bool {
        self.reports_slave && self.down.is_none() && now.since(self.role_since) < MOVE
    }

    /// Whether it was master before the present one, and may not know that it is none any more.
    pub(crate) fn is_former(&self) -> bool {
        self.data_state == DataState::Former
    }

    /// Whether it is in touch with its master.
    pub(crate) fn in_touch(&self) -> bool {
        self.info.role.is_in_touch()
    }

    /// Whether it answers as ever, within `patience`: one more PONG tells nothing.
    pub(crate) fn is_calm(&self, now: Time, patience: Duration) -> bool {
        let owes = self.command.silent_since();
        self.down.is_none()
            && self.rebooted.is_none()
            && self.command.refusal.is_none()
            && self.command.may_ping()
            && owes.is_none_or(|since| now.since(since) <= patience)
    }

    /// Whether it owes an answer for longer than it may take, `quick`, or is down.
    pub(crate) fn is_in_doubt(&self, now: Time, quick: Duration) -> bool {
        let owes = self.command.silent_since();
        self.down.is_some() || owes.is_some_and(|since| now.since(since) >= quick)
    }

    /// Whether it can be talked to and has said what it is.
    pub(crate) fn is_known(&self) -> bool {
        self.command.up().is_some() && self.informed.is_some()
    }

    /// What it said is not what it is any more.
    pub(crate) fn invalidate_info(&mut self, now: Time) {
        self.informed = None;
        self.next_info = now;
        self.command.ignore_pending(|it| *it == Purpose::Info);
    }

    /// What was ordered and not answered yet.
    pub(crate) fn orders(&self) -> BTreeSet<RequestId> {
        self.unanswered(|purpose| {
            matches!(
                purpose,
                Purpose::Order | Purpose::Courtesy(_) | Purpose::Role(_)
            )
        })
    }

    /// Requests of a kind that were not answered yet.
    pub(crate) fn unanswered(&self, is_meant: impl Fn(&Purpose) -> bool) -> BTreeSet<RequestId> {
        let asked = self.command.pending();
        asked
            .filter(|(_, purpose)| is_meant(purpose))
            .map(|(request, _)| *request)
            .collect()
    }

    /// Whether it has been up, as far as this Duke saw, for `span`.
    pub(crate) fn was_up_for(&self, now: Time, span: Duration) -> bool {
        let calm = self.last_down.is_none_or(|last| now.since(last) > span);
        self.down.is_none() && calm
    }

    /// Whether both are one process, as far as they have said.
    pub(crate) fn is_one_with(&self, other: &Self) -> bool {
        !self.info.run_id.is_empty() && self.info.run_id == other.info.run_id
    }

    /// Whether an address leads to it, or did lately.
    pub(crate) fn is_at(&self, address: &Address, now: Time) -> bool {
        let lately = |(alias, since): &(Address, Time)| {
            now.since(*since) <= ALIAS_LIFE && alias.same(address)
        };
        self.address.same(address) || self.aliases.iter().any(lately)
    }

    /// The same process answered at this address, too.
    pub(crate) fn add_alias(&mut self, now: Time, address: Address) {
        self.aliases.push((address, now));
    }

    // --- when it is asked and told ---

    /// It is next asked for INFO then.
    pub(crate) fn refresh_at(&mut self, time: Time) {
        self.next_info = time;
    }

    /// The next hello is published on it then.
    pub(crate) fn hello_at(&mut self, time: Time) {
        self.next_hello = time;
    }

    /// The periods have changed: nothing waits longer than the new ones allow.
    pub(crate) fn hurry(&mut self, now: Time, periods: &Periods) {
        self.command.hurry(now, periods.ping);
        self.next_info = self.next_info.min(now.after(periods.info));
        self.next_hello = self.next_hello.min(now.after(periods.publish));
    }

    // --- what it says ---

    /// Its channel showed life.
    pub(crate) fn channel_heard(&mut self, now: Time) {
        self.heard = now;
    }

    /// Takes its answer to PING. Returns whether `SCRIPT KILL` is to be sent: once, if a script keeps it down.
    pub(crate) fn record_pong(&mut self, now: Time, reply: &Frame) -> bool {
        self.command.ponged(now, reply);
        self.rebooted.take_if(|_| is_pong(reply));
        let busy = matches!(reply, Frame::Error(text) if text.starts_with(b"BUSY"));
        busy && self.down.is_some() && !std::mem::replace(&mut self.script_kill_sent, true)
    }

    /// Takes its answer to INFO; `as_master` has its group's settings if it is the master.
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
            // A former master may have followed the present one and been promoted again, all of it unseen.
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
            // Its next INFO was planned for a server that has settled. One that loads, or waits for its copy, knows neither its
            // keys nor their history.
            self.next_info = self.next_info.min(now.after(INFO_UNSETTLED));
        }
        if let Some(settings) = as_master.filter(|_| restarted) {
            if settings.reboot_down_after > Duration::ZERO {
                self.rebooted = Some(now);
            }
            // The others know of a master that was found down meanwhile, and stock's tests want to see it come back.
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

    /// Marks it down or back by its group's settings. Returns the event if that is a change.
    pub(crate) fn judge(
        &mut self,
        now: Time,
        settings: &MasterConf,
        is_master: bool,
    ) -> Option<&'static str> {
        // Sentinel gives a master that reports another role two more INFO periods. Here it gets down-after, and one that
        // restarted gets nothing: it has no master's work to go on with.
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

    /// Whether its own `FAILOVER` is to be aborted now, having lasted longer than `patience`; never without one.
    pub(crate) fn is_stuck(&mut self, now: Time, patience: Option<Duration>) -> bool {
        self.fails_over = self.info.fails_over.then(|| self.fails_over.unwrap_or(now));
        let is_over = |since: &mut Time| patience.is_some_and(|most| now.since(*since) > most);
        self.fails_over.take_if(is_over).is_some()
    }

    // --- its place in the group ---

    /// Notes whether it follows the wrong master now. Returns for how long, if it does.
    pub(crate) fn mark_stray(&mut self, now: Time, strays: bool) -> Option<Duration> {
        self.stray = strays.then(|| self.stray.unwrap_or(now));
        self.stray.map(|since| now.since(since))
    }

    /// It was told to follow the master.
    pub(crate) fn pointed(&mut self, now: Time) {
        self.next_order = now.after(ORDER_PERIOD);
        self.stray = None;
    }

    /// It made way for the present master, and its clients were now cut off by the order to follow that one.
    pub(crate) fn cut_off(&mut self, now: Time) {
        self.data_state = DataState::Unseen;
        self.next_order = now.after(ORDER_PERIOD);
        self.next_hello = now;
        self.reconf.begin(now);
    }

    /// An order was withdrawn before it left. If it was to follow a new master it is given again, to a master at once.
    pub(crate) fn order_withdrawn(&mut self) {
        if matches!(self.reconf, Reconf::Sent(_)) {
            self.reconf.reset();
            if !self.reports_slave {
                self.data_state = DataState::Former;
            }
        }
    }

    /// It was the master, and is listed among the replicas from now on. Others may have made it follow already.
    pub(crate) fn depose(&mut self, now: Time, by_name: bool) {
        self.data_state = DataState::Former;
        self.name = self.address.joined(by_name);
        self.invalidate_info(now);
    }

    /// Another master's tenure begins. Forgets what was about the last one.
    pub(crate) fn switch(&mut self, now: Time) {
        (self.down, self.last_down, self.stray) = (None, None, None);
        (self.rebooted, self.role_lost) = (None, None);
        self.reconf.reset();
        (self.next_order, self.next_info, self.role_since) = (now, now, now);
    }
}
