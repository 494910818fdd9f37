//! What a story commands: the swarm's faults, each until the story ends it, an operator that does only what it is
//! told, and clients; and who is what.

pub(super) mod nonsense;
#[cfg(test)]
mod truth;
mod writer;

use std::net::SocketAddr;

use duke_core::driver::Event as Happening;
use duke_resp::Frame;

use super::{
    Event, World,
    caller::{AGENT, Callers, DUKE},
    duke::Duke,
    operator::OPERATOR,
};
use crate::{
    cluster::Flavor,
    disk::MASTER,
    fault::{Fault, Kind, Undo},
    mutant::Mutation,
    network::Host,
    options::{Group, Options},
    queue::{Micros, SECOND},
    server::{Backlog, Change, Persistence, Rejection, Role},
};

/// So long lasts what a story ends itself.
const LASTING: Micros = 1_000_000 * SECOND;
/// How long somebody waits for a Duke's answer, which may have to wait for its disk.
const PATIENCE: Micros = 5 * SECOND;
/// The number of a client that no story can name.
const PROBER: usize = 256;

impl World {
    /// A group in which nothing happens by chance.
    pub(crate) fn scripted(
        (group, shard): (Group, Option<Flavor>),
        dukes: usize,
        nodes: usize,
        mutation: Option<Mutation>,
    ) -> Self {
        let options = Options {
            group,
            shard,
            clients: 0,
            down_after: 1_000,
            hands_over: true,
            mutation,
            ..Options::small(0, dukes, nodes)
        };
        let mut world = Self::new(options, true);
        world.queue.extract(|event| matches!(event, Event::Operate));
        // A story decides which snapshots there are.
        for server in &mut world.nodes {
            server.save_time = None;
        }
        world
    }

    /// The host of this name, or the Duke that replaces the master.
    pub(crate) fn host(&self, name: &str) -> Option<Host> {
        let leads = |duke: &Duke| duke.view().is_some_and(|view| view.leads.is_some());
        if name == "leader" {
            return self.dukes.iter().position(leads);
        }
        let mut hosts = 0..self.options.dukes + self.options.nodes;
        hosts.find(|host| self.name(*host) == name)
    }

    fn node(&self, host: Host) -> usize {
        host.checked_sub(self.options.dukes)
            .expect("the script names a data node")
    }

    // --- faults ---

    /// Something goes wrong with the first host, or between the two.
    pub(crate) fn spoil(&mut self, kind: Kind, hosts: [Host; 2]) {
        let [duke, _] = hosts;
        self.strike(Fault {
            duke,
            node: duke.saturating_sub(self.options.dukes),
            hosts,
            time: LASTING,
            // Somebody else's server lets everybody in.
            number: 2,
            ..Fault::new(kind)
        });
    }

    /// The machine of a server runs in short slices for so long.
    pub(crate) fn starve(&mut self, host: Host, time: Micros) {
        self.strike(Fault {
            node: self.node(host),
            time,
            ..Fault::new(Kind::StarveMachine)
        });
    }

    /// A process dies, and what a Duke's disk was writing with it; `emptied` if its disk is lost, too.
    pub(crate) fn kill(&mut self, host: Host, emptied: bool) {
        if host < self.options.dukes {
            self.crash_duke(host, self.now + LASTING, emptied, false);
            self.examine(false, None);
        } else {
            let kind = if emptied {
                Kind::EmptyNode
            } else {
                Kind::KillNode
            };
            self.spoil(kind, [host; 2]);
        }
    }

    /// What went wrong ends now, if it is what this verb ends; false if there is no such thing.
    pub(crate) fn restore(&mut self, verb: &str, host: Host) -> bool {
        let dukes = self.options.dukes;
        let ends = |undo: &Undo| match (verb, undo) {
            ("heal", Undo::Mend(_)) => true,
            ("start", Undo::StartDuke(duke, _)) | ("mend", Undo::MendDisk(duke)) => *duke == host,
            ("start", Undo::StartNode { node, .. })
            | ("unlock", Undo::Admit(node))
            | ("give", Undo::Give(node)) => dukes + node == host,
            ("thaw", Undo::Thaw(frozen)) => *frozen == host,
            _ => false,
        };
        let over = self
            .queue
            .extract(|event| matches!(event, Event::Undo(undo) if ends(undo)));
        let is_any = !over.is_empty();
        for event in over {
            self.happen(event);
        }
        is_any
    }

