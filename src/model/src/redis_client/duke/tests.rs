//! What is read of a Duke's answers, and which order moves a master.

use super::*;

fn bulk(text: &str) -> Value {
    Value::BulkString(text.as_bytes().to_vec())
}

fn row(cells: &[&str]) -> Value {
    Value::Array(cells.iter().map(|cell| bulk(cell)).collect())
}

fn status(master_ip: &str) -> Value {
    let mut items: Vec<Value> = [
        ("myid", "a1"),
        ("memory", "yes"),
        ("generation", "2"),
        ("current-epoch", "7"),
        ("config-epoch", "6"),
        ("leader-epoch", "6"),
        ("master-ip", master_ip),
        ("master-port", "6379"),
        ("flags", "s_down,o_down,master,failover_in_progress"),
        ("failover-state", "wait_promotion"),
        ("roster", "2.4.9f"),
        ("roster-in-force", "yes"),
        ("nodes-version", "8"),
        ("quorum", "2"),
        ("down-after-milliseconds", "1000"),
        ("something-new", "x"),
    ]
    .iter()
    .flat_map(|(key, value)| [bulk(key), bulk(value)])
    .collect();
    items.push(bulk("electors"));
    items.push(row(&["a1", "b2"]));
    items.push(bulk("members"));
    items.push(Value::Array(vec![row(&[
        "a1", "10.0.1.1", "26379", "self", "yes",
    ])]));
    items.push(bulk("nodes"));
    items.push(Value::Array(vec![
        row(&[
            "10.0.0.1",
            "6379",
            "up",
            "replica",
            "127.0.0.1",
            "1",
            "down",
            "0",
            "r1",
        ]),
        row(&[
            "10.0.0.2", "6379", "up", "replica", "10.0.0.9", "6379", "down", "5", "r2",
        ]),
        row(&["10.0.0.3", "6379", "down", "master", "", "0", "", "0", ""]),
    ]));
    Value::Array(items)
}

#[test]
fn why_there_is_no_master_and_who_refuses_is_read_where_it_is_said() {
    let silent = read_status(&status("10.0.0.9")).unwrap();
    assert_eq!((silent.reason.as_str(), silent.refused_by.len()), ("", 0));
    assert_eq!(silent.nodes[0].refusal, "");
    let refusal = "WRONGPASS invalid username-password pair";
    let items = vec![
        bulk("reason"),
        bulk("no node is fit"),
        bulk("members"),
        Value::Array(vec![
            row(&["a1", "10.0.1.1", "26379", "self", "yes", ""]),
            row(&["b2", "10.0.1.2", "26379", "down", "unknown", refusal]),
        ]),
        bulk("nodes"),
        Value::Array(vec![row(&[
            "10.0.0.1", "6379", "down", "unknown", "", "0", "", "0", "", refusal,
        ])]),
    ];
    let report = read_status(&Value::Array(items)).unwrap();
    assert_eq!(report.reason, "no node is fit");
    assert_eq!(report.lost_members, ["10.0.1.2:26379".parse().unwrap()]);
    let refused_by: Vec<_> = report.refused_by.into_iter().collect();
    assert_eq!(refused_by, [("b2".to_owned(), refusal.to_owned())]);
    assert_eq!(report.nodes[0].refusal, refusal);
}

#[test]
fn the_list_before_is_read_with_its_dukes() {
    let Value::Array(mut items) = status("10.0.0.9") else {
        unreachable!()
    };
    let members = Value::Array(vec![row(&["b2", "10.0.1.2", "26379"])]);
    items.extend([bulk("former-roster"), bulk("2.3.8a")]);
    items.extend([bulk("former-members"), members]);
    let (version, members) = read_status(&Value::Array(items)).unwrap().former.unwrap();
    assert_eq!((version.generation, version.number), (2, 3));
    assert_eq!(members[0].address, "10.0.1.2:26379".parse().unwrap());
}

#[test]
fn how_a_master_came_about_is_read_where_it_is_told() {
    let Value::Array(mut items) = status("10.0.0.9") else {
        unreachable!()
    };
    let silent = read_status(&Value::Array(items.clone())).unwrap();
    assert_eq!((silent.account, silent.given_up_bytes), (None, None));
    let stages = Value::Array(vec![row(&["election", "4"]), row(&["something-new"])]);
    items.extend([bulk("made-because"), bulk("2 of 3 Dukes were refused")]);
    items.extend([
        bulk("made-within"),
        stages,
        bulk("given-up-bytes"),
        bulk("70"),
    ]);
    let report = read_status(&Value::Array(items)).unwrap();
    let account = Account {
        evidence: "2 of 3 Dukes were refused".to_owned(),
        stages: [("election".to_owned(), 4)].into(),
    };
    assert_eq!(
        (report.account, report.given_up_bytes),
        (Some(account), Some(70))
    );
}

