//! Gives the group the users of a running server. `ACL LIST` shows the hashes of their passwords, which identify the Secrets.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Needs, NewSecret, Running};
use crate::{
    api::{access::CLIENT_USER, image, rights::RESERVED_USERS},
    plugin::source::{
        import::{acl, conversion::Conversion, tree},
        survey::{
            Survey,
            credentials::{self, Password},
            material::Place,
            member::{Login, Member, Role},
            server::Details,
        },
    },
    render::client::{PASSWORD, USERNAME},
};

/// The words of `ACL LIST` that grant nothing that a Pipeline's user could lack.
const FLAGS: [&str; 5] = [
    "alldbs",
    "nopass",
    "on",
    "sanitize-payload",
    "skip-sanitize-payload",
];

/// The field with the rules of the user `default`.
const DEFAULT_RULES: &str = "defaultUserPermissions";

/// An enabled user of the source.
struct User<'a> {
    name: &'a str,
    /// Empty if it needs no password.
    hashes: Vec<&'a str>,
    rules: String,
}

impl<'a> User<'a> {
    /// `None` if the user in this line of `ACL LIST` cannot log in.
    fn parse(line: &'a str) -> Option<Self> {
        let (name, rules) = line.strip_prefix("user ")?.split_once(' ')?;
        let words = || rules.split(' ');
        let hashes: Vec<&str> = words().filter_map(|it| it.strip_prefix('#')).collect();
        let kept = words().filter(|it| !it.starts_with('#') && !FLAGS.contains(it));
        let can_log_in = !hashes.is_empty() || words().any(|it| it == "nopass");
        (can_log_in && !acl::is_disabled(rules)).then(|| Self {
            name,
            hashes,
            rules: kept.collect::<Vec<_>>().join(" "),
        })
    }

    /// In Valkey 9.2, a role grants rights that the user's own rules do not show.
    fn has_roles(&self) -> bool {
        self.rules.split(' ').any(|it| it.starts_with("role="))
    }

    /// Replication, Sentinel and exporters have users without keys.
    fn may_serve_applications(&self) -> bool {
        let has_keys = self.rules.contains('~') || self.rules.contains("allkeys");
        let is_internal = ["exporter", "replica", "sentinel"]
            .iter()
            .any(|it| self.name.contains(it));
        has_keys || self.has_roles() || (self.rules.contains('&') && !is_internal)
    }
}

pub(super) fn convert(job: &mut Conversion, source: Running<'_>, follows: bool, needs: &mut Needs) {
    let (survey, master) = (source.survey, source.survey.master());
    let group = tree::text(&job.metadata["name"]);
    let lines = user_lines(survey, needs);
    let texts: Vec<_> = survey
        .members
        .iter()
        .flat_map(|it| it.texts.clone())
        .collect();
    let mut users = Users {
        passwords: credentials::passwords(&texts),
        copy: NewSecret {
            name: format!("{group}-logins"),
            data: BTreeMap::new(),
            description: String::new(),
        },
        is_open: false,
        denials: survey
            .details
            .missing
            .iter()
            .flat_map(|it| [" -", it])
            .collect(),
        // Before Redis 6.2, no rule restricts the channels.
        has_channel_rules: image::series(master.version()) >= Some((6, 2)),
    };
    let mut all: Vec<User<'_>> = lines.iter().filter_map(|it| User::parse(it)).collect();
    all.retain(|user| {
        !source
            .choices
            .without_users
            .iter()
            .any(|it| it == user.name)
    });
    all.sort_by_key(|it| it.name != CLIENT_USER);
    job.set("auth", json!({}));
    for user in &all {
        let Err(why) = users.add(job, user) else {
            continue;
        };
        let name = user.name;
        if user.may_serve_applications() {
            let text = format!("the user {name} {why}, or leave it out with --without-user {name}");
            needs.obstacles.push(text);
        } else {
            job.omit(
                &format!("user {name}"),
                "left out, because it may use no key",
            );
        }
    }
    users.deny_missing(job, &survey.details, needs);
    let sentinel = survey.with_role(Role::Sentinel).next();
    if let Some(sentinel) = sentinel {
        users.add_to_dukes(job, source, sentinel, all.first(), needs);
    }
    needs
        .secrets
        .extend(Some(users.copy).filter(|it| !it.data.is_empty()));
    if follows {
        let login = link_login(master, &format!("{group}-source"), needs);
        tree::merge(&mut job.endpoints.source, login);
        if let Some(sentinel) = sentinel {
            let login = link_login(sentinel, &format!("{group}-source-sentinel"), needs);
            tree::merge(&mut job.endpoints.source["sentinel"], login);
        }
    }
}

