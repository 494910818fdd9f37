//! Decides the configuration file of each data pod, and which pods must restart to load it. Pure.
//!
//! Pods get only a *proven* text: one with which a server has started. A new text first goes to a single *candidate*, the pod
//! that the rolling update replaces next. Once that pod has come back with it, all pods get it. A line that servers reject
//! therefore stops one pod, while the others can still restart with their previous file.
//!
//! Directives that can change at run time are first set on the running servers, which proves a text that differs in nothing else.
//! Each server reports the name of the text that it started with.
//!
//! A server started by a custom script loads its AOF or its RDB file as `appendonly` in the text dictates. A server that the
//! agent starts loads whichever is newer.
//!
//! The line that enables TLS comes from the operator and needs no trial, so it is added to all texts at once.

use std::collections::BTreeSet;

use duke_core::settings::Durability;

use super::settings::outcome::Settings;
use crate::{
    api::{
        Reason,
        directive::value::{OURS, SAVE_AT_SHUTDOWN},
    },
    controller::{
        observe::{DataPod, MainContainer},
        plan::input::view::GroupView,
    },
    kubernetes::kind::{Kind, ObjectId},
    redis_client::node::{NodeReport, WriteLog},
    render::server_config::{
        Candidate, DISKLESS_LOAD, Files, NO_COMPRESSION, name_of, speaks_tls, told_name, with_tls,
    },
};

/// The files in the live ConfigMap.
#[must_use]
pub fn present(now: &GroupView<'_>) -> Option<Files> {
    let names = &now.desired.names;
    let id = ObjectId {
        kind: Kind::ConfigMap,
        name: names.data(),
    };
    Files::read(names, now.observed.live.get(&id)?.downcast()?)
}

/// Like [`present`], but falls back to the files that a deleted Pipeline of this name has left.
pub(crate) fn present_or_orphaned(now: &GroupView<'_>) -> Option<Files> {
    let mut orphans = now.observed.lost.values();
    present(now).or_else(|| orphans.find_map(|it| Files::read(&now.desired.names, it.downcast()?)))
}

/// Why a server's first AOF is not complete yet. A server that starts with `appendonly yes` loads only the AOF, so until then no
/// file may contain that directive.
#[must_use]
pub fn unfinished_log(now: &GroupView<'_>, pod: &DataPod) -> Option<String> {
    let is_desired = writes_log(&now.desired.config.file.text);
    let report = pod.answer.given().filter(|_| is_desired)?;
    let name = &pod.facts.name;
    if !keeps_log(report, "yes") {
        return Some(format!("{name} has not started writing its AOF yet"));
    }
    let is_first = present(now).is_some_and(|files| !writes_log(&files.proven));
    match report.log {
        WriteLog::BeingWritten if is_first => Some(format!("{name} is writing its initial AOF")),
        WriteLog::Failed if is_first => Some(format!(
            "{name} failed to write its initial AOF and is retrying; check the free space on its \
             volume"
        )),
        WriteLog::AtRest | WriteLog::BeingWritten | WriteLog::Failed => None,
    }
}

/// Whether a configuration text enables the AOF.
fn writes_log(text: &str) -> bool {
    let mut values = text.lines().filter_map(|line| {
        let (name, value) = line.trim().split_once(char::is_whitespace)?;
        name.eq_ignore_ascii_case("appendonly").then_some(value)
    });
    // The last one counts.
    let value = values.next_back().unwrap_or_default();
    value
        .trim()
        .trim_matches(['"', '\''])
        .eq_ignore_ascii_case("yes")
}

/// Whether a server reports `wish` as its value of `appendonly`.
fn keeps_log(report: &NodeReport, wish: &str) -> bool {
    let told = report.config.get("appendonly");
    told.is_some_and(|told| told.eq_ignore_ascii_case(wish))
}

/// The line to append to `text` so that a restarted server loads the file that was written last. Running servers switch the AOF
/// on or off immediately, even while the rest of the desired text is held back.
fn logging(now: &GroupView<'_>, settings: &Settings, text: &str) -> Option<&'static str> {
    let wish = now.desired.config.live.get("appendonly")?.to_lowercase();
    let all_say_so =
        now.master_answers() && answering(now).all(|(_, report)| keeps_log(report, &wish));
    match (wish.as_str(), writes_log(text)) {
        ("no", true) if all_say_so => Some("appendonly no\n"),
        ("yes", false) if all_say_so && settings.unfinished.is_empty() => Some("appendonly yes\n"),
        _ => None,
    }
}

/// The data pods that answer, with their answers.
fn answering<'a>(now: &GroupView<'a>) -> impl Iterator<Item = (&'a DataPod, &'a NodeReport)> {
    let data = now.observed.data.iter();
    data.filter_map(|pod| Some((pod, pod.answer.given()?)))
}

