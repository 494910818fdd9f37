//! Tests the advice: causes each reason in the modelled cluster, does what its message says, and expects the group to heal.
//!
//! `remedies.yaml` has the rows and explains them. `REMEDY=DiskFull` runs the rows of one reason, and prints their messages.

use std::{env, fs, num::NonZero, path::Path, thread};

use serde::Deserialize;
use serde_json::Value;

use self::user::{Group, Step, User};
use crate::api::{Reason, reason::Section};

mod user;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const TABLE: &str = "src/controller/plan/tests/edits/remedies.yaml";

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Row {
    reason: String,
    groups: Option<Vec<Group>>,
    spec: Option<Value>,
    cause: Vec<Step>,
    remedies: Vec<Vec<Step>>,
    test: Option<String>,
    untested: Option<String>,
}

fn rows() -> Vec<Row> {
    let text = fs::read_to_string(Path::new(ROOT).join(TABLE)).unwrap();
    serde_json::from_value(serde_saphyr::from_str(&text).unwrap()).unwrap()
}

fn needs_action(reason: Reason) -> bool {
    match reason.row().section {
        Section::Action(_) | Section::Backup(_) | Section::Caution(_) => true,
        Section::Maintenance => !reason.is_maintained(),
        Section::Sharded | Section::Transient | Section::Info | Section::ShardedEvent => {
            reason.needs_user()
        }
    }
}

#[test]
fn every_reason_that_needs_action_has_a_row() {
    let rows = rows();
    for reason in Reason::ALL.iter().filter(|it| needs_action(**it)) {
        let has_row = rows.iter().any(|it| it.reason == reason.as_str());
        assert!(has_row, "add a row for {} to {TABLE}", reason.as_str());
    }
    for row in &rows {
        let is_known = Reason::ALL.iter().any(|it| it.as_str() == row.reason);
        let kinds = [
            !row.remedies.is_empty(),
            row.test.is_some(),
            row.untested.is_some(),
        ];
        let kinds = kinds.into_iter().filter(|it| *it).count();
        assert!(is_known && kinds == 1, "{row:?}");
        let quotes = |steps: &Vec<Step>| matches!(steps[0], Step::Follow(_) | Step::Says(_));
        assert!(row.remedies.iter().all(quotes), "{row:?}");
        if let Some((file, name)) = row.test.as_ref().map(|it| it.split_once("::").unwrap()) {
            let code = fs::read_to_string(Path::new(ROOT).join(file)).unwrap_or_default();
            let exists = code.contains(&format!("fn {name}(")) && code.contains(&row.reason);
            assert!(exists, "{file} has no test {name} for {}", row.reason);
        }
    }
}

fn run(row: &Row, group: Group, remedy: &[Step]) -> Result<(), String> {
    let mut user = User::new(group, &row.reason);
    let mut story = || {
        user.create(row.spec.as_ref())?;
        row.cause.iter().try_for_each(|step| user.take(step))?;
        user.read_message()?;
        remedy.iter().try_for_each(|step| user.take(step))?;
        user.expect_health()
    };
    let ended = story();
    let case = format!("{}, {group:?}, {:?}", row.reason, remedy[0]);
    if env::var("REMEDY").is_ok() {
        println!("{case}: {}", user.message);
    }
    let message = user.message.clone();
    ended.map_err(|why| format!("{case}: {why}\n  Message: {message}\n{}", user.trace()))
}

#[test]
fn each_remedy_heals_the_group() {
    let (mut rows, mut cases) = (rows(), Vec::new());
    if let Ok(reasons) = env::var("REMEDY") {
        rows.retain(|row| reasons.split(',').any(|it| it == row.reason || it == "all"));
    }
    for row in &rows {
        for group in row.groups.as_deref().unwrap_or(&Group::ALL) {
            cases.extend(row.remedies.iter().map(|remedy| (row, *group, remedy)));
        }
    }
    let threads = thread::available_parallelism().map_or(1, NonZero::get);
    let failures: Vec<String> = thread::scope(|scope| {
        let spawn = |offset| {
            let own = cases.iter().skip(offset).step_by(threads);
            let failures = own.filter_map(|(row, group, remedy)| run(row, *group, remedy).err());
            scope.spawn(|| failures.collect::<Vec<_>>())
        };
        let workers: Vec<_> = (0..threads).map(spawn).collect();
        let workers = workers.into_iter();
        workers.flat_map(|it| it.join().unwrap()).collect()
    });
    assert!(
        !cases.is_empty() && failures.is_empty(),
        "{}",
        failures.join("\n")
    );
}
