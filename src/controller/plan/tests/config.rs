//! What data pods start with: a line that servers refuse costs one pod, and nobody's data.

use std::collections::BTreeMap;

use super::scene::{Scene, blank, follower, master};
use crate::{
    controller::{
        observe::{Answer, Phase},
        plan::{
            config::{config_file::decide, settings::Settings},
            input::{config::ConfigFile, view::GroupView},
            pods::disruption::may_be_evicted,
        },
        state::{Attempt, Setting},
    },
    redis_client::node::{NodeReport, WriteLog},
    render::server_config::{Candidate, Files, NAME_DIRECTIVE, name_of, with_tls},
};

mod proof;

const FORMER: &str = "databases 16\n";
const CHANGED: &str = "databases 16\nloadmodule /nowhere\n";
const WRITE: &str = "Apply ConfigMap/pipeline-tea";

/// A server that was started with a text.
fn started(mut report: NodeReport, text: &str) -> NodeReport {
    report
        .config
        .insert(NAME_DIRECTIVE.to_owned(), name_of(text));
    report
}

/// So many pods are known to start with a text.
fn prove(scene: &mut Scene, text: &str, pods: u16) {
    scene.set_files(&Files {
        proven: text.to_owned(),
        pods,
        ..Files::default()
    });
}

/// A group at rest that was started with the former text, and is asked for another one.
fn asked_for(text: &str) -> Scene {
    let mut scene = Scene::settled(3, 3);
    prove(&mut scene, FORMER, 3);
    for ordinal in 0..3 {
        restart(&mut scene, ordinal, FORMER);
    }
    scene.desired.config.file = ConfigFile {
        text: text.to_owned(),
        live: String::new(),
    };
    scene
}

/// A data pod comes up with a text, in the role that it had.
fn restart(scene: &mut Scene, ordinal: u16, text: &str) {
    let report = if ordinal == 0 {
        master(100)
    } else {
        follower(0, 100)
    };
    scene.data(ordinal, started(report, text));
}

/// A data pod is replaced and does not come up.
fn fail(scene: &mut Scene, ordinal: u16) {
    let pod = scene.pod(ordinal);
    pod.facts.uid = format!("later-{}", pod.facts.uid);
    pod.facts.phase = Phase::Running;
    pod.facts.ready = false;
    pod.facts.trouble = Some("can't open /nowhere".to_owned());
    scene.mute_data(ordinal);
}

fn candidate(scene: &Scene) -> Option<Candidate> {
    scene.files().candidate
}

fn applied(scene: &mut Scene) -> (String, String) {
    let conditions = scene.plan().status.conditions;
    let found = conditions
        .into_iter()
        .find(|known| known.type_ == "ConfigApplied")
        .unwrap();
    (found.reason, found.message)
}

#[test]
fn a_changed_line_is_tried_by_one_pod_and_then_given_to_all() {
    let mut scene = asked_for(CHANGED);
    assert_eq!(scene.write_files(), [WRITE], "the file first");
    let tried = candidate(&scene).unwrap();
    assert_eq!(
        (tried.pod.as_str(), tried.text.as_str()),
        ("pipeline-tea-2", CHANGED)
    );
    assert_eq!(scene.files().text_of("pipeline-tea-1"), FORMER);
    assert_eq!(scene.write_files(), ["DeletePod pipeline-tea-2"]);

    let gone = scene.observed.data.pop().unwrap();
    scene.write_files();
    assert_eq!(
        scene.files().text_of("pipeline-tea-2"),
        CHANGED,
        "until it is back"
    );
    scene.observed.data.push(gone);
    scene.pod(2).facts.uid = "later".to_owned();
    restart(&mut scene, 2, CHANGED);
    assert_eq!(scene.write_files(), [WRITE]);
    let files = scene.files();
    assert_eq!((files.proven.as_str(), files.candidate), (CHANGED, None));
    assert_eq!(scene.write_files(), ["DeletePod pipeline-tea-1"]);
}

#[test]
fn a_line_that_is_refused_stops_one_pod_and_is_in_nobody_elses_file() {
    let mut scene = asked_for(CHANGED);
    scene.write_files();
    fail(&mut scene, 2);
    // Processes end, pods are replaced, the operator starts anew: the others have the former text.
    for ordinal in [0, 1] {
        fail(&mut scene, ordinal);
        scene.state = crate::controller::state::ReconcileState::default();
        scene.write_files();
        let pod = format!("pipeline-tea-{ordinal}");
        assert_eq!(scene.files().text_of(&pod), FORMER);
        restart(&mut scene, ordinal, FORMER);
    }
    assert_eq!(candidate(&scene).unwrap().pod, "pipeline-tea-2");
    let (reason, message) = applied(&mut scene);
    assert_eq!(reason, "DirectiveRefused");
    for part in [
        "pipeline-tea-2",
        "'loadmodule /nowhere'",
        "can't open /nowhere",
    ] {
        assert!(message.contains(part), "{message}");
    }
}

