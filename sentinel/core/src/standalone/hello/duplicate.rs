//! Detects two sentinels with one ID, as after a machine was cloned with its sentinel.conf. They count as one voter.

use std::{collections::VecDeque, time::Duration};

use crate::{standalone::address::Address, time::Time, words::shortened};

/// The time between two warnings about one ID, and within which address changes count as alternating.
const PERIOD: Duration = Duration::from_mins(1);
/// How often an ID must return to its previous address before the warning. One return may be a hello that a replica
/// passed on late.
const RETURNS: u32 = 3;
/// How many of its own addresses this Duke remembers.
const OWN_MAX: usize = 64;

/// The rate limit of the warning about one ID.
#[derive(Debug, Default)]
struct Warning(Option<Time>);

impl Warning {
    fn log(&mut self, now: Time, id: &str, [one, other]: [&str; 2]) {
        if self.0.is_none_or(|at| now.since(at) >= PERIOD) {
            self.0 = Some(now);
            tracing::warn!(
                "duplicate Sentinel ID {id} at {one} and {other}: they count as one voter. Stop one, delete 'sentinel myid' \
                 from its configuration file and start it again. If both addresses belong to one Sentinel, set its \
                 'sentinel announce-ip'"
            );
        }
    }
}

/// The address changes of another sentinel.
#[derive(Debug, Default)]
pub(crate) struct Moves {
    /// The address that it left last, and when.
    left: Option<(Address, Time)>,
    returns: u32,
    warning: Warning,
}

impl Moves {
    /// Notes a change of address, and warns if the ID alternates between two.
    pub(crate) fn record(&mut self, now: Time, id: &str, from: Address, to: &Address) {
        let left = self.left.take();
        let returns = left.is_some_and(|(left, at)| left.same(to) && now.since(at) < PERIOD);
        self.returns = if returns {
            self.returns.saturating_add(1)
        } else {
            0
        };
        if self.returns >= RETURNS {
            self.warning
                .log(now, id, [&from.joined(false), &to.joined(false)]);
        }
        self.left = Some((from, now));
    }
}

/// The addresses that this Duke has announced, as `host,port`.
#[derive(Debug, Default)]
pub(crate) struct Announced {
    addresses: VecDeque<String>,
    warning: Warning,
}

impl Announced {
    /// Records the address in a hello that this Duke sends.
    pub(super) fn record(&mut self, hello: &str) {
        if let Some(address) = self.unknown_sender(hello) {
            self.addresses.push_front(address.to_owned());
            self.addresses.truncate(OWN_MAX);
        }
    }

    /// Warns if a hello with this Duke's `id` is from another address.
    pub(super) fn check(&mut self, now: Time, id: &str, hello: &[u8]) {
        let hello = str::from_utf8(hello).unwrap_or_default();
        if let Some((own, other)) = self.addresses.front().zip(self.unknown_sender(hello)) {
            let [own, other] = [own.as_str(), other].map(|it| shortened(it).replace(',', ":"));
            self.warning.log(now, id, [&own, &other]);
        }
    }

    fn unknown_sender<'a>(&self, hello: &'a str) -> Option<&'a str> {
        let (end, _) = hello.match_indices(',').nth(1)?;
        let sender = hello.get(..end)?;
        self.addresses
            .iter()
            .all(|own| own != sender)
            .then_some(sender)
    }
}
