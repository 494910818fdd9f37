//! Temporary directories that remain after a failed test.

use std::ops::Deref;
use std::path::{self, Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::{env, fs, thread};

/// A directory with an absolute path.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    is_temporary: bool,
}

impl Folder {
    /// A new, empty temporary directory.
    pub fn new(name: &str) -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let (pid, number) = (std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let path = env::temp_dir().join(format!("duke-test-{name}-{pid}-{number}"));
        // A failed test with the same process ID may have left it.
        drop(fs::remove_dir_all(&path));
        Self::temporary(path)
    }

    /// Creates the directory if needed, and removes it on drop unless the test has failed.
    pub fn temporary(path: impl AsRef<Path>) -> Self {
        let mut folder = Self::kept(path);
        folder.is_temporary = true;
        folder
    }

    /// Creates the directory if needed, and never removes it.
    pub fn kept(path: impl AsRef<Path>) -> Self {
        let path = path::absolute(path).unwrap();
        if let Err(error) = fs::create_dir_all(&path) {
            panic!("cannot create {}: {error}", path.display());
        }
        Self {
            path,
            is_temporary: false,
        }
    }

    /// A subdirectory, which lasts as long as this one.
    #[must_use]
    pub fn child(&self, name: &str) -> Self {
        Self::kept(self.path.join(name))
    }

    /// The directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Creates or replaces a file atomically, as the kubelet does, and returns its path.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        let path = self.path.join(name);
        let draft = path.with_added_extension("draft");
        fs::write(&draft, content).unwrap();
        fs::rename(draft, &path).unwrap();
        path
    }

    /// The text of a file, or an empty string if it is missing.
    pub fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.path.join(name)).unwrap_or_default()).into_owned()
    }
}

impl Deref for Folder {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}

impl AsRef<Path> for Folder {
    fn as_ref(&self) -> &Path {
        &self.path
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if self.is_temporary && !thread::panicking() {
            drop(fs::remove_dir_all(&self.path));
        }
    }
}
