//! The operator's own behaviour: ownership, status, monitoring and writes at rest.

pub(crate) mod monitoring;
mod ownership;
mod reasons;
mod rest;
mod webhook;
