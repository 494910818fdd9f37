//! The settings that a Pipeline's servers publish for standbys, whose user may not run `CONFIG GET`.
//!
//! Before a promotion, a standby must verify the write fence: a `min-replicas-to-write` so high that its source rejects all
//! writes. `INFO` does not show that setting, and a server has no other place for text that is neither replicated nor writable by
//! applications. So the operator creates a disabled ACL user for each setting, and `pipeline-mover link` reads the names with
//! `ACL USERS`.

/// What a link needs to know of its source's configuration.
pub const SETTINGS: [&str; 6] = [
    "cluster-preferred-endpoint-type",
    "databases",
    "maxmemory-policy",
    "min-replicas-max-lag",
    "min-replicas-to-write",
    "notify-keyspace-events",
];

/// No user in a spec can have a slash in its name.
const PREFIX: &str = "config/";

/// The name of the user that publishes a setting.
#[must_use]
pub fn user(name: &str, value: &str) -> String {
    format!("{PREFIX}{name}={value}")
}

/// The name and value of the setting that a user publishes.
#[must_use]
pub fn setting(user: &str) -> Option<(&str, &str)> {
    user.strip_prefix(PREFIX)?.split_once('=')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::COMPARED_SETTINGS;

    #[test]
    fn every_compared_setting_is_published_and_read_back() {
        for name in COMPARED_SETTINGS {
            assert!(SETTINGS.contains(&name), "{name}");
            assert_eq!(setting(&user(name, "")), Some((name, "")));
        }
        assert_eq!(setting("default"), None);
    }
}
