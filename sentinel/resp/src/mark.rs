//! Marks a size, such as `maxmemory`, as set by the agent: the value is one byte above a whole mebibyte.
//!
//! The agent changes some sizes for a while, and restores them itself. The operator would revert a value that differs from the
//! spec, so it leaves marked ones to the agent. The mark is part of the value, and therefore needs no other shared state.

const MIB: u64 = 1 << 20;

/// Rounds a size down to a whole mebibyte, and adds the one-byte mark.
#[must_use]
pub const fn marked(bytes: u64) -> u64 {
    (bytes / MIB).saturating_mul(MIB).saturating_add(1)
}

/// Whether a size carries the agent's mark.
#[must_use]
pub const fn is_marked(bytes: u64) -> bool {
    bytes % MIB == 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_marked_size_is_recognised() {
        assert_eq!(marked(3 * MIB + 77), 3 * MIB + 1);
        for bytes in [0, MIB, 100_000_000, u64::MAX] {
            assert!(!is_marked(bytes) && is_marked(marked(bytes)), "{bytes}");
        }
    }
}
