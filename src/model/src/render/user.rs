//! The users of a Pipeline's servers: their passwords, their rights, and the Secret that holds both.
//!
//! Everything derived from passwords is rendered anew each time. Data servers see hashes, and in clear text only the
//! password that replicas show to their master, and that of the agent in their container; each other reader gets its own files.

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

/// Key of the Secret: the servers' users, with the hashes of their passwords.
pub const USERS_ACL: &str = "users.acl";
/// Key of the Secret: how a replica shows itself to its master.
pub const REPLICATION_CONF: &str = "replication.conf";
/// Key of the Secret: the exporter's password in the form it reads.
pub const EXPORTER_JSON: &str = "exporter.json";

/// Key of the Secret: the hashes of clients' passwords, by which Dukes that ask for one let them in.
pub const CLIENTS: &str = "clients.sha256";

/// The rights of ordinary clients: all data, and nothing that takes the group over ([`rights::DENIED`]).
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

/// The rights of the Dukes: watching, giving roles, holding writes while the master is moved, and having the last copy saved.
const DUKE_RIGHTS: &str = "+ping +info +multi +exec +replicaof +client|kill +client|setname \
     +client|pause +client|unpause +client|no-evict +bgsave";

/// The rights of a replica at its master: following. Valkey asks for a copy by `SYNC` where it takes that by a second
/// connection (`dual-channel-replication-enabled`). A replica's `PING` comes before its login. Backups use this user, and read `INFO`.
const REPLICA_RIGHTS: &str = "+psync +sync +replconf +info +client|no-evict";

/// The rights of the operator: watching, applying configuration and the users of clients, and seeding a
/// group.
const OPERATOR_RIGHTS: &str =
    "+info +config|get +config|set +acl|list +acl|setuser +acl|deluser +replicaof +client|no-evict";

/// The rights of the exporter: reading what it shows.
const EXPORTER_RIGHTS: &str = "+info +config|get +client|setname +slowlog|get \
     +slowlog|len +latency|latest +latency|histogram";

/// The rights of the agent: seeing whether its server is there, who it is and who follows it; when that was deposed,
/// having it leave its address to the agent for a while, and its clients come again; and holding the writes of a
/// master that nobody stands by any more; finding Dukes to whom no Service leads among the clients; asking whether it
/// encrypts, to do the same, and how often its master is to be heard; passing changed passwords on; flushing an oversized
/// script cache; starting snapshots and AOF rewrites; and returning unused memory to the kernel.
const AGENT_RIGHTS: &str = "+ping +info +role +config|get +config|set +client|kill +client|list +client|pause \
     +acl|list +acl|setuser +client|no-evict +script|flush +bgsave +bgrewriteaof +memory|purge";

/// The servers' users as an ACL file: the group's own, and those of applications by their names.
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
        // Nobody has passwords before the file gives them.
        let hashes = passwords.access(identity).rules().split_off(1).join(" ");
        lines.push(format!(
            "user {user} on {hashes} resetkeys resetchannels -@all {rights}\n"
        ));
    }
    let users = users.iter();
    lines.extend(users.map(|(name, user)| format!("user {name} {}\n", user.rules())));
    lines.concat()
}

/// Who may log in as an ordinary client according to the ACL file in a Secret.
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

/// The exporter's password file: a password by address.
///
/// Older exporters look for the address as they were given it (1.45 does), newer ones for the
/// address with the user in it (1.69 does). Either stays the default user without a word when it
/// finds nothing, so both are there.
fn exporter_json(password: &str, speaks_tls: bool) -> String {
    let user = Identity::Exporter.key();
    // A pod that was made before its group spoke TLS looks for the plain address.
    let ways = [false, true].into_iter().filter(|tls| speaks_tls || !tls);
    let entries = ways.flat_map(|tls| {
        let address = exporter_address(tls);
        let named = address.replace("://", &format!("://{user}@"));
        [address, named].map(|address| format!("\"{address}\":\"{password}\""))
    });
    format!("{{{}}}\n", entries.collect::<Vec<_>>().join(","))
}

/// Who may ask Dukes for the master, as they read it: a hash a line, or one word if anybody may.
fn client_list(clients: &ClientAccess) -> String {
    match clients {
        ClientAccess::Open => "nopass\n".to_owned(),
        ClientAccess::Hashes(hashes) => hashes.iter().flat_map(|hash| [hash, "\n"]).collect(),
    }
}

/// The same for Dukes with users of their own, who have lines of the form `USER HASH`. These Dukes are never open.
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

/// The passwords by which the Dukes know a user of their own, according to the Secret.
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
    // Also where Dukes ask nobody: those that did until now have it mounted.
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

/// The same Secret once more, after somebody deleted it while nothing can be rendered from the spec.
#[must_use]
pub fn secret_again(resolved: &Resolved, lost: &Secret) -> Secret {
    with_data(resolved, lost.data.clone().unwrap_or_default())
}

fn with_data(resolved: &Resolved, data: BTreeMap<String, ByteString>) -> Secret {
    Secret {
        data: Some(data),
        metadata: super::with_defaults(
            metadata(resolved, Component::Data, resolved.names.users_secret()),
            resolved,
        ),
        type_: Some("Opaque".to_owned()),
        ..Secret::default()
    }
}
