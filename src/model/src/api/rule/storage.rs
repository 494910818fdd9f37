//! The CEL rules that restrict changes of storage, and that require persistent volumes for hibernation.

use kube::core::Rule;

/// The value of `storage.size` that asks for PVCs, and leaves their size to the operator.
pub(crate) const AUTO_SIZE: &str = "auto";

pub(crate) const HIBERNATION: &str =
    "needs persistent volumes, or the data would be lost; set spec.pipeline.storage.size first";

/// Whether the data pods' spec at the path `data` asks for PVCs.
fn has_claims(data: &str) -> String {
    format!(
        "(has({data}.storage) && (has({data}.storage.size) || \
         has({data}.storage.persistentVolumeClaim)))"
    )
}

/// Forbids giving up PVCs once one is bound. `status.volumeSize` is zero until then, and also covers default PVCs.
pub(crate) fn volumes_stay() -> Rule {
    let [(has_new, is_new_empty), (has_old, is_old_empty)] = ["self", "oldSelf"].map(|object| {
        let data = format!("{object}.spec.pipeline");
        (
            format!("(has({data}) && {})", has_claims(&data)),
            format!("(has({data}) && has({data}.storage) && has({data}.storage.emptyDir))"),
        )
    });
    let is_bound = format!(
        "(has(oldSelf.status) && has(oldSelf.status.volumeSize) ? oldSelf.status.volumeSize != '0' : {has_old})"
    );
    Rule::new(format!(
        "!{is_bound} || {has_new} || (!{has_old} && ({is_old_empty} || !{is_new_empty}))"
    ))
    .field_path(".spec.pipeline.storage")
    .message(
        "cannot change from PVCs to emptyDir, or lose its size; revert the change, or create a new Pipeline and copy the data",
    )
}

/// Forbids renaming the claim template, because pods find their PVCs by that name.
#[must_use]
pub fn claim_is_fixed() -> Rule {
    let [new, old] = ["self", "oldSelf"].map(|data| {
        format!(
            "({data}.?storage.?persistentVolumeClaim.?metadata.?name.hasValue() ? \
             {data}.storage.persistentVolumeClaim.metadata.name : 'data')"
        )
    });
    let had_claims = has_claims("oldSelf");
    Rule::new(format!("!{had_claims} || {new} == {old}")).message(
        "spec.pipeline.storage.persistentVolumeClaim.metadata.name: cannot be changed; revert it",
    )
}

/// Like [`claim_is_fixed`], for default PVCs, which only the status shows.
pub(crate) fn default_claim_is_fixed() -> Rule {
    let name = "self.spec.pipeline.?storage.?persistentVolumeClaim.?metadata.?name";
    Rule::new(format!(
        "!has(oldSelf.status) || !has(oldSelf.status.volumeSize) || (has(oldSelf.spec.pipeline) && {}) || \
         !has(self.spec.pipeline) || !{name}.hasValue() || self.spec.pipeline.storage.persistentVolumeClaim.metadata.name == 'data'",
        has_claims("oldSelf.spec.pipeline")
    ))
    .field_path(".spec.pipeline.storage")
    .message("the group's PVCs have the template name data; remove persistentVolumeClaim.metadata.name")
}

/// Forbids shrinking volumes, but allows withdrawing an expansion that has not happened yet.
pub(crate) fn volumes_do_not_shrink() -> Rule {
    let [(has_new, new), (has_old, old)] = ["self", "oldSelf"].map(|object| {
        let data = format!("{object}.spec.pipeline");
        let short = format!("{data}.storage.size");
        let long = format!("{data}.storage.persistentVolumeClaim.spec.resources.requests['storage']");
        (
            format!(
                "has({data}) && {} && (has({short}) ? {short} != '{AUTO_SIZE}' : (type({long}) in [string] && isQuantity({long})))",
                has_claims(&data)
            ),
            format!("(has({short}) ? quantity({short}) : quantity({long}))"),
        )
    });
    Rule::new(format!(
        "!({has_new} && {has_old}) || !{new}.isLessThan({old}) || (has(oldSelf.status) && \
         has(oldSelf.status.volumeSize) && !{new}.isLessThan(quantity(oldSelf.status.volumeSize)))"
    ))
    .field_path(".spec.pipeline.storage")
    .message("volumes cannot shrink; keep the size, or create a new Pipeline and copy the data")
}

/// Forbids hibernation with `emptyDir`. A spec that names no storage may have default PVCs; see [`hibernation_of_default_storage`].
pub(crate) fn hibernation() -> Rule {
    Rule::new(
        "!has(self.spec.hibernated) || !self.spec.hibernated || !has(self.spec.pipeline) || \
         !has(self.spec.pipeline.storage) || !has(self.spec.pipeline.storage.emptyDir)",
    )
    .field_path(".spec.hibernated")
    .message(HIBERNATION)
}

/// Forbids hibernating a running group that has no PVCs. Only the status shows whether it has default PVCs.
pub(crate) fn hibernation_of_default_storage() -> Rule {
    let [new, old] = ["self", "oldSelf"]
        .map(|it| format!("(has({it}.spec.hibernated) && {it}.spec.hibernated)"));
    Rule::new(format!(
        "!{new} || {old} || !has(oldSelf.status) || !has(oldSelf.status.phase) || has(oldSelf.status.volumeSize) || \
         (has(self.spec.pipeline) && {})",
        has_claims("self.spec.pipeline")
    ))
    .field_path(".spec.hibernated")
    .message(HIBERNATION)
}
