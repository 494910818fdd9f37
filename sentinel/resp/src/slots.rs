//! Parses ranges of Cluster hash slots.

/// The number of hash slots in a cluster.
pub const COUNT: u16 = 16_384;

/// The first and last slot of a word like `7` or `0-5460`. `None` if the range descends or exceeds the last slot.
#[must_use]
pub fn parse_range(word: &str) -> Option<(u16, u16)> {
    let (first, last) = word.split_once('-').unwrap_or((word, word));
    let (first, last) = (first.parse::<u16>().ok()?, last.parse::<u16>().ok()?);
    (first <= last && last < COUNT).then_some((first, last))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_includes_both_ends() {
        for (word, range) in [("0", (0, 0)), ("7-7", (7, 7)), ("0-16383", (0, 16_383))] {
            assert_eq!(parse_range(word), Some(range), "{word}");
        }
    }

    #[test]
    fn other_words_are_refused() {
        for word in [
            "", "-", "-1", "1-", "5-4", "16384", "0-16384", "65536", "1-2-3", "1,2", " 1", "a",
            "[7->-b]",
        ] {
            assert_eq!(parse_range(word), None, "{word}");
        }
    }
}
