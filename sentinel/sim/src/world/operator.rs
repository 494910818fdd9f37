//! The operator, as far as Dukes notice: it tells them who belongs to the group, and gives a group
//! that lost its memory a new beginning. Looks at everybody it reaches, at once and truly; records
//! what it decided, so that it never goes back.

use std::collections::VecDeque;

use duke_resp::Frame;

use super::{
    World,
    roster::{Place, list},
};
use crate::{
    queue::{MILLI, SECOND},
    server::{Change, Role, Server, nowhere},
};

/// Between two looks at the group.
const PERIOD: u64 = 500 * MILLI;
/// How long whoever was master last is waited for before another node is chosen.
const PATIENCE: u64 = 6 * SECOND;
/// How long the Dukes may have said that nobody is fit to be master until somebody orders the operator to begin
/// anew with what there is.
const ACCEPTED_LOSS: u64 = 15 * SECOND;
/// The operator's place among those who may log in.
pub(super) const OPERATOR: usize = 1;
/// So many of its last orders may come once more.
const SAID_MAX: usize = 48;

/// What the operator remembers.
#[derive(Debug)]
pub(super) struct Operator {
    /// Who is at each Duke's place.
    pub(super) places: Vec<Place>,
    /// Who was wanted before that changed.
    pub(super) former: Vec<usize>,
    /// So many requests more until it stops, if it is about to.
    pub(super) requests_left: Option<u64>,
    /// What it said last, and to whom.
    pub(super) said: VecDeque<(usize, Vec<String>)>,
    /// The name of each Duke, as it last said it.
    names: Vec<String>,
    seed: Option<Seed>,
    /// The highest epoch it ever saw.
    epoch: u64,
    /// Since when the group is without memory.
    leaderless: Option<u64>,
    /// Since when a majority has said that nobody is fit to be master.
    stuck: Option<u64>,
}

/// A beginning it gave the group.
#[derive(Clone, Copy, Debug)]
struct Seed {
    generation: u64,
    epoch: u64,
}

impl Operator {
    /// An operator that wants the first `wanted` of so many Dukes.
    pub(super) fn new(dukes: usize, wanted: usize) -> Self {
        let place = |duke| {
            if duke < wanted {
                Place::Wanted
            } else {
                Place::Free
            }
        };
        Self {
            places: (0..dukes).map(place).collect(),
            former: Vec::new(),
            requests_left: None,
            said: VecDeque::new(),
            names: vec![String::new(); dukes],
            seed: None,
            epoch: 0,
            leaderless: None,
            stuck: None,
        }
    }

    /// The Dukes' names, as they last said them.
    pub(super) fn names(&self) -> &[String] {
        &self.names
    }

    /// Who is wanted is about to change.
    pub(super) fn remember_wanted(&mut self) {
        self.former = self.wanted();
    }

    /// Its process ended: it knows only what is on record.
    pub(super) fn forget(&mut self) {
        self.leaderless = None;
        self.stuck = None;
    }
}

impl World {
    /// The name of a Duke, as it last said it.
    pub(super) fn name_of(&self, duke: usize) -> &str {
        &self.operator.names[duke]
    }

    pub(crate) fn operator_host(&self) -> usize {
        self.options.dukes + self.options.nodes + self.options.clients
    }

    /// The operator looks after the group.
    pub(super) fn operate(&mut self) {
        self.plan_operation(PERIOD);
        let wanted = self.operator.wanted();
        let reached = self.meet(&wanted);
        let stuck = reached.iter().filter(|duke| {
            let view = self.dukes[**duke].view();
            view.is_some_and(|view| view.nobody_fit)
        });
        let stuck = stuck.count();
        if wanted.iter().any(|duke| self.name_of(*duke).is_empty()) {
            return;
        }
        self.feed(&wanted, u64::MAX);
        self.operate_shard(&wanted, &reached);
        let unreached = wanted.len() - reached.len();
        let majority = wanted.len() / 2 + 1;
        let brainless = self.is_brainless(unreached);
        let now = self.now;
        // Fewer than a majority who find nobody fit keep the group without a master, if their votes are needed.
        let needed = majority.max(self.options.quorum);
        let is_stuck = stuck >= majority || (stuck > 0 && reached.len() - stuck < needed);
        let since = self.operator.stuck.filter(|_| is_stuck);
        self.operator.stuck = is_stuck.then(|| since.unwrap_or(now));
        let accepted = since.is_some_and(|since| now - since > ACCEPTED_LOSS);
        if (brainless || accepted || self.is_orphaned()) && reached.len() >= majority {
            self.seed(&wanted, &reached, accepted);
        } else {
            self.operator.leaderless = None;
        }
    }

    /// Which of these Dukes it reaches; it learns their names and epochs.
    pub(super) fn meet(&mut self, wanted: &[usize]) -> Vec<usize> {
        let mut reached = wanted.to_vec();
        reached.retain(|duke| self.is_heard(*duke));
        for &duke in &reached {
            if let Some(view) = self.dukes[duke].view() {
                view.id.clone_into(&mut self.operator.names[duke]);
                self.operator.epoch = self.operator.epoch.max(view.current_epoch);
            }
        }
        reached
    }

