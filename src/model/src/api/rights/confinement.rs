//! Stops a category grant from giving a user with key patterns the commands that ignore those patterns, such as `KEYS`. No I/O.
//!
//! A server rejects a command name that it does not know, and one ACL file serves mixed versions. So `COMMANDLOG`,
//! `SFLUSH`, `CLUSTERSCAN` and the commands of modules cannot be denied by name. The rules deny `@dangerous` and
//! `@keyspace` instead, and then grant their harmless members again.

use super::{ADMIN, allows, command_rule, container};

/// Denies `MONITOR`, `SLOWLOG`, the key listings, the flushes, `SWAPDB` and changes to functions. `FUNCTION STATS` shows a running
/// call's arguments.
const DENIALS: &str = "-@dangerous -@keyspace -function|delete -function|flush -function|load -function|restore -function|stats";

const CONNECTION: &str = "admin slow dangerous connection";
const KEYSPACE: &str = "keyspace write slow dangerous";
const FAST_READ: &str = "keyspace read fast";
const FAST_WRITE: &str = "keyspace write fast";
const SLOW_READ: &str = "keyspace read slow";
const SLOW_WRITE: &str = "keyspace write slow";

/// The commands that show the names of all keys, with their categories.
const LISTINGS: [(&str, &str); 3] = [
    ("keys", "keyspace read slow dangerous"),
    ("randomkey", SLOW_READ),
    ("scan", SLOW_READ),
];

/// The commands in `@dangerous` and `@keyspace` that neither reveal nor change keys outside the patterns, with their
/// categories. Redis 7.0 and all later servers have them.
const HARMLESS: [(&str, &str); 47] = [
    ("bgrewriteaof", ADMIN),
    ("bgsave", ADMIN),
    ("client|list", CONNECTION),
    ("client|no-evict", CONNECTION),
    ("client|unblock", CONNECTION),
    ("copy", SLOW_WRITE),
    ("dbsize", FAST_READ),
    ("del", SLOW_WRITE),
    ("dump", SLOW_READ),
    ("exists", FAST_READ),
    ("expire", FAST_WRITE),
    ("expireat", FAST_WRITE),
    ("expiretime", FAST_READ),
    ("info", "slow dangerous"),
    ("lastsave", "admin fast dangerous"),
    ("latency|doctor", ADMIN),
    ("latency|graph", ADMIN),
    ("latency|histogram", ADMIN),
    ("latency|history", ADMIN),
    ("latency|latest", ADMIN),
    ("latency|reset", ADMIN),
    ("migrate", KEYSPACE),
    ("move", FAST_WRITE),
    ("object|encoding", SLOW_READ),
    ("object|freq", SLOW_READ),
    ("object|help", "keyspace slow"),
    ("object|idletime", SLOW_READ),
    ("object|refcount", SLOW_READ),
    ("persist", FAST_WRITE),
    ("pexpire", FAST_WRITE),
    ("pexpireat", FAST_WRITE),
    ("pexpiretime", FAST_READ),
    ("pfdebug", "write hyperloglog admin slow dangerous"),
    ("pfselftest", "hyperloglog admin slow dangerous"),
    ("pttl", FAST_READ),
    ("rename", SLOW_WRITE),
    ("renamenx", FAST_WRITE),
    ("restore", KEYSPACE),
    ("restore-asking", KEYSPACE),
    ("role", "admin fast dangerous"),
    ("save", ADMIN),
    ("sort", "write set sortedset list slow dangerous"),
    ("sort_ro", "read set sortedset list slow dangerous"),
    ("touch", FAST_READ),
    ("ttl", FAST_READ),
    ("type", FAST_READ),
    ("unlink", FAST_WRITE),
];

/// Joins `rules`. Unless they give access to all keys, it inserts the denials after the last grant of a category.
pub(crate) fn confined(rules: &[String]) -> String {
    let rules: Vec<&str> = rules.iter().map(String::as_str).collect();
    let last = rules.iter().rposition(|it| is_category(it, true));
    let Some(last) = last.filter(|_| !has_all_keys(&rules, &["%R~*", "%W~*"])) else {
        return rules.join(" ");
    };
    let (before, after) = rules.split_at(last + 1);
    let granted = before.join(" ");
    let listings = LISTINGS.iter().filter(|_| has_all_keys(&rules, &["%R~*"]));
    let harmless = HARMLESS
        .iter()
        .chain(listings)
        .filter(|(command, categories)| allows(&granted, command, categories))
        .map(|(command, _)| format!("+{command}"));
    let harmless: Vec<String> = harmless.collect();
    let harmless: Vec<&str> = harmless.iter().map(String::as_str).collect();
    [before, &[DENIALS], &harmless, &by_name(before), after]
        .concat()
        .join(" ")
}

