//! End-to-end tests on a real cluster, filed by feature.
//!
//! The tests share one cluster. Each has its own namespace, which enforces the `restricted` Pod Security level. A test that
//! disturbs nodes or the operator takes exclusive access with `Bed::alone`.

mod backup;
mod bed;
mod classes;
mod cleanup;
mod clients;
mod defaults;
mod failover;
mod installation;
mod one_pod;
mod operator;
mod overload;
mod plugin;
mod security;
mod sharding;
mod standby;
mod storage;
mod support;
mod synchronous;
mod tiers;
mod updates;
