//! The command `watch`: the screen of `status`, kept up to date.
//!
//! On a terminal, each screen is drawn over the last, and its ages keep counting. Elsewhere, a new screen is printed after each
//! change. While the API server cannot be read, the last screen stays, with a warning that it may be out of date.

use std::time::Duration;

use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use tokio::time::{Instant, timeout};

use super::screen::{Overview, sharded};
use crate::plugin::{
    cluster::{Cluster, group::Group},
    output::{error::describe, say, terminal},
};

/// How often the ages are redrawn, a failed read is retried, and a `ShardedPipeline` is polled.
const TICK: Duration = Duration::from_secs(1);
/// The timeout of a read, and the longest time between two reads: a watch whose packets are lost reports no error.
const PATIENCE: Duration = Duration::from_secs(5);

enum Screen {
    Pipeline(Box<Overview>),
    Sharded(Box<sharded::Overview>),
}

impl Screen {
    async fn read(cluster: &Cluster, group: &Group) -> anyhow::Result<Self> {
        let name = &group.name();
        Ok(if group.is_sharded() {
            let (parent, shards) = (cluster.parent(name).await?, cluster.shards(name).await?);
            Self::Sharded(sharded::Overview::of(&parent, &shards).into())
        } else {
            let (pipeline, pods) = (cluster.get(name).await?, cluster.pods(name).await?);
            Self::Pipeline(Overview::of(&pipeline, &pods).into())
        })
    }

    /// `doubt` is why the screen may be out of date.
    fn text(&self, doubt: Option<&str>, now: Timestamp) -> String {
        let (screen, phase) = match self {
            Self::Pipeline(it) => (it.text(now), it.phase),
            Self::Sharded(it) => (it.text(), it.colour()),
        };
        match doubt {
            Some(doubt) => {
                terminal::fitted(format!("This may be out of date: {doubt}\n\n{screen}"))
            }
            None => terminal::coloured(terminal::fitted(screen), phase),
        }
    }
}

/// Shows a group until the user interrupts.
///
/// # Errors
/// When the first read fails, or the user lacks the permission to watch.
pub(super) async fn run(cluster: &Cluster, name: Option<&str>) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, name)).await?;
    let read = || Box::pin(Screen::read(cluster, group));
    let (mut screen, mut read_at, mut doubt) = (read().await?, Instant::now(), None::<String>);
    let (mut changes, interval) = if group.is_sharded() {
        (stream::pending().boxed(), Duration::ZERO)
    } else {
        (cluster.changes(&group.name()), PATIENCE)
    };
    let is_terminal = terminal::is_there();
    let (mut shown, mut now) = (String::new(), Timestamp::now());
    loop {
        let text = screen.text(doubt.as_deref(), now);
        if text != shown && is_terminal {
            say(&terminal::in_place(&text))?;
        } else if text != shown {
            say(&format!("{text}\n"))?;
        }
        shown = text;
        let change = timeout(TICK, changes.next()).await.ok().flatten();
        let has_changed = change.transpose()?.is_some();
        if has_changed || doubt.is_some() || read_at.elapsed() >= interval {
            doubt = match timeout(PATIENCE, read()).await {
                Ok(Ok(present)) => {
                    screen = present;
                    None
                }
                Ok(Err(error)) => Some(describe(error)),
                Err(_) => Some("the API server is not responding".to_owned()),
            };
            read_at = Instant::now();
        }
        if has_changed || is_terminal {
            now = Timestamp::now();
        }
    }
}
