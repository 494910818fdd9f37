//! The code that the operator, the plugin and the cluster tests share: the API types, the objects rendered from them, and
//! the client for servers and Dukes.
//!
//! `pipeline_operator` re-exports these modules under the same paths.

pub mod api;
pub mod certificate;
pub mod controller;
pub mod kubernetes;
pub mod redis_client;
pub mod render;
