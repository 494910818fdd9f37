//! The kinds that a Pipeline owns, and how to read their objects and the API server's errors.

#[doc(hidden)]
pub mod decode;
#[doc(hidden)]
pub mod error;
pub mod kind;
pub mod ownership;
pub mod pod;
#[doc(hidden)]
pub mod request;
#[doc(hidden)]
pub mod resources;
