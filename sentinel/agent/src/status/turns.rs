//! Gives one server of a group at a time the turn to fork. A replica may also lag, which means to apply no writes during its fork,
//! but only while enough others are in sync. Does no I/O.
//!
//! The master's agent decides, because it sees every replica. A turn expires unless its holder renews it, so a new master needs no
//! state from its predecessor.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use tokio::time::Instant;

use duke_resp::info::{Info, attribute};

/// How long a turn lasts after its last renewal.
pub(crate) const TURN: Duration = Duration::from_secs(2);
/// A replica is in sync if it has the writes from this long ago. Replicas acknowledge once a second.
const SYNC_WINDOW: Duration = Duration::from_millis(1500);
/// A replica for which the master holds more bytes may not lag, because no pause would keep those from its memory.
const UNSENT_MAX: u64 = 4 << 20;
/// An older report of the master allows no lag.
const REPORT_LIFE: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Request {
    pub(crate) host: IpAddr,
    /// Whether the fork is already running, because the server or a client started it.
    pub(crate) is_running: bool,
    /// The offset up to which the replica has received the master's writes.
    pub(crate) received: u64,
}

impl Request {
    pub(crate) fn parse(query: &str) -> Option<Self> {
        Some(Self {
            host: attribute(query, '&', "host")?.parse().ok()?,
            is_running: attribute(query, '&', "for")? == "running",
            received: attribute(query, '&', "received")?.parse().ok()?,
        })
    }

    pub(crate) fn parameters(self) -> String {
        let purpose = if self.is_running { "running" } else { "start" };
        format!(
            "&for={purpose}&host={}&received={}",
            self.host, self.received
        )
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Turn {
    Denied,
    Granted,
    /// The replica may also lag.
    Spare,
}

impl Turn {
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Denied => "denied",
            Self::Granted => "granted",
            Self::Spare => "spare",
        }
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut all = [Self::Denied, Self::Granted, Self::Spare].into_iter();
        all.find(|it| it.as_str() == text.trim())
    }
}

#[derive(Debug, Default)]
pub(crate) struct Turns {
    holder: Option<(IpAddr, Instant)>,
    /// The master's recent offsets, oldest first.
    offsets: VecDeque<(Instant, u64)>,
    in_sync: Vec<IpAddr>,
    /// How many replicas must stay in sync: as many as confirm a write, and at least one.
    needed: usize,
    /// Whether the master forks, or a replica is in a full sync.
    is_busy: bool,
}

impl Turns {
    /// Records the server's `INFO`, in a group that has this many `replicas` besides its master.
    pub(crate) fn observe(&mut self, info: &Info, is_busy: bool, replicas: usize, now: Instant) {
        let offset = info
            .get("master_repl_offset")
            .and_then(|it| it.parse().ok());
        let Some(offset) = offset.filter(|_| info.is_master()) else {
            *self = Self::default();
            return;
        };
        self.offsets.push_back((now, offset));
        while self
            .offsets
            .get(1)
            .is_some_and(|(at, _)| *at + SYNC_WINDOW <= now)
        {
            self.offsets.pop_front();
        }
        let least = self.offsets.front().map_or(offset, |(_, it)| *it).max(1);
        let in_sync = |fields: &str| {
            let number = |name| attribute(fields, ',', name)?.parse::<u64>().ok();
            // A mover has no port.
            let keeps_up = number("port")? > 0 && number("lag")? <= 1 && number("offset")? >= least;
            attribute(fields, ',', "ip")?
                .parse()
                .ok()
                .filter(|_| keeps_up)
        };
        let values = info.fields().map(|(_, value)| value);
        let online = values.filter(|it| it.contains(",state=online,"));
        self.in_sync = online.filter_map(in_sync).collect();
        (self.needed, self.is_busy) = (replicas.div_ceil(2).max(1), is_busy);
    }

