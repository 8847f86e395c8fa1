//! `GET /api/v1/analysis/causes`: recorded changes, likely causes and similar incidents.

use analyzer::causes::{CausesError, Request};
use api_types::{causes::CausesView, problem::ProblemView};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::ResourceId;

use crate::{
    access::RequestContext,
    alerting::pager,
    error::{ApiError, Kind},
    headers::Stamp,
    names,
    query::{Query, number, rfc3339},
    resources::not_found,
    state::ApiState,
};

/// Lists what changed before an incident or within a time range, up to three likely causes, and similar incidents.
#[utoipa::path(
    get, path = "/api/v1/analysis/causes", tag = "analysis", operation_id = "getCauses",
    params(
        ("incident" = Option<i64>, Query, description = "Incident number. Excludes the other parameters", minimum = 1),
        ("from" = Option<String>, Query, description = "Start of the time range, at most 7 days before `to`", format = DateTime),
        ("to" = Option<String>, Query, description = "End of the time range. Default: now", format = DateTime),
        ("resource_id" = Option<String>, Query, description = "The resource with the symptom. Default: none in particular", max_length = 200, pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
    ),
    responses(
        (status = 200, description = "The changes and likely causes", body = CausesView),
        (status = 404, description = "There is no such incident or resource", body = ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "The parameters name neither one incident nor one valid time range", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_causes(
    RequestContext(api): RequestContext,
    query: Query,
) -> Result<Response, ApiError> {
    let request = read_request(&api, query).await?;
    let stamp = Stamp::replicated(api.local_revision(), api.shards());
    Ok((stamp, Json(run(&api, request).await?)).into_response())
}

/// Returns the analysis that the page of an incident shows.
pub(crate) async fn of_incident(api: &ApiState, incident: u64) -> Result<CausesView, ApiError> {
    run(api, for_incident(api, incident).await?).await
}

async fn for_incident(api: &ApiState, id: u64) -> Result<Request, ApiError> {
    Ok(Request::for_incident(pager(api)?, &api.caller().scope().team(), id, api.shards().now())
        .await?)
}

async fn run(api: &ApiState, request: Request) -> Result<CausesView, ApiError> {
    let (hooks, scope) = (api.hooks(), api.caller().scope());
    let view = request.run(
        api.shards(),
        scope.team(),
        hooks.history.as_ref(),
        hooks.pager.as_ref(),
        hooks.analyzer.as_ref(),
    );
    let mut view = view.await?;
    // The reason of a resource can name its parent.
    let changes = view.changes.iter_mut().map(|one| &mut one.summary);
    let suspects = view.suspects.iter_mut().map(|one| &mut one.summary);
    let similar = view.similar.iter_mut().map(|one| &mut one.reason);
    for text in changes.chain(suspects).chain(similar).chain(&mut view.notes) {
        names::redact_and_name(api, text);
    }
    let changed = view.changes.iter().filter_map(|one| one.resource_id.as_ref());
    let suspected = view.suspects.iter().flat_map(|one| one.path.iter().chain([&one.resource_id]));
    view.names = names::by_id(api, view.resources.iter().chain(changed).chain(suspected));
    Ok(view)
}

async fn read_request(api: &ApiState, mut query: Query) -> Result<Request, ApiError> {
    let incident = query.take("incident", number(1, i64::MAX.cast_unsigned()));
    let from = query.take("from", rfc3339);
    let to = query.take("to", rfc3339);
    let resource = query.take("resource_id", str::parse::<ResourceId>);
    query.finish()?;
    let now = api.shards().now();
    match (incident, from, to, resource) {
        (Some(id), None, None, None) => for_incident(api, id).await,
        (None, Some(from), to, resource) => {
            Ok(Request::for_range(from, to.unwrap_or(now).min(now), resource)?)
        }
        _ => Err(ApiError::new(
            Kind::Unprocessable,
            "set either `incident`, or `from` with an optional `to` and `resource_id`",
        )),
    }
}

impl From<CausesError> for ApiError {
    fn from(error: CausesError) -> Self {
        let kind = match error {
            CausesError::UnknownResource(id) => return not_found(&id),
            CausesError::Alerting(error) => return error.into(),
            CausesError::Read(error) => return error.into(),
            CausesError::UnknownIncident(_) => Kind::NotFound,
            CausesError::EmptyRange(_) | CausesError::RangeTooLong(_) => Kind::Unprocessable,
            CausesError::Aborted => Kind::Internal,
        };
        Self::new(kind, error.to_string())
    }
}
