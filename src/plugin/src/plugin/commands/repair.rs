//! The steps that `undo` and `restore --in-place` share: check the group, ask, back up, apply.
//!
//! Each shard is repaired by its own temporary pod. No pod changes a key before all have a plan and, unless the user passes
//! `--no-backup`, every shard has a new backup.

use anyhow::{Context as _, bail, ensure};
use futures::future::{join_all, try_join_all};
use kube::ResourceExt as _;
use pipeline_mover_api::session::{Counts, Event, Key, LiveShard, Request};

use super::arguments::data::RepairOptions;
use crate::{
    api::{Pipeline, ShardedPipeline, shard, shard_backup::ShardedRestore},
    plugin::{
        cluster::{
            Cluster,
            backup_job::{back_up, cron_job, require_backups},
            group::Group,
            session::{
                PodRequest, Session,
                pod::{self, StoreWorker},
            },
        },
        output::{error::describe, prompt::agree},
    },
};

/// The change of a group's keys in place.
pub(super) struct Repair<'a> {
    group: &'a Group,
    /// The Pipelines that it writes to, each with its slots if it is a shard.
    members: Vec<(Pipeline, Option<LiveShard>)>,
}

impl<'a> Repair<'a> {
    pub(super) async fn of(cluster: &Cluster, group: &'a Group) -> anyhow::Result<Self> {
        let Some(name) = group.parent() else {
            let members = vec![(group.view(), None)];
            return Ok(Self { group, members });
        };
        let (parent, shards) = (cluster.parent(&name).await?, cluster.shards(&name).await?);
        Self::of_shards(group, &parent, &shards)
    }

    /// Takes the shards of the slot map, or only the one that `group` is.
    fn of_shards(
        group: &'a Group,
        sharded: &ShardedPipeline,
        shards: &[Pipeline],
    ) -> anyhow::Result<Self> {
        let only = (!group.is_sharded()).then(|| group.name());
        let (name, template) = (sharded.name_any(), &sharded.spec.template);
        let parent = format!("shardedpipeline/{name}");
        ensure!(
            template.backup.is_some(),
            "{parent} has no backups; set spec.template.backup.store"
        );
        ensure!(
            !template.read_only,
            "{parent} rejects writes; remove spec.template.readOnly"
        );
        let status = sharded.status.clone().unwrap_or_default();
        ensure!(
            status.resharding.is_none(),
            "{parent} is resharding, so keys are moving between shards. Wait for the end: kubectl pipeline watch {name}"
        );
        let is_restoring = status.restore.iter().any(ShardedRestore::is_under_way);
        let map = status.slot_map.filter(|_| !is_restoring);
        let map = map.with_context(|| {
            format!("{parent} does not serve yet; run: kubectl pipeline explain {name}")
        })?;
        let mut members = Vec::new();
        for (index, slots) in (0..).zip(&map.shards) {
            let own = shard::name(&name, index);
            if only.as_ref().is_some_and(|it| *it != own) {
                continue;
            }
            let pipeline = shards.iter().find(|it| it.name_any() == own);
            let pipeline = pipeline.with_context(|| {
                format!("the shard {own} is missing; run: kubectl pipeline explain {name}")
            })?;
            let live = LiveShard {
                index,
                slots: slots.to_string(),
                is_alone: only.is_some(),
            };
            members.push((pipeline.clone(), Some(live)));
        }
        ensure!(!members.is_empty(), "{group} has no slots");
        Ok(Self { group, members })
    }

    /// The name of each group, if it is a shard.
    pub(super) fn shards(&self) -> impl Iterator<Item = Option<String>> {
        let members = self.members.iter();
        members.map(|(pipeline, shard)| shard.as_ref().map(|_| pipeline.name_any()))
    }

    pub(super) fn is_sharded(&self) -> bool {
        self.members.iter().any(|(_, shard)| shard.is_some())
    }

    /// Whether the user named a sharded Pipeline.
    pub(super) const fn has_all_shards(&self) -> bool {
        self.group.is_sharded()
    }

    /// Fails unless the groups have an archive that can show writes to these databases.
    pub(super) fn require_archive(&self, databases: &[u32]) -> anyhow::Result<()> {
        let subject = self.group;
        let spec = if self.is_sharded() {
            "spec.template"
        } else {
            "spec"
        };
        for (pipeline, _) in &self.members {
            ensure!(
                require_backups(pipeline)?.continuous.is_some(),
                "{subject} has no archive, because {spec}.backup.continuous is unset; restore a backup instead"
            );
        }
        ensure!(
            !self.is_sharded() || databases.iter().all(|it| *it == 0),
            "a shard has only database 0; remove --database"
        );
        Ok(())
    }

    /// For each group, the pod that holds an earlier state and writes to the master.
    pub(super) async fn requests(
        &self,
        cluster: &Cluster,
        options: &RepairOptions,
        request: impl Fn(&StoreWorker, Option<LiveShard>) -> Request,
    ) -> anyhow::Result<Vec<PodRequest>> {
        let mut all = Vec::new();
        for ((pipeline, live), shard) in self.members.iter().zip(self.shards()) {
            let worker = Box::pin(scratch_worker(cluster, pipeline, options)).await?;
            all.push(PodRequest {
                shard,
                request: request(&worker, live.clone()),
                pod: worker.pod,
            });
        }
        Ok(all)
    }

