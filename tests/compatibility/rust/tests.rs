//! Tries the check on edits of a small library, with the installed rustdoc. These tests also notice a change of its format.

use std::{fs, path::Path, process::Command};

use super::{JSON_OUTPUT, Libraries, RUSTDOC, load};
use crate::surface::Surface;

const RELEASED: &str = "
pub fn parse(text: &str) -> Option<Spec> { None }
#[derive(Clone)]
pub struct Spec { pub replicas: u16, }
impl Spec { pub fn pods(&self) -> impl Iterator<Item = String> { std::iter::empty() } }
pub enum Phase { Ready, Failed { cause: String }, }
#[non_exhaustive]
pub enum Cause { Full, }
pub struct Client { pub port: u16, socket: u8, }
pub trait Store { fn read(&self); }
";

/// Runs rustdoc in a folder named `case`.
fn surface(case: &str, source: &str) -> Surface {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join("rust")
        .join(case);
    fs::create_dir_all(&folder).expect("the folder is created");
    fs::write(folder.join("shop.rs"), source).expect("the source is written");
    let output = Command::new(RUSTDOC)
        .args(JSON_OUTPUT.split(' '))
        .args([
            "--edition=2024",
            "--crate-type=lib",
            "--out-dir=.",
            "shop.rs",
        ])
        .current_dir(&folder)
        .output()
        .expect("rustdoc starts");
    assert!(output.status.success(), "{output:?}");
    Libraries(vec![load(&folder.join("shop.json"))]).surface()
}

fn breaks(case: &str, edits: &[(&str, &str)]) -> Vec<String> {
    let edited = edits
        .iter()
        .fold(RELEASED.to_owned(), |source, (old, new)| {
            assert_eq!(source.matches(old).count(), 1, "{old}");
            source.replace(old, new)
        });
    let released = Surface::parse(&surface(case, RELEASED).to_string());
    surface(case, &edited).breaks(&released)
}

#[test]
fn additions_and_reexported_moves_pass() {
    let edits = [
        (
            "pub fn parse(text:",
            "pub fn print() {} pub fn parse(renamed:",
        ),
        (
            "#[derive(Clone)]",
            "pub use spec::Spec; mod spec { #[derive(Clone, Debug)]",
        ),
        ("impl Spec {", "} impl Spec { pub fn new() {}"),
        ("Full,", "Full, Slow,"),
        ("socket: u8,", "socket: u32, pub host: String,"),
        ("fn read(&self);", "fn read(&self); fn list(&self) {}"),
    ];
    assert_eq!(breaks("additions", &edits), [""; 0]);
}

#[test]
fn removals_and_changed_types_fail_by_name() {
    let edits = [
        ("pub fn parse", "fn parse"),
        ("#[derive(Clone)]", ""),
        ("Item = String", "Item = u8"),
        ("pub port: u16", "pub port: u32"),
        ("socket: u8", "socket: std::cell::Cell<u8>"),
        ("Full,", ""),
    ];
    let expected = [
        "shop lost parse(&str)->Option<Spec>",
        "shop::Cause lost Full",
        "shop::Client lost +Sync",
        "shop::Client lost port:u16",
        "shop::Spec lost +Clone",
        "shop::Spec lost pods(&Self)->impl_Iterator<Item=String>",
    ];
    let mut found = breaks("removals", &edits);
    found.sort();
    assert_eq!(found, expected);
}

#[test]
fn additions_to_exhaustive_types_fail_by_name() {
    let edits = [
        ("Ready,", "Ready, Paused,"),
        ("cause: String", "cause: String, code: u8"),
        ("pub replicas: u16,", "pub replicas: u16, pub shards: u16,"),
        ("fn read(&self);", "fn read(&self); fn list(&self);"),
    ];
    let expected = [
        "full literal of shop::Phase::Failed now requires code",
        "full literal of shop::Spec now requires shards",
        "full match of shop::Phase now requires Paused",
        "shop::Store now requires list",
    ];
    assert_eq!(breaks("exhaustive", &edits), expected);
}

#[test]
fn closing_an_exhaustive_type_fails() {
    let edits = [
        ("pub replicas: u16,", "pub replicas: u16, cache: u8,"),
        ("pub enum Phase", "#[non_exhaustive] pub enum Phase"),
    ];
    let expected = [
        "full literal of shop::Spec was removed",
        "full match of shop::Phase was removed",
    ];
    assert_eq!(breaks("closed", &edits), expected);
}
