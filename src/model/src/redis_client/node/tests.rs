//! What is read of a server's answers, and what it is asked.

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
};

use super::*;

fn report(text: &str) -> NodeReport {
    NodeReport::from_info(&Info::parse(text), BTreeMap::new())
}

#[test]
fn a_server_that_boasts_of_replicas_holds_nobody_up() {
    let text = format!("connected_slaves:{}\r\nslave0:ip=10.0.0.2\r\n", u64::MAX);
    assert_eq!(followers(&Info::parse(&text)).len(), 1);
}

#[test]
fn a_fresh_node_is_blank() {
    let node = report(
        "role:slave\r\nmaster_host:127.0.0.1\r\nmaster_port:1\r\nmaster_link_status:down\r\n",
    );
    assert!(node.is_blank());
    assert!(!node.is_in_sync_with("127.0.0.1".parse().unwrap()));
}

#[test]
fn a_shard_server_that_loaded_its_aof_has_no_place_in_a_stream() {
    // Valkey reports offset 0, and Redis the number of replayed commands.
    for offset in [0, 300] {
        let has_place = |fields: &str| {
            report(&format!("role:slave\r\ncluster_enabled:1\r\nslave_repl_offset:{offset}\r\ndb0:keys=9\r\n{fields}")).has_place()
        };
        assert!(!has_place("aof_enabled:1"));
        assert!(has_place("aof_enabled:0"), "it loaded an RDB file");
        assert!(
            has_place("aof_enabled:1\r\naof_rewrites:1"),
            "its AOF is new"
        );
        assert!(
            has_place("aof_enabled:1\r\nrepl_backlog_active:1"),
            "it has synced"
        );
    }
}

#[test]
fn a_link_is_silent_when_a_heartbeat_is_overdue_however_seldom_they_come() {
    let is_silent = |seconds: i64, period: &str| {
        let info = Info::parse(&format!("master_last_io_seconds_ago:{seconds}\r\n"));
        let config = [("repl-ping-replica-period".to_owned(), period.to_owned())];
        NodeReport::from_info(&info, config.into()).is_link_silent()
    };
    assert_eq!(
        [-1, 2, 3].map(|it| is_silent(it, "1")),
        [false, false, true]
    );
    assert_eq!([11, 12].map(|it| is_silent(it, "10")), [false, true]);
}

#[test]
fn a_replica_is_in_sync_when_its_link_is_up_and_nothing_is_left_to_copy() {
    let master: IpAddr = "10.0.0.1".parse().unwrap();
    let text = "role:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:6379\r\n\
        master_link_status:up\r\nmaster_sync_in_progress:0\r\nslave_repl_offset:77\r\n";
    let node = report(text);
    assert!(node.is_in_sync_with(master));
    assert_eq!(node.offset, 77);
    assert!(!report(&text.replace("progress:0", "progress:1")).is_in_sync_with(master));
    assert!(!report(&format!("{text}loading:1\r\n")).is_in_sync_with(master));
    assert!(!node.is_in_sync_with("10.0.0.2".parse().unwrap()));
}

#[test]
fn the_last_snapshot_tells_what_becomes_of_the_data_when_a_server_stops() {
    let saves = |last: i8, current: i8, status: &str, log: u8| {
        let text = format!(
            "rdb_last_bgsave_time_sec:{last}\r\nrdb_current_bgsave_time_sec:{current}\r\n\
             rdb_last_bgsave_status:{status}\r\naof_enabled:{log}\r\n"
        );
        report(&text).last_save
    };
    let takes = |seconds| LastSave::Snapshot(Some(Duration::from_secs(seconds)));
    assert_eq!(saves(12, -1, "ok", 0), takes(12));
    assert_eq!(saves(12, 14, "ok", 0), takes(14));
    assert_eq!(saves(-1, -1, "ok", 0), LastSave::Snapshot(None));
    assert_eq!(saves(0, -1, "err", 0), LastSave::Fails);
    assert_eq!(saves(12, -1, "err", 1), LastSave::Logged);
}

