//! A listed or watched object of any kind, as JSON text without `managedFields`. Pure.
//!
//! `DynamicObject` would build a tree of values twice for each event. serde's `RawValue` cannot be read from a watch event whose
//! object precedes its type. So the text is copied token by token.

use std::{borrow::Cow, fmt};

use kube::{
    Resource,
    core::{ApiResource, DynamicResourceScope, ObjectMeta},
};
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Visitor},
};

#[derive(Clone, Default)]
pub(super) struct Raw {
    pub(super) json: Vec<u8>,
    /// Has only the resource version, from which a watch resumes.
    metadata: ObjectMeta,
}

/// Omits the text, which may be that of a Secret.
impl fmt::Debug for Raw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Raw").finish_non_exhaustive()
    }
}

impl Raw {
    fn write<E: Error>(&mut self, scalar: &impl Serialize) -> Result<(), E> {
        serde_json::to_writer(&mut self.json, scalar).map_err(E::custom)
    }

    fn close(&mut self, bracket: u8) {
        self.json.pop_if(|last| *last == b',');
        self.json.push(bracket);
    }
}

impl Resource for Raw {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(resource: &ApiResource) -> Cow<'_, str> {
        Cow::Borrowed(resource.kind.as_str())
    }

    fn group(resource: &ApiResource) -> Cow<'_, str> {
        Cow::Borrowed(resource.group.as_str())
    }

    fn version(resource: &ApiResource) -> Cow<'_, str> {
        Cow::Borrowed(resource.version.as_str())
    }

    fn plural(resource: &ApiResource) -> Cow<'_, str> {
        Cow::Borrowed(resource.plural.as_str())
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

impl<'de> Deserialize<'de> for Raw {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut raw = Self::default();
        deserializer.deserialize_any(Copier(&mut raw, Place::Root))?;
        Ok(raw)
    }
}

/// Where a value is in its object.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Place {
    Root,
    Metadata,
    Version,
    Other,
}

/// Appends one value to the text.
struct Copier<'a>(&'a mut Raw, Place);

impl<'de> DeserializeSeed<'de> for Copier<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Copier<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        self.0.write(&())
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<(), E> {
        self.0.write(&value)
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<(), E> {
        self.0.write(&value)
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<(), E> {
        self.0.write(&value)
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<(), E> {
        self.0.write(&value)
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<(), E> {
        if self.1 == Place::Version {
            self.0.metadata.resource_version = Some(value.to_owned());
        }
        self.0.write(&value)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let raw = self.0;
        raw.json.push(b'[');
        while items
            .next_element_seed(Copier(raw, Place::Other))?
            .is_some()
        {
            raw.json.push(b',');
        }
        raw.close(b']');
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        let Self(raw, outer) = self;
        raw.json.push(b'{');
        while let Some(key) = fields.next_key::<String>()? {
            let place = match (outer, key.as_str()) {
                (Place::Root, "metadata") => Place::Metadata,
                (Place::Metadata, "resourceVersion") => Place::Version,
                (Place::Metadata, "managedFields") => {
                    fields.next_value::<IgnoredAny>()?;
                    continue;
                }
                _ => Place::Other,
            };
            raw.write::<A::Error>(&key)?;
            raw.json.push(b':');
            fields.next_value_seed(Copier(raw, place))?;
            raw.json.push(b',');
        }
        raw.close(b'}');
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use kube::core::WatchEvent;

    use super::*;

    #[test]
    fn an_event_in_either_order_loses_only_its_managed_fields() {
        let managed = r#","managedFields":[{"manager":"a"}]"#;
        let spec = r#"{"metadata":{"resourceVersion":"1"},"all":[null,true,-1,2,0.5,"\",",[],{}]}"#;
        let object = format!(r#"{{"metadata":{{"resourceVersion":"7"{managed}}},"spec":{spec}}}"#);
        for event in [
            format!(r#"{{"type":"ADDED","object":{object}}}"#),
            format!(r#"{{"object":{object},"type":"ADDED"}}"#),
        ] {
            let Ok(WatchEvent::Added(raw)) = serde_json::from_str::<WatchEvent<Raw>>(&event) else {
                panic!("{event}");
            };
            assert_eq!(raw.metadata.resource_version.as_deref(), Some("7"));
            assert_eq!(
                String::from_utf8(raw.json).unwrap(),
                object.replace(managed, "")
            );
        }
    }
}
