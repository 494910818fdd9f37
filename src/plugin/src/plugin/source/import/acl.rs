//! Reduces a source's ACL rules to those that a Pipeline's user can have.

use serde_json::json;

use super::{conversion::Conversion, tree::join};
use crate::api::rights;

/// Replaces the `default` user's login in the standby of a source that has disabled that user.
const NO_LOGIN: &str = "the default user is disabled; name a Secret with the username and password of a user that may replicate \
                        in spec.standby.source.secretName";

/// Whether the rules keep the user from logging in.
pub(super) fn is_disabled(rules: &str) -> bool {
    rules
        .split_whitespace()
        .any(|it| it.eq_ignore_ascii_case("off"))
}

/// Whether the rules grant all commands on all keys.
pub(super) fn is_unrestricted(rules: &str) -> bool {
    let has = |grants: [&str; 2]| rules.split_whitespace().any(|it| grants.contains(&it));
    let denies = rules.split_whitespace().any(|it| it.starts_with('-'));
    has(["~*", "allkeys"]) && has(["+@all", "allcommands"]) && !denies
}

/// A Pipeline always has the user `default`, so a disabled one gets a new password that no client knows.
pub(super) fn disable_default(job: &mut Conversion) {
    job.set("auth", json!({}));
    job.endpoints.chart_password = None;
    job.endpoints.login_note = Some(NO_LOGIN.to_owned());
}

/// The rules that a Pipeline's user can have, or `None` if the user is left out.
pub(super) fn permissions(job: &mut Conversion, user: &str, rules: &str) -> Option<String> {
    let is_allowed = |rule: &&str| {
        rights::is_rule(rule) && rule.strip_prefix('+').and_then(rights::denied).is_none()
    };
    let words = rules.split_whitespace().filter(|rule| *rule != "on");
    let (kept, dropped): (Vec<&str>, Vec<&str>) = words.partition(is_allowed);
    let path = join(user, "permissions");
    // The rules inside a selector must not become rules of the whole user.
    if kept.is_empty() || is_disabled(rules) || dropped.iter().any(|rule| rule.contains('(')) {
        job.omit(&path, "this user is disabled, has selectors or has no usable rule; declare it in spec.auth.users if you need it");
        return None;
    }
    if !dropped.is_empty() {
        job.omit(
            &path,
            "passwords, replication and administrative commands were removed from these rules",
        );
    }
    // Cache libraries clear their keys with SCAN or KEYS, which the source allowed.
    Some(rights::with_listings(&kept))
}
