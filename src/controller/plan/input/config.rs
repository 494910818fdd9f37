//! The configuration that servers and Dukes should have.

/// The file as the spec wants it.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ConfigFile {
    /// The text.
    pub text: String,
    /// The names of the custom directives in it that running servers take.
    pub live: String,
}