/// It refuses some directives meanwhile, which would count for as long as it runs.
#[test]
fn a_server_that_loads_is_told_nothing_yet() {
    let mut scene = asked_for(FORMER);
    let wish = ("maxmemory".to_owned(), "1mb".to_owned());
    scene.desired.config.live = [wish].into();
    let mut told = |loading| {
        let report = started(follower(0, 100), FORMER);
        scene.data(2, NodeReport { loading, ..report });
        let steps = scene.steps();
        steps
            .iter()
            .filter(|step| step.starts_with("SetNode"))
            .count()
    };
    assert_eq!((told(true), told(false)), (2, 3));
}

/// The rest of the change needs restarts, or is refused: so long the text stays with which servers start.
#[test]
fn whoever_starts_reads_what_running_servers_wrote_last() {
    let mut scene = asked_for(CHANGED);
    let former = format!("{FORMER}appendonly yes\n");
    prove(&mut scene, &former, 3);
    let logs = "appendonly".to_owned();
    let mut text = |wish: &str, told: &str| {
        scene
            .desired
            .config
            .live
            .insert(logs.clone(), wish.to_owned());
        for ordinal in 0..3 {
            let mut report = scene.pod(ordinal).answer.given().cloned().unwrap();
            report.config.insert(logs.clone(), told.to_owned());
            scene.data(ordinal, report);
        }
        scene.write_files();
        scene.write_files();
        scene.files().proven
    };
    assert_eq!(text("no", "yes"), former, "they still write it");
    let without = format!("{former}appendonly no\n");
    assert_eq!(text("no", "no"), without);
    assert_eq!(text("yes", "yes"), format!("{without}appendonly yes\n"));
}

#[test]
fn who_is_silent_may_have_a_log_that_is_newer_than_all_else() {
    let mut scene = asked_for(CHANGED);
    let former = format!("{FORMER}appendonly yes\n");
    prove(&mut scene, &former, 3);
    scene
        .desired
        .config
        .live
        .insert("appendonly".to_owned(), "no".to_owned());
    for ordinal in 0..3 {
        scene.crash(ordinal);
    }
    scene.write_files();
    assert_eq!(scene.files().proven, former);
}

/// A server that is to read a log starts empty if there is none, and one that is not to if there is nothing else.
#[test]
fn a_group_that_is_down_starts_with_the_kind_of_data_that_it_has() {
    for (before, desired) in [("no", "yes"), ("yes", "no")] {
        let line = |value: &str| format!("appendonly {value}\n");
        let text = format!("{CHANGED}{}", line(desired));
        let mut scene = asked_for(&text);
        prove(&mut scene, &format!("{FORMER}{}", line(before)), 3);
        for ordinal in 0..3 {
            scene.crash(ordinal);
        }
        scene.write_files();
        let tried = candidate(&scene).unwrap();
        assert_eq!(tried.text, format!("{text}{}", line(before)));
        let ordinal = tried.pod.trim_start_matches("pipeline-tea-");
        let logs = "appendonly".to_owned();
        scene
            .desired
            .config
            .live
            .insert(logs.clone(), desired.to_owned());
        let mut up = |ordinal, report, told: &str| {
            let mut report = started(report, &text);
            report.config.insert(logs.clone(), told.to_owned());
            scene.data(ordinal, report);
            scene.write_files();
            scene.files().proven
        };
        let others = up(ordinal.parse().unwrap(), blank(), desired);
        assert_eq!(others, tried.text, "they may have more");
        assert_eq!(up(0, master(100), before), tried.text);
        assert_eq!(up(0, master(100), desired), text);
    }
}

#[test]
fn pods_speak_tls_whose_group_refuses_a_line() {
    let mut scene = asked_for(CHANGED);
    scene.write_files();
    fail(&mut scene, 2);
    scene.desired.config.file.text = with_tls(CHANGED);
    scene.write_files();
    let files = scene.files();
    assert_eq!(files.proven, with_tls(FORMER));
    let tried = files.candidate.clone().unwrap();
    assert_eq!(
        (tried.pod.as_str(), tried.text),
        ("pipeline-tea-2", with_tls(CHANGED))
    );
    scene.write_files();
    assert_eq!(scene.files().proven, files.proven);
}

