//! Where a login is configured, nobody counts who has not accepted it.

use duke_core::{Input, LinkError, LinkId, LinkInput, Output};
use duke_resp::Frame;

use crate::{promotion::master, stage::Stage};

const POND: &str = "port 26379\nsentinel myid 1111111111111111111111111111111111111111\n\
                    sentinel monitor pond 10.0.0.1 6379 1\n\
                    sentinel down-after-milliseconds pond 1000\n\
                    sentinel auth-user pond duke\nsentinel auth-pass pond s3cret\n\
                    sentinel sentinel-pass pa55\n\
                    sentinel known-sentinel pond 10.0.1.2 26380 2222222222222222222222222222222222222222\n";

/// What was asked on a connection that nobody answered yet.
fn asked(stage: &Stage, wanted: LinkId) -> Vec<String> {
    let words = |output: &Output| match output {
        Output::Request { link, words, .. } if *link == wanted => {
            let words = words.iter().map(|word| String::from_utf8_lossy(word));
            Some(words.collect::<Vec<_>>().join(" "))
        }
        _ => None,
    };
    stage.wanted.iter().filter_map(words).collect()
}

fn shown(stage: &mut Stage, what: &str) -> String {
    stage.ask(&format!("SENTINEL {what} pond"));
    format!("{:?}", stage.answers())
}

#[test]
fn nothing_is_asked_before_the_login_was_accepted() {
    let mut stage = Stage::new(POND);
    stage.written();
    for (port, login) in [(6379, "AUTH duke s3cret"), (26380, "AUTH pa55")] {
        let link = stage.connections(port)[0];
        stage.connect(link);
        stage.pass(300);
        assert_eq!(asked(&stage, link), [login]);
        stage.reply(link, "AUTH", &Frame::ok());
        stage.pass(1);
        assert!(asked(&stage, link).contains(&"PING".to_owned()));
    }
}

#[test]
fn a_password_that_is_in_force_nowhere_keeps_no_sentinels_apart() {
    let none = "ERR AUTH <password> called without any password configured for the default user. \
                Are you sure your configuration is correct?";
    for (user, counts) in [("user default on nopass ~* &* +@all\n", true), ("", false)] {
        let lines = format!("requirepass pa55\n{user}");
        let mut stage = Stage::new(&POND.replace("sentinel sentinel-pass pa55\n", &lines));
        stage.written();
        let link = stage.connections(26380)[0];
        stage.connect(link);
        assert_eq!(stage.reply(link, "AUTH", &Frame::error(none)), 1);
        stage.pass(1);
        assert_eq!(asked(&stage, link).contains(&"PING".to_owned()), counts);
    }
}

#[test]
fn who_refuses_is_silent_and_its_reason_is_shown() {
    let mut stage = Stage::new(POND);
    stage.written();
    let refusal = Frame::error("WRONGPASS invalid username-password pair or user is disabled.");
    for _ in 0..30 {
        for port in [6379, 26380] {
            for link in stage.connections(port) {
                stage.connect(link);
                stage.reply(link, "AUTH", &refusal);
                assert!(stage.wanted.contains(&Output::Disconnect { link }));
            }
        }
        stage.pass(100);
    }
    for what in ["MASTER", "SENTINELS"] {
        let told = shown(&mut stage, what);
        let reason = "WRONGPASS invalid username-password pair or";
        let all = ["s_down", "disconnected", "disconnected-reason", reason];
        assert!(all.iter().all(|part| told.contains(part)), "{what}: {told}");
    }
    // The password is right in the end.
    let link = stage.connections(6379).pop();
    let link = link.unwrap_or_else(|| {
        stage.pass(500);
        stage.connections(6379)[0]
    });
    stage.connect(link);
    stage.reply(link, "AUTH", &Frame::ok());
    stage.pass(1);
    stage.reply(link, "PING", &Frame::simple("PONG"));
    stage.reply(link, "INFO", &master("a"));
    let told = shown(&mut stage, "MASTER");
    assert!(!told.contains("disconnected-reason"), "{told}");
}

#[test]
fn who_does_not_answer_the_login_is_given_up() {
    let mut stage = Stage::new(POND);
    stage.written();
    let link = stage.connections(6379)[0];
    stage.connect(link);
    stage.pass(2_500);
    assert!(stage.wanted.contains(&Output::Disconnect { link }));
    assert!(!stage.connections(6379).is_empty(), "it is tried again");
}

#[test]
fn who_needs_no_login_any_more_counts_if_it_is_the_same_process() {
    let refusal = Frame::error("WRONGPASS invalid username-password pair or user is disabled.");
    for (process, counts) in [("a", true), ("b", false)] {
        let mut stage = Stage::new(POND);
        stage.written();
        let link = stage.connections(6379)[0];
        stage.connect(link);
        stage.reply(link, "AUTH", &Frame::ok());
        stage.pass(1);
        stage.reply(link, "INFO", &master("a"));
        stage.tell(Input::Link(link, LinkInput::Down(LinkError::Reset)));
        stage.pass(1);
        // The channel's connection is wanted, too.
        let link = stage.connections(6379).pop().unwrap();
        stage.connect(link);
        stage.reply(link, "AUTH", &refusal);
        assert_eq!(asked(&stage, link), ["INFO"], "who it is, and nothing else");
        stage.reply(link, "INFO", &master(process));
        stage.pass(1);
        assert_eq!(asked(&stage, link).contains(&"PING".to_owned()), counts);
        let closed = stage.wanted.contains(&Output::Disconnect { link });
        assert_eq!(closed, !counts);
    }
}
