//! Every committed story goes as it is told, and does not with a broken engine.

use std::{collections::BTreeMap, fmt::Write as _, fs, panic::catch_unwind};

use super::{RULE, STORIES, Story, stories, stories_in};
use crate::mutant::Mutation;

/// Plays a script and tells it anew, with the first promise that is broken, if one is.
fn play(text: &str, mutation: Option<Mutation>) -> String {
    let mut story: Option<Story> = None;
    let mut blocks = Vec::new();
    let mut broken_before = false;
    for block in text.trim_end().split("\n\n") {
        let commands: Vec<&str> = block.lines().take_while(|line| *line != RULE).collect();
        let mut told = commands.join("\n");
        for line in commands.into_iter().filter(|line| !line.starts_with('#')) {
            if let Some(story) = &mut story {
                story.obey(line).unwrap();
            } else {
                story = Some(Story::begin(line, mutation).unwrap());
            }
        }
        if let Some(story) = &mut story {
            told.extend(["\n", RULE]);
            told += &story.tell();
            if let Some(broken) = story.broken().filter(|_| !broken_before) {
                told += "\nbroken: ";
                told += broken;
                broken_before = true;
            }
        }
        blocks.push(told);
    }
    blocks.join("\n\n") + "\n"
}

#[test]
fn every_story_goes_as_it_is_told() {
    let mut wrong = String::new();
    let only = std::env::var_os("STORY").unwrap_or_default();
    let only = only.to_str().unwrap();
    let mut stories = stories_in(&["", "open/", "shard/"]).unwrap();
    stories.retain(|(name, _)| name.contains(only));
    assert!(!stories.is_empty(), "no story has '{only}' in its name");
    for (name, told) in stories {
        let happened = play(&told, None);
        assert_eq!(happened, play(&told, None), "{name} twice");
        if happened.contains("nobody: tells") {
            writeln!(wrong, "{name} waits in vain").unwrap();
        }
        if told == happened {
            continue;
        }
        if std::env::var_os("UPDATE").is_some() {
            fs::write(format!("{STORIES}/{name}.txt"), &happened).unwrap();
            continue;
        }
        let lines = told.lines().zip(happened.lines());
        let first = lines
            .enumerate()
            .find(|(_, (told, happened))| told != happened);
        writeln!(wrong, "{name}: {first:?}").unwrap();
    }
    assert!(wrong.is_empty(), "{wrong}(UPDATE=1 rewrites what happened)");
}

#[test]
fn a_broken_rule_changes_the_story_it_is_about() {
    let stories: BTreeMap<String, String> = stories().unwrap().into_iter().collect();
    let about = [
        ("AcknowledgeEarly", "durable_votes"),
        ("ForgetEpochs", "votes_survive_a_crash"),
        ("BelieveAbsurdEpochs", "absurd_epochs"),
        ("BelieveOneRefusal", "firewall"),
        ("CountStrangers", "members_replaced"),
        ("GoOnWithoutReason", "master_is_back"),
        ("HearOlderGenerations", "reseeded"),
        ("HearOlderMasters", "minority"),
        ("IgnoreLineage", "history_of_before"),
        ("IgnoreRefusals", "recycled_address"),
        ("IgnoreReplicas", "firewall"),
        ("IgnoreRosters", "absurd_epochs"),
        ("KeepRole", "handover_refused"),
        ("LeadBeforeOwnVote", "own_vote_late"),
        ("LeadWithoutMajority", "members_replaced"),
        ("LeaveFormerMasters", "frozen_master"),
        ("PassOverHeir", "open/heir_of_a_dead_leader"),
        ("PromoteAtOnce", "handover_target_lags"),
        ("PromoteFirst", "handover"),
        ("PromoteHalfSynced", "unsynced_replica"),
        ("PromoteLeftBehind", "left_behind_by_a_replicas_word"),
        ("PromoteLowest", "offset_before_priority"),
        ("PromoteUnconfirmed", "confirmed_writes"),
        ("RecoverFromOne", "lost_memory"),
        ("RelyOnFailingDisk", "failing_disk"),
        ("StandAgainInEpoch", "split_vote"),
        ("StandLate", "killed_master"),
        ("RepointAside", "set_aside_beside_the_master"),
        ("RepointInMinority", "cut_off_duke"),
        ("TrustFewerWitnesses", "too_few_witnesses"),
        ("TrustUnseenProcesses", "confirmed_by_a_former_process"),
        ("VoteTwice", "votes_survive_a_crash"),
        ("VoteWithoutMemory", "lost_memory"),
    ];
    let mut unnoticed = String::new();
    let rules = Mutation::MANAGED.len() + Mutation::TOLD.len();
    assert_eq!(about.len(), rules, "each rule has a story");
    for (rule, name) in about {
        let mutation: Mutation = rule.parse().unwrap();
        let told = stories[name].clone();
        // Some rules are such that the engine's own assertions do not hold without them.
        let same = catch_unwind(move || play(&told, Some(mutation)) == told);
        if same.unwrap_or(false) {
            write!(unnoticed, "{rule} in {name}; ").unwrap();
        }
    }
    assert_eq!(unnoticed, "");
}

#[test]
fn the_oracle_notices_a_loss_beyond_the_bound() {
    let stories: BTreeMap<String, String> = stories().unwrap().into_iter().collect();
    let careless = "PromoteLeftBehind".parse().ok();
    let told = play(&stories["left_behind_by_a_replicas_word"], careless);
    assert!(told.contains("which lacks 3000 ms of writes"), "{told}");
}

#[test]
fn each_rule_of_cluster_mode_prevents_a_loss() {
    let stories: BTreeMap<String, String> = stories_in(&["shard/"]).unwrap().into_iter().collect();
    let about = [
        ("ForgetNothing", "shard/abandoned_candidate", "deposes"),
        (
            "IgnoreSteps",
            "shard/source_dies_during_a_step",
            "erases their keys",
        ),
        ("IgnoreViews", "shard/stale_view", "erases their keys"),
    ];
    assert_eq!(about.len(), Mutation::SHARD.len(), "each rule has a story");
    for (rule, name, loss) in about {
        assert!(!stories[name].contains("broken: "), "{name}");
        let told = play(&stories[name], Some(rule.parse().unwrap()));
        let broken = told.lines().find(|line| line.starts_with("broken: "));
        assert!(broken.is_some_and(|it| it.contains(loss)), "{rule}: {told}");
    }
}

#[test]
fn a_line_that_means_nothing_is_refused_and_the_story_goes_on() {
    let mut story = Story::begin("group dukes=3 nodes=2", None).unwrap();
    for (line, reason) in [
        ("kill n3", "who is n3?"),
        ("snapshot d1", "d1 is no data node"),
        ("break n1", "n1 is no Duke"),
        ("start n1", "there is nothing to end"),
        ("run 5", "'5' is no time, as 30ms and 2s are"),
        ("run 9999s", "the story is too long"),
        ("dance n1", "nobody understands that"),
    ] {
        let refusal = story.obey(line).unwrap_err();
        assert_eq!(format!("{refusal:#}"), format!("in '{line}': {reason}"));
    }
    story.obey("run 1s").unwrap();
    assert_eq!(story.world.sole_master(), Some(0));
}
