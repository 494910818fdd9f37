//! Serves `/readyz` and `/metrics`.

use std::sync::{Arc, Mutex, PoisonError};

use duke_http::{Page, StatusCode};
use prometheus_client::{
    encoding::text::encode,
    metrics::{counter::Counter, gauge::Gauge},
    registry::Registry,
};
use tracing::{info, warn};

use crate::watch::Watch;

#[derive(Debug)]
pub(crate) struct Health {
    watches: Arc<[Watch]>,
    /// Why connections cannot be aborted on this node.
    problem: Mutex<Option<String>>,
    pub(crate) aborted: Counter,
    /// Whether the last check traced a connection through a Service. The kubectl plugin reads this gauge.
    pub(crate) traced: Gauge,
    ready: Gauge,
    registry: Registry,
}

impl Health {
    pub(crate) fn new(watches: Arc<[Watch]>) -> Self {
        let (aborted, ready) = (Counter::default(), Gauge::default());
        let mut registry = Registry::with_prefix("pipeline_reconnector");
        let help = "Connections that were aborted because they led to a lost pod";
        registry.register("aborted_connections", help, aborted.clone());
        let help = "1 while the reconnector can abort connections on its node";
        registry.register("ready", help, ready.clone());
        let traced = Gauge::default();
        let help = "1 if the last check traced a pod's connection through a Service to its server";
        registry.register("service_traced", help, traced.clone());
        Self {
            watches,
            problem: Mutex::new(Some("the node has not been checked yet".to_owned())),
            aborted,
            traced,
            ready,
            registry,
        }
    }

    /// Records the outcome of a check or a sweep, and logs a change.
    pub(crate) fn report(&self, error: Option<anyhow::Error>) {
        let problem = error.map(|error| format!("{error:#}"));
        let mut known = self.problem.lock().unwrap_or_else(PoisonError::into_inner);
        if *known != problem {
            if let Some(problem) = &problem {
                warn!(problem, "the reconnector is not ready");
            } else {
                info!("connections can be aborted on this node");
            }
            *known = problem;
        }
    }

    fn problem(&self) -> Option<String> {
        let known = self.problem.lock().unwrap_or_else(PoisonError::into_inner);
        let of_watch = |watch: &Watch| watch.state().problem.clone();
        known
            .clone()
            .or_else(|| self.watches.iter().find_map(of_watch))
    }

    pub(crate) fn page(&self, path: &str) -> Page {
        match (path, self.problem()) {
            ("/readyz", None) => Page::line(StatusCode::OK, "ok"),
            ("/readyz", Some(problem)) => Page::line(StatusCode::SERVICE_UNAVAILABLE, &problem),
            ("/metrics", problem) => {
                self.ready.set(problem.is_none().into());
                let mut text = String::new();
                encode(&mut text, &self.registry).expect("writing to a String cannot fail");
                Page::metrics(text)
            }
            _ => Page::missing(),
        }
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn readiness_needs_a_working_node_and_the_pods_and_names_what_is_missing() {
        let health = Health::new([Watch::new(None)].into());
        let shows = |path, status: u16, text: &str| {
            let page = health.page(path);
            assert_eq!(page.status.as_u16(), status);
            assert!(
                String::from_utf8_lossy(&page.text).contains(text),
                "{page:?}"
            );
        };
        shows("/readyz", 503, "not been checked");
        health.report(None);
        shows("/readyz", 503, "not been listed");
        health.watches[0].state().problem = None;
        shows("/readyz", 200, "ok");
        shows("/metrics", 200, "\npipeline_reconnector_ready 1\n");
        health.report(Some(anyhow!("not permitted").context("entering")));
        shows("/readyz", 503, "entering: not permitted");
        shows("/metrics", 200, "\npipeline_reconnector_ready 0\n");
    }
}
