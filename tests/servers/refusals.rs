//! What a real server's counters show of refused and served clients.

use std::{
    collections::BTreeMap,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
};

use pipeline_operator::{redis_client::node, render::client};

use crate::{
    login::operator,
    server::{ANSWER, Server},
    users::server_with,
};

#[tokio::test]
async fn only_clients_count_as_refused_or_served() {
    let master = server_with("refusals", &BTreeMap::new()).await;
    let access = client::access(["right"]);
    let closed = node::set_client_access(master.address, &operator(), &access, false, ANSWER).await;
    closed.unwrap();
    let replica = Server::start("refusals-replica", &["--save", ""]).await;
    replica.follow(&master).await;

    let mut client = BufReader::new(TcpStream::connect(master.address).unwrap());
    for (command, expected) in [
        ("GET a", (1, false)),
        ("AUTH wrong", (2, false)),
        ("AUTH right", (2, false)),
        ("GET a", (2, true)),
    ] {
        write!(client.get_mut(), "{command}\r\n").unwrap();
        client.read_line(&mut String::new()).unwrap();
        let usage = master.look().await.unwrap().usage;
        assert_eq!(
            (usage.refused_logins, usage.has_served),
            expected,
            "{command}"
        );
    }
}
