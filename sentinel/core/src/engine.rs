//! The engine as its driver sees it: one Duke, whose group is either closed or open.
//!
//! Decides only which set of rules it goes by. The two share connections, replies and the outbox,
//! but hardly a decision: a closed group is told its members and servers, an open one finds them.

use std::collections::BTreeSet;

use crate::{
    id::ClientId,
    input::Input,
    managed::{Managed, durable::Durable, settings::Settings, view::View},
    outbox::Outbox,
    output::Output,
    secret::Secrets,
    sentinel_conf::Conf,
    standalone::{Standalone, StandaloneView},
    time::Time,
};

/// One Duke.
#[derive(Debug)]
pub struct Engine(Rules);

#[derive(Debug)]
enum Rules {
    Managed(Box<Managed>),
    Standalone(Box<Standalone>),
}

impl Engine {
    /// A Duke of a closed group that starts at `now`, with what it kept of an earlier life, if
    /// anything.
    #[must_use]
    pub fn new(
        settings: Settings,
        secrets: Secrets,
        kept: Option<Durable>,
        seed: u64,
        now: Time,
    ) -> Self {
        let managed = Managed::new(settings, secrets, kept, seed, now);
        Self(Rules::Managed(Box::new(managed)))
    }

    /// A Duke that watches whatever its sentinel.conf names, as stock Sentinel does. The conf is its
    /// memory, too: every [`Output::Persist`] holds the whole file as it is to be.
    #[must_use]
    pub fn standalone(conf: Conf, seed: u64, now: Time) -> Self {
        Self(Rules::Standalone(Box::new(Standalone::new(
            conf, seed, now,
        ))))
    }

    /// What a Duke of a closed group holds true now; an open one has as many beliefs as masters.
    #[must_use]
    pub fn view(&self) -> Option<View<'_>> {
        match &self.0 {
            Rules::Managed(managed) => Some(managed.view()),
            Rules::Standalone(_) => None,
        }
    }

    /// What a Duke of open groups holds true now of the master of this name, if it watches one; none for a
    /// closed one.
    #[must_use]
    pub fn view_of(&self, master: &str) -> Option<StandaloneView<'_>> {
        match &self.0 {
            Rules::Managed(_) => None,
            Rules::Standalone(standalone) => standalone.view(master),
        }
    }

    /// What a Duke of a closed group tells monitoring, in Prometheus' text format.
    #[must_use]
    pub fn metrics(&self) -> Option<String> {
        match &self.0 {
            Rules::Managed(managed) => Some(managed.metrics()),
            Rules::Standalone(_) => None,
        }
    }

    /// Breaks a rule from now on.
    #[cfg(feature = "mutation")]
    pub fn mutate(&mut self, mutant: crate::Mutant) {
        match &mut self.0 {
            Rules::Managed(managed) => managed.broken.set(mutant),
            Rules::Standalone(standalone) => standalone.broken.set(mutant),
        }
    }

    /// How many outputs wait for a state to become durable. A driver that takes no more requests beyond a
    /// bound of its own keeps a disk that hangs from filling the memory.
    #[must_use]
    pub fn held(&self) -> usize {
        self.outbox().held()
    }

    /// Whether the current state must survive a power loss.
    ///
    /// If not, an [`Output::Persist`] may be acknowledged from the page cache. After a power loss, the Duke must then start without state.
    #[must_use]
    pub fn needs_sync(&self) -> bool {
        match &self.0 {
            Rules::Managed(managed) => managed.needs_sync(),
            Rules::Standalone(_) => true,
        }
    }

    pub(crate) fn outbox(&self) -> &Outbox {
        match &self.0 {
            Rules::Managed(managed) => managed.outbox(),
            Rules::Standalone(standalone) => standalone.outbox(),
        }
    }

    /// Drops all that waits for the disk to be said to these clients, who are about to be cut off.
    pub(crate) fn forget_clients(&mut self, clients: &BTreeSet<ClientId>) {
        match &mut self.0 {
            Rules::Managed(managed) => managed.forget_clients(clients),
            Rules::Standalone(standalone) => standalone.forget_clients(clients),
        }
    }

    /// Whether a client proved that it is one of a closed group: another Duke, an agent or the operator.
    #[must_use]
    pub fn is_privileged(&self, client: ClientId) -> bool {
        match &self.0 {
            Rules::Managed(managed) => managed.is_privileged(client),
            Rules::Standalone(_) => false,
        }
    }

    /// Takes one thing that happened.
    pub fn handle(&mut self, now: Time, input: Input) {
        match &mut self.0 {
            Rules::Managed(managed) => managed.handle(now, input),
            Rules::Standalone(standalone) => standalone.handle(now, input),
        }
    }

    /// Lets time pass.
    pub fn tick(&mut self, now: Time) {
        match &mut self.0 {
            Rules::Managed(managed) => managed.tick(now),
            Rules::Standalone(standalone) => standalone.tick(now),
        }
    }

    /// The next thing to do, if it may be done yet.
    pub fn poll(&mut self) -> Option<Output> {
        match &mut self.0 {
            Rules::Managed(managed) => managed.poll(),
            Rules::Standalone(standalone) => standalone.poll(),
        }
    }

    /// When [`Engine::tick`] must be called at the latest.
    #[must_use]
    pub fn deadline(&self) -> Option<Time> {
        match &self.0 {
            Rules::Managed(managed) => managed.deadline(),
            Rules::Standalone(standalone) => standalone.deadline(),
        }
    }
}
