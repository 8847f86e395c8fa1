//! `POST /api/v1/routing/preview`: who would be notified.
//!
//! Invariant: only alerts within the caller's scope are routed, so that the routes of other teams cannot be explored.

use alerts::{Labels, Scope};
use api_types::routing::{RoutingPreviewRequestView, RoutingPreviewView};
use axum::Json;
use model::{
    HealthStatus, ResourceSpec, WallTime,
    decode::{Fields, Problems},
};
use pager::Draft;
use serde_json::{Map, Value};

use super::pager;
use crate::{
    access::RequestContext,
    body::{JsonBody, decode_object},
    error::ApiError,
    query::NoQuery,
    resources::editor::read_description,
    state::ApiState,
};

/// Enough for a rule that fired once an hour for a week.
const MAX_ITEMS: usize = 200;
/// Enough for the 64 labels of a resource, and those that its alert adds.
const MAX_LABELS: usize = 100;
/// The size at which a rule truncates a label.
const MAX_LABEL_BYTES: usize = 1_024;
const RESOURCE_KEYS: [&str; 7] =
    ["id", "type", "name", "labels", "namespace", "cluster_id", "region"];

/// Shows who would be notified of alerts, or of the failure of resources. It stores and sends nothing.
#[utoipa::path(
    post, path = "/api/v1/routing/preview", tag = "alerts", operation_id = "previewRouting",
    request_body = RoutingPreviewRequestView,
    responses((status = 200, description = "The receivers of each alert", body = RoutingPreviewView))
)]
pub(crate) async fn preview_routing(
    RequestContext(api): RequestContext,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<Json<RoutingPreviewView>, ApiError> {
    let scope = api.caller().scope().team();
    let drafts = decode_object(&body, |fields, problems| {
        fields.each("items", MAX_ITEMS, |item| read_item(&api, &scope, item, problems))
    })?;
    if drafts.is_empty() {
        return Err(ApiError::invalid_at("/items", format!("expected 1 to {MAX_ITEMS} items")));
    }
    let previews = pager(&api)?.preview(scope, drafts).await?;
    Ok(Json(RoutingPreviewView { items: previews.into_iter().map(Into::into).collect() }))
}

fn read_item(
    api: &ApiState,
    scope: &Scope,
    item: &mut Fields<'_>,
    problems: &Problems,
) -> Option<Draft> {
    let at = item.optional("at", read_time);
    let status = item.optional("health_status", read_status);
    let has_labels = item.raw("labels").is_some();
    if has_labels == item.raw("resource").is_some() {
        item.problem("labels", "set either `labels` or `resource`");
        return None;
    }
    if has_labels {
        if status.is_some() {
            item.problem("health_status", "applies only to a `resource`; remove it");
        }
        let labels = item.required("labels", |value| read_labels(scope, value))?;
        return Some(Draft::Alert { labels, at });
    }
    let spec = Box::new(read_resource(api, item, problems)?);
    Some(Draft::Outage { spec, status: status.unwrap_or(HealthStatus::Critical), at })
}

fn read_resource(
    api: &ApiState,
    item: &mut Fields<'_>,
    problems: &Problems,
) -> Option<ResourceSpec> {
    let keys: Map<String, Value> = item.within("resource", |resource| {
        let entry = |key: &'static str| Some((key.to_owned(), resource.raw(key)?.clone()));
        RESOURCE_KEYS.into_iter().filter_map(entry).collect()
    })?;
    read_description(api, keys, &item.at("resource"), problems)
}

fn read_labels(scope: &Scope, value: &Value) -> Result<Labels, String> {
    let labels = alerts::decode_labels(value)?;
    let is_too_long = |text: &String| text.len() > MAX_LABEL_BYTES;
    if labels.len() > MAX_LABELS || labels.keys().chain(labels.values()).any(is_too_long) {
        return Err(format!(
            "expected at most {MAX_LABELS} labels, with names and values of at most {MAX_LABEL_BYTES} bytes"
        ));
    }
    let pairs = labels.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let confined = scope.confine(&series::Labels::of(pairs))?;
    Ok(alerts::labels(confined.iter()))
}

fn read_status(value: &Value) -> Result<HealthStatus, String> {
    match value.as_str() {
        Some("WARNING") => Ok(HealthStatus::Warning),
        Some("CRITICAL") => Ok(HealthStatus::Critical),
        _ => Err("expected WARNING or CRITICAL".to_owned()),
    }
}

fn read_time(value: &Value) -> Result<WallTime, String> {
    crate::query::rfc3339(value.as_str().unwrap_or_default()).map_err(str::to_owned)
}
