//! Who may log in at real servers, and what they may do there.

use std::{collections::BTreeMap, fs};

use pipeline_operator::{
    api::{
        Pipeline,
        access::{CLIENT_USER, ClientAccess, HeldUser},
        rights,
    },
    controller::resolve::{Defaults, resolve},
    redis_client::{Connection, Credentials, node},
    render::{self, ApplicationUser, client},
};
use redis::cmd;
use serde_json::{Value, json};

use crate::{
    login::{operator, passwords},
    server::{ANSWER, Server},
};

/// What a client hears that logs in with a password.
async fn greeting(server: &Server, password: &str) -> String {
    let credentials = Credentials {
        user: CLIENT_USER.to_owned(),
        password: password.to_owned(),
        ..Credentials::default()
    };
    match Connection::open(server.address, &credentials, ANSWER).await {
        Ok(connection) => connection.ask(&cmd("PING")).await.expect("it answers"),
        Err(refused) => refused.answer().unwrap_or_default().to_owned(),
    }
}

#[tokio::test]
async fn clients_passwords_change_under_a_running_server_and_cut_nobody_off() {
    let server = Server::start("clients", &["--save", ""]).await;
    let credentials = Credentials {
        user: CLIENT_USER.to_owned(),
        password: "any".to_owned(),
        ..Credentials::default()
    };
    let opened = Connection::open(server.address, &credentials, ANSWER).await;
    let mut before = opened.expect("nobody needs a password yet");
    let may_read = async |client: &mut _| said(client, "CONFIG GET masterauth").await == "OK";
    assert!(
        !may_read(&mut before).await,
        "anybody reads the replicas' password"
    );
    let odd = format!("two words\n'\"#%{}", "ü".repeat(490));
    for (access, reads_config, right, wrong) in [
        (
            client::access(["old", &odd]),
            true,
            vec!["old", &odd],
            "any",
        ),
        (client::access([&odd]), false, vec![&odd], "old"),
        (ClientAccess::closed(), true, vec![], &odd),
        (ClientAccess::Open, false, vec!["any", "old"], ""),
    ] {
        node::set_client_access(server.address, &operator(), &access, reads_config, ANSWER)
            .await
            .unwrap();
        let told = server.look().await.unwrap().logins.unwrap();
        assert_eq!((&told.clients, told.reads_config), (&access, reads_config));
        for password in right {
            assert_eq!(greeting(&server, password).await, "PONG", "{access:?}");
        }
        if access != ClientAccess::Open {
            let refusal = greeting(&server, wrong).await;
            assert!(refusal.starts_with("WRONGPASS"), "{access:?}: {refusal}");
        }
        let answer: String = before.ask(&cmd("PING")).await.unwrap();
        assert_eq!(answer, "PONG", "who was logged in stays so");
        assert_eq!(may_read(&mut before).await, reads_config);
    }
}

/// Users of applications as a spec has them, all with the password `secret`.
fn applications() -> BTreeMap<String, ApplicationUser> {
    let secret = json!({ "name": "app" });
    let users = json!([
        { "name": "worker", "passwordSecret": secret, "commands": { "allow": ["@all"], "deny": ["keys"] },
          "keys": { "readWrite": ["app:*"], "readOnly": ["*"] }, "channels": { "patterns": ["*", "a"] } },
        { "name": "raw", "passwordSecret": secret, "permissions": "+@all ~* &*" },
    ]);
    resolved(&json!({ "users": users }))
}

/// The users of this `spec.auth`, all with the password `secret`.
pub(crate) fn resolved(auth: &Value) -> BTreeMap<String, ApplicationUser> {
    let spec = serde_json::from_value(json!({ "auth": auth }));
    let pipeline = Pipeline::new("tea", spec.expect("it is a spec"));
    let resolved = resolve(&pipeline, &Defaults::default()).expect("the spec is good");
    let users = resolved.users.into_iter();
    users
        .map(|user| {
            let access = client::access(["secret"]);
            let rights = user.rights;
            (user.name, ApplicationUser { access, rights })
        })
        .collect()
}

/// As servers tell of these users.
fn held(users: &BTreeMap<String, ApplicationUser>) -> BTreeMap<String, HeldUser> {
    let users = users.iter();
    users
        .map(|(name, user)| (name.clone(), user.held()))
        .collect()
}

/// A master that was told these users while it ran.
pub(crate) async fn server_with(name: &str, users: &BTreeMap<String, ApplicationUser>) -> Server {
    let settings = ["--save", "", "--enable-debug-command", "yes"];
    let server = Server::start(name, &settings).await;
    server.order(&["REPLICAOF", "NO", "ONE"]).await;
    for (name, user) in users {
        let told = node::set_user(server.address, &operator(), name, &user.rules(), ANSWER).await;
        told.expect("it takes the rules");
    }
    server
}

