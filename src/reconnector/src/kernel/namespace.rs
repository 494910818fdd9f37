//! Runs code in the network namespace of a pod or of the node.

use std::{
    fs::{self, File},
    io,
    os::{fd::AsFd as _, unix::fs::MetadataExt as _},
    path::Path,
};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

/// The namespace of the main thread, which never leaves the node's.
const OF_NODE: &str = "/proc/self/ns/net";

/// An open network namespace. The handle keeps the namespace alive, so it is held for one sweep only.
#[derive(Debug)]
pub(crate) struct Namespace(File);

impl Namespace {
    pub(crate) fn of_node() -> io::Result<Self> {
        File::open(OF_NODE).map(Self)
    }

    /// The namespaces that are mounted in a directory, except the node's.
    pub(crate) fn all_in(directory: &Path) -> io::Result<Vec<Self>> {
        let node = fs::metadata(OF_NODE)?;
        let mut found = Vec::new();
        for entry in fs::read_dir(directory)? {
            // The runtime creates a plain file before it mounts a namespace, and removes both when the pod ends.
            let file = match File::open(entry?.path()) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                opened => opened?,
            };
            let metadata = file.metadata()?;
            if metadata.dev() == node.dev() && metadata.ino() != node.ino() {
                found.push(Self(file));
            }
        }
        Ok(found)
    }

    /// Runs `work` in this namespace, and returns the thread to the node's. A socket stays in the namespace that it was created in.
    pub(crate) fn run<T>(&self, work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let node = Self::of_node()?;
        self.enter()?;
        let outcome = work();
        node.enter()?;
        outcome
    }

    fn enter(&self) -> io::Result<()> {
        let network = Some(LinkNameSpaceType::Network);
        Ok(move_into_link_name_space(self.0.as_fd(), network)?)
    }
}
