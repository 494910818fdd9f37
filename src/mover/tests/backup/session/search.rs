//! A search finds the keys that commands write, across failovers.

use jiff::Timestamp;
use pipeline_mover_api::session::{Coverage, Event, Minute, Request, Search, Write};

use super::{Session, boundary, server};
use crate::bed::Bed;

pub(super) fn everything(bed: &Bed, since: Timestamp) -> Search {
    Search {
        store: bed.config.store.clone(),
        server: server(),
        since,
        until: None,
        patterns: Vec::new(),
        commands: Vec::new(),
        summary: false,
        values: false,
        limit: None,
    }
}

pub(super) fn run(search: Search) -> (Vec<Write>, Vec<Minute>, Coverage) {
    let mut session = Session::start(&Request::Search(search));
    let (mut writes, mut minutes) = (Vec::new(), Vec::new());
    loop {
        let event = session.next();
        if let Event::Write(write) = event {
            writes.push(write);
        } else if let Event::Minute(minute) = event {
            minutes.push(minute);
        } else if let Event::Searched(coverage) = event {
            return (writes, minutes, coverage);
        } else {
            panic!("{event:?}");
        }
    }
}

fn lines(search: Search) -> Vec<String> {
    let line = |it: Write| {
        format!(
            "{} {}",
            it.command,
            it.arguments.unwrap_or(it.keys).join(" ")
        )
    };
    run(search).0.into_iter().map(line).collect()
}

#[test]
fn a_search_reports_written_keys_and_no_values() {
    let mut bed = Bed::new("");
    let successor = bed.master.add_replica("");
    let archiver = bed.archive();
    bed.master.run("SET early 1; SADD source 2 1");
    let since = boundary(&bed, &archiver);
    bed.master.run(
        "MSET user:1 secret other user:2; SUNIONSTORE user:3 source; SORT source STORE user:4; XGROUP CREATE user:5 g 0 MKSTREAM",
    );
    let until = boundary(&bed, &archiver);
    successor.catch_up(&bed.master);
    bed.fail_over(successor);
    bed.master
        .run("SELECT 4; MULTI; SET user:6 1; DEL user:6; EXEC; FLUSHDB");
    archiver.catch_up(&bed.master);

    let all = || everything(&bed, since);
    let users = || Search {
        patterns: vec!["user:*".to_owned()],
        ..all()
    };
    let expected = [
        "MSET user:1",
        "SUNIONSTORE user:3",
        "SORT user:4",
        "XGROUP user:5",
        "SET user:6",
        "DEL user:6",
        "FLUSHDB ",
    ];
    assert_eq!(lines(users()), expected);
    assert_eq!(
        lines(Search {
            until: Some(until),
            ..users()
        }),
        expected[..4]
    );
    assert_eq!(
        lines(Search {
            patterns: vec!["source".to_owned()],
            ..all()
        }),
        ["FLUSHDB "]
    );
    let values = Search {
        commands: vec!["mset".to_owned()],
        values: true,
        ..all()
    };
    assert_eq!(lines(values), ["MSET user:1 secret other user:2"]);

    let (writes, _, coverage) = run(Search {
        limit: Some(6),
        ..all()
    });
    assert_eq!((coverage.truncated, coverage.ranges.len()), (true, 1));
    assert_eq!(
        (writes[5].database, &writes[5].position),
        (Some(4), &writes[4].position)
    );
    assert!((since..until).contains(&writes[0].time), "{writes:?}");
    let (_, minutes, _) = run(Search {
        summary: true,
        ..all()
    });
    assert_eq!(
        (minutes.len(), &*minutes[0].command, minutes[0].keys),
        (7, "MSET", 2)
    );
}
