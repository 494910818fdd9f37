//! Copies the agent's binary into a volume, from which the server's container runs it without a custom image.

use std::path::Path;
use std::{env, fs, io};

/// The file name of the copy.
const PROGRAM: &str = "duke-agent";

/// Copies this program into `folder`, and atomically replaces an existing copy.
///
/// # Errors
///
/// The copy cannot be written.
pub fn install(folder: &Path) -> io::Result<()> {
    let (copy, program) = (folder.join("copy"), folder.join(PROGRAM));
    fs::copy(env::current_exe()?, &copy)?;
    fs::rename(copy, program)
}
