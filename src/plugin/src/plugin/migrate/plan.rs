//! Surveys the source, refuses a move that cannot succeed, and describes the one that can. It changes nothing.

use std::{collections::BTreeSet, fmt};

use anyhow::{Context as _, bail, ensure};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt as _;

use super::{helm, record::Record, secrets, source};
use crate::{
    api::{ServiceTarget, quantity, share},
    plugin::{
        arguments::source::MigrateArguments,
        cluster::Cluster,
        edit,
        import::{self, NewSecret, Request, Running},
        promote::{service, standby::Group},
        survey::{self, Survey, member::Role, route},
    },
};

/// The beginnings of the labels and annotations by which Argo CD and Flux track an object.
const GITOPS: [&str; 3] = [
    "argocd.argoproj.io/",
    "helm.toolkit.fluxcd.io/",
    "kustomize.toolkit.fluxcd.io/",
];

#[derive(Debug)]
pub(super) struct Plan {
    summary: String,
    /// The standby to create, or the user's.
    pub(super) group: Group,
    pub(super) secrets: Vec<NewSecret>,
    pub(super) record: Record,
    notes: Vec<String>,
}

impl Plan {
    /// `existing` is the group that has the chosen name.
    pub(super) async fn prepare(
        cluster: &Cluster,
        service: &Service,
        existing: Option<Group>,
        arguments: &MigrateArguments,
    ) -> anyhow::Result<Self> {
        let name = service.name_any();
        if let Some(group) = survey::group_of(service) {
            bail!("service/{name} already leads to the group {group}");
        }
        let survey = Box::pin(Survey::of(cluster, service, &arguments.choices.hints)).await?;
        check_source(&survey)?;
        let has_created_group = existing.is_none();
        let (group, mut secrets, mut notes) = match existing {
            Some(group) => (own_standby(group, &survey)?, Vec::new(), Vec::new()),
            None => new_standby(&survey, arguments)?,
        };
        secrets::drop_existing(cluster, &mut secrets).await?;
        // A restart would lift the fence for the clients that stay with the old pods.
        let stops_workloads =
            survey.announces_pods() || survey.routes.iter().any(|it| it.obstacle.is_some());
        let mut record = Record {
            workloads: Box::pin(source::workloads(cluster, &survey, stops_workloads)).await?,
            stops_workloads,
            has_claims: survey.claim.is_some(),
            directives: source::directives(&survey),
            release: helm::release_of(service),
            has_created_group,
            created_secrets: secrets.iter().map(|it| it.name.clone()).collect(),
            ..Record::default()
        };
        notes.extend(add_services(&mut record, &survey, &group)?);
        notes.extend(fork_warning(&survey));
        let losses = Box::pin(service::check(cluster, &group, &record.entries)).await?;
        notes.extend(losses);
        Ok(Self {
            summary: survey.summary(),
            group,
            secrets,
            record,
            notes,
        })
    }
}

fn check_source(survey: &Survey) -> anyhow::Result<()> {
    for member in survey.members.iter().filter(|it| it.role != Role::Sentinel) {
        let pod = member.name();
        let mut replication = ["PSYNC", "REPLCONF"]
            .iter()
            .filter_map(|it| member.refused.get(it));
        if let Some(refusal) = replication.next() {
            bail!(
                "pod/{pod} refuses replication ({refusal}); allow PSYNC and REPLCONF, or name a user that may run them with --user. \
                 Otherwise stop the writers, and restore an RDB file with spec.bootstrap.rdb"
            );
        }
        if let Some(refusal) = member.refused.get("CONFIG") {
            bail!(
                "pod/{pod} refuses CONFIG ({refusal}), so it cannot be fenced and writes could be lost; allow CONFIG, or name a user \
                 that may run it with --user. Otherwise create a standby with import --follow, stop the writers and use promote --force"
            );
        }
    }
    Ok(())
}

/// The standby, the Secrets that it needs, and the settings that were not copied.
fn new_standby(
    survey: &Survey,
    arguments: &MigrateArguments,
) -> anyhow::Result<(Group, Vec<NewSecret>, Vec<String>)> {
    let source = Running {
        survey,
        choices: &arguments.choices,
        config: None,
        now: Timestamp::now(),
    };
    let request = Request {
        name: (arguments.name.as_deref()).unwrap_or_else(|| import::default_name(&survey.service)),
        follow: true,
        ..Request::default()
    };
    let (mut import, needs) = import::from_running(source, request)?;
    ensure!(
        needs.obstacles.is_empty(),
        "applications could not use the new group as they use the source:\n  {}",
        needs.obstacles.join("\n  ")
    );
    let pipeline = import.pipelines.pop().map(|it| Group::Pipeline(it.into()));
    let group = pipeline.or_else(|| Some(Group::Sharded(import.clusters.pop()?.into())));
    let notes = import.omitted.iter().map(ToString::to_string).collect();
    Ok((
        group.context("the source describes no group")?,
        needs.secrets,
        notes,
    ))
}

fn own_standby(group: Group, survey: &Survey) -> anyhow::Result<Group> {
    let standby = group.view().spec.standby.filter(|_| !group.has_begun());
    let source = standby
        .with_context(|| {
            format!("{group} exists and is not a standby; choose another name with --name")
        })?
        .source;
    let sentinels = source.sentinel.into_iter().flat_map(|it| it.addresses);
    let is_source = |address: String| {
        let host = address.rsplit_once(':').map_or(address.as_str(), |it| it.0);
        let labels: Vec<&str> = host.split('.').collect();
        let mut ips = survey
            .members
            .iter()
            .filter_map(|it| it.pod.status.as_ref()?.pod_ip.as_ref());
        let is_local = |it: &route::Route| {
            let mut rest = labels.iter().skip_while(|label| **label != it.entry.name);
            rest.next().is_some() && rest.next().is_none_or(|it| *it == survey.namespace)
        };
        survey.routes.iter().any(is_local) || ips.any(|ip| ip == host.trim_matches(['[', ']']))
    };
    ensure!(
        source.address.into_iter().chain(sentinels).any(is_source),
        "{group} is a standby of another source than service/{}; choose another name with --name",
        survey.service
    );
    edit::ensure_not_applied(
        group.metadata(),
        &[group.root(), &["standby", "promote"]].concat(),
    )?;
    Ok(group)
}

