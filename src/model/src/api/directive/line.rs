//! Parses one line of a custom configuration by the servers' own rules.
//!
//! Words are split at whitespace. Double quotes allow escape sequences, and single quotes allow only `\'`. A line that a
//! server could not parse is rejected here, before it reaches a file that a server starts with. Old directive names are
//! converted to current ones, such as `slave-*` to `replica-*`, because servers treat them as aliases.

/// A directive with its value.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Directive {
    /// Its name in lower case.
    pub name: String,
    /// Its values, unquoted and joined by spaces, as `CONFIG SET` takes them.
    pub value: String,
    /// The number of values. A server fails to start if its file has two values where one is expected.
    pub count: usize,
    /// The line as it was written, without surrounding whitespace.
    pub line: String,
}

/// Why a line is not a valid directive.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum LineError {
    /// It contains a line break or a NUL byte.
    #[error("contains a line break or NUL byte; write one directive per item")]
    Breaks,
    /// It does not begin with a plain name.
    #[error("must start with an unquoted directive name")]
    Nameless,
    /// A quote is not closed, or a closing quote is not followed by whitespace.
    #[error("has unbalanced quotes; close each quote and follow it with a space")]
    Quotes,
    /// The directive has no value.
    #[error("has no value; use \"\" for an empty one")]
    Valueless,
}

/// Parses a line. Returns `None` for an empty line or a comment.
///
/// # Errors
/// If a server could not parse the line.
pub fn parse(line: &str) -> Result<Option<Directive>, LineError> {
    if line.contains(['\n', '\r', '\0']) {
        return Err(LineError::Breaks);
    }
    let line = line.trim_matches(is_blank);
    if line.is_empty() || line.starts_with('#') {
        return Ok(None);
    }
    let (name, rest) = line.split_once(is_blank).unwrap_or((line, ""));
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if !name.starts_with(|c: char| c.is_ascii_alphabetic()) || !name.chars().all(is_plain) {
        return Err(LineError::Nameless);
    }
    let words = words(rest)?;
    if words.is_empty() {
        return Err(LineError::Valueless);
    }
    Ok(Some(Directive {
        name: present_name(&name.to_ascii_lowercase()),
        value: words.join(" "),
        count: words.len(),
        line: line.to_owned(),
    }))
}

/// Whether servers split words at this character. They recognise only ASCII whitespace.
fn is_blank(character: char) -> bool {
    character.is_ascii_whitespace() || character == '\u{b}'
}

/// Converts a legacy directive name to its current form.
fn present_name(name: &str) -> String {
    if name == "lua-time-limit" {
        return "busy-reply-threshold".to_owned();
    }
    match name.strip_prefix("min-slaves-") {
        Some(rest) => format!("min-replicas-{rest}"),
        None => name
            .strip_prefix("slave-")
            .map_or_else(|| name.to_owned(), |rest| format!("replica-{rest}")),
    }
}

/// Splits a text into words.
fn words(text: &str) -> Result<Vec<String>, LineError> {
    let mut words = Vec::new();
    let mut rest = text.trim_start_matches(is_blank);
    while !rest.is_empty() {
        let (word, after) = word(rest)?;
        words.push(word);
        rest = after.trim_start_matches(is_blank);
    }
    Ok(words)
}

/// Splits the first word off `text`, which must not start with whitespace.
fn word(text: &str) -> Result<(String, &str), LineError> {
    let mut word = String::new();
    let mut quote: Option<char> = None;
    let mut characters = text.char_indices();
    while let Some((at, character)) = characters.next() {
        match (quote, character) {
            (None, '"' | '\'') => quote = Some(character),
            (None, _) if is_blank(character) => return Ok((word, &text[at..])),
            (Some(open), _) if character == open => {
                let after = &text[at + character.len_utf8()..];
                if !after.is_empty() && !after.starts_with(is_blank) {
                    return Err(LineError::Quotes);
                }
                return Ok((word, after));
            }
            (Some('"'), '\\') => match characters.next() {
                Some((_, escaped)) => word.push(unescape(escaped)),
                None => return Err(LineError::Quotes),
            },
            (Some('\''), '\\') if text[at..].starts_with("\\'") => {
                characters.next();
                word.push('\'');
            }
            (None | Some(_), _) => word.push(character),
        }
    }
    if quote.is_some() {
        Err(LineError::Quotes)
    } else {
        Ok((word, ""))
    }
}

/// What a backslash and a letter stand for inside double quotes.
fn unescape(letter: char) -> char {
    match letter {
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'a' => '\u{7}',
        'b' => '\u{8}',
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> (String, String) {
        let directive = parse(line).unwrap().unwrap();
        (directive.name, directive.value)
    }

    #[test]
    fn a_directive_is_a_name_and_its_values() {
        for (line, name, value) in [
            ("maxmemory 50mb", "maxmemory", "50mb"),
            (
                "  MaxMemory-Policy\tallkeys-lru ",
                "maxmemory-policy",
                "allkeys-lru",
            ),
            ("save 900 1 300 10", "save", "900 1 300 10"),
            ("save \"\"", "save", ""),
            ("save '900 1'", "save", "900 1"),
            ("save 900\u{a0}1", "save", "900\u{a0}1"),
            ("min-slaves-to-write 1", "min-replicas-to-write", "1"),
            ("slave-priority 5", "replica-priority", "5"),
            ("lua-time-limit 9", "busy-reply-threshold", "9"),
            ("search.reader-threads 4", "search.reader-threads", "4"),
            (
                r#"proc-title-template "{title} \"x\"\n""#,
                "proc-title-template",
                "{title} \"x\"\n",
            ),
            (
                "client-output-buffer-limit replica 1mb 1mb 60",
                "client-output-buffer-limit",
                "replica 1mb 1mb 60",
            ),
        ] {
            assert_eq!(read(line), (name.to_owned(), value.to_owned()), "{line}");
        }
    }

    #[test]
    fn empty_lines_and_comments_say_nothing() {
        for line in ["", "  ", "# maxmemory 5", "\t#"] {
            assert_eq!(parse(line), Ok(None), "{line:?}");
        }
    }

    #[test]
    fn what_a_server_cannot_read_is_refused() {
        for (line, error) in [
            ("maxmemory 1\nport 7", LineError::Breaks),
            ("\"port\" 7", LineError::Nameless),
            ("--port 7", LineError::Nameless),
            ("port: 7", LineError::Nameless),
            ("maxmemory", LineError::Valueless),
            ("save \"900 1", LineError::Quotes),
            ("save \"900\"1", LineError::Quotes),
            ("save \"900\\", LineError::Quotes),
        ] {
            assert_eq!(parse(line), Err(error), "{line:?}");
        }
    }
}
