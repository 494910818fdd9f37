//! Matches Redis glob patterns: `*`, `?`, `[…]` and `\`.
//!
//! A match takes at most pattern × name steps and does not recurse: after a mismatch, only the last `*` consumes another byte.

/// Whether `name` matches, as in `SCAN ... MATCH`.
#[must_use]
pub fn matches(mut pattern: &[u8], mut name: &[u8]) -> bool {
    // What follows the last star, and the part of the name that the star has not consumed.
    let mut star: Option<(&[u8], &[u8])> = None;
    loop {
        match (pattern, name) {
            ([b'*'], _) | ([], []) => return true,
            ([b'*', rest @ ..], _) => (pattern, star) = (rest, Some((rest, name))),
            (_, []) => return false,
            (_, [byte, tail @ ..]) => match (step(pattern, *byte), star) {
                (Some(rest), _) => (pattern, name) = (rest, tail),
                (None, Some((after, [_, shorter @ ..]))) => {
                    (pattern, name, star) = (after, shorter, Some((after, shorter)));
                }
                (None, _) => return false,
            },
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
            (r"[a\-c]", "-", "b"),
            (r"a\", r"a\", "a"),
            ("[^]", "a", ""),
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

    #[test]
    fn a_trailing_dash_starts_a_range_up_to_the_bracket() {
        for (name, expected) in [("+x", false), ("A", true), ("x", true), ("Ax", false)] {
            assert_eq!(matches(b"[+-]x", name.as_bytes()), expected, "{name}");
        }
    }

    #[test]
    fn many_stars_cause_no_exponential_search() {
        for (element, count) in [("*a", 100), ("*?", 100), ("*[a-z]", 100), ("*", 100_000)] {
            let (pattern, name) = (element.repeat(count) + "!", "a".repeat(200));
            assert!(!matches(pattern.as_bytes(), name.as_bytes()), "{element}");
            let name = name + "!";
            assert!(matches(pattern.as_bytes(), name.as_bytes()), "{element}");
        }
    }
}
