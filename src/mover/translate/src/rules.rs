//! The equivalent in Valkey 9.0 of each command that Redis replicates. A command that is not listed here is refused.
//!
//! Redis replicates a conditional write only if the condition held, so conditions can be left out.

mod stream;

use std::collections::HashSet;
use std::sync::LazyLock;

use crate::entries::Entries;
use crate::error::Error;
use crate::library::{self, ARGUMENTS_MAX};
use crate::listpack::Valkey;
use crate::resp::{encode, number};

/// The commands that mean the same in both servers, with all of their options.
const SHARED: &str = "\
    APPEND BITFIELD COPY DECR DECRBY DEL EXEC EXPIRE EXPIREAT FLUSHALL FLUSHDB GEOADD GEORADIUS GEORADIUSBYMEMBER \
    GEOSEARCHSTORE GETDEL GETSET HDEL HINCRBY HMSET HPERSIST HSET HSETNX INCR INCRBY LINSERT LMOVE LPOP LPUSH LPUSHX LREM \
    LSET LTRIM MOVE MSET MSETNX MULTI PERSIST PEXPIRE PEXPIREAT PFADD PFCOUNT PFDEBUG PFMERGE PING PSETEX PUBLISH RENAME \
    RENAMENX REPLCONF RPOP RPOPLPUSH RPUSH RPUSHX SADD SCRIPT SDIFFSTORE SELECT SETBIT SETEX SETNX SETRANGE SINTERSTORE SMOVE \
    SORT SPUBLISH SREM SUNIONSTORE SWAPDB UNLINK XACK XCLAIM XDEL XGROUP XSETID ZADD ZDIFFSTORE ZINCRBY ZPOPMAX ZPOPMIN \
    ZRANGESTORE ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE";

/// What Valkey gets for a command. Each variant holds one command in RESP.
pub(crate) enum Rewrite {
    Same,
    Plain(Vec<u8>),
    /// Needs the function library.
    Call(Vec<u8>),
    /// Deletes the function library.
    FunctionFlush(Vec<u8>),
}

fn is(word: &[u8], keyword: &str) -> bool {
    word.eq_ignore_ascii_case(keyword.as_bytes())
}

fn is_any(word: &[u8], keywords: &[&str]) -> bool {
    keywords.iter().any(|keyword| is(word, keyword))
}

fn refusal(why: &str) -> Error {
    Error::Untranslatable(why.to_owned())
}

fn unknown_form() -> Error {
    refusal("the mover does not know these arguments")
}

/// Whether the first words of a command with `count` words show that it needs no change.
pub(crate) fn is_shared(head: &[Vec<u8>], count: usize) -> bool {
    static NAMES: LazyLock<HashSet<&[u8]>> =
        LazyLock::new(|| SHARED.split(' ').map(str::as_bytes).collect());
    let Some(name) = head.first() else {
        return true;
    };
    let has_fields_last =
        |width| fields(head, width).is_some_and(|(_, after_fields)| after_fields == count);
    match name.to_ascii_uppercase().as_slice() {
        b"SET" => head.len() == count && !head.iter().skip(3).any(|it| is_condition(it)),
        b"HSETEX" => has_fields_last(2),
        b"HPEXPIREAT" => has_fields_last(1),
        b"XADD" => stream::is_plain_addition(head),
        name => NAMES.contains(name),
    }
}

/// Translates a command that is not [shared](is_shared).
pub(crate) fn rewrite(words: &[&[u8]], valkey: Valkey) -> Result<Rewrite, Error> {
    let name = words.first().ok_or_else(unknown_form)?.to_ascii_uppercase();
    match (name.as_slice(), &words[1..]) {
        (b"SET", [_, _, options @ ..]) => Ok(set(&words[..3], options)),
        (b"DELEX", [key, ..]) => Ok(Rewrite::Plain(encode(&[b"DEL", key]))),
        (b"MSETEX", [count, rest @ ..]) => set_several(count, rest),
        (b"BITOP", [operator, keys @ ..]) => bit_operation(operator, keys),
        (b"HSETEX", _) => with_fields_last(words, 2),
        (b"HPEXPIREAT", _) => with_fields_last(words, 1),
        (b"ZUNIONSTORE" | b"ZINTERSTORE", [_, count, rest @ ..]) => {
            let options = number::<usize>(count).and_then(|count| rest.get(count..));
            let options = options.ok_or_else(unknown_form)?;
            if options.iter().any(|it| is(it, "COUNT")) {
                return Err(refusal("Valkey does not have AGGREGATE COUNT"));
            }
            Ok(Rewrite::Same)
        }
        (b"RESTORE" | b"RESTORE-ASKING", [_, _, _, ..]) => {
            with_payload(words, 3, valkey).map(Rewrite::Plain)
        }
        (b"FUNCTION", [verb, rest @ ..]) => match verb.to_ascii_uppercase().as_slice() {
            b"LOAD" | b"DELETE" => Ok(Rewrite::Same),
            b"FLUSH" => Ok(Rewrite::FunctionFlush(encode(words))),
            b"RESTORE" if rest.get(1).is_some_and(|policy| is(policy, "FLUSH")) => {
                with_payload(words, 2, valkey).map(Rewrite::FunctionFlush)
            }
            b"RESTORE" => with_payload(words, 2, valkey).map(Rewrite::Plain),
            _ => Err(unknown_form()),
        },
        (b"XADD", [_, ..]) => stream::add_or_trim(words, true),
        (b"XTRIM", [_, ..]) => stream::add_or_trim(words, false),
        (b"XDELEX", [key, rest @ ..]) => stream::delete(key, None, rest),
        (b"XACKDEL", [key, group, rest @ ..]) => stream::delete(key, Some(group), rest),
        // It only configures idempotent producers, whose writes are refused.
        (b"XCFGSET", _) => Ok(Rewrite::Plain(encode(&[b"PING"]))),
        _ => Err(refusal("Valkey has no equivalent")),
    }
}

