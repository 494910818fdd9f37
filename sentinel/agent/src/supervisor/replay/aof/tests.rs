//! Splits of small AOFs, with a text in place of the server's snapshot.

use std::time::{Duration, UNIX_EPOCH};

use super::*;

const WRITTEN: Duration = Duration::from_secs(1_000_000);

/// Commands are separated by commas. One that begins with `#` or `*` stands as it is.
fn commands(text: &str) -> String {
    let command = |it: &str| {
        if it.starts_with(['#', '*']) {
            return it.to_owned();
        }
        let words = it
            .split(' ')
            .map(|word| format!("${}\r\n{word}\r\n", word.len()));
        format!(
            "*{}\r\n{}",
            it.split(' ').count(),
            words.collect::<String>()
        )
    };
    text.split(',')
        .filter(|it| !it.is_empty())
        .map(command)
        .collect()
}

fn aof(name: &str, increments: &[&str]) -> PathBuf {
    let folder = std::env::temp_dir().join(format!("agent-split-{name}-{}", std::process::id()));
    fs::create_dir_all(folder.join(LOG)).unwrap();
    let mut files = vec![("base".to_owned(), "old".to_owned())];
    let mut manifest = "file base seq 7 type b\n".to_owned();
    for (index, text) in increments.iter().enumerate() {
        files.push((format!("i{index}"), commands(text)));
        manifest = format!(
            "{manifest}file i{index} seq {} type i startoffset 5\n",
            index + 1
        );
    }
    for (name, text) in files.into_iter().chain([(LIST.to_owned(), manifest)]) {
        let mut file = File::create(folder.join(LOG).join(name)).unwrap();
        file.write_all(text.as_bytes()).unwrap();
        file.set_modified(UNIX_EPOCH + WRITTEN).unwrap();
    }
    folder
}

/// The AOF's commands.
fn rest(folder: &Path) -> String {
    let aof = Aof::read(folder).unwrap();
    let read = |it: &Entry| fs::read_to_string(aof.path(&it.name)).unwrap();
    aof.increments.iter().map(read).collect()
}

fn assert_split(name: &str, increments: &[&str], bytes: u64, [first, second]: [&str; 2]) {
    let folder = aof(name, increments);
    let part = Aof::read(&folder).unwrap().write_part(bytes).unwrap();
    let loaded = fs::read(folder.join(PART_FOLDER).join(PART)).unwrap();
    assert_eq!(
        loaded,
        [commands(first).as_bytes(), ENDING].concat(),
        "{name}"
    );
    assert_eq!(
        fs::read(folder.join(PART_FOLDER).join("base")).unwrap(),
        b"old"
    );
    fs::write(folder.join(SAVED_BASE), "new").unwrap();
    part.commit().unwrap();
    assert_eq!(rest(&folder), commands(second), "{name}");
    fs::write(folder.join(LOG).join("x.after-9.incr.aof"), "left").unwrap();
    let aof = Aof::read(&folder).unwrap().tidy().unwrap();
    assert_eq!(
        fs::read(aof.path(&aof.base.as_ref().unwrap().name)).unwrap(),
        b"new"
    );
    assert_eq!(last_written(&folder).unwrap(), Some(UNIX_EPOCH + WRITTEN));
    assert_eq!(
        fs::read_dir(aof.path("")).unwrap().count(),
        aof.increments.len() + 2
    );
    fs::remove_dir_all(folder).unwrap();
}

#[test]
fn an_aof_is_split_between_commands_and_keeps_its_database() {
    let long = format!("SELECT 2,SET k {}", "*".repeat(99_999));
    for (name, increments, bytes, first, second) in [
        (
            "plain",
            &["SELECT 3,SET a 1,SET b 2"][..],
            30,
            "SELECT 3,SET a 1",
            "SELECT 3,SET b 2",
        ),
        (
            "multi",
            &["MULTI,SELECT 1,SET a 1,EXEC,DEL a"],
            1,
            "MULTI,SELECT 1,SET a 1,EXEC",
            "SELECT 1,DEL a",
        ),
        (
            "files",
            &["SET a 1", "", "SET b 2,SET c 3", "DEL a"],
            30,
            "SET a 1,SET b 2",
            "SET c 3,DEL a",
        ),
        (
            "stamp",
            &["#TS:1\r\n,SET a 1,DEL a"],
            9,
            "#TS:1\r\n,SET a 1",
            "DEL a",
        ),
        (
            "torn",
            &["SET a 1,*2\r\n$3\r\nDE"],
            9,
            "SET a 1",
            "*2\r\n$3\r\nDE",
        ),
        (
            "long",
            &[&format!("{long},DEL k")],
            99,
            &long,
            "SELECT 2,DEL k",
        ),
    ] {
        assert_split(name, increments, bytes, [first, second]);
    }
}

#[test]
fn an_aof_stays_as_it_is_if_it_is_damaged_or_the_server_saved_nothing() {
    for (name, text) in [
        ("damaged", "SET a 1,*x\r\n,SET b 2,SET c 3"),
        ("short", "SET a 1,*1\r\n$99\r\nPING"),
        ("open", "SET a 1,MULTI,SET b 2,SET c 3"),
        ("unsaved", "SET a 1,SET b 2,SET c 3"),
    ] {
        let folder = aof(name, &[text]);
        let part = Aof::read(&folder).unwrap().write_part(30);
        assert!(part.and_then(Part::commit).is_err(), "{name}");
        assert_eq!(rest(&folder), commands(text), "{name}");
        fs::remove_dir_all(folder).unwrap();
    }
}

#[test]
fn each_hpersist_gets_a_distant_deadline_once_and_the_rest_stays() {
    let (near, persist) = ("HPEXPIREAT h 5 FIELDS 2 a b", "hpersist h FIELDS 2 a b");
    let (distant, torn) = (
        "HPEXPIREAT h 32503680000000 FIELDS 2 a b",
        "*5\r\n$8\r\nHPERSIST\r\n$1\r\nh",
    );
    let untouched = "SET hpersist 1,#TS:5\r\n";
    let last = format!("{near},{persist},MULTI,{persist},EXEC,DEL k,{torn}");
    let folder = aof("persisted", &[untouched, &last]);
    let expected =
        format!("{near},{distant},{persist},MULTI,{distant},{persist},EXEC,DEL k,{torn}");
    for _ in 0..2 {
        let aof = Aof::read(&folder).unwrap();
        aof.keep_persisted_fields().unwrap();
        let files = ["i0", "i1"].map(|name| fs::read_to_string(aof.path(name)).unwrap());
        assert_eq!(files, [commands(untouched), commands(&expected)]);
        assert_eq!(last_written(&folder).unwrap(), Some(UNIX_EPOCH + WRITTEN));
    }
    fs::remove_dir_all(folder).unwrap();
}
