//! Keeps categories from giving a user with key patterns the commands that ignore patterns. Pure.
//!
//! A server rejects a command name that it does not know, and one ACL file serves mixed versions. So `COMMANDLOG`, `SFLUSH` and
//! the commands of modules cannot be denied by name. The rules deny `@dangerous` instead, and restore its harmless members.

use super::{ADMIN, allows, command_rule, container};

/// Denies `MONITOR`, `SLOWLOG`, the flushes, `SWAPDB` and changes to functions. `FUNCTION STATS` shows a running call's arguments.
const DENIALS: &str =
    "-@dangerous -function|delete -function|flush -function|load -function|restore -function|stats";

const CONNECTION: &str = "admin slow dangerous connection";
const KEYSPACE: &str = "keyspace write slow dangerous";

/// The commands in `@dangerous` that neither reveal nor change values outside the patterns, with their categories. Redis 7.0
/// and all later servers have them.
const HARMLESS: [(&str, &str); 23] = [
    ("bgrewriteaof", ADMIN),
    ("bgsave", ADMIN),
    ("client|list", CONNECTION),
    ("client|no-evict", CONNECTION),
    ("client|unblock", CONNECTION),
    ("info", "slow dangerous"),
    ("keys", "keyspace read slow dangerous"),
    ("lastsave", "admin fast dangerous"),
    ("latency|doctor", ADMIN),
    ("latency|graph", ADMIN),
    ("latency|histogram", ADMIN),
    ("latency|history", ADMIN),
    ("latency|latest", ADMIN),
    ("latency|reset", ADMIN),
    ("migrate", KEYSPACE),
    ("pfdebug", "write hyperloglog admin slow dangerous"),
    ("pfselftest", "hyperloglog admin slow dangerous"),
    ("restore", KEYSPACE),
    ("restore-asking", KEYSPACE),
    ("role", "admin fast dangerous"),
    ("save", ADMIN),
    ("sort", "write set sortedset list slow dangerous"),
    ("sort_ro", "read set sortedset list slow dangerous"),
];

/// Joins `rules`. Unless they give access to all keys, it inserts the denials after the last grant of a category.
pub(crate) fn confined(rules: &[String]) -> String {
    let rules: Vec<&str> = rules.iter().map(String::as_str).collect();
    let last = rules.iter().rposition(|it| is_category(it, true));
    let Some(last) = last.filter(|_| !has_all_keys(&rules)) else {
        return rules.join(" ");
    };
    let (before, after) = rules.split_at(last + 1);
    let granted = before.join(" ");
    let harmless = HARMLESS
        .iter()
        .filter(|(command, categories)| allows(&granted, command, categories))
        .map(|(command, _)| format!("+{command}"));
    let harmless: Vec<String> = harmless.collect();
    let harmless: Vec<&str> = harmless.iter().map(String::as_str).collect();
    [before, &[DENIALS], &harmless, &by_name(before), after]
        .concat()
        .join(" ")
}

fn is_category(rule: &str, grants: bool) -> bool {
    command_rule(rule).is_some_and(|it| it.0 == grants && it.1.starts_with('@'))
}

/// Whether the user may read and write every key.
fn has_all_keys(rules: &[&str]) -> bool {
    let current = rules.rsplit(|it| *it == "resetkeys").next();
    let has = |rule| current.is_some_and(|it| it.contains(&rule));
    has("~*") || has("allkeys") || has("%RW~*") || has("%R~*") && has("%W~*")
}

/// The grants by name with their exceptions. Those before the denial of a category are left out, because it may cover them.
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
    fn harmless_commands_stay_as_they_were_granted() {
        for rules in [
            "~a +@all",
            "~a +@read -keys",
            "~a -keys +@read",
            "~a +@all -@dangerous +@connection",
            "~a +info -@admin +@write -sort +@hash",
        ] {
            for (command, categories) in HARMLESS {
                let [before, after] = [rules, &of(rules)].map(|it| allows(it, command, categories));
                assert_eq!(before, after, "{rules}: {command}");
            }
        }
    }
}
