//! The one table of suites: what each runs, and how long it may take.

use std::time::Duration;

/// One suite: what runs, and how long it may take.
#[derive(Debug, Clone, Copy)]
pub(super) struct Suite {
    /// The name shown and accepted by `--only`.
    pub(super) name: &'static str,
    /// What cargo is told first: what several suites may have in common.
    runner: &'static str,
    /// What cargo is told after that.
    arguments: &'static str,
    /// Extra environment.
    pub(super) environment: &'static [(&'static str, &'static str)],
    /// After so many minutes it is stopped, also on a new machine, where everything is still to be built.
    pub(super) longest_minutes: u64,
    /// Whether the command is a test runner whose closing lines are added up.
    pub(super) counted: bool,
    /// When it runs.
    pub(super) turn: Turn,
}

/// When a suite runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Turn {
    /// After the one before it in the table.
    InOrder,
    /// The same, but only when asked for, by name or with `--long`. Its time does not count towards [`WHOLE`].
    Long,
    /// Beside those in order, whenever a core has nothing else to do, and to its end before a long one begins or a cluster
    /// comes up. Its minutes count from when it has the machine for itself. For what only computes: its outcome must not
    /// depend on the clock.
    Aside,
    /// The same without giving way: for what those aside need before they can use the time that others leave.
    Ahead,
}

impl Turn {
    /// Whether it runs at the same time as those in order.
    pub(super) const fn is_beside(self) -> bool {
        matches!(self, Self::Aside | Self::Ahead)
    }
}

impl Suite {
    /// The same, only when asked for.
    const fn long(self) -> Self {
        Self {
            turn: Turn::Long,
            ..self
        }
    }

    /// The same, in the time that others leave.
    const fn aside(self) -> Self {
        Self {
            turn: Turn::Aside,
            ..self
        }
    }

    /// The same, at once.
    const fn ahead(self) -> Self {
        Self {
            turn: Turn::Ahead,
            ..self
        }
    }

    /// The same, with variables of its own.
    const fn with(self, environment: &'static [(&'static str, &'static str)]) -> Self {
        Self {
            environment,
            ..self
        }
    }

    /// Whether it brings the cluster of the tests up.
    pub(super) fn needs_cluster(&self) -> bool {
        [CLUSTER_TESTS, CLUSTER_BENCH].contains(&self.runner)
    }

    /// Its command line, word by word.
    pub(super) fn words(&self) -> impl Iterator<Item = &'static str> {
        let program = match self.turn {
            Turn::InOrder | Turn::Long | Turn::Ahead => "cargo",
            Turn::Aside => "chrt --idle 0 cargo",
        };
        let parts = [program, self.runner, self.arguments].into_iter();
        parts.flat_map(str::split_whitespace)
    }
}

/// A command that counts as one check, passed when it succeeds.
const fn check(name: &'static str, longest_minutes: u64, arguments: &'static str) -> Suite {
    Suite {
        name,
        runner: "",
        arguments,
        environment: &[],
        longest_minutes,
        counted: false,
        turn: Turn::InOrder,
    }
}

/// A test runner, whose tests are counted.
const fn tests(name: &'static str, longest_minutes: u64, arguments: &'static str) -> Suite {
    Suite {
        counted: true,
        ..check(name, longest_minutes, arguments)
    }
}

/// A run of the simulator.
const fn simulate(name: &'static str, longest_minutes: u64, arguments: &'static str) -> Suite {
    Suite {
        runner: "run --release --package duke-sim --locked --",
        ..tests(name, longest_minutes, arguments)
    }
}

/// What runs tests on a real cluster.
const CLUSTER_TESTS: &str =
    "test --package integration --features cluster --locked --test cluster --";

/// Tests on a real cluster.
const fn cluster(name: &'static str, longest_minutes: u64, arguments: &'static str) -> Suite {
    Suite {
        runner: CLUSTER_TESTS,
        ..tests(name, longest_minutes, arguments)
    }
}

/// The same in their long form.
const fn long_stories(name: &'static str, longest_minutes: u64, arguments: &'static str) -> Suite {
    cluster(name, longest_minutes, arguments)
        .long()
        .with(&[("STORIES_LONG", "1")])
}

/// What measures on that cluster.
const CLUSTER_BENCH: &str = "testbed --cluster verify bench";

/// A measurement on a real cluster.
const fn cluster_bench(name: &'static str, longest_minutes: u64, arguments: &'static str) -> Suite {
    Suite {
        runner: CLUSTER_BENCH,
        ..check(name, longest_minutes, arguments).long()
    }
}

/// A measurement on loopback.
const fn bench(name: &'static str, longest_minutes: u64, arguments: &'static str) -> Suite {
    Suite {
        runner: "run --release --package duke-bench --locked --",
        ..check(name, longest_minutes, arguments).long()
    }
}

/// What all suites that are not long may take together on a new machine. With warm caches it is about half of that.
pub(super) const WHOLE: Duration = Duration::from_mins(75);

