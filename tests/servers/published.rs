//! How a standby's user learns of the write fence without seeing a password.

use pipeline_operator::redis_client::{Connection, node};
use redis::cmd;
use serde_json::json;

use crate::{
    login::operator,
    server::{ANSWER, Server},
    users::{log_in, resolved, said, server_with},
};

const FENCE: &str = "min-replicas-to-write";

async fn source(name: &str, allows_config_get: bool) -> Server {
    let user = json!({ "name": "dr", "passwordSecret": { "name": "dr" }, "replication": true });
    let auth = json!({ "users": [user], "allowConfigGet": allows_config_get });
    server_with(name, &resolved(&auth)).await
}

/// The published values of a setting.
async fn published(reader: &Connection, name: &str) -> Vec<String> {
    let users: Vec<String> = reader
        .ask(cmd("ACL").arg("USERS"))
        .await
        .expect("the server lists its users");
    let prefix = format!("config/{name}=");
    let values = users.iter().filter_map(|it| it.strip_prefix(&prefix));
    values.map(str::to_owned).collect()
}

#[tokio::test]
async fn a_replication_user_reads_the_configuration_only_with_the_opt_in() {
    for (is_allowed, answer) in [(false, "NOPERM"), (true, "OK")] {
        let server = source("config-get", is_allowed).await;
        let mut reader = log_in(&server, "dr").await;
        let told = said(&mut reader, "CONFIG GET masterauth").await;
        assert!(told.starts_with(answer), "{told}");
        assert!(said(&mut reader, "ACL LIST").await.starts_with("NOPERM"));
    }
}

#[tokio::test]
async fn the_published_fence_follows_the_configuration_while_a_user_can_read_it() {
    let server = source("published", false).await;
    let reader = log_in(&server, "dr").await;
    server.look().await.unwrap();
    assert_eq!(published(&reader, FENCE).await, ["0"]);
    assert_eq!(published(&reader, "notify-keyspace-events").await, [""]);
    assert_eq!(published(&reader, "masterauth").await, [""; 0]);

    let set = async |value| {
        let connection = Connection::open(server.address, &operator(), ANSWER).await;
        node::set_config(connection.unwrap(), FENCE, value).await
    };
    for value in ["999", "0"] {
        set(value).await.unwrap();
        assert_eq!(published(&reader, FENCE).await, [value]);
    }
    // A change that stops halfway leaves no value, until the next poll.
    set("many").await.unwrap_err();
    assert_eq!(published(&reader, FENCE).await, [""; 0]);
    server.order(&["CONFIG", "SET", FENCE, "2"]).await;
    server.look().await.unwrap();
    assert_eq!(published(&reader, FENCE).await, ["2"]);

    let admin = server.connect().await;
    server.order(&["CONFIG", "RESETSTAT"]).await;
    server.look().await.unwrap();
    let calls: String = admin.ask(cmd("INFO").arg("commandstats")).await.unwrap();
    assert!(
        !calls.contains("acl|setuser") && !calls.contains("acl|deluser"),
        "{calls}"
    );

    node::delete_user(server.address, &operator(), "dr", ANSWER)
        .await
        .unwrap();
    server.look().await.unwrap();
    assert_eq!(published(&admin, FENCE).await, [""; 0]);
}
