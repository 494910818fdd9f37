//! The configuration and reports that the operator and `pipeline-mover` exchange.
//!
//! `backup`, `archive`, `restore` and `list` read their configuration as JSON from the variable [`CONFIG_ENV`]. `link`, `fence`
//! and `logins` read it from a file, and `serve` receives a request from the kubectl plugin. The configuration holds no secrets,
//! only the paths of mounted files. Readers ignore unknown fields, because a pod can outlive an operator upgrade.

pub mod archive;
pub mod backup;
pub mod catalogue;
pub mod cluster;
pub mod connection;
mod failure;
pub mod fork;
mod format;
mod group;
pub mod link;
pub mod patterns;
mod position;
pub mod published;
pub mod restore;
pub mod session;
pub mod shard;
mod store;
pub mod usage;

pub use self::{
    failure::{Cause, Failure},
    format::RdbFormat,
    group::{Group, Listen, Service},
    position::{InvalidPosition, Position},
    store::{Owner, Store},
};

/// The program's file name: in the root of the operator's image, and in the folder given to `install`.
pub const PROGRAM: &str = "pipeline-mover";
/// The environment variable that holds a subcommand's configuration.
pub const CONFIG_ENV: &str = "PIPELINE_MOVER_CONFIG";
/// The plain HTTP port of `archive`, `restore` and `link`.
pub const STATUS_PORT: u16 = 26390;
/// Answers `GET` with the subcommand's status as JSON.
pub const STATUS_PATH: &str = "/status";
/// Answers `GET` with 200 while the process runs, even after a failure, so that its status stays reachable.
pub const HEALTH_PATH: &str = "/healthz";