/// The one table of suites, in the order in which they run: cheap ones first.
pub(super) const SUITES: &[Suite] = &[
    check("packages", 5, "testbed packages"),
    check("format", 1, "fmt --all --check"),
    check("lint", 10, "lint"),
    tests("test", 25, "test --workspace --locked --no-fail-fast"),
    check("document", 5, "doc --workspace --no-deps --locked --quiet")
        .with(&[("RUSTDOCFLAGS", "-D warnings")]),
    check("dependencies", 10, "testbed policy"),
    check("build", 35, "testbed build"),
    check(
        "simulator-build",
        10,
        "build --release --package duke-sim --locked",
    )
    .ahead(),
    simulate("simulate", 15, "swarm --from 2000000 --seeds 10000").aside(),
    // Not last, since it uses one core only: what is left when the others are done is to use all.
    simulate("endure", 8, "endure --hours 24").aside(),
    simulate(
        "simulate-open",
        8,
        "swarm --open --from 2000000 --seeds 5000",
    )
    .aside(),
    simulate(
        "enumerate",
        10,
        "enumerate --deviations 2 --points 36 --reach 1",
    )
    .aside(),
    simulate(
        "simulate-long",
        300,
        "swarm --from 10000000 --seeds 1000000",
    )
    .long(),
    simulate(
        "simulate-open-long",
        300,
        "swarm --open --from 10000000 --seeds 1000000",
    )
    .long(),
    simulate(
        "enumerate-long",
        300,
        "enumerate --dukes 2,3 --nodes 2,3 --deviations 2 --points 100 --reach 10",
    )
    .long(),
    tests(
        "mishaps-long",
        60,
        "test --package duke-sim --locked --lib mishap::",
    )
    .long()
    .with(&[("MISHAPS", "100000..120000")]),
    tests(
        "partitions-long",
        45,
        "test --package duke-agent --locked --lib partitions:: -- --nocapture",
    )
    .long()
    .with(&[("PARTITIONED", "10000")]),
    tests(
        "disasters-long",
        20,
        "test --package pipeline-operator --locked --lib disasters:: -- --nocapture",
    )
    .long()
    .with(&[("DISASTERS", "100000")]),
    tests(
        "empty-restarts",
        15,
        "test --package duke --locked --test group back_empty",
    )
    .long()
    .with(&[("EMPTY_RESTARTS", "100")]),
    tests("upstream", 8, "testbed upstream"),
    tests("upstream-often", 20, "testbed upstream --times 3").long(),
    tests(
        "upstream-isolated",
        20,
        "testbed upstream --isolate --times 3",
    )
    .long(),
    tests("mixed", 5, "testbed mixed"),
    tests("nemesis", 8, "testbed nemesis"),
    // Two hundred of each class.
    tests(
        "nemesis-long",
        240,
        "testbed nemesis --runs 800 --seed 1000 --beside-stock --parallel 10",
    )
    .long(),
    tests(
        "nemesis-cuts",
        20,
        "testbed nemesis --runs 60 --scope cut-off --durability Bounded --beside-stock",
    )
    .long(),
    tests(
        "nemesis-hour",
        70,
        "testbed nemesis --runs 2 --scope steady --durability Bounded --minutes 60 --beside-stock",
    )
    .long(),
    tests(
        "nemesis-idle",
        70,
        "testbed nemesis --runs 2 --scope idle --durability Bounded --minutes 60",
    )
    .long(),
    tests("outages", 40, "testbed outages --others 20 --parallel 6").long(),
    tests("clients", 20, "testbed clients").long(),
    tests("clients-long", 40, "testbed clients --long").long(),
    tests("clients-tls", 20, "testbed clients --tls").long(),
    tests(
        "attack-release",
        30,
        "test --release --package duke --locked --test attack",
    )
    .long(),
    check("switchovers", 40, "testbed switchovers").long(),
    bench("stages", 60, "failover"),
    bench("deaths", 20, "scale --seconds 0 --rounds 9 --only duke"),
    bench(
        "starved",
        20,
        "scale --seconds 0 --starved 10 --patience 20 --rounds 3 --only duke",
    ),
    check("release", 90, "testbed release --twice").long(),
    check(
        "cluster-build",
        10,
        "test --package integration --features cluster --locked --test cluster --no-run",
    ),
    cluster("cluster", 37, "--test-threads=2"),
    long_stories(
        "stories-long",
        240,
        "--test-threads=2 --include-ignored --skip strikes:: --skip new_dukes::",
    ),
    long_stories("new-dukes", 10, "--include-ignored new_dukes::"),
    long_stories(
        "pod-moves",
        20,
        "--test-threads=1 --include-ignored strikes::moves:: strikes::forked::",
    ),
    long_stories(
        "pod-kills",
        45,
        "--test-threads=1 --include-ignored strikes::kills::",
    ),
    long_stories(
        "pod-deletions",
        90,
        "--test-threads=1 --include-ignored strikes::deletions::",
    ),
    long_stories("beside-stock", 45, "--include-ignored strikes::stock::"),
    cluster("nemesis-pods", 90, "--include-ignored strikes::nemesis::")
        .long()
        .with(&[("NEMESIS_SEED", "200"), ("NEMESIS_RUNS", "28")]),
    cluster_bench("bench", 40, "--rounds 8 --kills 20"),
];
