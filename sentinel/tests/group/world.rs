//! The managed group that these tests run.

pub(crate) use duke_testkit::managed::{
    Duke, Group as World, METRICS_PORT, Node, OPERATOR_PASSWORD, PEER_PASSWORD, READY_PORT,
    REPLICA_PASSWORD,
};
pub(crate) use duke_testkit::poll::until_ok as wait_for;
