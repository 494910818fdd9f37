//! The Pipeline operator: the Kubernetes side.
//!
//! `api` and `render` say what a Pipeline is and which objects it has; `controller` keeps the
//! cluster so: observe → resolve → plan → apply → report. `sharded` runs clusters of Pipelines. `kubernetes`
//! talks to the API server, `redis_client` to data nodes and Dukes, `leadership` decides which replica of the
//! operator works, `serve`, `metrics`, `telemetry` and `shutdown` are what every server needs. `plugin` is another
//! program, for people at a terminal. Nothing here decides who is master.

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
