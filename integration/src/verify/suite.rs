//! The one table of suites: what each runs, and how long it may take.

use super::test_list::{Entry, entries};

/// One suite: what runs, and how long it may take.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub(super) struct Suite {
    /// The name shown and accepted by `--only`.
    pub(super) name: &'static str,
    /// What cargo is told first: what several suites may have in common.
    runner: &'static str,
    /// What cargo is told after that.
    arguments: &'static str,
    /// Extra environment.
    pub(super) environment: &'static [(&'static str, &'static str)],
    /// After so many minutes it counts as hung. Allows for a slow machine with empty caches.
    pub(super) longest_minutes: u64,
    /// Whether the command is a test runner whose closing lines are added up.
    pub(super) counted: bool,
    /// The smallest tier that runs it.
    pub(super) tier: Tier,
    /// Whether larger tiers skip it, because another of their suites contains it.
    is_subset: bool,
    /// Whether it runs at idle priority while the suites after it wait for servers. It ends before a cluster or a long suite
    /// starts, and its time limit counts from when it has the machine to itself. Its outcome must not depend on the clock.
    pub(super) is_aside: bool,
    /// The only tests to run, one filter per line.
    only: &'static str,
    /// Whether it runs the entries of `only` that are marked `exclusive`, instead of the others.
    is_exclusive: bool,
    /// The tests to skip, one filter per line.
    skip: &'static str,
}

/// How much `cargo verify` runs. Each tier covers the ones before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tier {
    Quick,
    Default,
    Full,
    Long,
}

impl Tier {
    /// Its name for `--only`.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Quick => "quick",
            Self::Default => "default",
            Self::Full => "full",
            Self::Long => "long",
        }
    }
}

/// The cluster tests of the default tier.
const DEFAULT_CLUSTER_TESTS: &str = include_str!("../../tests/cluster/default-tier.txt");
/// Tests that search large state spaces, which only the full tier runs.
const EXHAUSTIVE_TESTS: &str = "
controller::tests::fields::
lease::tests::partitions::
story::interrupted::
story::mishap::
every_broken_rule_of_
every_schedule_of_a_small_world_passes
few_deviations_show_broken_rules
";

/// The names of the cluster tests in the default tier.
pub fn default_cluster_tests() -> impl Iterator<Item = &'static str> {
    filters(DEFAULT_CLUSTER_TESTS)
}

fn filters(list: &str) -> impl Iterator<Item = &str> {
    entries(list).map(|entry| entry.name)
}

impl Suite {
    const fn quick(self) -> Self {
        Self {
            tier: Tier::Quick,
            ..self
        }
    }

    const fn full(self) -> Self {
        Self {
            tier: Tier::Full,
            ..self
        }
    }

    const fn long(self) -> Self {
        Self {
            tier: Tier::Long,
            ..self
        }
    }

    const fn subset(self) -> Self {
        Self {
            is_subset: true,
            ..self
        }
    }

    const fn aside(self) -> Self {
        Self {
            is_aside: true,
            ..self
        }
    }

    const fn only(self, only: &'static str) -> Self {
        Self { only, ..self }
    }

    const fn exclusive(self) -> Self {
        Self {
            is_exclusive: true,
            ..self
        }
    }

    const fn skip(self, skip: &'static str) -> Self {
        Self { skip, ..self }
    }

    /// Whether `tier` runs it.
    pub(super) fn is_in(&self, tier: Tier) -> bool {
        self.tier == tier || (self.tier < tier && !self.is_subset)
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
        self.runner == CLUSTER_TESTS
    }

    /// Whether it uses the stock profile in a run of `suites`. Soak tests kill one container too often for that back-off.
    pub(super) fn is_stock_among(&self, suites: &[&Self]) -> bool {
        let is_full = |suite: &&Self| suite.tier == Tier::Full && suite.needs_cluster();
        self.needs_cluster() && self.tier <= Tier::Full && suites.iter().any(is_full)
    }

