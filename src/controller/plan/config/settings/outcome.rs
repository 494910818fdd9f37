//! The result of comparing the settings of running servers with the desired ones.

use crate::controller::plan::step::Step;

/// The steps, and what servers refused.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Settings {
    /// The commands to send.
    pub steps: Vec<Step>,
    /// A message for each rejected value.
    pub refused: Vec<String>,
    /// A message for each value that was accepted but is not effective yet.
    pub unfinished: Vec<String>,
    /// Whether a responding server has a value that differs or is not effective yet.
    pub differs: bool,
}
