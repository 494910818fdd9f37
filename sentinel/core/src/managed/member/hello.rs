//! Hello messages, with which each Duke announces its epochs, its master and its roster to the others: once a second,
//! and immediately after the master or the roster has changed.
//!
//! This is how the result of a failover spreads. A Duke adopts the master in a member's hello if that master has a
//! newer generation or epoch, and the numbers are plausible. If hellos name different masters for the same epoch, it
//! adopts the one that a majority names. A Duke without election state neither sends hellos nor adopts a master from
//! one, and must [recover](super::recovery) first.
//!
//! Hellos are sent directly to each Duke over its authenticated link. Redis Sentinel also relays them through the data
//! servers, which managed mode does not do.

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use crate::{
    group::{
        hello::{self, CHANNEL},
        history::Record,
        roster::RosterReport,
    },
    managed::{Managed, link::purpose::Purpose},
    mutation::Mutant,
    outbox::BACKLOG_PAUSE,
};

/// The interval between hellos to each peer. Redis Sentinel uses two seconds.
const HELLO_PERIOD: Duration = Duration::from_secs(1);

/// A hello in managed mode: Redis Sentinel's fields, followed by the generation and the roster versions.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Hello {
    pub(crate) said: hello::Hello,
    pub(crate) master: SocketAddr,
    pub(crate) generation: u64,
    pub(crate) roster: RosterReport,
    /// The master's replication history. It is sent only to peers that may not know this master yet.
    history: Option<Record>,
}

impl Hello {
    /// Parses Redis Sentinel's fields and `generation,roster,roster-in-force[,history]`. Hosts must be IP addresses.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let (said, mut more) = hello::Hello::read(text)?;
        said.host.parse::<IpAddr>().ok()?;
        Some(Self {
            master: SocketAddr::new(said.master_host.parse().ok()?, said.master_port),
            generation: more.next()?.parse().ok()?,
            roster: RosterReport {
                holds: more.next()?.parse().ok()?,
                in_force: more.next()?.parse().ok()?,
                epoch: said.current_epoch,
            },
            history: Record::read(&more.collect::<Vec<_>>().join(",")),
            said,
        })
    }

    fn print(&self) -> String {
        let RosterReport {
            holds, in_force, ..
        } = self.roster;
        let text = format!("{},{},{holds},{in_force}", self.said, self.generation);
        match &self.history {
            Some(history) => format!("{text},{history}"),
            None => text,
        }
    }

    /// Generation and epoch of the master it names.
    pub(crate) fn configured(&self) -> (u64, u64) {
        (self.generation, self.said.config_epoch)
    }
}

impl Managed {
    /// Sends a hello to each peer that is due for one.
    pub(crate) fn send_hellos(&mut self) {
        let address = self.durable.roster.address_of(&self.durable.id);
        let (Some(address), Some(master)) = (address, self.durable.master) else {
            return self
                .peers
                .skip_hellos(self.now, self.now.after(HELLO_PERIOD));
        };
        if !self.durable.memory {
            return;
        }
        // A master that this Duke promoted is backed by durable votes, even if this Duke crashes now. The hello can
        // therefore be sent while the new master is still being written to disk.
        let is_news = self.last_promotion.is_own()
            && self.outbox.is_last(self.last_promotion.saved())
            && self.is_durable(self.peers.roster_saved);
        if !is_news && self.outbox.is_backed_up() {
            let next = self.now.after(BACKLOG_PAUSE);
            return self.peers.skip_hellos(self.now, next);
        }
        let due = self
            .peers
            .take_hello_turns(self.now, self.now.beat(HELLO_PERIOD));
        if due.is_empty() {
            return;
        }
        let said = hello::Hello {
            host: address.ip().to_string(),
            port: address.port(),
            id: self.durable.id.clone(),
            current_epoch: self.durable.current_epoch,
            name: self.settings.group.clone(),
            master_host: master.ip().to_string(),
            master_port: master.port(),
            config_epoch: self.durable.config_epoch,
        };
        let hello = Hello {
            said,
            master,
            generation: self.durable.generation,
            roster: self.durable.roster.report(self.durable.current_epoch),
            history: None,
        };
        let purpose = if is_news {
            Purpose::News
        } else {
            Purpose::Nothing
        };
        for id in due {
            self.greet(&id, &hello, purpose);
        }
    }

