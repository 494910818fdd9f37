//! Lists the Valkey releases that can leave a pipelining client without a reply after a write pause.
//!
//! The agent does not pace writes on these releases, and the operator warns about their images.

/// Each affected series, with its first patch release that resumes a partly received command after it unblocks the client.
const FIXES: [((u32, u32), u32); 2] = [((9, 0), 6), ((9, 1), 2)];

/// Whether a release, given as its major and minor version and its patch number, is affected.
#[must_use]
pub fn release_hangs_clients(series: (u32, u32), patch: u32) -> bool {
    FIXES.iter().any(|it| it.0 == series && patch < it.1)
}

/// Whether the server that reports this `valkey_version` in `INFO` is affected.
#[must_use]
pub fn version_hangs_clients(version: &str) -> bool {
    let mut parts = version.splitn(3, '.').map(|it| it.parse().ok());
    match [(); 3].map(|()| parts.next().flatten()) {
        [Some(major), Some(minor), Some(patch)] => release_hangs_clients((major, minor), patch),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_affected_releases_hang_clients() {
        for version in ["9.0.0", "9.0.5", "9.1.1"] {
            assert!(version_hangs_clients(version), "{version}");
        }
        for version in ["", "9.0", "8.1.4", "9.0.6", "9.1.2", "9.1.10", "9.2.0"] {
            assert!(!version_hangs_clients(version), "{version}");
        }
    }
}