/// Returns the notes about them.
fn add_services(
    record: &mut Record,
    survey: &Survey,
    group: &Group,
) -> anyhow::Result<Vec<String>> {
    let mut notes = Vec::new();
    for route in &survey.routes {
        let name = &route.entry.name;
        let is_unserved = group.is_sharded() && route.entry.target == ServiceTarget::Discovery;
        match route
            .obstacle
            .or_else(|| is_unserved.then_some("Sentinel clients cannot use shards"))
        {
            Some(why) if *name == survey.service => bail!(
                "service/{name} cannot be taken over, because {why}; name another Service of these pods, or create a ClusterIP \
                 Service for them and move the applications to it first"
            ),
            Some(why) => notes.push(format!(
                "service/{name} is not taken over, because {why}. Its clients need a new address"
            )),
            None => record.add_service(&route.service, route.entry.clone()),
        }
        if route.obstacle.is_none() && route::is_headless(&route.service) {
            notes.push(format!(
                "service/{name} is headless: its clients return when their DNS caches expire, and pod names below it stop resolving"
            ));
        }
    }
    ensure!(
        record.has_service(&survey.service),
        "service/{} does not lead to the servers directly; name a Service of their pods",
        survey.service
    );
    let services = survey.routes.iter().map(|it| &it.service);
    let mut keys = services.flat_map(|it| it.labels().keys().chain(it.annotations().keys()));
    if keys.any(|key| GITOPS.iter().any(|it| key.starts_with(it))) {
        notes.push("Argo CD or Flux manages the old Services. Suspend its sync until you have removed them from Git".to_owned());
    }
    Ok(notes)
}

/// The sync forks a server that may never have forked.
fn fork_warning(survey: &Survey) -> Option<String> {
    let master = survey.master();
    let limit = quantity::memory(master.container()?.resources.as_ref()?.limits.as_ref())?;
    let percent = master.info.number("used_memory_rss") * 100 / limit;
    (percent > 60).then(|| {
        format!(
            "pod/{} uses {percent}% of its memory limit. The sync forks it, which under heavy writes can get it OOM-killed",
            master.name()
        )
    })
}

fn describe_group(group: &Group) -> String {
    let spec = group.view().as_new_group().spec;
    let data = &spec.pipeline;
    let limits = data.resources.as_ref().and_then(|it| it.limits.as_ref());
    let pods = match data.replicas {
        1 => "1 server".to_owned(),
        several => format!("{several} servers"),
    };
    let users: BTreeSet<&str> = spec
        .auth
        .iter()
        .flat_map(|it| &it.users)
        .map(|it| it.name.as_str())
        .collect();
    let parts = [
        Some(match group {
            Group::Sharded(it) => format!("{} shards of {pods}", it.spec.shards),
            Group::Pipeline(_) => pods,
        }),
        data.image.clone(),
        quantity::memory(limits).map(|it| format!("{} of memory", share::quantity(it))),
        Some(
            if data.volume_name().is_some() {
                "PVCs"
            } else {
                "no PVCs"
            }
            .to_owned(),
        ),
        Some(
            if spec.auth.is_some() {
                "a password"
            } else {
                "no password"
            }
            .to_owned(),
        ),
        spec.tls.as_ref().map(|_| "TLS".to_owned()),
        (!users.is_empty()).then(|| format!("and the users {}", Vec::from_iter(users).join(", "))),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { group, record, .. } = self;
        let mut steps = Vec::new();
        for secret in &self.secrets {
            steps.push(format!(
                "Create the Secret {} with {}.",
                secret.name, secret.description
            ));
        }
        steps.push(if record.has_created_group {
            format!("Create {group} as a standby: {}.", describe_group(group))
        } else {
            format!("Use your standby {group}.")
        });
        steps.push("Wait until it is in sync, and check the logins.".to_owned());
        steps.extend(record.release.iter().map(|it| {
            format!("Remove the Services and the group's Secrets from the Helm release {it}, so that Helm cannot revert or delete them.")
        }));
        steps.push(
            "Fence the source, and promote the standby. Writes fail for a few seconds.".to_owned(),
        );
        let services = record
            .entries
            .iter()
            .map(|it| format!("service/{} ({:?})", it.name, it.target));
        steps.push(format!(
            "Take over {}.",
            services.collect::<Vec<_>>().join(", ")
        ));
        steps.push(if record.stops_workloads {
            format!(
                "Scale {} to zero, because clients can reach its pods by other addresses. {}",
                record.workload_names(),
                if record.has_claims {
                    "Its PVCs keep the old data."
                } else {
                    "It has no PVCs, so you cannot go back afterwards."
                }
            )
        } else {
            "Disconnect the clients of the old servers, which keep running with their data."
                .to_owned()
        });
        writeln!(f, "{}\n", self.summary)?;
        for (step, number) in steps.iter().zip(1..) {
            writeln!(f, "{number}. {step}")?;
        }
        if !self.notes.is_empty() {
            writeln!(f, "\nReview:\n  {}", self.notes.join("\n  "))?;
        }
        writeln!(f)
    }
}

#[cfg(test)]
mod tests;
