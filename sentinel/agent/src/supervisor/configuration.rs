//! Finds out whether the user has set a directive, in the server's arguments or in its configuration files.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Bounds a loop of `include` lines.
const DEPTH_MAX: usize = 8;

/// Whether a server with these `arguments` has one of these `names` set.
///
/// # Errors
///
/// When a configuration file cannot be read.
pub(super) fn sets(arguments: &[OsString], names: &[&str]) -> io::Result<bool> {
    let mut options = arguments
        .iter()
        .filter_map(|word| word.to_str()?.strip_prefix("--"));
    if options.any(|option| is_one_of(option, names)) {
        return Ok(true);
    }
    match arguments.first() {
        Some(file) if !file.to_string_lossy().starts_with('-') => {
            file_sets(Path::new(file), names, DEPTH_MAX)
        }
        Some(_) | None => Ok(false),
    }
}

fn is_one_of(word: &str, names: &[&str]) -> bool {
    names.iter().any(|name| name.eq_ignore_ascii_case(word))
}

fn file_sets(path: &Path, names: &[&str], depth: usize) -> io::Result<bool> {
    let depth = depth.checked_sub(1).ok_or(io::ErrorKind::InvalidData)?;
    for line in String::from_utf8_lossy(&fs::read(path)?).lines() {
        let Some((name, value)) = line.trim().split_once(char::is_whitespace) else {
            continue;
        };
        if is_one_of(name, names) {
            return Ok(true);
        }
        if name.eq_ignore_ascii_case("include") {
            for included in expand(value.trim().trim_matches(['"', '\''])) {
                if file_sets(&included, names, depth)? {
                    return Ok(true);
                }
            }
        }
    }
    Ok(false)
}

/// The files that match a path with at most one `*` in its last component.
fn expand(pattern: &str) -> Vec<PathBuf> {
    let (folder, name) = pattern.rsplit_once('/').unwrap_or((".", pattern));
    let Some((prefix, suffix)) = name.split_once('*') else {
        return vec![pattern.into()];
    };
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let matching = entries.filter(|entry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        name.starts_with(prefix) && name.ends_with(suffix)
    });
    matching.map(|entry| entry.path()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directive_is_found_in_arguments_and_included_files() {
        let folder = std::env::temp_dir().join(format!("agent-includes-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        let home = folder.display();
        for (name, text) in [
            ("plain", format!("# save 1 1\ninclude {home}/none/*.conf\n")),
            ("direct", format!("include \"{home}/a.conf\"\n")),
            ("pattern", format!("include {home}/*.conf\n")),
            ("loop", format!("include {home}/loop\n")),
            ("a.conf", "  SAVE 1 1\n".to_owned()),
        ] {
            fs::write(folder.join(name), text).unwrap();
        }
        for (line, expected) in [
            (format!("{home}/plain --port 1"), Some(false)),
            (format!("{home}/plain --save 1"), Some(true)),
            (format!("{home}/direct"), Some(true)),
            (format!("{home}/pattern"), Some(true)),
            (format!("{home}/loop"), None),
            (format!("{home}/missing"), None),
            ("--port 1".to_owned(), Some(false)),
        ] {
            let arguments: Vec<OsString> = line.split(' ').map(OsString::from).collect();
            assert_eq!(sets(&arguments, &["save"]).ok(), expected, "{line}");
        }
        fs::remove_dir_all(&folder).unwrap();
    }
}
