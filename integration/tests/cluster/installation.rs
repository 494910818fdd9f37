//! Installing, packaging and upgrading the operator.

mod bundle;
mod demo;
mod kustomize;
mod namesake;
mod packaging;
mod platforms;
mod quickstart;
pub(crate) mod upgrade;
mod variants;
