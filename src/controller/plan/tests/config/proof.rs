//! What proves a line, and who tries it.

use super::*;

/// `databases 4` where a key is in the tenth: a server starts with it, and ends when it is given its copy.
#[test]
fn a_line_is_proven_by_a_server_that_has_its_copy() {
    let mut scene = asked_for(CHANGED);
    scene.write_files();
    scene.pod(2).facts.uid = "later".to_owned();
    scene.data(2, started(blank(), CHANGED));
    scene.write_files();
    assert_eq!(scene.files().proven, FORMER);
    scene.mute_data(0);
    scene.write_files();
    assert_eq!(scene.files().proven, FORMER, "the master missed a question");
    restart(&mut scene, 0, FORMER);
    restart(&mut scene, 2, CHANGED);
    scene.write_files();
    assert_eq!(scene.files().proven, CHANGED);
}

/// A module that is not in the image any more: the pod that tried the image needs the file without it.
#[test]
fn a_pod_that_does_not_come_up_is_the_one_that_tries_a_corrected_line() {
    let mut scene = asked_for(CHANGED);
    scene.crash(2);
    scene.write_files();
    assert_eq!(scene.files().text_of("pipeline-tea-2"), CHANGED);
    assert_eq!(scene.files().text_of("pipeline-tea-1"), FORMER);
}

/// `dynamic-hz` at a Valkey, in a group that has come from Redis.
#[test]
fn a_server_is_not_told_the_default_of_a_setting_that_it_does_not_have() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.config.live = BTreeMap::from([("dynamic-hz".to_owned(), "yes".to_owned())]);
    assert_eq!(scene.steps(), [""; 0]);
    assert_eq!(applied(&mut scene).0, "AsWanted");
}

/// Otherwise the master would go on evicting keys when the whole edit is taken back.
#[test]
fn what_running_servers_took_is_remembered_although_another_line_fails() {
    let mut scene = asked_for(&format!("maxmemory 1mb\n{CHANGED}"));
    scene.desired.config.file.live = "maxmemory".to_owned();
    scene.write_files();
    fail(&mut scene, 2);
    scene.write_files();
    assert_eq!(scene.files().proven, FORMER);
    assert_eq!(scene.files().live, "maxmemory");
}

/// A server that is restarted meanwhile reads it from the former text again.
#[test]
fn a_directive_that_was_taken_out_is_remembered_until_the_text_without_it_is_proven() {
    let mut scene = asked_for(CHANGED);
    scene.desired.config.file.live = "maxmemory".to_owned();
    scene.write_files();
    scene.desired.config.file.live.clear();
    scene.write_files();
    assert_eq!(scene.files().proven, FORMER);
    assert_eq!(scene.files().live, "maxmemory");
}