fn user_lines(survey: &Survey, needs: &mut Needs) -> Vec<String> {
    if !survey.details.users.is_empty() {
        return survey.details.users.clone();
    }
    let refusal = survey.master().refused.get("ACL");
    if let Some(refusal) = refusal.filter(|it| it.starts_with("NOPERM")) {
        needs.obstacles.push(format!(
            "the source's users are unknown ({refusal}); name a login that may run ACL LIST with --user and --secret"
        ));
    }
    vec![assumed_user(survey.master().login.as_ref())]
}

/// The line that `ACL LIST` would have for the login that worked.
fn assumed_user(login: Option<&Login>) -> String {
    match login {
        Some(it) => format!("user {} on #{} ~* &* +@all", it.user, it.password.hash()),
        None => format!("user {CLIENT_USER} on nopass ~* &* +@all"),
    }
}

struct Users {
    passwords: Vec<Password>,
    /// The passwords that no Secret has as a key of their own.
    copy: NewSecret,
    /// Whether the user `default` needs no password.
    is_open: bool,
    /// The rules for the commands that the source lacks, each after a blank.
    denials: String,
    has_channel_rules: bool,
}

impl Users {
    /// Fails with the reason and a remedy.
    fn add(&mut self, job: &mut Conversion, user: &User<'_>) -> Result<(), &'static str> {
        if user.name == CLIENT_USER {
            let rules = self.permissions(job, user)?;
            let has_channels = rules
                .split(' ')
                .any(|it| ["&*", "allchannels"].contains(&it));
            if !acl::is_unrestricted(&rules) || !has_channels {
                job.set(DEFAULT_RULES, rules);
            }
            self.is_open = user.hashes.is_empty();
            if self.is_open {
                job.unset("auth");
                job.set("noPassword", true);
            } else {
                job.set("auth.secret", self.secret(user)?);
            }
            return Ok(());
        }
        if self.is_open {
            return Err(
                "cannot exist in a group whose user default has no password; give default a password at the source",
            );
        }
        if user.hashes.is_empty() {
            return Err(
                "has no password, which a Pipeline's user needs; give it one at the source",
            );
        }
        if RESERVED_USERS.contains(&user.name) {
            return Err("has a name that a Pipeline reserves; rename it at the source");
        }
        let permissions = self.permissions(job, user)?;
        let entry = json!({ "name": user.name, "passwordSecret": self.secret(user)?, "permissions": permissions });
        job.set("auth.users", json!([entry]));
        Ok(())
    }

    fn permissions(&self, job: &mut Conversion, user: &User<'_>) -> Result<String, &'static str> {
        let channels = if self.has_channel_rules { "" } else { " &*" };
        let rules = Some(format!("{}{channels}{}", user.rules, self.denials));
        let rules = rules.filter(|it| !it.contains("db=") && !user.has_roles());
        let permissions =
            rules.and_then(|it| acl::permissions(job, &format!("user {}", user.name), &it));
        permissions.ok_or(
            "has selectors or rules that a Pipeline's user cannot have; remove them at the source",
        )
    }

    /// Each copied user already has the denials. The user `default` also needs them if the source has disabled it.
    fn deny_missing(&self, job: &mut Conversion, details: &Details, needs: &mut Needs) {
        if !self.denials.is_empty() && job.result(DEFAULT_RULES).is_none() {
            job.set(DEFAULT_RULES, format!("~* &* +@all{}", self.denials));
        }
        if !details.aliased.is_empty() {
            needs.obstacles.push(format!(
                "clients have called {} by the name from rename-command, which a Pipeline does not have; change those clients \
                 and run CONFIG RESETSTAT at the source's master, or replace the directive with ACL rules",
                details.aliased.join(", ").to_uppercase()
            ));
        }
    }

    /// Lets the Dukes require the Sentinels' logins. The `first` user of the servers is `default`, if that is enabled.
    fn add_to_dukes(
        &mut self,
        job: &mut Conversion,
        source: Running<'_>,
        sentinel: &Member,
        first: Option<&User<'_>>,
        needs: &mut Needs,
    ) {
        let mut lines = source.survey.details.sentinel_users.clone();
        if lines.is_empty() {
            lines.push(assumed_user(sentinel.login.as_ref()));
        }
        let mut all: Vec<User<'_>> = lines.iter().filter_map(|it| User::parse(it)).collect();
        all.retain(|it| {
            !source
                .choices
                .without_users
                .iter()
                .any(|name| name == it.name)
        });
        // A user without a password leaves discovery open to every client.
        if all.iter().any(|it| it.hashes.is_empty()) {
            return;
        }
        let servers = first.filter(|it| it.name == CLIENT_USER);
        for User { name, hashes, .. } in all {
            let is_shared = |it: &User<'_>| hashes.iter().all(|hash| it.hashes.contains(hash));
            if name == CLIENT_USER && servers.is_some_and(is_shared) {
                job.set("auth.discovery", "Password");
            } else if job.shards.is_none() {
                // The servers can have a user of the same name, with another password.
                let key = format!("{name}@sentinel");
                let rules = String::new();
                match self.secret(&User { name: &key, hashes, rules }) {
                    Ok(it) => job.set("duke.users", json!([{ "name": name, "passwordSecret": it }])),
                    Err(why) => needs.obstacles.push(format!(
                        "the Sentinels' user {name} {why}, or leave it out with --without-user {name}"
                    )),
                }
            }
        }
    }

    /// The reference to all passwords of a user.
    fn secret(&mut self, user: &User<'_>) -> Result<Value, &'static str> {
        let find = |hash: &&str| self.passwords.iter().find(|it| it.hash() == *hash);
        let found: Option<Vec<&Password>> = user.hashes.iter().map(find).collect();
        let found = found.ok_or(
            "has a password that the source's pods do not refer to; name its Secret with --secret",
        )?;
        let keys: Option<Vec<&String>> = found.iter().map(|it| it.key.as_ref()).collect();
        if let (Some(keys), Place::Secret(name)) = (keys, &found[0].place)
            && found.iter().all(|it| it.place == found[0].place)
        {
            return Ok(json!({ "name": name, "keys": keys }));
        }
        let mut keys = Vec::new();
        for (password, number) in found.iter().zip(1..) {
            let name = user.name.replace([':', '@'], "_");
            let key = if number == 1 {
                name
            } else {
                format!("{name}.{number}")
            };
            let NewSecret {
                data, description, ..
            } = &mut self.copy;
            let separator = if data.is_empty() { "" } else { "; " };
            *description = format!(
                "{description}{separator}the password of {} from {} in the key {key}, without a newline",
                user.name, password.place
            );
            data.insert(key.clone(), password.value.clone());
            keys.push(key);
        }
        Ok(json!({ "name": self.copy.name, "keys": keys }))
    }
}

/// The fields with which a standby logs in to a member. It reads the user's name from the key `username` of the same Secret.
fn link_login(member: &Member, copy: &str, needs: &mut Needs) -> Value {
    let Some(Login { user, password }) = &member.login else {
        return json!({});
    };
    let mut texts = member.texts.iter();
    let named = texts.find(|it| it.place == password.place && it.key == USERNAME);
    if let (Place::Secret(name), Some(key)) = (&password.place, &password.key)
        && named.map_or(CLIENT_USER, |it| it.content.trim()) == user
    {
        return json!({ "secretName": name, "passwordKey": key });
    }
    let name = Some(user).filter(|it| *it != CLIENT_USER);
    let name = name.map(|it| (USERNAME.to_owned(), it.clone()));
    let with_name = name
        .as_ref()
        .map(|_| format!(", and the name {user} in the key username"));
    needs.secrets.push(NewSecret {
        name: copy.to_owned(),
        data: name
            .into_iter()
            .chain([(PASSWORD.to_owned(), password.value.clone())])
            .collect(),
        description: format!(
            "the password of {user} from {} in the key password{}",
            password.place,
            with_name.unwrap_or_default()
        ),
    });
    json!({ "secretName": copy })
}
