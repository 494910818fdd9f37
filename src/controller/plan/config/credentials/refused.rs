//! Warns when a master with a generated password keeps refusing logins and has served no client. Pure.
//!
//! This typically happens when the manifest omits `auth`, so that the operator generates a password, and the clients send none.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use crate::{
    api::{Pipeline, Reason, names::Names},
    controller::{plan::input::view::GroupView, state::ConfigState},
};

const BEGINNING: &str = "clients are being refused for a missing or wrong password";

/// The warning of a Pipeline or shard. Records the master's counters in `state`.
pub(crate) fn warning(now: &GroupView<'_>, state: &mut ConfigState) -> Option<String> {
    let secret = now
        .desired
        .credentials
        .clients
        .as_ref()?
        .generated_in
        .as_ref()?;
    if let Some(master) = now.master.and_then(|it| it.answer.given()) {
        let is_reported = is_in(&now.observed.status.conditions);
        state
            .refused_logins
            .update(master, is_reported, now.observed.at);
    }
    let is_due = state.refused_logins.are_all(now.observed.at);
    is_due.then(|| message(secret, now.desired.shard.is_some()))
}

/// The warning of the `ShardedPipeline` with this name, if one of its shards has it.
pub(crate) fn of_shards(parent: &str, shards: &BTreeMap<u16, Pipeline>) -> Option<String> {
    let mut statuses = shards.values().filter_map(|it| it.status.as_ref());
    let is_due = statuses.any(|it| is_in(&it.conditions));
    is_due.then(|| message(&Names::new(parent).auth_secret(), true))
}

fn is_in(conditions: &[Condition]) -> bool {
    let mut all = conditions.iter();
    all.any(|it| it.reason == Reason::SpecWarning.as_str() && it.message.contains(BEGINNING))
}

fn message(secret: &str, is_sharded: bool) -> String {
    let spec = if is_sharded { "spec.template" } else { "spec" };
    format!(
        "{BEGINNING}, and none has used the data; give them the password in Secret/{secret}, or set noPassword: true \
         instead of auth in {spec}"
    )
}
