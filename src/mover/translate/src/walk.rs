//! Walks through an RDB file, to find its databases or the sizes of its keys. No value is kept.

use std::collections::HashMap;
use std::io::BufRead;

use crate::encoding::{Form, Text, integer, size};
use crate::error::printable;
use crate::layout::{END_OF_FILE, Field, SELECT_DATABASE, redis_layout, valkey_layout};

/// The codes of Redis whose layout depends on the data.
const ARRAY: u8 = 28;
const COMPACT_HASH: u8 = 32;
const TEMPLATE: u8 = 242;
const PROPERTY: u8 = 250;
const EXPIRY_MILLIS: u8 = 252;
const EXPIRY_SECONDS: u8 = 253;
/// Codes from here on are opcodes, and the lower ones are types.
const OPCODE_MIN: u8 = 128;
/// The number of stored bytes that are kept of a key.
const NAME_BYTES_MAX: u64 = 1024;
/// Every number with this many digits fits into 64 bits.
const DIGITS_MAX: u64 = 18;
const TRUNCATED: &str = "it is truncated or corrupt";

/// A key of the file.
#[derive(Debug, Default)]
pub struct Key {
    /// Its name, or the beginning of a very long one.
    pub name: Vec<u8>,
    /// The length of the whole name.
    pub length: u64,
    /// Its database.
    pub database: u64,
    /// Whether it has a TTL.
    pub expires: bool,
    /// When it expires, in Unix seconds, if it has a TTL.
    pub expiry_second: i64,
}

/// Receives what [`keys`] finds.
pub trait Visitor {
    /// A property of the file, such as `redis-ver`.
    fn property(&mut self, _name: &[u8], _value: &[u8]) {}

    /// A key of this RDB type begins.
    fn begin(&mut self, _code: u8) {}

    /// A string in its value: an element, or a listpack of them.
    fn text(&mut self, _length: u64, _is_integer: bool) {}

    /// Binary data in its value, such as a score or the ID of a stream's pending entry.
    fn bytes(&mut self, _count: u64) {}

    /// The key is complete.
    fn end(&mut self, _key: &Key) {}

    /// Called when the walk stops at an entry with an unknown layout, which `_why` describes. Returns whether the keys so
    /// far are an acceptable result.
    fn accepts_part(&mut self, _why: &str) -> bool {
        false
    }
}

impl Visitor for () {}

/// The first database other than 0 in a file. Also returns `None` if the file is damaged or has an unknown type, and leaves
/// that error to the server.
pub fn other_database(file: impl BufRead) -> Option<u64> {
    let mut reader = Reader::open(file, ())?;
    while reader.key.database == 0 && reader.entry()? {}
    Some(reader.key.database).filter(|number| *number > 0)
}

/// Passes every key to `visitor`. The caller verifies the checksum.
///
/// # Errors
/// Why the rest of the file cannot be read, as a clause that may name a key.
pub fn keys<V: Visitor>(file: impl BufRead, visitor: V) -> Result<V, String> {
    let mut reader = Reader::open(file, visitor).ok_or("it is not an RDB file")?;
    loop {
        match reader.entry() {
            Some(true) => {}
            Some(false) => return Ok(reader.visitor),
            None => {
                let why = reader.unknown.ok_or(TRUNCATED)?;
                let is_of_use = reader.visitor.accepts_part(&why);
                return is_of_use.then_some(reader.visitor).ok_or(why);
            }
        }
    }
}

struct Reader<R, V> {
    file: R,
    visitor: V,
    is_valkey: bool,
    key: Key,
    /// The number of fields in each template of compact hashes.
    templates: HashMap<u64, u64>,
    /// Describes the entry at which the walk ended, if its layout is not known.
    unknown: Option<String>,
}

impl<R: BufRead, V: Visitor> Reader<R, V> {
    fn open(mut file: R, visitor: V) -> Option<Self> {
        let mut header = [0; 9];
        file.read_exact(&mut header).ok()?;
        let is_valkey = header.starts_with(b"VALKEY");
        (is_valkey || header.starts_with(b"REDIS")).then(|| Self {
            file,
            visitor,
            is_valkey,
            key: Key::default(),
            templates: HashMap::new(),
            unknown: None,
        })
    }

