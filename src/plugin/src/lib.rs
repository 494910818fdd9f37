//! The library of `kubectl pipeline`. `pipeline_operator` re-exports it and builds the program.

use pipeline_model::{api, controller, kubernetes, render};

pub mod plugin;