#[test]
fn a_status_is_read_whole() {
    let report = read_status(&status("10.0.0.9")).unwrap();
    assert_eq!(report.master, Some("10.0.0.9:6379".parse().unwrap()));
    assert!(report.is_failing_over() && report.holds_master_down() && report.memory);
    assert_eq!(
        (report.generation, report.current_epoch, report.config_epoch),
        (2, 7, 6)
    );
    let Version {
        generation,
        number,
        names,
    } = &report.version;
    assert_eq!((generation, number, names.as_str()), (&2, &4, "9f"));
    assert_eq!((report.in_force, report.nodes_version), (true, 8));
    assert_eq!((report.electors.len(), report.quorum), (2, 2));
    assert_eq!(report.former, None);
    assert_eq!(report.members[0].address, "10.0.1.1:26379".parse().unwrap());
    assert_eq!(report.settings["down-after-milliseconds"], "1000");
}

#[test]
fn only_a_reachable_node_with_a_role_has_lineage() {
    let report = read_status(&status("")).unwrap();
    assert_eq!(report.master, None);
    let lineage: Vec<bool> = report.nodes.iter().map(KnownNode::has_lineage).collect();
    assert_eq!(lineage, [false, true, false]);
}

#[test]
fn a_master_that_is_no_address_is_refused() {
    assert!(read_status(&status("somewhere")).is_err());
    assert!(read_status(&Value::Nil).is_err());
    assert!(read_status(&Value::Array(vec![bulk("myid")])).is_err());
}

/// A server that says yes to everything but the hand-over; gives what it was asked.
async fn asked_to_hand_over(refusal: &'static str) -> (Result<(), Error>, Vec<String>) {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let duke = listener.local_addr().unwrap();
    let (asked, mut asking) = tokio::sync::mpsc::unbounded_channel();
    let server = tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let mut buffer = [0; 1024];
            while let Ok(count @ 1..) = client.read(&mut buffer).await {
                let text = String::from_utf8_lossy(&buffer[..count]).into_owned();
                let answer = if text.contains("HANDOVER") {
                    refusal
                } else {
                    "+OK\r\n"
                };
                asked.send(text).unwrap();
                client.write_all(answer.as_bytes()).await.unwrap();
            }
        }
    });
    let credentials = Credentials {
        user: "operator".into(),
        password: "x".into(),
        ..Credentials::default()
    };
    let from = "10.0.0.1:6379".parse().unwrap();
    let ended = hand_over(duke, &credentials, (from, None), Duration::from_secs(5)).await;
    server.abort();
    let mut words = Vec::new();
    while let Ok(text) = asking.try_recv() {
        let orders = ["HANDOVER", "FAILOVER"].into_iter();
        words.extend(orders.filter(|word| text.contains(word)).map(str::to_owned));
    }
    (ended, words)
}

#[tokio::test]
async fn a_switchover_succeeds_also_if_the_master_has_already_moved() {
    let (ended, asked) = asked_to_hand_over("+OK\r\n").await;
    assert_eq!((ended, asked), (Ok(()), vec!["HANDOVER".to_owned()]));
    let (ended, asked) = asked_to_hand_over("-NOTMASTER 10.0.0.2:6379 is the master\r\n").await;
    assert_eq!((ended, asked), (Ok(()), vec!["HANDOVER".to_owned()]));
    let (ended, asked) = asked_to_hand_over("-NOGOODSLAVE none\r\n").await;
    assert!(
        ended
            .unwrap_err()
            .answer()
            .unwrap()
            .starts_with("NOGOODSLAVE")
    );
    assert_eq!(asked, ["HANDOVER"]);
}

#[test]
fn a_duke_that_cannot_await_a_request_is_unsupported() {
    for (field, expected) in [
        (None, (false, true)),
        (Some("0"), (false, false)),
        (Some("1"), (true, false)),
    ] {
        let Value::Array(mut items) = status("10.0.0.1") else {
            unreachable!()
        };
        items.extend(
            field
                .into_iter()
                .flat_map(|it| [bulk(AWAITS_REQUEST), bulk(it)]),
        );
        let report = read_status(&Value::Array(items)).unwrap();
        assert_eq!((report.awaits_request, report.is_unsupported), expected);
    }
}
