//! Faults of a whole machine, which hit a server and a Duke at the same moment.
//!
//! The server, the Duke and the client with the same number share a machine. A failed master thus takes a voter with it, and a
//! partitioned one keeps a Duke that reports it as healthy.

use super::{Event, World, trouble::pick};
use crate::{
    fault::Undo,
    network::Host,
    queue::{MILLI, Micros, SECOND},
};

/// How long after a machine's return the other Dukes notice its dead connections. Real ones take minutes, but have far more places.
const KEEPALIVE: Micros = 5 * SECOND;
/// How long a starved machine runs between two stalls.
const TIME_SLICE: Micros = 5 * MILLI;
/// The possible lengths of its stalls: from one period of a CPU quota to nearly the default `down-after-milliseconds`.
const STALLS: [Micros; 3] = [95 * MILLI, 300 * MILLI, 900 * MILLI];

/// A machine that is short of CPU.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Starvation {
    node: usize,
    stall: Micros,
    end: Micros,
}

impl World {
    /// A server, and the Duke on its machine if it has one.
    fn processes_beside(&self, node: usize) -> Vec<Host> {
        let duke = Some(node).filter(|duke| *duke < self.options.dukes);
        duke.into_iter().chain([self.nodes[node].host]).collect()
    }

    /// One in four lost machines is replaced, and returns with empty disks.
    pub(super) fn lose_machine(&mut self, node: usize, end: Micros, number: u64) {
        let dukes = self.options.dukes;
        let connections = self.network.connections();
        let to_peers =
            connections.filter(|it| node < dukes && it.ends[0] == node && it.ends[1] < dukes);
        let expiry = Undo::Expire(to_peers.map(|it| it.id).collect());
        self.queue.push(end + KEEPALIVE, Event::Undo(expiry));
        for host in self.processes_beside(node) {
            self.cut_power(host, end, number.is_multiple_of(4));
        }
    }

    pub(super) fn freeze_machine(&mut self, node: usize, end: Micros) {
        for host in self.processes_beside(node) {
            self.freeze_until(host, end);
        }
    }

    pub(super) fn starve_machine(&mut self, node: usize, end: Micros, number: u64) {
        let stall = STALLS[pick(number, STALLS.len())];
        self.stall_machine(Starvation { node, stall, end });
    }

    /// Begins one stall, and schedules the next.
    pub(super) fn stall_machine(&mut self, starvation: Starvation) {
        if self.peace || self.now >= starvation.end {
            return;
        }
        let resume = starvation.end.min(self.now + starvation.stall);
        self.freeze_machine(starvation.node, resume);
        self.queue
            .push(resume + TIME_SLICE, Event::Starve(starvation));
        self.examine(false, None);
    }

    pub(super) fn isolate_machine(&mut self, node: usize, end: Micros) {
        let mut inside = self.processes_beside(node);
        if node < self.options.clients {
            inside.push(self.options.dukes + self.options.nodes + node);
        }
        self.isolate(&inside, end);
    }
}
