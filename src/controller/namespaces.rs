//! One controller per watched namespace.
//!
//! Kubernetes can watch one namespace or all, but not a list. Separate caches also keep a namespace
//! that is deleted, or whose Role is missing, from delaying the others.

use std::{collections::BTreeSet, sync::Arc};

use futures::future::{join, join_all};
use tokio_util::sync::CancellationToken;

use super::{
    Controller, Groups, Setup,
    fleet::{Fleet, Settings},
    reaches,
};
use crate::sharded;

/// The controllers of one operator process.
#[derive(Debug)]
pub(crate) struct Controllers(Vec<Controller>, Vec<sharded::Controller>);

impl Controllers {
    /// Starts the watches of each namespace. An empty set keeps the scope of `setup`.
    pub(crate) fn new(setup: &Setup, namespaces: &BTreeSet<String>, updates: &Settings) -> Self {
        let fleet = Arc::new(Fleet::new(updates, &setup.defaults));
        let unscoped = namespaces.is_empty().then(|| setup.clone());
        let scoped = namespaces.iter().map(|namespace| Setup {
            namespace: Some(namespace.clone()),
            ..setup.clone()
        });
        let pairs = scoped.chain(unscoped).map(|setup| {
            let pipelines = Controller::new(setup.clone(), Arc::clone(&fleet));
            let context = &pipelines.context;
            let sharded = sharded::Controller::new(
                &setup,
                &context.caches,
                &context.recorder,
                &context.reconciles,
                &fleet,
            );
            (pipelines, sharded)
        });
        let (pipelines, sharded) = pairs.unzip();
        Self(pipelines, sharded)
    }

    /// Returns a check of whether the operator [reaches](super::observe::Observation::is_in_reach) the groups of all namespaces.
    pub(crate) fn reach(&self) -> impl Fn() -> Option<bool> + use<> {
        let groups = self.0.iter().map(|it| Arc::clone(&it.context.groups));
        let groups: Vec<Arc<Groups>> = groups.collect();
        move || reaches(&groups)
    }

    /// Runs [`Controller::work`] for all namespaces concurrently.
    pub(crate) async fn work(&mut self, stop: CancellationToken) {
        let pipelines = join_all(self.0.iter_mut().map(|it| it.work(stop.clone())));
        let sharded = join_all(self.1.iter_mut().map(|it| it.work(stop.clone())));
        join(pipelines, sharded).await;
    }

    /// After [`Self::work`] was dropped, waits until its reconciles have stopped.
    pub(crate) async fn until_idle(&self) {
        join_all(self.0.iter().map(|it| it.context.until_idle())).await;
    }
}
