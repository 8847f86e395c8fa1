//! `/api/v1/findings/imports`: Trivy reports, and the states of OpenTofu and Terraform.

use api_types::{
    finding_imports::{FindingImport, FindingImportList, NewFindingImport},
    problem::ProblemView,
};
use axum::{Json, http::StatusCode};
use findings::imports::{Import, ImportError};
use model::access::AccessRight::{Read, Report, Write};
use serde::Deserialize;
use serde_json::{Value, json};
use store::EditError;
use utoipa_axum::routes;

use super::{enabled, service};
use crate::{
    access::{Call, Object, RequestContext},
    body::LargeJsonBody,
    error::{ApiError, Kind},
    path::NamePath,
    query::NoQuery,
    routes::{
        Class::{BulkWrite, LargeRead, Standard},
        Routes,
    },
    state::ApiState,
};

const LIST_IMPORTS: Call = Call::scoped("ListFindingImports", Read);
/// A pipeline needs no right to read or declare anything.
const CREATE_IMPORT: Call = Call::scoped("CreateFindingImport", Report);
const DELETE_IMPORT: Call = Call::scoped("DeleteFindingImport", Write);

pub(super) fn routes(routes: &mut Routes) {
    routes.add(LargeRead, LIST_IMPORTS, routes!(list_imports));
    routes.add(BulkWrite, CREATE_IMPORT, routes!(create_import));
    routes.add(Standard, DELETE_IMPORT, routes!(delete_import));
}

/// Lists the imported reports and states.
#[utoipa::path(
    get, path = "/api/v1/findings/imports", tag = "analysis", operation_id = "listFindingImports",
    responses((status = 200, description = "The imports", body = FindingImportList))
)]
async fn list_imports(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Json<FindingImportList>, ApiError> {
    let mut items = visible(&api).await?;
    items.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(Json(FindingImportList { items }))
}

/// Imports a Trivy report or a state, for the resources in the caller's scope.
///
/// It replaces that scope's import of the same state, or of the same build with results for the same rules, so a retry
/// is safe.
#[utoipa::path(
    post, path = "/api/v1/findings/imports", tag = "analysis", operation_id = "createFindingImport",
    request_body = NewFindingImport,
    responses(
        (status = 200, description = "The import is stored", body = FindingImport),
        (status = 409, description = "Findings are disabled", body = ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "The import cannot be used, or exceeds a limit", body = ProblemView, content_type = "application/problem+json"),
    )
)]
async fn create_import(
    RequestContext(api): RequestContext,
    _: NoQuery,
    body: LargeJsonBody,
) -> Result<Json<FindingImport>, ApiError> {
    let request = NewFindingImport::deserialize(&body.document)
        .map_err(|error| ApiError::new(Kind::Invalid, format!("{:.300}", error.to_string())))?;
    let scope = api.caller().scope().selector().clone();
    let import = Import::new(request, scope, api.shards().now())
        .map_err(|detail| ApiError::new(Kind::Unprocessable, detail))?;
    let view = import.view();
    let audit =
        api.audit_record(Object { name: &view.id, before: Value::Null, after: json!(view) });
    enabled(&api)?.import(import, audit).await?;
    Ok(Json(view))
}

/// Deletes an import that applies to nothing outside the caller's scope.
#[utoipa::path(
    delete, path = "/api/v1/findings/imports/{id}", tag = "analysis", operation_id = "deleteFindingImport",
    params(("id" = String, Path, description = "Import id", pattern = "^[0-9a-f]{16}$")),
    responses((status = 204, description = "The import is deleted"))
)]
async fn delete_import(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    _: NoQuery,
) -> Result<StatusCode, ApiError> {
    let found = visible(&api).await?.into_iter().find(|one| one.id == id);
    let view = found.ok_or_else(|| {
        ApiError::new(Kind::NotFound, format!("there is no import with the id {id}"))
    })?;
    let audit = api.audit_record(Object { name: &id, before: json!(view), after: Value::Null });
    service(&api)?.delete_import(&id, audit).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn visible(api: &ApiState) -> Result<Vec<FindingImport>, ApiError> {
    api.shards().meta_barrier().await?;
    let imports = service(api)?.imports();
    let own = imports.all.iter().filter(|one| one.scope.implies(api.caller().scope().selector()));
    Ok(own.map(|one| one.view()).collect())
}

impl From<ImportError> for ApiError {
    fn from(error: ImportError) -> Self {
        match error {
            ImportError::Read(error) => error.into(),
            ImportError::Edit(EditError::Audit(error)) => error.into(),
            ImportError::Edit(EditError::Propose(error)) => error.into(),
            ImportError::Edit(EditError::Limit(limit)) => Self::new(
                Kind::Unprocessable,
                format!(
                    "the import does not fit: {limit}; split the state, or delete other imports"
                ),
            ),
            ImportError::Edit(EditError::Modified) | ImportError::NotCompared(_) => {
                Self::new(Kind::OutcomeUnknown, format!("{error}; retry"))
            }
        }
    }
}
