//! What the Dukes of a group count together.

use anyhow::{Context as _, Result, ensure};
use integration::scene::patiently;

use super::Group;
use crate::bed::SETTLE;

pub(crate) const REFUSED_LOGINS: &str = "duke_refused_logins_total";
pub(crate) const REFUSED_HANDSHAKES: &str = "duke_refused_handshakes_total";

/// The value of a metric on a page of them.
pub(crate) fn sample<'a>(page: &'a str, name: &str) -> Result<&'a str> {
    let mut lines = page.lines();
    let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.with_context(|| format!("the metrics have no {name}"))
}

impl Group<'_> {
    /// The sum of a counter of all Dukes.
    pub(crate) async fn counted(&self, counter: &str) -> Result<u64> {
        let mut sum = 0;
        for duke in self.dukes().await? {
            let text = self.bed.fetch_from(&duke.ip, 26382, "/metrics").await?;
            sum += sample(&text, counter)?.trim().parse::<u64>()?;
        }
        Ok(sum)
    }

    /// Waits until it is so large: they tell everybody the same for a second.
    pub(crate) async fn has_counted(&self, counter: &str, least: u64) -> Result<()> {
        patiently(&format!("{counter} is {least}"), SETTLE, async || {
            let now = self.counted(counter).await?;
            ensure!(now >= least, "it is {now}");
            Ok(())
        })
        .await
    }
}
