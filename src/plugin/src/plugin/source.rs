//! The third layer: reads manifests and other Redis deployments, and converts them to groups.
//!
//! `survey` examines a running deployment. `import` converts a survey, another operator's resource or Helm values.

pub(crate) mod choices;
pub(crate) mod import;
pub(crate) mod manifest;
pub(crate) mod survey;