    /// A firewall refuses one's connections to a node that lives.
    pub(crate) fn shut_out(&mut self, who: Host, from: Host) {
        self.reject_from(who, from);
        self.examine(false, None);
    }

    /// No firewall stands before a node any more.
    pub(crate) fn open_up(&mut self, host: Host) {
        self.allow(self.node(host));
        self.examine(false, None);
    }

    /// All connections between two hosts end.
    pub(crate) fn reset_between(&mut self, one: Host, other: Host) {
        let all = self.network.connections();
        let between = all.filter(|it| it.ends == [one, other] || it.ends == [other, one]);
        for id in between.map(|it| it.id).collect::<Vec<_>>() {
            self.reset_connection(id);
        }
        self.examine(true, None);
    }

    /// A name leads to this host from now on.
    pub(crate) fn register(&mut self, name: &str, host: Host) {
        self.host_names.insert(name.to_owned(), host);
    }

    /// A host's packets take so much longer from now on.
    pub(crate) fn delay_packets(&mut self, host: Host, time: Micros) {
        self.network.lag[host] = time;
    }

    /// A node can give nobody just what that one lacks.
    pub(crate) fn trim_backlog(&mut self, host: Host) {
        let node = self.node(host);
        self.nodes[node].backlog = Backlog::From(u64::MAX);
    }

    /// A Duke's disk takes so long from now on.
    pub(crate) fn slow_down(&mut self, duke: usize, time: Micros) {
        self.dukes[duke].slow = time;
    }

    /// Each sync of a Duke's disk takes so much longer from now on.
    pub(crate) fn delay_syncs(&mut self, duke: usize, time: Micros) {
        self.dukes[duke].busy = time;
    }

    /// A node that was just started reads a large data set, or has read it.
    pub(crate) fn load(&mut self, host: Host, loaded: bool) {
        let node = self.node(host);
        if loaded {
            return self.loaded(node, self.nodes[node].life);
        }
        self.queue.extract(
            |event| matches!(event, Event::Loaded { node: loading, .. } if *loading == node),
        );
    }

    /// A node's disk has a snapshot of what it holds now, with the name of its history.
    pub(crate) fn snapshot(&mut self, host: Host) {
        let node = self.node(host);
        let server = &mut self.nodes[node];
        server.persistence = Persistence::Snapshot;
        server.store();
    }

    /// A node's agent delays writes, as it does while a fork runs short of memory. A replica lags meanwhile.
    pub(crate) fn pace(&mut self, host: Host, time: Micros) {
        let node = self.node(host);
        let server = &mut self.nodes[node];
        if server.role != Role::Master {
            server.hold.lag.get_or_insert_default();
        }
        let pause = server.hold.pause(self.now + time);
        self.follow_up(node, pause);
    }

    /// A node's users have no right to hold its clients' writes.
    pub(crate) fn forbid_pause(&mut self, host: Host) {
        let node = self.node(host);
        self.nodes[node].hold.allowed = false;
    }

    /// A node names its history anew, as a master does that drops its backlog, and begins another one for its next replica.
    pub(crate) fn rename(&mut self, host: Host) {
        let node = self.node(host);
        let server = &mut self.nodes[node];
        server.backlog = Backlog::None(server.offset());
        server.begin_copy(&mut self.history);
    }

    pub(crate) fn rank(&mut self, host: Host, priority: u32) {
        let node = self.node(host);
        self.nodes[node].priority = priority;
        self.nodes[node].changed();
    }

    /// A node's disk is full, or has room again.
    pub(crate) fn fill(&mut self, host: Host, is_full: bool) {
        let node = self.node(host);
        self.nodes[node].is_full = is_full;
        self.examine(false, None);
    }

    /// A node refuses the Dukes' PING, and answers their other commands.
    pub(crate) fn deny_ping(&mut self, host: Host) {
        let node = self.node(host);
        self.nodes[node].denies_ping = true;
        self.examine(false, None);
    }

