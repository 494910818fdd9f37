//! What data is worth, by what was told of its history.

use super::*;
use crate::info;

/// The time of an answer that takes none.
pub(super) const fn at_once(at: Duration) -> Range<Duration> {
    at..at
}

#[test]
fn data_is_outdated_that_ends_long_before_the_master_was_last_heard() {
    let lineage = |now: &str| Lineage {
        now: now.to_owned(),
        ..Lineage::default()
    };
    let mut history = History::default();
    let mut tell = |name: &str, offset, at| {
        history.told_by_master(&lineage(name), offset, at_once(Duration::from_millis(at)));
        [99, 100, 199, 200].map(|part| history.is_outdated(&Info::default(), part))
    };
    assert_eq!(tell("a", 100, 0), [false; 4]);
    assert_eq!(tell("a", 150, 1_800), [false; 4]);
    assert_eq!(tell("a", 200, 1_801), [true, false, false, false]);
    assert_eq!(tell("a", 300, 5_000), [true, true, true, false]);
    assert_eq!(tell("b", 50, 9_000), [false; 4], "another history");
}

#[test]
fn what_a_former_master_wrote_beyond_the_present_history_is_given_up() {
    let lineage = |now: &str, before: &str, left| Lineage {
        now: now.to_owned(),
        before: before.to_owned(),
        left,
        is_uncounted: false,
    };
    let former = |now: &str, offset| Info {
        lineage: lineage(now, "", 0),
        offset,
        ..Info::default()
    };
    let mut history = History::default();
    history.told_by_master(&lineage("a", "", 0), 90, at_once(Duration::ZERO));
    history.begin_term();
    history.told_by_former_master(&former("a", 95));
    assert_eq!(
        history.given_up(),
        None,
        "the present history is not known yet"
    );
    history.told_by_master(&lineage("b", "a", 80), 81, at_once(Duration::ZERO));
    assert_eq!(history.given_up(), Some(15));
    history.told_by_former_master(&former("c", 95));
    assert_eq!(history.given_up(), None, "it was made anew");
    history.begin_term();
    assert_eq!(history.given_up(), None);
}

#[test]
fn what_a_master_had_before_it_restarted_is_no_news() {
    let lineage = |now: &str| Lineage {
        now: now.to_owned(),
        ..Lineage::default()
    };
    let at = Duration::from_secs;
    let mut history = History::default();
    history.told_by_master(&lineage("a"), 7, at_once(at(0)));
    // It restarted, twice; made master anew in its place, it goes on with what it has.
    let former = |name: &str| Lineage {
        before: name.to_owned(),
        ..lineage("c")
    };
    history.told_by_master(&former("x"), 6, at_once(at(0)));
    history.told_by_master(&lineage("b"), 5, at_once(at(1)));
    history.begin_term();
    history.told_by_master(&lineage("b"), 9, at_once(at(2)));
    // Whoever took the connection to its former process for alive has heard that just now, as it says.
    for name in ["b", "a", "c", "x"] {
        history.told_by_replica(&lineage(name), 0, at(3), at(3));
        assert_eq!(history.present(), Some(&lineage("b")));
    }
}

#[test]
fn data_counts_that_is_whole_and_of_the_group_s_history() {
    let lineage = |now: &str, before: &str| Lineage {
        now: now.to_owned(),
        before: before.to_owned(),
        left: 40,
        is_uncounted: false,
    };
    let mut history = History::default();
    history.told_by_master(&lineage("b", "a"), 0, at_once(Duration::ZERO));
    let replica = |now: &str, before: &str, more: &str| {
        let text = format!(
            "role:slave\r\nmaster_host:10.0.0.1\r\nslave_repl_offset:70\r\ndb0:keys=1\r\n{more}"
        );
        Info {
            lineage: lineage(now, before),
            ..info::read(text.as_bytes())
        }
    };
    let (present, older, foreign) = (
        replica("b", "a", ""),
        replica("a", "", ""),
        replica("x", "", ""),
    );
    let copying = replica("b", "a", "master_sync_in_progress:1\r\n");
    let blank = replica("b", "a", "master_host:127.0.0.1\r\nmaster_port:1\r\n");
    let successor = replica("c", "b", "");
    let cases = [
        (&present, DataState::Unseen, false, Some(Data::Sure(70))),
        (&successor, DataState::Whole, false, Some(Data::Sure(40))),
        (&older, DataState::Unseen, false, Some(Data::Doubtful(70))),
        (&foreign, DataState::Whole, true, None),
        (&present, DataState::Stale, false, None),
        (&present, DataState::Stale, true, Some(Data::Sure(70))),
        (&present, DataState::Former, false, None),
        (&present, DataState::Former, true, Some(Data::Sure(70))),
        (&copying, DataState::Unseen, true, None),
        (&copying, DataState::Whole, true, Some(Data::Sure(70))),
        (&blank, DataState::Whole, false, None),
    ];
    for (info, data_state, follows, worth) in cases {
        let data = history.appraise(info, data_state, follows, Broken::default());
        let useful = Some(data).filter(|data| !matches!(data, Data::Useless(_)));
        assert_eq!(useful, worth, "{data_state:?} {follows} {info:?}");
    }
}
