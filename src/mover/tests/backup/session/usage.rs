//! The pod's part of `kubectl pipeline memory` and `top`.

mod benchmark;

use std::fs;

use pipeline_mover_api::patterns::Weight as _;
use pipeline_mover_api::session::{Event, Request};
use pipeline_mover_api::usage::{Choice, Load, Servers, Survey, Surveyed, TYPES, Watch};

use super::Session;
use crate::bed::{Bed, server::Server, service};

/// A prefix, its number of keys, their elements, and the Lua that writes element `j` of key `k`. `text(n)` has n letters.
const FAMILIES: [(&str, u32, u32, &str); 19] = [
    ("counter", 300, 1, "'INCRBY', k, 1798804800000 + i"),
    ("token", 300, 1, "'SET', k, text(10 + i % 50), 'EX', 9999"),
    ("page", 300, 1, "'SET', k, text(100 + i * 17), 'EX', 9999"),
    (
        "repeated",
        50,
        1,
        "'SET', k, string.rep('ab', 1000 + i * 90)",
    ),
    ("cart", 200, 8, "'HSET', k, 'item' .. j, text(5 + i % 30)"),
    (
        "job",
        200,
        9,
        "'HSET', k, 'field' .. j, text(j == 1 and 300 or 13)",
    ),
    ("index", 4, 3000, "'HSET', k, text(12), text(10 * i)"),
    ("recent", 200, 10, "'RPUSH', k, text(5 + i % 30)"),
    ("queue", 4, 2000, "'RPUSH', k, text(60 * i)"),
    ("ids", 100, 100, "'SADD', k, i * 1000 + j"),
    ("tags", 200, 12, "'SADD', k, text(10)"),
    ("members", 4, 3000, "'SADD', k, text(12 * i)"),
    ("scores", 100, 20, "'ZADD', k, j, text(10)"),
    ("ranking", 4, 3000, "'ZADD', k, j, text(12 * i)"),
    ("urls", 50, 10, "'ZADD', k, j, text(90)"),
    ("events", 4, 3000, "'XADD', k, '*', 'event', text(15 * i)"),
    ("inbox", 50, 5, "'XADD', k, '*', 'event', text(40)"),
    ("pending", 4, 1000, "'XADD', k, '*', 'event', text(30)"),
    ("visitors", 20, 1, "'SET', k, text(12304)"),
];
const TEXT: &str = "local function text(n) local t = {} for i = 1, n do t[i] = string.char(math.random(97, 122)) end \
    return table.concat(t) end";
const SUM: &str = "local sum = 0 for _, k in ipairs(redis.call('KEYS', ARGV[1])) do \
    sum = sum + redis.call('MEMORY', 'USAGE', k, 'SAMPLES', 0) end return sum";

fn eval<T: redis::FromRedisValue>(server: &Server, script: &str, argument: &str) -> T {
    let mut connection = server.connect().unwrap();
    let words = [script, "0", argument];
    redis::cmd("EVAL")
        .arg(&words)
        .query(&mut connection)
        .unwrap()
}

/// Deletes the keys of a pattern, and returns how much memory that freed.
fn freed(server: &Server, pattern: &str) -> u64 {
    // The first call of a command would allocate its latency histogram.
    server.run("CONFIG SET lazyfree-lazy-user-del no latency-tracking no");
    let keys: Vec<String> = server.query(&format!("KEYS {pattern}")).unwrap();
    let commands = format!(
        "MULTI; INFO memory; DEL {}; INFO memory; EXEC",
        keys.join(" ")
    );
    let (before, _, after): (redis::InfoDict, u64, redis::InfoDict) =
        server.query(&commands).unwrap();
    let [before, after] = [before, after].map(|it| it.get::<u64>("used_memory").unwrap());
    before - after
}

fn servers(bed: &Bed) -> Servers {
    Servers {
        master: service::at(bed.master.port),
        replicas: Some(bed.config.replicas.clone()),
        group: bed.config.group.clone(),
    }
}

fn survey(bed: &Bed) -> Survey {
    Survey {
        servers: servers(bed),
        store: bed.config.store.clone(),
        backup: None,
        since: None,
    }
}

fn surveyed(session: &mut Session) -> Surveyed {
    let event = session.next();
    let Event::Surveyed(found) = event else {
        panic!("{event:?}");
    };
    *found
}

fn run(survey: Survey) -> Surveyed {
    surveyed(&mut Session::start(&Request::Survey(survey)))
}

