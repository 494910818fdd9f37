//! Private keys with a pass phrase, as OpenSSL encrypts them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use duke_testkit::authority::{Authority, Identity};
use duke_testkit::{Folder, address::free_port, server::CONFIG, wire::texts};

use crate::place::{ask, start};
use crate::{DUKE, lonely, pong};

/// It has what a configuration file needs quotes for.
const PHRASE: &str = "hunter \\ 2";

/// Runs a command of `openssl` without a file, which gets pass phrases by options.
fn openssl(arguments: &[&str]) {
    let run = Command::new("openssl").args(arguments).output();
    let run = run.expect("openssl (Debian package openssl) must be installed to run this test");
    assert!(run.status.success(), "{arguments:?}: {run:?}");
}

/// Encrypts a key beside itself, by a command of `openssl` and its options.
fn encrypted(key: &Path, name: &str, command: &[&str]) -> PathBuf {
    let to = key.with_extension(name);
    let phrase = format!("pass:{PHRASE}");
    let files = ["-in", key.to_str().unwrap(), "-out", to.to_str().unwrap()];
    openssl(&[command, &files, &["-passout", &phrase]].concat());
    to
}

fn with_crlf(path: &Path) {
    let text = fs::read_to_string(path).unwrap();
    fs::write(path, text.replace('\n', "\r\n")).unwrap();
}

#[test]
fn encrypted_keys_are_opened_and_their_phrases_kept() {
    let folder = Folder::new("phrase");
    let own = Authority::new(&folder.join("own"));
    let client = own.client(Some(&own.identity("client")));
    let [server, caller] = ["server", "caller"].map(|name| own.identity(name));
    let pkcs8 = ["pkcs8", "-topk8"].as_slice();
    for (name, options) in [
        ("usual", [].as_slice()),
        ("des3", &["-v2", "des3"]),
        ("sha1", &["-v2", "aes-128-cbc", "-v2prf", "hmacWithSHA1"]),
        ("scrypt", &["-scrypt", "-scrypt_N", "1024"]),
    ] {
        let key = encrypted(&server.key, name, &[pkcs8, options].concat());
        with_crlf(&key);
        let certificate = server.certificate.clone();
        let lines = format!(
            "{}tls-key-file-pass \"hunter \\\\ 2\"\ntls-replication yes\n\
             tls-client-cert-file {}\ntls-client-key-file {}\ntls-client-key-file-pass 'hunter \\ 2'\n",
            own.directives(&Identity { certificate, key }),
            caller.certificate.display(),
            encrypted(&caller.key, name, pkcs8).display(),
        );
        let (duke, port) = lonely(&folder, name, &lines);
        assert!(pong(port, &client), "{name}");
        ask(port, &client, &["SENTINEL", "FLUSHCONFIG"]).unwrap();
        let kept = duke.folder.read(CONFIG);
        assert!(kept.contains(&lines), "{name}: {kept}");
        for question in [&["INFO"][..], &["SENTINEL", "CONFIG", "GET", "*"]] {
            let answer = texts(&ask(port, &client, question).unwrap()).concat();
            assert!(!answer.contains("hunter"), "{name}: {answer}");
        }
        let said = duke.log();
        assert!(!said.contains("hunter"), "{name}: {said}");
    }
}

#[test]
fn a_key_that_cannot_be_opened_ends_the_start_and_tells_no_phrase() {
    let folder = Folder::new("locked");
    let own = Authority::new(&folder.join("own"));
    let Identity { certificate, key } = own.identity("server");
    let locked = encrypted(&key, "locked", &["pkcs8", "-topk8"]);
    let oldest = encrypted(&key, "oldest", &["ec", "-aes256"]);
    let older = encrypted(&key, "older", &["pkcs8", "-topk8", "-v1", "PBE-SHA1-3DES"]);
    let foreign = encrypted(&key, "foreign", &["pkcs8", "-topk8", "-v2", "aria-256-cbc"]);
    let cut = key.with_extension("cut");
    let text = fs::read_to_string(&locked).unwrap();
    fs::write(&cut, &text[..text.len() / 2]).unwrap();
    let command = "openssl pkcs8 -topk8 -v2 aes-256-cbc -in";
    for (name, key, phrase, expected) in [
        (
            "none",
            &locked,
            "",
            "set its pass phrase with tls-key-file-pass",
        ),
        (
            "wrong",
            &locked,
            "hunter 3",
            "is not that of the private key",
        ),
        ("cut", &cut, "hunter 3", "holds no private key"),
        ("oldest", &oldest, "hunter 3", command),
        ("older", &older, "hunter 3", command),
        ("foreign", &foreign, "hunter 3", command),
        // As many words as there are: not the phrase, but a line that cannot be read.
        ("bare", &locked, "\" hunter", "Unbalanced quotes"),
    ] {
        let (certificate, key) = (certificate.clone(), key.clone());
        let conf = format!(
            "port 0\ntls-port {}\n{}tls-key-file-pass \"{phrase}\"\n",
            free_port(),
            own.directives(&Identity { certificate, key })
        );
        let mut duke = start(DUKE, &folder, name, &conf);
        assert_eq!(duke.wait().code(), Some(1), "{name}");
        let said = duke.log();
        assert!(said.contains(expected), "{name}: {said}");
        assert!(!said.contains("hunter"), "{name}: {said}");
    }
}

#[test]
fn the_command_that_is_named_converts_an_old_key() {
    let folder = Folder::new("converted");
    let own = Authority::new(&folder.join("own"));
    let client = own.client(Some(&own.identity("client")));
    let Identity { certificate, key } = own.identity("server");
    let old = Identity {
        certificate: certificate.clone(),
        key: encrypted(&key, "old", &["ec", "-aes256"]),
    };
    let conf = format!("port 0\ntls-port {}\n{}", free_port(), own.directives(&old));
    let mut duke = start(DUKE, &folder, "old", &conf);
    assert_eq!(duke.wait().code(), Some(1));
    let said = duke.log();
    let command = said.split('"').find(|part| part.starts_with("openssl"));
    // Whoever types it is asked for the phrases.
    let phrases = "-passin \"pass:$PHRASE\" -passout \"pass:$PHRASE\"";
    let typed = Command::new("sh")
        .args(["-c", &format!("{} {phrases}", command.unwrap())])
        .env("PHRASE", PHRASE)
        .output();
    let typed = typed.unwrap();
    assert!(typed.status.success(), "{typed:?}");
    let new = Identity {
        certificate,
        key: key.with_extension("old.new"),
    };
    let lines = format!("{}tls-key-file-pass 'hunter \\ 2'\n", own.directives(&new));
    let (_duke, port) = lonely(&folder, "new", &lines);
    assert!(pong(port, &client));
}
