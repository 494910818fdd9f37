//! Stories that concern whole nodes or the operator itself, or whose times a busy cluster would spoil.

mod absence;
mod agent;
mod cut_off;
mod drained_together;
mod drains;
mod encryption_load;
mod namesake;
mod reasons;
mod rights;
mod rollout;
mod rotation;
mod rotation_load;
mod secret_lost;
mod split;
pub(super) mod strikes;
mod upgrade;
