//! The write gaps of client libraries, and the errors that reach their applications.

use anyhow::Result;
use serde_json::json;
use tokio::time::Instant;

use super::{
    group::{CLIENTS, Event, Group},
    markdown::{Table, spread},
};
use crate::{
    bench::application::{Application, Route},
    cluster::Cluster,
    verify::clients,
};

const LIBRARIES: [&str; 5] = ["redis-py", "go-redis", "ioredis", "Jedis", "Lettuce"];
/// Ten writers at the programs' default rate would saturate a small machine.
const PACE: [(&str, &str); 1] = [("PAUSE_MILLISECONDS", "10")];

/// What one application saw of several events of one kind.
#[derive(Clone, Debug, Default)]
pub(super) struct Record {
    pub(super) gaps_ms: Vec<u64>,
    errors: u64,
}

/// Repeats an event, and returns a record for each application.
pub(super) async fn observe(
    applications: &mut [Application],
    samples: usize,
    event: impl AsyncFn(usize) -> Result<()>,
) -> Result<Vec<Record>> {
    let mut records = vec![Record::default(); applications.len()];
    for round in 0..samples {
        let since = Instant::now();
        event(round).await?;
        for (application, record) in applications.iter_mut().zip(&mut records) {
            let experience = application.experience(since).await?;
            record.gaps_ms.push(experience.gap_ms);
            record.errors += experience.errors;
        }
    }
    Ok(records)
}

/// Each library by Sentinel and by the Service.
pub(super) async fn of_pipeline(cluster: &Cluster, samples: usize) -> Result<Table> {
    let group = Group::with_defaults(cluster, "clients", json!({})).await?;
    let password = group.binding("password").await?;
    let environment = [PACE[0], ("REDIS_PASSWORD", &password)];
    let mut table = Table::new(&["Library", "Kill", "Switchover", "Pod deletion", "Errors"]);
    let mut applications = Vec::new();
    for library in LIBRARIES {
        let program = clients::program(&library.to_lowercase()).await?;
        for (way, program, address) in [
            ("Sentinel", &program, &group.address("duke", 26379)),
            (
                "Service",
                &program.with_way("service"),
                &group.address("pipeline", 6379),
            ),
        ] {
            let route = Route {
                node: CLIENTS,
                address,
                environment: &environment,
            };
            applications.push(Application::start(cluster, program, route).await?);
            table.add(&format!("{library}, {way}"), []);
        }
    }
    let mut columns = Vec::new();
    for event in [Event::Kill, Event::Switchover, Event::Deletion] {
        columns.push(
            observe(&mut applications, samples, async |_| {
                group.undergo(event).await
            })
            .await?,
        );
    }
    group.scene.close().await?;
    Ok(filled(table, &columns))
}

/// The cluster client of each library.
pub(super) async fn of_shards(cluster: &Cluster, samples: usize) -> Result<Table> {
    let group = Group::sharded(cluster, "cluster-clients", 3).await?;
    let mut table = Table::new(&["Library", "Kill", "Switchover", "Resharding", "Errors"]);
    let mut applications = Vec::new();
    for library in LIBRARIES {
        let program = clients::cluster_program(&library.to_lowercase()).await?;
        let route = Route {
            node: CLIENTS,
            address: &group.address("pipeline", 6379),
            environment: &PACE,
        };
        applications.push(Application::start(cluster, &program, route).await?);
        table.add(library, []);
    }
    let mut columns = Vec::new();
    for event in [Event::Kill, Event::Switchover] {
        columns.push(
            observe(&mut applications, samples, async |_| {
                group.undergo(event).await
            })
            .await?,
        );
    }
    let reshard = async |round: usize| {
        group.scale(2 + round % 2).await?;
        group.balanced().await
    };
    columns.push(observe(&mut applications, samples, reshard).await?);
    group.scene.close().await?;
    Ok(filled(table, &columns))
}

/// Appends each event's gaps to the rows, and then the errors of all events.
fn filled(mut table: Table, columns: &[Vec<Record>]) -> Table {
    for (index, row) in table.rows.iter_mut().enumerate() {
        row.extend(columns.iter().map(|column| spread(&column[index].gaps_ms)));
        let errors: Vec<String> = columns
            .iter()
            .map(|column| column[index].errors.to_string())
            .collect();
        row.push(errors.join("/"));
    }
    table
}
