//! How a data node came to follow the present master, as far as this Duke saw.
//!
//! A server that lost touch says how long ago, but not with whom, and by a clock of its own. Only its data is evidence.

use crate::info::Info;

/// How a node came to the present master in its reign.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Arrival {
    /// It has been in touch with that address all along: its connection may be older than the reign.
    #[default]
    Unseen,
    /// It follows another address.
    Elsewhere,
    /// It follows the master, and has no connection of before this reign: whatever it gets from now on is that one's, unless
    /// somebody leads it astray and back unseen.
    Seen,
}

impl Arrival {
    /// The node says this of itself, and `follows` the present master or not.
    pub(super) fn after(self, info: &Info, follows: bool) -> Self {
        match self {
            _ if !follows => Self::Elsewhere,
            Self::Unseen if info.role.is_in_touch() => Self::Unseen,
            Self::Unseen | Self::Elsewhere | Self::Seen => Self::Seen,
        }
    }

    /// Whether a node that had arrived so when it said one thing, and follows the master when it says the next, was in touch with
    /// it in between. One that followed nothing had no connection either.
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
