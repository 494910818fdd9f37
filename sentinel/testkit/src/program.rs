//! Finds the programs that tests start.

use std::env;
use std::path::{self, Path, PathBuf};

/// The absolute path of a program, given by path or by its name in `PATH`. Valkey stands in for Redis where a directory has only that.
pub fn find(program: impl AsRef<Path>) -> PathBuf {
    let program = program.as_ref().to_str().unwrap();
    if program.contains('/') {
        return path::absolute(program).unwrap();
    }
    let path = env::var_os("PATH").unwrap_or_default();
    let found = env::split_paths(&path).find_map(|directory| find_in(&directory, program));
    found.unwrap_or_else(|| {
        panic!("{program} is not in PATH. On Debian or Ubuntu: apt-get install redis-server redis-sentinel util-linux")
    })
}

/// A program in this directory, or Valkey's equivalent of it.
pub fn find_in(directory: &Path, program: &str) -> Option<PathBuf> {
    let names = [program.to_owned(), program.replace("redis-", "valkey-")];
    let mut paths = names.into_iter().map(|name| directory.join(name));
    path::absolute(paths.find(|path| path.is_file())?).ok()
}

/// The `duke` binary that Cargo built for the running integration test.
pub fn duke() -> PathBuf {
    let next_to_deps = || env::current_exe().unwrap().with_file_name("../duke");
    env::var_os("CARGO_BIN_EXE_duke").map_or_else(next_to_deps, PathBuf::from)
}

/// The same for `duke-agent`.
pub fn agent() -> PathBuf {
    let next_to_deps = || env::current_exe().unwrap().with_file_name("../duke-agent");
    env::var_os("CARGO_BIN_EXE_duke-agent").map_or_else(next_to_deps, PathBuf::from)
}
