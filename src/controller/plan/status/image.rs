//! The condition `ImageSupported`: whether all servers run one release that still gets fixes. Pure.

use super::resources::of_finding;
use crate::{
    api::{ConditionType, Reason, Verdict, image::support_warning},
    controller::plan::input::view::GroupView,
};

/// The verdict. Without a report from the master, the previous one is kept.
pub(super) fn supported(now: &GroupView<'_>) -> Option<Verdict> {
    let master = now.master?;
    let (image, version) = (
        master.facts.image.as_ref()?,
        &master.answer.given()?.version,
    );
    let mixed = now.others().find_map(|pod| {
        let other = &pod.answer.given()?.version;
        let differs = other.split('.').take(2).ne(version.split('.').take(2));
        (differs && pod.facts.image.as_ref() == Some(image)).then(|| {
            let message = format!(
                "{image} is version {version} on the master and {other} on {}, which can break replication; pin \
                 spec.pipeline.image to the newer version",
                pod.facts.name
            );
            (Reason::MixedVersions, message)
        })
    });
    let unsupported = || {
        Some((
            Reason::UnsupportedImage,
            support_warning(image, Some(version))?,
        ))
    };
    let fine = "the operator knows of no problem with the server image";
    let mut finding = mixed.or_else(unsupported);
    if let (Some((_, message)), Some(shard)) = (&mut finding, &now.desired.shard) {
        let parent = &shard.parent;
        *message = format!("{message}. The spec is that of ShardedPipeline {parent}");
    }
    Some(of_finding(ConditionType::ImageSupported, finding, fine))
}
