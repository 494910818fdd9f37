//! Glob patterns, as subscriptions, rules of users and `SENTINEL RESET` use them.

use duke_resp::glob::{self, TrailingDash};

/// Matches as a server does, except that `[+-]` means either sign. Subscribers of released Dukes can rely on `[+-]sdown`.
pub(crate) fn matches(pattern: &[u8], name: &[u8]) -> bool {
    glob::matches_with(pattern, name, TrailingDash::Literal)
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn patterns_match_as_the_servers_do() {
        for (pattern, name, expected) in [
            ("*", "+switch-master", true),
            ("+s*", "+sdown", true),
            ("-s*", "+sdown", false),
            ("?sdown", "-sdown", true),
            ("[+-]odown", "-odown", true),
            ("[^+]odown", "+odown", false),
            ("[a-c]", "b", true),
            ("\\*", "*", true),
            ("\\*", "x", false),
            ("", "", true),
            ("[", "a", false),
            ("*master", "+switch-master", true),
            ("*ma*er*", "+switch-master", true),
            ("*ma*x*", "+switch-master", false),
            ("a*", "", false),
            ("***", "", true),
        ] {
            assert_eq!(
                matches(pattern.as_bytes(), name.as_bytes()),
                expected,
                "{pattern} {name}"
            );
        }
    }

    #[test]
    fn no_pattern_takes_long() {
        let stars = "*a".repeat(50_000);
        let name = "a".repeat(60);
        assert!(!matches(format!("{stars}b").as_bytes(), name.as_bytes()));
    }
}
