//! Computes the default `maxmemory` for a container's memory limit, and the limit that a dataset needs. Sizes are in bytes.
//!
//! A server is "paced" if its agent delays writes during forks. That bounds copy-on-write, so more of the limit can hold data.

const MIB: u64 = 1 << 20;
/// The memory that a paced server reserves in addition to an eighth of its limit. It covers the server's and the agent's
/// own use, and the minimum that a fork needs to make progress.
const RESERVE_FIXED: u64 = 46 * MIB;
/// The smallest recommended limit. Larger ones are multiples of it.
const STEP: u64 = 256 * MIB;

/// `maxmemory` for a server that may use `usable` bytes, and whose agent delays writes during forks.
#[must_use]
pub fn paced(usable: u64) -> u64 {
    let reserve = (RESERVE_FIXED + usable / 8).max(usable / 6);
    usable.saturating_sub(reserve) / MIB * MIB
}

/// The default `maxmemory` of a limit. Without pacing, a fork can copy all of the data.
#[must_use]
pub fn max_memory(limit: u64, is_paced: bool) -> u64 {
    (limit / 2).max(if is_paced { paced(limit) } else { 0 })
}

/// The smallest recommended limit whose default `maxmemory` holds `bytes` plus the replication backlog.
#[must_use]
pub fn limit_holding(bytes: u64, is_paced: bool) -> u64 {
    let mut limit = bytes.max(1).next_multiple_of(STEP);
    while max_memory(limit, is_paced) - limit / 32 < bytes {
        limit += STEP;
    }
    limit
}

/// The recommended limit for a dataset that cannot be evicted. It leaves room to grow before the first memory warning.
#[must_use]
pub fn limit_for(dataset: u64, is_paced: bool) -> u64 {
    limit_holding(dataset + dataset / 4, is_paced)
}

/// A size as a Kubernetes quantity, rounded up to whole mebibytes.
#[must_use]
pub fn quantity(bytes: u64) -> String {
    match bytes.div_ceil(MIB) {
        size if size.is_multiple_of(1024) => format!("{}Gi", size / 1024),
        size => format!("{size}Mi"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_advised_limit_keeps_its_dataset_below_the_warning_at_85_percent() {
        for is_paced in [false, true] {
            for dataset in (0..20_000).step_by(7).map(|it| it * MIB) {
                let limit = limit_for(dataset, is_paced);
                let used = dataset + limit / 32;
                assert!(used < max_memory(limit, is_paced) / 100 * 85, "{dataset}");
            }
        }
        let limits = [0, 130, 140, 2000].map(|it| quantity(limit_for(it * MIB, true)));
        assert_eq!(limits, ["256Mi", "256Mi", "512Mi", "3328Mi"]);
    }
}