fn watch(servers: Servers, interval_millis: u64) -> Session {
    Session::start(&Request::Watch(Watch {
        servers,
        password_files: Vec::new(),
        is_standby: false,
        interval_millis,
    }))
}

/// The first interval that `fits`.
fn load(session: &mut Session, fits: impl Fn(&Load) -> bool) -> Load {
    for _ in 0..100 {
        if let Event::Load(load) = session.next()
            && fits(&load)
        {
            return *load;
        }
    }
    panic!("{:?}", session.next());
}

#[test]
fn sizes_are_within_15_percent_of_memory_usage() {
    let bed = Bed::new("");
    for (prefix, keys, elements, command) in FAMILIES {
        let script = format!(
            "{TEXT} for i = 1, {keys} do local k = '{prefix}:' .. i for j = 1, {elements} do redis.call({command}) end end"
        );
        eval::<()>(&bed.master, &script, "");
    }
    for key in ["pending:1", "pending:2", "pending:3"] {
        bed.master.run(&format!(
            "XGROUP CREATE {key} group 0; XREADGROUP GROUP group reader STREAMS {key} >"
        ));
    }
    bed.replica.catch_up(&bed.master);
    let forks = bed.master.info("total_forks");
    let found = run(survey(&bed));
    assert_eq!(bed.master.info("total_forks"), forks);
    assert!(found.memory["used_memory"] > 0);

    let mut misses = Vec::new();
    for (prefix, keys, _, command) in FAMILIES {
        let pattern = format!("{prefix}:*");
        let mut patterns = found.now.patterns.iter();
        let (_, tally) = patterns.find(|it| it.0 == pattern.as_bytes()).unwrap();
        assert_eq!(tally.keys, u64::from(keys), "{pattern}");
        assert_eq!(tally.persistent_bytes == 0, command.contains("'EX'"));
        let mut expected = eval::<u64>(&bed.master, SUM, &pattern);
        // Older servers report several times a stream's real size.
        if command.contains("XADD") {
            expected = expected.min(freed(&bed.master, &pattern));
        }
        let percent = 100 * tally.weight() / expected;
        println!("{pattern} {percent}%");
        misses.extend((!(85..115).contains(&percent)).then_some((pattern, percent)));
    }
    assert_eq!(misses, []);
}

#[test]
fn a_snapshot_is_compared_with_a_backup() {
    let bed = Bed::new("");
    bed.master.write_every_type(1);
    let backup = bed.back_up();
    bed.master.run("SELECT 3; SETRANGE huge 3000000 x");
    bed.replica.catch_up(&bed.master);
    for choice in [
        Choice::Latest,
        Choice::Id(backup.id.clone()),
        Choice::Near(format!("{}0", &backup.id[..backup.id.len() - 1])),
        Choice::Before(backup.time),
    ] {
        let since = Some(choice);
        let Surveyed { now, before, .. } = run(Survey {
            since,
            ..survey(&bed)
        });
        let before = before.unwrap();
        assert_eq!(before.backup.as_ref(), Some(&backup.id));
        let keys = [&before, &now].map(|it| it.patterns.iter().map(|it| it.1.keys).sum::<u64>());
        assert_eq!(keys, [backup.keys, backup.keys + 1]);
        let (_, tally) = now.databases.iter().find(|it| it.0 == 3).unwrap();
        assert_eq!(tally.database, Some(3));
        let counted: u64 = now.databases.iter().map(|it| it.1.keys).sum();
        assert_eq!(counted, backup.keys + 1);
        let huge = &now.largest[0];
        assert_eq!(
            (&*huge.name, huge.database, TYPES[huge.kind]),
            (&b"huge"[..], 3, "string")
        );
    }
}

#[test]
fn a_missing_or_damaged_backup_is_an_error() {
    let bed = Bed::new("");
    let backup = bed.back_up();
    let fails = |choice: Choice, text: &str| {
        let backup = Some(choice);
        Session::start(&Request::Survey(Survey {
            backup,
            ..survey(&bed)
        }))
        .assert_fails(text);
    };
    fails(Choice::Id("typo".to_owned()), "no backup typo; list them");
    let intact = fs::read(bed.dump(&backup)).unwrap();
    let value = intact.windows(6).position(|it| it == b"value:").unwrap();
    let key = intact.windows(4).position(|it| it == b"key:").unwrap();
    for (index, byte, text) in [
        (value, b'V', "its checksum is wrong"),
        (key - 1, 0xbf, "truncated or corrupt"),
        (key - 2, 99, "its checksum is wrong"),
    ] {
        let mut file = intact.clone();
        file[index] = byte;
        fs::write(bed.dump(&backup), file).unwrap();
        fails(Choice::Latest, text);
    }
    fs::write(bed.dump(&backup), &intact[..value]).unwrap();
    fails(Choice::Latest, "has the wrong size");
}

