//! What stands in for a group's clients: one that writes all the time, one that fills a server with data
//! and counts it, and one that asks the Dukes for the master. All run
//! where pods are reachable, and tell what they see as lines of JSON; [`run`] holds them from outside.

pub mod bulk;
pub mod clock;
pub mod discover;
pub mod load;
pub mod message;
pub mod misbehave;
pub mod pod;
pub mod probe;
pub mod run;
pub mod verb;
pub(crate) mod wire;
pub mod witness;
