//! Waits for a requested promotion of a standby, or cancels it.
//!
//! The promotion waits for a fence, which stops the source from accepting writes. For a sharded standby, `promote` tries to set the
//! fence once nothing else is missing. It never fences the source of a Pipeline without shards.
//!
//! The fence is lifted only if the request was withdrawn before the promotion began. Otherwise both sides could accept writes.

use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, bail};
use pipeline_mover_api::cluster::FenceReport;
use tokio::time::{sleep, timeout};

use super::{
    POLL_INTERVAL, READ_TIMEOUT, force, link,
    progress::{Progress, Steps},
};
use crate::plugin::{
    cluster::{Cluster, group::Group},
    output::{error::describe, say},
};

/// How long the source may reject writes before the command gives up a promotion that has not begun.
const FENCED_MAX: Duration = Duration::from_secs(30);

/// What to do once only the fence is missing.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum AtFence {
    Return,
    /// The user sets it.
    Wait,
    /// Without the permission for that, the user has to.
    Try,
}

/// Prints each step. Returns the promoted group, or `None` after [`AtFence::Return`].
pub(crate) async fn wait(
    cluster: &Cluster,
    group: &Group,
    mut at_fence: AtFence,
) -> anyhow::Result<Option<Group>> {
    let mut steps = Steps::default();
    let mut fenced_at = None::<Instant>;
    loop {
        let Ok(Ok(found)) = timeout(READ_TIMEOUT, Box::pin(group.reread(cluster))).await else {
            say(&steps.unseen(&format!("  cannot read {group}; retrying")))?;
            sleep(POLL_INTERVAL * 10).await;
            continue;
        };
        let group = found.with_context(|| format!("{group} was deleted"))?;
        let text = match group.progress()? {
            Progress::Promoted { outcome, loss } => {
                let pause = fenced_at
                    .map(|it| format!(", {:.1} s after the fence", it.elapsed().as_secs_f64()));
                let loss = loss.map(|it| format!("Warning: {it}\n"));
                say(&format!(
                    "Promoted: {outcome}{}.\n{}",
                    pause.unwrap_or_default(),
                    loss.unwrap_or_default()
                ))?;
                return Ok(Some(group));
            }
            Progress::Fence(_) if at_fence == AtFence::Return => return Ok(None),
            Progress::Fence(text) if at_fence != AtFence::Wait => {
                fenced_at = Box::pin(set_fence(cluster, &group)).await?;
                at_fence = AtFence::Wait;
                if fenced_at.is_some() {
                    // The command has taken this step itself.
                    steps.unseen(&format!("  {text}"));
                }
                continue;
            }
            Progress::Fence(text) | Progress::Waiting(text) => text,
        };
        if fenced_at.is_some_and(|it| it.elapsed() > FENCED_MAX) && !group.has_begun() {
            let seconds = FENCED_MAX.as_secs();
            let why = format!("the standby was not ready within {seconds} s of the fence: {text}");
            Box::pin(abandon(cluster, &group, &why)).await?;
        }
        say(&steps.unseen(&format!("  {text}")))?;
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the time of the fence, if this command has to lift it after a failure.
async fn set_fence(cluster: &Cluster, group: &Group) -> anyhow::Result<Option<Instant>> {
    let (why, is_failure) = match link::fence(cluster, &group.with_link(), false).await {
        Ok(FenceReport::Changed(0)) => return Ok(None),
        Ok(FenceReport::Changed(servers)) => {
            say(&format!("Fenced the source; servers changed: {servers}.\n"))?;
            return Ok(Some(Instant::now()));
        }
        Ok(FenceReport::Failed(why)) => (why, true),
        Ok(FenceReport::Forbidden(why)) => (why, false),
        Err(error) => (describe(error), false),
    };
    if is_failure {
        let why = format!("cannot fence every server of the source: {why}");
        abandon(cluster, group, &why).await?;
    } else {
        say(&format!(
            "This command cannot fence the source ({why}), so you must.\n"
        ))?;
    }
    Ok(None)
}

/// Withdraws the request, lifts the fence and fails. Succeeds only if the promotion has begun after all.
async fn abandon(cluster: &Cluster, group: &Group, why: &str) -> anyhow::Result<()> {
    let name = group.name();
    let retry = || {
        format!("{why}\nThe source may be fenced. Run: kubectl pipeline promote {name} --cancel")
    };
    if !group.withdraw(cluster).await.with_context(retry)? {
        return Ok(());
    }
    let lifted = lift(cluster, group).await;
    let lifted = lifted.map_or_else(describe, str::to_owned);
    bail!("{why}\n{group} remains a standby.\n{lifted}")
}

/// `promote --cancel`.
pub(super) async fn cancel(cluster: &Cluster, group: &Group) -> anyhow::Result<()> {
    anyhow::ensure!(
        group.withdraw(cluster).await?,
        "too late: the promotion of {group} has begun or finished; keep the source fenced"
    );
    say(&format!("{group} remains a standby.\n"))?;
    match lift(cluster, group).await {
        Ok(outcome) => say(&format!("{outcome}\n")),
        // `promote` never fences the source of a Pipeline, so its user need not be able to.
        Err(_) if !group.is_sharded() => say("If the source is fenced, lift the fence.\n"),
        Err(error) => Err(error),
    }
}

async fn lift(cluster: &Cluster, group: &Group) -> anyhow::Result<&'static str> {
    let name = group.name();
    let mut report = link::fence(cluster, &group.with_link(), true).await;
    if !matches!(report, Ok(FenceReport::Changed(_)))
        && let Some(servers) = Box::pin(force::lift(cluster, &name)).await
    {
        report = Ok(FenceReport::Changed(servers));
    }
    let why = match report {
        Ok(FenceReport::Changed(0)) => {
            return Ok("The source has no fence from this command. If you set one, lift it.");
        }
        Ok(FenceReport::Changed(_)) => return Ok("Lifted the fence."),
        Ok(FenceReport::Forbidden(why) | FenceReport::Failed(why)) => why,
        Err(error) => describe(error),
    };
    Err(anyhow!(
        "cannot check every server of the source for a fence: {why}. If one rejects writes, repeat \
         kubectl pipeline promote {name} --cancel, or reset its min-replicas-to-write"
    ))
}
