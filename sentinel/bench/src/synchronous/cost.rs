//! Throughput and latency of one master by three routes, which take turns.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use duke_resp::Frame;
use duke_testkit::gated::{Group, Pod};
use tokio::task::JoinSet;

use crate::{
    table::{Table, median},
    wire::{Wire, command},
};

const SAMPLE: Duration = Duration::from_secs(1);
const VALUE_BYTES: usize = 100;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Route {
    Direct,
    /// Direct, with `WAIT 1` behind each batch of writes.
    Wait,
    Gate,
}

#[derive(Clone, Copy, Debug)]
struct Load {
    verb: &'static str,
    clients: usize,
    pipeline: usize,
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    commands_per_second: u128,
    latency: Duration,
}

pub(super) async fn run(group: &Group, rounds: usize) -> Result<()> {
    let title = format!(
        "One master and two replicas on loopback, with {VALUE_BYTES}-byte values. Each cell has commands per second, their share \
         of the direct figure, and a batch's median latency. All are medians of {rounds} samples of one second."
    );
    let table = Table::new(
        &title,
        &["Clients × pipeline", "Direct", "`WAIT 1`", "`Synchronous`"],
    );
    let loads = [
        ("SET", 1, 1),
        ("SET", 50, 1),
        ("SET", 50, 16),
        ("GET", 1, 1),
        ("GET", 50, 1),
    ];
    for (verb, clients, pipeline) in loads {
        let load = Load {
            verb,
            clients,
            pipeline,
        };
        let mut samples = [Route::Direct, Route::Wait, Route::Gate].map(|it| (it, Vec::new()));
        for _ in 0..rounds {
            for (route, samples) in &mut samples {
                if verb == "SET" || *route != Route::Wait {
                    samples.push(sample(&group.pods[0], *route, load).await?);
                }
            }
        }
        let direct = summary(&samples[0].1).map_or(1, |it| it.commands_per_second);
        let mut row = vec![format!("`{verb}`, {clients} × {pipeline}")];
        row.extend(samples.iter().map(|(_, samples)| cell(samples, direct)));
        table.row(&row);
    }
    Ok(())
}

fn summary(samples: &[Sample]) -> Option<Sample> {
    let rates: Vec<u128> = samples.iter().map(|it| it.commands_per_second).collect();
    let latencies: Vec<Duration> = samples.iter().map(|it| it.latency).collect();
    Some(Sample {
        commands_per_second: median(&rates)?,
        latency: median(&latencies)?,
    })
}

fn cell(samples: &[Sample], direct: u128) -> String {
    summary(samples).map_or_else(String::new, |it| {
        let (rate, millis) = (it.commands_per_second, it.latency.as_secs_f64() * 1000.0);
        format!("{rate} ({}%), {millis:.2} ms", rate * 100 / direct)
    })
}

async fn sample(master: &Pod, route: Route, load: Load) -> Result<Sample> {
    let address = match route {
        Route::Direct | Route::Wait => master.address(),
        Route::Gate => master.gate(),
    };
    let (mut clients, start) = (JoinSet::new(), Instant::now());
    for index in 0..load.clients {
        clients.spawn(client(address, route, load, index, start + SAMPLE));
    }
    let mut latencies = Vec::new();
    while let Some(client) = clients.join_next().await {
        latencies.extend(client??);
    }
    let commands = u128::try_from(latencies.len() * load.pipeline)?;
    Ok(Sample {
        commands_per_second: commands * 1_000_000 / start.elapsed().as_micros(),
        latency: median(&latencies).unwrap_or_default(),
    })
}

/// Sends batches until `end`, and returns the latency of each.
async fn client(
    address: SocketAddr,
    route: Route,
    load: Load,
    index: usize,
    end: Instant,
) -> Result<Vec<Duration>> {
    let (key, value) = (format!("key:{index}"), "x".repeat(VALUE_BYTES));
    let words = [load.verb, &key, &value];
    let mut batch = command(&words[..if load.verb == "SET" { 3 } else { 2 }]).repeat(load.pipeline);
    if route == Route::Wait {
        batch.extend_from_slice(&command(&["WAIT", "1", "0"]));
    }
    let (mut wire, mut latencies) = (Wire::connect(address).await?, Vec::new());
    while Instant::now() < end {
        let start = Instant::now();
        wire.send(&batch).await?;
        for _ in 0..load.pipeline + usize::from(route == Route::Wait) {
            let reply = wire.receive().await?;
            ensure!(
                reply.as_error().is_none() && reply != Frame::Integer(0),
                "{route:?}: {reply:?}"
            );
        }
        latencies.push(start.elapsed());
    }
    Ok(latencies)
}
