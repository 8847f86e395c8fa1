//! Request and response conversions shared by all methods: parameters, idempotency keys and consistency.

use api_types::v1;
use axum::http::HeaderMap;
use model::{HealthStatus, ResourceId, WallTime};
use prost::Message;
use prost_types::Timestamp;
use raft::Consistency;
use tonic::metadata::MetadataMap;

use super::interceptor::GENERATED_KEY_HEADER;
use crate::{
    error::ApiError,
    headers::{IdempotencyKey, Stamp},
    path,
};

/// The last instant that RFC 3339 can represent, in milliseconds.
const MAX_TIMESTAMP_MS: i64 = 253_402_300_799_999;

const NANOS: i32 = 1_000_000_000;

/// Maximum size of a page; below the 4 MiB that most clients accept.
const MAX_PAGE_BYTES: usize = 3 << 20;

/// Returns as many rows as fit on a page, and at least one.
pub(super) fn fill_page<M: Message>(rows: impl Iterator<Item = M>) -> Vec<M> {
    let mut bytes = 0;
    let mut page = Vec::new();
    for row in rows {
        bytes += row.encoded_len();
        if bytes > MAX_PAGE_BYTES && !page.is_empty() {
            break;
        }
        page.push(row);
    }
    page
}

/// Builds a response with revision and consistency metadata.
pub(super) fn stamped<T>(response: T, stamp: &Stamp) -> tonic::Response<T> {
    super::error::with_headers(response, &stamp.headers())
}

/// Returns the idempotency key of a write: the client's, or a generated one.
pub(super) fn key(metadata: &MetadataMap) -> Result<IdempotencyKey, ApiError> {
    let headers: HeaderMap = metadata.clone().into_headers();
    let key = IdempotencyKey::read(&headers)?;
    Ok(if metadata.contains_key(GENERATED_KEY_HEADER) { key.mark_generated() } else { key })
}

pub(super) fn resource_id(text: &str) -> Result<ResourceId, ApiError> {
    ResourceId::new(text).map_err(|error| ApiError::invalid_at("resource_id", error.to_string()))
}

/// Validates the name of a node or cluster.
pub(super) fn name<'a>(field: &str, text: &'a str) -> Result<&'a str, ApiError> {
    path::name(text, field)
}

/// Validates the name of a maintenance window, which follows the rules for resource ids.
pub(super) fn window(text: &str) -> Result<&str, ApiError> {
    ResourceId::new(text).map_err(|error| ApiError::invalid_at("name", error.to_string()))?;
    Ok(text)
}

/// Converts a timestamp, with millisecond precision.
pub(super) fn wall_time(field: &str, time: Timestamp) -> Result<WallTime, ApiError> {
    let millis = time.seconds.checked_mul(1_000).filter(|_| (0..NANOS).contains(&time.nanos));
    let millis = millis.and_then(|millis| millis.checked_add(i64::from(time.nanos) / 1_000_000));
    let millis = millis.filter(|millis| (0..=MAX_TIMESTAMP_MS).contains(millis));
    let outside = || ApiError::invalid_at(field, "expected a time from 1970 to 9999");
    millis.map(WallTime).ok_or_else(outside)
}

pub(super) fn consistency(kind: i32) -> Result<Consistency, ApiError> {
    match known_enum("consistency", v1::Consistency::try_from(kind))? {
        v1::Consistency::Unspecified | v1::Consistency::Linearizable => {
            Ok(Consistency::Linearizable)
        }
        v1::Consistency::Stale => Ok(Consistency::Stale),
    }
}

/// Rejects an unknown enum value, so that a value from a newer client is not treated as unspecified.
pub(super) fn known_enum<T>(
    field: &str,
    value: Result<T, prost::UnknownEnumValue>,
) -> Result<T, ApiError> {
    value.map_err(|unknown| ApiError::invalid_at(field, format!("{unknown} here")))
}

/// Converts a consistency level to a REST query parameter.
pub(super) fn consistency_param(kind: i32) -> Result<(&'static str, String), ApiError> {
    let text = match consistency(kind)? {
        Consistency::Linearizable => "",
        Consistency::Stale => "stale",
    };
    Ok(("consistency", text.to_owned()))
}

