//! `GET /api/v1/analysis/baseline`: the usual range of one series, and its forecast.

use analyzer::bands::{self, BaselineView, Subject};
use api_types::problem::ProblemView;
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use history::QueryContext;
use model::{Millis, ResourceId, metrics::MAX_NAME};
use raft::Consistency;

use super::{analyzer, time};
use crate::{
    access::RequestContext,
    error::{ApiError, Kind},
    prometheus::history,
    query::Query,
    resources,
    state::ApiState,
};

const HOUR: Millis = Millis::from_secs(3_600);
/// Maximum length of the range, and of the horizon.
const MAX_SPAN: Millis = HOUR.times(31 * 24);

/// Returns the usual range of a resource's metric or of a PromQL series, and optionally its forecast.
#[utoipa::path(
    get, path = "/api/v1/analysis/baseline", tag = "analysis", operation_id = "getBaseline",
    params(
        ("resource_id" = Option<String>, Query, description = "The resource", pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("metric" = Option<String>, Query, description = "Its metric, such as `duration_ms`", pattern = "^[A-Za-z0-9._:-]{1,100}$"),
        ("query" = Option<String>, Query, description = "Instead of both: a PromQL expression whose result is one series. Not for tokens with a selector"),
        ("from" = Option<String>, Query, description = "Start of the range, in RFC 3339 or Unix seconds, at most 31 days before `to`. Default: an hour before", pattern = r"^([0-9]{1,11}(\.[0-9]*)?|[0-9]{4}-.+)$"),
        ("to" = Option<String>, Query, description = "End of the range. Default: now", pattern = r"^([0-9]{1,11}(\.[0-9]*)?|[0-9]{4}-.+)$"),
        ("horizon" = Option<String>, Query, description = "Also forecast this far, from `1h` to `31d`", pattern = "^([0-9]{1,4}[ywdhms])+$"),
    ),
    responses(
        (status = 200, description = "The bands; empty with a `reason` if there is not enough data", body = BaselineView),
        (status = 404, description = "The resource does not exist", body = ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "No series or several are named, or a time is out of range", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_baseline(
    RequestContext(api): RequestContext,
    mut query: Query,
) -> Result<Response, ApiError> {
    let to = query.take("to", time).unwrap_or(api.shards().now());
    let from = query.take("from", time).unwrap_or(to.minus(HOUR));
    let horizon = query.take("horizon", str::parse::<Millis>);
    let subject = subject(&api, query).await?;
    if from >= to || to.since(from) > MAX_SPAN {
        return Err(unprocessable("`from` must be before `to`, by at most 31 days"));
    }
    if horizon.is_some_and(|horizon| !(HOUR..=MAX_SPAN).contains(&horizon)) {
        return Err(unprocessable("`horizon` must be from 1h to 31d"));
    }
    let (settings, times) =
        (analyzer(&api)?.settings(), (from.0..to.0, horizon.map(|one| one.0 as i64)));
    let compute =
        move |context: QueryContext<'_>| bands::compute(&context, &subject, times, &settings.zone);
    match history(&api)?.query(api.limits().write_timeout(), compute).await? {
        Ok(view) => Ok(Json(view).into_response()),
        Err(error) if error.is_temporary() => {
            Err(ApiError::new(Kind::Unavailable, error.to_string()))
        }
        Err(error) => Err(unprocessable(&error.to_string())),
    }
}

async fn subject(api: &ApiState, mut query: Query) -> Result<Subject, ApiError> {
    let id = query.take("resource_id", str::parse::<ResourceId>);
    let metric = query.take("metric", |name| {
        (1..=MAX_NAME)
            .contains(&name.len())
            .then(|| name.to_owned())
            .ok_or("expected 1 to 100 characters")
    });
    let expr = query.take("query", str::parse::<String>);
    query.finish()?;
    match (id, metric, expr) {
        (Some(id), Some(metric), None) => {
            let (_, row) = resources::find(api, &id, Consistency::Stale).await?;
            let scope = api.caller().scope().selector().clone();
            Ok(Subject::Metric(row.resource.spec.clone(), metric, scope))
        }
        (None, None, Some(expr)) if api.caller().scope().is_all() => Ok(Subject::Query(expr)),
        (None, None, Some(_)) => {
            Err(ApiError::new(Kind::Forbidden, "`query` needs a token without a selector"))
        }
        _ => Err(unprocessable("give `resource_id` and `metric`, or `query`")),
    }
}

fn unprocessable(detail: &str) -> ApiError {
    ApiError::new(Kind::Unprocessable, detail)
}
