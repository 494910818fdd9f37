//! A group whose Dukes change: pods that take others' place, more or fewer of them, former Dukes that live on and
//! know nothing of it, and operators that tell of it late, half, twice, or of a time that is over.

use rand::RngExt as _;

use super::{Event, World, operator::Operator, roster::Place};
use crate::{fault::Undo, network::Host, queue::Micros};

/// So many Dukes more or less than at first.
const STEPS_MAX: usize = 2;

impl Operator {
    /// The places of the Dukes that are wanted.
    pub(super) fn wanted(&self) -> Vec<usize> {
        let all = self.places.iter().enumerate();
        let wanted = all.filter(|(_, place)| **place == Place::Wanted);
        wanted.map(|(duke, _)| duke).collect()
    }

    fn free(&self) -> Option<usize> {
        self.places.iter().position(|place| *place == Place::Free)
    }
}

impl World {
    /// Whether a Duke is wanted.
    pub(super) fn belongs(&self, duke: usize) -> bool {
        self.operator.places[duke] == Place::Wanted
    }

    /// Whether there is no Duke at a place, nor is one to come back.
    pub(super) fn is_free(&self, duke: usize) -> bool {
        self.operator.places[duke] == Place::Free
    }

    /// Other pods take the place of a Duke, or of all.
    pub(super) fn replace_dukes(&mut self, duke: usize, end: Micros, number: u64) {
        let all = number.is_multiple_of(8);
        let wanted = self.operator.wanted();
        let leaving = wanted.into_iter().filter(|other| all || *other == duke);
        for duke in leaving.collect::<Vec<_>>() {
            if let Some(new) = self.operator.free() {
                self.dismiss(duke, end, number);
                self.welcome(new);
            }
        }
    }

    /// Another pod takes the first Duke's place, who lives on for so long and sees everybody; all were just told.
    pub(crate) fn replace_first(&mut self, time: Micros) {
        let sees_all = 4;
        self.replace_dukes(0, self.now + time, sees_all);
        let wanted = self.operator.wanted();
        self.meet(&wanted);
        self.feed(&wanted, u64::MAX);
    }

    /// One Duke more is wanted, or one less.
    pub(super) fn resize(&mut self, duke: usize, end: Micros, number: u64) {
        let first = self.options.dukes - self.options.spares;
        let count = self.operator.wanted().len();
        let grows = count == 1 || number.is_multiple_of(2);
        if !grows && self.belongs(duke) && count + STEPS_MAX > first {
            self.dismiss(duke, end, number / 2);
        } else if let Some(new) = self.operator.free().filter(|_| grows)
            && count < first + STEPS_MAX
        {
            self.welcome(new);
        }
    }

    fn welcome(&mut self, duke: usize) {
        self.tell(format_args!("d{} is wanted", duke + 1));
        self.operator.remember_wanted();
        self.operator.places[duke] = Place::Wanted;
        self.wipe(duke);
        self.set_clock(duke);
        self.boot(duke);
    }

    /// A Duke is not wanted any more: it dies at `end`. Until then it may see everybody, not the operator, or
    /// only some.
    fn dismiss(&mut self, duke: usize, end: Micros, number: u64) {
        self.tell(format_args!("d{} is not wanted any more", duke + 1));
        self.operator.remember_wanted();
        self.operator.places[duke] = Place::Former;
        self.queue.push(end, Event::Undo(Undo::Bury(duke)));
        let hosts = self.network.lag.len();
        let apart = |host: &Host| match number % 4 {
            0 => false,
            1 => *host == hosts - 1,
            _ => number >> (4 + host % 60) & 1 == 1,
        };
        let others = (0..hosts).filter(|host| *host != duke && apart(host));
        let cuts = others.flat_map(|host| [(duke, host), (host, duke)]);
        let cuts: Vec<_> = cuts.collect();
        let is_server = |host: Host| self.nodes.iter().any(|server| server.host == host);
        if cuts.iter().any(|(from, _)| is_server(*from)) {
            self.disturb_until(end);
        }
        self.cut(cuts, end);
    }

    /// A Duke that is not wanted dies at last, and its disk is thrown away.
    pub(super) fn bury(&mut self, duke: usize) {
        if self.operator.places[duke] != Place::Former {
            return;
        }
        self.tell(format_args!("d{} ends", duke + 1));
        if self.dukes[duke].engine.is_some() {
            self.kill_duke(duke, true, false);
        } else if self.dukes[duke].impostor.take().is_some() {
            self.vacate(duke);
            self.network.listening[duke] = false;
        }
        self.wipe(duke);
        self.operator.places[duke] = Place::Free;
    }

    /// The operator's process ends after some more requests, and is back at `end`.
    pub(super) fn halt_operator(&mut self, end: Micros, number: u64) {
        if self.operator.requests_left.is_none() {
            self.operator.requests_left = Some(number % 8);
            self.queue.push(end, Event::Undo(Undo::Operate));
        }
    }

    /// The operator starts anew, and knows what is on record.
    pub(super) fn operator_returns(&mut self) {
        self.operator.requests_left = None;
        self.operator.forget();
    }

    /// What the operator said a while ago comes once more, as far as it does come.
    pub(super) fn repeat_orders(&mut self, number: u64) {
        let said = self.operator.said.clone();
        let first = usize::try_from(number % (said.len() as u64 + 1)).unwrap_or(0);
        let count = usize::try_from(number / 64 % 6).unwrap_or(0);
        for (duke, words) in said.into_iter().skip(first).take(count) {
            if self.is_heard(duke) {
                self.obey_operator(duke, &words);
            }
        }
    }

    /// Another operator, that knows only who was wanted a while ago, tells some Dukes.
    pub(super) fn operate_stale(&mut self, number: u64) {
        let former = self.operator.former.clone();
        let all = former.iter().all(|duke| !self.name_of(*duke).is_empty());
        if former.is_empty() || !all {
            return;
        }
        self.tell(format_args!("another operator wants {former:?}"));
        self.feed(&former, number);
    }

    /// Whether the operator reaches a Duke now.
    pub(super) fn is_heard(&self, duke: usize) -> bool {
        let here = self.operator_host();
        self.dukes[duke].engine.is_some() && self.is_conversation_possible(here, duke)
    }

    /// When the operator looks next.
    pub(super) fn plan_operation(&mut self, period: Micros) {
        let jitter = self.rng.random_range(0..period / 4);
        self.queue.push(self.now + period + jitter, Event::Operate);
    }
}
