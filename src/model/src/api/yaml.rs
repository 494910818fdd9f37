//! Writes YAML by way of JSON, so that the YAML serialiser is compiled for one type. Keys keep their order. Pure.

use std::fmt;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error as _, MapAccess, Visitor},
};
use serde_json::{Error, Value};

/// Writes a value as YAML.
///
/// # Errors
/// When the value has no JSON form.
pub fn to_string(value: &impl Serialize) -> Result<String, Error> {
    from_json(&serde_json::to_vec(value)?)
}

fn from_json(json: &[u8]) -> Result<String, Error> {
    let tree: Tree = serde_json::from_slice(json)?;
    serde_saphyr::to_string(&tree).map_err(Error::custom)
}

/// Unlike `Value`, it does not sort keys.
#[derive(Deserialize, Serialize)]
#[serde(untagged)]
enum Tree {
    Mapping(Fields),
    List(Vec<Self>),
    Scalar(Value),
}

struct Fields(Vec<(String, Tree)>);

impl Serialize for Fields {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(key, value)| (key.as_str(), value)))
    }
}

impl<'de> Deserialize<'de> for Fields {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Fields {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a mapping")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        while let Some(field) = fields.next_entry()? {
            self.0.push(field);
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[derive(Serialize)]
    struct Unsorted {
        second: Vec<Self>,
        #[serde(flatten)]
        first: Value,
    }

    #[test]
    fn the_text_is_that_of_the_yaml_serialiser() {
        let unsorted = |second| Unsorted {
            second,
            first: json!({ "a": [null, true, -1, 1.0, "1", "two\nlines", [], {}], "b": { "c": {} } }),
        };
        let value = unsorted(vec![unsorted(Vec::new())]);
        assert_eq!(
            to_string(&value).unwrap(),
            serde_saphyr::to_string(&value).unwrap()
        );
    }
}