    /// Adds to one shard's failure before the confirmation that the others are untouched too.
    pub(super) fn unchanged<T>(&self, result: anyhow::Result<T>) -> anyhow::Result<T> {
        if self.has_all_shards() {
            return result.context("no shard was changed");
        }
        result
    }

    /// Asks the user, backs up what is about to be replaced, and checks that every shard is still ready for its plan.
    pub(super) async fn authorise(
        &self,
        cluster: &Cluster,
        sessions: &mut [Session<'_>],
        yes: bool,
        options: &RepairOptions,
    ) -> anyhow::Result<()> {
        agree(yes).await?;
        if !options.no_backup {
            let backups = self.members.iter();
            let backups = backups.map(|(it, _)| Box::pin(back_up_first(cluster, it)));
            try_join_all(backups).await?;
        }
        if self.has_all_shards() {
            self.unchanged(Box::pin(self.check_again(cluster, sessions)).await)?;
        }
        Ok(())
    }

    async fn check_again(
        &self,
        cluster: &Cluster,
        sessions: &mut [Session<'_>],
    ) -> anyhow::Result<()> {
        self.check_same(&Box::pin(Self::of(cluster, self.group)).await?)?;
        for session in sessions {
            session.check_open().await?;
        }
        Ok(())
    }

    fn check_same(&self, now: &Self) -> anyhow::Result<()> {
        let [before, after] = [self, now].map(|it| it.members.iter().map(|(_, shard)| shard));
        ensure!(
            before.eq(after),
            "slots have moved since the plan; run the command again"
        );
        let mut members = now.members.iter();
        members.try_for_each(|(pipeline, _)| master(pipeline).map(drop))
    }

    /// Confirms the plans of the groups that have work. One that fails does not stop the others.
    /// Returns the keys that each group lists, and the total.
    pub(super) async fn apply(
        &self,
        sessions: &mut [Session<'_>],
        has_work: impl Fn(usize) -> bool,
    ) -> anyhow::Result<(Vec<Vec<Key>>, Counts)> {
        let all = sessions.iter_mut().enumerate();
        let all = all.map(|(index, session)| apply(session, has_work(index)));
        self.merge(join_all(all).await)
    }

    fn merge(
        &self,
        results: Vec<anyhow::Result<(Vec<Key>, Counts)>>,
    ) -> anyhow::Result<(Vec<Vec<Key>>, Counts)> {
        let (mut done, mut finished, mut failures) = (Vec::new(), Vec::new(), Vec::new());
        for (result, shard) in results.into_iter().zip(self.shards()) {
            match result {
                Ok(result) => {
                    done.push(result);
                    finished.extend(shard);
                }
                Err(error) if self.has_all_shards() => {
                    failures.push(format!("  {}", describe(error)));
                }
                Err(error) => return Err(error),
            }
        }
        let counts = total(done.iter().map(|(_, counts)| *counts));
        if !failures.is_empty() {
            let (restore, delete, names) = (counts.restore, counts.delete, finished.join(", "));
            let others = if finished.is_empty() {
                String::new()
            } else {
                format!("\nFinished: {names}, with {restore} keys restored and {delete} deleted.")
            };
            bail!(
                "not every shard has finished:\n{}{others}",
                failures.join("\n")
            );
        }
        Ok((done.into_iter().map(|(keys, _)| keys).collect(), counts))
    }
}

pub(super) fn total(counts: impl Iterator<Item = Counts>) -> Counts {
    counts.fold(Counts::default(), |sum, it| Counts {
        restore: sum.restore + it.restore,
        delete: sum.delete + it.delete,
        keep: sum.keep + it.keep,
    })
}

fn master(pipeline: &Pipeline) -> anyhow::Result<&String> {
    let name = pipeline.name_any();
    let master = pipeline.status.as_ref().and_then(|it| it.master.as_ref());
    master.with_context(|| {
        format!("pipeline/{name} has no master to write to; run kubectl pipeline explain {name}, or restore into a new Pipeline")
    })
}

async fn scratch_worker(
    cluster: &Cluster,
    pipeline: &Pipeline,
    options: &RepairOptions,
) -> anyhow::Result<StoreWorker> {
    let name = pipeline.name_any();
    ensure!(
        !pipeline.spec.read_only,
        "pipeline/{name} rejects writes; remove spec.readOnly"
    );
    let master = cluster
        .pods
        .get(master(pipeline)?)
        .await
        .context("reading the master's pod")?;
    let mut worker = pod::with_store(
        pipeline,
        &cron_job(cluster, pipeline).await?,
        Some(&master),
        pod::UNDO,
    )?;
    worker.reserve_memory(&master, options.scratch_memory.as_deref())?;
    Ok(worker)
}

async fn back_up_first(cluster: &Cluster, pipeline: &Pipeline) -> anyhow::Result<()> {
    let mut conditions = pipeline.status.iter().flat_map(|it| &it.conditions);
    if let Some(it) = conditions.find(|it| pipeline_mover_api::fork::is_displaced(&it.message)) {
        bail!("nothing was changed. {}", it.message);
    }
    let taken = Box::pin(back_up(cluster, pipeline, false)).await;
    taken.context("nothing was changed, because the backup failed; --no-backup skips it")
}

/// Confirms the plan, and waits for the result.
async fn apply(session: &mut Session<'_>, has_work: bool) -> anyhow::Result<(Vec<Key>, Counts)> {
    if !has_work {
        return Ok((Vec::new(), Counts::default()));
    }
    session.proceed().await;
    let (keys, Event::Applied(counts)) = listed(session).await? else {
        bail!("the pod reported no result");
    };
    session.show_warnings();
    Ok((keys, counts))
}

/// The next event that is not a key, and the keys before it.
pub(super) async fn listed(session: &mut Session<'_>) -> anyhow::Result<(Vec<Key>, Event)> {
    let mut keys = Vec::new();
    loop {
        let event = session.next().await?;
        let Event::Key(key) = event else {
            return Ok((keys, event));
        };
        keys.push(key);
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;
    use serde_json::{Value, json};

    use super::*;
    use crate::{kubernetes::decode::Decode as _, plugin::commands::lifecycle::tests::groups};

    /// Two shards with masters, after `change` to the parent.
    fn repair(group: &Group, change: impl Fn(&mut Value)) -> anyhow::Result<Repair<'_>> {
        let spec = json!({ "backup": { "store": { "claimName": "c" }, "continuous": {} } });
        let status = json!({ "slotMap": { "shards": ["0-99,200", "100-199,201-16383"] } });
        let mut parent = json!({ "metadata": { "name": "shop" }, "spec": { "template": spec }, "status": status });
        change(&mut parent);
        let shards = ["shop-s0", "shop-s1"].map(|name| {
            let shard =
                json!({ "metadata": { "name": name }, "spec": spec, "status": { "master": "m" } });
            Pipeline::decode_value(&shard).unwrap()
        });
        Repair::of_shards(group, &serde_json::from_value(parent)?, &shards)
    }

    #[test]
    fn a_name_selects_all_shards_or_one() {
        let [_, shard, parent] = groups();
        let all = repair(&parent, |_| ()).unwrap();
        assert_eq!(all.members[0].1.as_ref().unwrap().slots, "0-99,200");
        assert!(all.has_all_shards() && all.members.len() == 2);
        assert!(all.require_archive(&[0]).is_ok() && all.require_archive(&[1]).is_err());
        let one = repair(&shard, |_| ()).unwrap();
        assert_eq!(one.shards().flatten().collect::<Vec<_>>(), ["shop-s1"]);
        assert!(one.is_sharded() && !one.has_all_shards());
    }

    #[test]
    fn a_cluster_that_is_not_at_rest_is_refused() {
        let [.., parent] = groups();
        let resharding = json!({ "from": 2, "to": 3, "movedSlots": 0, "totalSlots": 9, "startedAt": "2027-01-01T12:00:00Z" });
        for (field, value, expected) in [
            ("resharding", resharding, "is resharding"),
            (
                "restore",
                json!({ "stage": "Copying" }),
                "does not serve yet",
            ),
            (
                "slotMap",
                json!({ "shards": ["0", "1", "2-16383"] }),
                "shop-s2 is missing",
            ),
        ] {
            let found = repair(&parent, |it| it["status"][field] = value.clone());
            let error = found.err().unwrap().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn a_plan_needs_the_same_slots_and_every_master() {
        let [.., parent] = groups();
        let planned = repair(&parent, |_| ()).unwrap();
        let mut now = repair(&parent, |it| it["spec"]["shards"] = json!(5)).unwrap();
        planned.check_same(&now).unwrap();
        now.members[1].0.status = None;
        let error = planned.check_same(&now).unwrap_err().to_string();
        assert!(
            error.starts_with("pipeline/shop-s1 has no master"),
            "{error}"
        );
        let map = json!({ "shards": ["0-99", "100-16383"] });
        let moved = repair(&parent, |it| it["status"]["slotMap"] = map.clone());
        assert!(planned.check_same(&moved.unwrap()).is_err());
    }

    #[test]
    fn a_failure_on_one_shard_names_those_that_finished() {
        let [.., parent] = groups();
        let repair = repair(&parent, |_| ()).unwrap();
        let counts = Counts {
            restore: 2,
            delete: 1,
            keep: 0,
        };
        let both = [counts; 2].map(|it| Ok((Vec::new(), it)));
        assert_eq!(repair.merge(both.into()).unwrap().1.restore, 4);
        let results = vec![Err(anyhow!("shop-s0: full")), Ok((Vec::new(), counts))];
        assert_eq!(
            repair.merge(results).unwrap_err().to_string(),
            "not every shard has finished:\n  shop-s0: full\nFinished: shop-s1, with 2 keys restored and 1 deleted."
        );
    }
}
