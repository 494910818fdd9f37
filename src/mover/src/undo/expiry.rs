//! Distinguishes an expiry from an application's deletion. A master replicates both alike, so the expiry times decide.

use std::collections::HashMap;

use jiff::Timestamp;

use crate::changes::Decoder;
use crate::changes::command::Command;

/// The expiry times that the stream has shown for one key, in milliseconds.
#[derive(Clone, Default)]
pub(super) struct Expiry {
    key: Option<i64>,
    hash: Option<Box<Hash>>,
}

/// The fields of a hash, or the members of a set.
#[derive(Clone, Default)]
struct Hash {
    fields: HashMap<Vec<u8>, i64>,
    /// The transaction in which a field last expired. Valkey deletes an emptied hash in the same one.
    expired_in: Option<u64>,
}

impl Expiry {
    /// Notes a write to the key that arrived at `time`. Returns whether it only removes what has expired.
    pub(super) fn record(&mut self, write: &Decoder, time: Timestamp) -> bool {
        let command = write.command();
        let is_past =
            |deadline: Option<i64>| deadline.is_some_and(|it| it <= time.as_millisecond());
        // Masters replicate every relative time as an absolute one.
        let pxat = |first| command.number::<i64>(command.option(first, "PXAT")? + 1);
        let keeps = |first| command.option(first, "KEEPTTL").is_some();
        let list = |name| command.option(2, name).map_or(usize::MAX, |it| it + 2);
        let (fields, members) = (|| list("FIELDS"), || list("MEMBERS"));
        match write.name.as_slice() {
            b"del" | b"unlink" => {
                let Self { key, hash } = std::mem::take(self);
                let is_emptied = hash.is_some_and(|it| it.expired_in == Some(write.start));
                return write.keys.len() == 1 && (is_past(key) || is_emptied);
            }
            b"hdel" | b"srem" => {
                let Some(hash) = &mut self.hash else {
                    return false;
                };
                let mut has_expired = true;
                for word in 2..command.count() {
                    has_expired &= is_past(hash.fields.remove(command.word(word)));
                }
                hash.expired_in = has_expired.then_some(write.start);
                return has_expired;
            }
            b"pexpireat" => self.key = command.number(2),
            b"persist" => self.key = None,
            b"set" | b"msetex" if !keeps(3) => (self.key, self.hash) = (pxat(3), None),
            b"restore" => {
                self.key = command.number(2).filter(|it| *it > 0);
                self.hash.take_if(|_| write.undo.is_none());
            }
            b"hpexpireat" => self.set_fields(command, fields(), 1, command.number(2)),
            b"hpersist" => self.set_fields(command, fields(), 1, None),
            b"hsetex" if !keeps(2) => self.set_fields(command, fields(), 2, pxat(2)),
            b"hset" | b"hmset" => self.set_fields(command, 2, 2, None),
            b"spexpireat" => self.set_fields(command, members(), 1, command.number(2)),
            b"spersist" => self.set_fields(command, members(), 1, None),
            b"saddex" if !keeps(2) => self.set_fields(command, members(), 1, pxat(2)),
            b"bitop" | b"bitroarop" | b"copy" | b"move" | b"mset" | b"rename" | b"renamenx"
            | b"sort" => {
                *self = Self::default();
            }
            name if name.ends_with(b"store") => *self = Self::default(),
            _ => {}
        }
        false
    }

    fn set_fields(&mut self, command: &Command, first: usize, step: usize, deadline: Option<i64>) {
        for field in (first..command.count())
            .step_by(step)
            .map(|it| command.word(it))
        {
            if let Some(deadline) = deadline {
                let hash = self.hash.get_or_insert_default();
                hash.fields.insert(field.to_vec(), deadline);
            } else if let Some(hash) = &mut self.hash {
                hash.fields.remove(field);
            }
        }
    }
}

/// Whether the last key that a command writes gets the expiry times of its first argument.
pub(super) fn is_inherited(write: &Decoder) -> bool {
    matches!(
        write.name.as_slice(),
        b"copy" | b"move" | b"rename" | b"renamenx"
    )
}
