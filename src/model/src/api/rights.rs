//! The ACL restrictions that apply to every application user, and the syntax of the rules that a spec may contain. No I/O.
//!
//! Servers apply rules from left to right, so the restrictions are appended after a user's grants and override them. Only the
//! operator's own exceptions follow, such as the commands for replication, for cluster clients and for `allowConfigGet`.

pub use self::confinement::with_listings;
pub(crate) use self::confinement::{confined, lists_keys};

mod confinement;

/// Commands with which an application could take over a group, each with a description of the risk.
///
/// They are denied to every application user, except for `CONFIG GET` with `spec.auth.allowConfigGet`.
pub const DENIED: [(&str, &str); 15] = [
    ("acl", "changes users and reveals password hashes"),
    ("client|kill", "closes the group's internal connections"),
    ("client|pause", "interferes with switchovers and fencing"),
    (
        "client|unpause",
        "resumes writes during a switchover or fencing",
    ),
    (
        "cluster",
        "changes a cluster's topology; in a shard, every user may read that",
    ),
    (
        "config",
        "changes the configuration and reveals the replication password",
    ),
    ("debug", "stops or crashes the server"),
    ("failover", "changes the master without the Dukes"),
    ("module", "loads code into the server"),
    ("psync", "reads all data regardless of key permissions"),
    ("replconf", "can forge replica acknowledgements"),
    ("replicaof", "changes the master without the Dukes"),
    ("shutdown", "stops the server"),
    ("slaveof", "changes the master without the Dukes"),
    ("sync", "reads all data regardless of key permissions"),
];

/// The commands that a standby runs on its source to read the replication stream, the topology, and the settings that are
/// published as user names.
pub(crate) const REPLICATION: &str = "+psync +replconf +info +ping +role +acl|users";

/// The categories of `CONFIG GET` and `ACL USERS`.
pub(crate) const ADMIN: &str = "admin slow dangerous";

/// The rule for `CONFIG GET`. The command reveals the replication password, and an ACL cannot hide a single setting.
pub(crate) const fn config_get(is_allowed: bool) -> &'static str {
    if is_allowed {
        "+config|get"
    } else {
        "-config|get"
    }
}

/// What a cluster client needs in a shard. All of it only reads the topology or marks its own connection.
pub(crate) const CLUSTER_CLIENT: &str = "+asking +readonly +readwrite +cluster|help +cluster|info \
    +cluster|keyslot +cluster|myid +cluster|myshardid +cluster|nodes +cluster|replicas +cluster|shards \
    +cluster|slaves +cluster|slots";

/// User names that `spec.auth.users` may not contain: the system users, and those that `spec.auth` itself configures.
pub const RESERVED_USERS: [&str; 8] = [
    "agent", "client", "default", "duke", "exporter", "operator", "peer", "replica",
];

/// Rules without an argument that grant or revoke access to keys, channels and commands.
pub const PLAIN_RULES: [&str; 6] = [
    "allchannels",
    "allcommands",
    "allkeys",
    "nocommands",
    "resetchannels",
    "resetkeys",
];

/// The validation message for a user with no permissions, or with both typed and raw permissions.
pub const ONE_KIND: &str = "set either commands.allow (with keys and channels) or permissions; a \
    user has no permissions by default";

/// The rules that are appended to those of every application user.
#[must_use]
pub fn bounds() -> String {
    let denied = DENIED.iter().map(|(command, _)| format!("-{command}"));
    let mut rules: Vec<String> = denied.collect();
    // Every authenticated client may ask for its own user name.
    rules.push("+acl|whoami".to_owned());
    rules.join(" ")
}

/// All commands except `BACKUP`, whose AOF grows until the backup is sealed.
///
/// Servers before Redis 8.10 reject an ACL file that names it, and one file serves mixed versions
/// during an update. So this denies its category and restores the commands that all versions have.
const ALL_BUT_BACKUP: &str = "+@all -@admin +bgrewriteaof +bgsave +client +lastsave +latency \
     +monitor +pfdebug +pfselftest +role +save +slowlog";

/// Rewrites `rules` so that a grant of all commands excludes `BACKUP`, if `image` may have it.
pub(crate) fn without_backup(rules: &str, image: &str) -> String {
    if !super::image::may_have_backup(image) {
        return rules.to_owned();
    }
    let rules = rules.split(' ').map(|rule| match rule {
        "+@all" | "allcommands" => ALL_BUT_BACKUP,
        other => other,
    });
    rules.collect::<Vec<_>>().join(" ")
}