    /// Sends a hello to one peer. A peer that may not know this master first gets a hello with the history. The plain
    /// hello always follows, because older releases of Duke cannot parse the longer one.
    fn greet(&mut self, id: &str, hello: &Hello, purpose: Purpose) {
        let last = self.peers.get(id).and_then(|peer| peer.hello.as_ref());
        if last.is_none_or(|last| last.configured() < hello.configured())
            && let history @ Some(_) = self.history.record()
        {
            let long = Hello {
                history,
                ..hello.clone()
            };
            self.ask_peer(id, purpose, &["PUBLISH", CHANNEL, &long.print()]);
        }
        self.ask_peer(id, purpose, &["PUBLISH", CHANNEL, &hello.print()]);
    }

    /// Handles another Duke's hello. One from a non-member cannot change the master or the epoch.
    pub(crate) fn hear(&mut self, hello: &Hello) {
        self.hear_roster(hello);
        let (said, id) = (&hello.said, &hello.said.id);
        let known = self.peers.get_mut(id);
        let Some(peer) = known.filter(|_| said.name == self.settings.group) else {
            tracing::warn!(%id, "ignored a hello from a Duke that is not a member");
            return;
        };
        peer.record_hello(self.now, hello, self.durable.configured());
        self.announce_peers();
        // A Duke without election state recovers it from a majority, and adopts nothing from a single hello.
        let older = hello.generation < self.durable.generation;
        let trusted = older && self.broken.is(Mutant::HearOlderGenerations);
        if !self.durable.memory || (older && !trusted) {
            return;
        }
        if !self.is_believable(hello) {
            let (epoch, generation) = (said.current_epoch, hello.generation);
            tracing::warn!(%id, epoch, generation, "ignored a hello with an implausible epoch or generation");
            return;
        }
        let reseeded = hello.generation > self.durable.generation;
        if !reseeded && !self.hear_epoch(said.current_epoch) {
            return;
        }
        let newer = trusted
            || said.config_epoch > self.durable.config_epoch
            || (self.durable.master != Some(hello.master)
                && self.broken.is(Mutant::HearOlderMasters));
        if reseeded || newer || self.is_outvoted(hello) {
            let unsaved = self.durable.change(|state| {
                state.configure(hello.configured());
                state.raise_epoch(said.current_epoch);
            });
            self.publish_peer("+config-update-from", id);
            if reseeded {
                self.history.forget();
            }
            self.adopt(hello.master, hello.history.as_ref(), unsaved);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hello_is_read_as_it_was_printed() {
        let said = format!("10.0.0.4,26379,{},7,lake,10.0.0.1,6379,6", "c".repeat(40));
        let hello = Hello {
            said: hello::Hello::read(&said).unwrap().0,
            master: "10.0.0.1:6379".parse().unwrap(),
            generation: 2,
            roster: RosterReport {
                holds: "2.8.ab".parse().unwrap(),
                in_force: "2.7.cd".parse().unwrap(),
                epoch: 7,
            },
            history: None,
        };
        assert_eq!(hello.print(), format!("{said},2,2.8.ab,2.7.cd"));
        let long = format!("{},master,b,a,7,100/a,7", hello.print());
        assert_eq!(Hello::read(&long).unwrap().print(), long);
        let unknown = Hello::read(&format!("{},1", hello.print()));
        assert_eq!(
            unknown.as_ref(),
            Some(&hello),
            "a later version may say more"
        );
        assert_eq!(Hello::read(&hello.print()), Some(hello));
        assert_eq!(Hello::read("10.0.0.4,26379,x"), None);
    }
}
