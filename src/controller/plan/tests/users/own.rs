//! All passwords of the group's own users are changed by order: who is waited for at each stage, and what is said.

use std::{collections::BTreeMap, net::SocketAddr};

use jiff::SignedDuration;

use crate::{
    api::{
        ConditionType, Reason,
        access::{ClientAccess, Logins},
        label,
    },
    controller::{
        observe::{Answer, Phase, PodPasswords},
        plan::{
            config::rotation::{self, Rotation},
            input::view::GroupView,
            tests::scene::{Scene, follower, master, node},
        },
    },
    redis_client::{Error, node::MASTER_PASSWORD},
    render::{
        Known, Passwords, RANDOM_BYTES, client,
        user::{
            Identity,
            rotation::{NextStage, Stage},
        },
    },
};

/// A server that knows these passwords, and everybody in its pod, too.
fn data_knows(scene: &mut Scene, ordinal: u16, passwords: &Passwords) {
    let mut report = if ordinal == 0 {
        master(100)
    } else {
        follower(0, 100)
    };
    let own = Identity::AT_SERVERS.map(|who| (who.key().to_owned(), passwords.access(who)));
    report.logins = Some(Logins {
        clients: ClientAccess::Open,
        reads_config: false,
        users: BTreeMap::new(),
        own: own.into(),
    });
    let shown = client::access([passwords.of(Identity::Replica)])
        .rules()
        .pop();
    let shown = shown.unwrap_or_default().trim_start_matches('#').to_owned();
    report.config.insert(MASTER_PASSWORD.to_owned(), shown);
    scene.data(ordinal, report);
    scene.pod(ordinal).passwords = Answer::Given(PodPasswords {
        fingerprint: passwords.fingerprint_at_agents(),
        exporter_is_behind: false,
    });
}

fn duke_knows(scene: &mut Scene, index: u32, passwords: &Passwords) {
    scene.report(index).passwords = passwords.fingerprint_at_dukes();
}

/// Everybody goes by these.
pub(super) fn all_know(scene: &mut Scene, passwords: &Passwords) {
    for index in 0..3 {
        data_knows(scene, u16::try_from(index).unwrap(), passwords);
        duke_knows(scene, index, passwords);
    }
}

/// A group at rest that goes by one password each.
fn settled() -> Scene {
    let mut scene = Scene::settled(3, 3);
    let passwords = Passwords::complete(Known::default(), &[1; RANDOM_BYTES]);
    all_know(&mut scene, &passwords);
    scene.desired.credentials.passwords.in_force = passwords;
    scene
}

fn read(scene: &Scene) -> Rotation {
    rotation::read(&GroupView::of(&scene.desired, &scene.observed))
}

/// Writes the Secret as it is to be next; nobody has read it yet. Returns what was in force before.
fn go_on(scene: &mut Scene) -> Passwords {
    let next = read(scene).next().unwrap();
    let next = scene.desired.credentials.passwords.in_force.at(
        &next,
        &[2; RANDOM_BYTES],
        scene.observed.time,
    );
    std::mem::replace(&mut scene.desired.credentials.passwords.in_force, next)
}

fn order(scene: &mut Scene, value: &str) {
    scene.observed.rotation = Some(value.to_owned());
}

/// The group in the middle of a change: everybody knows the new passwords, and nobody has changed over to them yet.
pub(super) fn switched() -> (Scene, Passwords) {
    let mut scene = settled();
    order(&mut scene, "today");
    go_on(&mut scene);
    let both = scene.desired.credentials.passwords.in_force.clone();
    all_know(&mut scene, &both);
    let before = go_on(&mut scene);
    assert_eq!(
        scene
            .desired
            .credentials
            .passwords
            .in_force
            .rotation()
            .stage,
        Stage::Switched
    );
    (scene, before)
}

#[test]
fn a_change_goes_on_when_everybody_goes_by_the_secret_and_ends_with_an_answer() {
    let mut scene = settled();
    assert_eq!((read(&scene), scene.steps()), (Rotation::None, vec![]));
    order(&mut scene, "today");
    let begins = |order: &str| {
        Rotation::Next(NextStage::Spreading {
            order: order.to_owned(),
        })
    };
    for (stage, next) in [
        (Stage::Resting, begins("today")),
        (Stage::Spreading, Rotation::Next(NextStage::Switched)),
        (Stage::Switched, Rotation::Next(NextStage::Dropping)),
    ] {
        let change = scene.desired.credentials.passwords.in_force.rotation();
        assert_eq!((change.stage, read(&scene)), (stage, next));
        go_on(&mut scene);
        let Rotation::Waiting(Reason::NotYet, why) = read(&scene) else {
            panic!("nobody has read the Secret at {stage:?}");
        };
        assert!(
            why.contains("the operator is updating pipeline-tea-0"),
            "{why}"
        );
        scene.steps();
        scene.observed.time += SignedDuration::from_secs(1);
        let steps = scene.steps();
        let told = |name: &str| steps.iter().filter(|step| step.starts_with(name)).count();
        assert_eq!(
            (told("TellPasswords"), told("RenewFiles")),
            (3, 6),
            "{steps:?}"
        );
        let passwords = scene.desired.credentials.passwords.in_force.clone();
        all_know(&mut scene, &passwords);
        scene.observed.time += SignedDuration::from_mins(2);
        assert_eq!(scene.steps(), [""; 0]);
    }
    let answers = scene.plan().answers;
    assert_eq!(answers.len(), 1);
    assert_eq!(answers[0].annotation, label::ROTATE_PASSWORDS);
    assert!(answers[0].granted);
    let (reason, ..) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!(reason, "AsWanted");
    // Another order came meanwhile, or none.
    order(&mut scene, "tomorrow");
    assert_eq!(read(&scene), begins("tomorrow"));
    scene.observed.rotation = None;
    assert_eq!(read(&scene), Rotation::Next(NextStage::Resting));
    go_on(&mut scene);
    assert_eq!(read(&scene), Rotation::None);
}

