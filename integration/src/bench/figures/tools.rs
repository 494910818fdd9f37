//! The tables that other programs measure: `duke-bench`, the mover's benchmark, and the testbed's `fleet` and `nemesis`.

use std::{path::Path, process::Stdio};

use anyhow::{Context as _, Result, ensure};
use tokio::process::Command;

use super::markdown::Table;
use crate::{
    place, process,
    servers::{REDIS_7_2, VALKEY_9_1},
    verify::mover::Bucket,
};

/// Selects the whole workspace, to reuse the build of the tests. The measured mover is another program.
const MOVER_BENCHMARK: &str = "test --workspace --locked --test backup -- --ignored --nocapture --test-threads=1 \
    --exact benchmark::archive benchmark::backup_and_restore";

/// The rows of the fleet benchmark that the page shows, and their labels there.
const FLEET_ROWS: [(&str, &str); 10] = [
    ("CPU at rest, millicores", "Idle CPU, millicores"),
    ("CPU per poll, ms", "CPU per poll"),
    ("memory at rest, MiB", "Idle memory, MiB"),
    ("API requests at rest", "Idle API requests"),
    ("cold start until quiet, s", "Cold start, seconds"),
    ("failover to labels, ms", "Failover to pod labels"),
    ("status -A, s", "`status -A`, seconds"),
    (
        "groups without a figure in status -A",
        "Groups that it lacks figures for",
    ),
    (
        "reconnector's CPU at rest, millicores",
        "One idle reconnector, millicores",
    ),
    (
        "reconnector's memory at rest, MiB",
        "Its resident memory, MiB",
    ),
];

pub(super) struct Tools<'a> {
    /// The directory of Duke and its agent.
    pub(super) duke: &'a Path,
    /// The directory of the operator and the mover.
    pub(super) operator: &'a Path,
    pub(super) samples: usize,
}

