//! The two kinds of groups.

/// Which of Duke's two sets of rules a group goes by.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum Group {
    /// An operator tells the Dukes who belongs to it.
    #[default]
    Managed,
    /// The Dukes find each other and the servers, as stock Sentinels do.
    Standalone,
}