fn silent<'a>(now: &GroupView<'a>) -> impl Iterator<Item = &'a DataPod> {
    let data = now.observed.data.iter();
    data.filter(|pod| pod.answer.given().is_none())
}

/// The uids of the data pods that must restart to load the desired configuration.
#[must_use]
pub fn restarts(now: &GroupView<'_>, settings: &Settings) -> BTreeSet<String> {
    let Some(files) = present(now) else {
        return BTreeSet::new();
    };
    // A pod with a role label has started with its text, and may only be slow to answer.
    let is_down =
        |pod: &&DataPod| pod.facts.main == MainContainer::Stopped || pod.facts.role.is_none();
    let down = silent(now)
        .filter(is_down)
        .map(|pod| &pod.facts.uid)
        .filter(|uid| files.outdated.contains(*uid));
    let mut uids: BTreeSet<String> = down.cloned().collect();
    // Never restart a server with a value that running servers reject.
    if settings.differs || ignores_its_file(now, &files) {
        return uids;
    }
    let name = name_of(&now.desired.config.file.text);
    let started_otherwise = answering(now)
        .filter(|(_, report)| told_name(&report.config).is_some_and(|told| told != name))
        .map(|(pod, _)| pod.facts.uid.clone());
    uids.extend(started_otherwise);
    uids
}

/// Whether the candidate pod restarted without loading its text. Its command reads another file, so a further restart would not help.
fn ignores_its_file(now: &GroupView<'_>, files: &Files) -> bool {
    files.candidate.as_ref().is_some_and(|candidate| {
        answering(now).any(|(pod, report)| {
            pod.facts.name == candidate.pod
                && pod.facts.uid != candidate.uid
                && told_name(&report.config) != Some(name_of(&candidate.text).as_str())
        })
    })
}

/// The desired files. `next` is the pod that the rolling update is about to replace.
#[must_use]
pub fn decide(now: &GroupView<'_>, settings: &Settings, next: Option<&DataPod>) -> Files {
    let highest = now.observed.data.iter().map(|pod| pod.ordinal);
    let existing = highest.max().map_or(0, |ordinal| ordinal.saturating_add(1));
    // A pod that may not be scaled away yet can be recreated, and then needs its file.
    let pods = now.holders_end().max(existing);
    let is_bounded = now.durability().when_cut_off() == Durability::Bounded;
    let wish = &now.desired.config.file;
    let Some(present) = present(now) else {
        return Files {
            proven: wish.text.clone(),
            live: wish.live.clone(),
            pods,
            is_bounded,
            ..Files::default()
        };
    };
    let mut files = choose(now, settings, next, &present);
    // Run-time directives are applied to running servers even while the other lines are held back.
    files.live = live(now, settings, &present, &files.proven);
    // Pods with certificates never become Ready without this line, so add it even while the user's lines are held back.
    if speaks_tls(&wish.text) {
        files.proven = with_tls(&files.proven);
        if let Some(candidate) = &mut files.candidate {
            candidate.text = with_tls(&candidate.text);
        }
    }
    if let Some(line) = logging(now, settings, &files.proven) {
        files.proven.push_str(line);
    }
    (files.pods, files.is_bounded) = (pods, is_bounded);
    files.outdated = outdated(now, &present, &files);
    files
}

fn choose(
    now: &GroupView<'_>,
    settings: &Settings,
    next: Option<&DataPod>,
    present: &Files,
) -> Files {
    let text = readable_text(now, present);
    let taken = || Files {
        proven: text.clone(),
        candidate: None,
        ..present.clone()
    };
    // Before the first master there is no data to protect, and no need for a trial.
    if present.proven == text || now.is_fresh() {
        return taken();
    }
    if answering(now).next().is_some() {
        if settings.differs {
            return present.clone();
        }
        if name_of(&present.proven) == name_of(&text) {
            return taken();
        }
    }
    if is_proven(now, present) {
        return taken();
    }
    Files {
        candidate: candidate(now, next, present),
        ..present.clone()
    }
}

