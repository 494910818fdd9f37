//! How applications find and reach a group.

mod discovery;
pub(crate) mod external;
mod job_queues;