/// Converts `allow_partial` to a REST query parameter.
pub(super) fn partial(is_allowed: bool) -> (&'static str, String) {
    ("partial", if is_allowed { "allow" } else { "" }.to_owned())
}

/// Converts a flag to a REST query parameter.
pub(super) fn flag_param(name: &'static str, is_wanted: bool) -> (&'static str, String) {
    (name, if is_wanted { "true" } else { "" }.to_owned())
}

/// Converts a number to a REST query parameter; 0 selects the default.
pub(super) fn number(name: &'static str, number: u64) -> (&'static str, String) {
    (name, if number == 0 { String::new() } else { number.to_string() })
}

/// Converts a filter to REST query parameters.
pub(super) fn filter(
    filter: Option<v1::ResourceFilter>,
) -> Result<Vec<(&'static str, String)>, ApiError> {
    let filter = filter.unwrap_or_default();
    let status = v1::HealthStatus::try_from(filter.health_status);
    let health = match health(known_enum("filter.health_status", status)?) {
        Some(status) => status.as_str().to_owned(),
        None => String::new(),
    };
    Ok(vec![
        ("resource_type", filter.resource_type),
        ("namespace", filter.namespace),
        ("labels", filter.labels),
        ("health_status", health),
        ("region", filter.region),
        ("cluster_id", filter.cluster_id),
        ("managed_by", filter.managed_by),
        ("name", filter.name),
    ])
}

/// Maps a REST list parameter to its gRPC field name.
pub(super) fn list_field(name: &str) -> String {
    match name {
        "?limit" => "page_size".to_owned(),
        "?continue" => "page_token".to_owned(),
        "?partial" => "allow_partial".to_owned(),
        "?consistency" | "?cursor" | "?after" | "?decided_from" => {
            name.trim_start_matches('?').to_owned()
        }
        other => format!("filter.{}", other.trim_start_matches('?')),
    }
}

/// Converts a JSON pointer into the document in `field` to a field path.
pub(super) fn field_path(field: &str, pointer: &str) -> String {
    match pointer.is_empty() {
        true => field.to_owned(),
        false => format!("{field}{}", pointer.replace('/', ".")),
    }
}

fn health(status: v1::HealthStatus) -> Option<HealthStatus> {
    Some(match status {
        v1::HealthStatus::Unspecified => return None,
        v1::HealthStatus::Healthy => HealthStatus::Healthy,
        v1::HealthStatus::Warning => HealthStatus::Warning,
        v1::HealthStatus::Critical => HealthStatus::Critical,
        v1::HealthStatus::Unknown => HealthStatus::Unknown,
        v1::HealthStatus::Maintenance => HealthStatus::Maintenance,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamp_must_be_representable_in_rfc_3339() {
        let of = |seconds, nanos| wall_time("at", Timestamp { seconds, nanos }).ok();
        assert_eq!(of(5, 7_000_000), Some(WallTime(5_007)));
        assert_eq!((of(5, -1), of(5, NANOS)), (None, None));
        assert_eq!(
            of(MAX_TIMESTAMP_MS / 1_000, 0),
            Some(WallTime(MAX_TIMESTAMP_MS / 1_000 * 1_000))
        );
        for seconds in [-1, i64::MAX, MAX_TIMESTAMP_MS / 1_000 + 1] {
            assert_eq!(of(seconds, 0), None, "{seconds}");
        }
    }

    #[test]
    fn unset_fields_are_omitted_and_unknown_enum_values_are_rejected() {
        let nothing = filter(None).unwrap().into_iter().chain([number("limit", 0), partial(false)]);
        assert!(nothing.into_iter().all(|(_, value)| value.is_empty()));
        let with = |health_status| {
            filter(Some(v1::ResourceFilter { health_status, ..v1::ResourceFilter::default() }))
        };
        let down = with(v1::HealthStatus::Critical.into()).unwrap();
        assert!(down.contains(&("health_status", "CRITICAL".to_owned())));
        assert!(with(99).is_err() && consistency(99).is_err());
    }

    #[test]
    fn errors_use_grpc_field_names() {
        assert_eq!(list_field("?limit"), "page_size");
        assert_eq!(list_field("?labels"), "filter.labels");
        assert_eq!(field_path("declaration", "/check/http/url"), "declaration.check.http.url");
        assert_eq!(field_path("declaration", ""), "declaration");
    }
}