fn is_condition(option: &[u8]) -> bool {
    is_any(option, &["IFEQ", "IFNE", "IFDEQ", "IFDNE"])
}

fn set(start: &[&[u8]], options: &[&[u8]]) -> Rewrite {
    let (mut kept, mut options) = (start.to_vec(), options.iter());
    while let Some(option) = options.next() {
        if is_condition(option) {
            options.next();
        } else {
            kept.push(option);
        }
    }
    Rewrite::Plain(encode(&kept))
}

/// Translates `MSETEX`, which Valkey has only since 9.1.
fn set_several(count: &[u8], rest: &[&[u8]]) -> Result<Rewrite, Error> {
    let (pairs, options) = number::<usize>(count)
        .and_then(|count| rest.split_at_checked(count.checked_mul(2)?))
        .ok_or_else(unknown_form)?;
    let options = options.iter().filter(|it| !is_any(it, &["NX", "XX"]));
    let deadline = match *options.copied().collect::<Vec<_>>() {
        [] => return Ok(Rewrite::Plain(encode(&[&[&b"MSET"[..]], pairs].concat()))),
        [option] if is(option, "KEEPTTL") => Vec::new(),
        [option, time] if is(option, "PXAT") => time.to_vec(),
        [option, time] if is(option, "EXAT") => [time, b"000"].concat(),
        _ => return Err(unknown_form()),
    };
    let arguments = [&[deadline.as_slice()], pairs].concat();
    Ok(Rewrite::Call(library::call(b'm', &arguments)))
}

fn bit_operation(operator: &[u8], keys: &[&[u8]]) -> Result<Rewrite, Error> {
    let operation = match (operator.to_ascii_uppercase().as_slice(), keys) {
        (b"AND" | b"OR" | b"XOR" | b"NOT", _) => return Ok(Rewrite::Same),
        (b"ONE", [destination, source]) => {
            return Ok(Rewrite::Plain(encode(&[
                b"BITOP",
                b"OR",
                destination,
                source,
            ])));
        }
        (b"ONE", _) => b'o',
        (b"DIFF", _) => b'd',
        (b"DIFF1", _) => b'e',
        (b"ANDOR", _) => b'a',
        _ => return Err(unknown_form()),
    };
    limited_call(operation, keys)
}

fn limited_call(operation: u8, arguments: &[&[u8]]) -> Result<Rewrite, Error> {
    if arguments.len() > ARGUMENTS_MAX {
        let why = format!("it has more than {ARGUMENTS_MAX} arguments");
        return Err(Error::Untranslatable(why));
    }
    Ok(Rewrite::Call(library::call(operation, arguments)))
}

/// Where `FIELDS` is in a hash command, and where its list ends. Each field has `width` words.
fn fields(words: &[impl AsRef<[u8]>], width: usize) -> Option<(usize, usize)> {
    let start = (2..words.len()).find(|index| is(words[*index].as_ref(), "FIELDS"))?;
    let count: usize = number(words.get(start + 1)?.as_ref())?;
    Some((start, count.checked_mul(width)?.checked_add(start + 2)?))
}

/// Moves `FIELDS` and its list to the end of the command. Redis also accepts options after them, but Valkey does not.
fn with_fields_last(words: &[&[u8]], width: usize) -> Result<Rewrite, Error> {
    let (start, end) = fields(words, width).ok_or_else(unknown_form)?;
    let mut words = words.to_vec();
    if end > words.len() {
        return Err(unknown_form());
    }
    words[start..].rotate_left(end - start);
    Ok(Rewrite::Plain(encode(&words)))
}

fn with_payload(words: &[&[u8]], index: usize, valkey: Valkey) -> Result<Vec<u8>, Error> {
    let payload = Entries::payload(words.get(index).ok_or_else(unknown_form)?, valkey)?;
    let mut words = words.to_vec();
    words[index] = &payload;
    Ok(encode(&words))
}
