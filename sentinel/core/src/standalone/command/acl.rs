//! The `ACL` command, which inspects and changes users at runtime.
//!
//! The [driver](crate::driver) answers master lookups from a cache, for clients whose ACL permissions were checked
//! earlier. Every change to the users revokes that for all clients, so that new rules apply at once.

mod file;

use duke_resp::Frame;
use rand::RngExt as _;

use super::Reply;
use crate::{
    acl::{
        Selector, User,
        catalogue::{self, CATEGORIES},
        merged,
    },
    id::ClientId,
    output::Output,
    standalone::{
        Standalone,
        acl::log::{ENTRIES_MAX, Entry},
    },
    time::millis,
    words::{Words, lines, unknown_sub, wrong_sub_arity},
};

/// How many entries `ACL LOG` returns by default.
const LOG_DEFAULT: usize = 10;

impl Standalone {
    pub(super) fn acl_command(&mut self, client: ClientId, words: Words<'_>) -> Reply {
        let frame = match words.lower(1).as_str() {
            "cat" => categories(words),
            "deluser" => self.delete_users(client, words),
            "dryrun" => self.dry_run(words),
            "genpass" => self.generate(words),
            "getuser" => {
                let user = self.users.get(words.text(2));
                user.map_or(Frame::Null, tell)
            }
            "help" => lines(HELP),
            "list" => {
                let users = self.users.listed();
                let line = |line: String| Frame::bulk(format!("user {line}"));
                Frame::Array(users.into_iter().map(line).collect())
            }
            "load" => return self.load_users(),
            "save" => return self.save_users(),
            "log" => self.tell_log(words),
            "setuser" => self.set_user(words),
            "users" => Frame::Array(self.users.keys().cloned().map(Frame::bulk).collect()),
            "whoami" => {
                let user = self
                    .sessions
                    .get(&client)
                    .and_then(|session| session.user.clone());
                user.map_or(Frame::Null, Frame::bulk)
            }
            _ => unknown_sub(words),
        };
        Reply::Now(frame)
    }

    fn set_user(&mut self, words: Words<'_>) -> Frame {
        let name = words.text(2).to_owned();
        let known = self.users.get(&name).cloned();
        let mut user = known.unwrap_or_else(User::nobody);
        if words
            .0
            .iter()
            .any(|word| word.iter().any(u8::is_ascii_control))
        {
            return Frame::error("ERR Error in ACL SETUSER: control characters are not allowed");
        }
        let rules: Vec<String> = (3..words.len())
            .map(|index| words.text(index).to_owned())
            .collect();
        let rules = match merged(&rules) {
            Ok(rules) => rules,
            Err(word) => {
                return Frame::error(format!(
                    "ERR Unmatched parenthesis in acl selector starting at '{word}'."
                ));
            }
        };
        for rule in rules {
            if let Err(reason) = user.apply(&rule) {
                return Frame::error(format!(
                    "ERR Error in ACL SETUSER modifier '{rule}': {reason}"
                ));
            }
        }
        self.users.define(name, user);
        self.tell(Output::Distrust);
        Frame::ok()
    }

    /// Disconnects the clients of every user for which `leaves` holds. The requesting `client` gets its reply first.
    fn part_from(&mut self, client: Option<ClientId>, leaves: impl Fn(&str) -> bool) {
        let theirs: Vec<ClientId> = self
            .sessions
            .iter()
            .filter(|(_, session)| session.user.as_deref().is_some_and(&leaves))
            .map(|(id, _)| *id)
            .collect();
        for id in theirs {
            if Some(id) == client {
                self.sessions.close_after_reply(id);
            } else {
                self.close(id);
            }
        }
    }

    /// `ACL LOG [count | RESET]`
    fn tell_log(&mut self, words: Words<'_>) -> Frame {
        if words.len() > 3 {
            return wrong_sub_arity(words);
        }
        if words.lower(2) == "reset" {
            self.denials.clear();
            return Frame::ok();
        }
        let count = match words.0.get(2).map(|_| words.text(2).parse::<i64>()) {
            None => LOG_DEFAULT,
            Some(Ok(count)) => usize::try_from(count).unwrap_or(0).min(ENTRIES_MAX),
            Some(Err(_)) => {
                return Frame::error("ERR value is not an integer or out of range");
            }
        };
        let told = self.denials.entries().take(count);
        Frame::Array(told.map(|entry| self.tell_denial(entry)).collect())
    }

