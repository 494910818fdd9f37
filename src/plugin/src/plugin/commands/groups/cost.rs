//! What the data pods of a group reserve and use. Sizes are in bytes. Pure.

use serde::Serialize;

use super::advice::{Sizing, volume_size};
use crate::{
    api::{Pipeline, defaults::REQUESTS, maintenance::growth, quantity},
    plugin::cluster::{capacity::Usage, protection},
};

/// What one Pipeline, which may be a shard, reserves.
#[derive(Debug)]
pub(super) struct Reservation {
    pub(super) master: Option<String>,
    pods: u64,
    /// The memory request of each pod.
    memory: u64,
    volumes: u64,
    /// The size of each PVC.
    volume: u64,
    sizing: Sizing,
}

impl Reservation {
    /// Takes an effective Pipeline.
    pub(super) fn of(pipeline: &Pipeline) -> Self {
        let (data, status) = (&pipeline.spec.pipeline, pipeline.status.as_ref());
        let grown = status.and_then(|it| it.maintenance.as_deref());
        let volume = growth::bytes(status.and_then(|it| it.volume_size.as_ref()))
            .or_else(|| growth::bytes(protection::volume_size(data).as_ref()))
            .max(grown.and_then(|it| growth::bytes(it.storage.as_ref())));
        let resources = data.resources.as_ref();
        let limit = resources.and_then(|it| quantity::memory(it.limits.as_ref()));
        let request = resources.and_then(|it| quantity::memory(it.requests.as_ref()));
        // A group that has yet to start gets its resources from the defaults.
        let is_implied = resources.is_none() && status.is_some_and(|it| it.image.is_some());
        let implied = || growth::bytes(Some(&REQUESTS[1].1.to_owned())).filter(|_| is_implied);
        let request = request.or(limit).or_else(implied).unwrap_or(0);
        let memory = match limit.zip(grown.and_then(|it| growth::bytes(it.memory.as_ref()))) {
            // The request keeps its share of a limit that has grown.
            Some((from, to)) if to > from => {
                let scaled = u128::from(request) * u128::from(to) / u128::from(from);
                u64::try_from(scaled).unwrap_or(to)
            }
            _ => request,
        };
        let is_hibernated = status
            .and_then(|it| it.phase)
            .is_some_and(|it| it.as_str() == "Hibernated");
        let existing = status.and_then(|it| it.replicas).unwrap_or(data.replicas);
        let pods = if is_hibernated { 0 } else { existing };
        // The master's name becomes part of a URL, so it must be one of the group's pods.
        let master = status.and_then(|it| it.master.clone());
        Self {
            master: master.filter(|it| pods > 0 && pipeline.names().ordinal(it).is_some()),
            pods: u64::try_from(pods).unwrap_or(0),
            memory,
            volumes: volume.map_or(0, |_| u64::try_from(pods.max(data.replicas)).unwrap_or(0)),
            volume: volume.unwrap_or(0),
            sizing: Sizing::of(pipeline),
        }
    }
}

/// The sums over the data pods of a group, where each replica counts like its master. `None` is unknown.
#[derive(Debug, Default, Serialize)]
pub(super) struct Cost {
    pub(super) memory: Amount,
    pub(super) storage: Amount,
}

#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Amount {
    #[serde(rename = "reservedBytes")]
    pub(super) reserved: Option<u64>,
    #[serde(rename = "usedBytes")]
    pub(super) used: Option<u64>,
    /// The memory limit or PVC size that would do for each pod.
    #[serde(rename = "advisedBytesPerPod")]
    pub(super) advised: Option<u64>,
}

impl Cost {
    /// Takes the group's Pipelines, each with what its master reports. Shards share a template, so the fullest decides the advice.
    pub(super) fn of(parts: &[(&Reservation, Option<&Usage>)]) -> Self {
        let each = parts.iter().map(|(it, usage)| Self::of_one(it, *usage));
        let sum = each.reduce(|one, other| Self {
            memory: one.memory.with(other.memory),
            storage: one.storage.with(other.storage),
        });
        sum.unwrap_or_default()
    }

    fn of_one(own: &Reservation, usage: Option<&Usage>) -> Self {
        let times = |count: u64, each: Option<u64>| match count {
            0 => Some(0),
            _ => each.map(|it| it.saturating_mul(count)),
        };
        let limit = usage.and_then(|it| own.sizing.memory_limit(it));
        let files = usage.and_then(|it| it.files).filter(|_| own.volumes > 0);
        Self {
            memory: Amount {
                reserved: times(own.pods, Some(own.memory)),
                used: times(own.pods, usage.map(|it| it.used)),
                advised: limit,
            },
            storage: Amount {
                reserved: times(own.volumes, Some(own.volume)),
                used: times(own.volumes, files),
                advised: limit
                    .zip(files)
                    .map(|(limit, files)| volume_size(limit, files)),
            },
        }
    }
}

impl Amount {
    fn with(self, other: Self) -> Self {
        let sum = |left: Option<u64>, right: Option<u64>| Some(left?.saturating_add(right?));
        Self {
            reserved: sum(self.reserved, other.reserved),
            used: sum(self.used, other.used),
            advised: self.advised.zip(other.advised).map(|it| it.0.max(it.1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::kubernetes::decode::Decode as _;

    /// The reserved and used memory and storage, in mebibytes, of a group whose agent does not reply.
    fn cost(data: &Value, status: &Value) -> [Option<u64>; 4] {
        let object = json!({ "metadata": {}, "spec": { "pipeline": data }, "status": status });
        let reservation = Reservation::of(&Pipeline::decode_value(&object).unwrap());
        let Cost { memory, storage } = Cost::of(&[(&reservation, None)]);
        [memory.reserved, memory.used, storage.reserved, storage.used].map(|it| Some(it? >> 20))
    }

    #[test]
    fn a_reservation_follows_growth_and_hibernation() {
        let resources =
            json!({ "requests": { "memory": "256Mi" }, "limits": { "memory": "512Mi" } });
        let data = json!({ "resources": resources, "storage": { "size": "1Gi" } });
        let grown =
            json!({ "volumeSize": "2Gi", "maintenance": { "memory": "1Gi", "storage": "3Gi" } });
        for (status, expected) in [
            (json!({}), [Some(768), None, Some(3072), None]),
            (
                json!({ "volumeSize": "2Gi" }),
                [Some(768), None, Some(6144), None],
            ),
            (grown, [Some(1536), None, Some(9216), None]),
            (
                json!({ "phase": "Hibernated" }),
                [Some(0), Some(0), Some(3072), None],
            ),
        ] {
            assert_eq!(cost(&data, &status), expected, "{status}");
        }
    }

    #[test]
    fn a_group_without_resources_reserves_what_the_operator_requests_for_it() {
        let running = json!({ "image": "redis:7.2" });
        assert_eq!(cost(&json!({}), &running)[0], Some(3 * 64));
    }

    #[test]
    fn one_pod_without_a_request_or_a_pvc_reserves_its_limit() {
        let data = json!({ "replicas": 1, "resources": { "limits": { "memory": "1Gi" } } });
        assert_eq!(
            cost(&data, &json!({})),
            [Some(1024), None, Some(0), Some(0)]
        );
    }
}
