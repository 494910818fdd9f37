//! The size of the data directory. The free space does not show it, because a volume can share its file system with the node.

use std::fs::{self, DirEntry};
use std::path::Path;

/// The levels of subdirectories that count: the AOF's, also within data that was set aside.
const DEPTH: u8 = 3;

/// The bytes in all files below `folder`. Skips what cannot be read, such as `lost+found`, and follows no link.
pub(super) fn size(folder: &Path) -> u64 {
    size_within(folder, DEPTH)
}

fn size_within(folder: &Path, depth: u8) -> u64 {
    let of_entry = |entry: DirEntry| {
        let metadata = entry.metadata().ok()?;
        if metadata.is_dir() {
            Some(size_within(&entry.path(), depth.checked_sub(1)?))
        } else {
            Some(metadata.len())
        }
    };
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(of_entry).fold(0, u64::saturating_add)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_snapshot_and_the_aof_count() {
        let folder = std::env::temp_dir().join(format!("agent-files-{}", std::process::id()));
        let aof = folder.join("appendonlydir");
        fs::create_dir_all(&aof).unwrap();
        fs::write(aof.join("base"), "12345").unwrap();
        fs::write(folder.join("dump.rdb"), "123").unwrap();
        assert_eq!(size(&folder), 8);
        fs::remove_dir_all(&folder).unwrap();
        assert_eq!(size(&folder), 0);
    }
}
