//! The options of an import that apply to every kind of source.

/// What the user asked for.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Request<'a> {
    /// The name of the result, for sources that cannot supply one.
    pub(crate) name: &'a str,
    /// Whether each result is a standby of the deployment that it was converted from.
    pub(crate) follow: bool,
    /// Turns every source into a `ShardedPipeline` with this many shards.
    pub(crate) shards: Option<u16>,
    /// Whether a source with one server becomes a group of one pod.
    pub(crate) one_pod: bool,
    /// The memory limit in bytes, in place of the source's.
    pub(crate) memory: Option<u64>,
    /// The server image, in place of the source's.
    pub(crate) image: Option<&'a str>,
}
