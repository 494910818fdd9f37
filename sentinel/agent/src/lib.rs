//! The agent: the first process of a data server's container. It runs the server as its child, reports its readiness, and requests
//! a switchover before a master stops.
//!
//! The agent elects no master, and no HTTP request to it changes data or roles. Its modules do the following:
//!
//! - `supervisor` starts and restarts the server, and guards its memory limit.
//! - [`monitor`] polls the server's role, and [`readiness`] judges that together with the Dukes' view.
//! - `handover` asks the Dukes for a switchover when the pod stops.
//! - [`relay`] forwards clients to the new master while Services still route to the old one.
//! - `lease` pauses the writes of a master that neither the Dukes nor its replicas confirm, if the group fences its master.
//! - `gate` holds replies until replicas have the writes, for synchronous replication.
//! - [`lineage`] records the replication IDs and offsets of the data on disk.
//! - `recovery` repairs a broken replica, and `persistence` sets aside files that the server no longer updates.
//! - [`http`] serves probes, metrics, the pod's active [passwords](http::passwords) and incidents (`status`).
//! - `run` connects these parts, and applies changed passwords to the server.
//! - `shard` gives a server in Cluster mode its identity, and attaches it to the master that the Dukes report.
//! - `one_pod` stands in for the Dukes in a group of one pod. Only there does the agent promote its server.

mod beat;
mod dukes;
mod gate;
mod handover;
pub mod http;
mod lease;
pub mod lineage;
mod link;
pub mod metrics;
pub mod monitor;
mod one_pod;
mod peers;
mod persistence;
pub mod readiness;
mod recovery;
pub mod relay;
mod run;
pub mod settings;
mod shard;
#[cfg(test)]
mod stage;
mod status;
mod supervisor;
#[cfg(test)]
mod surface;

pub use run::{idle, pre_stop::pre_stop, run};
pub use supervisor::install::install;