    /// Its command line, word by word.
    pub(super) fn words(&self) -> impl Iterator<Item = &'static str> {
        let program = if self.is_aside {
            "chrt --idle 0 cargo"
        } else {
            "cargo"
        };
        let skipped = filters(self.skip).chain(self.unavailable().map(|(test, _)| test));
        [program, self.runner, self.arguments]
            .into_iter()
            .flat_map(str::split_whitespace)
            .chain(self.selected().map(|entry| entry.name))
            .chain(skipped.flat_map(|test| ["--skip", test]))
    }

    fn selected(&self) -> impl Iterator<Item = Entry<'static>> {
        entries(self.only).filter(|entry| entry.is_exclusive() == self.is_exclusive)
    }

    /// Its tests that cannot run on this machine, each with the program that is missing.
    pub(super) fn unavailable(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.selected()
            .filter_map(|entry| Some((entry.name, entry.missing_program()?)))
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
        tier: Tier::Default,
        is_subset: false,
        is_aside: false,
        only: "",
        is_exclusive: false,
        skip: "",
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
const CLUSTER_TESTS: &str = "test --package integration --locked --test cluster --";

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

/// A measurement on loopback.
const fn bench(name: &'static str, longest_minutes: u64, arguments: &'static str) -> Suite {
    Suite {
        runner: "run --release --package duke-bench --locked --",
        ..check(name, longest_minutes, arguments).long()
    }
}

/// The one table of suites, in the order in which they run: cheap ones first.
pub(super) const SUITES: &[Suite] = &[
    check("packages", 20, "testbed packages"),
    check("format", 10, "fmt --all --check").quick(),
    check("lint", 45, "lint").quick().aside(),
    tests(
        "unit",
        60,
        "test --workspace --exclude duke-sim --exclude duke-fuzz --locked --no-fail-fast --lib \
         --bin pipeline-mover --bin pipeline-reconnector --test tidy --test generated --test compatibility --",
    )
    .quick()
    .skip(EXHAUSTIVE_TESTS)
    .subset(),
    tests(
        "test",
        60,
        // Process tests mostly wait for servers.
        "test --workspace --exclude duke-sim --exclude duke-fuzz --locked --no-fail-fast -- --test-threads=4",
    )
    .skip(EXHAUSTIVE_TESTS),
    tests(
        "test-full",
        60,
        "test --workspace --exclude duke-sim --exclude duke-fuzz --locked --no-fail-fast --",
    )
    .only(EXHAUSTIVE_TESTS)
    .full(),
    tests(
        "differential",
        60,
        "test --package pipeline-operator --locked --lib edits::differential:: -- --nocapture",
    )
    .with(&[("EDIT_SEEDS", "0..2000")])
    .full(),
    tests("scenarios", 30, "simulator-tests --")
        .skip(EXHAUSTIVE_TESTS)
        .quick()
        .aside(),
    tests("scenarios-full", 60, "simulator-tests --")
        .only(EXHAUSTIVE_TESTS)
        .full()
        .aside(),
    check("document", 30, "doc --workspace --no-deps --locked --quiet")
        .with(&[("RUSTDOCFLAGS", "-D warnings")])
        .full(),
    check("dependencies", 30, "testbed policy").full(),
    check("build", 90, "testbed build"),
    check(
        "cluster-build",
        30,
        "test --package integration --locked --test cluster --no-run",
    ),
    check(
        "simulator-build",
        30,
        "build --release --package duke-sim --locked",
    )
    .full()
    .aside(),
    tests("simulate", 30, "testbed simulate swarm --from 2000000 --seeds 1500").aside(),
    tests(
        "simulate-open",
        30,
        "testbed simulate swarm --open --from 2000000 --seeds 500",
    )
    .aside(),
    simulate("simulate-full", 45, "swarm --from 2001500 --seeds 8500")
        .full()
        .aside(),
    simulate(
        "simulate-shard",
        45,
        "swarm --shard --from 2000000 --seeds 3000",
    )
    .full()
    .aside(),
    // Not last, since it uses one core only: what is left when the others are done is to use all.
    simulate("endure", 30, "endure --hours 24").full().aside(),
    simulate(
        "simulate-open-full",
        30,
        "swarm --open --from 2000500 --seeds 4500",
    )
    .full()
    .aside(),
    simulate(
        "enumerate",
        30,
        "enumerate --deviations 2 --points 36 --reach 1",
    )
    .full()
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
    tests("mishaps-long", 60, "simulator-tests --lib mishap::")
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
        "edits-long",
        60,
        "test --package pipeline-operator --locked --lib plan::tests::edits:: -- --nocapture --skip differential",
    )
    .long()
    .with(&[("EDIT_SEEDS", "0..5000")]),
    tests(
        "empty-restarts",
        15,
        "test --package duke --locked --test group back_empty",
    )
    .long()
    .with(&[("EMPTY_RESTARTS", "100")]),
    tests("upstream", 30, "testbed upstream redis-8.0"),
    tests(
        "upstream-full",
        30,
        "testbed upstream valkey-8.1 valkey-9.1",
    )
    .full(),
    tests("upstream-often", 20, "testbed upstream --times 3").long(),
    tests(
        "upstream-isolated",
        20,
        "testbed upstream --isolate --times 3",
    )
    .long(),
    tests("mover", 45, "testbed mover").full(),
    check("bench-mover", 90, "testbed mover --bench").long(),
    tests("shards", 30, "testbed shards").full(),
    tests("cgroup", 30, "testbed cgroup").full(),
    tests("capacity", 60, "testbed capacity --seeds 0..100").full(),
    check("bench-shards", 30, "testbed shards --bench").long(),
    tests("nemesis-shard", 30, "testbed nemesis --sentinel shard").full(),
    tests("mixed", 30, "testbed mixed").full(),
    tests("nemesis", 30, "testbed nemesis").full(),
    tests(
        "nemesis-synchronous",
        30,
        "testbed nemesis --durability Synchronous",
    )
    .full(),
    tests(
        "nemesis-synchronous-long",
        60,
        "testbed nemesis --durability Synchronous --runs 200 --seed 1000 --parallel 8",
    )
    .long(),
    // Two hundred of each other class.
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
    tests("nemesis-kills", 40, "testbed nemesis --runs 30 --scope kills --durability Bounded --pods 3 --parallel 6").long(),
    tests("nemesis-black-holes", 40, "testbed nemesis --runs 2 --scope black-holes --durability Bounded --pods 3 --parallel 6").long(),
    tests("nemesis-freezes", 40, "testbed nemesis --runs 2 --scope freezes --durability Bounded --pods 3 --parallel 6").long(),
    tests("nemesis-moves", 40, "testbed nemesis --runs 2 --scope moves --durability Bounded --pods 3 --parallel 6").long(),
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
    bench("bench-synchronous", 20, "synchronous"),
    bench("deaths", 20, "scale --seconds 0 --rounds 9 --only duke"),
    bench(
        "starved",
        20,
        "scale --seconds 0 --starved 10 --patience 20 --rounds 3 --only duke",
    ),
    check("load", 60, "testbed measure --dry-run --only load").long(),
    check("fleet", 120, "testbed fleet").long(),
    check("release", 90, "testbed release --twice").long(),
    cluster("cluster", 60, "--test-threads=2 --exact").only(DEFAULT_CLUSTER_TESTS),
    cluster("cluster-exclusive", 30, "--test-threads=1 --exact")
        .only(DEFAULT_CLUSTER_TESTS)
        .exclusive(),
    cluster("cluster-full", 180, "--test-threads=2 --exact")
        .skip(DEFAULT_CLUSTER_TESTS)
        .full(),
    cluster("cluster-release", 90, "--ignored installation::release::").full(),
    long_stories(
        "stories-long",
        240,
        "--test-threads=2 --include-ignored --skip strikes:: --skip new_dukes:: --skip installation::release::",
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
    cluster("nemesis-pods", 90, "--include-ignored strikes::nemesis::")
        .long()
        .with(&[("NEMESIS_SEED", "200"), ("NEMESIS_RUNS", "28")]),
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const LIST: &str = "# comment\na\nb exclusive\nc needs=no-such-program\nd needs=cargo";

    fn command(suite: &Suite) -> String {
        suite.words().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_test_without_its_program_is_named_and_not_run() {
        let suite = tests("example", 1, "test --").only(LIST);
        assert_eq!(command(&suite), "cargo test -- a c d --skip c");
        let unavailable: Vec<_> = suite.unavailable().collect();
        assert_eq!(unavailable, [("c", "no-such-program")]);
    }

    #[test]
    fn the_full_tier_runs_every_cluster_test_on_the_stock_profile() {
        let stock = |tier| -> Vec<&str> {
            let suites: Vec<_> = SUITES.iter().filter(|it| it.is_in(tier)).collect();
            let stock = suites.iter().filter(|it| it.is_stock_among(&suites));
            stock.map(|it| it.name).collect()
        };
        assert!(stock(Tier::Default).is_empty());
        assert_eq!(
            stock(Tier::Full),
            [
                "cluster",
                "cluster-exclusive",
                "cluster-full",
                "cluster-release"
            ]
        );
        assert_eq!(stock(Tier::Long), stock(Tier::Full));
    }

    #[test]
    fn the_workflow_runs_exactly_the_full_tier() {
        let workflow = include_str!("../../../.github/workflows/test.yaml");
        let workflow: serde_json::Value = serde_saphyr::from_str(workflow).unwrap();
        let jobs = workflow["jobs"]["full"]["strategy"]["matrix"]["suites"].as_array();
        let jobs = jobs.unwrap().iter().map(|it| it.as_str().unwrap());
        let listed: BTreeSet<&str> = jobs.flat_map(|it| it.split(',')).collect();
        let full = SUITES.iter().filter(|it| it.is_in(Tier::Full));
        assert_eq!(listed, full.map(|it| it.name).collect());
    }

    #[test]
    fn exclusive_tests_run_in_their_own_suite() {
        let suite = tests("example", 1, "test --").only(LIST).exclusive();
        assert_eq!(command(&suite), "cargo test -- b");
        assert_eq!(suite.unavailable().count(), 0);
    }
}
