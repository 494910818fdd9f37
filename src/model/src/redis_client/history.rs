//! A server's replication IDs, which decide whether its offset can be compared with another server's. No I/O.
//!
//! A server reports its replication ID (`master_replid`). If it or its master was promoted, it also reports the previous ID
//! (`master_replid2`) and the offset at which the two diverge (`second_repl_offset`). Offsets are comparable only within
//! one replication ID. A replica that loads an RDB file takes its ID and offset from that file. A server that loads an AOF
//! starts a new ID.

use super::info::Info;

/// The current and previous replication ID of one server.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct History {
    /// The current replication ID.
    pub id: String,
    /// The previous replication ID. Empty if there is none.
    pub before: String,
    /// The offset up to which the server has the data of the previous ID.
    pub left: u64,
}

impl History {
    /// Reads the replication IDs from an `INFO` reply.
    #[must_use]
    pub fn of(info: &Info) -> Self {
        let before = info.text("master_replid2");
        let is_named = before.bytes().any(|byte| byte != b'0');
        Self {
            id: info.text("master_replid").to_owned(),
            before: if is_named { before } else { "" }.to_owned(),
            // The field is the first offset under the current ID, or -1 without a previous ID.
            left: info.number("second_repl_offset").saturating_sub(1),
        }
    }

    /// Whether this replication ID directly continues that of `other`.
    #[must_use]
    pub fn succeeds(&self, other: &Self) -> bool {
        !self.before.is_empty() && self.before == other.id
    }

    /// The first eight characters of the replication ID, for messages.
    #[must_use]
    pub fn short(&self) -> &str {
        self.id.get(..8).unwrap_or(&self.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(text: &str) -> History {
        History::of(&Info::parse(text))
    }

    #[test]
    fn a_promoted_server_goes_on_from_the_stream_before() {
        let zeros = "0".repeat(40);
        let first = history(&format!(
            "master_replid:aaaaaaaaaaaa\r\nmaster_replid2:{zeros}\r\nsecond_repl_offset:-1\r\n"
        ));
        let second = history(
            "master_replid:bbbbbbbbbbbb\r\nmaster_replid2:aaaaaaaaaaaa\r\nsecond_repl_offset:41\r\n",
        );
        assert_eq!((first.before.as_str(), first.left), ("", 0));
        assert_eq!((second.left, second.short()), (40, "bbbbbbbb"));
        assert!(second.succeeds(&first) && !first.succeeds(&second));
        assert!(!first.succeeds(&History::default()));
    }
}
