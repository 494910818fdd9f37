//! What is read from the INFO of real servers.

use super::*;

fn lineage(now: &str, before: &str) -> Lineage {
    Lineage {
        now: now.to_owned(),
        before: before.to_owned(),
        left: 0,
        is_uncounted: false,
    }
}

fn follower(offset: Option<u64>) -> Follower {
    Follower {
        host: "10.0.0.2".to_owned(),
        port: 6379,
        offset,
    }
}

#[test]
fn a_master_names_its_replicas() {
    let info = read(
        b"role:master\r\nslave0:ip=10.0.0.2,port=6379,state=online,offset=7,lag=0\r\nslave1:ip=::1,port=x\r\n",
    );
    assert_eq!(info.replicas, [follower(Some(7))]);
}

#[test]
fn a_second_connection_is_no_replica() {
    let info = read(
        b"role:master\r\nslave0:ip=10.0.0.2,port=6379,state=wait_bgsave,type=main-channel\r\n\
          slave1:ip=10.0.9.9,port=6379,state=send_bulk,type=rdb-channel\r\n",
    );
    assert_eq!(info.replicas, [follower(None)]);
}

#[test]
fn a_replica_whose_copy_was_broken_off_has_no_whole_data() {
    let apart = |offset: u64| {
        let text = format!(
            "role:slave\r\nmaster_link_status:down\r\nmaster_sync_in_progress:0\r\nslave_repl_offset:{offset}\r\n\
             master_link_down_since_seconds:4\r\nmaster_repl_offset:900\r\n"
        );
        read(text.as_bytes())
    };
    assert!(apart(1).unsynced && !apart(900).unsynced);
}

#[test]
fn a_replica_that_lost_its_place_has_its_data_as_long_as_it_has_its_backlog() {
    let read_with = |backlog: u8| {
        let text = format!(
            "role:slave\r\nmaster_link_status:down\r\nslave_repl_offset:1\r\nmaster_link_down_since_seconds:0\r\n\
             master_repl_offset:75\r\nrepl_backlog_active:{backlog}\r\n"
        );
        let info = read(text.as_bytes());
        (info.offset, info.unsynced)
    };
    assert_eq!([read_with(1), read_with(0)], [(75, false), (1, true)]);
}

#[test]
fn a_replica_is_read_with_its_master() {
    let info = read(
        b"# Server\r\nrun_id:abc\r\n# Replication\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:6379\r\n\
          master_link_status:up\r\nslave_repl_offset:77\r\nslave_priority:5\r\nmaster_repl_offset:77\r\n",
    );
    assert!(info.role.follows("10.0.0.1:6379".parse().unwrap()));
    assert!(!info.role.is_blank());
    assert_eq!(
        (info.offset, info.priority, info.run_id.as_str()),
        (77, 5, "abc")
    );
}

#[test]
fn histories_meet_in_either_of_their_names() {
    assert!(lineage("b", "a").meets(&lineage("a", "00")));
    assert!(lineage("a", "00").meets(&lineage("c", "a")));
    assert!(!lineage("a", "00").meets(&lineage("b", "00")));
    assert!(!lineage("", "").is_known());
}

#[test]
fn a_history_holds_the_one_before_it_as_far_as_it_went() {
    let text = b"role:master\r\nmaster_replid:b\r\nmaster_replid2:a\r\nsecond_repl_offset:41\r\n";
    let lineage = read(text).lineage;
    assert_eq!(lineage.part_of("b", 70), Some(70));
    assert_eq!(lineage.part_of("a", 70), Some(40));
    assert_eq!(lineage.part_of("a", 30), Some(30));
    assert_eq!(lineage.part_of("c", 70), None);
    let first = read(b"role:master\r\nmaster_replid:b\r\nsecond_repl_offset:-1\r\n").lineage;
    assert_eq!(first.left, 0);
}

#[test]
fn a_successor_goes_on_from_the_history_before_it() {
    let former = lineage("b", "a");
    let novelty = |now, before| lineage(now, before).novelty(Some(&former));
    assert_eq!(novelty("c", "b"), Novelty::Successor);
    assert_eq!(novelty("x", "00"), Novelty::Unrelated);
    assert_eq!(novelty("b", "a"), Novelty::Former);
    assert_eq!(novelty("a", "00"), Novelty::Former);
    assert_eq!(lineage("c", "b").novelty(None), Novelty::Unrelated);
    assert!(Novelty::Successor > Novelty::Unrelated && Novelty::Unrelated > Novelty::Former);
}

#[test]
fn a_replica_that_never_was_in_touch_says_so() {
    assert!(read(b"role:slave\r\nmaster_link_down_since_seconds:-1\r\n").unsynced);
    assert!(read(b"role:slave\r\nmaster_sync_in_progress:1\r\n").unsynced);
    assert!(!read(b"role:slave\r\nmaster_link_down_since_seconds:3\r\n").unsynced);
}

#[test]
fn keys_of_all_databases_count() {
    let text = b"# Keyspace\r\ndb0:keys=12,expires=3,avg_ttl=0\r\ndb15:keys=30,expires=0,avg_ttl=0\r\ndbx:keys=1\r\n";
    assert_eq!(read(text).keys, 42);
    assert_eq!(read(b"# Keyspace\r\n").keys, 0);
}

#[test]
fn a_started_server_follows_nothing() {
    assert!(
        read(b"role:slave\r\nmaster_host:127.0.0.1\r\nmaster_port:1\r\n")
            .role
            .is_blank()
    );
    assert_eq!(read(b"junk\r\n:::\r\n").role, Role::Unknown);
}

#[test]
fn the_offset_of_a_shard_server_counts_unless_it_loaded_its_aof() {
    let place = |fields: &str| {
        let replica = "role:slave\r\nmaster_link_down_since_seconds:-1\r\nslave_repl_offset:300\r\naof_enabled:1\r\n";
        let mut info = read(format!("{replica}{fields}").as_bytes());
        info.discard_offset_of_log();
        info.place()
    };
    assert_eq!(place("aof_rewrites:0\r\nrepl_backlog_active:0\r\n"), None);
    assert_eq!(
        place("aof_rewrites:1\r\nrepl_backlog_active:0\r\n"),
        Some(300),
        "it loaded an RDB file"
    );
    assert_eq!(
        place("aof_rewrites:0\r\nrepl_backlog_active:1\r\n"),
        Some(300),
        "it was master"
    );
}
