//! Translates the entries of an RDB file or of a `DUMP` payload, by following their [`layout`].

use crc_fast::CrcAlgorithm;

use crate::HELD_BYTES_MAX;
use crate::encoding::{Halt, Text, array, damaged, length, size, take, write_text};
use crate::error::{Error, NAME_BYTES_MAX, printable};
use crate::layout::{END_OF_FILE, Field, layout};
use crate::listpack::{self, AMBIGUOUS_BYTES_MIN, NO_DEADLINE, Valkey};

/// The RDB version of Valkey 9.
const VERSION: u16 = 80;
/// The version and the checksum.
const PAYLOAD_TRAILER_BYTES: usize = 10;
/// Enough to decompress what an error shows of a key.
const KEY_BYTES_KEPT: usize = 2 * NAME_BYTES_MAX;
const PLAIN_NODE: u64 = 1;
const MODULE_NAME_LETTERS: &[u8; 64] =
    b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

#[derive(Clone, Copy)]
enum Task {
    Read(Field),
    Repeat(u64, &'static [Field]),
    /// Ends a [`Field::Dropped`].
    Resume,
}

pub(crate) struct Entries {
    valkey: Valkey,
    /// What remains of the current entry, last part first.
    tasks: Vec<Task>,
    is_dropping: bool,
    is_payload: bool,
    database: u64,
    /// The header of the current entry's key, whose first bytes are in `key`.
    key_header: Option<Text>,
    key: Vec<u8>,
    module: Option<u64>,
    minimum_deadline: i64,
    deadline: i64,
}

impl Entries {
    pub(crate) const fn new(valkey: Valkey) -> Self {
        Self {
            valkey,
            tasks: Vec::new(),
            is_dropping: false,
            is_payload: false,
            database: 0,
            key_header: None,
            key: Vec::new(),
            module: None,
            minimum_deadline: 0,
            deadline: NO_DEADLINE,
        }
    }

    /// Translates what `DUMP` or `FUNCTION DUMP` returned. The source has verified its checksum.
    pub(crate) fn payload(payload: &[u8], valkey: Valkey) -> Result<Vec<u8>, Error> {
        let mut entries = Self {
            is_payload: true,
            ..Self::new(valkey)
        };
        let mut input = &payload[..payload.len().saturating_sub(PAYLOAD_TRAILER_BYTES)];
        let mut output = Vec::with_capacity(payload.len());
        if entries.run(&mut input, &mut output)? || !entries.tasks.is_empty() {
            return Err(Error::Damaged("a DUMP payload is truncated or corrupt"));
        }
        output.extend(VERSION.to_le_bytes());
        output.extend(crc_fast::checksum(CrcAlgorithm::Crc64Redis, &output).to_le_bytes());
        Ok(output)
    }

    /// Consumes as much of `input` as it can, and returns whether that included the end-of-file opcode.
    pub(crate) fn run(&mut self, input: &mut &[u8], output: &mut Vec<u8>) -> Result<bool, Error> {
        loop {
            match self.tasks.pop() {
                None => {
                    let Some(&code) = input.split_off_first() else {
                        return Ok(false);
                    };
                    let (translated, fields) = layout(code);
                    output.extend(translated);
                    if code == END_OF_FILE {
                        return Ok(true);
                    }
                    (self.key_header, self.module) = (None, None);
                    self.schedule(fields);
                }
                Some(Task::Resume) => self.is_dropping = false,
                Some(Task::Repeat(0, _)) => {}
                Some(Task::Repeat(count, fields)) => {
                    self.tasks.push(Task::Repeat(count - 1, fields));
                    self.schedule(fields);
                }
                Some(Task::Read(field)) => {
                    let mut rest = *input;
                    match self.read(field, &mut rest, output) {
                        Ok(true) if !self.is_dropping => {
                            output.extend_from_slice(&input[..input.len() - rest.len()]);
                        }
                        Ok(_) => {}
                        Err(Halt::Short) => {
                            self.tasks.push(Task::Read(field));
                            return Ok(false);
                        }
                        Err(Halt::Failed(error)) => return Err(error),
                    }
                    *input = rest;
                }
            }
        }
    }

    fn schedule(&mut self, fields: &[Field]) {
        let tasks = fields.iter().rev().map(|field| Task::Read(*field));
        self.tasks.extend(tasks);
    }

    fn expect_bytes(&mut self, count: u64) {
        if count > 0 {
            self.tasks.push(Task::Read(Field::Bytes(count)));
        }
    }

