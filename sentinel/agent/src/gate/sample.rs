//! What one reply to `INFO replication` shows about the data that a server has.

use duke_resp::info::fields;

/// A replication ID or a run ID.
pub(super) type Id = [u8; 40];

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Sample {
    pub(super) run_id: Id,
    pub(super) is_master: bool,
    pub(super) id: Id,
    pub(super) offset: u64,
    /// The previous replication ID, and the last offset that the server has under it.
    pub(super) former: Option<(Id, u64)>,
    /// A master without a backlog does not count its writes.
    pub(super) has_backlog: bool,
    /// A replica in a full sync discards the data that its offset describes.
    pub(super) is_syncing: bool,
}

impl Sample {
    /// Reads the reply of the process `run_id`.
    pub(super) fn read(run_id: Id, info: &[u8]) -> Option<Self> {
        let (mut role, mut id, mut offset) = (None, None, None);
        let (mut former_id, mut former_end) = (None, None);
        let (mut has_backlog, mut is_syncing) = (false, false);
        for (name, value) in fields(str::from_utf8(info).ok()?) {
            match name {
                "role" => role = Some(value),
                "master_replid" => id = read_id(value),
                "master_replid2" => former_id = read_id(value),
                "master_repl_offset" => offset = value.parse::<u64>().ok(),
                // The first offset that is not of the previous ID, or -1.
                "second_repl_offset" => former_end = value.parse::<u64>().ok(),
                "repl_backlog_active" => has_backlog = value == "1",
                "master_sync_in_progress" => is_syncing = value == "1",
                _ => {}
            }
        }
        Some(Self {
            run_id,
            is_master: role? == "master",
            id: id?,
            offset: offset?,
            former: former_id
                .zip(former_end)
                .and_then(|(id, end)| Some((id, end.checked_sub(1)?))),
            has_backlog,
            is_syncing,
        })
    }

    /// Up to which offset the server has the stream `id`.
    pub(super) fn reach(&self, id: &Id) -> Option<u64> {
        if self.id == *id {
            return Some(self.offset);
        }
        self.former.filter(|it| it.0 == *id).map(|(_, end)| end)
    }
}

pub(super) fn read_id(text: &str) -> Option<Id> {
    text.as_bytes().try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(former_end: i64) -> Sample {
        let info = format!(
            "# Replication\r\nrole:slave\r\nmaster_sync_in_progress:0\r\nmaster_replid:{}\r\nmaster_replid2:{}\r\n\
             master_repl_offset:900\r\nsecond_repl_offset:{former_end}\r\nrepl_backlog_active:1\r\n",
            "b".repeat(40),
            "a".repeat(40),
        );
        Sample::read([b'r'; 40], info.as_bytes()).unwrap()
    }

    #[test]
    fn a_previous_id_counts_up_to_the_offset_before_the_change() {
        let reaches = |sample: Sample| [b'a', b'b', b'c'].map(|id| sample.reach(&[id; 40]));
        assert_eq!(reaches(read(501)), [Some(500), Some(900), None]);
        assert_eq!(reaches(read(-1)), [None, Some(900), None]);
    }

    #[test]
    fn a_reply_without_the_offset_is_no_sample() {
        assert_eq!(Sample::read([b'r'; 40], b"role:master\r\n"), None);
    }
}
