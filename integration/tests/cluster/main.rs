//! The operator and its Dukes on a real cluster: every story here is told with real servers, real
//! containers and real faults.
//!
//! The tests share one cluster and run one after the other; each has a namespace of its own that
//! enforces Pod Security `restricted`.

mod bed;
mod bundle;
mod change;
mod cleanup;
mod demo;
mod discovery;
mod failover;
mod field;
mod installation;
mod kustomize;
mod monitoring;
mod packaging;
mod pod_template;
mod quickstart;
mod recovery;
mod rest;
mod stories;
mod tiers;
