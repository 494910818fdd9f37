//! Passwords that are made, kept, told apart and changed.

use k8s_openapi::ByteString;

use super::*;
use crate::render::user::{USERS_ACL, rotation::ROTATION_JSON, users_acl};

fn random(seed: u8) -> [u8; RANDOM_BYTES] {
    let mut bytes = [seed; RANDOM_BYTES];
    for (index, byte) in bytes.iter_mut().enumerate() {
        *byte = byte.wrapping_add(u8::try_from(index % 251).unwrap());
    }
    bytes
}

fn secret_of(data: &[(&str, &str)]) -> Secret {
    let data = data
        .iter()
        .map(|(key, text)| ((*key).to_owned(), ByteString((*text).into())));
    Secret {
        data: Some(data.collect()),
        ..Secret::default()
    }
}

#[test]
fn passwords_are_long_distinct_and_unprintable() {
    let passwords = Passwords::complete(Known::default(), &random(7));
    let mut all: Vec<&str> = Identity::ALL
        .iter()
        .map(|identity| passwords.of(*identity))
        .collect();
    all.sort_unstable();
    all.dedup();
    assert_eq!(all.len(), Identity::ALL.len());
    assert!(all.iter().all(|password| password.len() == 2 * BYTES));
    assert_eq!(format!("{passwords:?}"), "Passwords(Resting)");
}

#[test]
fn what_a_secret_has_is_kept_and_only_the_rest_is_made() {
    let first = Passwords::complete(Known::default(), &random(1));
    let present = secret_of(&[
        ("duke", first.of(Identity::Duke)),
        ("replica", "two words"),
        ("operator", ""),
    ]);
    let users = Some(&Written::of(&present));
    let known = Known {
        users,
        ..Known::default()
    };
    let second = Passwords::complete(known, &random(2));
    assert_eq!(second.of(Identity::Duke), first.of(Identity::Duke));
    let made = Passwords::complete(Known::default(), &random(2));
    for identity in [Identity::Replica, Identity::Operator, Identity::Peer] {
        assert_eq!(second.of(identity), made.of(identity), "{identity:?}");
    }
}

/// A Secret as it is written, with one key changed.
fn edited(passwords: &Passwords, key: &str, text: &str) -> Secret {
    let data = Identity::ALL.map(|who| (who.key(), passwords.of(who)));
    let mut secret = secret_of(&data);
    let data = secret.data.get_or_insert_default();
    let acl = users_acl(passwords, &ClientAccess::Open, &BTreeMap::new());
    data.insert(USERS_ACL.to_owned(), ByteString(acl.into()));
    data.insert(key.to_owned(), ByteString(text.into()));
    secret
}

#[test]
fn a_password_in_use_or_in_force_goes_before_one_that_somebody_wrote() {
    let before = Passwords::complete(Known::default(), &random(1));
    let mut secret = edited(&before, "duke", "hunter2");
    let known = Known {
        in_use: Some(&before),
        users: Some(&Written::of(&secret)),
        client: None,
    };
    let kept = Passwords::complete(known, &random(2));
    assert_eq!(kept, before, "as long as the operator runs");
    assert_eq!(kept.keys_that_differ(&Written::of(&secret)), ["duke"]);

    let all = Identity::ALL.map(|who| (who.key(), before.of(who)));
    let all = serde_json::Value::from_iter(all).to_string();
    let data = secret.data.get_or_insert_default();
    data.insert(IN_FORCE_JSON.to_owned(), ByteString(all.into()));
    let users = Some(&Written::of(&secret));
    let known = Known {
        users,
        ..Known::default()
    };
    let kept = Passwords::complete(known, &random(2));
    assert_eq!(kept, before, "by what the Secret says is in force");
    assert_eq!(Written::of(&secret).doubtful_keys(), [""; 0]);
}

#[test]
fn a_changed_password_of_which_nobody_knows_the_former_one_is_doubtful() {
    let before = Passwords::complete(Known::default(), &random(1));
    let duke = before.of(Identity::Duke);
    for (key, text, doubtful) in [
        ("duke", duke, &[][..]),
        ("duke", "hunter2", &["duke"][..]),
        ("operator", "", &["operator"][..]),
    ] {
        assert_eq!(
            Written::of(&edited(&before, key, text)).doubtful_keys(),
            doubtful,
            "{key}"
        );
    }
}

