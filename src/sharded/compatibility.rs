//! Finds the parts of a valid template with which a cluster runs, but cannot reshard. Pure.

use crate::api::{image, resolved::Data};

/// The newest Valkey that is known to corrupt a migration's stream when it has I/O threads.
const THREADS_BREAK_UP_TO: [u32; 3] = [9, 1, 1];

/// The version in an image's tag, if that names a patch release.
fn release(image: &str) -> Option<[u32; 3]> {
    let name = image.split('@').next()?.rsplit('/').next()?;
    let tag = name.split_once(':')?.1.trim_start_matches('v');
    let mut parts = tag.split(['.', '-']).map(str::parse::<u32>);
    let mut next = || parts.next()?.ok();
    Some([next()?, next()?, next()?])
}

/// The warnings, each with its remedy.
pub(super) fn warnings(data: &Data) -> Vec<String> {
    let image = &data.container.image;
    if image::server_program(image) != "valkey-server" {
        return Vec::new();
    }
    let release = release(image);
    let last = |name: &str| data.custom.iter().rfind(|it| it.name == name);
    let has_threads = last("io-threads").is_some_and(|it| it.value != "1");
    let all = [
        (
            release == Some([9, 0, 0]),
            "Valkey 9.0.0 cannot migrate slots with the operator's ACL users, so the cluster cannot reshard; set \
             spec.template.pipeline.image to 9.0.1 or later",
        ),
        (
            has_threads && release.is_none_or(|it| it <= THREADS_BREAK_UP_TO),
            "with io-threads, Valkey up to 9.1.1 fails to migrate slots that receive writes; set \
             spec.template.pipeline.image to 9.1.2 or later, or remove the directive, before you change spec.shards",
        ),
        (
            !data.module_folders.is_empty() || last("loadmodule").is_some(),
            "Valkey reshards only if every loaded module supports atomic slot migration, which the bundled valkey-bloom \
             does not; check spec.template.pipeline.modules, or create the cluster with enough shards",
        ),
    ];
    let found = all.into_iter().filter(|(applies, _)| *applies);
    found.map(|(_, warning)| warning.to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{
        api::Pipeline,
        controller::resolve::{Defaults, resolve},
        kubernetes::decode::Decode as _,
    };

    #[test]
    fn what_keeps_valkey_from_resharding_gets_a_warning() {
        let threads = |count: &str| json!({ "config": { "io-threads": count } });
        let (bundled, loaded) = (
            json!({ "bundled": true }),
            json!({ "load": [{ "path": "/m.so" }] }),
        );
        for (image, mut data, expected) in [
            (image::SHARDED, json!({}), None),
            ("mirror:5000/valkey:9.0.0-alpine", json!({}), Some("9.0.1")),
            ("valkey/valkey:9.0", json!({}), None),
            ("valkey/valkey:9.1.1", threads("4"), Some("io-threads")),
            (image::SHARDED, threads("4"), None),
            ("valkey/valkey:9", threads("4"), Some("io-threads")),
            ("valkey/valkey:9.1.1", threads("1"), None),
            ("valkey/valkey:9.2.0", threads("4"), None),
            ("redis:8.8.0", threads("4"), None),
            (
                "valkey/valkey-bundle:9.1.1",
                json!({ "modules": bundled }),
                Some("module"),
            ),
            (image::SHARDED, json!({ "modules": loaded }), Some("module")),
        ] {
            data["image"] = json!(image);
            let object = json!({ "metadata": { "name": "shop" }, "spec": { "pipeline": data } });
            let resolved = resolve(
                &Pipeline::decode_value(&object).unwrap(),
                &Defaults::default(),
            );
            let found = warnings(&resolved.unwrap().data);
            assert_eq!(found.len(), usize::from(expected.is_some()), "{data}");
            assert!(
                expected.is_none_or(|words| found[0].contains(words)),
                "{found:?}"
            );
        }
    }
}
