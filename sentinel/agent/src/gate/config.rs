//! The gate's configuration file: a JSON object that the operator keeps in the data pods' ConfigMap.
//!
//! It is a file rather than an option so that a group can turn synchronous replication on or off without a restart.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use serde_json::Value;

use crate::status::gate::Mode;

/// The file's name, in the directory of `--followers`.
pub(super) const FILE: &str = "gate";
/// The default of `bufferBytes`.
const BUFFER_BYTES: usize = 32 << 20;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Config {
    pub(super) mode: Mode,
    pub(super) port: u16,
    /// Used only if the server has a TLS port.
    pub(super) tls_port: u16,
    /// How many replicas have to confirm a write if the Dukes have no count.
    pub(super) confirmations: usize,
    /// How much all connections together may buffer, beyond the little that each one always gets.
    pub(super) buffer_bytes: usize,
    /// A limit below the server's `maxclients`, for pods with little memory.
    pub(super) connections: usize,
}

impl Config {
    /// `None` if there is no such file.
    pub(super) fn read(file: &Path) -> io::Result<Option<Self>> {
        let failed = |why: &str| io::Error::other(format!("cannot read {}: {why}", file.display()));
        match fs::read_to_string(file) {
            Ok(text) => Self::parse(&text).map(Some).map_err(|why| failed(&why)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(failed(&error.to_string())),
        }
    }

    fn parse(text: &str) -> Result<Self, String> {
        let json: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
        let mode = json.get("mode").and_then(Value::as_str);
        Ok(Self {
            mode: mode
                .and_then(Mode::named)
                .ok_or("mode must be Passing, Holding or Exclusive")?,
            port: positive(&json, "port", None)?,
            tls_port: positive(&json, "tlsPort", None)?,
            confirmations: positive(&json, "confirmations", None)?,
            buffer_bytes: positive(&json, "bufferBytes", Some(BUFFER_BYTES))?,
            connections: positive(&json, "connections", Some(usize::MAX))?,
        })
    }

    pub(super) fn has_ports_of(&self, other: &Self) -> bool {
        (self.port, self.tls_port) == (other.port, other.tls_port)
    }
}

fn positive<T: TryFrom<u64>>(json: &Value, name: &str, default: Option<T>) -> Result<T, String> {
    let number = |value: &Value| value.as_u64().filter(|it| *it > 0)?.try_into().ok();
    let value = json.get(name).map_or(default, number);
    value.ok_or_else(|| format!("{name} must be a positive number"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str =
        r#"{"mode":"Holding","port":6381,"tlsPort":6382,"confirmations":1,"later":true}"#;

    #[test]
    fn limits_have_defaults_and_unknown_fields_are_ignored() {
        let config = Config::parse(GOOD).unwrap();
        assert_eq!((config.mode, config.port), (Mode::Holding, 6381));
        assert_eq!(config.buffer_bytes, BUFFER_BYTES);
    }

    /// The operator wrote it for three pods with a memory limit of 256Mi. Never regenerate it.
    #[test]
    fn a_released_file_loads_whole() {
        let expected = Config {
            mode: Mode::Exclusive,
            port: 6381,
            tls_port: 6382,
            confirmations: 1,
            buffer_bytes: 6_710_886,
            connections: 1638,
        };
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/e84b0af0");
        assert_eq!(Config::read(&folder.join(FILE)).unwrap(), Some(expected));
    }

    #[test]
    fn a_bad_value_is_refused_by_name() {
        for (good, bad, named) in [
            ("Holding", "Off", "mode"),
            ("6381", "70000", "port"),
            (
                r#""confirmations":1"#,
                r#""confirmations":0"#,
                "confirmations",
            ),
            ("}", "", "EOF"),
        ] {
            let error = Config::parse(&GOOD.replace(good, bad)).unwrap_err();
            assert!(error.contains(named), "{error}");
        }
    }
}
