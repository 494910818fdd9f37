//! Finds the value of a directive, in the server's arguments or in its configuration files.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Bounds a loop of `include` lines.
const DEPTH_MAX: usize = 8;

/// The last value that a server with these `arguments` gets for one of these `names`.
///
/// # Errors
///
/// When a configuration file cannot be read.
pub(super) fn value(arguments: &[OsString], names: &[&str]) -> io::Result<Option<String>> {
    let is_option = |word: &OsString| {
        let option = word.to_str().and_then(|word| word.strip_prefix("--"));
        option.is_some_and(|option| is_one_of(option, names))
    };
    if let Some(index) = arguments.iter().rposition(is_option) {
        let value = arguments.get(index + 1).map(|it| it.to_string_lossy());
        return Ok(Some(value.unwrap_or_default().into_owned()));
    }
    match arguments.first() {
        Some(file) if !file.to_string_lossy().starts_with('-') => {
            value_in_file(Path::new(file), names, DEPTH_MAX)
        }
        Some(_) | None => Ok(None),
    }
}

fn is_one_of(word: &str, names: &[&str]) -> bool {
    names.iter().any(|name| name.eq_ignore_ascii_case(word))
}

fn value_in_file(path: &Path, names: &[&str], depth: usize) -> io::Result<Option<String>> {
    let depth = depth.checked_sub(1).ok_or(io::ErrorKind::InvalidData)?;
    for line in String::from_utf8_lossy(&fs::read(path)?).lines().rev() {
        let Some((name, value)) = line.trim().split_once(char::is_whitespace) else {
            continue;
        };
        let value = value.trim().trim_matches(['"', '\'']);
        if is_one_of(name, names) {
            return Ok(Some(value.to_owned()));
        }
        if name.eq_ignore_ascii_case("include") {
            let mut files = expand(value);
            files.sort();
            for included in files.iter().rev() {
                if let Some(value) = value_in_file(included, names, depth)? {
                    return Ok(Some(value));
                }
            }
        }
    }
    Ok(None)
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
            ("a.conf", "save 2 2\n  SAVE \"1 1\"\n".to_owned()),
        ] {
            fs::write(folder.join(name), text).unwrap();
        }
        for (line, expected) in [
            (format!("{home}/plain --port 1"), Some(None)),
            (format!("{home}/direct --save 3"), Some(Some("3"))),
            (format!("{home}/direct"), Some(Some("1 1"))),
            (format!("{home}/pattern"), Some(Some("1 1"))),
            (format!("{home}/loop"), None),
            (format!("{home}/missing"), None),
            ("--port 1".to_owned(), Some(None)),
        ] {
            let arguments: Vec<OsString> = line.split(' ').map(OsString::from).collect();
            let found = value(&arguments, &["save"]).ok();
            assert_eq!(found.as_ref().map(Option::as_deref), expected, "{line}");
        }
        fs::remove_dir_all(&folder).unwrap();
    }
}
