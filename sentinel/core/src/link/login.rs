//! The words of a login, for both kinds of groups: this Duke's client name, and a refusal as people are shown it.

use duke_resp::Frame;

use crate::words::shortened;

/// So much of a password is looked for in what a stranger says about it: some repeat what they were told.
const ECHO_CHARS: usize = 4;

/// What this Duke, by its id, is called in the others' lists of clients, on a connection for commands (`cmd`) or on
/// one that listens (`pubsub`). Sentinel.
pub(crate) fn client_name(id: &str, purpose: &str) -> String {
    format!("sentinel-{}-{purpose}", id.get(..8).unwrap_or_default())
}

/// Why somebody did not let us in, fit to be shown to people: on one line, of bounded length, and without our
/// passwords or what else of our own words, `said`, it may repeat.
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
