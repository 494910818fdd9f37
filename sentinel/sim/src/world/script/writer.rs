//! The client of a story: it writes where it is told to, or wherever an agent would let it.

use super::World;
use crate::{
    history::Place,
    network::Host,
    queue::{MILLI, Micros},
    server::{Role, Server},
    world::node::WRITE_BYTES,
};

impl World {
    /// From one write to the next while a group [serves](Self::serve).
    pub(crate) const WRITE_PERIOD: Micros = 250 * MILLI;

    /// A client writes so often at a node.
    pub(crate) fn write(&mut self, host: Host, count: u8) {
        let node = self.node(host);
        let name = self.name(host);
        for _ in 0..count {
            let (now, needed) = (self.now, self.options.min_replicas);
            let server = &mut self.nodes[node];
            if !server.alive || self.frozen[host] || server.is_paused(now) {
                return self.tell(format_args!("{name} lets a write wait"));
            }
            match server.write(now, WRITE_BYTES, needed) {
                Ok(place) => {
                    self.history.write(place);
                    self.history.acknowledge(now, place);
                }
                Err(refusal) => {
                    return self.tell(format_args!("{name} refuses a write: {refusal}"));
                }
            }
        }
        self.stream(node);
    }

    /// Lets time pass while a client writes. `look` is called after each event, and after each write with the place of that.
    pub(crate) fn serve(&mut self, time: Micros, mut look: impl FnMut(&Self, Option<Place>)) {
        let end = self.now + time;
        while self.now < end {
            let beat = (self.now + 1).next_multiple_of(Self::WRITE_PERIOD);
            while self.step(beat.min(end)) {
                look(self, None);
            }
            self.now = beat.min(end);
            if self.now == beat {
                let write = self.write_under_lease();
                look(self, write);
            }
        }
    }

    /// A client writes once, if a master has its lease. Returns where that write ends.
    fn write_under_lease(&mut self) -> Option<Place> {
        let node = self.nodes.iter().position(|it| self.has_lease(it))?;
        self.write(self.nodes[node].host, 1);
        Some(self.nodes[node].place)
    }

    /// Whether a server takes writes, and a majority of the Dukes or all other servers stand by it.
    fn has_lease(&self, master: &Server) -> bool {
        let is_near = |host| self.is_conversation_possible(host, master.host);
        let names = |duke: &usize| {
            let view = self.dukes[*duke].view();
            is_near(*duke) && view.is_some_and(|view| view.master == Some(master.address))
        };
        let follows = |it: &Server| it.alive && it.in_touch() == Some(master.address);
        let mut others = self.nodes.iter().filter(|it| it.host != master.host);
        let is_backed = (0..self.options.dukes).filter(names).count() >= self.options.majority()
            || others.all(|it| is_near(it.host) && follows(it));
        let is_able = master.alive && !master.is_full && !master.is_paused(self.now);
        master.role == Role::Master && is_able && is_backed
    }
}