/// The names of the directives that were set on running servers. One that was removed from the spec stays listed until every
/// server has confirmed its reset, and the `proven` text no longer sets it.
fn live(now: &GroupView<'_>, settings: &Settings, present: &Files, proven: &str) -> String {
    let wish = &now.desired.config.file.live;
    if silent(now).next().is_none() && !settings.differs && proven == readable_text(now, present) {
        return wish.clone();
    }
    let desired: BTreeSet<&str> = wish.split(' ').collect();
    let former = present
        .live
        .split(' ')
        .filter(|name| !desired.contains(name));
    let all: Vec<&str> = wish.split(' ').chain(former).collect();
    all.join(" ").trim().to_owned()
}

/// Whether the candidate pod has started with the desired text. If there is a master, the pod must also have synced, because some
/// lines prevent a server from loading data.
fn is_proven(now: &GroupView<'_>, present: &Files) -> bool {
    let text = readable_text(now, present);
    let tried = present.candidate.as_ref();
    let Some(tried) = tried.filter(|tried| tried.text == text) else {
        return false;
    };
    let name = name_of(&text);
    answering(now).any(|(pod, report)| {
        // If the previous text has the same name, only a new pod is certain to have read this one.
        let has_read = name != name_of(&present.proven) || pod.facts.uid != tried.uid;
        let is_master = now
            .master
            .is_some_and(|master| master.facts.uid == pod.facts.uid);
        // A running master that only missed one query can still be synced from.
        let runs =
            |master: &DataPod| master.facts.main == MainContainer::Running && !now.master_is_down();
        let is_without_copy = !now.master_answers() && !now.master.is_some_and(runs);
        let has_data = is_master || now.says_in_sync(pod) || is_without_copy;
        pod.facts.name == tried.pod
            && has_read
            && has_data
            && !report.loading
            && told_name(&report.config) == Some(name.as_str())
    })
}

/// The desired text, but with the proven `appendonly` setting until a master answers. Otherwise a server with possibly the newest
/// data could start empty. The AOF is switched on or off at run time afterwards.
fn readable_text(now: &GroupView<'_>, present: &Files) -> String {
    let text = &now.desired.config.file.text;
    let has_master = now.is_fresh() || now.master_answers();
    let line = match (writes_log(&present.proven), writes_log(text)) {
        (true, false) if !has_master => "appendonly yes\n",
        (false, true) if !has_master => "appendonly no\n",
        _ => "",
    };
    format!("{text}{line}")
}

/// Selects the pod that tries the desired text: the next to be replaced, else the current candidate, else one that fails to start
/// anyway. If all pods are down, it prefers one that was not master.
fn candidate(now: &GroupView<'_>, next: Option<&DataPod>, present: &Files) -> Option<Candidate> {
    let text = &readable_text(now, present);
    let by_name = |name: &str| now.observed.data.iter().find(|pod| pod.facts.name == name);
    let trying = present.candidate.as_ref();
    let last = now.observed.status.last_master.as_ref();
    let all_are_down = answering(now).next().is_none();
    let master = now.master.map(|master| &master.facts.uid);
    let is_spare = |pod: &&DataPod| {
        let is_down = pod.answer.given().is_none() && pod.facts.main == MainContainer::Stopped;
        // A pod that has served and is only busy or restarting will return with the text that it has.
        let returns = pod.facts.role.is_some() && (pod.facts.ready || pod.facts.restart.is_some());
        !returns && (all_are_down || (is_down && Some(&pod.facts.uid) != master))
    };
    let spare = now
        .observed
        .data
        .iter()
        .rev()
        .filter(is_spare)
        .max_by_key(|pod| last.is_none_or(|last| last.pod != pod.facts.name));
    let Some(pod) = next.or_else(|| by_name(&trying?.pod)).or(spare) else {
        // The candidate's pod is being recreated, and must find the text when it starts.
        let text = text.clone();
        return trying.map(|tried| Candidate {
            text,
            ..tried.clone()
        });
    };
    let same = trying.filter(|tried| tried.pod == pod.facts.name && tried.text == *text);
    Some(same.cloned().unwrap_or_else(|| Candidate {
        pod: pod.facts.name.clone(),
        uid: pod.facts.uid.clone(),
        text: text.clone(),
    }))
}

