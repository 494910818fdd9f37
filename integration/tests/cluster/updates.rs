//! Planned changes to a running group: configuration, rolling updates, scaling and drains.

pub(crate) mod automatic;
mod change;
mod drained_together;
mod drains;
mod field;
mod growth;
mod operations;
mod pod_template;
mod rollout;
mod scale_in;
mod server_images;
mod settings;