    /// Reads one key or opcode, and returns whether the file continues.
    fn entry(&mut self) -> Option<bool> {
        let code = self.byte()?;
        let fields = if self.is_valkey {
            valkey_layout(code)
        } else {
            redis_layout(code)
        };
        match (code, fields) {
            (END_OF_FILE, _) => return Some(false),
            (SELECT_DATABASE, _) => self.key.database = self.length()?,
            (PROPERTY, _) => {
                self.name()?;
                let name = std::mem::take(&mut self.key.name);
                self.name()?;
                self.visitor.property(&name, &self.key.name);
            }
            (EXPIRY_MILLIS, _) => {
                self.key.expires = true;
                self.key.expiry_second = i64::from_le_bytes(self.array()?) / 1000;
            }
            (EXPIRY_SECONDS, _) => {
                self.key.expires = true;
                self.key.expiry_second = i32::from_le_bytes(self.array()?).into();
            }
            (OPCODE_MIN.., Some(fields)) => self.fields(fields)?,
            (_, Some(fields)) => self.value(code, |it| it.fields(fields))?,
            (ARRAY, None) if !self.is_valkey => self.value(code, Self::sparse_array)?,
            (COMPACT_HASH, None) if !self.is_valkey => self.value(code, Self::compact_hash)?,
            (TEMPLATE, None) if !self.is_valkey => {
                let (id, count) = (self.length()?, self.length()?);
                (0..count).try_for_each(|_| self.name())?;
                self.templates.insert(id, count);
            }
            (_, None) => {
                self.unknown = Some(if code < OPCODE_MIN {
                    self.name()?;
                    let key = printable(&self.key.name);
                    format!("key \"{key}\" has the unsupported RDB type {code}")
                } else {
                    format!("it has the unsupported RDB opcode {code}")
                });
                return None;
            }
        }
        Some(true)
    }

    /// Passes a key to the visitor. `read` consumes its name and value.
    fn value(&mut self, code: u8, read: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        self.visitor.begin(code);
        read(self)?;
        self.visitor.end(&self.key);
        self.key.expires = false;
        Some(())
    }

    /// The number of elements, an optional cursor, and the index, kind and value of each element.
    fn sparse_array(&mut self) -> Option<()> {
        self.name()?;
        let count = self.length()?;
        if self.length()? != 0 {
            self.length()?;
        }
        (0..count).try_for_each(|_| match self.length().and_then(|_| self.length())? {
            0 | 3 => self.text(),
            1 | 2 => self.bytes(8),
            _ => None,
        })
    }

    /// The number of its template, and a value for each field of that.
    fn compact_hash(&mut self) -> Option<()> {
        self.name()?;
        let id = self.length()?;
        let count = *self.templates.get(&id)?;
        (0..count).try_for_each(|_| self.text())
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        self.file.read_exact(&mut bytes).ok()?;
        Some(bytes)
    }

    fn byte(&mut self) -> Option<u8> {
        self.array().map(u8::from_be_bytes)
    }

    fn skip(&mut self, count: u64) -> Option<()> {
        let mut left = size(count);
        while left > 0 {
            let available = self.file.fill_buf().ok()?.len();
            let step = Some(available.min(left)).filter(|step| *step > 0)?;
            self.file.consume(step);
            left -= step;
        }
        Some(())
    }

    fn bytes(&mut self, count: u64) -> Option<()> {
        self.visitor.bytes(count);
        self.skip(count)
    }

    fn length(&mut self) -> Option<u64> {
        let first = self.byte()?;
        self.length_after(first)
    }

    fn length_after(&mut self, first: u8) -> Option<u64> {
        match first {
            0..0x40 => Some(first.into()),
            0x40..0x80 => Some(u16::from_be_bytes([first & 0x3f, self.byte()?]).into()),
            0x80 => Some(u32::from_be_bytes(self.array()?).into()),
            0x81 => Some(u64::from_be_bytes(self.array()?)),
            _ => None,
        }
    }

