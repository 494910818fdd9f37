//! The tables and the plot that compare a Pipeline with Redis Sentinel: write gaps, lost writes and the time to recover.

pub(super) mod deployment;
mod sample;
mod series;

use anyhow::Result;

use self::{
    deployment::System,
    sample::{Event, Sample},
    series::Series,
};
use super::{
    markdown::{Table, median, ratio, spread},
    page::Section,
    plot,
};
use crate::{cluster::Cluster, verify::clients};

/// The fewest samples in a published row. Rows with data take no more, because each needs a full sync.
const FEWEST: usize = 3;
/// The events that the README shows, for the smallest data size.
const HEADLINE: [Event; 3] = [Event::KilledProcess, Event::Deletion, Event::NodeLoss];

/// A Pipeline's series and then Sentinel's, at one data size.
type Comparison = [(Series, Vec<Sample>); 2];

pub(super) async fn measure(
    cluster: &Cluster,
    megabytes: usize,
    samples: usize,
    is_dry_run: bool,
) -> Result<Section> {
    let program = clients::program("redis-py").await?;
    let fewest = if is_dry_run { 1 } else { FEWEST };
    let mut comparisons = Vec::new();
    for (megabytes, count) in [(0, samples.max(fewest)), (megabytes, fewest)] {
        let measure = async |system| {
            let series = Series {
                system,
                megabytes,
                count,
            };
            let samples = Box::pin(series.measure(cluster, &program)).await?;
            anyhow::Ok((series, samples))
        };
        let sentinel = measure(System::Sentinel).await?;
        comparisons.push([measure(System::Pipeline).await?, sentinel]);
    }
    section(&comparisons)
}

fn section(comparisons: &[Comparison]) -> Result<Section> {
    let head = ["Event", "Pipeline", "Its Service", "Sentinel"];
    let lost = ["Pipeline lost", "Sentinel lost"];
    let mut table = Table::new(&[&head[..], &lost, &["Samples"]].concat());
    let mut headline = Table::new(&head);
    let mut recovery = Table::new(&[
        "Seconds until two replicas are in sync",
        "Pipeline",
        "Sentinel",
    ]);
    let mut bars = Vec::new();
    for (index, comparison) in comparisons.iter().enumerate() {
        let megabytes = comparison[0].0.megabytes;
        for event in Event::ALL {
            let sides = comparison.each_ref().map(|(series, samples)| {
                let of_event = samples
                    .iter()
                    .filter(|it| it.event == series.measured_as(event));
                of_event.collect::<Vec<_>>()
            });
            let [ours, theirs] = &sides;
            let gaps = [gaps(ours, 0), gaps(ours, 1), gaps(theirs, 0)];
            let medians = gaps.each_ref().map(|it| median(it));
            let lost = sides.each_ref().map(|it| lost_writes(it).to_string());
            let label = label(event, megabytes);

            let cells = gaps.iter().map(|it| spread(it)).chain(lost);
            table.add(
                &label,
                cells.chain([format!("{}/{}", ours.len(), theirs.len())]),
            );
            if index == 0 && HEADLINE.contains(&event) {
                headline.add(&label, medians.iter().map(|it| format!("{it} ms")));
            }
            if megabytes > 0 {
                recovery.add(
                    &label,
                    sides.each_ref().map(|it| ratio(redundant_ms(it), 1000)),
                );
            }
            bars.push((label, medians));
        }
    }
    Ok(Section {
        headline: Some(headline),
        plot: Some(plot::svg(&bars)?),
        ..Section::of(&[table, recovery])
    })
}

fn label(event: Event, megabytes: usize) -> String {
    match (event.label(), megabytes) {
        (event, 0) => event.to_owned(),
        (event, size) if size % 1000 == 0 => format!("{event}, {} GB", size / 1000),
        (event, size) => format!("{event}, {size} MB"),
    }
}

/// One client's longest gap in each sample.
fn gaps(samples: &[&Sample], client: usize) -> Vec<u64> {
    let both = samples.iter().map(|it| it.gaps_ms[client]);
    both.map(|[failover, recovery]| failover.max(recovery))
        .collect()
}

fn lost_writes(samples: &[&Sample]) -> usize {
    samples.iter().map(|it| it.lost).sum()
}

fn redundant_ms(samples: &[&Sample]) -> u64 {
    median(&samples.iter().map(|it| it.redundant_ms).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sides_are_in_every_row_and_sentinels_kills_share_their_samples() -> Result<()> {
        let side = |system, gaps_ms: &[[u64; 2]], lost| {
            let series = Series {
                system,
                megabytes: 2000,
                count: 2,
            };
            let mut events = Event::ALL.repeat(2);
            events.retain(|it| series.measured_as(*it) == *it);
            let sample = |event| Sample {
                event,
                gaps_ms: gaps_ms.to_vec(),
                lost,
                redundant_ms: 1500,
            };
            (series, events.into_iter().map(sample).collect())
        };
        let section = section(&[[
            side(System::Pipeline, &[[30, 9], [40, 50]], 0),
            side(System::Sentinel, &[[20, 9]], 4),
        ]])?;
        let (text, headline) = (section.text, section.headline.map(|it| it.to_string()));
        for event in Event::ALL {
            let label = label(event, 2000);
            let row = format!("| {label} | 30 (30) | 50 (50) | 20 (20) | 0 | 8 | 2/2 |");
            assert!(text.contains(&row), "{text}");
            assert!(
                text.contains(&format!("| {label} | 1.50 | 1.50 |")),
                "{text}"
            );
            let row = format!("| {label} | 30 ms | 50 ms | 20 ms |\n");
            let is_shown = headline.iter().any(|it| it.contains(&row));
            assert_eq!(is_shown, HEADLINE.contains(&event), "{headline:?}");
        }
        Ok(())
    }
}
