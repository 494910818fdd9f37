//! `promote` for a sharded standby: checks every shard, fences the source, and waits until all shards serve.

use anyhow::{Context as _, ensure};
use kube::ResourceExt as _;

use super::{
    accept_missing_commands, check_services, confirm,
    cut_over::{self, AtFence},
    finding, finish, force,
    progress::{self, FENCE, Progress},
};
use crate::{
    api::{FollowStage, Pipeline, Promote, ShardedPipeline, sharded::ShardedStandby},
    plugin::{
        cluster::{Cluster, edit, group::Group},
        commands::arguments::promote::PromoteArguments,
        output::say,
    },
};

const PROMOTE: [&str; 4] = ["spec", "template", "standby", "promote"];

/// `group` is the `parent`.
pub(super) async fn run(
    cluster: &Cluster,
    group: &Group,
    parent: &ShardedPipeline,
    shards: &[Pipeline],
    arguments: &PromoteArguments,
) -> anyhow::Result<()> {
    let name = &arguments.name;
    parent.spec.template.standby.as_ref().with_context(|| {
        format!("shardedpipeline/{name} is not a standby: it has no spec.template.standby")
    })?;
    ensure!(
        standby(parent).is_some(),
        "shardedpipeline/{name} follows no source; for the cause, run: kubectl pipeline explain {name}"
    );
    if arguments.cancel {
        return Box::pin(cut_over::cancel(cluster, group)).await;
    }
    ensure!(
        !(arguments.prepare && group.has_begun()),
        "the promotion of shardedpipeline/{name} has begun or finished; run the command without --prepare"
    );
    check_services(cluster, group, &arguments.services).await?;
    if !group.has_begun() {
        Box::pin(begin(cluster, group, parent, shards, arguments)).await?;
    } else if arguments.force
        && standby(parent).is_some_and(|it| it.stage == FollowStage::Promoting && !it.forced)
    {
        let waiting = shards
            .iter()
            .filter(|it| !progress::standby(it).is_some_and(|it| progress::is_final(it.stage)));
        confirm(
            &risk(&waiting.cloned().collect::<Vec<_>>(), &[], false),
            arguments.yes,
        )?;
        group.request(cluster, Promote::Force).await?;
    }
    let at_fence = if arguments.prepare {
        AtFence::Return
    } else {
        AtFence::Try
    };
    let Some(promoted) = Box::pin(cut_over::wait(cluster, group, at_fence)).await? else {
        return say(&format!(
            "Ready for the cut-over. To start it, run this command without --prepare, or {FENCE}.\n"
        ));
    };
    finish(cluster, &promoted, &arguments.services).await
}

/// Checks the shards, and requests the promotion. `group` is the `parent`.
async fn begin(
    cluster: &Cluster,
    group: &Group,
    parent: &ShardedPipeline,
    shards: &[Pipeline],
    arguments: &PromoteArguments,
) -> anyhow::Result<()> {
    let (name, spec) = (&arguments.name, parent.spec.template.standby.as_ref());
    let promote = spec.map_or(Promote::Never, |it| it.promote);
    let warnings = Box::pin(super::check(
        cluster,
        group,
        shards,
        &arguments.services,
        arguments.force,
    ))
    .await?;
    say(&finding::missing_commands(shards))?;
    let healthy = force::healthy(shards);
    let fences = arguments.force && promote != Promote::Force && has_all(parent, shards);
    let first = healthy.first().filter(|_| fences);
    if arguments.force {
        confirm(&risk(shards, &warnings, first.is_some()), arguments.yes)?;
        let first_step = first.map_or(Promote::Force, |_| Promote::WhenFenced);
        group.request(cluster, first_step).await?;
    } else if promote == Promote::Never {
        edit::ensure_not_applied(&parent.metadata, &PROMOTE)?;
        say(&check(parent, shards, &warnings, arguments.yes)?)?;
        accept_missing_commands(shards, arguments).await?;
        group.request(cluster, Promote::WhenFenced).await?;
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
        Progress::of_shards(&cluster.api::<ShardedPipeline>().get(name).await?)?;
        Box::pin(force::save_writes(cluster, name, shard)).await?;
        Box::pin(escalate(cluster, group)).await?;
    }
    Ok(())
}

/// Turns the request into `Force`, unless another command has withdrawn it meanwhile.
async fn escalate(cluster: &Cluster, group: &Group) -> anyhow::Result<()> {
    let name = group.name();
    let retry = || {
        format!(
            "the source may be fenced; repeat this command, or run: kubectl pipeline promote {name} --cancel"
        )
    };
    let present = cluster.api::<ShardedPipeline>().get(&name).await;
    Progress::of_shards(&present.with_context(retry)?).with_context(retry)?;
    let requested = group.request(cluster, Promote::Force).await;
    requested.map(drop).with_context(retry)
}

fn standby(parent: &ShardedPipeline) -> Option<&ShardedStandby> {
    parent.status.as_ref()?.standby.as_ref()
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

#[cfg(test)]
mod tests {
    use hyper::{Request, Response};
    use kube::client::Body;
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        api::follow::AWAITS_FENCE, kubernetes::request::Api, plugin::cluster::kubectl::Kubectl,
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
        let fences =
            |it: &ShardedPipeline| matches!(Progress::of_shards(it), Ok(Progress::Fence(_)));
        let mut shop = parent("WhenFenced", &ready);
        assert!(fences(&shop));
        shop.metadata.generation = Some(3);
        assert!(!fences(&shop));
        assert!(Progress::of_shards(&parent("Never", &ready)).is_err());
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
        let shards = [serde_json::from_value(shard).unwrap()];
        let group = Group::Sharded(shop.clone().into());
        let ran = Box::pin(run(&cluster, &group, &shop, &shards, &arguments)).await;
        // After a fence, the error would begin with a warning about that.
        let expected = "the promotion of shardedpipeline/shop was withdrawn";
        assert_eq!(ran.unwrap_err().to_string(), expected);
        server.await.unwrap();
    }

    #[test]
    fn a_promotion_that_has_begun_outlasts_its_request() {
        let progress =
            |stage: &str| Progress::of_shards(&parent("Never", &json!({ "stage": stage })));
        assert!(matches!(progress("Promoting"), Ok(Progress::Waiting(_))));
        assert!(matches!(
            progress("Promoted"),
            Ok(Progress::Promoted { .. })
        ));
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
