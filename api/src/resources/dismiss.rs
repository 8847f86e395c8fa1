//! `POST …/resources/{id}/faults/dismiss`: ends a fault whose subject can no longer be measured.

use api_types::{
    problem::ProblemView,
    resources::faults::{FaultDismissal, FaultView},
};
use axum::{
    http::StatusCode,
    response::{IntoResponse, Response},
};
use model::{Resource, ResourceId, decode::text, fault::OpenFault};
use raft::{Consistency, Dismissal, Rejection, Reply};
use serde_json::{Value, json};

use super::{find, write::unexpected};
use crate::{
    access::{Object, RequestContext},
    body::{JsonBody, decode_object},
    error::{ApiError, Kind, rejection_error},
    headers::{IdempotencyKey, Stamp},
    path::ResourcePath,
    query::NoQuery,
    state::ApiState,
};

/// Maximum length of a code or subject. No fault has a longer one.
const MAX_NAME_BYTES: usize = 1_000;

/// Dismisses a fault that is no longer measured, such as that of a volume that was unmounted while it was full.
#[utoipa::path(
    post, path = "/api/v1/infrastructure/resources/{id}/faults/dismiss", tag = "resources",
    operation_id = "dismissFault",
    params(
        ("id" = String, Path, description = "Resource id", max_length = 200,
            pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key within 10 minutes returns the original response", pattern = "^[!-~]{1,200}$"),
    ),
    request_body = FaultDismissal,
    responses(
        (status = 204, description = "The fault has ended as `dismissed`", headers(("Idempotency-Key" = String))),
        (status = 404, description = "There is no such resource, or it has no such fault", body = ProblemView, content_type = "application/problem+json"),
        (status = 409, description = "The fault is still measured", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn dismiss_fault(
    RequestContext(api): RequestContext,
    ResourcePath(id): ResourcePath,
    key: IdempotencyKey,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<Response, ApiError> {
    let wanted = read_dismissal(&body)?;
    let (_, row) = find(&api, &id, Consistency::Linearizable).await?;
    let fault = stored_fault(&api, &id, &wanted);
    let subject = match &fault {
        Some(fault) => fault.subject.clone(),
        // The shard still decides, because this may be the retry of a dismissal that has succeeded. Redaction prevents
        // a caller from testing a guess at a hidden subject.
        None => visible_subject(&api, wanted.subject.as_deref()),
    };
    let dismissal = Dismissal { resource: id.clone(), code: wanted.code.clone(), subject };

    let before = json!({"fault": fault.as_ref().map(FaultView::from)});
    let after = json!({"fault": null});
    let audit_record = api.audit_record(Object { name: id.as_str(), before, after });
    let request = key.request("dismiss", id.as_str(), &body);
    let write = api.shards().with_audit(audit_record).dismiss_fault(dismissal, request);
    let applied = key.await_write(api.limits(), write).await?;

    let mut headers = key.header();
    headers.extend(Stamp::committed(applied.revision).headers());
    let error = match &applied.reply {
        Reply::Done => return Ok((StatusCode::NO_CONTENT, headers).into_response()),
        Reply::Rejected(Rejection::NotFound) => not_dismissible(&row.resource, &wanted),
        Reply::Rejected(rejection) => rejection_error(rejection, &id),
        other => unexpected(other),
    };
    Err(error.with_headers(headers))
}

fn read_dismissal(body: &Value) -> Result<FaultDismissal, ApiError> {
    decode_object(body, |fields, _| FaultDismissal {
        code: fields.required("code", text(MAX_NAME_BYTES)).unwrap_or_default(),
        subject: fields.optional("subject", text(MAX_NAME_BYTES)),
    })
}

/// Returns the unmeasured fault that the caller sees under this name. Its subject may be hidden from the caller.
fn stored_fault(api: &ApiState, id: &ResourceId, wanted: &FaultDismissal) -> Option<OpenFault> {
    let faults = api.shards().local_resource(id)?.faults();
    faults.into_iter().find(|fault| {
        !fault.is_measured
            && fault.code == wanted.code
            && visible_subject(api, fault.subject.as_deref()) == wanted.subject
    })
}

fn visible_subject(api: &ApiState, subject: Option<&str>) -> Option<String> {
    let mut subject = subject?.to_owned();
    api.caller().scope().redact_text(api.shards(), &mut subject);
    Some(subject)
}

fn not_dismissible(resource: &Resource, wanted: &FaultDismissal) -> ApiError {
    let id = resource.id();
    let FaultDismissal { code, subject } = wanted;
    let name = match subject {
        Some(subject) => format!("`{code}` of `{subject}`"),
        None => format!("`{code}`"),
    };
    let wanted = (code.as_str(), subject.as_deref());
    if resource.faults().iter().any(|fault| fault.id() == wanted) {
        let detail = format!(
            "the fault {name} on {id} is still measured, so it ends when it recovers; to stop its notifications, \
             acknowledge its incident or silence it"
        );
        return ApiError::new(Kind::Conflict, detail);
    }
    let detail = format!("{id} has no fault {name}; use a code and subject from its `faults`");
    ApiError::new(Kind::NotFound, detail)
}