/// Whether `rules` allow `command`, which belongs to the space-separated `categories`. Selectors are ignored.
pub(crate) fn allows(rules: &str, command: &str, categories: &str) -> bool {
    let covers = |name: &str| {
        let is = |other: &str| name.trim_start_matches('@').eq_ignore_ascii_case(other);
        if name.starts_with('@') {
            is("all") || categories.split(' ').any(is)
        } else {
            is(command) || is(container(command))
        }
    };
    let rules = rules.split(' ').take_while(|it| !it.starts_with('('));
    let covering = rules.filter_map(command_rule).filter(|(_, it)| covers(it));
    covering.last().is_some_and(|(grants, _)| grants)
}

/// Whether a rule grants or denies, and which command or category. `None` for other rules.
fn command_rule(rule: &str) -> Option<(bool, &str)> {
    match rule {
        "allcommands" => Some((true, "@all")),
        "nocommands" => Some((false, "@all")),
        _ => Some((rule.starts_with('+'), rule.strip_prefix(['+', '-'])?)),
    }
}

/// The parent command of a subcommand, such as `client` for `client|list`.
fn container(command: &str) -> &str {
    command.split_once('|').map_or(command, |(it, _)| it)
}

/// The entry of [`DENIED`] that a command falls under, if it does.
#[must_use]
pub fn denied(command: &str) -> Option<(&'static str, &'static str)> {
    let command = command.to_ascii_lowercase();
    let mut all = DENIED.into_iter();
    all.find(|(denied, _)| *denied == command || *denied == container(&command))
}

/// Whether `text` is valid after `+` or `-`: a command, a subcommand or a category.
#[must_use]
pub fn is_command(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let is_word = |word: &str| !word.is_empty() && word.chars().all(is_plain);
    if let Some(category) = text.strip_prefix('@') {
        return is_word(category);
    }
    let (command, subcommand) = text.split_once('|').unwrap_or((text, "none"));
    is_word(command) && is_word(subcommand)
}

/// Whether `text` is a valid key or channel pattern. It must not contain whitespace, which separates rules in ACL files.
#[must_use]
pub fn is_pattern(text: &str) -> bool {
    !text.is_empty() && !text.contains(|c: char| c.is_whitespace() || c.is_control())
}

/// Whether a rule only controls access to commands, keys and channels.
#[must_use]
pub fn is_rule(text: &str) -> bool {
    if let Some(command) = text.strip_prefix(['+', '-']) {
        return is_command(command);
    }
    let prefixes = ["~", "&", "%R~", "%W~", "%RW~"];
    let mut patterns = prefixes
        .iter()
        .filter_map(|prefix| text.strip_prefix(prefix));
    patterns.any(is_pattern) || PLAIN_RULES.contains(&text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_grants_commands_keys_or_channels_and_nothing_else() {
        let good = "+get -keys +@read -@dangerous +client|list ~app:* %R~a %W~* %RW~b &news allkeys +json.get";
        for rule in good.split(' ') {
            assert!(is_rule(rule), "{rule}");
        }
        let bad = ">secret <secret #c0ffee !c0ffee nopass resetpass on off reset (+get + -@ ~ % %X~a +get|a|b \
                   skip-sanitize-payload clearselectors";
        for rule in bad.split_whitespace() {
            assert!(!is_rule(rule), "{rule}");
        }
    }

    #[test]
    fn the_last_rule_that_covers_a_command_decides() {
        for (rules, expected) in [
            ("on ~* +@all", true),
            ("allcommands -config|set", true),
            ("-@all +CONFIG", true),
            ("+@all -@admin +config|get (~a -@all +get)", true),
            ("+@all -@admin +config|help", false),
            ("+config|get -config", false),
            ("+@slow nocommands +@read", false),
            ("&* (~a +@all +get)", false),
        ] {
            let found = allows(rules, "config|get", "admin slow");
            assert_eq!(found, expected, "{rules}");
        }
    }

    #[test]
    fn a_denied_command_is_known_by_all_its_names() {
        for command in [
            "replicaof",
            "SHUTDOWN",
            "config|get",
            "acl|list",
            "client|kill",
        ] {
            assert!(denied(command).is_some(), "{command}");
        }
        for command in ["get", "client", "client|list", "@admin", "configure"] {
            assert!(denied(command).is_none(), "{command}");
        }
    }
}