    pub(crate) fn request(&mut self, request: Request, now: Instant) -> Turn {
        let is_taken = |(host, at): (IpAddr, Instant)| host != request.host && now < at + TURN;
        if self.holder.is_some_and(is_taken) || (self.is_busy && !request.is_running) {
            return Turn::Denied;
        }
        self.holder = Some((request.host, now));
        let is_current = self.offsets.back().is_some_and(|(at, offset)| {
            now < *at + REPORT_LIFE && request.received.saturating_add(UNSENT_MAX) >= *offset
        });
        let others = self.in_sync.iter().filter(|it| **it != request.host);
        if is_current && others.count() >= self.needed {
            Turn::Spare
        } else {
            Turn::Granted
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Turn::*, *};

    fn request(host: u8, is_running: bool) -> Request {
        let host = IpAddr::from([10, 0, 0, host]);
        Request {
            host,
            is_running,
            received: 200,
        }
    }

    /// A master whose offset went from 100 to 200 in two seconds, and whose second replica has these fields.
    fn master(second: &str, replicas: usize, is_busy: bool, began: Instant) -> Turns {
        let mut turns = Turns::default();
        for (seconds, offset) in [(0, 100), (2, 200)] {
            let info = format!(
                "role:master\r\nslave0:ip=10.0.0.1,port=6379,state=online,offset=150,lag=0\r\n\
                 slave1:ip=10.0.0.2,{second}\r\nmaster_repl_offset:{offset}\r\n"
            );
            turns.observe(
                &Info::parse(&info),
                is_busy,
                replicas,
                began + Duration::from_secs(seconds),
            );
        }
        turns
    }

    const IN_SYNC: &str = "port=6379,state=online,offset=150,lag=1";

    #[test]
    fn a_replica_lags_only_while_enough_others_are_in_sync() {
        for (second, replicas, seconds, expected) in [
            (IN_SYNC, 2, 2, Spare),
            (IN_SYNC, 0, 2, Spare),
            (IN_SYNC, 3, 2, Granted),
            (IN_SYNC, 2, 5, Granted),
            ("port=6379,state=online,offset=99,lag=0", 2, 2, Granted),
            ("port=6379,state=online,offset=150,lag=2", 2, 2, Granted),
            ("port=6379,state=wait_bgsave,offset=0,lag=0", 2, 2, Granted),
            ("port=0,state=online,offset=150,lag=0", 2, 2, Granted),
        ] {
            let began = Instant::now();
            let now = began + Duration::from_secs(seconds);
            let turn = master(second, replicas, false, began).request(request(1, true), now);
            assert_eq!(turn, expected, "{second} of {replicas} after {seconds} s");
        }
    }

    #[test]
    fn one_server_has_the_turn_until_it_stops_renewing_it() {
        let began = Instant::now();
        let mut turns = master(IN_SYNC, 2, false, began);
        let answers = [(1, 2), (2, 2), (1, 3), (2, 4), (2, 5), (1, 5)]
            .map(|(host, at)| turns.request(request(host, true), began + Duration::from_secs(at)));
        assert_eq!(answers, [Spare, Denied, Spare, Denied, Granted, Denied]);
    }

    #[test]
    fn no_fork_starts_beside_the_masters_but_one_that_runs_may_lag() {
        let began = Instant::now();
        let (mut turns, now) = (master(IN_SYNC, 2, true, began), began + TURN);
        let answers = [false, true].map(|is_running| turns.request(request(1, is_running), now));
        assert_eq!(answers, [Denied, Spare]);
    }

    #[test]
    fn a_replica_that_has_yet_to_receive_many_writes_may_not_lag() {
        let began = Instant::now();
        let mut turns = master(IN_SYNC, 2, false, began);
        turns.offsets.push_back((began + TURN, 201 + UNSENT_MAX));
        assert_eq!(turns.request(request(1, true), began + TURN), Granted);
    }

    #[test]
    fn a_former_master_allows_no_lag() {
        let began = Instant::now();
        let (mut turns, now) = (master(IN_SYNC, 2, false, began), began + TURN);
        turns.observe(
            &Info::parse("role:slave\r\nmaster_repl_offset:200\r\n"),
            false,
            2,
            now,
        );
        assert_eq!(turns.request(request(1, true), now), Granted);
    }

    #[test]
    fn a_request_is_read_as_it_was_written() {
        for host in ["10.0.0.1", "fd00::3"] {
            let host = host.parse().unwrap();
            for request in [false, true].map(|is_running| Request {
                host,
                is_running,
                received: 7,
            }) {
                let query = format!("ticket=ab{}", request.parameters());
                assert_eq!(Request::parse(&query), Some(request));
            }
        }
    }
}