    fn header(&mut self) -> Option<Text> {
        let (form, stored) = match self.byte()? {
            first @ 0xc0..=0xc2 => (Form::Integer, 1 << (first & 3)),
            0xc3 => (Form::Compressed, self.length()?),
            first => (Form::Plain, self.length_after(first)?),
        };
        let original = match form {
            Form::Compressed => self.length()?,
            Form::Plain | Form::Integer => stored,
        };
        // No server holds a string of a terabyte, and sums of such lengths could overflow.
        (original >> 40 == 0).then_some(Text {
            form,
            stored,
            original,
        })
    }

    fn name(&mut self) -> Option<()> {
        let header = self.header()?;
        let kept = header.stored.min(NAME_BYTES_MAX);
        let name = &mut self.key.name;
        name.resize(size(kept), 0);
        self.file.read_exact(name).ok()?;
        if !matches!(header.form, Form::Plain) {
            *name = header.decode(name);
        }
        self.key.length = header.original.max(name.len() as u64);
        self.skip(header.stored - kept)
    }

    fn text(&mut self) -> Option<()> {
        let header = self.header()?;
        if header.stored > DIGITS_MAX || matches!(header.form, Form::Compressed) {
            self.visitor.text(header.original, false);
            return self.skip(header.stored);
        }
        let mut buffer = [0; 32];
        let stored = &mut buffer[..size(header.stored)];
        self.file.read_exact(stored).ok()?;
        if matches!(header.form, Form::Integer) {
            let digits = integer(stored).unsigned_abs().max(1).ilog10() + 1;
            self.visitor.text(digits.into(), true);
        } else {
            let is_integer =
                matches!(stored, [b'1'..=b'9', ..]) && stored.iter().all(u8::is_ascii_digit);
            self.visitor.text(header.stored, is_integer);
        }
        Some(())
    }

    fn module(&mut self) -> Option<()> {
        loop {
            match self.length()? {
                0 => return Some(()),
                1 | 2 => self.length().map(|_| self.visitor.bytes(8))?,
                3 => self.bytes(4)?,
                4 => self.bytes(8)?,
                5 => self.text()?,
                _ => return None,
            }
        }
    }

