//! Computes the lowered output buffer limits of applications under memory pressure, and remembers the ones to restore.
//!
//! The server closes a client that exceeds its limit before it writes the reply to the socket.

use std::collections::BTreeMap;

const BUFFERS: &str = "client-output-buffer-limit";
/// Valkey writes a value that it has not copied to the socket whatever the limit, so its three thresholds for that are turned off.
pub(super) const DIRECTIVES: [&str; 4] = [
    BUFFERS,
    "min-io-threads-avoid-copy-reply",
    "min-string-size-avoid-copy-reply",
    "min-string-size-avoid-copy-reply-threaded",
];
const OFF: &str = "0";
/// About what a client's kernel accepts without the application reading.
const HARD_BYTES: u64 = 64 << 10;
/// Hard limit, soft limit and seconds. The seconds have no effect without a soft limit. They mark the value, so that the operator
/// does not revert it.
const LOWERED: &str = "65536 0 26381";

/// The configured values, by client class or directive.
#[derive(Debug, Default)]
pub(super) struct ReplyLimit(BTreeMap<String, String>);

impl ReplyLimit {
    /// The value to set, given the server's `current` one.
    pub(super) fn change(
        &mut self,
        directive: &str,
        current: &str,
        has_pressure: bool,
    ) -> Option<String> {
        match (directive, current == OFF, has_pressure) {
            (BUFFERS, ..) => self.change_buffers(current, has_pressure),
            (_, false, true) => {
                self.0.insert(directive.to_owned(), current.to_owned());
                Some(OFF.to_owned())
            }
            (_, true, false) => self.0.get(directive).cloned(),
            _ => None,
        }
    }

    fn change_buffers(&mut self, current: &str, has_pressure: bool) -> Option<String> {
        let words: Vec<&str> = current.split(' ').collect();
        let mut changes = Vec::new();
        for &[class, hard, soft, seconds] in words.as_chunks::<4>().0 {
            let limits = format!("{hard} {soft} {seconds}");
            let is_low = hard
                .parse()
                .is_ok_and(|it: u64| (1..=HARD_BYTES).contains(&it));
            if has_pressure && !is_low && matches!(class, "normal" | "pubsub") {
                self.0.insert(class.to_owned(), limits);
                changes.push(format!("{class} {LOWERED}"));
            } else if !has_pressure && limits == LOWERED {
                changes.extend(self.0.get(class).map(|it| format!("{class} {it}")));
            }
        }
        (!changes.is_empty()).then(|| changes.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_avoidance_returns_only_if_it_was_on() {
        let mut limit = ReplyLimit::default();
        for (current, has_pressure, expected) in [
            ("0", true, None),
            ("0", false, None),
            ("7", true, Some("0")),
            ("0", true, None),
            ("0", false, Some("7")),
        ] {
            assert_eq!(
                limit
                    .change(DIRECTIVES[1], current, has_pressure)
                    .as_deref(),
                expected
            );
        }
    }

    #[test]
    fn the_latest_configured_limits_are_restored() {
        let mut limit = ReplyLimit::default();
        for (current, has_pressure, expected) in [
            ("normal 0 0 0 slave 0 0 0 pubsub 900000 8 60", false, ""),
            (
                "normal 0 0 0 slave 0 0 0 pubsub 900000 8 60",
                true,
                "normal LOW pubsub LOW",
            ),
            ("normal LOW slave 0 0 0 pubsub LOW", true, ""),
            ("normal 700000 0 0 pubsub LOW", true, "normal LOW"),
            (
                "normal LOW pubsub LOW",
                false,
                "normal 700000 0 0 pubsub 900000 8 60",
            ),
            // That request was lost, and one class has been reconfigured since.
            ("normal 0 0 0 pubsub LOW", false, "pubsub 900000 8 60"),
            ("normal 1000 0 0", true, ""),
        ] {
            let change = limit.change(BUFFERS, &current.replace("LOW", LOWERED), has_pressure);
            assert_eq!(
                change.unwrap_or_default(),
                expected.replace("LOW", LOWERED),
                "{current}"
            );
        }
    }
}
