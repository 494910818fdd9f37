//! What categories give a user with key patterns at a real server.

use std::{collections::BTreeSet, fs};

use pipeline_operator::{api::access::ClientAccess, render};
use redis::cmd;
use serde_json::{Value, json};

use crate::{
    login::passwords,
    server::Server,
    users::{log_in, resolved, said, server_with},
};

/// Commands that every server has, and that reveal or delete the keys of other users.
const IGNORE_PATTERNS: [&str; 13] = [
    "KEYS *",
    "SCAN 0",
    "RANDOMKEY",
    "SLOWLOG GET",
    "FLUSHALL",
    "FLUSHDB",
    "SWAPDB 0 1",
    "FUNCTION LOAD x",
    "FUNCTION DELETE x",
    "FUNCTION FLUSH",
    "FUNCTION RESTORE x",
    "FUNCTION STATS",
    "MONITOR",
];

fn user(name: &str, permissions: &str) -> Value {
    json!({ "name": name, "passwordSecret": { "name": "app" }, "permissions": permissions })
}

#[tokio::test]
async fn a_user_with_key_patterns_neither_reads_nor_deletes_other_values() {
    let users = [
        user("shop", "+@all ~shop:*"),
        user("named", "+slowlog +@all +flushdb +scan ~shop:*"),
    ];
    let users = resolved(&json!({ "users": users }));
    let mut server = server_with("confined", &users).await;
    for is_from_file in [false, true] {
        if is_from_file {
            let acl = render::user::users_acl(&passwords(), &ClientAccess::Open, &users);
            let acl = format!("{acl}user anybody on >anybody ~* &* +@all\n");
            fs::write(server.process.folder.join("users.acl"), acl).unwrap();
            server.process.kill();
            server.start_again().await;
            server.order(&["REPLICAOF", "NO", "ONE"]).await;
        }
        server.order(&["SET", "other:card", "private"]).await;
        let mut shop = log_in(&server, "shop").await;
        let others = [
            "GET other:card",
            "CONFIG GET masterauth",
            "COMMANDLOG GET 1 slow",
        ];
        for words in IGNORE_PATTERNS.into_iter().chain(others) {
            let told = said(&mut shop, words).await;
            let is_unknown = words.starts_with("COMMANDLOG") && told.contains("unknown command");
            assert!(told.starts_with("NOPERM") || is_unknown, "{words}: {told}");
        }
        for words in [
            "EVAL redis.call('flushall') 0",
            "SORT shop:list GET other:*",
        ] {
            assert_ne!(said(&mut shop, words).await, "OK", "{words}");
        }
        for words in [
            "SET shop:a 1",
            "EXPIRE shop:a 600",
            "DEL shop:b",
            "INFO",
            "SORT shop:list",
            "FUNCTION LIST",
            "CLIENT LIST",
        ] {
            assert_eq!(said(&mut shop, words).await, "OK", "{words}");
        }
        assert_eq!(server.look().await.unwrap().keys, 2);

        let mut named = log_in(&server, "named").await;
        assert!(said(&mut named, "FLUSHALL").await.starts_with("NOPERM"));
        for words in ["SLOWLOG GET", "SCAN 0", "FLUSHDB"] {
            assert_eq!(said(&mut named, words).await, "OK", "{words}");
        }
    }
}

/// The commands of `@dangerous` and `@keyspace` that a user may run.
async fn confinable(server: &Server, user: &str) -> BTreeSet<String> {
    let admin = server.connect().await;
    let mut all = BTreeSet::new();
    for category in ["dangerous", "keyspace"] {
        let listed: Vec<String> = admin
            .ask(cmd("ACL").arg("CAT").arg(category))
            .await
            .expect("the server lists the category");
        all.extend(listed);
    }
    let mut allowed = BTreeSet::new();
    for name in all {
        // The server checks the number of arguments before the permission.
        for count in 0..7 {
            let mut command = cmd("ACL");
            command
                .arg("DRYRUN")
                .arg(user)
                .arg(name.split('|').collect::<Vec<_>>());
            command.arg(vec!["shop:a"; count]);
            if admin
                .ask::<String>(&command)
                .await
                .is_ok_and(|it| it == "OK")
            {
                allowed.insert(name.clone());
            }
        }
    }
    allowed
}

#[tokio::test]
async fn each_category_grants_the_harmless_commands_that_the_server_puts_in_it() {
    let categories = "all admin connection dangerous fast hyperloglog keyspace list read set slow sortedset string write";
    let users = categories.split(' ').flat_map(|it| {
        let confined = user(it, &format!("+@{it} ~shop:*"));
        [confined, user(&format!("{it}-wide"), &format!("+@{it} ~*"))]
    });
    let users = resolved(&json!({ "users": users.collect::<Vec<_>>() }));
    let server = server_with("categories", &users).await;
    let harmless = confinable(&server, "all").await;
    assert!(
        harmless.contains("unlink") && !harmless.contains("scan") && !harmless.contains("monitor"),
        "{harmless:?}"
    );
    for category in categories.split(' ') {
        let wide = confinable(&server, &format!("{category}-wide")).await;
        assert_eq!(
            confinable(&server, category).await,
            &wide & &harmless,
            "{category}"
        );
    }
}
