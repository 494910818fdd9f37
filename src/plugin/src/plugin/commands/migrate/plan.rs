//! Surveys the source, refuses a move that cannot succeed, and describes the one that can. It changes nothing.

use std::{collections::BTreeSet, fmt};

use anyhow::{Context as _, bail, ensure};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt as _;

use super::{gitops, helm, record::Record, secrets, source, workloads};
use crate::{
    api::{class::Revision, quantity, share},
    plugin::{
        cluster::{Cluster, class, edit, group::Group},
        commands::{arguments::source::MigrateArguments, promote::service},
        output::error::describe,
        source::{
            import::{self, NewSecret, Request, Running},
            survey::{self, Survey, member::Role, route},
        },
    },
};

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
        let (mut group, mut secrets, mut notes) = match existing {
            Some(group) => (own_standby(group, &survey)?, Vec::new(), Vec::new()),
            None => new_standby(&survey, arguments)?,
        };
        secrets::drop_existing(cluster, &mut secrets).await?;
        let stranded = survey.stranded(group.is_sharded());
        ensure!(
            stranded.is_empty(),
            "clients would lose their server:\n  {}",
            stranded.join("\n  ")
        );
        let members = survey.members.iter().map(|it| it.pod.clone());
        let pods: Vec<_> = members.chain(survey.proxies.iter().cloned()).collect();
        let (workloads, objects): (Vec<_>, Vec<_>) = Box::pin(workloads::of(cluster, &pods))
            .await?
            .into_iter()
            .unzip();
        let services = survey.routes.iter().map(|it| &it.service.metadata);
        let tracked: Vec<_> = services
            .chain(objects.iter().map(|it| &it.metadata))
            .collect();
        Box::pin(gitops::check(cluster, &tracked)).await?;
        let master = survey.master();
        let mut record = Record {
            workloads,
            master: Some(master.name()),
            version: Some(Record::version_of(master)),
            has_claims: survey.claim.is_some(),
            directives: source::directives(&survey),
            release: helm::release_of(service),
            has_created_group,
            created_secrets: secrets.iter().map(|it| it.name.clone()).collect(),
            ..Record::default()
        };
        if has_created_group {
            let default = Box::pin(class::find(&cluster.client, None)).await;
            notes.extend(postpone_class(&mut group, &mut record, default));
        }
        notes.extend(add_services(&mut record, &survey, &group)?);
        notes.extend(fork_warning(&survey));
        notes.extend(record.obstacle_to_return(&group).map(|why| {
            format!("you cannot go back without losing the writes since the move, because {why}")
        }));
        notes.extend((!source::can_pause(master)).then(|| {
            "Redis before 6.2 cannot pause writes, so they fail during the switchover".to_owned()
        }));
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
    let mut bare = survey
        .members
        .iter()
        .filter(|it| workloads::owner(&it.pod).is_none());
    if let Some(member) = bare.next().filter(|_| survey.announces_pods()) {
        bail!(
            "no Deployment or StatefulSet runs pod/{}, so the command cannot stop it, although clients know its address; use \
             import --follow and promote",
            member.name()
        );
    }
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
        let mut fencing = ["CONFIG", "CLIENT"].iter();
        if let Some((name, refusal)) = fencing.find_map(|it| member.refused.get_key_value(it)) {
            bail!(
                "pod/{pod} refuses {name} ({refusal}), so it cannot be fenced and writes could be lost; allow {name}, or name a user \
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

/// Keeps the `default` class from a new standby, and returns the note about it.
///
/// A new group takes all of its class, which could lock the clients out. A running group that joins one keeps what they rely on.
fn postpone_class(
    group: &mut Group,
    record: &mut Record,
    default: anyhow::Result<Option<Revision>>,
) -> Option<String> {
    let note = match default.transpose()? {
        Ok(Revision { name, .. }) => format!(
            "the group joins the default PipelineClass {} after the move, and gets its settings, including any backups, in its \
             next maintenance window. It keeps the source's logins, TLS, network access and eviction policy",
            record.class.insert(name)
        ),
        Err(error) => format!(
            "the group gets no PipelineClass ({}); to join one, set its className after the move",
            describe(error)
        ),
    };
    group.spec_mut().class_name = Some(String::new());
    Some(note)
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
        let why = route
            .obstacle
            .unwrap_or("Sentinel clients cannot use shards");
        match route.entry_for(group.is_sharded()) {
            Some(entry) => record.add_service(&route.service, entry),
            None if *name == survey.service => bail!(
                "service/{name} cannot be taken over, because {why}; name another Service of these pods, or create a ClusterIP \
                 Service for them and move the applications to it first"
            ),
            None => notes.push(format!("service/{name} is not taken over, because {why}")),
        }
    }
    ensure!(
        record.has_service(&survey.service),
        "service/{} does not lead to the servers directly; name a Service of their pods",
        survey.service
    );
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
        let services = record
            .entries
            .iter()
            .map(|it| format!("service/{} ({:?})", it.name, it.target));
        steps.push(format!(
            "Pause writes for a second or two, promote the standby, and take over {}.",
            services.collect::<Vec<_>>().join(", ")
        ));
        steps.push(if record.workloads.is_empty() {
            "Close the old servers to clients.".to_owned()
        } else {
            format!(
                "Scale {} to zero. Any PVCs remain.",
                record.workload_names()
            )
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
