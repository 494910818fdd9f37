//! Keeps the objects of a group that the first release created usable until the user restarts it. Pure.

use k8s_openapi::api::{apps::v1::Deployment, core::v1::ConfigMap};
use kube::ResourceExt as _;

use crate::{
    api::{label, names::Names},
    kubernetes::kind::{Kind, Object, ObjectId},
    render::{duke_config, hash, user::Identity},
};

/// How the lines of `duke.conf` begin that a Duke of the first release accepts. It exits on any other.
const ACCEPTED_LINES: [&str; 10] = [
    "#",
    "dir ",
    "duke group ",
    "duke ready-port ",
    "duke state ",
    "duke users ",
    "port ",
    "sentinel down-after-milliseconds ",
    "sentinel failover-timeout ",
    "sentinel parallel-syncs ",
];

/// Whether the object is a Deployment of first-release Dukes. Later Dukes also mount the agents' password.
pub(super) fn runs_legacy_dukes(object: &Object) -> bool {
    let deployment = object.downcast::<Deployment>();
    let pod = deployment.and_then(|it| it.spec.template.spec.as_ref());
    let mounts = |user: Identity| {
        let volumes = pod.into_iter().flat_map(|it| it.volumes.iter().flatten());
        let secrets = volumes.filter_map(|it| it.secret.as_ref()?.items.as_ref());
        secrets.flatten().any(|item| item.key == user.key())
    };
    mounts(Identity::Peer) && !mounts(Identity::Agent)
}

/// Removes the lines from `duke.conf` that would keep such Dukes from starting.
pub(super) fn restrict_duke_config(objects: &mut [Object]) {
    if !objects.iter().any(runs_legacy_dukes) {
        return;
    }
    let is_accepted = |line: &&str| ACCEPTED_LINES.iter().any(|it| line.starts_with(it));
    for object in objects {
        if let Some(mut config) = object.downcast::<ConfigMap>().cloned()
            && let Some(files) = &mut config.data
            && let Some(text) = files.get_mut(duke_config::FILE)
        {
            *text = text.split_inclusive('\n').filter(is_accepted).collect();
            config.annotations_mut().remove(label::HASH);
            *object = hash::stamp(config).into();
        }
    }
}

/// Whether this is the Service `pipeline-<NAME>-master`. It is no longer created, but clients may use an existing one.
pub(super) fn is_master_service(id: &ObjectId, names: &Names) -> bool {
    id.kind == Kind::Service && id.name == format!("{}-master", names.data())
}