/// Joins `rules`, and adds by name the key listings that only their categories grant, so that a Pipeline's user keeps them.
#[must_use]
pub fn with_listings(rules: &[&str]) -> String {
    let plain = rules.join(" ");
    let confined = confined(&rules.iter().map(ToString::to_string).collect::<Vec<_>>());
    let lost = LISTINGS.iter().filter(|(command, categories)| {
        allows(&plain, command, categories) && !allows(&confined, command, categories)
    });
    let grants: Vec<&str> = lost.map(|(command, _)| *command).collect();
    [&[plain.as_str()], grants.as_slice()].concat().join(" +")
}

/// Whether `rules` let a user list the names of all keys.
pub(crate) fn lists_keys(rules: &str) -> bool {
    LISTINGS
        .iter()
        .any(|(command, categories)| allows(rules, command, categories))
}

fn is_category(rule: &str, grants: bool) -> bool {
    command_rule(rule).is_some_and(|it| it.0 == grants && it.1.starts_with('@'))
}

/// Whether the user has each of these kinds of `access` to every key.
fn has_all_keys(rules: &[&str], access: &[&str]) -> bool {
    let current = rules.rsplit(|it| *it == "resetkeys").next();
    let has = |rule: &str| current.is_some_and(|it| it.contains(&rule));
    has("~*") || has("allkeys") || has("%RW~*") || access.iter().all(|it| has(it))
}

/// The rules that grant commands by name, with their exceptions. Grants that precede the denial of a category are omitted,
/// because that denial may cover them.
fn by_name<'a>(rules: &[&'a str]) -> Vec<&'a str> {
    let current = rules.rsplit(|it| is_category(it, false)).next();
    let mut granted: Vec<&str> = Vec::new();
    let named = current.into_iter().flatten().copied().filter(|rule| {
        let Some((grants, name)) = command_rule(rule).filter(|(_, it)| !it.starts_with('@')) else {
            return false;
        };
        let command = container(name);
        granted.extend(grants.then_some(command));
        granted.iter().any(|it| it.eq_ignore_ascii_case(command))
    });
    named.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(rules: &str) -> String {
        confined(&rules.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn rules_without_a_category_or_for_all_keys_stay() {
        for rules in [
            "~a +get +monitor -@write",
            "+@all ~*",
            "allkeys allcommands",
            "%RW~* +@write",
            "%R~* %W~* +@all",
            "~a resetkeys ~* +@all",
        ] {
            assert_eq!(of(rules), rules);
        }
    }

    #[test]
    fn only_a_name_grants_a_command_that_ignores_patterns() {
        for (rules, command, categories, expected) in [
            ("+@all ~a", "commandlog|get", ADMIN, false),
            ("allcommands %R~*", "sflush", KEYSPACE, false),
            ("~* resetkeys ~a +@write", "flushall", KEYSPACE, false),
            ("~a +@all", "scan", SLOW_READ, false),
            ("~a %W~* +@read", "randomkey", SLOW_READ, false),
            ("~a +@keyspace", "clusterscan", SLOW_READ, false),
            ("~a +scan +@read", "scan", SLOW_READ, true),
            ("%R~* +@read", "scan", SLOW_READ, true),
            ("%R~* +@read -scan +@hash", "scan", SLOW_READ, false),
            ("&news +@admin", "monitor", ADMIN, false),
            ("~a +@scripting", "function|load", "scripting", false),
            ("~a +@all +commandlog", "commandlog|get", ADMIN, true),
            ("~a +COMMANDLOG +@all", "commandlog|get", ADMIN, true),
            ("~a -@all +flushdb +@read", "flushdb", KEYSPACE, true),
            ("~a +monitor -@admin +@read", "monitor", ADMIN, false),
            ("~a +monitor -monitor +@all", "monitor", ADMIN, false),
            ("+slowlog -slowlog|get +@all", "slowlog|get", ADMIN, false),
            ("+slowlog -slowlog|get +@all", "slowlog|len", ADMIN, true),
        ] {
            let found = allows(&of(rules), command, categories);
            assert_eq!(found, expected, "{rules}: {command}");
        }
    }

    #[test]
    fn copied_rules_keep_exactly_their_listings() {
        for (rules, added) in [
            ("~a +@all", " +keys +randomkey +scan"),
            ("~a +@all -@dangerous", " +randomkey +scan"),
            ("~a +@read -keys -randomkey +scan", ""),
            ("~a +@write", ""),
            ("%R~* +@read", ""),
            ("~* +@all", ""),
        ] {
            let copied = with_listings(&rules.split(' ').collect::<Vec<_>>());
            assert_eq!(copied, format!("{rules}{added}"));
            assert_eq!(lists_keys(&of(&copied)), lists_keys(rules), "{rules}");
        }
    }

    #[test]
    fn harmless_commands_stay_as_they_were_granted() {
        for rules in [
            "~a +@all",
            "~a +@read -keys",
            "~a -keys +@read",
            "~a +@all -@dangerous +@connection",
            "~a +@all -del -object|freq +@hash",
            "~a +@fast -@keyspace +ttl",
            "~a +info -@admin +@write -sort +@hash",
        ] {
            for (command, categories) in HARMLESS {
                let [before, after] = [rules, &of(rules)].map(|it| allows(it, command, categories));
                assert_eq!(before, after, "{rules}: {command}");
            }
        }
    }
}
