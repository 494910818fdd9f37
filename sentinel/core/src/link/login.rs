//! Helpers for logging in to a peer: this Duke's client name, and a form of the peer's rejection that is safe to log
//! and display.

use duke_resp::Frame;

use crate::words::shortened;

/// How many leading characters of a password are searched for in a peer's error. Some servers echo the arguments.
const ECHO_CHARS: usize = 4;

/// This Duke's name in a peer's `CLIENT LIST`, as in Redis Sentinel. `purpose` is `cmd` or `pubsub`.
pub(crate) fn client_name(id: &str, purpose: &str) -> String {
    format!("sentinel-{}-{purpose}", id.get(..8).unwrap_or_default())
}

/// A peer's reason for rejecting our login, as one line of bounded length. It is cut off where it echoes one of the
/// words in `said`, so that it cannot reveal a password.
pub(crate) fn refusal(reply: &Frame, said: &[&str]) -> String {
    let Frame::Error(text) = reply else {
        return "ERR the peer does not know the group's password".to_owned();
    };
    let text = String::from_utf8_lossy(text);
    let echoes = said.iter().filter_map(|said| {
        let echo: String = said.chars().take(ECHO_CHARS).collect();
        text.find(&echo).filter(|_| !echo.is_empty())
    });
    let told = echoes
        .min()
        .map_or(&text[..], |at| text.get(..at).unwrap_or_default());
    shortened(told.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_strangers_repeat_of_a_password_is_told_to_nobody() {
        let old = Frame::error(
            "ERR unknown command `AUTH`, with args beginning with: `duke`, `s3cretpass`, ",
        );
        let told = refusal(&old, &["another", "s3cretpass"]);
        assert_eq!(
            told,
            "ERR unknown command `AUTH`, with args beginning with: `duke`, `"
        );
        let usual = "WRONGPASS invalid username-password pair or user is disabled.";
        assert_eq!(refusal(&Frame::error(usual), &["s3cretpass"]), usual);
        let long = refusal(
            &Frame::error(format!("ERR {}\r\nx", "y".repeat(999))),
            &["s3cretpass"],
        );
        assert_eq!(long.len(), 128);
        assert!(refusal(&Frame::simple("PONG"), &["s3cretpass"]).starts_with("ERR"));
    }
}
