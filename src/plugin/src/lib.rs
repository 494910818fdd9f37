//! The library of `kubectl pipeline`. `pipeline_operator` re-exports it and builds the program.

use pipeline_model::{api, certificate, controller, kubernetes, redis_client, render};

pub mod plugin;
