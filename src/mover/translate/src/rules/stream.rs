//! Translates the stream commands and options that Redis added in 8.2 and later.

use super::{Rewrite, is, is_any, limited_call, refusal, unknown_form};
use crate::error::Error;
use crate::library;
use crate::resp::{encode, number};

const POLICIES: [&str; 3] = ["KEEPREF", "DELREF", "ACKED"];

/// The options of `XADD` or `XTRIM`, by the indexes of their words.
#[derive(Default)]
struct Options {
    policy: Option<usize>,
    /// `MAXLEN` or `MINID`, and its threshold.
    trimming: Option<(usize, usize)>,
    /// The first word that is not one of these options.
    end: usize,
}

impl Options {
    fn of(words: &[impl AsRef<[u8]>]) -> Self {
        let is_at = |index: usize, keywords: &[&str]| {
            words
                .get(index)
                .is_some_and(|word| is_any(word.as_ref(), keywords))
        };
        let (mut options, mut index) = (Self::default(), 2);
        loop {
            if is_at(index, &POLICIES) {
                options.policy = Some(index);
            } else if is_at(index, &["MAXLEN", "MINID"]) {
                // Redis replicates approximate trimming as exact.
                let threshold = index + 1 + usize::from(is_at(index + 1, &["="]));
                options.trimming = Some((index, threshold));
                index = threshold;
            } else if is_at(index, &["LIMIT"]) {
                index += 1;
            } else if !is_at(index, &["NOMKSTREAM"]) {
                options.end = index;
                return options;
            }
            index += 1;
        }
    }
}

/// An ID with both of its parts, and without leading zeros.
fn full_id(word: &[u8]) -> Option<Vec<u8>> {
    let mut parts = word.splitn(2, |byte| *byte == b'-');
    let time: u64 = number(parts.next()?)?;
    let sequence: u64 = parts.next().map_or(Some(0), number)?;
    Some(format!("{time}-{sequence}").into_bytes())
}

fn is_id(word: &[u8]) -> bool {
    word.first().is_some_and(u8::is_ascii_digit)
}

pub(super) fn is_plain_addition(head: &[Vec<u8>]) -> bool {
    let options = Options::of(head);
    options.policy.is_none() && head.get(options.end).is_some_and(|word| is_id(word))
}

pub(super) fn add_or_trim(words: &[&[u8]], adds: bool) -> Result<Rewrite, Error> {
    let options = Options::of(words);
    let entry = words.get(options.end..).ok_or_else(unknown_form)?;
    match entry.first() {
        Some(word) if is_any(word, &["IDMP", "IDMPAUTO"]) => {
            return Err(refusal("Valkey does not track idempotent producers"));
        }
        Some(word) if adds && is_id(word) => {}
        None if !adds => {}
        _ => return Err(unknown_form()),
    }
    let Some(policy) = options.policy else {
        return Ok(Rewrite::Same);
    };
    let Some((strategy, threshold)) = options.trimming.filter(|_| !is(words[policy], "KEEPREF"))
    else {
        let kept = [&words[..policy], &words[policy + 1..]].concat();
        return Ok(Rewrite::Plain(encode(&kept)));
    };
    // Where such trimming stops depends on the stream's internal nodes, which no command exposes.
    if is(words[policy], "ACKED") {
        return Err(refusal("Valkey cannot trim with ACKED"));
    }
    let threshold = words[threshold];
    let threshold = if is(words[strategy], "MINID") {
        full_id(threshold)
    } else {
        number::<u64>(threshold).map(|length| length.to_string().into_bytes())
    };
    let threshold = threshold.ok_or_else(unknown_form)?;
    limited_call(b't', &[&[words[1], &threshold], entry].concat())
}

/// `XDELEX`, or `XACKDEL` if there is a group.
pub(super) fn delete(
    key: &[u8],
    group: Option<&[u8]>,
    mut rest: &[&[u8]],
) -> Result<Rewrite, Error> {
    let (mut policy, mut ids) = (*b"K", Vec::<Vec<u8>>::new());
    while let Some(word) = rest.split_off_first() {
        if is_any(word, &POLICIES) {
            policy = [word[0].to_ascii_uppercase()];
            continue;
        }
        let count = rest.split_off_first().filter(|_| is(word, "IDS"));
        let listed = count.and_then(|count| rest.split_off(..number::<usize>(count)?));
        let parsed = listed.and_then(|listed| listed.iter().map(|id| full_id(id)).collect());
        ids = parsed.ok_or_else(unknown_form)?;
    }
    let is_plain = group.is_none() && policy == *b"K";
    let mut words: Vec<&[u8]> = match group {
        None if is_plain => vec![b"XDEL", key],
        None => vec![key, &policy],
        Some(group) => vec![key, group, &policy],
    };
    words.extend(ids.iter().map(Vec::as_slice));
    Ok(match group {
        None if is_plain => Rewrite::Plain(encode(&words)),
        None => Rewrite::Call(library::call(b'x', &words)),
        Some(_) => Rewrite::Call(library::call(b'k', &words)),
    })
}
