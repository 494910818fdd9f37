//! The code that the operator, the plugin and the cluster tests share: the API types, the objects rendered from them, and
//! the client for servers and Dukes.
//!
//! `pipeline_operator` re-exports `api`, `certificate`, `redis_client` and `render` under the same paths, and parts of the other
//! two modules.

pub mod api;
pub mod certificate;
pub mod controller;
pub mod kubernetes;
pub mod redis_client;
pub mod render;
