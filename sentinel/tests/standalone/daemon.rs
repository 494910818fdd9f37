//! Duke as a daemon among others: started, told to read again, and stopped by whoever looks after it.

use std::fs;
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::process::Command;

use duke_testkit::address::free_port;
use duke_testkit::wire::text;
use duke_testkit::{Folder, Process};

use crate::DUKE;
use crate::world::{ask, wait_for};

/// A folder for one Duke that has nothing to watch; gone with it.
struct Place {
    folder: Folder,
    port: u16,
}

impl Place {
    fn new(name: &str) -> Self {
        Self {
            folder: Folder::new(name),
            port: free_port(),
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Starts Duke with these lines, and with variables that an init system sets.
    fn start(&self, lines: &str, variables: &[String]) -> Process {
        let port = self.port;
        let dir = self.folder.display();
        let conf = self.path("sentinel.conf");
        let head = format!("port {port}\nbind 127.0.0.1\ndir {dir}\n");
        fs::write(&conf, head + lines).unwrap();
        let mut command = Command::new("env");
        Process::spawn(
            command.args(variables).arg(DUKE).arg(conf),
            Folder::kept(&self.folder),
        )
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        if let Ok(daemon) = fs::read_to_string(self.path("duke.pid")) {
            // A test that failed leaves nobody running.
            let end = format!("kill {}", daemon.trim());
            drop(Command::new("sh").args(["-c", &end]).status());
        }
    }
}

fn heard(socket: &UnixDatagram) -> String {
    let mut said = [0; 256];
    let length = socket.recv(&mut said).unwrap();
    String::from_utf8_lossy(&said[..length]).into_owned()
}

#[test]
fn systemd_hears_when_duke_is_ready_reads_again_and_stops() {
    let place = Place::new("systemd");
    let path = place.path("notify");
    let systemd = UnixDatagram::bind(&path).unwrap();
    systemd
        .set_read_timeout(Some(std::time::Duration::from_mins(1)))
        .unwrap();
    let users = place.path("users.acl");
    fs::write(&users, "user default on nopass ~* &* +@all\n").unwrap();
    let lines = format!(
        "supervised systemd\ndaemonize yes\naclfile {}\n",
        users.display()
    );
    let variable = format!("NOTIFY_SOCKET={}", path.display());
    let mut duke = place.start(&lines, &[variable]);
    assert!(heard(&systemd).starts_with("READY=1"));
    assert!(ask(place.port, &["PING"]).is_ok(), "it is ready indeed");

    fs::write(
        &users,
        "user default on nopass ~* &* +@all\nuser ops on >pw +@all\n",
    )
    .unwrap();
    duke.signal("HUP");
    assert!(heard(&systemd).starts_with("RELOADING=1\nMONOTONIC_USEC="));
    assert_eq!(heard(&systemd), "READY=1");
    wait_for("the new user to be known", || {
        ask(place.port, &["AUTH", "ops", "pw"]).is_ok()
    });
    duke.signal("TERM");
    assert_eq!(heard(&systemd), "STOPPING=1");
    assert!(duke.wait().success());
}

#[test]
fn who_goes_to_the_background_is_ready_when_the_command_returns() {
    let place = Place::new("background");
    let pidfile = place.path("duke.pid");
    let log = place.path("duke.log");
    let lines = format!(
        "daemonize yes\npidfile {}\nlogfile {}\n",
        pidfile.display(),
        log.display()
    );
    let mut first = place.start(&lines, &[]);
    assert!(first.wait().success());
    assert!(ask(place.port, &["PING"]).is_ok(), "it is ready indeed");
    let daemon = fs::read_to_string(&pidfile).unwrap();
    let words = fs::read_to_string(format!("/proc/{}/cmdline", daemon.trim())).unwrap();
    assert!(words.contains("sentinel.conf"), "{words}");
    // A second one finds the port taken, and says so with its status, too.
    let mut second = place.start(&lines, &[]);
    assert_eq!(second.wait().code(), Some(1));
    let said = fs::read_to_string(&log).unwrap();
    assert!(said.contains("Failed listening on port"), "{said}");
    assert_eq!(fs::read_to_string(&pidfile).unwrap(), daemon);

    // Whoever ends it need not be its parent.
    drop(ask(place.port, &["SHUTDOWN"]));
    wait_for("the daemon to leave nothing", || !pidfile.exists());
}

#[test]
fn a_command_that_was_taken_away_is_gone() {
    let place = Place::new("renamed");
    let lines = "rename-command SHUTDOWN \"\"\nrename-command ACL hidden-acl\n";
    let mut duke = place.start(lines, &[]);
    wait_for("Duke to answer", || ask(place.port, &["PING"]).is_ok());
    for words in [&["SHUTDOWN"][..], &["ACL", "WHOAMI"]] {
        let refusal = ask(place.port, words).unwrap_err().to_string();
        assert!(refusal.contains("unknown command"), "{refusal}");
    }
    let me = ask(place.port, &["hidden-acl", "WHOAMI"]).unwrap();
    assert_eq!(text(&me), "default");
    duke.signal("TERM");
    assert!(duke.wait().success());
    let mut wrong = place.start("rename-command SHUTDWON \"\"\n", &[]);
    assert_eq!(wrong.wait().code(), Some(1), "it would take nothing away");
}

#[test]
fn a_sentinel_conf_written_by_a_release_loads_and_is_rewritten_whole() {
    let released = include_str!("../fixtures/a6b0c5f1.sentinel.conf");
    let place = Place::new("released");
    let _duke = place.start(&format!("{released}bind 127.0.0.1\n"), &[]);
    wait_for("Duke to answer", || ask(place.port, &["PING"]).is_ok());
    let info = text(&ask(place.port, &["INFO", "sentinel"]).unwrap());
    assert!(
        info.contains("address=127.0.9.5:6379,slaves=1,sentinels=2"),
        "{info}"
    );
    ask(place.port, &["AUTH", "reader", "example"]).unwrap();
    ask(place.port, &["SENTINEL", "FLUSHCONFIG"]).unwrap();
    let rewritten = fs::read_to_string(place.path("sentinel.conf")).unwrap();
    for line in released.lines() {
        assert!(rewritten.lines().any(|kept| kept == line), "{line}");
    }
}
