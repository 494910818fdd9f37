//! Reads and writes the length and string encodings of the RDB format, including LZF compression.

use crate::error::Error;

/// Why reading cannot continue.
pub(crate) enum Halt {
    /// More input is needed.
    Short,
    Failed(Error),
}

pub(crate) const fn damaged(why: &'static str) -> Halt {
    Halt::Failed(Error::Damaged(why))
}

pub(crate) fn size(count: u64) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}

pub(crate) fn take<'a>(input: &mut &'a [u8], count: usize) -> Result<&'a [u8], Halt> {
    input.split_off(..count).ok_or(Halt::Short)
}

pub(crate) fn array<const N: usize>(input: &mut &[u8]) -> Result<[u8; N], Halt> {
    let (bytes, rest) = input.split_first_chunk().ok_or(Halt::Short)?;
    *input = rest;
    Ok(*bytes)
}

pub(crate) fn length(input: &mut &[u8]) -> Result<u64, Halt> {
    match array(input)? {
        [first @ 0..0x40] => Ok(first.into()),
        [first @ 0x40..0x80] => {
            let [second] = array(input)?;
            Ok(u16::from_be_bytes([first & 0x3f, second]).into())
        }
        [0x80] => Ok(u32::from_be_bytes(array(input)?).into()),
        [0x81] => Ok(u64::from_be_bytes(array(input)?)),
        _ => Err(damaged("the RDB data has an invalid length")),
    }
}

pub(crate) fn write_length(output: &mut Vec<u8>, length: usize) {
    if let Ok(short @ ..0x40) = u8::try_from(length) {
        output.push(short);
    } else if let Ok(medium @ ..0x4000) = u16::try_from(length) {
        output.extend((medium | 0x4000).to_be_bytes());
    } else if let Ok(long) = u32::try_from(length) {
        output.push(0x80);
        output.extend(long.to_be_bytes());
    } else {
        output.push(0x81);
        output.extend((length as u64).to_be_bytes());
    }
}

pub(crate) fn write_text(output: &mut Vec<u8>, text: &[u8]) {
    write_length(output, text.len());
    output.extend_from_slice(text);
}

/// A little-endian signed integer of one to eight bytes.
pub(crate) fn integer(bytes: &[u8]) -> i64 {
    let is_negative = bytes.last().is_some_and(|last| *last >= 0x80);
    let mut wide = [if is_negative { 0xff } else { 0 }; 8];
    wide[..bytes.len()].copy_from_slice(bytes);
    i64::from_le_bytes(wide)
}

#[derive(Clone, Copy, Default)]
pub(crate) enum Form {
    #[default]
    Plain,
    Integer,
    Compressed,
}

/// The header of a string.
#[derive(Clone, Copy, Default)]
pub(crate) struct Text {
    pub(crate) form: Form,
    /// The number of bytes that follow.
    pub(crate) stored: u64,
    /// Their number after decompression.
    pub(crate) original: u64,
}

impl Text {
    pub(crate) fn read(input: &mut &[u8]) -> Result<Self, Halt> {
        let (form, stored, original) = match input.first().copied() {
            Some(first @ 0xc0..=0xc2) => {
                take(input, 1)?;
                let width = 1 << (first & 3);
                (Form::Integer, width, width)
            }
            Some(0xc3) => {
                take(input, 1)?;
                (Form::Compressed, length(input)?, length(input)?)
            }
            _ => {
                let length = length(input)?;
                (Form::Plain, length, length)
            }
        };
        Ok(Self {
            form,
            stored,
            original,
        })
    }

    /// The string, or its beginning if `stored` is incomplete or corrupt.
    pub(crate) fn decode(self, stored: &[u8]) -> Vec<u8> {
        match self.form {
            Form::Plain => stored.to_vec(),
            Form::Integer => integer(stored).to_string().into_bytes(),
            Form::Compressed => {
                let mut text = Vec::new();
                let mut rest = stored;
                while text.len() < size(self.original) && inflate(&mut rest, &mut text).is_some() {}
                text
            }
        }
    }
}

/// Decodes one instruction of LZF: literal bytes, or a repetition of earlier ones.
fn inflate(input: &mut &[u8], text: &mut Vec<u8>) -> Option<()> {
    let control = usize::from(*input.split_off_first()?);
    if control < 32 {
        text.extend_from_slice(input.split_off(..=control)?);
        return Some(());
    }
    let mut left = (control >> 5) + 2;
    if left == 9 {
        left += usize::from(*input.split_off_first()?);
    }
    let distance = (control & 31) * 256 + usize::from(*input.split_off_first()?) + 1;
    let start = text.len().checked_sub(distance)?;
    while left > 0 {
        let count = left.min(text.len() - start);
        text.extend_from_within(start..start + count);
        left -= count;
    }
    Some(())
}
