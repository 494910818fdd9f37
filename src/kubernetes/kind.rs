//! One type for every kind of object a Pipeline owns, so that plan, apply and caches can speak of
//! them alike. Pure.

use std::{fmt::Debug, sync::Arc};

use k8s_openapi::{
    NamespaceResourceScope,
    api::{
        apps::v1::{Deployment, StatefulSet},
        core::v1::{ConfigMap, Pod, Secret, Service},
        discovery::v1::EndpointSlice,
        networking::v1::NetworkPolicy,
        policy::v1::PodDisruptionBudget,
    },
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};
use kube::Resource;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

use crate::api::{
    cert_manager::Certificate,
    label,
    prometheus::{PodMonitor, PrometheusRule},
};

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

impl Owned for Certificate {}
impl Owned for ConfigMap {}
impl Owned for Deployment {}
impl Owned for EndpointSlice {}
impl Owned for NetworkPolicy {}
impl Owned for Pod {}
impl Owned for PodDisruptionBudget {}
impl Owned for PodMonitor {}
impl Owned for PrometheusRule {}
impl Owned for Secret {}
impl Owned for Service {}
impl Owned for StatefulSet {}

/// The kinds of objects a Pipeline owns.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Kind {
    /// What cert-manager is to issue.
    Certificate,
    /// Configuration files.
    ConfigMap,
    /// The Dukes.
    Deployment,
    /// How many pods may be taken down at once.
    DisruptionBudget,
    /// Where a Service leads.
    EndpointSlice,
    /// Who may connect to pods.
    NetworkPolicy,
    /// Which pods Prometheus scrapes.
    PodMonitor,
    /// Which alerts it raises.
    PrometheusRule,
    /// Passwords.
    Secret,
    /// Addresses for clients.
    Service,
    /// The data pods.
    StatefulSet,
}

impl Kind {
    /// The kind's name in the API.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Certificate => "Certificate",
            Self::ConfigMap => "ConfigMap",
            Self::Deployment => "Deployment",
            Self::DisruptionBudget => "PodDisruptionBudget",
            Self::EndpointSlice => "EndpointSlice",
            Self::NetworkPolicy => "NetworkPolicy",
            Self::PodMonitor => "PodMonitor",
            Self::PrometheusRule => "PrometheusRule",
            Self::Secret => "Secret",
            Self::Service => "Service",
            Self::StatefulSet => "StatefulSet",
        }
    }
}

/// An object of one of those kinds, wanted or live.
#[derive(Clone, Debug, PartialEq)]
pub enum Object {
    /// See [`Kind::Certificate`].
    Certificate(Arc<Certificate>),
    /// See [`Kind::ConfigMap`].
    ConfigMap(Arc<ConfigMap>),
    /// See [`Kind::Deployment`].
    Deployment(Arc<Deployment>),
    /// See [`Kind::DisruptionBudget`].
    DisruptionBudget(Arc<PodDisruptionBudget>),
    /// See [`Kind::EndpointSlice`].
    EndpointSlice(Arc<EndpointSlice>),
    /// See [`Kind::NetworkPolicy`].
    NetworkPolicy(Arc<NetworkPolicy>),
    /// See [`Kind::PodMonitor`].
    PodMonitor(Arc<PodMonitor>),
    /// See [`Kind::PrometheusRule`].
    PrometheusRule(Arc<PrometheusRule>),
    /// See [`Kind::Secret`].
    Secret(Arc<Secret>),
    /// See [`Kind::Service`].
    Service(Arc<Service>),
    /// See [`Kind::StatefulSet`].
    StatefulSet(Arc<StatefulSet>),
}

/// An object's place within one Pipeline's namespace.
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

/// Runs the same expression on whatever kind the object is.
macro_rules! for_kind {
    ($object:expr, $inner:ident => $body:expr) => {
        match $object {
            Object::Certificate($inner) => $body,
            Object::ConfigMap($inner) => $body,
            Object::Deployment($inner) => $body,
            Object::DisruptionBudget($inner) => $body,
            Object::EndpointSlice($inner) => $body,
            Object::NetworkPolicy($inner) => $body,
            Object::PodMonitor($inner) => $body,
            Object::PrometheusRule($inner) => $body,
            Object::Secret($inner) => $body,
            Object::Service($inner) => $body,
            Object::StatefulSet($inner) => $body,
        }
    };
}

impl Object {
    /// Its kind.
    #[must_use]
    pub fn kind(&self) -> Kind {
        match self {
            Self::Certificate(_) => Kind::Certificate,
            Self::ConfigMap(_) => Kind::ConfigMap,
            Self::Deployment(_) => Kind::Deployment,
            Self::DisruptionBudget(_) => Kind::DisruptionBudget,
            Self::EndpointSlice(_) => Kind::EndpointSlice,
            Self::NetworkPolicy(_) => Kind::NetworkPolicy,
            Self::PodMonitor(_) => Kind::PodMonitor,
            Self::PrometheusRule(_) => Kind::PrometheusRule,
            Self::Secret(_) => Kind::Secret,
            Self::Service(_) => Kind::Service,
            Self::StatefulSet(_) => Kind::StatefulSet,
        }
    }

    /// How many pods it asks for, if it is a StatefulSet or a Deployment.
    #[must_use]
    pub fn replicas(&self) -> Option<i32> {
        if let Self::StatefulSet(set) = self {
            return set.spec.replicas;
        }
        self.as_deployment()?.spec.replicas
    }

    /// It, if it is a Deployment.
    #[must_use]
    pub fn as_deployment(&self) -> Option<&Deployment> {
        if let Self::Deployment(deployment) = self {
            Some(deployment)
        } else {
            None
        }
    }

    /// Its metadata.
    #[must_use]
    pub fn meta(&self) -> &ObjectMeta {
        for_kind!(self, inner => &inner.metadata)
    }

    /// The same object, to be written over one live object only; a Secret only over what was seen of it, because an
    /// operator that was held up must not bring back former passwords.
    #[must_use]
    pub fn over(mut self, live: &Self) -> Self {
        let is_secret = self.kind() == Kind::Secret;
        let version = live.meta().resource_version.clone().filter(|_| is_secret);
        let uid = live.meta().uid.clone();
        for_kind!(&mut self, inner => {
            let metadata = &mut Arc::make_mut(inner).metadata;
            (metadata.uid, metadata.resource_version) = (uid, version);
        });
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

    /// It as the API server reads it.
    ///
    /// # Errors
    /// When it cannot be written as JSON, which types of the API always can.
    pub fn to_value(&self) -> Result<Value, serde_json::Error> {
        for_kind!(self, inner => serde_json::to_value(inner.as_ref()))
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

    /// The version at which it was read, empty for a wanted one.
    #[must_use]
    pub fn resource_version(&self) -> &str {
        self.meta().resource_version.as_deref().unwrap_or_default()
    }
}