    fn tell_denial(&self, entry: &Entry) -> Frame {
        let wall = |at: crate::time::Time| {
            let since = millis(at.since(self.started));
            Frame::number(self.settings.started_unix_ms.saturating_add(since))
        };
        let age = self.now.since(entry.last).as_secs_f64();
        let pair = |key: &'static str, value: Frame| (Frame::bulk(key), value);
        Frame::Map(vec![
            pair("count", Frame::number(entry.count)),
            pair("reason", Frame::bulk(entry.denial.reason.word())),
            pair("context", Frame::bulk("toplevel")),
            pair("object", Frame::bulk(entry.denial.object.clone())),
            pair("username", Frame::bulk(entry.denial.user.clone())),
            pair("age-seconds", Frame::Double(age)),
            pair("client-info", Frame::bulk(entry.client.clone())),
            pair("entry-id", Frame::number(entry.id)),
            pair("timestamp-created", wall(entry.first)),
            pair("timestamp-last-updated", wall(entry.last)),
        ])
    }

    fn delete_users(&mut self, client: ClientId, words: Words<'_>) -> Frame {
        let names: Vec<String> = (2..words.len())
            .map(|index| words.text(index).to_owned())
            .collect();
        if names.iter().any(|name| name == "default") {
            return Frame::error("ERR The 'default' user cannot be removed");
        }
        let mut count = 0_i64;
        for name in names {
            if !self.users.delete(&name) {
                continue;
            }
            count = count.saturating_add(1);
            self.tell(Output::Distrust);
            self.part_from(Some(client), |user| user == name);
        }
        Frame::Integer(count)
    }

    fn dry_run(&self, words: Words<'_>) -> Frame {
        let name = words.text(2);
        let Some(user) = self.users.get(name) else {
            return Frame::error(format!("ERR User '{name}' not found"));
        };
        let command = words.lower(3);
        if !catalogue::has(&command) {
            return Frame::error(format!("ERR Command '{}' not found", words.text(3)));
        }
        if user.may(&command, &words.lower(4)) {
            return Frame::ok();
        }
        Frame::bulk(format!(
            "User {name} has no permissions to run the '{command}' command"
        ))
    }

    fn generate(&mut self, words: Words<'_>) -> Frame {
        let bits = match words.0.get(2).map(|_| words.text(2).parse::<i64>()) {
            None => 256,
            Some(Ok(bits)) if (1..=4096).contains(&bits) => bits.unsigned_abs(),
            Some(Err(_)) => {
                return Frame::error("ERR value is not an integer or out of range");
            }
            Some(Ok(_)) => {
                return Frame::error(
                    "ERR ACL GENPASS argument must be the number of bits for the output password, a \
                     positive number up to 4096",
                );
            }
        };
        let digits = (0..bits.div_ceil(4)).map(|_| {
            let digit = self.rng.random_range(0..16);
            char::from_digit(digit, 16).unwrap_or('0')
        });
        Frame::bulk(digits.collect::<String>())
    }
}

fn categories(words: Words<'_>) -> Frame {
    if words.len() == 2 {
        return Frame::Array(CATEGORIES.iter().map(|name| Frame::bulk(*name)).collect());
    }
    let category = words.lower(2);
    if !CATEGORIES.contains(&category.as_str()) {
        return Frame::error(format!("ERR Unknown category '{}'", words.text(2)));
    }
    let within = catalogue::within(&category);
    Frame::Array(within.into_iter().map(Frame::bulk).collect())
}

fn tell(user: &User) -> Frame {
    let mut flags = vec![Frame::bulk(if user.enabled { "on" } else { "off" })];
    if user.nopass {
        flags.push(Frame::bulk("nopass"));
    }
    if user.sanitizes {
        flags.push(Frame::bulk("sanitize-payload"));
    }
    let passwords = user.passwords.iter().cloned().map(Frame::bulk).collect();
    let mut fields = vec![
        (Frame::bulk("flags"), Frame::Set(flags)),
        (Frame::bulk("passwords"), Frame::Array(passwords)),
    ];
    fields.extend(permissions(&user.own));
    let others = user.others.iter();
    let others = others.map(|selector| Frame::Map(permissions(selector).into()));
    fields.push((Frame::bulk("selectors"), Frame::Array(others.collect())));
    Frame::Map(fields)
}

fn permissions(selector: &Selector) -> [(Frame, Frame); 3] {
    [
        ("commands", &selector.commands),
        ("keys", &selector.keys),
        ("channels", &selector.channels),
    ]
    .map(|(name, rules)| (Frame::bulk(name), Frame::bulk(rules.join(" "))))
}

const HELP: &str = "\
ACL <subcommand> [<arg> [value] [opt] ...]. Subcommands are:
CAT [<category>]
    Categories, or the commands of one.
DELUSER <username> [<username> ...]
    Delete users and close their connections.
DRYRUN <username> <command> [<arg> ...]
    Whether a user may use a command.
GENPASS [<bits>]
    Generate a random password.
GETUSER <username>
    Everything about a user.
LIST
    All users as lines of configuration.
LOAD
    Reload the users from the ACL file.
LOG [<count> | RESET]
    Recently denied commands and logins.
SAVE
    Write all users into the ACL file.
SETUSER <username> <attribute> [<attribute> ...]
    Create or change a user.
USERS
    The names of all users.
WHOAMI
    The name of this connection's user.
HELP
    Print this help.";
