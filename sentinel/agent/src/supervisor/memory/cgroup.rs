//! Reads the container's memory cgroup, v1 or v2.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// Cgroup v1 reports no limit as a number above this.
const UNLIMITED: u64 = 1 << 62;
/// The files that count OOM kills in cgroup v1 and v2.
const EVENTS: [&str; 2] = ["memory.oom_control", "memory.events"];

/// One sample, in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Usage {
    /// Everything that the kernel cannot reclaim without swap.
    pub(super) used: u64,
    /// The part that is processes' private memory.
    pub(super) anonymous: u64,
    /// The part that is socket buffers. Cgroup v1 does not count them against the limit.
    pub(super) sockets: u64,
    pub(super) limit: u64,
}

impl Usage {
    pub(super) const fn free(self) -> u64 {
        self.limit.saturating_sub(self.used)
    }

    /// Interprets `memory.stat`. `number` reads another file of the cgroup.
    fn parse(stat: &str, number: impl Fn(&str) -> Option<u64>) -> Option<Self> {
        let (mut anonymous, mut limit, mut listed, mut kernel) = (None, None, None, None);
        let (mut shared, mut sockets, mut reclaimable, mut kernel_parts) = (0, 0, 0, 0);
        for (name, value) in stat.lines().filter_map(|line| line.split_once(' ')) {
            let bytes = || value.parse::<u64>().unwrap_or(0).min(UNLIMITED);
            match name {
                "anon" | "rss" => anonymous = Some(bytes()),
                "hierarchical_memory_limit" => limit = Some(bytes()),
                "active_anon" | "inactive_anon" | "unevictable" => {
                    *listed.get_or_insert(0) += bytes();
                }
                "shmem" => shared = bytes(),
                "sock" => sockets = bytes(),
                "kernel" => kernel = Some(bytes()),
                "slab_reclaimable" => reclaimable = bytes(),
                "kernel_stack" | "pagetables" | "percpu" | "slab_unreclaimable" => {
                    kernel_parts += bytes();
                }
                _ => {}
            }
        }
        let anonymous = anonymous?;
        let kernel = if limit.is_some() {
            // Cgroup v1 includes caches, so only as much counts as the page tables of a server and its fork explain.
            number("memory.kmem.usage_in_bytes").map_or(0, |it| it.min(anonymous / 256))
        } else {
            // The total exists since Linux 5.18.
            kernel.map_or(kernel_parts, |it| it.saturating_sub(reclaimable))
        };
        // Pages that an allocator has released with `MADV_FREE` are still anonymous, but on the lists of the page cache.
        let pages = (anonymous + shared).min(listed.unwrap_or(u64::MAX));
        Some(Self {
            used: pages + sockets + kernel,
            anonymous,
            sockets,
            limit: limit
                .or_else(|| number("memory.max"))
                .filter(|it| *it < UNLIMITED)?,
        })
    }
}

#[derive(Debug)]
pub(super) struct Cgroup(PathBuf);

impl Cgroup {
    /// The agent's own cgroup in the file system at `mount`.
    pub(super) fn find(mount: &Path) -> Option<Self> {
        let membership = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let has_events = |folder: &PathBuf| EVENTS.iter().any(|it| folder.join(it).exists());
        candidates(mount, &membership)
            .into_iter()
            .find(has_events)
            .map(Self)
    }

    /// `None` without a limit.
    pub(super) fn usage(&self) -> Option<Usage> {
        Usage::parse(&self.read("memory.stat")?, |file| self.number(file))
    }

    pub(super) fn oom_kills(&self) -> Option<u64> {
        EVENTS
            .iter()
            .find_map(|file| value(&self.read(file)?, "oom_kill"))
    }

    /// Whether reaching the limit may kill the whole container.
    pub(super) fn is_limit_fatal(&self) -> bool {
        let host = fs::read_to_string("/proc/meminfo").unwrap_or_default();
        is_limit_fatal(&host, |file| self.number(file))
    }

    fn number(&self, file: &str) -> Option<u64> {
        self.read(file)?.trim().parse().ok()
    }

