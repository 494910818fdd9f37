//! `promote` for a sharded standby: checks every shard, fences the source, and waits until all shards serve.
//!
//! The fence is lifted only after the request was withdrawn in time. Otherwise both sides could accept writes.

use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, bail, ensure};
use kube::ResourceExt as _;
use pipeline_mover_api::cluster::FenceReport;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{
    POLL_INTERVAL, READ_TIMEOUT, accept_missing_commands, confirm, force, link, logins, obstacles,
    progress::{self, FENCE, Steps},
    service, template,
};
use crate::{
    api::{
        FollowStage, Pipeline, Promote, ShardedPipeline, follow::AWAITS_FENCE,
        sharded::ShardedStandby,
    },
    plugin::{arguments::promote::PromoteArguments, cluster::Cluster, edit, error::describe, say},
};

/// How long the source may reject writes before the command gives up a promotion that has not begun.
const FENCED_MAX: Duration = Duration::from_secs(30);
/// The source is not fenced while a shard is further behind, because writes would pause until it has caught up.
const LAG_SECONDS_MAX: i64 = 1;
const PROMOTE: [&str; 4] = ["spec", "template", "standby", "promote"];

/// The state of a requested promotion.
#[derive(Debug, Eq, PartialEq)]
enum Progress {
    Waiting(String),
    /// Only the fence is missing.
    Fence(String),
    Promoted,
}

/// `view` is the template as a Pipeline.
pub(in crate::plugin) async fn run(
    cluster: &Cluster,
    (parent, view): (&ShardedPipeline, &Pipeline),
    shards: &[Pipeline],
    arguments: &PromoteArguments,
) -> anyhow::Result<()> {
    let name = &arguments.name;
    let spec = view.spec.standby.as_ref().with_context(|| {
        format!("shardedpipeline/{name} is not a standby: it has no spec.template.standby")
    })?;
    ensure!(
        standby(parent).is_some(),
        "shardedpipeline/{name} follows no source; for the cause, run: kubectl pipeline explain {name}"
    );
    if arguments.cancel {
        ensure!(
            withdraw(cluster, parent).await?,
            "too late: the promotion of shardedpipeline/{name} has begun or finished; keep the source fenced"
        );
        say(&format!("shardedpipeline/{name} remains a standby.\n"))?;
        return say(&format!("{}\n", lift(cluster, name).await?));
    }
    ensure!(
        !(arguments.prepare && has_begun(parent)),
        "the promotion of shardedpipeline/{name} has begun or finished; run the command without --prepare"
    );
    service::check(cluster, view, &arguments.services, true).await?;
    if !has_begun(parent) {
        let warnings = check_template(cluster, view, shards, arguments).await?;
        say(&progress::missing_commands(shards))?;
        let healthy = force::healthy(shards);
        let fences = arguments.force && spec.promote != Promote::Force && has_all(parent, shards);
        let first = healthy.first().filter(|_| fences);
        if arguments.force {
            confirm(&risk(shards, &warnings, first.is_some()), arguments.yes)?;
            let promote = first.map_or(Promote::Force, |_| Promote::WhenFenced);
            request(cluster, parent, promote).await?;
        } else if spec.promote == Promote::Never {
            edit::ensure_not_applied(&parent.metadata, &PROMOTE)?;
            say(&check(parent, shards, &warnings, arguments.yes)?)?;
            accept_missing_commands(shards, arguments).await?;
            request(cluster, parent, Promote::WhenFenced).await?;
        }
        let interrupted = first.map_or("The request stays in effect if you interrupt this command", |_| {
            "If you interrupt this command, the source can stay fenced until you repeat it or withdraw the request"
        });
        say(&format!(
            "{interrupted}. To withdraw it: kubectl pipeline promote {name} --cancel\n"
        ))?;
        if let Some(shard) = first {
            force::prepare(cluster, name).await?;
            // A request that was withdrawn meanwhile must not be followed by a fence.
            Progress::of(&cluster.api::<ShardedPipeline>().get(name).await?)?;
            Box::pin(force::save_writes(cluster, name, shard)).await?;
            Box::pin(escalate(cluster, parent)).await?;
        }
    } else if arguments.force
        && standby(parent).is_some_and(|it| it.stage == FollowStage::Promoting && !it.forced)
    {
        let waiting = shards.iter().filter(|it| !progress::has_begun(it));
        confirm(
            &risk(&waiting.cloned().collect::<Vec<_>>(), &[], false),
            arguments.yes,
        )?;
        request(cluster, parent, Promote::Force).await?;
    }
    let Some(promoted) = Box::pin(wait(cluster, arguments)).await? else {
        return say(&format!(
            "Ready for the cut-over. To start it, run this command without --prepare, or {FENCE}.\n"
        ));
    };
    let mut view = view.clone();
    view.spec = promoted.effective().spec.template;
    service::take_over(cluster, &view, &arguments.services, true).await?;
    say(&progress::next_steps(&view))
}

