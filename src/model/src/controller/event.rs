//! The event reasons that the plugin looks for.

/// The reason of an event that tells why the master was not moved as a human had ordered.
pub const SWITCHOVER_REFUSED: &str = "SwitchoverRefused";

/// The reasons of events that tell of a step, and why it was taken.
pub const OF_STEPS: [&str; 9] = [
    "Adopted",
    "ChoseMaster",
    "DeletedObject",
    "DeletedUser",
    "MovingMaster",
    "PutBack",
    "ReplacedPod",
    "Restarting",
    "Scaling",
];
