//! Renders the ACL users of a Pipeline's servers, and the Secret that holds their passwords and permissions.
//!
//! Everything derived from passwords is rendered from scratch each time. Each reader mounts only its own files. The
//! server's container gets hashes, and only two passwords in clear text: the replication password and its agent's.

use std::collections::BTreeMap;

use k8s_openapi::{ByteString, api::core::v1::Secret};

pub use self::identity::Identity;

use self::{
    application::ApplicationUser,
    password::{IN_FORCE_JSON, Passwords},
    rotation::ROTATION_JSON,
};
use super::{metadata, shard};
use crate::api::{
    REDIS_PORT, REDIS_TLS_PORT,
    access::{CLIENT_USER, ClientAccess, Logins},
    label::Component,
    resolved::Resolved,
    rights,
    shard::replication_user,
};

pub mod application;
mod identity;
pub mod password;
pub mod rotation;

/// Key of the Secret: the servers' ACL file, with password hashes.
pub const USERS_ACL: &str = "users.acl";
/// Key of the Secret: the `masteruser` and `masterauth` directives.
pub const REPLICATION_CONF: &str = "replication.conf";
/// Key of the Secret: the exporter's password in the form it reads.
pub const EXPORTER_JSON: &str = "exporter.json";

/// Key of the Secret: the hashes of the client passwords, for Dukes that require a login.
pub const CLIENTS: &str = "clients.sha256";

/// The permissions of ordinary clients: all data, but none of the commands that could take over the group ([`rights::DENIED`]).
fn client_rights(reads_config: bool) -> String {
    let (bounds, reading) = (rights::bounds(), rights::config_get(reads_config));
    format!("~* &* +@all {bounds} {reading} +config|help +config|resetstat")
}

/// The rights of the user `default` while it has this `access` and the spec does not restrict it.
#[must_use]
pub fn unrestricted_rights(resolved: &Resolved, access: &ClientAccess) -> String {
    let rights = client_rights(resolved.reads_config(access));
    let rights = rights::without_backup(&rights, &resolved.data.container.image);
    rights + &shard::client_rights(resolved, "+@all")
}

/// The user `default`, if the spec restricts it. It is then applied like an application's user.
#[must_use]
pub fn restricted(resolved: &Resolved, access: &ClientAccess) -> Option<ApplicationUser> {
    let rules = resolved.default_user_rules.as_deref()?;
    let mut all = vec![
        rights::without_backup(rules, &resolved.data.container.image),
        rights::bounds(),
        rights::config_get(resolved.reads_config(access)).to_owned(),
    ];
    let harmless = [("config|help", "slow"), ("config|resetstat", rights::ADMIN)].into_iter();
    let granted =
        harmless.filter(|(command, categories)| rights::allows(rules, command, categories));
    all.extend(granted.map(|(command, _)| format!("+{command}")));
    Some(ApplicationUser {
        access: access.clone(),
        rights: all.join(" ") + &shard::client_rights(resolved, rules),
    })
}

/// The Dukes' permissions: monitoring, assigning roles, pausing writes during a switchover, and saving the last copy of the data.
const DUKE_RIGHTS: &str = "+ping +info +multi +exec +replicaof +client|kill +client|setname \
     +client|pause +client|unpause +client|no-evict +bgsave";

/// A replica's permissions at its master. Valkey uses `SYNC` for a full sync over a second connection
/// (`dual-channel-replication-enabled`). `PING` is not needed, because a replica sends it before it logs in. Backups also
/// use this user, and read `INFO`.
const REPLICA_RIGHTS: &str = "+psync +sync +replconf +info +client|no-evict";

/// The operator's permissions: monitoring, applying configuration and ACL users, and bootstrapping a group.
const OPERATOR_RIGHTS: &str =
    "+info +config|get +config|set +acl|list +acl|setuser +acl|deluser +replicaof +client|no-evict";

/// The exporter's permissions: reading the data for its metrics.
const EXPORTER_RIGHTS: &str = "+info +config|get +client|setname +slowlog|get \
     +slowlog|len +latency|latest +latency|histogram";

