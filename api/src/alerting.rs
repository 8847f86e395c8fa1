//! Alerts, silences and incidents. The routes under `/api/v2` implement Alertmanager's API and are therefore not part
//! of the OpenAPI document.

pub(crate) mod alertmanager;
mod incidents;
mod link;
mod preview;
pub(crate) mod receivers;
mod silences;

use axum::{
    Extension, Json,
    extract::Request,
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::{delete, get, post},
};
pub(crate) use incidents::*;
use model::{
    WallTime,
    access::AccessRight::{Read, Report, Write},
};
use pager::{AlertingError, Pager};
use serde::de::DeserializeOwned;
use status::escape_html;
use utoipa_axum::routes;

use crate::{
    access::Call,
    body,
    error::{ApiError, ErrorFormat, KeepErrorBody, Kind},
    routes::{
        Class::{LargeRead, SelfLimited, Standard},
        Routes,
    },
    state::ApiState,
};

pub(crate) const LIST_ALERTS: Call = Call::scoped("ListAlerts", Read);
const PREVIEW_ROUTING: Call = Call::scoped("PreviewRouting", Read);
const POST_ALERTS: Call = Call::scoped("PostAlerts", Report);
const PUT_SILENCE: Call = Call::scoped("PutSilence", Write);
const EXPIRE_SILENCE: Call = Call::scoped("ExpireSilence", Write);
const ACKNOWLEDGE_INCIDENT: Call = Call::scoped("AcknowledgeIncident", Write);
const RELEASE_INCIDENT: Call = Call::scoped("ReleaseIncident", Write);
const TEST_RECEIVER: Call = Call::scoped("TestReceiver", Write);
// One without a scope gets every alert and may connect to any address, so the handlers require an admin for it.
const PUT_RECEIVER: Call = Call::scoped("PutReceiver", Write);
const DELETE_RECEIVER: Call = Call::scoped("DeleteReceiver", Write);
// Links in notifications carry their own key.
const FOLLOW_LINK: Call = Call::public("FollowLink");

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(Standard, LIST_ALERTS, routes!(get_incident));
    routes.add(Standard, LIST_ALERTS, routes!(get_incident_report));
    routes.add(Standard, LIST_ALERTS, routes!(why_not));
    routes.add(Standard, PREVIEW_ROUTING, routes!(preview::preview_routing));

    routes.add(Standard, LIST_ALERTS, routes!(receivers::list_receivers));
    routes.add(Standard, LIST_ALERTS, routes!(receivers::list_receiver_kinds));
    routes.add(SelfLimited, PUT_RECEIVER, routes!(receivers::put_receiver));
    routes.add(SelfLimited, DELETE_RECEIVER, routes!(receivers::delete_receiver));
    routes.add(Standard, ACKNOWLEDGE_INCIDENT, routes!(acknowledge_incident));
    routes.add(Standard, RELEASE_INCIDENT, routes!(release_incident));
    routes.add(LargeRead, LIST_ALERTS, routes!(list_incidents));
    // A test has its own, longer timeout.
    routes.add(SelfLimited, TEST_RECEIVER, routes!(receivers::test_receiver));

    let mut add = |call, path, methods| {
        routes.add_foreign(ErrorFormat::Alertmanager, Standard, call, path, methods);
    };
    add(LIST_ALERTS, "/api/v2/status", get(alertmanager::status));
    add(LIST_ALERTS, "/api/v2/receivers", get(alertmanager::receivers));
    add(LIST_ALERTS, "/api/v2/alerts", get(alertmanager::alerts));
    add(LIST_ALERTS, "/api/v2/alerts/groups", get(alertmanager::groups));
    add(POST_ALERTS, "/api/v2/alerts", post(alertmanager::post));
    add(LIST_ALERTS, "/api/v2/silences", get(silences::list));
    add(LIST_ALERTS, "/api/v2/silence/{id}", get(silences::get_one));
    add(PUT_SILENCE, "/api/v2/silences", post(silences::put));
    add(EXPIRE_SILENCE, "/api/v2/silence/{id}", delete(silences::expire));

    let acknowledge = get(link::page).post(link::acknowledge);
    routes.add_without_openapi(Standard, FOLLOW_LINK, "/acknowledge/{id}", acknowledge);
}

