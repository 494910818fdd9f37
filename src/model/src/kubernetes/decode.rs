//! Decodes Kubernetes objects from JSON, with one function per type to keep builds small. No I/O.
//!
//! serde compiles the visitors of a type and of all its fields again for each deserialiser, in each crate that uses it. The
//! functions here are not generic, so they are compiled once. Use them in place of `from_value` and `from_str`.

use std::marker::PhantomData;

use k8s_openapi::api::{
    apps::v1::DaemonSet,
    coordination::v1::Lease,
    core::v1::{
        Affinity, Event, Node, PersistentVolumeClaim, Pod, PodSpec, PodTemplateSpec, ResourceQuota,
        Toleration,
    },
};
use kube::core::{
    DeserializeGuard, DynamicObject, ObjectMeta, PartialObjectMeta, Status,
    error_boundary::InvalidObject,
};
use serde::{Deserialize, de::Error as _};
use serde_json::{Error, Value, json};

use crate::api::{Pipeline, PipelineClass, PipelineSpec, ShardedPipeline, spec::written::Written};

/// A type that has a decoder in this crate.
pub trait Decode: Sized {
    /// Whether it can hold fields that the installed CRD lacks.
    const IS_CUSTOM: bool = false;

    /// Reads JSON text.
    ///
    /// # Errors
    /// When the JSON does not match the type.
    fn decode(json: &[u8]) -> Result<Self, Error>;

    /// Reads a JSON value.
    ///
    /// # Errors
    /// When the JSON does not match the type.
    fn decode_value(value: &Value) -> Result<Self, Error> {
        Self::decode(value.to_string().as_bytes())
    }
}

/// Removes the line and column, which refer to a text that the user never sees.
fn without_position(error: Error) -> Error {
    let position = format!(" at line {} column {}", error.line(), error.column());
    let text = error.to_string();
    text.strip_suffix(&position).map_or(error, Error::custom)
}

macro_rules! decoders {
    ($($type:ty),*) => {$(
        impl Decode for $type {
            fn decode(json: &[u8]) -> Result<Self, Error> {
                serde_json::from_slice(json).map_err(without_position)
            }
        }
    )*};
}

macro_rules! owned_decoders {
    ($(#[$doc:meta] $kind:ident $name:literal $type:ty => $field:ident: $cache:ident;)*) => {
        decoders!($($type),*);
    };
}

crate::owned_kinds!(owned_decoders);
decoders!(
    DaemonSet,
    DynamicObject,
    Event,
    Lease,
    Node,
    PersistentVolumeClaim,
    Pod,
    ResourceQuota,
    Status
);
decoders!(
    Affinity,
    ObjectMeta,
    PipelineClass,
    PipelineSpec,
    PodSpec,
    PodTemplateSpec,
    Vec<Toleration>
);

/// The spec of an object, without its types.
#[derive(Deserialize)]
struct Untyped {
    spec: Value,
}

fn untyped_spec(json: &[u8]) -> Result<Value, Error> {
    serde_json::from_slice(json).map(|it: Untyped| it.spec)
}

impl Decode for Pipeline {
    const IS_CUSTOM: bool = true;

    fn decode(json: &[u8]) -> Result<Self, Error> {
        let mut pipeline: Self = serde_json::from_slice(json).map_err(without_position)?;
        pipeline.spec.written = Written::of(&untyped_spec(json)?);
        Ok(pipeline)
    }
}

impl Decode for ShardedPipeline {
    const IS_CUSTOM: bool = true;

    fn decode(json: &[u8]) -> Result<Self, Error> {
        let mut parent: Self = serde_json::from_slice(json).map_err(without_position)?;
        let spec = untyped_spec(json)?;
        let unset = json!({});
        parent.spec.template.written = Written::of(spec.get("template").unwrap_or(&unset));
        Ok(parent)
    }
}

pub(super) fn header(json: &[u8]) -> Result<PartialObjectMeta, Error> {
    serde_json::from_slice(json).map_err(without_position)
}

impl<K> Decode for PartialObjectMeta<K> {
    fn decode(json: &[u8]) -> Result<Self, Error> {
        let header = header(json)?;
        Ok(Self {
            types: header.types,
            metadata: header.metadata,
            _phantom: PhantomData,
        })
    }
}

impl<K: Decode> Decode for DeserializeGuard<K> {
    fn decode(json: &[u8]) -> Result<Self, Error> {
        Ok(Self(match K::decode(json) {
            Ok(object) => Ok(object),
            Err(error) => Err(InvalidObject {
                error: error.to_string(),
                metadata: header(json)?.metadata,
            }),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreadable_object_keeps_its_name_and_its_error_has_no_position() {
        let object = json!({ "metadata": { "name": "shop" }, "spec": { "paused": 1 } });
        let guarded = DeserializeGuard::<Pipeline>::decode_value(&object).unwrap();
        let invalid = guarded.0.unwrap_err();
        assert_eq!(invalid.metadata.name.as_deref(), Some("shop"));
        assert_eq!(
            invalid.error,
            "invalid type: integer `1`, expected a boolean"
        );
    }
}
