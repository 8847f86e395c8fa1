//! `/api/v1/changes`: records, lists and deletes deployments and other changes.

mod create;
mod list;

use api_types::changes::ChangeRecordView;
use axum::http::StatusCode;
use changes::{CHANGES, Change, INVENTORY, Target};
use model::access::AccessRight::{Read, Report, Write};
use serde_json::{Value, json};
use store::EditError;
use utoipa_axum::routes;

use crate::{
    access::{Call, Object, RequestContext},
    error::{ApiError, Kind},
    path::NamePath,
    query::NoQuery,
    routes::{
        Class::{LargeRead, Standard},
        Routes,
    },
    state::ApiState,
};

const LIST_CHANGES: Call = Call::scoped("ListChanges", Read);
/// A pipeline needs no right to read or declare anything.
const CREATE_CHANGE: Call = Call::scoped("CreateChange", Report);
const DELETE_CHANGE: Call = Call::scoped("DeleteChange", Write);

pub(crate) fn routes(routes: &mut Routes) {
    routes.add(LargeRead, LIST_CHANGES, routes!(list::list_changes));
    routes.add(Standard, CREATE_CHANGE, routes!(create::create_change));
    routes.add(Standard, DELETE_CHANGE, routes!(delete_change));
}

/// Deletes a change that concerns nothing outside the caller's scope.
#[utoipa::path(
    delete, path = "/api/v1/changes/{id}", tag = "analysis", operation_id = "deleteChange",
    params(("id" = String, Path, description = "Change id", pattern = "^[0-9a-f]{16}$")),
    responses((status = 204, description = "The change is deleted"))
)]
pub(crate) async fn delete_change(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    _: NoQuery,
) -> Result<StatusCode, ApiError> {
    let edit = CHANGES.edit(api.shards(), &id).await?;
    let stored = edit.before().and_then(|record| record.decode().ok());
    let Some(change) = stored.filter(|change| can_delete(&api, change)) else {
        let detail = format!("there is no change {id} that you can delete");
        return Err(ApiError::new(Kind::NotFound, detail));
    };
    let before = json!({"at": change.at, "kind": change.kind, "title": change.title});
    let audit = api.audit_record(Object { name: &id, before, after: Value::Null });
    edit.overwrite(None, audit).await.map_err(edit_error)?;
    Ok(StatusCode::NO_CONTENT)
}

fn can_delete(api: &ApiState, change: &Change) -> bool {
    change.kind != INVENTORY
        && change.target.is_within(api.caller().scope().selector())
        && api.caller().authorize(DELETE_CHANGE).is_ok()
}

fn view(api: &ApiState, change: Change) -> ChangeRecordView {
    let labels = change.target.labels();
    ChangeRecordView {
        can_delete: can_delete(api, &change),
        id: change.id,
        at: change.at.to_string(),
        kind: change.kind,
        title: change.title,
        selector: match &change.target {
            Target::Selector(selector) => Some(selector.to_string()),
            Target::Resource { .. } => None,
        },
        resource_id: change.target.resource_id().map(ToString::to_string),
        labels: labels.iter().map(|(key, value)| (key.to_owned(), value.to_string())).collect(),
        by: change.by,
        description: change.description,
        url: change.url,
        counts: change.counts,
    }
}

fn edit_error(error: EditError) -> ApiError {
    match error {
        EditError::Modified => ApiError::new(Kind::OutcomeUnknown, format!("{error}; retry")),
        EditError::Limit(limit) => {
            ApiError::new(Kind::LimitReached, format!("{limit}; upgrade all nodes, and retry"))
        }
        EditError::Audit(error) => error.into(),
        EditError::Propose(error) => error.into(),
    }
}
