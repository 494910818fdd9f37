//! Finds which arguments of a command are keys that it writes, by asking a server for its key specifications.
//!
//! Unlike a built-in table, that also covers modules and future commands.

use std::collections::HashMap;

use anyhow::{Context as _, Result};
use duke_resp::Frame;

use super::command::{Command, quote};
use crate::connection::Connection;

/// The commands that Redis replicates but hides from `COMMAND INFO`, each with the index of the key that it writes.
const HIDDEN: [(&str, usize); 2] = [("bitconvert", 1), ("bitroarop", 2)];

enum Rule {
    /// The keys are at fixed places.
    Ranges(Vec<KeyRange>),
    /// The second word selects the rule.
    Subcommands,
    /// The places depend on the arguments, so the server inspects each command.
    Ask,
}

struct KeyRange {
    first: usize,
    /// Relative to `first`, or to the end if it is negative.
    last: isize,
    step: usize,
}

pub(super) struct KeyTable {
    server: Connection,
    rules: HashMap<Vec<u8>, Rule>,
    found: Vec<usize>,
}

impl KeyTable {
    pub(super) fn new(server: Connection) -> Self {
        Self {
            server,
            rules: HashMap::new(),
            found: Vec::new(),
        }
    }

    /// The indexes of the keys that a command writes. `name` is in lower case.
    pub(super) async fn written(&mut self, name: &[u8], command: &Command) -> Result<&[usize]> {
        self.found.clear();
        let mut subcommand: Option<Vec<u8>> = None;
        loop {
            let key = subcommand.as_deref().unwrap_or(name);
            match self.rules.get(key) {
                None => {
                    let rule = Box::pin(learn(&mut self.server, key)).await?;
                    self.rules.insert(key.to_vec(), rule);
                }
                Some(Rule::Subcommands) if subcommand.is_none() => {
                    subcommand = Some([name, b"|", &command.word(1).to_ascii_lowercase()].concat());
                }
                Some(Rule::Ranges(ranges)) => {
                    for range in ranges {
                        self.found.extend(range.indexes(command.count()));
                    }
                    break;
                }
                Some(Rule::Subcommands | Rule::Ask) => {
                    self.found = Box::pin(ask(&mut self.server, command)).await?;
                    break;
                }
            }
        }
        Ok(&self.found)
    }
}

impl KeyRange {
    /// Parses a key specification with fixed positions. Returns `None` if they depend on the arguments.
    fn of(specification: &Frame) -> Option<Self> {
        let number = |part: &str, name: &str| {
            field(field(field(specification, part)?, "spec")?, name)?.as_integer()
        };
        let is_complete = !has(field(specification, "flags")?, "incomplete");
        (is_complete && number("find_keys", "limit")? == 0).then_some(Self {
            first: number("begin_search", "index")?.try_into().ok()?,
            last: number("find_keys", "lastkey")?.try_into().ok()?,
            step: number("find_keys", "keystep")?.max(1).try_into().ok()?,
        })
    }

    fn indexes(&self, count: usize) -> impl Iterator<Item = usize> + use<> {
        let base = if self.last < 0 { count } else { self.first };
        let end = base.saturating_add_signed(self.last + 1).min(count);
        (self.first..end).step_by(self.step)
    }
}

async fn learn(server: &mut Connection, name: &[u8]) -> Result<Rule> {
    if let Some((_, first)) = HIDDEN.into_iter().find(|it| it.0.as_bytes() == name) {
        let (last, step) = (0, 1);
        return Ok(Rule::Ranges(vec![KeyRange { first, last, step }]));
    }
    let reply = server.call(&[b"COMMAND".as_slice(), b"INFO", name]).await?;
    let entry = reply.as_array().and_then(|all| all.first()?.as_array());
    let entry = entry.with_context(|| {
        let name = quote(name);
        format!(
            "the archive has the command {name}, which the group's image and modules do not provide"
        )
    })?;
    let [_, _, flags, _, _, _, _, _, specifications, subcommands, ..] = entry else {
        return Ok(Rule::Ask);
    };
    if subcommands.as_array().is_some_and(|all| !all.is_empty()) {
        return Ok(Rule::Subcommands);
    }
    // Such a module command computes its keys in code.
    if has(flags, "module") && has(flags, "movablekeys") {
        return Ok(Rule::Ask);
    }
    let all = specifications.as_array().unwrap_or_default().iter();
    let writing = all.filter(|it| field(it, "flags").is_none_or(is_written));
    let ranges: Option<_> = writing.map(KeyRange::of).collect();
    Ok(ranges.map_or(Rule::Ask, Rule::Ranges))
}

async fn ask(server: &mut Connection, command: &Command) -> Result<Vec<usize>> {
    let mut words = vec![b"COMMAND".as_slice(), b"GETKEYSANDFLAGS"];
    words.extend((0..command.count()).map(|index| command.word(index)));
    server.queue(&words);
    // A command without keys gets an error.
    let replies = server.exchange().await?;
    let entries = replies.iter().filter_map(Frame::as_array).flatten();
    let index = |entry: &Frame| match entry.as_array()? {
        [Frame::Bulk(key), flags] if is_written(flags) => {
            (1..command.count()).find(|index| command.word(*index) == &key[..])
        }
        _ => None,
    };
    Ok(entries.filter_map(index).collect())
}

fn is_written(flags: &Frame) -> bool {
    !has(flags, "RO") && !has(flags, "not_key")
}

fn has(flags: &Frame, name: &str) -> bool {
    let all = flags.as_array().unwrap_or_default().iter();
    all.filter_map(Frame::as_text).any(|flag| flag == name)
}

/// A value in a flat list of names and values.
fn field<'a>(pairs: &'a Frame, name: &str) -> Option<&'a Frame> {
    let mut pairs = pairs.as_array()?.as_chunks::<2>().0.iter();
    let [_, value] = pairs.find(|[key, _]| key.as_text().is_some_and(|it| it == name))?;
    Some(value)
}
