//! The table of the kinds that a Pipeline owns, and the types generated from it. Pure.
//!
//! To add a kind, add a row to `owned_kinds!`, render its objects, and grant the operator access to
//! it. Watches, writes, pruning and the plugin's report follow from the row.

use std::{any::Any, fmt::Debug, sync::Arc};

use k8s_openapi::{
    NamespaceResourceScope,
    api::{apps::v1::Deployment, core::v1::Pod},
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};
use kube::{Resource, core::ApiResource};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

use super::decode::Decode as _;
use crate::api::label;

/// Passes the table to the macro `$generate`.
///
/// A row has the variant, the kind's name in the API, its type and its field in `Caches`. `OnDemand` is for kinds that a CRD
/// provides.
#[macro_export]
macro_rules! owned_kinds {
    ($generate:ident) => {
        $generate! {
            /// Certificates that cert-manager issues.
            Certificate "Certificate" $crate::api::cert_manager::Certificate
                => certificates: OnDemand;
            /// Configuration files.
            ConfigMap "ConfigMap" k8s_openapi::api::core::v1::ConfigMap
                => config_maps: Cache;
            /// Backup schedules.
            CronJob "CronJob" k8s_openapi::api::batch::v1::CronJob
                => cron_jobs: Cache;
            /// The Dukes.
            Deployment "Deployment" k8s_openapi::api::apps::v1::Deployment
                => deployments: Cache;
            /// Limits on evictions.
            DisruptionBudget "PodDisruptionBudget" k8s_openapi::api::policy::v1::PodDisruptionBudget
                => budgets: Cache;
            /// Backends of Services.
            EndpointSlice "EndpointSlice" k8s_openapi::api::discovery::v1::EndpointSlice
                => slices: Cache;
            /// Backups. The Pipeline owns them through its CronJob.
            Job "Job" k8s_openapi::api::batch::v1::Job
                => jobs: Cache;
            /// Ingress rules for the pods.
            NetworkPolicy "NetworkPolicy" k8s_openapi::api::networking::v1::NetworkPolicy
                => network_policies: Cache;
            /// Prometheus scrape targets.
            PodMonitor "PodMonitor" $crate::api::prometheus::PodMonitor
                => pod_monitors: OnDemand;
            /// Prometheus alerts.
            PrometheusRule "PrometheusRule" $crate::api::prometheus::PrometheusRule
                => prometheus_rules: OnDemand;
            /// Passwords and keys.
            Secret "Secret" k8s_openapi::api::core::v1::Secret
                => secrets: Cache;
            /// Addresses for clients.
            Service "Service" k8s_openapi::api::core::v1::Service
                => services: Cache;
            /// The data pods.
            StatefulSet "StatefulSet" k8s_openapi::api::apps::v1::StatefulSet
                => stateful_sets: Cache;
        }
    };
}

/// A type of objects that belong to a Pipeline.
pub trait Owned:
    Resource<DynamicType = (), Scope = NamespaceResourceScope>
    + Clone
    + Debug
    + Serialize
    + DeserializeOwned
    + Send
    + Sync
    + 'static
{
}

impl Owned for Pod {}

