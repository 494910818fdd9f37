//! Defaults that come from the operator's environment, and those that an existing group keeps.

use k8s_openapi::api::apps::v1::StatefulSet;
use kube::ResourceExt as _;

use crate::api::{Pipeline, image, label};

/// The defaults that the operator takes from its own environment.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Defaults {
    /// The image of all agents, and the default image of the Dukes.
    pub duke_image: String,
    /// The default server image.
    pub redis_image: String,
    /// The default exporter image.
    pub exporter_image: String,
    /// Whether pods set user and group IDs. False on platforms that assign them.
    pub fixed_ids: bool,
    /// The namespace of the operator's own pods.
    pub operator_namespace: String,
}

impl Default for Defaults {
    fn default() -> Self {
        Self {
            duke_image: image::DUKE.to_owned(),
            redis_image: image::REDIS.to_owned(),
            exporter_image: image::EXPORTER.to_owned(),
            fixed_ids: true,
            operator_namespace: "default".to_owned(),
        }
    }
}

impl Defaults {
    /// The defaults of one group. An existing group keeps its server image and its fixed IDs,
    /// because its data files depend on both.
    #[must_use]
    pub fn for_group(&self, pipeline: &Pipeline, live: Option<&StatefulSet>) -> Self {
        let running = pipeline.status.as_ref().and_then(|it| it.image.as_deref());
        let image = match live {
            Some(live) => {
                let recorded = live.annotations().get(label::DEFAULT_IMAGE);
                Some(recorded.map_or(image::FORMER_REDIS, String::as_str))
            }
            None => running.filter(|_| pipeline.spec.pipeline.image.is_none()),
        };
        let pod = live.and_then(|live| live.spec.template.spec.as_ref());
        let user = pod.and_then(|pod| pod.security_context.as_ref()?.run_as_user);
        Self {
            redis_image: image.unwrap_or(&self.redis_image).to_owned(),
            fixed_ids: self.fixed_ids || (running.is_some() && user == Some(image::SERVER_USER)),
            ..self.clone()
        }
    }
}
