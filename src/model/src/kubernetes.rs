//! Kubernetes access shared by the operator and the plugin: the kinds that a Pipeline owns, requests, decoding and error
//! classification.

pub mod decode;
pub mod error;
pub mod kind;
pub mod ownership;
pub mod pod;
pub mod request;
pub mod resources;
