//! The failover rules for one replicated group: a master, its replicas, and the Dukes that monitor them.
//!
//! Managed mode, where an operator supplies the membership, and standalone mode, where Dukes discover it, both take
//! their decisions here. These modules send nothing and do not know how members are found. The caller passes in what it
//! has observed, and carries out the result.
//!
//! A failover uses them in this order:
//!
//! 1. [`evidence`], [`latency`] and [`veto`] decide whether the master is down. Only managed mode uses the last two.
//! 2. [`leadership`] and [`ballot`] elect one Duke to lead the failover.
//! 3. [`choice`] selects the server to promote, in managed mode from the replication IDs and offsets in [`history`].
//! 4. [`master_change`] promotes it. It also runs switchovers.
//! 5. [`repointing`] repoints the other servers, normally once [`master_agreement`] shows that a majority names the new
//!    master.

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
