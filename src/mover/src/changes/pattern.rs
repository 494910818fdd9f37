//! Matches keys against glob patterns, with the syntax of `SCAN ... MATCH`.

/// Whether a key matches one of the patterns. Without any, every key does.
pub(crate) fn is_selected(patterns: &[String], key: &[u8]) -> bool {
    patterns.is_empty() || patterns.iter().any(|it| matches(it.as_bytes(), key))
}

fn matches(mut pattern: &[u8], mut key: &[u8]) -> bool {
    // What follows the last star, and the part of the key that the star has not consumed.
    let mut star: Option<(&[u8], &[u8])> = None;
    loop {
        match (pattern, key) {
            ([b'*'], _) | ([], []) => return true,
            ([b'*', rest @ ..], _) => (pattern, star) = (rest, Some((rest, key))),
            _ => {
                let matched = key.first().and_then(|byte| step(pattern, *byte));
                match (matched, star) {
                    (Some(rest), _) => (pattern, key) = (rest, &key[1..]),
                    (None, Some((after, [_, shorter @ ..]))) => {
                        (pattern, key, star) = (after, shorter, Some((after, shorter)));
                    }
                    (None, _) => return false,
                }
            }
        }
    }
}

/// The rest of the pattern, if its first element matches `byte`.
fn step(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    let (is_match, rest) = match pattern {
        [] => return None,
        [b'?', rest @ ..] => (true, rest),
        [b'[', b'^', rest @ ..] => {
            let (is_member, rest) = class(rest, byte);
            (!is_member, rest)
        }
        [b'[', rest @ ..] => class(rest, byte),
        [b'\\', literal, rest @ ..] | [literal, rest @ ..] => (*literal == byte, rest),
    };
    is_match.then_some(rest)
}

/// Whether a character class contains `byte`, and what follows its closing bracket.
fn class(mut pattern: &[u8], byte: u8) -> (bool, &[u8]) {
    let mut is_member = false;
    loop {
        let (one, other, rest) = match pattern {
            [] => return (is_member, pattern),
            [b']', rest @ ..] => return (is_member, rest),
            [b'\\', literal, rest @ ..] => (literal, literal, rest),
            [one, b'-', other, rest @ ..] => (one, other, rest),
            [single, rest @ ..] => (single, single, rest),
        };
        is_member |= (*one.min(other)..=*one.max(other)).contains(&byte);
        pattern = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_in_redis() {
        for (pattern, matching, other) in [
            ("user:*", "user:", "user"),
            ("*:cart", "a:cart:b:cart", "a:cart:b"),
            ("a*b*c", "abbcbc", "acb"),
            ("h?llo", "hallo", "hllo"),
            ("h[ae]llo", "hello", "hillo"),
            ("h[^e]llo", "hallo", "hello"),
            ("h[z-a]llo", "hbllo", "hBllo"),
            (r"a\*", "a*", "ab"),
            (r"[\]]", "]", r"\"),
            ("a[b", "ab", "a["),
            ("{tag}**", "{tag}", "tag"),
        ] {
            assert!(
                matches(pattern.as_bytes(), matching.as_bytes()),
                "{pattern}"
            );
            assert!(!matches(pattern.as_bytes(), other.as_bytes()), "{pattern}");
        }
        assert!(matches(b"a?*", b"a\xff\0"));
        assert!(!matches("a*".repeat(50).as_bytes(), &[b'a'; 49]));
    }
}