#[test]
fn a_pod_that_starts_while_the_group_gives_up_tls_is_left_alone() {
    let mut scene = asked_for(&with_tls(FORMER));
    scene.write_files();
    scene.mute_data(2);
    scene.desired.config.file.text = FORMER.to_owned();
    scene.write_files();
    let files = scene.files();
    assert_eq!(files.proven, FORMER);
    assert_eq!(files.outdated, [].into());
    // The other way round it would never be ready.
    scene.desired.config.file.text = with_tls(FORMER);
    scene.write_files();
    assert_eq!(scene.files().outdated.len(), 1);
}

#[test]
fn a_line_that_is_taken_out_again_lets_the_pod_come_back() {
    let mut scene = asked_for(CHANGED);
    scene.write_files();
    fail(&mut scene, 2);
    scene.desired.config.file.text = FORMER.to_owned();
    scene.write_files();
    let files = scene.files();
    assert_eq!(files.candidate, None);
    let uid = scene.pod(2).facts.uid.clone();
    assert_eq!(
        files.outdated,
        [uid].into(),
        "it may have started with the bad line"
    );
}

#[test]
fn a_corrected_line_is_tried_by_the_same_pod() {
    let mut scene = asked_for(CHANGED);
    scene.write_files();
    fail(&mut scene, 2);
    let right = CHANGED.replace("nowhere", "there");
    scene.desired.config.file.text.clone_from(&right);
    scene.write_files();
    let tried = candidate(&scene).unwrap();
    assert_eq!((tried.pod.as_str(), tried.text), ("pipeline-tea-2", right));
    assert_eq!(scene.files().proven, FORMER);
}

#[test]
fn nothing_is_tried_while_running_servers_refuse_what_they_take_live() {
    let mut scene = asked_for(&format!("maxmemory banana\n{CHANGED}"));
    scene.desired.config.live = BTreeMap::from([("maxmemory".to_owned(), "banana".to_owned())]);
    let sent = scene.write_files();
    assert!(
        sent.iter().all(|step| step.starts_with("SetNode")),
        "{sent:?}"
    );
    let setting = Setting {
        run_id: "run".to_owned(),
        directive: "maxmemory".to_owned(),
    };
    let tried = |refusal: Option<&str>| Attempt {
        value: "banana".to_owned(),
        refusal: refusal.map(str::to_owned),
    };
    let refusal = tried(Some("ERR argument must be a memory value"));
    scene
        .state
        .outcomes
        .attempts
        .insert(setting.clone(), refusal);
    assert_eq!(scene.write_files(), [""; 0]);
    assert!(applied(&mut scene).1.contains("must be a memory value"));

    scene.state.outcomes.attempts.insert(setting, tried(None));
    assert_eq!(scene.write_files(), [WRITE]);
}

#[test]
fn a_value_that_servers_have_taken_is_in_all_files_without_a_restart() {
    let text = format!("maxmemory-policy allkeys-lru\n{FORMER}");
    let mut scene = asked_for(&text);
    assert_eq!(scene.write_files(), [WRITE]);
    assert_eq!(scene.files().proven, text);
    assert_eq!(scene.write_files(), [""; 0]);
}

#[test]
fn in_a_group_that_is_down_one_pod_tries_the_text() {
    let mut scene = asked_for(&format!("maxmemory 1mb\n{FORMER}"));
    for ordinal in 0..3 {
        scene.mute_data(ordinal);
    }
    scene.write_files();
    assert_eq!(scene.files().candidate, None, "ready pods are only busy");
    for ordinal in 0..3 {
        scene.pod(ordinal).facts.ready = false;
    }
    scene.write_files();
    let files = scene.files();
    assert_eq!(files.proven, FORMER);
    assert_ne!(
        files.candidate.unwrap().pod,
        "pipeline-tea-0",
        "that was master"
    );
}

#[test]
fn a_group_without_a_first_master_has_nothing_to_prove_with() {
    let mut scene = Scene::fresh(3, 3);
    prove(&mut scene, CHANGED, 3);
    scene.desired.config.file.text = FORMER.to_owned();
    for ordinal in 0..3 {
        scene.mute_data(ordinal);
    }
    scene.write_files();
    let files = scene.files();
    assert_eq!((files.proven.as_str(), files.candidate), (FORMER, None));
    assert_eq!(
        files.outdated.len(),
        3,
        "all may have started with the former text"
    );
}

