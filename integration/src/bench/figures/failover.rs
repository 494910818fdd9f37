//! The tables and the plot of write gaps beside Redis Sentinel, and of the time until a group is redundant again.

use anyhow::Result;

use super::{
    markdown::{Table, median, ratio, spread},
    page::Section,
    plot,
};
use crate::{
    bench::load::library::{self, Case, Sample},
    cluster::Cluster,
};

pub(super) async fn measure(
    cluster: &Cluster,
    megabytes: usize,
    samples: usize,
) -> Result<Section> {
    let mut cases = Box::pin(library::compare(cluster, 0, samples)).await?;
    cases.extend(Box::pin(library::compare(cluster, megabytes, samples)).await?);
    let tuned = Box::pin(library::tuned_full_sync(cluster, megabytes)).await?;

    let mut table = Table::new(&[
        "Event",
        "Pipeline gap",
        "Sentinel gap",
        "Pipeline lost",
        "Sentinel lost",
        "Samples",
    ]);
    let mut headline = Table::new(&["Event", "Gap", "Lost"]);
    let mut bars = Vec::new();
    for case in &cases {
        let sides = [&case.pipeline, &case.sentinel];
        let gaps = sides.map(|side| side.iter().map(|it| it.gap_ms).collect::<Vec<_>>());
        let counts = format!("{}/{}", case.pipeline.len(), case.sentinel.len());
        let cells = gaps
            .iter()
            .map(|it| spread(it))
            .chain(sides.map(|it| losses(it)));
        table.add(&label(case), cells.chain([counts]));
        let medians = gaps.map(|it| median(&it));
        if case.megabytes == 0 {
            let [gap, _] = medians;
            headline.add(case.fault, [format!("{gap} ms"), losses(&case.pipeline)]);
        }
        bars.push((label(case), medians));
    }
    Ok(Section {
        headline: Some(headline),
        plot: Some(plot::svg(&bars)?),
        ..Section::of(&[table, redundancy(&cases, tuned.as_millis().try_into()?)])
    })
}

fn label(case: &Case) -> String {
    match case.megabytes {
        0 => case.fault.to_owned(),
        size if size % 1000 == 0 => format!("{}, {} GB", case.fault, size / 1000),
        size => format!("{}, {size} MB", case.fault),
    }
}

fn losses(samples: &[Sample]) -> String {
    let (erased, kept): (Vec<&Sample>, Vec<&Sample>) =
        samples.iter().partition(|it| it.has_lost_all);
    let writes: usize = kept.iter().map(|it| it.lost_writes).sum();
    match (erased.len(), writes) {
        (0, _) => writes.to_string(),
        (times, 0) => format!("all data, {times}×"),
        (times, _) => format!("{writes}; all data, {times}×"),
    }
}

fn redundancy(cases: &[Case], tuned_ms: u64) -> Table {
    let mut table = Table::new(&["Two replicas in sync after", "Seconds", "Relative"]);
    let mut add =
        |label: &str, millis| table.add(label, [ratio(millis, 1000), ratio(millis, tuned_ms)]);
    add("One full sync of tuned servers", tuned_ms);
    for case in cases.iter().filter(|it| it.megabytes > 0) {
        let times = case
            .pipeline
            .iter()
            .filter_map(|it| it.redundant?.as_millis().try_into().ok());
        add(&label(case), median(&times.collect::<Vec<_>>()));
    }
    table
}
