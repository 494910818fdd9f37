//! Applications that exhaust or block a server, and routine mistakes with a Pipeline's objects.

mod applications;
mod busy_master;
mod capacity;
mod gitops;
mod memory;