macro_rules! kinds_and_objects {
    ($(#[$doc:meta] $kind:ident $name:literal $type:ty => $field:ident: $cache:ident;)*) => {
        /// The kinds of objects a Pipeline owns.
        #[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
        pub enum Kind {
            $(#[$doc] $kind,)*
        }

        /// An object of one of those kinds, desired or live.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Object {
            $(#[$doc] $kind(Arc<$type>),)*
        }

        $(
            impl Owned for $type {}

            impl From<$type> for Object {
                fn from(object: $type) -> Self {
                    Self::$kind(Arc::new(object))
                }
            }
        )*

        impl Kind {
            /// All owned kinds.
            pub const ALL: &[Self] = &[$(Self::$kind),*];

            /// The kind's name in the API.
            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                }
            }

            /// Where the API server serves the kind.
            pub fn resource(self) -> ApiResource {
                match self {
                    $(Self::$kind => ApiResource::erase::<$type>(&()),)*
                }
            }

            /// Reads an object of this kind from JSON.
            ///
            /// # Errors
            /// When the JSON is not an object of this kind.
            pub fn parse(self, json: &[u8]) -> Result<Object, serde_json::Error> {
                match self {
                    $(Self::$kind => <$type>::decode(json).map(Object::from),)*
                }
            }
        }

        impl Object {
            /// Its kind.
            #[must_use]
            pub fn kind(&self) -> Kind {
                match self {
                    $(Self::$kind(_) => Kind::$kind,)*
                }
            }

            /// The typed object, if it is a `K`.
            pub fn downcast<K: Owned>(&self) -> Option<&K> {
                match self {
                    $(Self::$kind(object) => <dyn Any>::downcast_ref(&**object),)*
                }
            }

            /// Its metadata.
            #[must_use]
            pub fn meta(&self) -> &ObjectMeta {
                match self {
                    $(Self::$kind(object) => &object.metadata,)*
                }
            }

            /// The metadata, for editing.
            pub fn meta_mut(&mut self) -> &mut ObjectMeta {
                match self {
                    $(Self::$kind(object) => &mut Arc::make_mut(object).metadata,)*
                }
            }

            /// Serialises the object to JSON for the API server.
            ///
            /// # Errors
            /// If serialisation fails, which does not happen for API types.
            pub fn to_value(&self) -> Result<Value, serde_json::Error> {
                match self {
                    $(Self::$kind(object) => serde_json::to_value(object.as_ref()),)*
                }
            }
        }
    };
}
owned_kinds!(kinds_and_objects);

/// Identifies an object within a Pipeline's namespace.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct ObjectId {
    /// Its kind.
    pub kind: Kind,
    /// Its name.
    pub name: String,
}

impl std::fmt::Display for ObjectId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.kind.as_str(), self.name)
    }
}

impl Object {
    /// The desired number of pods, if this is a StatefulSet or a Deployment.
    #[must_use]
    pub fn replicas(&self) -> Option<i32> {
        if let Self::StatefulSet(set) = self {
            return set.spec.replicas;
        }
        self.as_deployment()?.spec.replicas
    }

    /// The typed object, if it is a Deployment.
    #[must_use]
    pub fn as_deployment(&self) -> Option<&Deployment> {
        self.downcast()
    }

    /// Adds preconditions, so that writing this object can overwrite only `live`.
    ///
    /// Every kind requires the same UID. Secrets and Services also require the same resource version, because a stalled
    /// operator must not restore old passwords or retake a Service that was handed back.
    #[must_use]
    pub fn over(mut self, live: &Self) -> Self {
        let is_guarded = [Kind::Secret, Kind::Service].contains(&self.kind());
        let version = live.meta().resource_version.clone().filter(|_| is_guarded);
        let uid = live.meta().uid.clone();
        let metadata = self.meta_mut();
        (metadata.uid, metadata.resource_version) = (uid, version);
        self
    }

    /// Its kind and name.
    #[must_use]
    pub fn id(&self) -> ObjectId {
        ObjectId {
            kind: self.kind(),
            name: self.meta().name.clone().unwrap_or_default(),
        }
    }

    /// The hash in its annotation, empty if there is none.
    #[must_use]
    pub fn hash(&self) -> &str {
        self.meta()
            .annotations
            .as_ref()
            .and_then(|annotations| annotations.get(label::HASH))
            .map_or("", String::as_str)
    }

    /// The resource version at which it was read. Empty for a desired object.
    #[must_use]
    pub fn resource_version(&self) -> &str {
        self.meta().resource_version.as_deref().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_names_the_kind_of_its_type() {
        for kind in Kind::ALL {
            assert_eq!(kind.as_str(), kind.resource().kind);
        }
    }
}
