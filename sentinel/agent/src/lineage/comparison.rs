//! Compares the data files of this server with the data of a running master.

use std::path::Path;

use super::Lineage;
use super::snapshot::{SNAPSHOT, position};

impl Lineage {
    /// The furthest position that the files in `folder` are known to have reached. After a crash they can hold later writes.
    pub(crate) fn of_files(folder: &Path) -> Option<Self> {
        let mut found = Self::find(folder)?;
        if let Some(saved) = position(&folder.join(SNAPSHOT)) {
            let reached = found.reached.entry(saved.stream).or_default();
            *reached = saved.offset.max(*reached);
        }
        Some(found)
    }

    /// The lineage of the RDB file alone, if the server had an AOF and saved the same data to that file at shutdown.
    pub(crate) fn of_final_snapshot(folder: &Path) -> Option<Self> {
        let found = Self::find(folder).filter(|it| it.keeps_log && it.has_ended)?;
        let saved = position(&folder.join(SNAPSHOT))?;
        let is_final = found.streams.first() == Some(&saved.stream)
            && found.reached.get(&saved.stream) == Some(&saved.offset);
        is_final.then_some(Self {
            keeps_log: false,
            ..found
        })
    }

    /// Whether this is a master whose history includes the position of `other`.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        let shared = other.streams.first().filter(|it| self.streams.contains(it));
        let Some(stream) = shared.filter(|_| self.is_master) else {
            return false;
        };
        match self.reached.get(stream) {
            // This master wrote the whole stream.
            _ if self.streams.first() == Some(stream) => true,
            Some(reached) => Some(reached) >= other.reached.get(stream),
            // A server loses its offsets when it restarts from an AOF. The stream's own master may have had more.
            None => self.keeps_log && !other.is_master,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_master_covers_only_data_that_its_history_includes() {
        for (master, own, covers) in [
            ("master log a:5", "replica log a=9", true),
            ("master log b:20 a:9", "master log a=9", true),
            ("master log b:20 a:8", "replica log a=9", false),
            ("master log b:20", "replica log a=9", false),
            ("master log a:20", "master log b:9 a:5", false),
            ("replica log a:20", "replica log a:9", false),
            ("master log b:0 a", "replica log a:9", true),
            ("master log b:0 a", "master log a:9", false),
            ("master snapshots b:0 a", "replica snapshots a:9", false),
        ] {
            let [theirs, ours] = [master, own].map(|it| Lineage::parse(it).unwrap());
            assert_eq!(theirs.covers(&ours), covers, "{master} / {own}");
        }
    }
}