impl Tools<'_> {
    fn duke_bench(&self, arguments: &str) -> Command {
        let mut cargo = Command::new("cargo");
        process::by_hand(&mut cargo)
            .current_dir(place::workspace())
            .args("run --quiet --release --locked --package duke-bench --".split(' '))
            .args(arguments.split(' '))
            .args(["--rounds", &self.samples.to_string(), "--duke"])
            .arg(self.duke.join("duke"));
        cargo
    }

    pub(super) async fn synchronous(&self) -> Result<Table> {
        let mut command = self.duke_bench("synchronous");
        command.arg("--agent").arg(self.duke.join("duke-agent"));
        Table::find(&output(command).await?, "Clients × pipeline")
    }

    pub(super) async fn shards(&self) -> Result<Table> {
        let (mut command, mut servers) = (
            self.duke_bench("shards"),
            VALKEY_9_1.program("server").await?,
        );
        servers.pop();
        command
            .arg("--agent")
            .arg(self.duke.join("duke-agent"))
            .arg("--stock")
            .arg(servers);
        let table = Table::find(&output(command).await?, "failover by")?;
        table.select(&[
            ("failover by", "Failover by"),
            ("write gap, ms", "Kill, gap"),
            ("lost writes", "Lost"),
            ("SET/s", "`SET` per second"),
        ])
    }

    pub(super) async fn standalone(&self) -> Result<Table> {
        let command = self.duke_bench("failover --down-after 1000 --fault killed --fault frozen");
        let table = Table::find(&output(command).await?, "fault")?.select(&[
            ("fault", "Master"),
            ("sentinels", "System"),
            ("agreed", "Agreed down"),
            ("first right answer", "New master announced"),
        ])?;
        Ok(table.reword(&[
            ("kill −9", "Killed"),
            ("SIGSTOP", "Frozen"),
            ("stock", "Sentinel"),
        ]))
    }

    pub(super) async fn backup(&self, [small, large]: [usize; 2]) -> Result<Vec<Table>> {
        let bucket = Bucket::start().await?;
        let mut command = bucket.cargo(REDIS_7_2, MOVER_BENCHMARK).await?;
        command
            .env("MOVER_TEST_PROGRAM", self.operator.join("pipeline-mover"))
            .env("MOVER_TEST_MEGABYTES", format!("{small},{large}"))
            .env("MOVER_TEST_SAMPLES", self.samples.to_string());
        let output = output(command).await?;
        Ok(vec![
            Table::find(&output, "Data")?,
            Table::find(&output, "Writes per second")?,
        ])
    }

    /// Each class beside Redis Sentinel with the same seeds. `Synchronous` has no counterpart there.
    pub(super) async fn faults(&self) -> Result<Table> {
        let columns = [
            ("durability", "Class"),
            ("sentinels", "System"),
            ("runs", "Runs"),
            ("acknowledged writes", "Writes"),
            ("lost", "Lost"),
            ("of the confirmed", "Lost after `WAIT`"),
            ("longest without a write, ms", "Longest gap"),
        ];
        let mut table = Table::new(&columns.map(|(_, title)| title));
        for class in [
            "Bounded --beside-stock",
            "Acked --beside-stock",
            "Synchronous",
        ] {
            let runs = 2 * self.samples;
            let mut command = testbed(&format!(
                "nemesis --scope anything --seed 1000 --parallel 6 --runs {runs} --durability {class}"
            ))?;
            command.arg("--programs").arg(self.duke);
            table.rows.extend(
                Table::find(&output(command).await?, "durability")?
                    .select(&columns)?
                    .rows,
            );
        }
        Ok(table.reword(&[("duke", "Duke"), ("stock", "Sentinel")]))
    }

    pub(super) async fn fleet(&self, [small, large]: [usize; 2]) -> Result<Table> {
        let output = self
            .run_fleet(&format!("--pipelines {small},{large}"))
            .await?;
        fleet_table(
            &output,
            &[(small, "Pipelines"), (large, "Pipelines")],
            &FLEET_ROWS,
        )
    }

    pub(super) async fn shard_fleet(&self, size: usize) -> Result<Table> {
        let output = self.run_fleet(&format!("--shards {size}")).await?;
        fleet_table(
            &output,
            &[(size, "Pipelines"), (size, "Shards")],
            &[FLEET_ROWS[0], FLEET_ROWS[2]],
        )
    }

    async fn run_fleet(&self, arguments: &str) -> Result<String> {
        let mut command = testbed(&format!("fleet {arguments} --operator"))?;
        command.arg(self.operator.join("pipeline-operator"));
        output(command).await
    }
}

/// Turns the fleet benchmark's one row per figure into one column per fleet.
fn fleet_table(output: &str, fleets: &[(usize, &str)], rows: &[(&str, &str)]) -> Result<Table> {
    let mut table = Table::new(&["Operator"]);
    table
        .head
        .extend(fleets.iter().map(|(size, unit)| format!("{size} {unit}")));
    for (measurement, label) in rows {
        let cell = |(size, unit): &(usize, &str)| {
            let mut printed = Table::find(output, unit)?.rows.into_iter();
            let row = printed.find(|row| row[0] == size.to_string() && row[1] == *measurement);
            let result = row
                .and_then(|mut row| row.pop())
                .with_context(|| format!("{size} {unit}: no {measurement:?}"))?;
            Ok(result
                .replace(" (100 failovers, 0 timed out)", "")
                .replace("0 writes, 0 lists, 0 gets", "0"))
        };
        table.add(label, fleets.iter().map(cell).collect::<Result<Vec<_>>>()?);
    }
    Ok(table)
}

fn testbed(arguments: &str) -> Result<Command> {
    let mut command = Command::new(place::program()?);
    command.args(arguments.split(' '));
    Ok(command)
}

/// Runs a benchmark with its progress on the terminal, and returns what it printed.
async fn output(mut command: Command) -> Result<String> {
    let child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let ended = child.wait_with_output().await?;
    let printed = String::from_utf8_lossy(&ended.stdout).into_owned();
    ensure!(ended.status.success(), "{}:\n{printed}", ended.status);
    Ok(printed)
}