    fn read(&self, file: &str) -> Option<String> {
        // These files report no size, and a growing buffer would take a system call for each doubling.
        let mut text = String::with_capacity(4096);
        File::open(self.0.join(file))
            .ok()?
            .read_to_string(&mut text)
            .ok()?;
        Some(text)
    }
}

/// The limit is not fatal if the kernel can swap, or is configured to kill only one process.
fn is_limit_fatal(meminfo: &str, number: impl Fn(&str) -> Option<u64>) -> bool {
    let is_at_most = |left, right| {
        number(left)
            .zip(number(right))
            .is_some_and(|(left, right)| left <= right)
    };
    let lacks_swap = value(meminfo, "SwapFree:").unwrap_or(0) == 0
        || is_at_most("memory.swap.max", "memory.swap.current")
        || is_at_most("memory.memsw.limit_in_bytes", "memory.limit_in_bytes");
    lacks_swap && number("memory.oom.group") != Some(0)
}

/// Where the cgroup can be, given `/proc/self/cgroup`. A container usually has its own cgroup mounted as the root.
fn candidates(mount: &Path, membership: &str) -> [PathBuf; 4] {
    let path = |prefix: &str| {
        let found = membership.lines().find_map(|line| line.split_once(prefix));
        found.map_or("", |(_, path)| path)
    };
    let v1 = mount.join("memory");
    [
        v1.join(path(":memory:/")),
        v1,
        mount.join(path("0::/")),
        mount.to_owned(),
    ]
}

fn value(text: &str, name: &str) -> Option<u64> {
    let mut pairs = text.lines().filter_map(|line| line.split_once(' '));
    let (_, rest) = pairs.find(|(key, _)| *key == name)?;
    rest.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unreclaimable_memory_is_used() {
        let (v1, v2) = ("memory.kmem.usage_in_bytes 500", "memory.max 9000");
        for (stat, files, expected) in [
            ("anon 1000\nfile 7000\nshmem 200\nsock 30", v2, Some(1230)),
            (
                "anon 1000\nkernel 90\npagetables 5\nslab_reclaimable 70",
                v2,
                Some(1020),
            ),
            (
                "anon 1000\npagetables 5\nslab_unreclaimable 9\nslab_reclaimable 70",
                v2,
                Some(1014),
            ),
            (
                "anon 1000\nactive_anon 100\ninactive_anon 500\nunevictable 1",
                v2,
                Some(601),
            ),
            ("anon 1000", "memory.max max", None),
            (
                "rss 2560\ncache 5000\nhierarchical_memory_limit 9000",
                v1,
                Some(2570),
            ),
            (
                "rss 2560\nhierarchical_memory_limit 9223372036854771712",
                v1,
                None,
            ),
            ("", v2, None),
        ] {
            let usage = Usage::parse(stat, |file| value(files, file));
            assert_eq!(usage.map(|it| it.used), expected, "{stat}");
        }
    }

    #[test]
    fn swap_and_single_process_kills_make_the_limit_survivable() {
        for (swap, files, expected) in [
            (0, "", true),
            (0, "memory.oom.group 1\nmemory.swap.max max", true),
            (0, "memory.oom.group 0", false),
            (9, "memory.swap.max max\nmemory.swap.current 0", false),
            (9, "memory.swap.max 5\nmemory.swap.current 4", false),
            (9, "memory.swap.max 0\nmemory.swap.current 0", true),
            (
                9,
                "memory.memsw.limit_in_bytes 5\nmemory.limit_in_bytes 5",
                true,
            ),
            (9, "memory.limit_in_bytes 5", false),
        ] {
            let meminfo = format!("SwapFree:     {swap} kB\n");
            assert_eq!(
                is_limit_fatal(&meminfo, |file| value(files, file)),
                expected,
                "{files}"
            );
        }
    }

    #[test]
    fn the_own_cgroup_comes_before_the_root() {
        let found = candidates(Path::new("/c"), "4:memory:/pod/a\n0::/pod/b\n");
        assert_eq!(
            found,
            ["/c/memory/pod/a", "/c/memory", "/c/pod/b", "/c"].map(PathBuf::from)
        );
    }
}
