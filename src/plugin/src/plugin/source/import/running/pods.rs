//! Copies the settings of a running deployment's pods, and reports those that it does not copy.
//!
//! Settings that Kubernetes fills in, that every Pipeline has, or that only serve the old image are dropped without a report. These
//! include the command, the probes and the volumes.

use kube::ResourceExt as _;
use serde_json::{Map, Value, json};

use crate::{
    api::label::Component,
    plugin::source::{
        import::{
            conversion::Conversion,
            placement,
            tree::{self, join},
        },
        survey::{
            Survey,
            member::{Member, Role},
        },
    },
};

/// The fields that a `podTemplate` takes as they are, besides those of [`placement`].
const COPIED: &str = "dnsConfig hostAliases hostUsers os runtimeClassName";
/// The security settings that confine a pod further, whatever its image.
const CONFINING: [&str; 4] = [
    "appArmorProfile",
    "seLinuxOptions",
    "seccompProfile",
    "sysctls",
];

/// What the API server fills in, what every Pipeline has, and what only serves the old image.
const IMPLIED: &str = "pod.hostname pod.subdomain pod.nodeName pod.restartPolicy pod.priority pod.preemptionPolicy pod.overhead \
    pod.serviceAccount pod.volumes pod.enableServiceLinks pod.automountServiceAccountToken pod.ephemeralContainers \
    dnsPolicy=ClusterFirst schedulerName=default-scheduler serviceAccountName=default hostNetwork=false hostIPC=false \
    hostPID=false shareProcessNamespace=false container.name container.image container.imagePullPolicy container.command \
    container.args container.workingDir container.ports container.volumeMounts container.envFrom container.resizePolicy \
    livenessProbe readinessProbe startupProbe terminationMessagePath terminationMessagePolicy runAsNonRoot=true \
    allowPrivilegeEscalation=false privileged=false readOnlyRootFilesystem fsGroupChangePolicy capabilities.drop \
    seccompProfile.type=RuntimeDefault runAsUser=999 runAsGroup=999 fsGroup=999";

/// Parts of the names of labels, annotations and variables that describe the old pods, or configure their start scripts.
const OWN_NAMES: &str = "app.kubernetes.io/ helm.sh/ statefulset.kubernetes.io/ apps.kubernetes.io/ -hash checksum/ \
    kubectl.kubernetes.io/ cni. topology.kubernetes.io/ BITNAMI REDIS VALKEY SENTINEL PASSWORD POD_";

pub(super) fn convert(job: &mut Conversion, survey: &Survey) {
    let kind = |it: &Member| match it.role {
        Role::Sentinel => Component::Duke,
        Role::Master | Role::Replica => Component::Data,
    };
    let members = survey.members.iter();
    job.old_pods = members
        .map(|it| (kind(it), it.pod.labels().clone()))
        .collect();
    let master = survey.master();
    pod(job, survey, master, Component::Data);
    let mut servers = survey.members.iter().filter(|it| it.role != Role::Sentinel);
    match survey.with_role(Role::Sentinel).next() {
        Some(sentinel) if !servers.any(|it| it.name() == sentinel.name()) => {
            pod(job, survey, sentinel, Component::Duke);
            // There can be more Dukes than there were Sentinels, and than there are nodes.
            if survey.with_role(Role::Sentinel).count() < 3 && job.unset("duke.hardAntiAffinity") {
                job.omit(
                    "Sentinel affinity",
                    "the three Dukes prefer separate nodes, but do not require them",
                );
            }
        }
        sidecar => {
            placement::share_with_dukes(job);
            for key in [
                "imagePullSecrets",
                "podTemplate.spec.runtimeClassName",
                "podTemplate.spec.schedulerName",
            ] {
                job.set(
                    &join("duke", key),
                    job.result(&join("pipeline", key)).cloned(),
                );
            }
            let container = sidecar.and_then(Member::container);
            let container = container.filter(|it| Some(*it) != master.container());
            let resources = json!(container.map(|it| &it.resources));
            job.set(
                "duke.resources",
                Some(resources).filter(|it| !tree::is_empty(it)),
            );
        }
    }
}