#[test]
fn only_what_was_chosen_is_promoted() {
    let text = "role:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:6379\r\nrun_id:r\r\n\
        master_link_status:down\r\nmaster_replid:h\r\nslave_repl_offset:77\r\n";
    let expected = Expected {
        run_id: "r".to_owned(),
        history: "h".to_owned(),
        offset: 77,
        may_be_linked: false,
    };
    let objection = |from: &str, to: &str| expected.objection(&report(&text.replace(from, to)));
    assert_eq!(objection("", ""), None);
    assert_eq!(objection("offset:77", "offset:78"), None);
    for (from, to, word) in [
        ("run_id:r", "run_id:s", "restarted"),
        ("replid:h", "replid:g", "has changed"),
        ("offset:77", "offset:76", "has changed"),
        ("status:down", "status:up", "replicating from"),
        (
            "run_id:r",
            "master_sync_in_progress:1\r\nrun_id:r",
            "replicating from",
        ),
        ("run_id:r", "loading:1\r\nrun_id:r", "loading"),
        ("role:slave", "loading:1\r\nrole:master", "loading"),
    ] {
        let said = objection(from, to).unwrap_or_default();
        assert!(said.contains(word), "{to:?}: {said:?}");
    }
    let accepted = Expected {
        may_be_linked: true,
        ..expected
    };
    assert_eq!(
        accepted.objection(&report(&text.replace("down", "up"))),
        None
    );
}

#[tokio::test]
async fn a_poll_takes_one_round_trip() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let server = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        let replies = "$8\r\nrun_id:r\r\n*2\r\n$4\r\nSAVE\r\n$3\r\n1 1\r\n*1\r\n$19\r\nuser default nopass\r\n";
        let script = [
            ("AUTH", "+OK\r\n"),
            ("LIST", replies),
            ("NO-EVICT", "+OK\r\n"),
            ("LIST", replies),
        ];
        for (awaited, reply) in script {
            let mut request = Vec::new();
            while !String::from_utf8_lossy(&request).contains(awaited) {
                assert!(stream.read_buf(&mut request).await.unwrap() > 0);
            }
            stream.write_all(reply.as_bytes()).await.unwrap();
        }
        stream
    };
    let client = async {
        let (pool, operator) = (crate::redis_client::Pool::default(), Credentials::default());
        let keys = &BTreeSet::from(["save".to_owned()]);
        let fetch = |connection| async move { fetch_report(&connection, keys).await };
        for _ in 0..2 {
            let report = pool.ask(address, &operator, Duration::from_secs(30), fetch);
            let report = report.await.unwrap();
            assert_eq!((&*report.run_id, &*report.config["save"]), ("r", "1 1"));
            assert!(report.logins.is_some());
        }
    };
    tokio::join!(server, client);
}

#[test]
fn a_master_lists_its_followers() {
    let node = report(
        "role:master\r\nmaster_repl_offset:100\r\nconnected_slaves:2\r\nvalkey_version:8.1.1\r\n\
         slave0:ip=10.0.0.2,port=6379,state=online,offset=90,lag=0\r\n\
         slave1:ip=10.0.0.3,port=6379,state=wait_bgsave,offset=0,lag=0\r\n",
    );
    assert_eq!(node.role, Role::Master);
    assert_eq!((node.offset, node.version.as_str()), (100, "8.1.1"));
    let online: Vec<_> = node
        .followers
        .iter()
        .map(|f| (f.ip.as_str(), f.online))
        .collect();
    assert_eq!(online, [("10.0.0.2", true), ("10.0.0.3", false)]);
}

#[test]
fn a_server_that_cannot_write_its_aof_loses_writes_when_it_stops() {
    for (status, expected) in [("ok", LastSave::Logged), ("err", LastSave::Fails)] {
        let info = format!("aof_enabled:1\r\naof_last_write_status:{status}\r\n");
        assert_eq!(report(&info).last_save, expected);
    }
}