/// Returns the warnings.
async fn check_template(
    cluster: &Cluster,
    view: &Pipeline,
    shards: &[Pipeline],
    arguments: &PromoteArguments,
) -> anyhow::Result<Vec<String>> {
    let logins = logins::check(cluster, view, shards).await;
    let extended = service::extended(view, &arguments.services);
    obstacles::check_template(&extended, logins, arguments.force)
}

/// Turns the request into `Force`, unless another command has withdrawn it meanwhile.
async fn escalate(cluster: &Cluster, parent: &ShardedPipeline) -> anyhow::Result<()> {
    let name = parent.name_any();
    let retry = || {
        format!(
            "the source may be fenced; repeat this command, or run: kubectl pipeline promote {name} --cancel"
        )
    };
    let present = cluster.api::<ShardedPipeline>().get(&name).await;
    Progress::of(&present.with_context(retry)?).with_context(retry)?;
    let requested = request(cluster, parent, Promote::Force).await;
    requested.map(drop).with_context(retry)
}

fn standby(parent: &ShardedPipeline) -> Option<&ShardedStandby> {
    parent.status.as_ref()?.standby.as_ref()
}

fn has_begun(parent: &ShardedPipeline) -> bool {
    standby(parent)
        .is_some_and(|it| matches!(it.stage, FollowStage::Promoting | FollowStage::Promoted))
}

fn has_all(parent: &ShardedPipeline, shards: &[Pipeline]) -> bool {
    !shards.is_empty() && standby(parent).is_some_and(|it| it.slot_map.len() == shards.len())
}

/// Describes the checks of all shards, and fails with the first that does not pass.
fn check(
    parent: &ShardedPipeline,
    shards: &[Pipeline],
    warnings: &[String],
    accepts_warnings: bool,
) -> anyhow::Result<String> {
    let text = progress::check(shards, warnings, accepts_warnings)?;
    ensure!(
        has_all(parent, shards),
        "not all shards exist yet; try again when shardedpipeline/{} is Ready",
        parent.name_any()
    );
    Ok(text)
}

/// What a forced promotion may lose.
fn risk(shards: &[Pipeline], warnings: &[String], fences: bool) -> String {
    let warnings = warnings.iter().map(|it| format!("Warning: {it}\n"));
    let losses = (shards.iter()).map(|it| format!("{}: {}\n", it.name_any(), progress::loss(it)));
    let lines: Vec<String> = warnings.chain(losses).collect();
    let fence = fences.then_some(
        "The command first tries to fence the source's servers that respond, so that the shards that follow lose nothing. If it \
         lacks the permission, or the source is a ShardedPipeline, fence the source yourself before you continue.\n",
    );
    lines.concat() + fence.unwrap_or_default() + progress::KEEP_AWAY
}

impl Progress {
    fn of(parent: &ShardedPipeline) -> anyhow::Result<Self> {
        let spec = parent.spec.template.standby.as_ref();
        let is_requested = spec.is_some_and(|it| it.promote != Promote::Never);
        let status = parent.status.as_ref();
        let Some(standby) = standby(parent).filter(|_| is_requested || has_begun(parent)) else {
            let name = parent.name_any();
            bail!("the promotion of shardedpipeline/{name} was withdrawn");
        };
        let is_current = status.and_then(|it| it.observed_generation) >= parent.metadata.generation;
        let lag = standby.lag_seconds.unwrap_or_default();
        let text = standby.waiting_for.join("\n  ");
        Ok(match standby.waiting_for.first() {
            _ if standby.stage == FollowStage::Promoted => Self::Promoted,
            Some(first) if is_current && first == AWAITS_FENCE && lag > LAG_SECONDS_MAX => {
                Self::Waiting(format!("a shard is at least {lag} s behind the source"))
            }
            Some(first) if is_current && first == AWAITS_FENCE => Self::Fence(text),
            Some(_) if is_current => Self::Waiting(text),
            Some(_) | None => {
                let reason = status.filter(|it| is_current && it.phase.as_deref() != Some("Ready"));
                let reason = reason.and_then(|it| it.phase_reason.as_deref());
                Self::Waiting(reason.unwrap_or("waiting for the operator").to_owned())
            }
        })
    }
}