    fn fields(&mut self, fields: &[Field]) -> Option<()> {
        fields.iter().try_for_each(|field| match *field {
            Field::Bytes(count) => self.bytes(count),
            Field::MinimumDeadline => self.skip(8),
            Field::Length | Field::Database | Field::RelativeDeadline | Field::ModuleId => {
                self.length().map(drop)
            }
            Field::Key => self.name(),
            Field::Text | Field::Listpack | Field::ExpiringListpack => self.text(),
            Field::QuicklistNode => self.length().and_then(|_| self.text()),
            Field::Score => match self.byte()? {
                // Not a number, and the infinities.
                253.. => Some(()),
                count => self.skip(count.into()),
            },
            Field::List(item) | Field::Nothing(item, _) => {
                (0..self.length()?).try_for_each(|_| self.fields(item))
            }
            Field::Group(fields) | Field::Dropped(fields) => self.fields(fields),
            Field::ModuleValues | Field::EmptyModuleValues | Field::ModuleType => self.module(),
            Field::Deadline => Some(()),
            Field::Refused(_) => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_opcode_selects_a_database() {
        let start: &[u8] = b"REDIS0011\xfa\x01a\xc0\x07\xfe\x00\xfb\x01\x00\x00\x01k\x03\xfe\x05\xfb\x03\x01z\x01\x01m\xfe";
        for (rest, expected) in [
            (&b"\xff"[..], None),
            (b"\xfe\x03\xfb", Some(3)),
            (b"\x07\x01k\x09\x02\x01\x05\x01x\x00\xfe\x02", Some(2)),
            (b"\x63\xfe\x03", None),
            (b"\x01\x01k\x81\xff\xff\xff\xff\xff\xff\xff\xff", None),
        ] {
            let file = [start, rest].concat();
            assert_eq!(other_database(file.as_slice()), expected, "{rest:?}");
            for end in 0..start.len() {
                assert_eq!(other_database(&file[..end]), None);
            }
        }
    }

    #[test]
    fn hashes_with_deadlines_are_skipped_in_the_layout_of_their_server() {
        let of_valkey: &[u8] = b"\x16\x01k\x01\x01f\x01v12345678";
        let of_redis: &[u8] = b"\x18\x01k12345678\x01\x01\x01f\x01v";
        for (header, hash, expected) in [
            (b"VALKEY080", of_valkey, Some(3)),
            (b"VALKEY080", of_redis, None),
            (b"REDIS0012", of_valkey, None),
            (b"REDIS0012", of_redis, Some(3)),
        ] {
            let file = [header, hash, b"\xfe\x03"].concat();
            assert_eq!(other_database(file.as_slice()), expected, "{file:?}");
        }
    }

    #[derive(Debug, Default)]
    struct Seen(Vec<String>);

    impl Visitor for Seen {
        fn text(&mut self, length: u64, is_integer: bool) {
            self.0.push(format!("{length} {is_integer}"));
        }

        fn end(&mut self, key: &Key) {
            let name = key.name.escape_ascii();
            self.0
                .push(format!("{name} {} {}", key.database, key.expires));
        }
    }

    #[test]
    fn keys_are_decoded_and_every_truncation_is_an_error() {
        let file: &[u8] =
            b"REDIS0011\xfe\x02\xfc12345678\0\xc0\x07\xc1\xe8\x03\0\xc3\x04\x04\0a\x20\0\x02no\xff";
        let seen = keys(file, Seen::default()).unwrap().0;
        assert_eq!(seen, ["4 true", "7 2 true", "2 false", "aaaa 2 false"]);
        for end in 9..file.len() {
            assert_eq!(keys(&file[..end], ()), Err(TRUNCATED.to_owned()));
        }
        assert!(keys(&b"*1\r\n$4\r\nPING\r\n"[..], ()).is_err());
    }

    /// The type, name and database of each key.
    #[derive(Debug, Default)]
    struct Typed(u8, Vec<String>);

    impl Visitor for Typed {
        fn begin(&mut self, code: u8) {
            self.0 = code;
        }

        fn end(&mut self, key: &Key) {
            let ttl = if key.expires { " expires" } else { "" };
            self.1.push(format!(
                "{} {} {}{ttl}",
                self.0,
                key.name.escape_ascii(),
                key.database
            ));
        }
    }

    #[test]
    fn every_key_is_found_in_files_that_current_servers_wrote() {
        for (file, expected) in [
            (
                &include_bytes!("fixtures/redis-8.12.rdb")[..],
                "0 blessed 0 expires, 0 last 3, 28 array 0, 28 cursor 0, 30 compact-small 0, 32 compact-large 0, 33 bitmap 0, \
                 34 set-small 0, 35 set-large 0",
            ),
            (
                include_bytes!("fixtures/valkey-9.2.rdb"),
                "0 last 3, 22 hash 0, 23 paths 0",
            ),
        ] {
            let mut found = keys(file, Typed::default()).unwrap().1;
            found.sort();
            assert_eq!(found.join(", "), expected);
            assert_eq!(other_database(file), Some(3));
            // The checksum follows the last entry.
            for end in 9..file.len() - 8 {
                assert_eq!(keys(&file[..end], ()), Err(TRUNCATED.to_owned()), "{end}");
            }
        }
    }

    #[test]
    fn an_unknown_type_is_reported_with_its_key() {
        for header in [b"REDIS0012", b"VALKEY080"] {
            let file = [header, &b"\x63\x03a\x1bb\xff"[..]].concat();
            let why = keys(file.as_slice(), ()).unwrap_err();
            assert_eq!(why, r#"key "a\x1bb" has the unsupported RDB type 99"#);
        }
    }

    #[test]
    fn a_slot_import_is_skipped_only_in_a_file_of_valkey() {
        let file = |header: &[u8]| {
            let rest = b"\x02\x00\x05\x40\x64\x7f\xff\xfe\x03\x00\x01k\x01v\xff";
            [header, b"\xf3\x28", &[b'a'; 40], rest].concat()
        };
        let seen = keys(file(b"VALKEY080").as_slice(), Seen::default());
        assert_eq!(seen.unwrap().0.last().unwrap(), "k 3 false");
        let why = keys(file(b"REDIS0013").as_slice(), ()).unwrap_err();
        assert_eq!(why, TRUNCATED);
    }
}
