//! Dukes of an open group in the world: what their files hold at first, how they start from them, and
//! what the oracle is shown of them.

use duke_core::{Engine, Time, driver::Event as Happening, sentinel_conf::Conf};

use super::{Event, World, duke::Duke};
use crate::{
    disk::MASTER,
    options::{Group, Options},
    queue::{MILLI, Micros},
    server::Witness,
};

/// Between two attempts of a disk that writes nothing.
const RETRY: Micros = 200 * MILLI;

impl World {
    /// The file somebody wrote for a Duke that never ran.
    pub(super) fn first_file(options: &Options) -> String {
        let master = Self::node_address(0);
        let password = if options.password {
            format!("sentinel auth-pass {MASTER} data\n")
        } else {
            String::new()
        };
        format!(
            "# Written by hand.\nport 26379\nsentinel deny-scripts-reconfig no\nsentinel monitor {MASTER} {} {} {}\n\
             sentinel down-after-milliseconds {MASTER} {}\nsentinel failover-timeout {MASTER} {}\n\
             sentinel parallel-syncs {MASTER} {}\n{password}",
            master.ip(),
            master.port(),
            options.quorum,
            options.down_after,
            options.failover_timeout,
            options.parallel_syncs
        )
    }

    /// An engine that starts from its Duke's file.
    pub(super) fn standalone_engine(&self, duke: usize, seed: u64, now: Time) -> Engine {
        let text = self.dukes[duke].disk.text().unwrap_or_default();
        let conf = Conf::read(text, &[]).expect("the engine reads what it wrote");
        Engine::standalone(conf, seed, now)
    }

    /// The servers of an open group: the first is master of the others from the beginning.
    pub(super) fn standalone_servers(&mut self) {
        let master = self.nodes[0].address;
        for server in &mut self.nodes {
            server.standalone(master);
        }
        self.oracle.begins_with(master);
    }

    pub(super) fn is_open(&self) -> bool {
        self.options.group == Group::Standalone
    }

    /// Shows the oracle what a Duke of an open group holds true now, before anything of it is said.
    pub(super) fn observe_standalone(&mut self, duke: usize) {
        let now = self.now;
        let one = &self.dukes[duke];
        let (Some(view), Some(kept)) = (one.standalone_view(), one.disk.kept()) else {
            return;
        };
        self.oracle
            .observe_standalone(duke, now, &view, kept, &self.nodes, &mut self.history);
    }

    /// Whether the group has not settled, or some Duke is about to replace its master.
    pub(super) fn is_replacing(&self) -> bool {
        let busy = |duke: &Duke| duke.standalone_view().is_some_and(|view| view.replaces);
        self.dukes.iter().any(busy) || self.unsettled().is_some()
    }

    /// A server's INFO came to a Duke; it was asked for in an election if `asked` says when.
    pub(super) fn informed(&mut self, duke: usize, witness: &Witness, asked: Option<u64>) {
        if self.is_open() {
            self.oracle.informed_standalone(duke, witness, asked);
        } else {
            self.oracle.informed(duke, witness, asked);
        }
    }

    /// A disk wrote nothing, and tries again as Duke's shell does.
    pub(super) fn write_again(&mut self, duke: usize) {
        let Some(sequence) = self.dukes[duke].disk.sequence() else {
            return;
        };
        let life = self.dukes[duke].life;
        self.queue
            .push(self.now + RETRY, Event::Written { duke, life });
        if !self.frozen[duke] {
            self.give(duke, Happening::SaveFailed(sequence));
            self.oracle.disk_fails(duke, true);
        }
    }

    /// Why a Duke of an open group does not know everybody yet, or does not remember them.
    pub(super) fn unacquainted(&self, duke: usize) -> Option<String> {
        let one = &self.dukes[duke];
        let view = one.standalone_view()?;
        let (dukes, nodes) = (self.options.dukes, self.options.nodes);
        let name = duke + 1;
        if view.sentinels != dukes || view.replicas + 1 != nodes {
            let (dukes, nodes) = (view.sentinels, view.replicas + 1);
            return Some(format!("d{name} knows {dukes} Dukes and {nodes} nodes"));
        }
        let kept = one.disk.kept()?;
        if kept.dukes != dukes || kept.master != view.belief.master {
            return Some(format!("d{name} has not written down what it knows"));
        }
        None
    }
}
