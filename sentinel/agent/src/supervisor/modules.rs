//! Finds the modules that an image bundles. Its entry point would load them, but the agent runs in its place.

use std::ffi::OsString;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The server options that load every `*.so` file in `folders`. Fails if there are folders and none has a module.
pub(super) fn options(folders: &[PathBuf]) -> io::Result<Vec<OsString>> {
    let mut options = Vec::new();
    for folder in folders {
        let modules = list(folder).map_err(|error| {
            io::Error::other(format!(
                "cannot list modules in {}: {error}",
                folder.display()
            ))
        })?;
        options.extend(
            modules
                .into_iter()
                .flat_map(|it| ["--loadmodule".into(), it.into_os_string()]),
        );
    }
    if options.is_empty() && !folders.is_empty() {
        let folders: Vec<_> = folders.iter().map(|it| it.to_string_lossy()).collect();
        return Err(io::Error::other(format!(
            "no modules found in {}: use an image that bundles modules, or turn bundled modules off",
            folders.join(" or ")
        )));
    }
    Ok(options)
}

fn list(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut files = entries
        .map(|entry| Ok(entry?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    files.retain(|file| file.extension().is_some_and(|it| it == "so") && file.is_file());
    files.sort();
    Ok(files)
}