/// Whichever of the three places somebody changes while no operator runs, the other two tell what it was.
#[test]
fn what_two_places_of_three_agree_on_is_believed() {
    let before = Passwords::complete(Known::default(), &random(1));
    let all = |duke: &str| {
        let password = |who| {
            if who == Identity::Duke {
                duke
            } else {
                before.of(who)
            }
        };
        let all = Identity::ALL.map(|who| (who.key(), password(who)));
        serde_json::Value::from_iter(all).to_string()
    };
    let duke = before.of(Identity::Duke);
    for (key, in_force, acl, doubtful) in [
        ("hunter2", duke, None, &[][..]),
        (duke, "hunter2", None, &[]),
        (duke, duke, Some("user duke on #00\n"), &[]),
        ("hunter2", "hunter3", None, &["duke"]),
    ] {
        let mut secret = edited(&before, "duke", key);
        let data = secret.data.get_or_insert_default();
        data.insert(IN_FORCE_JSON.to_owned(), ByteString(all(in_force).into()));
        if let Some(acl) = acl {
            data.insert(USERS_ACL.to_owned(), ByteString(acl.into()));
        }
        let users = Some(&Written::of(&secret));
        let known = Known {
            users,
            ..Known::default()
        };
        let case = format!("{key} {in_force} {acl:?}");
        assert_eq!(Written::of(&secret).doubtful_keys(), doubtful, "{case}");
        let kept = Passwords::complete(known, &random(2));
        assert_eq!(kept == before, doubtful.is_empty(), "{case}");
    }
}

#[test]
fn clients_password_is_the_one_that_they_are_told() {
    let before = Passwords::complete(Known::default(), &random(1));
    let password = before.of(Identity::Client);
    let mut changed = BTreeMap::from(Identity::ALL.map(|who| (who.key(), before.of(who))));
    changed.insert("client", "hunter2");
    let in_force = serde_json::to_string(&changed).unwrap();
    let users = edited(&before, IN_FORCE_JSON, &in_force);
    let told = secret_of(&[(client::PASSWORD, password)]);
    for (told, known) in [(Some(&told), password), (None, "hunter2")] {
        let known_from = Known {
            users: Some(&Written::of(&users)),
            client: told,
            in_use: None,
        };
        let found = Passwords::complete(known_from, &random(2));
        assert_eq!(found.of(Identity::Client), known);
    }
}

#[test]
fn servers_get_hashes_only() {
    let passwords = Passwords::complete(Known::default(), &random(3));
    let text = users_acl(&passwords, &ClientAccess::Open, &BTreeMap::new());
    assert_eq!(text.lines().count(), 6);
    for identity in Identity::ALL {
        assert!(!text.contains(passwords.of(identity)), "{identity:?}");
    }
    assert!(
        !text.contains("user peer"),
        "the peers' password is none of the servers' business"
    );
}

/// The Secret with what an operator that starts anew needs of it.
fn written(passwords: &Passwords) -> Secret {
    let all = Identity::ALL.map(|who| (who.key(), passwords.of(who)));
    let all = serde_json::Value::from_iter(all).to_string();
    let rotation = passwords.rotation().json().unwrap_or_default();
    let texts = Identity::ALL.map(|who| (who.key(), passwords.text(who)));
    let mut data: Vec<(&str, &str)> = texts.iter().map(|(key, text)| (*key, &**text)).collect();
    data.extend([(IN_FORCE_JSON, &*all), (ROTATION_JSON, &*rotation)]);
    secret_of(&data)
}

fn today() -> Timestamp {
    Timestamp::from_second(1_000_000).unwrap()
}

fn stages(order: &str) -> [NextStage; 4] {
    let order = order.to_owned();
    [
        NextStage::Spreading { order },
        NextStage::Switched,
        NextStage::Dropping,
        NextStage::Resting,
    ]
}

