//! Helpers shared by all writes to a resource.

use axum::http::HeaderMap;
use model::{Owner, ResourceId, ResourceSpec};
use raft::{Answer, Deed, ProposeError, Reply};
use serde_json::Value;

use crate::{
    access::Object,
    error::{ApiError, Kind, refusal},
    headers::{IdempotencyKey, Stamp},
    state::ApiState,
};

/// The owner of resources declared through the API.
pub(super) const OWNER: Owner = Owner::Api;

/// A committed write: the shard's reply and the response headers.
pub(crate) struct Written {
    pub(crate) answer: Answer,
    pub(crate) headers: HeaderMap,
}

impl Written {
    /// Awaits a write, and converts rejections and failures to errors. Every result carries the idempotency key, so
    /// that the write can be retried.
    pub(super) async fn of(
        api: &ApiState,
        key: &IdempotencyKey,
        id: &ResourceId,
        write: impl Future<Output = Result<Answer, ProposeError>>,
    ) -> Result<Self, ApiError> {
        let answer = key.within(api.limits(), write).await?;
        let mut headers = key.header();
        headers.extend(Stamp::committed(answer.revision).headers());
        match &answer.reply {
            Reply::Refused(found) => Err(refusal(found, id).with_headers(headers)),
            _ => Ok(Self { answer, headers }),
        }
    }
}

/// Builds the audit record for declaring a resource, or for deleting it if `spec` is `None`.
pub(super) fn audited(
    api: &ApiState,
    id: &ResourceId,
    spec: Option<&ResourceSpec>,
) -> Option<Deed> {
    if !api.remembers() {
        return None;
    }
    let before = api.as_it_was(api.shards().here(id).as_deref());
    let after = spec.map_or(Value::Null, |spec| api.as_declared(spec));
    api.deed(Object { name: id.as_str(), before, after })
}

/// Builds the error for a shard's reply that does not match the command.
pub(super) fn unexpected(reply: &Reply) -> ApiError {
    tracing::error!(?reply, "a command got the reply to another command");
    ApiError::new(Kind::Internal, "unexpected reply from the shard; read the resource to check its state")
}