/// Prints each step, and fences the source when only that is missing. Returns `None` if `--prepare` ended the wait.
async fn wait(
    cluster: &Cluster,
    arguments: &PromoteArguments,
) -> anyhow::Result<Option<ShardedPipeline>> {
    let (name, api) = (&arguments.name, cluster.api::<ShardedPipeline>());
    let (mut steps, mut has_tried, mut fenced_at) = (Steps::default(), false, None::<Instant>);
    loop {
        let Ok(Ok(found)) = timeout(READ_TIMEOUT, api.get_opt(name)).await else {
            say(&steps.unseen(&format!("  cannot read shardedpipeline/{name}; retrying")))?;
            sleep(POLL_INTERVAL * 10).await;
            continue;
        };
        let parent = found.with_context(|| format!("shardedpipeline/{name} was deleted"))?;
        let text = match Progress::of(&parent)? {
            Progress::Promoted => {
                say(&outcome(&parent, fenced_at.map(|it| it.elapsed())))?;
                return Ok(Some(parent));
            }
            Progress::Fence(_) if arguments.prepare => return Ok(None),
            Progress::Fence(text) if !has_tried => {
                has_tried = true;
                fenced_at = Box::pin(set_fence(cluster, &parent)).await?;
                if fenced_at.is_some() {
                    // The command has taken this step itself.
                    steps.unseen(&format!("  {text}"));
                }
                continue;
            }
            Progress::Fence(text) | Progress::Waiting(text) => text,
        };
        if fenced_at.is_some_and(|it| it.elapsed() > FENCED_MAX) && !has_begun(&parent) {
            let seconds = FENCED_MAX.as_secs();
            let why = format!("the shards were not ready within {seconds} s of the fence: {text}");
            Box::pin(abandon(cluster, &parent, &why)).await?;
        }
        say(&steps.unseen(&format!("  {text}")))?;
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the time of the fence, if this command has set it.
async fn set_fence(cluster: &Cluster, parent: &ShardedPipeline) -> anyhow::Result<Option<Instant>> {
    let why = match link::fence(cluster, &parent.name_any(), false).await {
        Ok(FenceReport::Changed(0)) => return Ok(None),
        Ok(FenceReport::Changed(servers)) => {
            say(&format!("Fenced the source; servers changed: {servers}.\n"))?;
            return Ok(Some(Instant::now()));
        }
        Ok(FenceReport::Forbidden(why)) => why,
        Ok(FenceReport::Failed(why)) => {
            let why = format!("cannot fence every server of the source: {why}");
            return abandon(cluster, parent, &why).await.map(|()| None);
        }
        Err(error) => describe(error),
    };
    say(&format!(
        "This command cannot fence the source ({why}), so you must.\n"
    ))?;
    Ok(None)
}

/// Withdraws the request, lifts the fence and fails. Succeeds only if the promotion has begun after all.
async fn abandon(cluster: &Cluster, parent: &ShardedPipeline, why: &str) -> anyhow::Result<()> {
    let name = parent.name_any();
    let retry = || {
        format!("{why}\nThe source may be fenced. Run: kubectl pipeline promote {name} --cancel")
    };
    if !withdraw(cluster, parent).await.with_context(retry)? {
        return Ok(());
    }
    let lifted = lift(cluster, &name).await;
    let lifted = lifted.map_or_else(describe, str::to_owned);
    bail!("{why}\nshardedpipeline/{name} remains a standby.\n{lifted}")
}

/// Returns whether that was in time. The reply shows whether the operator was faster.
async fn withdraw(cluster: &Cluster, parent: &ShardedPipeline) -> anyhow::Result<bool> {
    Ok(!has_begun(parent) && !has_begun(&request(cluster, parent, Promote::Never).await?))
}

async fn lift(cluster: &Cluster, name: &str) -> anyhow::Result<&'static str> {
    let mut report = link::fence(cluster, name, true).await;
    if !matches!(report, Ok(FenceReport::Changed(_)))
        && let Some(servers) = Box::pin(force::lift(cluster, name)).await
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

async fn request(
    cluster: &Cluster,
    parent: &ShardedPipeline,
    promote: Promote,
) -> anyhow::Result<ShardedPipeline> {
    let change = json!({ "standby": { "promote": promote } });
    template::patch(cluster, &parent.metadata, change).await
}

fn outcome(parent: &ShardedPipeline, pause: Option<Duration>) -> String {
    let pause = pause.map(|it| format!(", {:.1} s after the fence", it.as_secs_f64()));
    let mut conditions = parent.status.iter().flat_map(|it| &it.conditions);
    let loss = conditions.find(|it| it.type_ == "DataLost" && it.status == "True");
    let loss = loss.map(|it| format!("Warning: {}\n", it.message));
    format!(
        "Promoted: every shard of shardedpipeline/{} accepts writes{}.\n{}",
        parent.name_any(),
        pause.unwrap_or_default(),
        loss.unwrap_or_default()
    )
}

#[cfg(test)]
mod tests {
    use hyper::{Request, Response};
    use kube::client::Body;
    use serde_json::Value;

    use super::*;
    use crate::{
        kubernetes::request::Api,
        plugin::{kubectl::Kubectl, sharded::as_pipeline},
    };

    fn parent(promote: &str, standby: &Value) -> ShardedPipeline {
        let spec = json!({ "source": { "address": "old:6379" }, "promote": promote });
        let object = json!({
            "metadata": { "name": "shop", "generation": 2 },
            "spec": { "template": { "standby": spec } },
            "status": { "observedGeneration": 2, "standby": standby },
        });
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn the_source_is_fenced_only_when_nothing_else_is_missing() {
        let ready = json!({ "stage": "Following", "waitingFor": [AWAITS_FENCE] });
        let fences = |it: &ShardedPipeline| matches!(Progress::of(it), Ok(Progress::Fence(_)));
        let mut shop = parent("WhenFenced", &ready);
        assert!(fences(&shop));
        shop.metadata.generation = Some(3);
        assert!(!fences(&shop));
        assert!(Progress::of(&parent("Never", &ready)).is_err());
        for (field, value) in [
            ("lagSeconds", json!(2)),
            ("waitingFor", json!(["shop-s1: timed out"])),
            ("waitingFor", json!([])),
        ] {
            let mut standby = ready.clone();
            standby[field] = value;
            assert!(!fences(&parent("WhenFenced", &standby)), "{standby}");
        }
    }

    #[tokio::test]
    async fn force_sets_no_fence_after_the_request_was_withdrawn() {
        let standby = json!({ "stage": "Following", "slotMap": ["0-16383"] });
        let shop = parent("Never", &standby);
        let following = json!({
            "type": "Following", "status": "True", "reason": "AsWanted", "message": "", "lastTransitionTime": "2027-01-01T00:00:00Z",
        });
        let status = json!({ "standby": { "stage": "Following" }, "conditions": [following], "waitingFor": [AWAITS_FENCE] });
        let shard = json!({ "metadata": { "name": "shop-s0" }, "spec": {}, "status": status });
        // The request, the list of shards, and a look at the parent after another command has withdrawn the request.
        let replies = [
            json!(parent("WhenFenced", &standby)),
            json!({ "metadata": {}, "items": [shard] }),
            json!(shop),
        ];
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let server = tokio::spawn(async move {
            for reply in replies {
                let (_, sender) = handle.next_request().await.unwrap();
                sender.send_response(Response::new(Body::from(reply.to_string().into_bytes())));
            }
        });
        let (client, namespace) = (kube::Client::new(service, "tea"), "tea".to_owned());
        let cluster = Cluster {
            pipelines: Api::namespaced(client.clone(), &namespace),
            pods: Api::namespaced(client.clone(), &namespace),
            client,
            // A fence would run kubectl, which must not find a cluster.
            kubectl: Kubectl {
                context: Some("no such context".to_owned()),
                namespace: namespace.clone(),
            },
            namespace,
        };
        let arguments = PromoteArguments {
            name: "shop".to_owned(),
            force: true,
            yes: true,
            ..PromoteArguments::default()
        };
        let (view, shards) = (as_pipeline(&shop), [serde_json::from_value(shard).unwrap()]);
        let ran = Box::pin(run(&cluster, (&shop, &view), &shards, &arguments)).await;
        // After a fence, the error would begin with a warning about that.
        let expected = "the promotion of shardedpipeline/shop was withdrawn";
        assert_eq!(ran.unwrap_err().to_string(), expected);
        server.await.unwrap();
    }

    #[test]
    fn a_promotion_that_has_begun_outlasts_its_request() {
        let progress = |stage: &str| Progress::of(&parent("Never", &json!({ "stage": stage })));
        assert!(matches!(progress("Promoting"), Ok(Progress::Waiting(_))));
        assert_eq!(progress("Promoted").unwrap(), Progress::Promoted);
    }

    #[test]
    fn every_shard_must_exist_and_follow() {
        let standby = json!({ "stage": "Following", "slotMap": ["0-9", "10-16383"] });
        let shard = |holds: &str| {
            let condition = json!({
                "type": "Following", "status": holds, "reason": "R", "message": "the cause",
                "lastTransitionTime": "2027-01-01T00:00:00Z",
            });
            let status = json!({ "standby": { "stage": "Following" }, "conditions": [condition] });
            serde_json::from_value(json!({ "metadata": {}, "spec": {}, "status": status })).unwrap()
        };
        for (shards, words) in [
            (vec![shard("True"), shard("True")], "Ok("),
            (vec![shard("True"), shard("False")], "the cause"),
            (vec![shard("True")], "not all shards exist"),
        ] {
            let result = check(&parent("Never", &standby), &shards, &[], true);
            assert!(format!("{result:?}").contains(words), "{result:?}");
        }
    }
}
