//! Follows the advice in a standby's warning.

use super::*;

#[test]
fn the_setting_that_a_warning_names_ends_it() {
    let mut scene = standby();
    let mut status = link(HISTORY);
    status["sourceSettings"] = json!({ "maxmemory-policy": "volatile-lru" });
    mover_reports(&mut scene, &status);
    let (warning, message, _) = scene.said(origin(&scene).condition());
    assert_eq!(warning, "SourceWarning");
    assert!(
        message.ends_with("set it in spec.pipeline.config"),
        "{message}"
    );

    let (_, setting) = message.split_once("the source has ").unwrap();
    let words: Vec<&str> = setting.split([' ', '"']).collect();
    scene.desired.config.live = [(words[0].to_owned(), words[2].to_owned())].into();
    let config = scene.desired.config.live.clone();
    all_report(
        &mut scene,
        &NodeReport {
            config,
            ..copy(100)
        },
    );
    assert_eq!(reason(&mut scene), ("AsWanted".to_owned(), Phase::Ready));
}
