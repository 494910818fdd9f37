//! What is made of connections, reports and opinions.

use super::*;

fn at(millis: u64) -> Time {
    Time::from_millis(millis)
}

#[test]
fn only_a_connection_that_ended_and_was_refused_then_tells_of_a_death() {
    use LinkError::{Closed, Other, Refused, Reset, TimedOut, Unreachable};
    let told = |ends: &[(bool, LinkError)]| {
        let usual = Contact::default();
        let contact = ends.iter().fold(usual, |contact, (stood, error)| {
            contact.after(*stood, *error)
        });
        contact.is_gone()
    };
    for end in [Closed, Reset] {
        assert!(told(&[(true, end), (false, Refused)]));
        assert!(told(&[(true, end), (false, Refused), (false, Refused)]));
        // It was taken by a process that was dying, or is full.
        assert!(told(&[(true, end), (false, Reset), (false, Refused)]));
        assert!(!told(&[(true, end)]), "it may only have dropped us");
        for silence in [TimedOut, Unreachable, Other] {
            assert!(!told(&[(true, end), (false, silence), (false, Refused)]));
            let stays = told(&[(true, end), (false, Refused), (false, silence)]);
            assert_eq!(stays, silence != Other, "{silence:?}");
        }
    }
    assert!(!told(&[(false, Refused)]), "nobody was there before");
    assert!(
        !told(&[(true, TimedOut), (false, Refused)]),
        "we gave it up"
    );
}

#[test]
fn silence_and_restarts_outweigh_refused_connections() {
    let refused = Contact::Ended.after(false, LinkError::Refused);
    let of = |restarted, silent| Evidence::of(restarted, silent, refused);
    assert_eq!(of(true, true), Some(Evidence::RoleLost));
    assert_eq!(of(false, true), Some(Evidence::Silence));
    assert_eq!(of(false, false), Some(Evidence::ConnectionRefused));
    assert_eq!(Evidence::of(false, false, Contact::Ended), None);
}

#[test]
fn no_connection_takes_an_exit_back_and_the_others_are_asked_once() {
    use LinkError::{Closed, Other, Refused, Reset, TimedOut};
    let mut contact = Contact::Ended.after(false, Refused);
    assert!(contact.ask(at(5)));
    contact = contact.exited();
    for error in [Closed, Other, Refused, Reset, TimedOut] {
        contact = contact.after(true, error);
        assert_eq!(Evidence::of(false, false, contact), Some(Evidence::Exited));
    }
    assert!(!contact.ask(at(9)));
    assert_eq!(contact.asked(), Some(at(5)));
}

#[test]
fn a_replica_in_touch_or_without_an_answer_vetoes_a_death() {
    let confirmed = |replicas: &[Option<bool>]| is_confirmed_by(replicas.iter().copied());
    assert!(confirmed(&[Some(false)]) && confirmed(&[Some(false), Some(false)]));
    assert!(!confirmed(&[Some(false), Some(true)]) && !confirmed(&[Some(true), Some(false)]));
    assert!(!confirmed(&[Some(false), None]) && !confirmed(&[None]));
    assert!(!confirmed(&[]), "nobody has seen it");
}

#[test]
fn who_has_not_noticed_is_asked_again_soon_and_not_often() {
    let (asked, mut now, mut times) = (at(1_000), at(1_000), 0);
    while let Some(pause) = pause_of_doubt(now, asked) {
        now = now.after(pause);
        times += 1;
    }
    assert_eq!((times, now), (8, at(1_128)));
}

#[test]
fn doubts_of_two_kinds_do_not_add_up() {
    let count = |own, others, needed| Count {
        own,
        others,
        needed,
    };
    // One finds it silent, and two are refused.
    let (silent, refused) = (count(false, 1, 2), count(true, 1, 3));
    assert_eq!(Count::decisive(silent, refused, || true), silent);
    let refused = count(true, 1, 2);
    assert_eq!(Count::decisive(silent, refused, || true), refused);
    assert_eq!(Count::decisive(silent, refused, || false), silent);
    let others = count(false, 2, 2);
    assert_eq!(Count::decisive(silent, others, || true), silent);
}

#[test]
fn what_a_duke_found_is_told_behind_stocks_answer() {
    let second = Duration::from_secs(1);
    let mut opinion = Opinion::new(at(0));
    let mut answer = vec![Frame::Integer(0), Frame::bulk("*"), Frame::Integer(0)];
    opinion.answered(at(1), &Frame::Array(answer.clone()), false);
    assert_eq!(opinion.finding(at(1), second), Finding::default());
    answer.push(Frame::bulk(GONE));
    opinion.answered(at(1), &Frame::Array(answer), false);
    let finding = opinion.finding(at(1), second);
    assert!(finding.gone && !finding.down && finding.is_bad());
    assert_eq!(opinion.finding(at(1_002), second), Finding::default());
}

#[test]
fn enough_must_find_the_master_down_and_this_duke_too() {
    let mut agreement = Agreement::default();
    assert_eq!(agreement.conclude(at(1), true, 0, 2), None);
    assert_eq!(agreement.conclude(at(2), false, 2, 2), None);
    let down = Some(("+odown", "#quorum 2/2".to_owned()));
    assert_eq!(agreement.conclude(at(3), true, 1, 2), down);
    assert_eq!(agreement.conclude(at(4), true, 2, 2), None);
    assert_eq!(agreement.since(), Some(at(3)));
    let back = Some(("-odown", String::new()));
    assert_eq!(agreement.conclude(at(5), false, 2, 2), back);
    assert!(!agreement.is_reached());
}

#[test]
fn an_opinion_ages_and_whoever_finds_the_master_well_does_not_stand() {
    let second = Duration::from_secs(1);
    let mut opinion = Opinion::new(at(0));
    let reply = |down, leader, epoch| {
        Frame::Array(vec![
            Frame::Integer(down),
            Frame::bulk(leader),
            Frame::Integer(epoch),
        ])
    };
    assert!(opinion.may_stand(Some(at(5))));
    opinion.answered(at(10), &reply(1, "a", 7), false);
    assert!(opinion.finds_down(at(1_010), second) && !opinion.finds_down(at(1_011), second));
    assert!(!opinion.has_voted(1), "it was not asked for its vote");
    opinion.answered(at(20), &reply(0, "a", 7), true);
    assert_eq!(opinion.after(at(15), at(20), second), Some(false));
    assert!(opinion.may_stand(Some(at(21))) && !opinion.may_stand(Some(at(20))));
    assert!(opinion.has_voted(7) && !opinion.has_voted(8));
    opinion.answered(at(30), &reply(0, "*", 0), true);
    assert!(
        opinion.has_voted(7),
        "who refuses has not taken its vote back"
    );
}
