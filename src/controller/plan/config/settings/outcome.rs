//! What comes of comparing the settings of running servers with the wanted ones.

use crate::controller::plan::step::Step;

/// The steps, and what servers refused.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Settings {
    /// What to send.
    pub steps: Vec<Step>,
    /// What was refused, as sentences.
    pub refused: Vec<String>,
    /// Why servers that took a value do not live by it yet, as sentences.
    pub unfinished: Vec<String>,
    /// Whether a server that answers has another value than wanted, or does not live by it yet.
    pub differs: bool,
}
