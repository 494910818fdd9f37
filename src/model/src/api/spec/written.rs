//! Keeps the JSON of a spec as the API server stores it.
//!
//! A typed spec cannot tell an unset `replicas` from 3, or an unset flag from `false`, but a class fills only the unset fields.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::api::PipelineSpec;

/// The JSON from which a spec was decoded, if any. It takes no part in comparisons.
#[derive(Clone, Debug, Default)]
pub struct Written(Option<Arc<str>>);

impl PartialEq for Written {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Written {
    pub(crate) fn of(spec: &Value) -> Self {
        Self(Some(spec.to_string().into()))
    }
}

impl PipelineSpec {
    /// The spec `{}`. Unlike [`Self::default`], it leaves the number of pods to a class.
    #[must_use]
    pub fn unset() -> Self {
        Self {
            written: Written::of(&json!({})),
            ..Self::default()
        }
    }

    /// The fields that the user has set. A spec that was built or changed in memory counts as setting all that it serialises.
    #[must_use]
    pub fn as_written(&self) -> Value {
        let text = self.written.0.as_deref();
        let text = text.filter(|it| {
            serde_json::from_slice::<Self>(it.as_bytes()).is_ok_and(|read| read == *self)
        });
        let written = text.and_then(|it| it.parse().ok());
        written.unwrap_or_else(|| json!(self))
    }
}
