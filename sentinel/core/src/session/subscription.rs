//! Clients' Pub/Sub subscriptions, and the delivery of events to them.
//!
//! Subscriptions are limited per client and in total, so that clients cannot exhaust memory or slow down a failover's
//! events. Each client has a small allowance that the others cannot take away.

use std::collections::{BTreeMap, BTreeSet};

use duke_resp::{Bytes, Frame, glob::matches};

use crate::{id::ClientId, output::Output};

/// The maximum number of subscriptions per client.
const SUBSCRIPTIONS_MAX: usize = 1024;
/// The maximum total length of one client's channel names and patterns, in bytes. An event's name has about a dozen.
const NAMES_BYTES_MAX: usize = 64 * 1024;
/// The [`weight`] that each client may always use. It covers a dozen channels or three patterns.
const OWN_WEIGHT: usize = 1024;
/// The additional weight that all clients share.
const SHARED_WEIGHT: usize = 2 * 1024 * 1024;

/// The cost of a subscription: its approximate size in bytes. A pattern costs more, because it is matched against every
/// event.
fn weight(name: &Bytes, is_pattern: bool) -> usize {
    let bytes = name.len().saturating_add(64);
    bytes.saturating_mul(if is_pattern { 4 } else { 1 })
}

/// Whether a command changes subscriptions.
pub(crate) fn is_command(name: &str) -> bool {
    matches!(
        name,
        "subscribe" | "psubscribe" | "unsubscribe" | "punsubscribe"
    )
}

/// One client's subscriptions.
#[derive(Debug, Default)]
pub(crate) struct Subscriptions {
    pub(crate) channels: BTreeSet<Bytes>,
    pub(crate) patterns: BTreeSet<Bytes>,
    weight: usize,
}

/// The maximum weight of a client's subscriptions after its next command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room(usize);

impl Subscriptions {
    /// The number of channels and patterns, as reported in replies.
    pub(crate) fn count(&self) -> usize {
        self.channels.len().saturating_add(self.patterns.len())
    }

    /// The limit for this client's next command. `all` has every client's subscriptions, including these. It is read
    /// only if the command exceeds the client's own allowance.
    pub(crate) fn room<'a>(
        &'a self,
        command: &str,
        names: &[Bytes],
        all: impl Iterator<Item = &'a Self>,
    ) -> Room {
        let more = names.iter().map(|it| weight(it, command == "psubscribe"));
        if more.fold(self.weight, usize::saturating_add) <= OWN_WEIGHT {
            return Room(OWN_WEIGHT);
        }
        let shared: usize = all.map(|one| one.weight.saturating_sub(OWN_WEIGHT)).sum();
        let left = SHARED_WEIGHT.saturating_sub(shared);
        Room(self.weight.max(OWN_WEIGHT).saturating_add(left))
    }

    /// Runs `SUBSCRIBE`, `PSUBSCRIBE`, `UNSUBSCRIBE` or `PUNSUBSCRIBE`, and returns one reply per name. Without names,
    /// the last two remove all subscriptions of their kind.
    pub(crate) fn change(&mut self, command: &str, names: &[Bytes], room: Room) -> Vec<Frame> {
        let (kind, adds, by_pattern) = match command {
            "subscribe" => ("subscribe", true, false),
            "psubscribe" => ("psubscribe", true, true),
            "unsubscribe" => ("unsubscribe", false, false),
            _ => ("punsubscribe", false, true),
        };
        let mut names = names.to_vec();
        if names.is_empty() {
            names = self.of(by_pattern).iter().cloned().collect();
        }
        if names.is_empty() {
            return vec![changed(kind, Frame::Null, self.count())];
        }
        let mut replies = Vec::new();
        for name in names {
            let weight = weight(&name, by_pattern);
            if adds && (!self.has_room(&name) || self.weight.saturating_add(weight) > room.0) {
                replies.push(Frame::error("ERR too many subscriptions on one connection"));
                break;
            }
            // Copy the name, because the original would keep the whole read buffer alive.
            if adds && self.of(by_pattern).insert(Bytes::copy_from_slice(&name)) {
                self.weight = self.weight.saturating_add(weight);
            } else if !adds && self.of(by_pattern).remove(&name) {
                self.weight = self.weight.saturating_sub(weight);
            }
            replies.push(changed(kind, Frame::Bulk(name), self.count()));
        }
        replies
    }

    /// Whether one more name may be added.
    fn has_room(&self, name: &Bytes) -> bool {
        let names = self.channels.iter().chain(&self.patterns);
        let held: usize = names.map(Bytes::len).sum();
        self.count() < SUBSCRIPTIONS_MAX && held.saturating_add(name.len()) <= NAMES_BYTES_MAX
    }

    fn of(&mut self, by_pattern: bool) -> &mut BTreeSet<Bytes> {
        if by_pattern {
            &mut self.patterns
        } else {
            &mut self.channels
        }
    }
}

