//! Converts the survey of a running deployment to the spec of a group. It also lists the Secrets that the group needs, and whatever
//! would keep applications from using it.
//!
//! Unlike a file, a survey shows the size of the data, so the memory and the volumes are sized from it.

use std::{collections::BTreeMap, fmt};

use anyhow::ensure;
use jiff::Timestamp;
use serde_json::json;

use super::{conversion::Conversion, server, shards};
use crate::{
    api::{MASTER_NAME, defaults, image, quantity, share},
    plugin::source::{
        choices::Choices,
        survey::{Survey, member::Role},
    },
};

mod directives;
mod logins;
mod pods;
mod policies;
mod tls;

/// The repositories whose images a Pipeline can start, in any registry.
const OFFICIAL: [&str; 3] = ["library/redis", "valkey/valkey", "valkey/valkey-bundle"];
/// The modules that Redis 8 and Valkey 9.1 have built in.
const BUILT_IN: [&str; 2] = ["lua", "vectorset"];

/// The memory limit of a new group, in bytes.
const DEFAULT_LIMIT: u64 = 512 << 20;
/// The step of a memory request that is derived from the data, in bytes.
const REQUEST_STEP: u64 = 64 << 20;
/// By what factor the PVCs of a group without a memory limit may grow.
const VOLUME_GROWTH: u64 = 16;
const LIMIT: &str = "pipeline.resources.limits.memory";

/// A Secret that the result refers to, because the source keeps the same content in a form that a Pipeline cannot read.
pub(crate) struct NewSecret {
    pub(crate) name: String,
    pub(crate) data: BTreeMap<String, String>,
    /// Its keys, and where their content is now.
    pub(crate) description: String,
}

impl fmt::Debug for NewSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Secret {}", self.name)
    }
}

/// What a move needs besides the group.
#[derive(Debug, Default)]
pub(crate) struct Needs {
    pub(crate) secrets: Vec<NewSecret>,
    /// Why applications could not use the group as they use the source, each with its remedy.
    pub(crate) obstacles: Vec<String>,
}

/// What is known about a running source.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Running<'a> {
    pub(crate) survey: &'a Survey,
    pub(crate) choices: &'a Choices,
    /// The text of its redis.conf, for a server that refuses `CONFIG GET`.
    pub(crate) config: Option<&'a str>,
    pub(crate) now: Timestamp,
}

/// The group's name for a Service.
pub(crate) fn default_name(service: &str) -> &str {
    let suffixes = [
        "-master",
        "-primary",
        "-headless",
        "-replicas",
        "-sentinel",
        "-pods",
    ];
    let mut shorter = suffixes.iter().filter_map(|it| service.strip_suffix(it));
    shorter.next().unwrap_or(service)
}

pub(super) fn convert(
    source: Running<'_>,
    request: super::Request<'_>,
) -> anyhow::Result<(Conversion, Needs)> {
    let survey = source.survey;
    let metadata = json!({ "name": request.name, "namespace": survey.namespace });
    let mut job = Conversion::new(String::new(), json!({}), metadata);
    let mut needs = Needs::default();
    job.shards = request.shards;
    topology(&mut job, survey);
    image(&mut job, source);
    directives::convert(&mut job, source);
    pods::convert(&mut job, survey);
    let size = memory(&mut job, source)?;
    storage(&mut job, survey, size);
    addresses(&mut job, survey);
    if request.follow {
        let entries = survey
            .routes
            .iter()
            .map(|it| it.entry_for(job.shards.is_some()));
        let entries: Vec<_> = entries.flatten().collect();
        job.set("services.additional", json!(entries));
    }
    logins::convert(&mut job, source, request.follow, &mut needs);
    policies::convert(&mut job, survey, &mut needs);
    tls::convert(&mut job, source, &mut needs);
    job.is_measured = true;
    Ok((job, needs))
}