#[test]
fn a_kubelet_that_may_not_have_heard_of_the_secret_is_asked_again_for_two_minutes() {
    let mut scene = settled();
    order(&mut scene, "today");
    go_on(&mut scene);
    let asked = scene.renewals_within(600);
    assert_eq!(asked, (1..120).step_by(10).collect::<Vec<_>>());
}

/// Has one pod be behind, in this way.
pub(super) fn hold_up(scene: &mut Scene, way: &str, before: &Passwords) {
    let held = scene.pod(1).passwords.given().cloned().unwrap();
    let missing = |answer: fn(SocketAddr, String) -> Error| {
        Answer::Missing(answer(node(1), "no such page".to_owned()))
    };
    match way {
        "server silent" => scene.mute_data(1),
        "server told nothing" => data_knows(scene, 1, before),
        "files old" => {
            let fingerprint = before.fingerprint_at_agents();
            let held = PodPasswords {
                fingerprint,
                ..held
            };
            scene.pod(1).passwords = Answer::Given(held);
        }
        "agent silent" => {
            scene.pod(1).passwords =
                missing(|address, message| Error::Unreachable { address, message });
        }
        "agent old" => {
            scene.pod(1).passwords =
                missing(|address, message| Error::Answered { address, message });
        }
        "exporter old" => {
            let exporter_is_behind = true;
            let held = PodPasswords {
                exporter_is_behind,
                ..held
            };
            scene.pod(1).passwords = Answer::Given(held);
        }
        "Duke silent" => scene.mute_duke(2),
        "Duke's files old" => duke_knows(scene, 2, before),
        "Duke old" => scene.report(2).passwords.clear(),
        _ => panic!("nobody is behind in this way: {way}"),
    }
}

#[test]
fn whoever_has_not_changed_over_keeps_the_old_passwords_in_force() {
    let (not_yet, restart) = (Reason::NotYet, Reason::RestartNeeded);
    for (way, reason, words) in [
        (
            "server silent",
            not_yet,
            "waiting for pipeline-tea-1 to respond",
        ),
        (
            "server told nothing",
            not_yet,
            "the operator is updating pipeline-tea-1",
        ),
        (
            "files old",
            not_yet,
            "pipeline-tea-1 has not reloaded its mounted Secret",
        ),
        (
            "agent silent",
            not_yet,
            "waiting for pipeline-tea-1 to respond",
        ),
        ("agent old", restart, "the agent of pipeline-tea-1"),
        ("exporter old", restart, "the exporter of pipeline-tea-1"),
        ("Duke silent", not_yet, "waiting for duke-tea-2 to respond"),
        (
            "Duke's files old",
            not_yet,
            "duke-tea-2 has not reloaded its mounted Secret",
        ),
        ("Duke old", restart, "the Duke duke-tea-2"),
    ] {
        let (mut scene, before) = switched();
        let passwords = scene.desired.credentials.passwords.in_force.clone();
        all_know(&mut scene, &passwords);
        assert_eq!(read(&scene), Rotation::Next(NextStage::Dropping));
        hold_up(&mut scene, way, &before);
        let Rotation::Waiting(found, why) = read(&scene) else {
            panic!("{way}: is not waited for");
        };
        assert_eq!(found, reason, "{why}");
        assert!(why.contains(words), "{why}");
        let (told, ..) = scene.said(ConditionType::CredentialsApplied);
        assert_eq!(told, reason.as_str(), "{way}");
    }
}

#[test]
fn pods_that_are_gone_or_have_not_come_yet_hold_nothing_up() {
    let (mut scene, before) = switched();
    let passwords = scene.desired.credentials.passwords.in_force.clone();
    all_know(&mut scene, &passwords);
    scene.mute_data(2);
    scene.pod(2).facts.phase = Phase::Over;
    scene.mute_duke(2);
    scene.duke(2).facts.node = None;
    assert_eq!(read(&scene), Rotation::Next(NextStage::Dropping));
    // One that is deleted may run on where nobody has heard of that.
    scene.pod(2).facts.phase = Phase::Running;
    scene.pod(2).facts.terminating = true;
    assert!(matches!(read(&scene), Rotation::Waiting(..)));
    data_knows(&mut scene, 2, &before);
    assert!(matches!(read(&scene), Rotation::Waiting(..)));
}

#[test]
fn an_order_is_refused_with_the_spec_and_a_change_that_has_begun_rests() {
    let mut scene = settled();
    order(&mut scene, "today");
    let answers = scene.refuse().answers;
    assert_eq!(answers.len(), 1);
    assert!(!answers[0].granted && answers[0].note.contains("correct the spec first"));
    let (mut scene, _) = switched();
    // Nobody loses anything for that: both passwords are valid.
    assert_eq!(scene.refuse().answers, []);
}

#[test]
fn an_edited_secret_is_put_back_before_a_change_goes_on() {
    let (mut scene, _) = switched();
    let passwords = scene.desired.credentials.passwords.in_force.clone();
    all_know(&mut scene, &passwords);
    scene.desired.credentials.passwords.changed = vec!["duke"];
    assert!(matches!(read(&scene), Rotation::Waiting(Reason::NotYet, _)));
    scene.desired.credentials.passwords.is_known = false;
    assert_eq!(
        read(&scene),
        Rotation::None,
        "nobody knows what is in force"
    );
}
