//! `GET /api/v1/analysis/impact`: the consequences if a resource, a node or a zone were down.

use api_types::{impact::ImpactView, problem::ProblemView};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::ResourceId;
use topology::impact::{ImpactError, Request};

use crate::{
    access::RequestContext,
    error::{ApiError, Kind},
    headers::Stamp,
    query::{Query, number, rfc3339, text},
    resources::not_found,
};

const DEFAULT_LIMIT: u64 = 100;
const MAX_LIMIT: u64 = 1_000;
/// 253 characters of up to four bytes.
const MAX_NAME_BYTES: usize = 4 * 253;

/// Lists what would be down, degraded or unmonitored if the selected resources were down. The selections add up, as in
/// a maintenance window.
#[utoipa::path(
    get, path = "/api/v1/analysis/impact", tag = "analysis", operation_id = "getImpact",
    params(
        ("resource_id" = Option<String>, Query, description = "Resource id. Separate several with commas", pattern = "^[A-Za-z0-9._:@-]{1,200}(,[A-Za-z0-9._:@-]{1,200})*$"),
        ("node" = Option<String>, Query, description = "Name or id of a Kubernetes node or a host", min_length = 1, max_length = 253),
        ("zone" = Option<String>, Query, description = "Value of the label `zone` or `topology.kubernetes.io/zone`", min_length = 1, max_length = 253),
        ("selector" = Option<String>, Query, description = "Label selector, such as `team=shop`", format = "label-selector", max_length = 8192),
        ("from" = Option<String>, Query, description = "Start of the outage. Resources in a maintenance window that overlaps the outage count as down already. Default: now", format = DateTime),
        ("to" = Option<String>, Query, description = "End of the outage. Default: its start", format = DateTime),
        ("limit" = Option<u64>, Query, description = "Maximum number of listed resources. Default: 100", minimum = 1, maximum = 1_000),
    ),
    responses(
        (status = 200, description = "The impact", body = ImpactView),
        (status = 404, description = "There is no such resource, node or zone", body = ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "No parameter selects resources", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn get_impact(
    RequestContext(api): RequestContext,
    query: Query,
) -> Result<Response, ApiError> {
    let request = read_request(query)?;
    let stamp = Stamp::replicated(api.local_revision(), api.shards());
    let view = request.run(api.shards().clone(), api.caller().scope().selector().clone()).await?;
    Ok((stamp, Json(view)).into_response())
}

fn read_request(mut query: Query) -> Result<Request, ApiError> {
    let ids = |list: &str| list.split(',').map(ResourceId::new).collect::<Result<Vec<_>, _>>();
    let request = Request {
        ids: query.take_all("resource_id", ids),
        node: query.take("node", text(MAX_NAME_BYTES)),
        zone: query.take("zone", text(MAX_NAME_BYTES)),
        selector: query.take("selector", str::parse),
        from: query.take("from", rfc3339),
        to: query.take("to", rfc3339),
        limit: query.take("limit", number(1, MAX_LIMIT)).unwrap_or(DEFAULT_LIMIT) as usize,
    };
    query.finish()?;
    let Request { ids, node, zone, selector, .. } = &request;
    if ids.is_empty() && node.is_none() && zone.is_none() && selector.is_none() {
        let detail = "nothing is selected; set `resource_id`, `node`, `zone` or `selector`";
        return Err(ApiError::new(Kind::Unprocessable, detail));
    }
    Ok(request)
}

impl From<ImpactError> for ApiError {
    fn from(error: ImpactError) -> Self {
        let kind = match &error {
            ImpactError::UnknownResource(id) => return not_found(id),
            ImpactError::UnknownNode(_) | ImpactError::UnknownZone(_) => Kind::NotFound,
            ImpactError::Aborted => Kind::Internal,
        };
        Self::new(kind, error.to_string())
    }
}