fn topology(job: &mut Conversion, survey: &Survey) {
    let count = |role| u16::try_from(survey.with_role(role).count()).unwrap_or(u16::MAX);
    let (masters, replicas) = (count(Role::Master), count(Role::Replica));
    let sentinel = survey.with_role(Role::Sentinel).next();
    if survey.master().is_cluster() {
        shards::set_masters(job, "masters", Some(masters));
        shards::set_replicas(job, "replicas", replicas, masters);
    } else {
        job.set("pipeline.replicas", replicas + 1);
    }
    if job.shards.is_none() && replicas == 0 && sentinel.is_none() {
        job.set("duke.replicas", 0);
    }
    let name = sentinel.and_then(|it| it.master_name.as_deref());
    if let Some(name) = name.filter(|it| *it != MASTER_NAME && job.shards.is_none()) {
        job.set("duke.masterNames", json!([name]));
    }
}

fn image(job: &mut Conversion, source: Running<'_>) {
    let master = source.survey.master();
    let own = master.container().and_then(|it| it.image.as_deref());
    let (own, version) = (own.unwrap_or_default(), master.version());
    let untagged = own.split('@').next().unwrap_or_default();
    let tag = image::tag(own);
    let repository = tag.and_then(|it| untagged.strip_suffix(it)?.strip_suffix(':'));
    let repository = repository.unwrap_or(untagged);
    let is_official = ["redis", "docker.io/redis"].contains(&repository)
        || OFFICIAL.iter().any(|it| repository.ends_with(it));
    let mut modules: Vec<_> = source.survey.details.modules.iter().collect();
    modules.retain(|it| !BUILT_IN.contains(&it.name.as_str()));
    let bundled = ["bf", "ReJSON", "search", "timeseries"];
    let has_bundle = repository.ends_with("valkey-bundle")
        || (!master.is_valkey()
            && image::series(version) >= Some((8, 0))
            && modules.iter().all(|it| bundled.contains(&it.name.as_str())));
    if has_bundle && !modules.is_empty() {
        job.set("pipeline.modules.bundled", true);
    }
    let has_own_modules = !has_bundle && !modules.is_empty();
    for module in modules.iter().filter(|_| has_own_modules) {
        let why = if module.path.is_empty() {
            "the server does not report its path; add it to spec.pipeline.modules.load"
        } else {
            job.set(
                "pipeline.modules.load",
                json!([{ "path": module.path, "args": module.args }]),
            );
            "loaded from the same path; if the image does not have it there, mount it with spec.pipeline.podTemplate"
        };
        job.omit(&format!("module {}", module.name), why);
    }
    if let Some(chosen) = &source.choices.image {
        job.set("pipeline.image", chosen.as_str());
    } else if has_own_modules
        || (is_official && tag.and_then(image::series) == image::series(version))
    {
        server::image(job, "image", own);
    } else if is_official {
        server::image(job, "image", &format!("{repository}:{version}"));
    } else {
        server::official_image(job, "image", master.is_valkey(), Some(version));
    }
}

fn is_cache(job: &Conversion) -> bool {
    let policy = job.result("pipeline.config.maxmemory-policy");
    policy.is_some_and(|it| it.as_str().is_some_and(|it| it.starts_with("allkeys-")))
}