/// The uids of the pods that may have started with an older text than `after` gives them.
fn outdated(now: &GroupView<'_>, before: &Files, after: &Files) -> BTreeSet<String> {
    let is_changed = |pod: &DataPod| {
        let name = &pod.facts.name;
        let (before, after) = (before.text_of(name), after.text_of(name));
        // Dropping only the TLS line needs no restart.
        let differs = |after: &str| risky_lines(before).ne(risky_lines(after));
        differs(after) && differs(&with_tls(after))
    };
    let changed: Vec<&DataPod> = silent(now).filter(|pod| is_changed(pod)).collect();
    if changed.is_empty() {
        return before.outdated.clone();
    }
    now.observed
        .data
        .iter()
        .map(|pod| &pod.facts.uid)
        .filter(|uid| {
            before.outdated.contains(*uid) || changed.iter().any(|pod| pod.facts.uid == **uid)
        })
        .cloned()
        .collect()
}

/// The lines that may keep a server from starting: all but comments and the values that the operator chooses.
fn risky_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| {
        let (name, value) = line.split_once(' ').unwrap_or_default();
        let size = value
            .strip_prefix("normal ")
            .and_then(|it| it.strip_suffix(" 0 0"));
        let sizes = [
            "client-output-buffer-limit",
            "maxmemory",
            "maxmemory-clients",
            "proto-max-bulk-len",
            "tracking-table-max-keys",
        ];
        let is_derived = (sizes.contains(&name) && size.unwrap_or(value).parse::<u64>().is_ok())
            || [DISKLESS_LOAD, NO_COMPRESSION].contains(&(name, value))
            || (name == "save" && [SAVE_AT_SHUTDOWN, "\"\""].contains(&value));
        !(line.starts_with('#') || is_derived || OURS.contains(&(name, value)))
    })
}

/// The status message for a text that is being tried, or that pods must restart for.
#[must_use]
pub fn progress(now: &GroupView<'_>, settings: &Settings) -> Option<(Reason, String)> {
    let files = present(now)?;
    let text = readable_text(now, &files);
    let tried = files.candidate.as_ref();
    if let Some(tried) = tried.filter(|tried| tried.text == text) {
        let changed = changed_lines(&files.proven, &text);
        let pod = now
            .observed
            .data
            .iter()
            .find(|pod| pod.facts.name == tried.pod);
        if ignores_its_file(now, &files) {
            let message = format!(
                "{} restarted without loading {changed}; spec.pipeline.command must load {}",
                tried.pod,
                crate::render::server_config::CONFIG_FILE,
            );
            return Some((Reason::DirectiveRefused, message));
        }
        // Otherwise its server has started, or has not seen the file yet.
        let unstarted = pod.filter(|pod| {
            pod.facts.hindrance.is_none() && pod.facts.main != MainContainer::NeverRan
        });
        let trouble = unstarted.and_then(|pod| pod.facts.trouble.as_ref());
        return Some(match trouble {
            Some(trouble) => (
                Reason::DirectiveRefused,
                format!(
                    "{} does not start with {changed}: {trouble}; the other pods keep the previous \
                     configuration; correct spec.pipeline.config or spec.pipeline.customConfig",
                    tried.pod
                ),
            ),
            None => (
                Reason::RestartPending,
                format!("{} restarts first to test {changed}", tried.pod),
            ),
        });
    }
    let waiting = restarts(now, settings);
    let pods: Vec<&str> = now
        .observed
        .data
        .iter()
        .filter(|pod| waiting.contains(&pod.facts.uid))
        .map(|pod| pod.facts.name.as_str())
        .collect();
    (!pods.is_empty()).then(|| {
        let pods = pods.join(", ");
        let message = format!("{pods} must restart to load the new configuration");
        (Reason::RestartPending, message)
    })
}

/// The lines of `after` that `before` lacks, for a message.
fn changed_lines(before: &str, after: &str) -> String {
    let before: BTreeSet<&str> = before.lines().collect();
    let name = name_of(after);
    let lines: Vec<String> = after
        .lines()
        .filter(|line| !before.contains(line) && !line.ends_with(&name))
        .map(|line| format!("'{line}'"))
        .collect();
    if lines.is_empty() {
        "the configuration from which directives were removed".to_owned()
    } else {
        lines.join(", ")
    }
}
