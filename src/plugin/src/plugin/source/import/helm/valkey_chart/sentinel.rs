//! Converts the Sentinels of the Valkey project's chart to Dukes.

use crate::{
    api::{MASTER_NAME, label::Component},
    plugin::source::import::{conversion::Conversion, placement, pods, server, tree::join},
};

const SECTION: &str = "sentinel";

/// Defaults, and settings of the old Sentinels' volumes and scripts.
const UNNEEDED: &str = "sentinel.port=26379 sentinel.service.port=26379 sentinel.quorum=2 downAfterMilliseconds=5000 \
    failoverTimeout=60000 parallelSyncs=1 sentinel.persistence sentinel.persistentVolumeClaimRetentionPolicy monitorUser \
    preStopFailover preStopFailoverTimeoutSeconds sentinel.minReadySeconds startupTimeoutSeconds initialTopologyWaitSeconds \
    restartFailoverWaitSeconds masterRecordRefreshSeconds orphanCheckSeconds";

const LOGIN: &str =
    "its login is not converted; add the user `sentinel` and its Secret to spec.duke.users";

/// Must precede the conversion of the data pods, whose placement the Sentinels inherit.
pub(super) fn convert(job: &mut Conversion) {
    job.prune(UNNEEDED);
    // The chart's Sentinels always require a login.
    job.prune("sentinel.password sentinel.existingSecret sentinel.passwordKey");
    job.omit(SECTION, LOGIN);
    server::master_name(job, "sentinel.masterSet", MASTER_NAME);
    server::duke_count(job, "sentinel.replicas");
    server::sentinel_settings(job, SECTION);
    server::copy_directives(job, "sentinel.extraConfig", "duke");
    for (from, to) in [
        ("resources", "duke.resources"),
        ("podLabels", "duke.podTemplate.metadata.labels"),
        ("podAnnotations", "duke.podTemplate.metadata.annotations"),
        ("service.annotations", "services.discovery.annotations"),
    ] {
        job.copy(&join(SECTION, from), to);
    }
    for key in ["nodeSelector", "priorityClassName", "tolerations"] {
        if let Some(inherited) = job.peek(key).cloned() {
            job.default_to(&join(SECTION, key), inherited);
        }
    }
    let kind = Component::Duke;
    placement::convert(job, SECTION, kind);
    pods::container(
        job,
        SECTION,
        (kind, kind.as_str()),
        &[("securityContext", "securityContext")],
    );
}
