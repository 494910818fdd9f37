//! The event reasons that the plugin looks for.

/// The reason of the event that explains why a user's switchover request was refused.
pub const SWITCHOVER_REFUSED: &str = "SwitchoverRefused";

/// The reasons of the events that report a step of the operator and why it was taken.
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
