//! Lets a group without Dukes serve from its only pod, by modifying the objects rendered for every group.
//!
//! A file in the data pods' ConfigMap permits the agent to promote its server and to answer Sentinel clients. Services then
//! select the pod by its name, because a recreated pod has no role label until the operator sets one. Pod templates do not
//! change.

use std::sync::Arc;

use duke_core::settings::Encryption;
use k8s_openapi::api::core::v1::{ConfigMap, Service};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{gate::change, network_policy, service::POD_NAME};
use crate::{
    api::{
        DUKE_PORT, Discovery, MASTER_NAME,
        discovery::DiscoveryStatus,
        label::{self, Component},
        resolved::Resolved,
    },
    kubernetes::kind::Object,
};

/// The file's key in the data pods' ConfigMap, and the agent's route that reports it.
pub const KEY: &str = "one-pod";

/// The stage of the agent's permission to act in place of the Dukes. No second data pod may exist while the file does.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Stage {
    /// The agent has the permission, and Services still follow the role labels.
    Offered,
    /// Services select the pod.
    InUse,
    /// The agent has yet to confirm that it has lost the permission.
    Withdrawn,
}

/// The stage in a live ConfigMap.
#[must_use]
pub fn read(config_map: &ConfigMap) -> Option<Stage> {
    #[derive(Deserialize)]
    struct File {
        stage: Stage,
    }
    let file: File = serde_json::from_str(config_map.data.as_ref()?.get(KEY)?).ok()?;
    Some(file.stage)
}

/// Changes the rendered objects for a stage. `announced` and `encryption` are what a Duke would apply.
pub fn apply(
    stage: Stage,
    objects: &mut [Object],
    resolved: &Resolved,
    announced: Option<&DiscoveryStatus>,
    encryption: Encryption,
) {
    let names = &resolved.names;
    let command = resolved.duke.container.command.windows(2);
    let aliases = command.filter(|it| it[0] == "alias").map(|it| &*it[1]);
    let backup = resolved.follow.backup.as_ref();
    let file = json!({
        "stage": stage,
        "startsEmpty": !backup.is_some_and(|it| it.restores_when_empty),
        "names": aliases.chain([MASTER_NAME]).collect::<Vec<_>>(),
        "host": announced.and_then(|it| it.hosts.get(&names.pod(0))),
        "needsPassword": resolved.discovery == Discovery::Password,
        "needsTls": resolved.data.speaks_tls && encryption == Encryption::Required,
    });
    for object in objects {
        let is_data = object.id().name == names.data();
        if let Object::Service(service) = object
            && stage == Stage::InUse
        {
            select_pod(service, resolved);
        } else if let Object::ConfigMap(files) = object
            && is_data
        {
            change(Arc::make_mut(files), |it| {
                let data = it.data.get_or_insert_default();
                data.insert(KEY.to_owned(), file.to_string());
            });
        } else if let Object::NetworkPolicy(policy) = object
            && let Some(access) = resolved.network.as_ref().filter(|_| is_data)
        {
            let rule =
                network_policy::rule(&[DUKE_PORT], network_policy::users_of(resolved, access));
            change(Arc::make_mut(policy), |it| {
                let spec = it.spec.get_or_insert_default();
                spec.ingress.get_or_insert_default().push(rule);
            });
        }
    }
}

/// Points a Service of the master or of the Dukes at the only pod.
fn select_pod(service: &mut Arc<Service>, resolved: &Resolved) {
    let selector = service.spec.as_ref().and_then(|it| it.selector.as_ref());
    let role = selector.and_then(|it| it.get(label::ROLE));
    let ignores_readiness = match role.map(String::as_str) {
        Some(label::ROLE_MASTER) => !resolved.master_requires_readiness,
        Some(label::ROLE_DUKE) => true,
        Some(_) | None => return,
    };
    let mut selector = label::selector(&resolved.name, Component::Data);
    selector.insert(POD_NAME.to_owned(), resolved.names.pod(0));
    change(Arc::make_mut(service), |it| {
        let spec = it.spec.get_or_insert_default();
        spec.selector = Some(selector);
        spec.publish_not_ready_addresses = ignores_readiness.then_some(true);
    });
}