pub(crate) async fn log_in(server: &Server, user: &str) -> Connection {
    let credentials = Credentials {
        user: user.to_owned(),
        password: "secret".to_owned(),
        ..Credentials::default()
    };
    let opened = Connection::open(server.address, &credentials, ANSWER).await;
    opened.expect("it lets the user in")
}

/// What a server answers to a user of an application.
pub(crate) async fn said(connection: &mut Connection, words: &str) -> String {
    let words: Vec<&str> = words.split(' ').collect();
    let mut command = cmd(words[0]);
    command.arg(&words[1..]);
    match connection.ask::<redis::Value>(&command).await {
        Ok(_) => "OK".to_owned(),
        Err(refused) => refused.answer().unwrap_or("nothing").to_owned(),
    }
}

#[tokio::test]
async fn applications_do_what_they_are_granted_and_never_take_the_group_over() {
    let server = server_with("bounds", &applications()).await;
    let mut worker = log_in(&server, "worker").await;
    for (words, answer) in [
        ("SET app:1 x", "OK"),
        ("GET other", "OK"),
        ("ACL WHOAMI", "OK"),
        ("SET other x", "NOPERM"),
        ("KEYS *", "NOPERM"),
    ] {
        let told = said(&mut worker, words).await;
        assert!(told.starts_with(answer), "{words}: {told}");
    }
    let mut raw = log_in(&server, "raw").await;
    for (denied, _) in rights::DENIED {
        // Servers look at rights only when a command has its arguments.
        let words = match denied {
            "acl" => "acl list".to_owned(),
            "cluster" => "cluster info".to_owned(),
            "config" => "config get masterauth".to_owned(),
            "debug" => "debug sleep 0".to_owned(),
            "module" => "module list".to_owned(),
            "replicaof" | "slaveof" => format!("{denied} no one"),
            "client|kill" => "client kill type normal".to_owned(),
            "client|pause" => "client pause 1".to_owned(),
            "psync" => "psync ? -1".to_owned(),
            other => other.replace('|', " "),
        };
        for connection in [&mut worker, &mut raw] {
            let told = said(connection, &words).await;
            assert!(told.starts_with("NOPERM"), "{words}: {told}");
        }
    }
}

#[tokio::test]
async fn applications_users_come_and_go_under_a_running_server() {
    let users = applications();
    let mut server = server_with("applications", &users).await;
    let known = server.look().await.unwrap().logins.unwrap().users;
    assert_eq!(known, held(&users), "and nobody who is the group's own");
    let mut worker = log_in(&server, "worker").await;
    let mut raw = log_in(&server, "raw").await;

    // The same again, and another user's end, cut nobody off.
    let (address, rules) = (server.address, users["worker"].rules());
    let told = node::set_user(address, &operator(), "worker", &rules, ANSWER).await;
    told.unwrap();
    let gone = node::delete_user(address, &operator(), "raw", ANSWER).await;
    gone.unwrap();
    assert_eq!(said(&mut worker, "PING").await, "OK");
    assert_ne!(said(&mut raw, "PING").await, "OK");

    // All of a user's rules are taken, or none.
    let refused = node::set_user(address, &operator(), "worker", "reset +raed", ANSWER).await;
    let refused = refused.unwrap_err();
    let words = refused.answer().unwrap();
    assert!(
        words.contains("Error in ACL SETUSER modifier '+raed'"),
        "{words}"
    );
    assert_eq!(said(&mut worker, "SET app:1 x").await, "OK");

    // A server starts with the same users from its file.
    let file = server.process.folder.join("users.acl");
    let acl = render::user::users_acl(&passwords(), &ClientAccess::Open, &users);
    fs::write(file, acl).unwrap();
    server.process.kill();
    server.start_again().await;
    let known = server.look().await.unwrap().logins.unwrap().users;
    assert_eq!(known, held(&users));
}

#[tokio::test]
async fn a_server_that_denies_acl_commands_still_reports_its_role() {
    let server = Server::start("rights", &["--save", ""]).await;
    let (address, access) = (server.address, ClientAccess::closed());
    assert!(server.look().await.unwrap().logins.is_some());
    server
        .order(&["ACL", "SETUSER", "operator", "-acl|list", "-acl|setuser"])
        .await;
    assert_eq!(server.look().await.unwrap().logins, None);
    let refused = node::set_client_access(address, &operator(), &access, false, ANSWER).await;
    let refused = refused.unwrap_err();
    assert!(refused.answer().unwrap().starts_with("NOPERM"), "{refused}");
}
