//! Applications that exhaust or block a server.

mod busy_master;
mod memory;
