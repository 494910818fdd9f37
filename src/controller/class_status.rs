//! Keeps the status of each `PipelineClass` up to date, from the statuses of its groups.

use std::time::Duration;

use kube::{Client, ResourceExt as _, api::PostParams};
use tracing::warn;

use super::{
    defaults::class::problem,
    fleet::{Fleet, Group},
};
use crate::{
    api::{
        PipelineClass,
        class::PipelineClassStatus,
        maintenance::{MaintenanceStatus, UpdateStage},
    },
    kubernetes::{error::is_conflict, request::Api, store::classes::Classes},
};

/// The time between two counts. It bounds the writes while many groups update.
const PERIOD: Duration = Duration::from_secs(5);

/// The time until a failed write is repeated.
const RETRY: Duration = Duration::from_mins(1);

/// Writes each status that differs, forever.
pub(super) async fn run(client: &Client, classes: &Classes, fleet: &Fleet) -> ! {
    let api = Api::<PipelineClass>::all(client.clone());
    loop {
        let mut pause = PERIOD;
        for class in classes.all() {
            let Ok(class) = &class.0 else {
                continue;
            };
            let mut count = Count::of(class);
            let is_complete = fleet.visit(|group| count.add(&group));
            if !is_complete || class.status.as_ref() == Some(&count.status) {
                continue;
            }
            let counted = PipelineClass {
                status: Some(count.status),
                ..class.clone()
            };
            let (name, parameters) = (class.name_any(), PostParams::default());
            if let Err(error) = api.replace_status(&name, &parameters, &counted).await
                && !is_conflict(&error)
            {
                warn!(class = name, %error, "cannot update the status of a PipelineClass");
                pause = RETRY;
            }
        }
        tokio::time::sleep(pause).await;
    }
}

struct Count {
    name: String,
    digest: String,
    status: PipelineClassStatus,
}

impl Count {
    fn of(class: &PipelineClass) -> Self {
        Self {
            name: class.name_any(),
            digest: class.revision().digest,
            status: PipelineClassStatus {
                observed_generation: class.metadata.generation,
                problem: problem(class),
                ..PipelineClassStatus::default()
            },
        }
    }

    fn add(&mut self, group: &Group<'_>) {
        let Some(class) = group.class.filter(|it| it.name == self.name) else {
            return;
        };
        let update = group.maintenance.and_then(MaintenanceStatus::active_update);
        let update = update.filter(|it| it.class.is_some());
        let status = &mut self.status;
        if update.is_none() && class.applied.iter().any(|it| it.digest == self.digest) {
            status.current += 1;
        } else {
            status.waiting += 1;
        }
        status.outside_limits += i32::from(!class.outside_limits.is_empty());
        if update.is_some_and(|it| it.stage == UpdateStage::Failed) {
            let [namespace, name] = [&group.metadata.namespace, &group.metadata.name]
                .map(|it| it.as_deref().unwrap_or_default());
            let why = format!(
                "the update has failed in {namespace}/{name}; follow its condition Maintained"
            );
            // The caches have no order, and the message must not change between two counts.
            status.problem = status.problem.take().into_iter().chain([why]).min();
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{api::Pipeline, kubernetes::decode::Decode as _};

    #[test]
    fn a_class_counts_its_own_groups_and_names_a_failed_update() {
        let class =
            json!({ "metadata": { "name": "gold" }, "spec": { "defaults": { "tls": {} } } });
        let class = PipelineClass::decode_value(&class).unwrap();
        let (present, former) = (class.revision(), json!({ "name": "gold", "digest": "0" }));
        let failed = json!({ "update": { "stage": "Failed", "since": "2027-01-01T00:00:00Z", "operator": "1", "class": present } });
        let mut count = Count::of(&class);
        for (record, maintenance) in [
            (json!({ "name": "gold", "applied": present }), Value::Null),
            (
                json!({ "name": "gold", "applied": present, "outsideLimits": ["memory"] }),
                Value::Null,
            ),
            (json!({ "name": "gold" }), Value::Null),
            (json!({ "name": "gold", "applied": former }), failed),
            (json!({ "name": "", "applied": present }), Value::Null),
            (Value::Null, Value::Null),
        ] {
            let status = json!({ "class": record, "maintenance": maintenance });
            let object = json!({ "metadata": { "name": "shop", "namespace": "tea" }, "spec": {}, "status": status });
            let Pipeline {
                metadata, status, ..
            } = &Pipeline::decode_value(&object).unwrap();
            count.add(&Group {
                metadata,
                class: status.as_ref().unwrap().class.as_deref(),
                maintenance: status.as_ref().unwrap().maintenance.as_deref(),
            });
        }
        let status = count.status;
        assert_eq!(
            (status.current, status.waiting, status.outside_limits),
            (2, 2, 1)
        );
        assert!(status.problem.unwrap().contains("failed in tea/shop"));
    }
}
