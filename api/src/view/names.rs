//! The lists of the vocabulary, for the description of the API.
//!
//! What is sent to a node is one of a closed list. What a node shows may be something that a later version brings:
//! clients that are made from the description must take it.

use model::{HealthStatus, ResourceType};
use utoipa::openapi::{
    extensions::ExtensionsBuilder,
    schema::{Object, ObjectBuilder, Type},
};

/// The names of a list that may grow, where others than `enum` look for them.
pub(crate) const SO_FAR: &str = "x-extensible-enum";

/// How a resource is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, async_graphql::Enum)]
#[serde(rename_all = "UPPERCASE")]
#[graphql(remote = "model::HealthStatus")]
pub(crate) enum Health {
    Healthy,
    Warning,
    Critical,
    Unknown,
    Maintenance,
}

impl utoipa::PartialSchema for Health {
    fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
        shown_health().into()
    }
}

impl utoipa::ToSchema for Health {}

/// A resource type, as it is asked for.
pub(crate) fn resource_types() -> Object {
    one_of("What kind of thing it is", ResourceType::ALL.iter().map(|known| known.as_str()))
}

/// A resource type, as it is declared.
pub(crate) fn declared_types() -> Object {
    one_of("What kind of thing it is", ResourceType::declared().map(ResourceType::as_str))
}

/// A health, as it is asked for.
pub(crate) fn health_statuses() -> Object {
    one_of("How it is", HealthStatus::ALL.into_iter().map(HealthStatus::as_str))
}

/// A resource type, as it is shown.
pub(crate) fn shown_type() -> Object {
    so_far("What kind of thing it is", ResourceType::ALL.iter().map(|known| known.as_str()))
}

/// A health, as it is shown.
pub(crate) fn shown_health() -> Object {
    so_far("How it is", HealthStatus::ALL.into_iter().map(HealthStatus::as_str))
}

/// The health before an event, which is null for a new resource.
pub(crate) fn previous_health() -> Object {
    let names = HealthStatus::ALL.into_iter().map(HealthStatus::as_str);
    let mut schema = so_far("Its health before, or null", names);
    schema.schema_type = [Type::String, Type::Null].into_iter().collect();
    schema
}

/// The serialized name of a unit variant. Responses hold strings, so that clients can decode names added later.
pub(crate) fn name_of(variant: impl serde::Serialize) -> String {
    match serde_json::json!(variant) {
        serde_json::Value::String(name) => name,
        other => other.to_string(),
    }
}

/// One of these and no other.
pub(crate) fn one_of(meaning: &str, names: impl Iterator<Item = &'static str>) -> Object {
    ObjectBuilder::new()
        .schema_type(Type::String)
        .description(Some(meaning))
        .enum_values(Some(names))
        .build()
}

/// One of these, or of those that a later version brings.
fn so_far(meaning: &str, names: impl Iterator<Item = &'static str>) -> Object {
    let names: Vec<&str> = names.collect();
    let meaning = format!("{meaning}: {}. Later versions may have more", names.join(", "));
    ObjectBuilder::new()
        .schema_type(Type::String)
        .description(Some(meaning))
        .extensions(Some(ExtensionsBuilder::new().add(SO_FAR, names).build()))
        .build()
}
