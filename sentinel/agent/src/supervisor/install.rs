//! How this program gets into containers of other images: as a copy in a volume.

use std::path::Path;
use std::{env, fs, io};

/// The name under which the program is left.
const PROGRAM: &str = "duke-agent";

/// Leaves a copy of this program in `folder`. One that is there already is replaced, whole or not at all.
///
/// # Errors
///
/// When it cannot be written there.
pub fn install(folder: &Path) -> io::Result<()> {
    let (copy, program) = (folder.join("copy"), folder.join(PROGRAM));
    fs::copy(env::current_exe()?, &copy)?;
    fs::rename(copy, program)
}
