//! How applications find and reach a group.

mod discovery;
mod external;
mod job_queues;
