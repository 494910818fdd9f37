//! The CEL rules for `spec.auth.users`: valid names, valid ACL syntax, and no grant of a command that is denied to applications.

use kube::core::{Message, Rule};

use crate::api::rights::{DENIED, ONE_KIND, PLAIN_RULES, RESERVED_USERS};

/// A regular expression for the command, subcommand or category after `+` or `-`.
const COMMAND: &str = r"(@[-A-Za-z0-9_.]+|[-A-Za-z0-9_.]+(\|[-A-Za-z0-9_.]+)?)";

/// The denied commands with all their subcommands, as a regular expression.
fn denied() -> String {
    let names = DENIED.map(|(command, _)| command.replace('|', r"\|"));
    format!(r"({})(\|[-a-z0-9_.]+)?", names.join("|"))
}

/// Requires a valid user name that is not reserved.
#[must_use]
pub fn name() -> Rule {
    let reserved = RESERVED_USERS.map(|name| format!("'{name}'")).join(", ");
    Rule::new(format!(
        "self.name.matches('^[A-Za-z0-9][-A-Za-z0-9_.:@]*$') && !(self.name in [{reserved}])"
    ))
    .message(Message::Message(format!(
        "spec.auth.users: name must contain only letters, digits and -_.:@ and must not be a \
         reserved name ({})",
        RESERVED_USERS.join(", ")
    )))
}

/// Requires permissions in exactly one form, typed or raw. A user with `replication` needs none.
#[must_use]
pub fn one_kind_of_rights() -> Rule {
    let raw = "(has(self.permissions) && self.permissions != '')";
    let typed = "(has(self.commands) || has(self.keys) || has(self.channels))";
    let allows =
        "(has(self.commands) && has(self.commands.allow) && self.commands.allow.size() > 0)";
    let replicates = "(has(self.replication) && self.replication)";
    Rule::new(format!(
        "{raw} ? !{typed} : {allows} || ({replicates} && !{typed})"
    ))
    .message(Message::Message(format!("spec.auth.users: {ONE_KIND}")))
}

/// Requires command names in the servers' ACL syntax.
#[must_use]
pub fn commands() -> Rule {
    let each = |list: &str| {
        format!(
            "(!has(self.commands.{list}) || self.commands.{list}.all(word, word.matches(r'^{COMMAND}$')))"
        )
    };
    Rule::new(format!(
        "!has(self.commands) || ({} && {})",
        each("allow"),
        each("deny")
    ))
    .message(
        "spec.auth.users.commands: each item must be one command (get), subcommand (client|list) \
         or category (@read), without + or -",
    )
}

/// Rejects allowed commands with which an application could take over the group.
#[must_use]
pub fn allowed_commands() -> Rule {
    let refused = format!(
        "self.commands.allow.exists(word, word.matches(r'(?i)^{}$'))",
        denied()
    );
    Rule::new(format!(
        "!has(self.commands) || !has(self.commands.allow) || !{refused}"
    ))
    .message(Message::Message(format!(
        "spec.auth.users.commands.allow: {}",
        too_much()
    )))
}

/// Rejects patterns that contain whitespace.
#[must_use]
pub fn patterns() -> Rule {
    let lists = [
        ("keys", "readWrite"),
        ("keys", "readOnly"),
        ("keys", "writeOnly"),
        ("channels", "patterns"),
    ];
    let each = lists.map(|(part, list)| {
        let list = format!("self.{part}.{list}");
        format!(
            r"(!has(self.{part}) || !has({list}) || {list}.all(text, text.matches(r'^[^\pZ\p{{Cc}}]+$')))"
        )
    });
    Rule::new(each.join(" && ")).message(
        "spec.auth.users: key and channel patterns must not contain whitespace; use ? to match a \
         space",
    )
}

/// Allows only raw rules that control commands, keys and channels.
#[must_use]
pub fn permissions() -> Rule {
    let rule = format!(
        r"([-+]{COMMAND}|(~|&|%R~|%W~|%RW~)[^\pZ\p{{Cc}}]+|{})",
        PLAIN_RULES.join("|")
    );
    Rule::new(format!(
        r"!has(self.permissions) || self.permissions.matches(r'^\s*({rule}(\s+|$))*$')"
    ))
    .message(
        "spec.auth.users.permissions: must contain only rules for commands (+get -@admin), keys \
         (~a %R~b) and channels (&c); put passwords in the Secret, and use another user instead \
         of a selector",
    )
}

/// Rejects raw rules that grant a command with which an application could take over the group.
#[must_use]
pub fn allowed_permissions() -> Rule {
    Rule::new(format!(
        r"!has(self.permissions) || !self.permissions.matches(r'(?i)(^|\s)\+{}(\s|$)')",
        denied()
    ))
    .message(Message::Message(format!(
        "spec.auth.users.permissions: {}",
        too_much()
    )))
}

fn too_much() -> String {
    let names = DENIED.map(|(command, _)| command);
    format!(
        "{} can take control of the group and are denied to all applications; remove them",
        names.join(", ")
    )
}