    /// The Dukes may request a snapshot of a node, which takes so long.
    pub(crate) fn allow_save(&mut self, host: Host, time: Micros) {
        let node = self.node(host);
        self.nodes[node].save_time = Some(time);
    }

    /// A server is filled to a `maxmemory` of so many MiB.
    pub(crate) fn set_maxmemory(&mut self, host: Host, mebibytes: u32) {
        let node = self.node(host);
        self.nodes[node].maxmemory = u64::from(mebibytes) << 20;
        self.nodes[node].changed();
    }

    /// A node is at `maxclients` and rejects the Dukes' new connections, or accepts them again.
    pub(crate) fn saturate(&mut self, host: Host, rejection: Option<Rejection>) {
        let node = self.node(host);
        self.nodes[node].rejection = rejection;
    }

    // --- people ---

    /// Somebody has a node follow another, or nobody, without a Duke's knowledge.
    pub(crate) fn point(&mut self, host: Host, master: Option<Host>) {
        let node = self.node(host);
        if let Some(master) = master {
            self.misdirect(node, self.address_of(master));
        } else if self.nodes[node].lead(&mut self.history) {
            self.role_changed(node, Change::Leads);
        }
    }

    /// The operator looks once, and tells the Dukes who belongs to the group; it begins anew with `master`, if any.
    pub(crate) fn look_after(&mut self, master: Option<Host>) {
        let wanted = self.operator.wanted();
        let reached = self.meet(&wanted);
        self.feed(&wanted, u64::MAX);
        self.send_slots(&reached);
        if let Some(master) = master {
            self.begin_anew(self.node(master), &wanted, &reached);
        }
    }

