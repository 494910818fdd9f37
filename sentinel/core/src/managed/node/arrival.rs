//! Infers whether a replica has replicated from the current master, even if this Duke never saw its link up.
//!
//! A replica can connect to a new master and lose it again between two `INFO` requests. Its `INFO` then shows how long
//! the link has been down, but not to which master, and only by its own clock. The reliable evidence is that its data
//! changed, or that it connected for the first time, while it had no other source. This module tracks whether it could
//! have had one.

use crate::info::Info;

/// How a server came to follow the master during the current term.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Arrival {
    /// Its link to the master's address was never seen down, so the connection may predate this term.
    #[default]
    Unseen,
    /// It follows another address.
    Elsewhere,
    /// It follows the master, and has no connection from before this term. Any new data comes from this master, unless
    /// the server is pointed elsewhere and back between two polls.
    Seen,
}

impl Arrival {
    /// The state after an `INFO`. `follows` is whether that names the current master.
    pub(super) fn after(self, info: &Info, follows: bool) -> Self {
        match self {
            _ if !follows => Self::Elsewhere,
            Self::Unseen if info.role.is_in_touch() => Self::Unseen,
            Self::Unseen | Self::Elsewhere | Self::Seen => Self::Seen,
        }
    }

    /// Whether a server replicated from the master between two `INFO` replies. `self` is its state at `one`, and it
    /// follows the master at `next`. A server that had no master at `one` had no older connection either.
    pub(super) fn was_in_touch_between(self, one: &Info, next: &Info) -> bool {
        let has_got_more = next.offset > one.offset || next.lineage.now != one.lineage.now;
        let has_no_other_source =
            self == Self::Seen || (self == Self::Elsewhere && one.role.is_blank());
        has_no_other_source && !next.unsynced && (one.untouched || has_got_more)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::info::read;

    fn cut_off(name: &str, offset: u64, seconds: i64) -> Info {
        let text = format!(
            "role:slave\r\nmaster_link_status:down\r\nmaster_link_down_since_seconds:{seconds}\r\n\
             slave_repl_offset:{offset}\r\nmaster_replid:{name}\r\n"
        );
        read(text.as_bytes())
    }

    #[test]
    fn only_what_a_replica_has_got_shows_that_it_was_in_touch() {
        for (one, next, was_in_touch) in [
            (cut_off("a", 7, 9), cut_off("a", 7, 0), false),
            (cut_off("a", 7, 9), cut_off("a", 8, 10), true),
            (cut_off("a", 7, 9), cut_off("b", 7, 0), true),
            (cut_off("a", 7, -1), cut_off("a", 7, 0), true),
            (cut_off("a", 7, -1), cut_off("b", 8, -1), false),
        ] {
            let found = |arrival: Arrival| arrival.was_in_touch_between(&one, &next);
            assert_eq!(found(Arrival::Seen), was_in_touch, "{one:?} {next:?}");
            assert!(!found(Arrival::Unseen) && !found(Arrival::Elsewhere));
        }
    }
}
