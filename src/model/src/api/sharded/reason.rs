//! The reasons of a `ShardedPipeline`'s own conditions and events. A test checks that `docs/conditions.md` explains each.

macro_rules! reasons {
    ($($name:ident,)*) => {
        /// Each variant's name is its text in the API, so it cannot be renamed.
        #[derive(Clone, Copy, Debug, Eq, PartialEq)]
        #[non_exhaustive]
        pub enum Reason {
            $($name,)*
        }

        impl Reason {
            pub const ALL: &[Self] = &[$(Self::$name),*];

            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)*
                }
            }
        }
    };
}

reasons! {
    AsWanted,
    Balanced,
    ExistingData,
    InsufficientMemory,
    InvalidSpec,
    MasterSpread,
    MigrationFailing,
    MovingSlots,
    NameTaken,
    NeedsDecision,
    ReshardingFinished,
    ReshardingStarted,
    ShardCreated,
    ShardDeleted,
    SlotMapRecovered,
    SlotsMoved,
    SlotsUnserved,
    StepRolledBack,
    Unreadable,
    Waiting,
    SpecWarning,
    DataLost,
    HoldIgnored,
}
