//! The kinds that a Pipeline owns, and how to read their objects and the API server's errors.

pub mod decode;
pub mod error;
pub mod kind;
pub mod ownership;
pub mod pod;
pub mod request;
pub mod resources;