/// Converts the pod of `member`, which stands for all of its kind.
fn pod(job: &mut Conversion, survey: &Survey, member: &Member, kind: Component) {
    let (to, mut spec) = (kind.as_str(), member.pod.spec.clone().unwrap_or_default());
    let mut container = member.container().cloned().unwrap_or_default();
    let neighbours = survey
        .members
        .iter()
        .filter(|it| it.name() == member.name());
    let replaced: Vec<_> = neighbours.filter_map(Member::container).collect();
    let others = std::mem::take(&mut spec.containers).into_iter();
    let others = others.chain(spec.init_containers.take().into_iter().flatten());
    let others: Vec<String> = others
        .filter(|it| !replaced.contains(&it))
        .map(|it| it.name)
        .collect();
    // The API server adds these to every pod.
    let is_added = |key: &String| {
        [
            "node.kubernetes.io/not-ready",
            "node.kubernetes.io/unreachable",
        ]
        .contains(&key.as_str())
    };
    if let Some(all) = &mut spec.tolerations {
        all.retain(|it| !(it.key.iter().any(is_added) && it.toleration_seconds == Some(300)));
    }
    // Every pod of a Pipeline has at least 30 seconds, and the one of a group without Dukes has 300.
    let least = if job.result("duke.replicas").is_some_and(|it| it == 0) {
        300
    } else {
        30
    };
    let grace = spec.termination_grace_period_seconds.take();
    let grace = grace.filter(|it| *it > least && kind == Component::Data);
    job.set("pipeline.terminationGracePeriodSeconds", grace);
    let variables = container.env.take().into_iter().flatten();
    let variables: Vec<String> = variables.map(|it| it.name).collect();

    job.replace("pod", json!(spec));
    job.replace("container", json!(container));
    job.prune(IMPLIED);
    placement::convert(job, "pod", kind);
    job.copy_keys("pod", to, "imagePullSecrets");
    job.copy_keys("pod", &join(to, "podTemplate.spec"), COPIED);
    job.copy_keys("container", to, "resources");
    // The caller sizes the servers' memory.
    if kind == Component::Data {
        for list in ["limits", "requests"].map(|it| join("pipeline.resources", it)) {
            job.unset(&join(&list, "memory"));
            if job.result(&list).is_some_and(tree::is_empty) {
                job.unset(&list);
            }
        }
    }
    for from in ["pod.securityContext", "container.securityContext"] {
        let context = join(to, "podTemplate.spec.securityContext");
        for key in CONFINING {
            let path = join(from, key);
            if job.peek(&path).is_some_and(|it| it["type"] != "Unconfined") {
                job.copy(&path, &join(&context, key));
            }
        }
    }
    report(job, member, to, &others, &variables);
}

/// Reports what remains of the pod, in one line for each kind of setting.
fn report(
    job: &mut Conversion,
    member: &Member,
    to: &str,
    containers: &[String],
    variables: &[String],
) {
    let mut fields = Vec::new();
    for section in ["pod", "container"] {
        let rest = job.peek(section).and_then(Value::as_object);
        fields.extend(names(rest.into_iter().flatten()));
        job.discard(section);
    }
    fields.sort();
    fields.dedup();
    let foreign = |names: &mut dyn Iterator<Item = &String>| -> Vec<String> {
        let is_own = |name: &String| {
            [
                "app",
                "chart",
                "component",
                "heritage",
                "pod",
                "release",
                "role",
            ]
            .contains(&name.as_str())
                || OWN_NAMES.split_whitespace().any(|it| name.contains(it))
        };
        names.filter(|it| !is_own(it)).cloned().collect()
    };
    let pod = &member.pod;
    for (what, names) in [
        ("settings", fields),
        ("containers", containers.to_vec()),
        ("variables", foreign(&mut variables.iter())),
        ("labels", foreign(&mut pod.labels().keys())),
        ("annotations", foreign(&mut pod.annotations().keys())),
    ] {
        if names.is_empty() {
            continue;
        }
        let has_exporter = what == "containers"
            && names
                .iter()
                .any(|it| it.contains("exporter") || it.contains("metrics"));
        let exporter = has_exporter.then(|| format!(", or set spec.{to}.exporter.enabled"));
        let why = format!(
            "not copied: {}. If you need them, use spec.{to}.podTemplate{}",
            names.join(", "),
            exporter.unwrap_or_default()
        );
        job.omit(&format!("{what} of pod/{}", member.name()), why);
    }
}

/// The names of the fields that are set, and of those inside a security context.
fn names<'a>(fields: impl Iterator<Item = (&'a String, &'a Value)>) -> Vec<String> {
    let mut all = Vec::new();
    for (key, value) in fields.filter(|(_, it)| !tree::is_empty(it)) {
        let inner = value.as_object().filter(|_| key == "securityContext");
        match inner.map(Map::iter) {
            Some(inner) => {
                let set = inner.filter(|(_, it)| !tree::is_empty(it));
                all.extend(set.map(|(name, _)| join(key, name)));
            }
            None => all.push(key.clone()),
        }
    }
    all
}
