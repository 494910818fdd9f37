//! The Lua function library with which Valkey emulates the Redis commands whose effect depends on the data.
//!
//! A call must fit into the bytes of the command that it replaces, so the function's name is short and all its arguments
//! are packed into one word.

use crate::resp::encode;

pub(crate) const SOURCE: &[u8] = include_bytes!("library.lua");
const NAME: &[u8] = b"pipeline_translation";
const FUNCTION: &[u8] = b"_rv";
/// Lua cannot pass many more arguments to a command.
pub(crate) const ARGUMENTS_MAX: usize = 4000;

pub(crate) fn loading() -> Vec<u8> {
    encode(&[b"FUNCTION", b"LOAD", b"REPLACE", SOURCE])
}

pub(crate) fn deletion() -> Vec<u8> {
    encode(&[b"FUNCTION", b"DELETE", NAME])
}

/// Encodes a call of the function. `operation` is a letter in the library's table. Each argument follows its length, a
/// varint with seven bits per byte.
pub(crate) fn call(operation: u8, arguments: &[&[u8]]) -> Vec<u8> {
    let mut packed = vec![operation];
    for argument in arguments {
        let mut length = argument.len();
        while length >= 0x80 {
            packed.push(length.to_le_bytes()[0] | 0x80);
            length >>= 7;
        }
        packed.push(length.to_le_bytes()[0]);
        packed.extend_from_slice(argument);
    }
    encode(&[b"FCALL", FUNCTION, b"0", &packed])
}