/// Returns the node's alerting service.
pub(crate) fn pager(api: &ApiState) -> Result<&Pager, ApiError> {
    api.hooks()
        .pager
        .as_ref()
        .ok_or_else(|| ApiError::new(Kind::NotFound, "alerting is not enabled on this node"))
}

impl From<AlertingError> for ApiError {
    fn from(error: AlertingError) -> Self {
        match error {
            AlertingError::Unavailable(reason) => Self::new(Kind::Unavailable, reason),
            AlertingError::LimitReached(reason) => Self::new(Kind::TooManyRequests, reason),
        }
    }
}

/// An error in Alertmanager's format: a JSON string.
struct AlertmanagerError(StatusCode, String);

impl AlertmanagerError {
    fn bad_request(reason: impl Into<String>) -> Self {
        Self(StatusCode::BAD_REQUEST, reason.into())
    }
}

impl From<ApiError> for AlertmanagerError {
    fn from(error: ApiError) -> Self {
        Self(error.status(), error.detail().to_owned())
    }
}

impl From<AlertingError> for AlertmanagerError {
    fn from(error: AlertingError) -> Self {
        ApiError::from(error).into()
    }
}

impl IntoResponse for AlertmanagerError {
    fn into_response(self) -> Response {
        (self.0, Extension(KeepErrorBody), Json(self.1)).into_response()
    }
}

/// Parses a JSON body of limited size. Unknown keys are ignored, as in Alertmanager.
async fn parse_lenient<T: DeserializeOwned>(
    api: &ApiState,
    request: Request,
    max: usize,
) -> Result<T, AlertmanagerError> {
    let bytes = body::read_limited(request, max, api.limits().request_timeout / 2).await?;
    serde_json::from_slice(&bytes).map_err(|reason| {
        AlertmanagerError::bad_request(format!("the body cannot be read: {reason}"))
    })
}

/// Returns all values of a query parameter.
fn values(query: Option<&str>, name: &str) -> Vec<String> {
    let pairs = url::form_urlencoded::parse(query.unwrap_or_default().as_bytes());
    pairs.filter(|(key, _)| key == name).map(|(_, value)| value.into_owned()).collect()
}

/// Parses the matchers in the `filter` parameter.
fn filter(query: Option<&str>) -> Result<alerts::Matchers, AlertmanagerError> {
    let all = values(query, "filter");
    if all.concat().len() > 8_192 || all.concat().matches('~').count() > 20 {
        return Err(AlertmanagerError::bad_request(
            "a filter may have at most 8,192 bytes and 20 regular expressions",
        ));
    }
    let all = all.iter().map(|one| one.parse::<alerts::Matchers>()).collect::<Result<Vec<_>, _>>();
    Ok(alerts::Matchers(
        all.map_err(AlertmanagerError::bad_request)?.into_iter().flat_map(|one| one.0).collect(),
    ))
}

/// Parses a timestamp from a client. Go's zero time is treated as absent.
fn time(text: Option<&str>) -> Result<Option<WallTime>, String> {
    let given = text.filter(|text| !text.is_empty() && !text.starts_with("0001-"));
    given
        .map(|text| {
            WallTime::parse_rfc3339(text)
                .ok_or_else(|| format!("{text:.40?} is not an RFC 3339 timestamp"))
        })
        .transpose()
}

/// Builds a plain HTML page below a heading.
pub(crate) fn html(title: &str, body: &str) -> Response {
    let start = include_str!("alerting/page.html").replace("{title}", &escape_html(title));
    html_document(format!("{start}{body}</main></body></html>\n"))
}

/// Serves a document with a content security policy that forbids scripts and external resources.
fn html_document(document: String) -> Response {
    let headers = [
        ("content-type", "text/html; charset=utf-8"),
        (
            "content-security-policy",
            "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
        ),
        ("referrer-policy", "same-origin"),
        ("cache-control", "no-store"),
    ];
    (headers, document).into_response()
}
