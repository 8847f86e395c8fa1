//! `GET /api/v1/analysis/not-in-force`: the things that are declared but have no effect.

use api_types::not_in_force::{NotInForceListView, NotInForceView};
use axum::Json;
use pager::NotInForce;

use crate::{access::RequestContext, alerting::pager, error::ApiError, query::NoQuery};

/// Lists what is declared but not in force, such as rejected Kubernetes objects, failing rules and dropped series.
#[utoipa::path(
    get, path = "/api/v1/analysis/not-in-force", tag = "analysis", operation_id = "listNotInForce",
    responses((status = 200, description = "The list", body = NotInForceListView))
)]
pub(crate) async fn list_not_in_force(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Json<NotInForceListView>, ApiError> {
    let pager = pager(&api)?;
    let list = pager.not_in_force(&api.caller().scope().team()).await;
    let settings = pager.settings();
    let view = |mut entry: NotInForce| {
        api.caller().scope().redact_text(api.shards(), &mut entry.reason);
        NotInForceView {
            kind: entry.kind.as_str().to_owned(),
            name: entry.name,
            reason: entry.reason,
            has_previous: entry.has_previous,
            owner: settings.owner_of(&entry.owned),
            alert: entry.kind.alert_name().to_owned(),
        }
    };
    Ok(Json(NotInForceListView {
        items: list.entries.into_iter().map(view).collect(),
        is_partial: list.is_partial,
        is_truncated: list.is_truncated,
    }))
}