/// The agent's permissions, which it uses to:
///
/// - check that its server is running, and read its role and replicas;
/// - make a deposed master release its address to the agent for a while, and make its clients reconnect;
/// - pause writes on a master that has lost the support of its group;
/// - find Dukes in the client list when no Service routes to them;
/// - read whether the server uses TLS, to do the same, and how often its master pings;
/// - apply changed passwords;
/// - flush an oversized script cache;
/// - start snapshots and AOF rewrites;
/// - return unused memory to the kernel.
const AGENT_RIGHTS: &str = "+ping +info +role +config|get +config|set +client|kill +client|list +client|pause \
     +acl|list +acl|setuser +client|no-evict +script|flush +bgsave +bgrewriteaof +memory|purge";

/// The servers' ACL file: the user `default`, the system users and the application users.
#[must_use]
pub fn users_acl(
    passwords: &Passwords,
    clients: &ClientAccess,
    users: &BTreeMap<String, ApplicationUser>,
) -> String {
    let passwords_of_clients = clients.rules().join(" ");
    let mut lines = Vec::new();
    if !users.contains_key(CLIENT_USER) {
        lines.push(format!(
            "user {CLIENT_USER} on {passwords_of_clients} sanitize-payload {}\n",
            client_rights(false)
        ));
    }
    for (identity, rights) in [
        (Identity::Duke, DUKE_RIGHTS),
        (Identity::Replica, REPLICA_RIGHTS),
        (Identity::Operator, OPERATOR_RIGHTS),
        (Identity::Exporter, EXPORTER_RIGHTS),
        (Identity::Agent, AGENT_RIGHTS),
    ] {
        let user = identity.key();
        // Skip `resetpass`, because a user in the file starts without passwords.
        let hashes = passwords.access(identity).rules().split_off(1).join(" ");
        lines.push(format!(
            "user {user} on {hashes} resetkeys resetchannels -@all {rights}\n"
        ));
    }
    let users = users.iter();
    lines.extend(users.map(|(name, user)| format!("user {name} {}\n", user.rules())));
    lines.concat()
}

/// The passwords of the user `default`, according to the ACL file in a Secret.
#[must_use]
pub fn access_in_force(secret: &Secret) -> Option<ClientAccess> {
    let acl = std::str::from_utf8(&secret.data.as_ref()?.get(USERS_ACL)?.0).ok()?;
    Some(Logins::from_lines(acl)?.clients)
}

/// Where the exporter finds its server.
#[must_use]
pub fn exporter_address(speaks_tls: bool) -> String {
    if speaks_tls {
        format!("rediss://localhost:{REDIS_TLS_PORT}")
    } else {
        format!("redis://localhost:{REDIS_PORT}")
    }
}

/// The exporter's password file, which maps addresses to passwords.
///
/// Older exporters, such as 1.45, look up the address as given. Newer ones, such as 1.69, look it up with the user name
/// included. Both silently fall back to the user `default` if they find no entry, so the file has both forms.
fn exporter_json(password: &str, speaks_tls: bool) -> String {
    let user = Identity::Exporter.key();
    // A pod created before the group enabled TLS looks up the plaintext address.
    let ways = [false, true].into_iter().filter(|tls| speaks_tls || !tls);
    let entries = ways.flat_map(|tls| {
        let address = exporter_address(tls);
        let named = address.replace("://", &format!("://{user}@"));
        [address, named].map(|address| format!("\"{address}\":\"{password}\""))
    });
    format!("{{{}}}\n", entries.collect::<Vec<_>>().join(","))
}

/// The Dukes' list of client passwords: one hash per line, or `nopass` if clients need none.
fn client_list(clients: &ClientAccess) -> String {
    match clients {
        ClientAccess::Open => "nopass\n".to_owned(),
        ClientAccess::Hashes(hashes) => hashes.iter().flat_map(|hash| [hash, "\n"]).collect(),
    }
}

