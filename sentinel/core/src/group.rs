//! One replicated group: a master, its replicas, and the Dukes that watch them.
//!
//! Each part owns its fields and offers verbs; nobody else writes them. None sends anything or knows how a
//! group's members are found: closed groups are told theirs, open ones discover them, and both decide here.

pub(crate) mod ballot;
pub(crate) mod choice;
pub(crate) mod evidence;
pub(crate) mod gate;
pub(crate) mod hello;
pub(crate) mod history;
pub(crate) mod hostnames;
pub(crate) mod last_promotion;
pub(crate) mod latency;
pub(crate) mod leadership;
pub(crate) mod ledger;
pub(crate) mod master_agreement;
pub(crate) mod master_change;
pub(crate) mod observed_state;
pub(crate) mod repointing;
pub(crate) mod rival;
pub(crate) mod roster;
pub(crate) mod slots;
pub(crate) mod veto;
