//! Parses and rewrites listpacks, in which the servers store small collections and the entries of streams.

use std::borrow::Cow;

use crate::encoding::{Halt, damaged, integer, write_length, write_text};

const HEADER_BYTES: usize = 6;
const END: u8 = 0xff;
/// The smallest element whose back length has two forms.
pub(crate) const AMBIGUOUS_BYTES_MIN: u64 = (1 << 14) - 1;
/// The deadline that Valkey stores for a hash field without a TTL.
pub(crate) const NO_DEADLINE: i64 = -1;

/// The server that loads the translation.
///
/// Each element of a listpack ends with its size, the back length. For a size of exactly 2^14 - 1 or 2^21 - 1, older
/// servers write one byte more than newer ones, and each misreads the other's form.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Valkey {
    /// Valkey 9.0, which has the longer form.
    V9_0,
    /// Valkey 9.1 or later. Up to 9.1.2 it has the shorter form, and later releases read both.
    V9_1,
}

struct Element<'a> {
    /// Without the back length.
    encoded: &'a [u8],
    header_bytes: usize,
    number: Option<i64>,
    /// Without the leading zero of the longer form.
    back_length: &'a [u8],
}

impl<'a> Element<'a> {
    fn read(input: &mut &'a [u8]) -> Option<Self> {
        let (header_bytes, text_bytes, number) = match **input {
            [first @ 0..0x80, ..] => (1, 0, Some(i64::from(first))),
            [first @ 0x80..0xc0, ..] => (1, usize::from(first & 0x3f), None),
            [first @ 0xc0..0xe0, second, ..] => {
                let bits = i16::from_be_bytes([first, second]);
                (2, 0, Some(i64::from(bits << 3 >> 3)))
            }
            [first @ 0xe0..0xf0, second, ..] => {
                (2, u16::from_be_bytes([first & 0x0f, second]).into(), None)
            }
            [0xf0, ..] => {
                let length = u32::from_le_bytes(*input[1..].first_chunk()?);
                (5, usize::try_from(length).ok()?, None)
            }
            [first @ 0xf1..=0xf4, ..] => {
                let width = [2, 3, 4, 8][usize::from(first - 0xf1)];
                (1 + width, 0, Some(integer(input.get(1..=width)?)))
            }
            _ => return None,
        };
        let encoded = input.split_off(..text_bytes.checked_add(header_bytes)?)?;
        if is_ambiguous(encoded) {
            *input = input.strip_prefix(&[0]).unwrap_or(input);
        }
        let width = (encoded.len().ilog2() / 7 + 1) as usize;
        Some(Self {
            encoded,
            header_bytes,
            number,
            back_length: input.split_off(..width)?,
        })
    }

    fn text(&self) -> Cow<'a, [u8]> {
        match self.number {
            Some(number) => number.to_string().into_bytes().into(),
            None => self.encoded[self.header_bytes..].into(),
        }
    }
}

const fn is_ambiguous(encoded: &[u8]) -> bool {
    matches!(encoded.len(), 0x3fff | 0x1f_ffff)
}

const CORRUPT: Halt = damaged("the RDB data has a corrupt listpack");

fn elements(listpack: &[u8]) -> Result<&[u8], Halt> {
    let rest = listpack.get(HEADER_BYTES..);
    rest.and_then(|it| it.strip_suffix(&[END])).ok_or(CORRUPT)
}

/// The same listpack, with the back lengths that `valkey` expects.
pub(crate) fn adapt(listpack: &[u8], valkey: Valkey) -> Result<Vec<u8>, Halt> {
    let mut rest = elements(listpack)?;
    let mut adapted = listpack[..HEADER_BYTES].to_vec();
    while !rest.is_empty() {
        let element = Element::read(&mut rest).ok_or(CORRUPT)?;
        adapted.extend_from_slice(element.encoded);
        if !is_ambiguous(element.encoded) {
            adapted.extend_from_slice(element.back_length);
            continue;
        }
        // All seven-bit groups are full, and each but the first has its top bit set.
        adapted.extend_from_slice(match valkey {
            Valkey::V9_0 => &[0, 0xff],
            Valkey::V9_1 => &[0x7f],
        });
        adapted.extend_from_slice(&element.back_length[1..]);
    }
    adapted.push(END);
    let total = u32::try_from(adapted.len()).map_err(|_| CORRUPT)?;
    adapted[..4].copy_from_slice(&total.to_le_bytes());
    Ok(adapted)
}

/// Writes the fields, values and deadlines of a small Redis hash as Valkey stores them.
pub(crate) fn write_expiring_hash(output: &mut Vec<u8>, listpack: &[u8]) -> Result<(), Halt> {
    let (mut rest, mut count, mut fields) = (elements(listpack)?, 0, Vec::new());
    while !rest.is_empty() {
        let mut next = || Element::read(&mut rest).ok_or(CORRUPT);
        write_text(&mut fields, &next()?.text());
        write_text(&mut fields, &next()?.text());
        let deadline = match next()?.number {
            Some(0) => NO_DEADLINE,
            Some(deadline @ 1..) => deadline,
            _ => return Err(CORRUPT),
        };
        fields.extend(deadline.to_le_bytes());
        count += 1;
    }
    write_length(output, count);
    output.append(&mut fields);
    Ok(())
}
