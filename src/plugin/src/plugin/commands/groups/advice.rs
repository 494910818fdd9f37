//! The memory limit and the PVC size that would do for a data pod. Sizes are in bytes. Pure.

use crate::{
    api::{Pipeline, defaults::volume_for, share},
    plugin::cluster::capacity::Usage,
};

const GIB: u64 = 1 << 30;

/// How a group's `maxmemory` comes about, and what happens at it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sizing {
    share: Share,
    evicts: bool,
}

/// How `maxmemory` follows the memory limit.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Share {
    Default,
    Percent,
    /// A directive sets it, or there is none.
    Fixed,
    /// The data directory takes part of the limit.
    AfterFiles,
}

impl Sizing {
    /// Takes an effective Pipeline.
    pub(super) fn of(pipeline: &Pipeline) -> Self {
        let data = &pipeline.spec.pipeline;
        let status = pipeline.status.as_ref();
        let derived = status.and_then(|it| it.memory?.max_memory_bytes);
        let storage = data.storage.as_ref();
        let medium = storage.and_then(|it| it.empty_dir.as_ref()?.medium.as_deref());
        let share = if medium == Some("Memory") {
            Share::AfterFiles
        } else if derived.is_none() {
            Share::Fixed
        } else if data.memory.and_then(|it| it.max_memory_percent).is_some() {
            Share::Percent
        } else {
            Share::Default
        };
        let policy = data.directive("maxmemory-policy");
        Self {
            share,
            evicts: policy.is_some_and(|it| it != "noeviction"),
        }
    }

    /// The limit that holds the server's peak with the recommended headroom. `None` if a larger limit alone would not, or if
    /// the `maxmemory` of another limit cannot be predicted.
    pub(super) fn memory_limit(self, usage: &Usage) -> Option<u64> {
        let (peak, most, limit) = (usage.peak, usage.max_memory, usage.limit);
        let room = match most {
            0 => share::max_memory(limit, false),
            _ => most,
        };
        // A server that evicts keys is meant to be full.
        let fits = peak + peak / 4 <= room || (self.evicts && most > 0);
        let is_paced = limit > 0 && most > limit / 2 && most >= share::paced(limit);
        let needed = match self.share {
            Share::Fixed if most == 0 => Some(share::limit_for(peak, false)),
            Share::Fixed => fits.then(|| share::limit_holding(most.max(peak), false)),
            Share::Default | Share::Percent if most >= limit / 2 => {
                let is_default = self.share == Share::Default;
                Some(share::limit_for(peak, is_paced && is_default))
            }
            Share::Default | Share::Percent | Share::AfterFiles => None,
        };
        let present = (fits && limit > 0).then_some(limit);
        needed.into_iter().chain(present).min()
    }
}

/// The PVC size for a memory limit, with room for a second copy of the present files.
pub(super) fn volume_size(memory_limit: u64, files: u64) -> u64 {
    volume_for(memory_limit)
        .max(2 * files)
        .next_multiple_of(GIB)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::kubernetes::decode::Decode as _;

    /// Sizes are in mebibytes.
    fn advised(data: &Value, is_derived: bool, [peak, most, limit]: [u64; 3]) -> Option<u64> {
        let status = json!({ "memory": { "maxMemoryBytes": is_derived.then_some(most << 20) } });
        let object = json!({ "metadata": {}, "spec": { "pipeline": data }, "status": status });
        let usage = Usage {
            used: 1 << 20,
            peak: peak << 20,
            max_memory: most << 20,
            limit: limit << 20,
            files: None,
        };
        let sizing = Sizing::of(&Pipeline::decode_value(&object).unwrap());
        sizing.memory_limit(&usage).map(|it| it >> 20)
    }

    #[test]
    fn the_limit_holds_the_peak_with_headroom() {
        let plain = json!({});
        let cache = json!({ "config": { "maxmemory-policy": "allkeys-lru" } });
        let percent = |share: u8| json!({ "memory": { "maxMemoryPercent": share } });
        let in_memory = json!({ "storage": { "emptyDir": { "medium": "Memory" } } });
        for (case, data, is_derived, figures, expected) in [
            ("oversized", &plain, true, [130, 850, 1024], Some(256)),
            ("not paced", &plain, true, [130, 512, 1024], Some(512)),
            ("full", &plain, true, [400, 402, 512], Some(768)),
            ("small", &plain, true, [5, 66, 128], Some(128)),
            ("full cache", &cache, true, [402, 402, 512], Some(512)),
            ("empty cache", &cache, true, [5, 402, 512], Some(256)),
            ("no limit", &plain, false, [130, 0, 0], Some(512)),
            ("directive", &plain, false, [5, 400, 4096], Some(1024)),
            ("full directive", &plain, false, [400, 400, 4096], None),
            ("70%", &percent(70), true, [170, 179, 256], Some(512)),
            ("25%", &percent(25), true, [100, 256, 1024], Some(1024)),
            ("full 25%", &percent(25), true, [250, 256, 1024], None),
            ("files", &in_memory, true, [5, 600, 1024], Some(1024)),
        ] {
            assert_eq!(advised(data, is_derived, figures), expected, "{case}");
        }
    }

    #[test]
    fn a_volume_holds_its_files_twice() {
        assert_eq!(volume_size(GIB / 2, 0), 2 * GIB);
        assert_eq!(volume_size(GIB / 2, 3 * GIB + 1), 7 * GIB);
    }
}