#[test]
fn the_keys_before_an_unknown_type_are_counted_but_not_compared() {
    let bed = Bed::new("");
    let backup = bed.back_up();
    let mut file = fs::read(bed.dump(&backup)).unwrap();
    let last = file.windows(4).rposition(|it| it == b"key:").unwrap();
    file[last - 2] = 99;
    // A file without a checksum has zeros in its place.
    file.last_chunk_mut::<8>().unwrap().fill(0);
    fs::write(bed.dump(&backup), file).unwrap();
    let mut request = survey(&bed);
    request.backup = Some(Choice::Latest);
    let mut session = Session::start(&Request::Survey(request.clone()));
    assert_eq!(surveyed(&mut session).now.patterns[0].1.keys, 999);
    let warning = session.warnings.concat();
    assert!(
        warning.contains("only 999 of about 1000 keys") && warning.contains("RDB type 99"),
        "{warning}"
    );
    (request.backup, request.since) = (None, Some(Choice::Latest));
    Session::start(&Request::Survey(request)).assert_fails("cannot compare backup");
}

#[test]
fn the_master_forks_only_in_a_group_without_replicas() {
    let bed = Bed::new("");
    let forks = bed.master.info("total_forks");
    let mut request = survey(&bed);
    // The replicas' Service leads to the master while no replica is in sync.
    request.servers.replicas = Some(service::at(bed.master.port));
    Session::start(&Request::Survey(request.clone())).assert_fails("No replica is in sync");
    assert_eq!(bed.master.info("total_forks"), forks);
    request.servers.replicas = None;
    assert_eq!(run(request).now.patterns[0].1.keys, 1000);
}

#[test]
fn a_watch_reports_commands_and_written_keys_but_no_value() {
    let bed = Bed::new("");
    let forks = [&bed.master, &bed.replica].map(|it| it.info("total_forks"));
    bed.master.run(
        "CONFIG SET slowlog-log-slower-than 0; CLIENT SETNAME web; SET name secret; ECHO secret; KEYS user:*; \
         CONFIG SET slowlog-log-slower-than 9000000",
    );
    let mut session = watch(servers(&bed), 200);
    let has_writes = |it: &Load| it.written.as_ref().is_some_and(|all| all.len() == 2);
    let found = bed.master.under_load(|| load(&mut session, has_writes));
    let mut written: Vec<_> = found.written.iter().flatten().map(|it| &it.0[..]).collect();
    written.sort_unstable();
    assert_eq!(written, [&b"left"[..], b"right"]);
    assert!(
        found
            .commands
            .iter()
            .any(|it| it.name == "exec" && it.calls > 0)
    );
    assert!(
        found
            .clients
            .iter()
            .any(|it| it.user == "default" && it.bytes > 0)
    );
    let slow = found.slow.iter().filter(|it| it.peer.name == "web");
    let slow: Vec<_> = slow.map(|it| (&*it.command, it.key.as_deref())).collect();
    let expected = [
        ("KEYS", Some(&b"user:*"[..])),
        ("ECHO", None),
        ("SET", Some(b"name")),
        ("CLIENT", None),
    ];
    assert_eq!(slow, expected);
    assert_eq!(
        [&bed.master, &bed.replica].map(|it| it.info("total_forks")),
        forks
    );

    bed.master.run("CLIENT KILL TYPE normal");
    load(&mut session, |it| it.problem.is_some());
    load(&mut session, |it| it.problem.is_none());
}

#[test]
fn a_watch_of_a_lone_master_causes_no_fork() {
    let (bed, master) = (Bed::new(""), Server::start(""));
    let servers = Servers {
        master: service::at(master.port),
        replicas: None,
        ..servers(&bed)
    };
    let mut session = watch(servers.clone(), 200);
    assert_eq!(load(&mut session, |it| it.problem.is_none()).written, None);
    assert_eq!(master.info("total_forks"), "0");
    // A snapshot leaves a backlog.
    run(Survey {
        servers,
        ..survey(&bed)
    });
    load(&mut session, |it| it.written.is_some());
    assert_eq!(master.info("total_forks"), "1");
}
