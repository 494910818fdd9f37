//! The shape of the JSON that the plugin prints. It runs against a stub API server on loopback, which serves
//! `plugin_output.yaml`.

use std::{
    fs,
    io::{self, BufRead as _, BufReader, Write as _},
    net::{Ipv4Addr, TcpListener, TcpStream},
    path::Path,
    process::{self, Command},
    thread,
};

use serde_json::{Value, json};

use crate::{read, surface::Surface};

/// The commands that have `--output`.
const COMMANDS: [&str; 5] = ["backups", "explain", "fleet", "history", "status"];

pub(crate) fn add(surface: &mut Surface) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port is free");
    let server = format!("http://{}", listener.local_addr().expect("it is bound"));
    let replies = serde_saphyr::from_str(&read("tests/compatibility/plugin_output.yaml"));
    let replies: Value = replies.expect("the replies are YAML");
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            // The plugin reports a failed request.
            reply(&client, &replies).ok();
        }
    });
    let kubeconfig = json!({
        "clusters": [{ "name": "stub", "cluster": { "server": server } }],
        "contexts": [{ "name": "stub", "context": { "cluster": "stub", "namespace": "shop" } }],
        "current-context": "stub",
    });
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("kubeconfig-{}", process::id()));
    fs::write(&file, kubeconfig.to_string()).expect("the kubeconfig is written");
    for command in COMMANDS {
        let output = Command::new(env!("CARGO_BIN_EXE_kubectl-pipeline"))
            .args([command, "--output", "json", "--context", "stub"])
            .args((command != "fleet").then_some("demo"))
            .env_clear()
            .env("KUBECONFIG", &file)
            .output()
            .expect("the plugin starts");
        assert!(output.status.success(), "{command}: {output:?}");
        let printed = serde_json::from_slice(&output.stdout).expect("the plugin prints JSON");
        surface.add_shape(
            &format!("output of kubectl pipeline {command}"),
            "",
            &printed,
        );
    }
    fs::remove_file(file).expect("the kubeconfig is removed");
}

/// Answers one request with the reply that is named after the last segment of its path.
fn reply(mut client: &TcpStream, replies: &Value) -> io::Result<()> {
    let lines = BufReader::new(client).lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let path = head.first().and_then(|line| line.split([' ', '?']).nth(1));
    let (status, body) = match path.and_then(|it| replies.get(it.rsplit('/').next()?)) {
        Some(Value::String(text)) => ("200 OK", text.clone()),
        Some(body) => ("200 OK", body.to_string()),
        None => (
            "404 Not Found",
            json!({ "status": "Failure", "reason": "NotFound", "code": 404 }).to_string(),
        ),
    };
    write!(
        client,
        "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
}
