//! Parses the command line, which is that of Redis Sentinel: `duke CONF [--sentinel] [--OPTION VALUE …]`.
//!
//! Each `--OPTION VALUE …` becomes a configuration line that is read after the file. For example, `--sentinel announce-ip 10.0.0.1`
//! is the line `sentinel announce-ip 10.0.0.1`. A bare `--sentinel` is ignored, because Duke is always a sentinel.

use std::path::PathBuf;

use duke_core::sentinel_conf::quote;
use thiserror::Error;

/// What the command line asks for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Arguments {
    /// Print the usage text.
    Help,
    /// Run with a configuration.
    Run {
        /// The configuration file.
        config: PathBuf,
        /// Further lines of configuration, in order.
        lines: Vec<String>,
    },
    /// Print the version.
    Version,
}

/// An invalid command line.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
pub enum ArgumentError {
    /// No configuration file was given.
    #[error("Sentinel needs config file on disk to save state. Exiting...")]
    NoConfig,
    /// A value before any option.
    #[error("'{0}' follows no option; options begin with --")]
    StrayValue(String),
}

/// The usage text.
pub const USAGE: &str = "Usage: duke CONF [--sentinel] [--OPTION VALUE ...]
       duke -h or --help
       duke -v or --version

Duke monitors Redis and Valkey servers and replaces a failed master. It speaks
the Sentinel protocol.

CONF is a sentinel.conf (standalone mode), or a file with a `duke group` line
(managed mode). Each --OPTION and its values are read as one more line of CONF:

  duke /etc/duke/duke.conf --sentinel announce-ip 10.0.0.1

Environment:
  DUKE_INSTANCE  In managed mode, a unique name that stays the same across
                 restarts. A state file written under another name is ignored.
";

/// Parses the arguments after the program's name.
///
/// # Errors
///
/// There is no configuration file, or a value belongs to no option.
pub fn parse(words: impl IntoIterator<Item = String>) -> Result<Arguments, ArgumentError> {
    let mut words = words.into_iter();
    let config = match words.next() {
        Some(word) if word == "-h" || word == "--help" => return Ok(Arguments::Help),
        Some(word) if word == "-v" || word == "--version" => return Ok(Arguments::Version),
        Some(word) if !word.starts_with("--") => PathBuf::from(word),
        _ => return Err(ArgumentError::NoConfig),
    };
    let mut lines: Vec<String> = Vec::new();
    for word in words {
        match (word.strip_prefix("--"), lines.last_mut()) {
            (Some(option), _) => lines.push(option.to_owned()),
            (None, Some(line)) => {
                line.push(' ');
                line.push_str(&quote(&word));
            }
            (None, None) => return Err(ArgumentError::StrayValue(word)),
        }
    }
    lines.retain(|line| !line.eq_ignore_ascii_case("sentinel"));
    Ok(Arguments::Run { config, lines })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Arguments, ArgumentError> {
        parse(line.split(' ').map(str::to_owned))
    }

    #[test]
    fn options_become_lines_of_configuration() {
        let expected = Arguments::Run {
            config: "/etc/duke/duke.conf".into(),
            lines: vec!["sentinel announce-ip 10.0.0.1".into(), "port 7000".into()],
        };
        let line = "/etc/duke/duke.conf --sentinel announce-ip 10.0.0.1 --sentinel --port 7000";
        assert_eq!(parsed(line), Ok(expected));
    }

    #[test]
    fn values_survive_the_grammar_of_a_line() {
        for word in ["", "a b", "q\"'\\", "ü\n", "plain"] {
            let line = quote(word);
            let words = duke_resp::split_words(line.as_bytes()).unwrap();
            assert_eq!(words, [word.as_bytes()], "{line}");
        }
    }

    #[test]
    fn a_configuration_file_is_needed() {
        assert_eq!(parsed("--sentinel"), Err(ArgumentError::NoConfig));
        assert_eq!(parse([]), Err(ArgumentError::NoConfig));
        assert_eq!(
            parsed("duke.conf 7"),
            Err(ArgumentError::StrayValue("7".into()))
        );
    }
}
