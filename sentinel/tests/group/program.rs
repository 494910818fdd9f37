//! Finds the programs that the tests start.

use std::env;
use std::path::PathBuf;

/// The path of a program, given by path or by its name in `PATH`. Valkey stands in for Redis where a directory has only that.
pub(crate) fn find(program: &str) -> PathBuf {
    let names = [program.to_owned(), program.replace("redis-", "valkey-")];
    let path = env::var_os("PATH").unwrap_or_default();
    let mut candidates = env::split_paths(&path)
        .flat_map(|directory| names.each_ref().map(|name| directory.join(name)));
    candidates.find(|path| path.is_file()).unwrap_or_else(|| {
        panic!(
            "{program} is not in PATH. On Debian or Ubuntu: apt-get install redis-server redis-sentinel util-linux"
        )
    })
}