#[test]
fn whoever_is_one_stage_behind_knows_what_everybody_logs_in_with() {
    let old = Passwords::complete(Known::default(), &random(1));
    let made = Passwords::complete(Known::default(), &random(2));
    let mut behind = old.clone();
    for (next, logs_in, valid) in stages("now")
        .iter()
        .zip([
            (&old, &[&old, &made][..]),
            (&made, &[&made, &old]),
            (&made, &[&made]),
            (&made, &[&made]),
        ])
        .map(|(next, (logs_in, valid))| (next, logs_in, valid))
    {
        let now = behind.at(next, &random(2), today());
        for who in Identity::ALL
            .into_iter()
            .filter(|who| *who != Identity::Client)
        {
            let all: Vec<&str> = valid.iter().map(|one| one.of(who)).collect();
            assert_eq!((now.of(who), now.valid(who)), (logs_in.of(who), all));
            assert!(behind.valid(who).contains(&now.of(who)), "{next:?}");
            assert!(now.valid(who).contains(&behind.of(who)), "{next:?}");
        }
        assert_eq!(now.of(Identity::Client), old.of(Identity::Client));
        // An operator that starts anew goes on from there, and one that was stopped meanwhile learns of it.
        let secret = written(&now);
        for in_use in [None, Some(&behind), Some(&now)] {
            let users = Some(&Written::of(&secret));
            let known = Known {
                in_use,
                users,
                client: None,
            };
            assert!(Passwords::complete(known, &random(3)) == now, "{next:?}");
        }
        // An older Secret that somebody put back does not undo it.
        let (in_use, older) = (Some(&now), written(&behind));
        let known = Known {
            in_use,
            users: Some(&Written::of(&older)),
            client: None,
        };
        assert!(Passwords::complete(known, &random(3)) == now, "{next:?}");
        assert_eq!(now.keys_that_differ(&Written::of(&secret)), [""; 0]);
        behind = now;
    }
    assert!(behind.are_at_rest());
}

#[test]
fn what_is_told_of_a_change_has_no_password_in_it() {
    let mut now = Passwords::complete(Known::default(), &random(1));
    for next in &stages("clients")[..2] {
        now = now.at(next, &random(2), today());
        let shown = format!(
            "{now:?} {:?} {}",
            now.rotation(),
            now.fingerprint_at_dukes()
        );
        for who in Identity::ALL {
            for password in now.valid(who) {
                assert!(!shown.contains(&password[..8]), "{shown}");
            }
        }
    }
}

#[test]
fn clients_may_come_with_their_former_password_for_a_day() {
    let old = Passwords::complete(Known::default(), &random(1));
    let made = Passwords::complete(Known::default(), &random(2));
    let (old, new) = [&old, &made]
        .map(|it| it.of(Identity::Client).to_owned())
        .into();
    let mut passwords = Passwords::complete(Known::default(), &random(1));
    let both = [&new, &old].map(String::as_str);
    for (next, told) in stages("clients, too").iter().zip([&old, &new, &new, &new]) {
        passwords = passwords.at(next, &random(2), today());
        assert_eq!(passwords.of(Identity::Client), told);
        let valid: std::collections::BTreeSet<_> =
            passwords.valid(Identity::Client).into_iter().collect();
        assert_eq!(valid, both.into(), "{next:?}");
    }
    // Another change, which is not about clients, leaves them their day.
    let another = passwords.at(&stages("now")[0], &random(3), today());
    assert_eq!(another.valid(Identity::Client), both);
    let after = |hours| {
        let then = today() + std::time::Duration::from_hours(hours);
        passwords.clone().without_expired(then)
    };
    assert_eq!(after(23).valid(Identity::Client), both);
    assert_eq!(after(24).valid(Identity::Client), [new.as_str()]);
    let (users, known) = (written(&passwords), after(24));
    let known = Known {
        in_use: Some(&known),
        users: Some(&Written::of(&users)),
        client: None,
    };
    assert_eq!(
        Passwords::complete(known, &random(3)).valid(Identity::Client),
        [new.as_str()]
    );
}
