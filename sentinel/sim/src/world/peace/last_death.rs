//! A failover within a bound that follows from the options: when a group has come to rest, whatever it went through, its
//! master dies once more. So nothing of the trouble may be left in any Duke that would keep it from acting.

use crate::{
    queue::{MILLI, Micros, SECOND},
    server::{Role, Server},
    world::World,
};

/// Between two looks whether there is a new master.
const LOOK: Micros = 5 * MILLI;
/// So many round trips, each with a write to disk, are allowed; a failover in one election takes five.
const STEPS: u64 = 40;

impl World {
    /// Kills the master of a group that has settled, or cuts its power. Says why it was not replaced in time, if it was not.
    pub(crate) fn miss_last_failover(&mut self) -> Option<String> {
        let old = self.believed_master().filter(|_| self.may_lose_master())?;
        if !self.replicates_promptly(old) {
            return self.oracle.broken().map(str::to_owned);
        }
        let has_power = self.options.seed.is_multiple_of(2);
        let (begun, bound) = (self.now, self.failover_bound());
        self.tell(format_args!("n{} dies for good", old + 1));
        self.disturb_until(begun + bound);
        self.kill_node(old, has_power);
        self.examine(false, None);
        while self.now - begun <= bound {
            self.run_until(self.now + LOOK);
            let new = self.believed_master().filter(|new| *new != old);
            let is_replaced = new.is_some_and(|new| self.nodes[new].role == Role::Master);
            if is_replaced || self.oracle.broken().is_some() {
                return self.oracle.broken().map(str::to_owned);
            }
        }
        let (name, bound) = (old + 1, bound / MILLI);
        Some(format!(
            "n{name} died, and was not replaced within {bound} ms"
        ))
    }

    /// Whether enough servers would be left, and all of them obey.
    fn may_lose_master(&self) -> bool {
        let is_there = |server: &&Server| !self.lost[server.host];
        let replicas = self.nodes.iter().filter(is_there).count() - 1;
        let confirmations = self.options.confirmations;
        let needed = confirmations.map_or(1, |count| self.nodes.len() - count);
        replicas >= needed && !self.nodes.iter().any(|server| server.hold.refuses_next)
    }

    /// Whether replicas get what the master has within a moment. After losses a connection may stand and still bring nothing
    /// for a while: who has lagged for long does not take a master's place at once.
    fn replicates_promptly(&mut self, master: usize) -> bool {
        let end = self.nodes[master].place;
        self.run_until(self.now + 2 * self.options.delay.1);
        let mut servers = self.nodes.iter().filter(|server| !self.lost[server.host]);
        servers.all(|server| server.place.branch == end.branch && server.place.offset >= end.offset)
    }

    /// How long a failover may take: the silence that is waited for, with a ping's period and a slow clock on top; elections,
    /// of which several may be split; and the time that Dukes give somebody whom they voted for in vain just before.
    fn failover_bound(&self) -> Micros {
        let options = &self.options;
        let silence = options.down_after * MILLI * 3 / 2;
        let elections = SECOND + STEPS * (2 * options.delay.1 + options.disk.1);
        let candidate = (2 * options.failover_timeout * MILLI).min(10 * SECOND) + 2 * SECOND;
        let awaited = self.oracle.last_vote_in_vain().map(|at| at + candidate);
        silence + elections + awaited.map_or(0, |end| end.saturating_sub(self.now))
    }
}
