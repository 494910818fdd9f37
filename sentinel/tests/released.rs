//! Command lines that a release accepted keep their meaning. Add lines, and change none.

#![cfg(test)]

use duke::argument::{self, Arguments, USAGE};

fn run(config: &str, lines: &[&str]) -> Arguments {
    Arguments::Run {
        config: config.into(),
        lines: lines.iter().map(|&line| line.to_owned()).collect(),
    }
}

#[test]
fn the_command_line_of_85a70445_is_accepted() {
    for (line, expected) in [
        ("-h", Arguments::Help),
        ("--help", Arguments::Help),
        ("-v", Arguments::Version),
        ("--version", Arguments::Version),
        ("duke.conf", run("duke.conf", &[])),
        ("sentinel.conf --sentinel", run("sentinel.conf", &[])),
        (
            "duke.conf --sentinel announce-ip 10.0.0.1 --port 26379",
            run(
                "duke.conf",
                &["sentinel announce-ip 10.0.0.1", "port 26379"],
            ),
        ),
    ] {
        let parsed = argument::parse(line.split(' ').map(str::to_owned));
        assert_eq!(parsed, Ok(expected), "duke {line}");
    }
    assert!(USAGE.contains("DUKE_INSTANCE"));
}