/// Gives the group room for all that the source would have accepted. Returns the limit, or without one the size to plan for.
fn memory(job: &mut Conversion, source: Running<'_>) -> anyhow::Result<u64> {
    let master = source.survey.master();
    let resources = master.container().and_then(|it| it.resources.clone());
    let resources = resources.unwrap_or_default();
    let own_limit = quantity::memory(resources.limits.as_ref());
    let own_request = quantity::memory(resources.requests.as_ref());
    let image = job.result("pipeline.image").and_then(|it| it.as_str());
    let is_paced = !image.is_some_and(image::may_hang_clients);
    let masters = source.survey.with_role(Role::Master);
    let bound = masters
        .map(|it| it.info.number("maxmemory"))
        .max()
        .filter(|it| *it > 0);
    let data = master.dataset();
    // Without `maxmemory`, a server accepts writes until it is killed at its limit.
    let held = bound.or(own_limit);
    let mut advised = share::limit_holding(held.unwrap_or(0).max(data), is_paced);
    // A server that evicts keys is meant to be full.
    if bound.is_none() || master.info.text("maxmemory_policy") == "noeviction" {
        advised = advised.max(share::limit_for(data, is_paced));
    }
    let least = own_limit
        .unwrap_or(0)
        .max(if bound.is_none() { DEFAULT_LIMIT } else { 0 });
    let limit = source.choices.memory.unwrap_or_else(|| advised.max(least));
    let room = share::max_memory(limit, is_paced) - limit / 32;
    ensure!(
        room >= data,
        "--memory {} holds {} MiB of data, but pod/{} has {} MiB; pass --memory {} or more",
        share::quantity(limit),
        room >> 20,
        master.name(),
        data.div_ceil(1 << 20),
        share::quantity(advised)
    );
    let request = own_request.unwrap_or_else(|| data.max(1).next_multiple_of(REQUEST_STEP));
    let request = share::quantity(source.choices.memory.unwrap_or(request));
    job.set("pipeline.resources.requests.memory", request.as_str());
    if job.result("pipeline.resources.requests.cpu").is_none() {
        job.set("pipeline.resources.requests.cpu", "50m");
    }
    let is_unlimited = held.is_none() && source.choices.memory.is_none();
    let (size, room) = (share::quantity(limit), room >> 20);
    if is_unlimited {
        let why = format!(
            "the group has no memory limit, like its source, so only its node bounds it. It requests {request}; \
             to set a limit, pass --memory"
        );
        job.omit("memory", why);
        return Ok(limit);
    }
    job.set(LIMIT, size.as_str());
    if own_limit != Some(limit) && source.choices.memory.is_none() {
        let own = own_limit.map_or_else(|| "none".to_owned(), share::quantity);
        let why = format!(
            "the limit is {size} instead of {own}, which holds {room} MiB of data and leaves room for forks. The request is {request}"
        );
        job.omit("memory", why);
    }
    Ok(limit)
}

/// A source without a PVC gets one, unless it has chosen not to keep its data.
fn storage(job: &mut Conversion, survey: &Survey, limit: u64) {
    let master = survey.master();
    let never_saves = master.config.get("save").is_some_and(String::is_empty);
    let declines = is_cache(job)
        || (never_saves && !master.info.flag("aof_enabled"))
        || master
            .data_volume()
            .is_some_and(|it| it.empty_dir.is_some());
    if survey.claim.is_none() && declines {
        return server::decline_claims(job);
    }
    let claim = survey.claim.as_ref().and_then(|it| it.spec.as_ref());
    let requests = claim.and_then(|it| it.resources.as_ref()?.requests.as_ref());
    let own = requests.and_then(|it| quantity::bytes(it.get("storage")?));
    let size = own.unwrap_or(0).max(defaults::volume_for(limit));
    let size = size.next_multiple_of(1 << 30);
    job.set("pipeline.storage.size", share::quantity(size));
    if job.result(LIMIT).is_none() {
        // Otherwise the AOF would bound the data in place of the memory.
        let most = share::quantity(size * VOLUME_GROWTH);
        job.set("maintenance.growTo.storage", most.as_str());
        let why = format!(
            "each PVC has {}, and grows up to {most} if its storage class allows that. A full one refuses writes",
            share::quantity(size)
        );
        job.omit("storage", why);
    }
    let class = claim.and_then(|it| it.storage_class_name.clone());
    job.set(
        "pipeline.storage.storageClassName",
        class.filter(|it| !it.is_empty()),
    );
    if !is_cache(job) && job.result("pipeline.config.appendonly").is_none() {
        job.set("pipeline.config.appendonly", "yes");
    }
}

/// A Service survives a restart of the source's pod, and is preferred to the pod's address.
fn addresses(job: &mut Conversion, survey: &Survey) {
    let address = |role| {
        let mut routes = survey.routes.iter();
        let route = routes.find_map(|it| it.address(role, survey.master().is_cluster()));
        route.or_else(|| {
            let member = survey.with_role(role).next()?;
            let ip = member.pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok()?;
            Some(std::net::SocketAddr::new(ip, member.port.0).to_string())
        })
    };
    let sentinel = survey.with_role(Role::Sentinel).next();
    job.endpoints.source = if let Some(sentinel) = sentinel {
        let addresses = [address(Role::Sentinel)];
        json!({ "sentinel": { "addresses": addresses, "masterName": sentinel.master_name } })
    } else {
        let replica = address(Role::Replica);
        json!({
            "address": address(Role::Master),
            "replicaAddress": replica.filter(|_| !survey.master().is_cluster()),
        })
    };
}

#[cfg(test)]
mod tests;
