//! The Pipeline operator, which runs Redis and Valkey groups on Kubernetes.
//!
//! A Pipeline describes one group: a master and its replicas in data pods, and the Dukes, Sentinel-compatible pods that replace a
//! failed master. Each data pod also runs an agent, which reports on its server.
//!
//! - `api` defines the custom resources, and `render` builds their Kubernetes objects.
//! - `controller` reconciles Pipelines: it resolves the spec, observes, plans, applies and reports.
//! - `sharded` reconciles clusters whose shards are Pipelines.
//! - `kubernetes` talks to the API server, and `redis_client` to servers and Dukes.
//! - `leadership` elects the operator replica that reconciles.
//! - `cli`, `run`, `serve`, `metrics`, `telemetry` and `shutdown` make up the process around them.
//! - `plugin` is the kubectl plugin, a separate program.
//!
//! The Dukes elect a group's master. The operator selects one only in a bootstrap, when they cannot.

#[doc(inline)]
pub use pipeline_model::{api, certificate, redis_client, render};
#[doc(inline)]
pub use pipeline_plugin::plugin;

pub mod cli;
pub mod controller;
pub mod kubernetes;
pub mod leadership;
pub mod metrics;
pub mod run;
pub mod serve;
mod sharded;
pub mod shutdown;
pub mod telemetry;

#[cfg(test)]
mod tests;
