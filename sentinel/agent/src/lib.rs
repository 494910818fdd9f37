//! The first process of a data server's container: runs the server, says whether it is in sync, and has its mastership
//! handed over before it is stopped.
//!
//! It elects nobody and gives no server a role: it starts the server (`supervisor`), asks it who it is ([`monitor`]),
//! judges by that and by the Dukes' word whether the server may be counted on ([`readiness`]), and, once it is told to stop,
//! asks the Dukes to move the master elsewhere ([`handover`]). What others may ask of it ([`http`])
//! changes no data and no role. While the server is not there it passes clients on to the new master (`relay`), and a master
//! that nobody stands by any more has its clients' writes wait (`lease`). It also says which passwords its pod goes by
//! ([`http::passwords`]), and where the server's data comes from ([`lineage`]), and passes changed passwords
//! on to the server. It reports incidents to the operator (`status`) and repairs a broken replica (`recovery`).
//! It sets aside the data files that the server no longer updates (`persistence`).
//! For synchronous replication it holds replies until replicas have the writes (`gate`).
//! In Cluster mode it also gives the server its identity, and attaches it to the master that the Dukes report (`shard`).
//! In a group of one pod it stands in for the Dukes, and only there does it promote its server (`one_pod`).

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

pub use run::{idle, pre_stop::pre_stop, run};
pub use supervisor::install::install;
