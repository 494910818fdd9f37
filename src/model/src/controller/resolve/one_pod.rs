//! Validates a group without Dukes.

use super::Problems;
use crate::api::{Expose, resolved::Resolved, rule};

pub(super) fn check(resolved: &Resolved, problems: &mut Problems) {
    if resolved.duke.replicas > 0 {
        return;
    }
    if resolved.shard.is_some() {
        problems.add("spec.duke.replicas", rule::shard::NEEDS_DUKES);
    } else if resolved.data.replicas > 1 {
        problems.add("spec.duke.replicas", rule::ONLY_ONE_POD);
    }
    let mut external = resolved.external.iter();
    if external.any(|it| it.spec.exposes(Expose::Sentinel)) {
        let why = "Sentinel needs a Duke; expose only Master, or set spec.duke.replicas to 1";
        problems.add("spec.networking.external.expose", why);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::{
        api::Pipeline,
        controller::resolve::{Defaults, resolve},
    };

    fn error(mut spec: Value) -> Option<String> {
        spec["duke"] = json!({ "replicas": 0 });
        let pipeline = Pipeline::new("tea", serde_json::from_value(spec).unwrap());
        let resolved = resolve(&pipeline, &Defaults::default());
        resolved.err().map(|it| it.to_string())
    }

    #[test]
    fn only_one_data_pod_can_do_without_dukes() {
        assert_eq!(error(json!({ "pipeline": { "replicas": 1 } })), None);
        let refused = error(json!({})).unwrap();
        assert!(refused.contains("set spec.duke.replicas to 3"), "{refused}");
    }

    #[test]
    fn external_sentinel_clients_need_a_duke() {
        let external = json!({ "external": { "expose": ["Sentinel"] } });
        let spec = json!({ "pipeline": { "replicas": 1 }, "auth": {}, "networking": external });
        let refused = error(spec).unwrap();
        assert!(refused.contains("set spec.duke.replicas to 1"), "{refused}");
    }
}