    /// Reads one field, and returns whether the bytes that it consumed are copied to the output. Changes nothing if the
    /// input is incomplete.
    fn read(
        &mut self,
        field: Field,
        input: &mut &[u8],
        output: &mut Vec<u8>,
    ) -> Result<bool, Halt> {
        match field {
            Field::Bytes(count) => {
                let taken = take(input, size(count).min(input.len()).max(1))?;
                self.expect_bytes(count - taken.len() as u64);
            }
            Field::Length => _ = length(input)?,
            Field::Text => self.expect_bytes(Text::read(input)?.stored),
            Field::Score => match array(input)? {
                // Not a number, and the infinities.
                [253..=255] => {}
                [count] => self.expect_bytes(count.into()),
            },
            Field::List(fields) => self.tasks.push(Task::Repeat(length(input)?, fields)),
            Field::Group(fields) => self.schedule(fields),
            Field::Dropped(fields) => {
                self.is_dropping = true;
                self.tasks.push(Task::Resume);
                self.schedule(fields);
            }
            Field::Database => self.database = length(input)?,
            Field::Key => self.key(input)?,
            Field::Listpack => return self.listpack(input, output),
            Field::QuicklistNode if length(input)? == PLAIN_NODE => self.schedule(&[Field::Text]),
            Field::QuicklistNode => self.schedule(&[Field::Listpack]),
            Field::MinimumDeadline => {
                self.minimum_deadline = i64::from_le_bytes(array(input)?);
                return Ok(false);
            }
            Field::RelativeDeadline => {
                self.deadline = self.absolute(length(input)?)?;
                return Ok(false);
            }
            Field::Deadline => output.extend(self.deadline.to_le_bytes()),
            Field::ExpiringListpack => {
                let text = Text::read(input)?;
                if !fits(text) {
                    let limit = HELD_BYTES_MAX >> 20;
                    let why = format!("is a listpack of more than {limit} MiB with field TTLs");
                    return Err(self.refusal(&why));
                }
                listpack::write_expiring_hash(output, &whole(text, input)?)?;
                return Ok(false);
            }
            Field::ModuleId => self.module = Some(length(input)?),
            Field::ModuleValues => self.module_value(input)?,
            Field::ModuleType => return Err(self.refusal("has a type")),
            Field::EmptyModuleValues => match length(input)? {
                0 => {}
                1 | 2 if length(input)? == 0 => self.schedule(&[field]),
                _ => return Err(self.refusal("has indexes or other global data")),
            },
            Field::Nothing(..) if length(input)? == 0 => return Ok(false),
            Field::Nothing(_, why) | Field::Refused(why) => return Err(self.refusal(why)),
        }
        Ok(true)
    }

    fn key(&mut self, input: &mut &[u8]) -> Result<(), Halt> {
        if self.is_payload {
            return Ok(());
        }
        let header = Text::read(input)?;
        let start = take(input, size(header.stored).min(KEY_BYTES_KEPT))?;
        self.key_header = Some(header);
        start.clone_into(&mut self.key);
        self.expect_bytes(header.stored - start.len() as u64);
        Ok(())
    }

    fn listpack(&mut self, input: &mut &[u8], output: &mut Vec<u8>) -> Result<bool, Halt> {
        let text = Text::read(input)?;
        if text.original < AMBIGUOUS_BYTES_MIN || !fits(text) {
            self.expect_bytes(text.stored);
            return Ok(true);
        }
        let original = whole(text, input)?;
        let adapted = listpack::adapt(&original, self.valkey)?;
        if adapted != original {
            write_text(output, &adapted);
        }
        Ok(adapted == original)
    }

    /// Converts a relative field deadline to an absolute one. Zero means no deadline, so the distance is stored plus one.
    fn absolute(&self, relative: u64) -> Result<i64, Halt> {
        let Some(distance) = relative.checked_sub(1) else {
            return Ok(NO_DEADLINE);
        };
        let deadline = self.minimum_deadline.checked_add_unsigned(distance);
        deadline
            .filter(|it| *it >= 0)
            .ok_or(damaged("the RDB data has an invalid field TTL"))
    }

    fn module_value(&mut self, input: &mut &[u8]) -> Result<(), Halt> {
        let value = match length(input)? {
            0 => return Ok(()),
            1 | 2 => Field::Length,
            3 => Field::Bytes(4),
            4 => Field::Bytes(8),
            5 => Field::Text,
            _ => return Err(damaged("the RDB data has an invalid module value")),
        };
        self.schedule(&[value, Field::ModuleValues]);
        Ok(())
    }

    fn refusal(&self, predicate: &str) -> Halt {
        let key = self.key_header.map(|it| printable(&it.decode(&self.key)));
        let subject = match (key, self.database) {
            (Some(key), 0) => format!("key \"{key}\""),
            (Some(key), database) => format!("key \"{key}\" in database {database}"),
            (None, _) if self.is_payload => "its payload".to_owned(),
            (None, _) => "the RDB data".to_owned(),
        };
        let owner = self
            .module
            .map(|id| format!(" of a module ({})", module_name(id)));
        let owner = owner.unwrap_or_default();
        let text = format!("{subject} {predicate}{owner}");
        Halt::Failed(Error::Untranslatable(text))
    }
}

fn fits(text: Text) -> bool {
    size(text.stored.max(text.original)) <= HELD_BYTES_MAX
}

fn whole(text: Text, input: &mut &[u8]) -> Result<Vec<u8>, Halt> {
    let decoded = text.decode(take(input, size(text.stored))?);
    if decoded.len() == size(text.original) {
        Ok(decoded)
    } else {
        Err(damaged("the RDB data has a corrupt compressed string"))
    }
}

/// Decodes a module's name from its ID, which has nine letters of six bits each and then a ten-bit version.
fn module_name(id: u64) -> String {
    let letter = |index| char::from(MODULE_NAME_LETTERS[size((id >> (58 - 6 * index)) & 63)]);
    (0..9_u32).map(letter).collect()
}