#[test]
fn a_server_that_does_not_read_its_file_is_not_restarted_for_ever() {
    let mut scene = asked_for(CHANGED);
    scene.write_files();
    scene.pod(2).facts.uid = "later".to_owned();
    restart(&mut scene, 2, FORMER);
    assert_eq!(scene.write_files(), [""; 0]);
    let (reason, message) = applied(&mut scene);
    assert_eq!(reason, "DirectiveRefused");
    assert!(message.contains("spec.pipeline.command"), "{message}");
}

#[test]
fn a_server_that_does_not_name_its_file_is_left_alone() {
    let mut scene = asked_for(CHANGED);
    for ordinal in 0..3 {
        let report = if ordinal == 0 {
            master(100)
        } else {
            follower(0, 100)
        };
        scene.data(ordinal, report);
    }
    let steps = scene.write_files();
    assert!(
        steps.iter().all(|step| !step.starts_with("DeletePod")),
        "{steps:?}"
    );
}

#[test]
fn a_pod_that_has_never_answered_is_no_proof() {
    let mut scene = asked_for(CHANGED);
    scene.write_files();
    scene.pod(2).answer = Answer::NotAsked;
    scene.write_files();
    assert_eq!(scene.files().proven, FORMER);
    let mut loading = started(blank(), CHANGED);
    loading.loading = true;
    scene.data(2, loading);
    scene.write_files();
    assert_eq!(
        scene.files().proven,
        FORMER,
        "its data may not fit the line"
    );
}

/// A server that starts with `appendonly yes` reads its log and nothing else.
#[test]
fn nobody_starts_with_a_log_before_it_is_whole() {
    const LOGGED: &str = "databases 16\nappendonly yes\n";
    let mut scene = Scene::settled(1, 3);
    scene.desired.pods.persists = true;
    scene.live(1, "r2", 3);
    prove(&mut scene, FORMER, 1);
    scene.desired.config.file.text = LOGGED.to_owned();
    scene.desired.config.live = [("appendonly".to_owned(), "yes".to_owned())].into();
    assert_eq!(scene.deleted(), [""; 0], "it has no log yet");
    for (log, told) in [
        (WriteLog::BeingWritten, "is writing its initial AOF"),
        (WriteLog::Failed, "failed to write its initial AOF"),
    ] {
        let mut report = started(master(100), FORMER);
        report
            .config
            .insert("appendonly".to_owned(), "yes".to_owned());
        report.log = log;
        scene.data(0, report);
        assert_eq!(scene.write_files(), [""; 0], "{told}");
        assert_eq!(scene.files().text_of("pipeline-tea-0"), FORMER);
        let (_, message) = applied(&mut scene);
        assert!(message.contains(told), "{message}");
        let now = GroupView::of(&scene.desired, &scene.observed);
        assert!(may_be_evicted(&now).is_err(), "{told}");
        scene.pod(0).facts.terminating = true;
        assert_eq!(scene.write_files(), [""; 0], "its successor reads the file");
        scene.pod(0).facts.terminating = false;
    }
    let mut report = started(master(100), FORMER);
    report
        .config
        .insert("appendonly".to_owned(), "yes".to_owned());
    scene.data(0, report.clone());
    scene.write_files();
    assert_eq!(scene.files().text_of("pipeline-tea-0"), LOGGED);
    assert_eq!(scene.deleted(), ["pipeline-tea-0"]);
    report.log = WriteLog::BeingWritten;
    scene.data(0, report);
    assert_eq!(scene.deleted(), [""; 0], "it may have read a snapshot");
}

#[test]
fn a_directive_that_is_taken_away_is_remembered_until_every_server_is_rid_of_it() {
    let mut scene = asked_for(FORMER);
    scene.set_files(&Files {
        live: "maxmemory save".to_owned(),
        ..scene.files()
    });
    scene.desired.config.file.live = "save".to_owned();
    let answer = std::mem::replace(&mut scene.pod(2).answer, Answer::NotAsked);
    let live = |scene: &mut Scene, differs| {
        let settings = Settings {
            differs,
            ..Settings::default()
        };
        let now = GroupView::of(&scene.desired, &scene.observed);
        decide(&now, &settings, None).live
    };
    assert_eq!(live(&mut scene, false), "save maxmemory");
    scene.pod(2).answer = answer;
    assert_eq!(
        live(&mut scene, true),
        "save maxmemory",
        "it is back as it was"
    );
    assert_eq!(live(&mut scene, false), "save");
}