/// Like [`client_list`], for Dukes with their own users, whose lines have the form `USER HASH`. These Dukes always require
/// a password.
pub(super) fn list_with(clients: &ClientAccess, users: &BTreeMap<String, ClientAccess>) -> String {
    let named = users.iter().map(|(name, it)| (format!("{name} "), it));
    let mut lines = Vec::new();
    for (prefix, access) in named.chain([(String::new(), clients)]) {
        if let ClientAccess::Hashes(hashes) = access {
            lines.extend(hashes.iter().map(|hash| format!("{prefix}{hash}\n")));
        }
    }
    lines.concat()
}

/// The password hashes of a user in `spec.duke.users`, according to the Secret.
#[must_use]
pub fn duke_access_in_force(secret: &Secret, name: &str) -> ClientAccess {
    let list = super::tls::text(secret, CLIENTS).unwrap_or_default();
    let lines = list.lines().filter_map(|it| it.split_once(' '));
    let own = lines.filter(|(user, _)| *user == name);
    ClientAccess::Hashes(own.map(|(_, hash)| hash.to_owned()).collect())
}

/// The Secret of a Pipeline's system users, with the ACL file that servers start with.
#[must_use]
pub fn secret(
    resolved: &Resolved,
    passwords: &Passwords,
    clients: &ClientAccess,
    users: &BTreeMap<String, ApplicationUser>,
) -> Secret {
    let by_key = |text: &dyn Fn(Identity) -> String| -> BTreeMap<String, String> {
        let all = Identity::ALL.into_iter();
        all.map(|identity| (identity.key().to_owned(), text(identity)))
            .collect()
    };
    let mut data = by_key(&|identity| passwords.text(identity));
    let in_force =
        serde_json::Value::from_iter(by_key(&|identity| passwords.of(identity).to_owned()));
    data.insert(IN_FORCE_JSON.to_owned(), in_force.to_string());
    let rotation = passwords.rotation().json();
    data.extend(rotation.map(|text| (ROTATION_JSON.to_owned(), text)));
    let mut acl = users_acl(passwords, clients, users);
    if !users.contains_key(CLIENT_USER) {
        let own = unrestricted_rights(resolved, clients);
        acl = acl.replacen(&client_rights(false), &own, 1);
    }
    if resolved.duke.replicas == 0 {
        // Without Dukes, the agent promotes its server after a restart.
        acl = acl.replacen(AGENT_RIGHTS, &format!("{AGENT_RIGHTS} +replicaof"), 1);
    }
    data.insert(USERS_ACL.to_owned(), shard::users_acl(resolved, acl));
    // Written even if the Dukes require no login, because Dukes that did until now still mount this key.
    data.insert(CLIENTS.to_owned(), client_list(clients));
    let replica = Identity::Replica;
    let of_shard = resolved.shard.as_ref().map(|it| replication_user(it.index));
    data.insert(
        REPLICATION_CONF.to_owned(),
        format!(
            "masteruser {}\nmasterauth {}\n",
            of_shard.unwrap_or_else(|| replica.key().to_owned()),
            passwords.of(replica)
        ),
    );
    let exporter = Identity::Exporter;
    data.insert(
        EXPORTER_JSON.to_owned(),
        exporter_json(passwords.of(exporter), resolved.data.speaks_tls),
    );
    with_data(
        resolved,
        data.into_iter()
            .map(|(key, text)| (key, ByteString(text.into())))
            .collect(),
    )
}

/// Recreates the Secret from its last known content, if it was deleted while the spec cannot be rendered.
#[must_use]
pub fn secret_again(resolved: &Resolved, lost: &Secret) -> Secret {
    with_data(resolved, lost.data.clone().unwrap_or_default())
}

fn with_data(resolved: &Resolved, data: BTreeMap<String, ByteString>) -> Secret {
    let mut metadata = metadata(resolved, Component::Data, resolved.names.users_secret());
    if let Some(class) = &resolved.class {
        let annotations = metadata.annotations.get_or_insert_default();
        annotations.insert(crate::api::label::CLASS.to_owned(), class.clone());
    }
    Secret {
        data: Some(data),
        metadata: super::with_defaults(metadata, resolved),
        type_: Some("Opaque".to_owned()),
        ..Secret::default()
    }
}
