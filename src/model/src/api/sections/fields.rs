//! Finds the JSON field names of a struct, which its derived `Deserialize` passes to the deserialiser. Pure.

use serde::{
    Deserializer,
    de::{DeserializeOwned, Error as _, Visitor, value::Error},
    forward_to_deserialize_any,
};

/// Empty for a struct that has a flattened field.
pub(super) fn names<T: DeserializeOwned>() -> &'static [&'static str] {
    let mut probe = Probe(&[]);
    drop(T::deserialize(&mut probe));
    probe.0
}

struct Probe(&'static [&'static str]);

impl<'de> Deserializer<'de> for &mut Probe {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("the probe has no data"))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0 = fields;
        self.deserialize_any(visitor)
    }

    forward_to_deserialize_any! {
        bool byte_buf bytes char enum f32 f64 i8 i16 i32 i64 identifier ignored_any map newtype_struct option seq str string
        tuple tuple_struct u8 u16 u32 u64 unit unit_struct
    }
}