    /// Whether every server there is was started anew and follows nothing: Dukes promote none of these
    /// but the master itself.
    fn is_orphaned(&self) -> bool {
        let mut living = self
            .nodes
            .iter()
            .filter(|server| server.alive && !self.lost[server.host]);
        let blank = |server: &Server| matches!(server.role, Role::Replica { master, .. } if master == nowhere());
        let master = self.believed_master();
        let serves = master.is_some_and(|master| {
            let server = &self.nodes[master];
            server.alive && !self.lost[server.host]
        });
        !serves && living.clone().next().is_some() && living.all(blank)
    }

    /// Says something to a Duke, unless the operator ends before that.
    pub(super) fn order(&mut self, duke: usize, words: &[String]) {
        match &mut self.operator.requests_left {
            Some(0) => return,
            Some(left) => *left -= 1,
            None => {}
        }
        self.operator.said.push_back((duke, words.to_vec()));
        if self.operator.said.len() > SAID_MAX {
            self.operator.said.pop_front();
        }
        self.obey_operator(duke, words);
    }

    /// A Duke hears an order in the operator's name.
    pub(super) fn obey_operator(&mut self, duke: usize, words: &[String]) {
        let seeds = words[1] == "SEED";
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        self.oracle.seeds(seeds.then_some(duke));
        let answer = self.ask(duke, Some(OPERATOR), &words);
        self.oracle.seeds(None);
        // A beginning that comes once more is answered kindly, and changes no list that has followed its own.
        let roster = self.dukes[duke].view().and_then(|view| view.roster);
        let is_repeated = seeds && roster.is_some_and(|roster| roster.version().number > 1);
        if words[1] != "NODES" && !is_repeated && !matches!(answer, Some(Frame::Error(_))) {
            let names = words.iter().filter_map(|word| word.split_once('@'));
            let names = names.map(|(name, _)| name.to_owned());
            self.oracle.told(duke, names.collect());
        }
        if let Some(Frame::Error(text)) = answer {
            let text = String::from_utf8_lossy(&text).into_owned();
            self.tell(format_args!("d{} refused {}: {text}", duke + 1, words[1]));
        } else if self.is_logging() {
            self.tell(format_args!(
                "d{} is told {}",
                duke + 1,
                words[1..].join(" ")
            ));
        }
    }

    /// Gives the group a beginning; at once with whoever there is, if the loss was accepted.
    fn seed(&mut self, wanted: &[usize], reached: &[usize], accepted: bool) {
        if self.operator.requests_left == Some(0) {
            return;
        }
        let since = *self.operator.leaderless.get_or_insert(self.now);
        if let Some(node) = self.chosen(accepted || self.now - since > PATIENCE) {
            self.begin_anew(node, wanted, reached);
        }
    }

    /// The group begins anew with this master.
    pub(super) fn begin_anew(&mut self, node: usize, wanted: &[usize], reached: &[usize]) {
        let master = self.nodes[node].address;
        let generation = self.operator.seed.map_or(1, |seed| seed.generation + 1);
        // Always a new generation: whether the last one was taken up and forgotten nobody can tell.
        let seed = Seed {
            generation,
            epoch: self.operator.epoch + 1,
        };
        self.operator.seed = Some(seed);
        self.operator.epoch = self.operator.epoch.max(seed.epoch);
        self.oracle.seeded(seed.generation, seed.epoch);
        if self.shard.is_some() {
            self.bootstrap_in_cluster(node);
        } else if self.nodes[node].lead(&mut self.history) {
            self.role_changed(node, Change::Leads);
        }
        self.confirmed
            .begin_anew(&self.history, self.nodes[node].place);
        let text = self.name(self.nodes[node].host);
        self.tell(format_args!(
            "operator seeds {text}, generation {}, epoch {}",
            seed.generation, seed.epoch
        ));
        let mut words = vec![
            "DUKE".to_owned(),
            "SEED".to_owned(),
            seed.generation.to_string(),
            master.ip().to_string(),
            master.port().to_string(),
            seed.epoch.to_string(),
        ];
        let quorum = self.quorum(wanted.len());
        words.extend(list(&self.members(wanted), quorum));
        for &duke in reached {
            self.order(duke, &words);
        }
    }

    /// The node with the best claim: a master others follow, a replica that was in touch, whoever
    /// has most, in this order; the master it last made is waited for unless `at_last`.
    fn chosen(&self, at_last: bool) -> Option<usize> {
        let here = self.operator_host();
        let reached = |node: &usize| {
            let server = &self.nodes[*node];
            server.alive && !server.loading && self.is_conversation_possible(here, server.host)
        };
        let first_time = self.operator.seed.is_none();
        let best = (0..self.nodes.len()).filter(reached).max_by_key(|node| {
            let server = &self.nodes[*node];
            let master = server.role == Role::Master;
            let rank = match (master, server.synced) {
                (true, _) => 2,
                (false, true) => 1,
                (false, false) => 0,
            };
            (
                rank,
                server.followers.len(),
                self.history.depth(server.place),
                usize::MAX - node,
            )
        })?;
        let server = &self.nodes[best];
        let sure = server.role == Role::Master || server.synced;
        (sure || first_time || at_last).then_some(best)
    }
}
