//! `pipeline-mover logins` at a source that grants the link more or fewer `ACL` commands.

use std::io::Write as _;
use std::process::{Command, Stdio};

use pipeline_mover_api::link::{LoginMethod, LoginReport, Verdict};
use serde_json::json;

use crate::fixture::{Link, Server};

fn report(link: &Link) -> LoginReport {
    let mut command = Command::new(env!("CARGO_BIN_EXE_pipeline-mover"));
    command.args(["logins", "--config", "config"]);
    command.current_dir(&link.process.folder);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
    let standby = json!({
        "default": ["canary-d"], "same": ["canary-new", "canary-s"], "other": ["canary-x"], "two": ["canary-1"],
    });
    let mut stdin = child.stdin.take().unwrap();
    stdin.write_all(standby.to_string().as_bytes()).unwrap();
    drop(stdin);
    let output = child.wait_with_output().unwrap();
    let printed = String::from_utf8([output.stdout.as_slice(), &output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{printed}");
    assert!(!printed.contains("canary"), "{printed}");
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn the_standbys_passwords_are_checked_as_far_as_the_source_allows() {
    let master = Server::start("");
    for user in [
        "dr on >canary-dr +info +acl|list +acl|users",
        "same on >canary-s",
        "other on >canary-o",
        "two on >canary-1 >canary-2",
        "disabled off >canary-o",
        "config/databases=16 off",
    ] {
        master.run(&format!("ACL SETUSER {user}"));
    }
    let mut link = Link::start(master.as_source());
    let username = link.process.file("username", "dr");
    let password = link.process.file("password", "canary-dr");
    link.configure(|config| {
        config.source.access.username_file = Some(username);
        config.source.access.password_files = vec![password];
    });
    let mut users = [
        ("default", Verdict::NoPassword),
        ("dr", Verdict::Missing),
        ("other", Verdict::Rejected),
        ("same", Verdict::Accepted),
        ("two", Verdict::Partial),
    ]
    .map(|(name, verdict)| (name.to_owned(), verdict))
    .to_vec();
    let expect = |method: LoginMethod, users: &[(String, Verdict)]| {
        let users = users.iter().cloned().collect();
        assert_eq!(report(&link), LoginReport { method, users });
    };
    expect(LoginMethod::Hashes, &users);

    master.run("ACL SETUSER dr -acl|list");
    users[4].1 = Verdict::Accepted;
    users.push(("disabled".to_owned(), Verdict::Missing));
    expect(LoginMethod::AllUsers, &users);

    master.run("ACL SETUSER dr -acl|users");
    master.run("ACL SETUSER default >canary-other");
    let default = [("default".to_owned(), Verdict::Rejected)];
    expect(LoginMethod::DefaultUser, &default);
}
