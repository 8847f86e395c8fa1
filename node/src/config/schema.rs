//! The JSON Schema of the configuration file, for editors and pipelines.

#[cfg(test)]
mod tests;

use model::kind::schema::of_key;
use serde_json::{Value, json};

use super::KEYS;
use crate::kinds::{KINDS, SINKS};

/// The schema, draft 2020-12.
pub(crate) fn schema() -> Value {
    let mut sections: Value = KEYS.iter().map(|key| (key.name, of_key(key))).collect();
    sections["sinks"] = config::schema::sinks(SINKS);
    // An empty `auth:` is rejected, because it would disable authentication.
    sections["auth"]["type"] = json!("object");
    config::schema::document(
        "The configuration of a Bellwether node and its cluster.",
        KINDS,
        sections,
    )
}
