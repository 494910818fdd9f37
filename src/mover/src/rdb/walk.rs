//! Skips through an RDB file to find which databases it has. No value is decoded or kept.

use std::io::{self, BufRead, Read as _};

use self::Field::{Bytes, Length, List, Module, Score, Text};

const END: u8 = 255;
const SELECT_DATABASE: u8 = 254;

/// A part of an entry.
#[derive(Clone, Copy)]
enum Field {
    Bytes(u64),
    Length,
    Text,
    /// A number in decimal, after one byte for its length.
    Score,
    /// A count, and that many repetitions.
    List(&'static [Self]),
    /// A module's tagged values.
    Module,
}

const TEXTS: Field = List(&[Text]);
const NODES: Field = List(&[Text, Text]);
const ID: Field = Bytes(16);
const PENDING: Field = List(&[ID, Bytes(8), Length]);
const CONSUMERS_1: Field = List(&[Text, Bytes(8), List(&[ID])]);
const CONSUMERS_3: Field = List(&[Text, Bytes(16), List(&[ID])]);
const GROUPS_1: Field = List(&[Text, Length, Length, PENDING, CONSUMERS_1]);
const GROUPS_2: Field = List(&[Text, Length, Length, Length, PENDING, CONSUMERS_1]);
const GROUPS_3: Field = List(&[Text, Length, Length, Length, PENDING, CONSUMERS_3]);
const GROUPS_5: Field = List(&[
    Text,
    Length,
    Length,
    Length,
    PENDING,
    CONSUMERS_3,
    List(&[ID]),
]);
/// The key, entries and counters with which a stream begins since its second layout.
const STREAM: &[Field] = &[
    Text, NODES, Length, Length, Length, Length, Length, Length, Length, Length,
];
const PRODUCERS: &[Field] = &[
    Length,
    Length,
    List(&[Text, List(&[Text, Length, Length])]),
    Length,
    Length,
];

/// What follows an opcode or a type. Redis and Valkey number their newer types independently.
fn layout(code: u8, is_valkey: bool) -> Option<&'static [&'static [Field]]> {
    Some(match (code, is_valkey) {
        (0 | 9..=13 | 16 | 17 | 20 | 250, _) => &[&[Text, Text]],
        (1 | 2 | 14, _) => &[&[Text, TEXTS]],
        (3, _) => &[&[Text, List(&[Text, Score])]],
        (4, _) => &[&[Text, NODES]],
        (5, _) => &[&[Text, List(&[Text, Bytes(8)])]],
        (7, _) => &[&[Text, Length, Module]],
        (15, _) => &[&[Text, NODES, Length, Length, Length, GROUPS_1]],
        (18, _) => &[&[Text, List(&[Length, Text])]],
        (19, _) => &[STREAM, &[GROUPS_2]],
        (21, _) => &[STREAM, &[GROUPS_3]],
        (22, true) => &[&[Text, List(&[Text, Text, Bytes(8)])]],
        (24, false) => &[&[Text, Bytes(8), List(&[Length, Text, Text])]],
        (25, false) => &[&[Text, Bytes(8), Text]],
        (26, false) => &[STREAM, &[GROUPS_3], PRODUCERS],
        (27, false) => &[STREAM, &[GROUPS_5], PRODUCERS],
        (244, _) => &[&[Length, Length, Length]],
        (245, _) => &[&[Text]],
        (247, _) => &[&[Length, Module]],
        (248, _) => &[&[Length]],
        (249, _) => &[&[Bytes(1)]],
        (251, _) => &[&[Length, Length]],
        (252, _) => &[&[Bytes(8)]],
        (253, _) => &[&[Bytes(4)]],
        _ => return None,
    })
}

/// The first database other than 0. `None` also if the file is damaged or has an unknown type, which its server must judge.
pub(crate) fn other_database(file: impl BufRead) -> Option<u64> {
    let mut reader = Reader(file);
    let is_valkey = reader.array::<9>()?.starts_with(b"VALKEY");
    loop {
        match reader.byte()? {
            END => return None,
            SELECT_DATABASE => match reader.length()? {
                0 => {}
                number => return Some(number),
            },
            code => {
                for fields in layout(code, is_valkey)? {
                    reader.fields(fields)?;
                }
            }
        }
    }
}

struct Reader<R>(R);

impl<R: BufRead> Reader<R> {
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        self.0.read_exact(&mut bytes).ok()?;
        Some(bytes)
    }

    fn byte(&mut self) -> Option<u8> {
        self.array().map(u8::from_be_bytes)
    }

    fn skip(&mut self, count: u64) -> Option<()> {
        let skipped = io::copy(&mut self.0.by_ref().take(count), &mut io::sink());
        (skipped.ok()? == count).then_some(())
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

    fn text(&mut self) -> Option<()> {
        let count = match self.byte()? {
            0xc0 => 1,
            0xc1 => 2,
            0xc2 => 4,
            // The compressed length precedes the original one.
            0xc3 => self.length().zip(self.length())?.0,
            first => self.length_after(first)?,
        };
        self.skip(count)
    }

    fn module(&mut self) -> Option<()> {
        loop {
            match self.length()? {
                0 => return Some(()),
                1 | 2 => _ = self.length()?,
                3 => self.skip(4)?,
                4 => self.skip(8)?,
                5 => self.text()?,
                _ => return None,
            }
        }
    }

    fn fields(&mut self, fields: &[Field]) -> Option<()> {
        fields.iter().try_for_each(|field| match *field {
            Bytes(count) => self.skip(count),
            Length => self.length().map(drop),
            Text => self.text(),
            Score => match self.byte()? {
                // Not a number, and the infinities.
                253.. => Some(()),
                count => self.skip(count.into()),
            },
            List(item) => (0..self.length()?).try_for_each(|_| self.fields(item)),
            Module => self.module(),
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
}
