//! Recognises `SENTINEL GET-MASTER-ADDR-BY-NAME`, the request that clients send most and that the driver can answer
//! from its cache.

/// The requested master name, if these words are a master lookup in Redis's or Valkey's spelling.
pub(crate) fn asked_master([command, sub, name]: [&[u8]; 3]) -> Option<&[u8]> {
    let known = SUBCOMMANDS
        .iter()
        .any(|known| sub.eq_ignore_ascii_case(known.as_bytes()));
    (known && command.eq_ignore_ascii_case(b"sentinel")).then_some(name)
}

/// Both spellings of the subcommand. A client is answered from the cache only if it may use both.
pub(crate) const SUBCOMMANDS: [&str; 2] = ["get-master-addr-by-name", "get-primary-addr-by-name"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_question_is_known_in_any_case_and_under_both_names() {
        let asked = |command: &'static str, sub: &'static str| {
            asked_master([command.as_bytes(), sub.as_bytes(), b"Lake"])
        };
        assert_eq!(
            asked("SENTINEL", "GET-MASTER-ADDR-BY-NAME"),
            Some(&b"Lake"[..])
        );
        assert_eq!(
            asked("sentinel", "get-Primary-addr-by-name"),
            Some(&b"Lake"[..])
        );
        assert_eq!(asked("sentinel", "master"), None);
        assert_eq!(asked("client", "get-master-addr-by-name"), None);
    }
}