    /// What a Duke answers somebody, or what it does instead.
    pub(crate) fn consult(
        &mut self,
        who: &str,
        duke: usize,
        words: &[&str],
    ) -> Result<Frame, &'static str> {
        let user = match who {
            "operator" => Some(OPERATOR),
            "peer" => Some(DUKE),
            "agent" => Some(AGENT),
            _ => None,
        };
        let orders = words
            .iter()
            .any(|word| matches!(*word, "DISKFULL" | "FAILOVER" | "HANDOVER" | "SWITCHOVER"));
        if orders && (user.is_some() || self.is_open()) {
            self.oracle.ordered_failover(duke);
        }
        if words.ends_with(&["durability", "bounded"]) {
            self.oracle.bound_loss();
        }
        let client = self.introduce(duke, user, words).ok_or("nothing")?;
        let end = self.now + PATIENCE;
        self.dukes[duke].callers.asking = Some(client);
        self.hear(duke, client, &[words]);
        let waits = |callers: &Callers| callers.asking.is_some() && callers.answers.is_empty();
        while waits(&self.dukes[duke].callers) && self.step(end) {}
        let callers = &mut self.dukes[duke].callers;
        let answer = std::mem::take(&mut callers.answers).into_iter().next();
        let instead = callers.asking.take().map_or("by hanging up", |_| "nothing");
        self.give(duke, Happening::Left { client });
        answer.ok_or(instead)
    }

    /// The operator gives every Duke a setting; false if one does not take it.
    pub(crate) fn set_everywhere(&mut self, name: &str, value: &str) -> bool {
        let words = ["SENTINEL", "SET", MASTER, name, value];
        (0..self.options.dukes)
            .all(|duke| self.consult("operator", duke, &words) == Ok(Frame::ok()))
    }

    /// A client that stays connected says these words.
    pub(crate) fn client_says(&mut self, duke: usize, client: u8, words: &[String]) {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        if let Some(id) = self.asker(duke, client.into()) {
            self.hear(duke, id, &[&words]);
        }
    }

    /// It goes away.
    pub(crate) fn client_leaves(&mut self, duke: usize, client: u8) {
        if let Some(client) = self.asker(duke, client.into()) {
            self.give(duke, Happening::Left { client });
        }
    }

    /// A client asks each Duke for the master twice at once. The directory may answer the first question, but not the one behind a PING.
    /// Both answers have to be the same, and to come at the same time.
    pub(crate) fn probe_directories(&mut self) {
        let question: &[&str] = &["SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER];
        for duke in 0..self.options.dukes {
            let Some(client) = self.asker(duke, PROBER).filter(|_| !self.frozen[duke]) else {
                continue;
            };
            self.tick(duke);
            let answers = self.listen_for(duke, client, &[question, &["PING"], question]);
            // Without any answer the first question waits for the disk, too.
            let is_same = answers.is_empty() || answers.first() == answers.get(2);
            assert!(is_same, "d{} answers {answers:?}", duke + 1);
        }
    }

    /// Somebody orders a failover with these further words, and goes away.
    pub(crate) fn order_unanswered(&mut self, duke: usize, how: &[&str]) {
        self.oracle.ordered_failover(duke);
        self.ask(
            duke,
            None,
            &[&["SENTINEL", "FAILOVER", MASTER], how].concat(),
        );
    }

    // --- who is what ---

    /// How many acknowledged writes each node holds, or held when it died.
    pub(crate) fn held_writes(&self) -> Vec<usize> {
        let nodes = self.nodes.iter();
        nodes.map(|it| self.history.held_writes(it.place)).collect()
    }

    /// Tells who is what.
    pub(crate) fn show(&mut self) {
        for (node, writes) in self.held_writes().into_iter().enumerate() {
            let (server, host) = (&self.nodes[node], self.options.dukes + node);
            let is = match server.role {
                _ if server.squatter.is_some() => "somebody else's server".to_owned(),
                _ if !server.alive => format!("dead, writes: {writes}"),
                _ if self.frozen[host] => format!("frozen, writes: {writes}"),
                _ if server.loading => "reading its data".to_owned(),
                Role::Master => format!("master, writes: {writes}"),
                Role::Replica { master, .. } => {
                    let touch = server.in_touch().map_or("not in touch", |_| "in touch");
                    format!("follows {master}, {touch}, writes: {writes}")
                }
            };
            self.tell(format_args!("n{} {is}", node + 1));
        }
        for duke in 0..self.options.dukes {
            let is = match self.dukes[duke].view() {
                None => "dead".to_owned(),
                Some(_) if self.frozen[duke] => "frozen".to_owned(),
                Some(view) if !view.memory => "without memory".to_owned(),
                Some(view) => {
                    let master = view.master.map_or_else(String::new, |at| at.to_string());
                    format!("names {master}, epoch {}", view.current_epoch)
                }
            };
            self.tell(format_args!("d{} {is}", duke + 1));
        }
    }

    /// Everybody's name, id and address. Only Dukes that run have an id; a node's is that of its last process.
    pub(crate) fn everybody(&self) -> Vec<(String, String, SocketAddr)> {
        let hosts = 0..self.options.dukes + self.options.nodes;
        let known = |host: Host| {
            let view = self.dukes.get(host).and_then(Duke::view);
            let node = host.checked_sub(self.options.dukes);
            let process = node.map(|node| self.nodes[node].run_id());
            let id = view.map(|view| view.id.to_owned()).or(process);
            let id = id.unwrap_or_default();
            (self.name(host), id, self.address_of(host))
        };
        hosts.map(known).collect()
    }

    /// Adds a line to the log.
    pub(crate) fn note(&mut self, line: &str) {
        self.tell(format_args!("{line}"));
    }

    /// The list of Dukes that the first one holds.
    pub(crate) fn roster(&self) -> String {
        let view = self.dukes[0].view();
        let roster = view.and_then(|view| view.roster);
        roster.map_or_else(String::new, |roster| roster.version().to_string())
    }

    /// Lets time pass, also behind a broken promise.
    pub(crate) fn run(&mut self, time: Micros) {
        let end = self.now + time;
        while self.step(end) {}
        self.now = end;
    }

    /// Lets time pass until something is told that has these words in it.
    pub(crate) fn run_until_told(&mut self, words: &str, end: Micros) {
        let mut from = self.log().len();
        while !self.log()[from..].contains(words) {
            from = self.log().len();
            if !self.step(end) {
                return self.tell(format_args!("nobody tells '{words}'"));
            }
        }
    }
}
