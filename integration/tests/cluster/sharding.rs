//! The kind `ShardedPipeline`: its shards form one cluster, and keep what a Pipeline promises.

mod backup;
mod basics;
mod bindings;
mod data;
mod external;
mod failures;
mod features;
mod full;
mod hostnames;
mod libraries;
mod nemesis;
mod operations;
mod resharding;
mod restarts;
mod sharded;
mod standby;
mod undo;
mod upgrade;
