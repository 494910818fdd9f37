//! [`Engine`], the single interface through which a driver runs a Duke in either mode.
//!
//! In managed mode an operator supplies the Dukes and servers of one group. In standalone mode the Duke discovers them
//! for any number of masters, like Redis Sentinel. This module only forwards each call to the mode that was selected at
//! startup.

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

/// The state machine of one Duke.
#[derive(Debug)]
pub struct Engine(Rules);

#[derive(Debug)]
enum Rules {
    Managed(Box<Managed>),
    Standalone(Box<Standalone>),
}

impl Engine {
    /// Creates a Duke in managed mode. `kept` is the state that it persisted before a restart, if any.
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

    /// Creates a Duke in standalone mode, which monitors the masters in its `sentinel.conf` like Redis Sentinel. That
    /// file also stores its state, so every [`Output::Persist`] holds the whole new file.
    #[must_use]
    pub fn standalone(conf: Conf, seed: u64, now: Time) -> Self {
        Self(Rules::Standalone(Box::new(Standalone::new(
            conf, seed, now,
        ))))
    }

    /// The current state in managed mode. `None` in standalone mode, which has [one view per master](Self::view_of).
    #[must_use]
    pub fn view(&self) -> Option<View<'_>> {
        match &self.0 {
            Rules::Managed(managed) => Some(managed.view()),
            Rules::Standalone(_) => None,
        }
    }

    /// The current state of a monitored master in standalone mode. `None` for an unknown name, and in managed mode.
    #[must_use]
    pub fn view_of(&self, master: &str) -> Option<StandaloneView<'_>> {
        match &self.0 {
            Rules::Managed(_) => None,
            Rules::Standalone(standalone) => standalone.view(master),
        }
    }

    /// The metrics in Prometheus text format. `None` in standalone mode.
    #[must_use]
    pub fn metrics(&self) -> Option<String> {
        match &self.0 {
            Rules::Managed(managed) => Some(managed.metrics()),
            Rules::Standalone(_) => None,
        }
    }

    /// Enables a deliberate fault, for the simulator.
    #[cfg(feature = "mutation")]
    pub fn mutate(&mut self, mutant: crate::Mutant) {
        match &mut self.0 {
            Rules::Managed(managed) => managed.broken.set(mutant),
            Rules::Standalone(standalone) => standalone.broken.set(mutant),
        }
    }

    /// How many outputs wait for the state to become durable. The driver stops accepting requests at a limit, so that a
    /// hung disk cannot exhaust memory.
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

    /// Drops the outputs that wait for the disk on behalf of these clients, which are about to be disconnected.
    pub(crate) fn forget_clients(&mut self, clients: &BTreeSet<ClientId>) {
        match &mut self.0 {
            Rules::Managed(managed) => managed.forget_clients(clients),
            Rules::Standalone(standalone) => standalone.forget_clients(clients),
        }
    }

    /// Whether a client has authenticated as another Duke, an agent or the operator. Always false in standalone mode.
    #[must_use]
    pub fn is_privileged(&self, client: ClientId) -> bool {
        match &self.0 {
            Rules::Managed(managed) => managed.is_privileged(client),
            Rules::Standalone(_) => false,
        }
    }

    /// Handles one input.
    pub fn handle(&mut self, now: Time, input: Input) {
        match &mut self.0 {
            Rules::Managed(managed) => managed.handle(now, input),
            Rules::Standalone(standalone) => standalone.handle(now, input),
        }
    }

    /// Advances time and runs the timers that are due.
    pub fn tick(&mut self, now: Time) {
        match &mut self.0 {
            Rules::Managed(managed) => managed.tick(now),
            Rules::Standalone(standalone) => standalone.tick(now),
        }
    }

    /// The next output that is ready to be carried out.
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