/// The outputs that deliver an event to its subscribers among `all`. There is one for the channel and one per matching
/// pattern, so that each message is built only once.
pub(crate) fn published(event: &Event, all: &[(ClientId, &Subscriptions)]) -> Vec<Output> {
    let Event { name, payload } = event;
    let mut by_name = Vec::new();
    let mut by_pattern = BTreeMap::<&Bytes, Vec<ClientId>>::new();
    for &(client, subscriptions) in all {
        if subscriptions.channels.contains(name) {
            by_name.push(client);
        }
        let patterns = subscriptions.patterns.iter();
        for pattern in patterns.filter(|pattern| matches(pattern, name)) {
            by_pattern.entry(pattern).or_default().push(client);
        }
    }
    let message = push([&Bytes::from_static(b"message"), name, payload]);
    let named = (!by_name.is_empty()).then_some((by_name, message));
    let matched = by_pattern.into_iter().map(|(pattern, clients)| {
        let message = push([&Bytes::from_static(b"pmessage"), pattern, name, payload]);
        (clients, message)
    });
    let output = |(clients, message)| Output::Publish { clients, message };
    named.into_iter().chain(matched).map(output).collect()
}

/// An event's channel and payload.
#[derive(Debug)]
pub(crate) struct Event {
    name: Bytes,
    payload: Bytes,
}

impl Event {
    pub(crate) fn new(name: &str, payload: &str) -> Self {
        Self {
            name: Bytes::copy_from_slice(name.as_bytes()),
            payload: Bytes::copy_from_slice(payload.as_bytes()),
        }
    }
}

fn push<const N: usize>(words: [&Bytes; N]) -> Frame {
    Frame::Push(words.map(|word| Frame::bulk(word.clone())).to_vec())
}

fn changed(kind: &'static str, name: Frame, count: usize) -> Frame {
    Frame::Push(vec![Frame::bulk(kind), name, Frame::number(count)])
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLENTY: Room = Room(usize::MAX);

    #[test]
    fn each_message_is_made_once_and_a_client_hears_its_channel_first() {
        let subscribed = |channel: &'static [u8], pattern: &'static [u8]| {
            let mut subscriptions = Subscriptions::default();
            subscriptions.change("subscribe", &[Bytes::from_static(channel)], PLENTY);
            subscriptions.change("psubscribe", &[Bytes::from_static(pattern)], PLENTY);
            subscriptions
        };
        let all = [
            subscribed(b"+sdown", b"+*"),
            subscribed(b"-sdown", b"*n"),
            subscribed(b"+sdown", b"x*"),
        ];
        let clients: Vec<_> = (1..).map(ClientId).zip(&all).collect();
        let outputs = published(&Event::new("+sdown", "master"), &clients);
        let heard = outputs.iter().map(|output| {
            let Output::Publish { clients, message } = output else {
                panic!("{output:?}");
            };
            let clients: Vec<_> = clients.iter().map(|client| client.0).collect();
            (clients, message.as_array().unwrap().len())
        });
        let heard: Vec<_> = heard.collect();
        assert_eq!(heard, [(vec![1, 3], 3), (vec![2], 4), (vec![1], 4)]);
    }

    fn subscribe(subscriptions: &mut Subscriptions, names: &[String]) -> bool {
        let names: Vec<Bytes> = names.iter().cloned().map(Bytes::from).collect();
        let replies = subscriptions.change("subscribe", &names, PLENTY);
        replies
            .iter()
            .all(|reply| !matches!(reply, Frame::Error(_)))
    }

    #[test]
    fn many_names_or_long_ones_are_refused() {
        let mut many = Subscriptions::default();
        let names: Vec<String> = (0..=SUBSCRIPTIONS_MAX).map(|n| n.to_string()).collect();
        assert!(subscribe(&mut many, &names[1..]));
        assert!(!subscribe(&mut many, &names[..1]));
        let mut long = Subscriptions::default();
        let names = ["a", "b"].map(|name| name.repeat(NAMES_BYTES_MAX / 2));
        assert!(subscribe(&mut long, &names));
        assert!(!subscribe(&mut long, &["+sdown".to_owned()]));
        long.change("unsubscribe", &[], PLENTY);
        assert_eq!(long.weight, 0);
        assert!(subscribe(&mut long, &["+sdown".to_owned()]));
    }
}
