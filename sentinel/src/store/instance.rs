//! Ties a state file to the instance that wrote it, which the environment variable `DUKE_INSTANCE` names in managed mode.
//!
//! A Duke restored from a backup of another one would have its ID and its master, and send the restored group's clients to the
//! original group. A state is therefore ignored if both it and this process have an instance name, and the names differ. The name
//! is stored in a comment, so that earlier releases still read the file.

/// The environment variable that names this instance. It must stay the same across restarts.
const VARIABLE: &str = "DUKE_INSTANCE";
const PREFIX: &str = "# instance ";

/// The first line of the states that this instance writes; empty if it has no name.
#[derive(Debug, Default)]
pub(crate) struct Instance(String);

impl Instance {
    pub(crate) fn from_environment() -> Self {
        let name = std::env::var_os(VARIABLE).filter(|name| !name.is_empty());
        let line = name.map(|name| format!("{PREFIX}{}\n", name.as_encoded_bytes().escape_ascii()));
        Self(line.unwrap_or_default())
    }

    /// Whether this instance may use a state: true unless both have a name and the names differ.
    pub(crate) fn owns(&self, state: &str) -> bool {
        !state.starts_with(PREFIX) || state.starts_with(&self.0)
    }

    pub(super) fn label(&self, mut state: String) -> String {
        state.insert_str(0, &self.0);
        state
    }
}
