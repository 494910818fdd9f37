//! Decides which of a new group's defaults (a password, a memory limit, PVCs and an AOF) suit a source that was read from a file, and
//! opts out of the others.
//!
//! A file does not show the size of the data. A default memory limit or volume could be too small for it, so a source without a memory
//! limit gets neither. A volume that the source specifies is kept.

use serde_json::{Value, json};

use super::{conversion::Conversion, omission, server};
use crate::api::directive;

const LIMIT: &str = "pipeline.resources.limits.memory";
const REQUEST: &str = "pipeline.resources.requests.memory";
/// Directives with which the source may require a login. The Pipeline refuses them.
const LOGIN_DIRECTIVES: [&str; 3] = ["aclfile", "requirepass", "user"];

/// Returns the notes for the user.
pub(super) fn adapt(job: &mut Conversion) -> Vec<String> {
    let login = login(job);
    let takes_default = job.fits_default_memory && job.result("pipeline.resources").is_none();
    let is_unlimited = job.result(LIMIT).is_none() && !takes_default;
    let memory = is_unlimited.then(|| go_without_limit(job));
    let notes = [login, memory, storage(job, is_unlimited)];
    let name = job.metadata["name"].as_str().unwrap_or_default();
    let complete = |note: &str| match job.shards {
        Some(_) => format!("{name} {}", omission::for_template(note)),
        None => format!("{name} {note}"),
    };
    notes.into_iter().flatten().map(complete).collect()
}

fn login(job: &mut Conversion) -> Option<&'static str> {
    if job.result("auth").is_some() {
        return None;
    }
    if job.may_need_login || LOGIN_DIRECTIVES.iter().any(|it| has_directive(job, it)) {
        job.set("auth", json!({}));
        return Some(
            "gets a generated password, because the source's login could not be converted. To keep yours, set spec.auth.secret.",
        );
    }
    job.set("noPassword", true);
    Some("has no password, like its source. To require one, remove spec.noPassword.")
}

fn go_without_limit(job: &mut Conversion) -> &'static str {
    if job.result("pipeline.resources").is_none() {
        job.set("pipeline.resources.requests.cpu", "50m");
    }
    if job.result(REQUEST).is_none() {
        job.set(REQUEST, "64Mi");
    }
    "has no memory limit, because the input sets none and the source may hold more than the default allows. \
     To add one, set spec.pipeline.resources.limits.memory."
}

fn storage(job: &mut Conversion, is_unlimited: bool) -> Option<&'static str> {
    let has = |path| job.result(path).is_some();
    if has(server::EMPTY_DIR) {
        return None;
    }
    if has(server::CLAIM) || has("pipeline.storage.size") {
        let is_stated = has("pipeline.config.appendonly") || has_directive(job, "appendonly");
        return (!is_stated).then_some(
            "gets an AOF, unless it is a cache. To go without, set spec.pipeline.config.appendonly to \"no\".",
        );
    }
    if !is_unlimited {
        return Some(
            "gets PVCs and an AOF, unless it is a cache. To go without, set spec.pipeline.storage.emptyDir to {}.",
        );
    }
    server::decline_claims(job);
    Some(
        "has no PVCs, because its source has none and no memory limit to size them by. \
         To add them, replace spec.pipeline.storage.emptyDir with a size.",
    )
}

fn has_directive(job: &Conversion, name: &str) -> bool {
    let lines = job.result("pipeline.customConfig");
    let lines = lines.and_then(Value::as_array).into_iter().flatten();
    let mut directives = lines.filter_map(|it| directive::parse(it.as_str()?).ok().flatten());
    directives.any(|it| it.name == name)
}
