//! OpenAPI schemas of enums.
//!
//! Enums in requests are closed. Enums in responses are extensible, because generated clients must accept values that
//! later versions add.

use model::{HealthStatus, ResourceType};
use utoipa::openapi::{
    extensions::ExtensionsBuilder,
    schema::{Object, ObjectBuilder, Type},
};

/// The conventional OpenAPI extension for the values of an extensible enum.
pub const EXTENSIBLE_ENUM: &str = "x-extensible-enum";

/// Health status of a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, async_graphql::Enum)]
#[serde(rename_all = "UPPERCASE")]
#[graphql(remote = "model::HealthStatus")]
#[expect(missing_docs, reason = "a doc comment would be published in the API schemas")]
pub enum Health {
    Healthy,
    Warning,
    Critical,
    Unknown,
    Maintenance,
}

impl utoipa::PartialSchema for Health {
    fn schema() -> utoipa::openapi::RefOr<utoipa::openapi::Schema> {
        health_status_schema().into()
    }
}

impl utoipa::ToSchema for Health {}

/// Schema of a resource type in a filter.
pub fn resource_types() -> Object {
    one_of("Resource type", ResourceType::ALL.iter().map(|known| known.as_str()))
}

/// Schema of a resource type in a declaration.
pub fn declared_types() -> Object {
    one_of("Resource type", ResourceType::declarable().map(ResourceType::as_str))
}

/// Schema of a health status in a filter.
pub fn health_statuses() -> Object {
    one_of("Health status", HealthStatus::ALL.into_iter().map(HealthStatus::as_str))
}

/// Schema of a resource type in a response.
pub fn resource_type_schema() -> Object {
    extensible_enum("Resource type", ResourceType::ALL.iter().map(|known| known.as_str()))
}

/// Schema of a health status in a response.
pub fn health_status_schema() -> Object {
    extensible_enum("Health status", HealthStatus::ALL.into_iter().map(HealthStatus::as_str))
}

/// Schema of the health status before an event, which is null for a new resource.
pub fn previous_health() -> Object {
    let names = HealthStatus::ALL.into_iter().map(HealthStatus::as_str);
    let mut schema = extensible_enum("Previous health status, or null", names);
    schema.schema_type = [Type::String, Type::Null].into_iter().collect();
    schema
}

/// The serialized name of a unit variant. Responses hold strings, so that clients can decode names added later.
pub fn name_of(variant: impl serde::Serialize) -> String {
    match serde_json::json!(variant) {
        serde_json::Value::String(name) => name,
        other => other.to_string(),
    }
}

/// Builds the schema of a closed enum.
pub fn one_of(meaning: &str, names: impl Iterator<Item = &'static str>) -> Object {
    ObjectBuilder::new()
        .schema_type(Type::String)
        .description(Some(meaning))
        .enum_values(Some(names))
        .build()
}

/// Builds the schema of an extensible enum.
pub fn extensible_enum(meaning: &str, names: impl Iterator<Item = &'static str>) -> Object {
    let names: Vec<&str> = names.collect();
    let meaning = format!("{meaning}: {}. Later versions may add values", names.join(", "));
    ObjectBuilder::new()
        .schema_type(Type::String)
        .description(Some(meaning))
        .extensions(Some(ExtensionsBuilder::new().add(EXTENSIBLE_ENUM, names).build()))
        .build()
}
