//! Which text each data pod finds in its configuration file, and who has to start anew with it. Pure.
//!
//! A text with which no server was seen to start is in nobody's file, but for one pod's that a roll
//! is about to replace: it is the candidate. When that pod is back with it, all get it. So a line
//! that servers refuse stops one pod, and all others start again with what they had.
//!
//! Directives that running servers take are tried with them first; a text that differs in nothing
//! else is proven by that. What a server was started with it says itself.
//!
//! Servers read their log or their snapshot as `appendonly` says in the text, where a script starts them. Those that the
//! agent's program starts itself are told which of the two is newer, whatever the text says.
//!
//! The line that has servers speak TLS is ours and proves nothing: it is in all texts at once.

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

/// The files as they stand.
#[must_use]
pub fn present(now: &GroupView<'_>) -> Option<Files> {
    let names = &now.desired.names;
    let id = ObjectId {
        kind: Kind::ConfigMap,
        name: names.data(),
    };
    Files::read(names, now.observed.live.get(&id)?.downcast()?)
}

/// The same, or the files that a deleted Pipeline of this name has left.
pub(crate) fn present_or_orphaned(now: &GroupView<'_>) -> Option<Files> {
    let mut orphans = now.observed.lost.values();
    present(now).or_else(|| orphans.find_map(|it| Files::read(&now.desired.names, it.downcast()?)))
}

/// Why a server's first log of writes is not whole, if that is so. Whoever starts with the directive reads that log and
/// nothing else, so that until then nobody is started with it.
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

/// Whether servers that start with a text keep a log of every write.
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

/// Whether a server says of its log of every write what is wished.
fn keeps_log(report: &NodeReport, wish: &str) -> bool {
    let told = report.config.get("appendonly");
    told.is_some_and(|told| told.eq_ignore_ascii_case(wish))
}

/// What a text has to say besides so that who starts with it reads what servers wrote last: these begin and end to keep a
/// log at once, whatever else holds the wanted text up.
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

/// Data pods that have to start anew to have what the spec asks for, by uid.
#[must_use]
pub fn restarts(now: &GroupView<'_>, settings: &Settings) -> BTreeSet<String> {
    let Some(files) = present(now) else {
        return BTreeSet::new();
    };
    // Whoever has a role came up with its text, and may merely be slow to answer.
    let is_down =
        |pod: &&DataPod| pod.facts.main == MainContainer::Stopped || pod.facts.role.is_none();
    let down = silent(now)
        .filter(is_down)
        .map(|pod| &pod.facts.uid)
        .filter(|uid| files.outdated.contains(*uid));
    let mut uids: BTreeSet<String> = down.cloned().collect();
    // What running servers refuse no server is started with.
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

/// Whether the pod with the candidate has started anew without reading it: its command reads
/// something else, and to restart it again would change nothing.
fn ignores_its_file(now: &GroupView<'_>, files: &Files) -> bool {
    files.candidate.as_ref().is_some_and(|candidate| {
        answering(now).any(|(pod, report)| {
            pod.facts.name == candidate.pod
                && pod.facts.uid != candidate.uid
                && told_name(&report.config) != Some(name_of(&candidate.text).as_str())
        })
    })
}

/// The files as they should be now, `next` being the pod that is about to be replaced.
#[must_use]
pub fn decide(now: &GroupView<'_>, settings: &Settings, next: Option<&DataPod>) -> Files {
    let highest = now.observed.data.iter().map(|pod| pod.ordinal);
    let existing = highest.max().map_or(0, |ordinal| ordinal.saturating_add(1));
    // One that may not leave yet is made anew, and needs its file then.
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
    // Running servers are given what they take, whatever becomes of the other lines.
    files.live = live(now, settings, &present, &files.proven);
    // Pods with certificates never become ready without this line, whatever becomes of the user's.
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
    // Before the first master there is nothing to lose, and nobody to try it while others serve.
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

/// The names of directives that running servers were given. One that was taken out of the spec stays among them until every
/// server has answered that it went back to its default, and the `proven` text would not give it to the next one that starts.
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

/// Whether the pod that tries the wanted text has come up with it. While there is a master that means a copy of its data, too:
/// some lines keep a server from reading what is there.
fn is_proven(now: &GroupView<'_>, present: &Files) -> bool {
    let text = readable_text(now, present);
    let tried = present.candidate.as_ref();
    let Some(tried) = tried.filter(|tried| tried.text == text) else {
        return false;
    };
    let name = name_of(&text);
    answering(now).any(|(pod, report)| {
        // Where the former text has the same name, only a new pod has surely read this one.
        let has_read = name != name_of(&present.proven) || pod.facts.uid != tried.uid;
        let is_master = now
            .master
            .is_some_and(|master| master.facts.uid == pod.facts.uid);
        // A master that runs and only missed a question has a copy to give.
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

/// The wanted text, but until a master answers with a log if there is one to read, and without one if there is none: else a
/// server would start empty whose data may be the newest. It is told to begin or end its log when it runs.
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

/// Who tries the wanted text: whoever is replaced next, or tries something already, or one that does not come up with
/// what it has; in a group that is down one that was not master.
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
        // Between its end and its return it is nowhere, and it has to find the text when it is back.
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

/// Who may have started with a former text, once the files are as decided.
fn outdated(now: &GroupView<'_>, before: &Files, after: &Files) -> BTreeSet<String> {
    let is_changed = |pod: &DataPod| {
        let name = &pod.facts.name;
        let (before, after) = (before.text_of(name), after.text_of(name));
        // Who has read the line for TLS in vain may as well have it.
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

/// What is to be said of a text that is being tried, or that pods wait for.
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

/// The lines of one text that the other does not have.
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
