//! Decides which rejected calls and sign-ins are audited, and builds their entries.
//!
//! Invariant: an entry has nothing from the request's body or query. Error messages quote those, so an entry has only
//! the kind of the error.

use axum::{
    extract::{Request, State},
    http::{StatusCode, Uri},
    middleware::Next,
    response::Response,
};
use serde_json::json;
use store::Prefix;

use super::attempts::{Category, record};
use crate::{
    access::{Call, Peer, guard},
    error::{ApiError, Kind},
    state::ApiState,
    usage::CallerSlot,
};

/// The errors that are audited. [`Kind::ApprovalRequired`] is not, because the request for approval has an entry.
pub(crate) const AUDITED_ERRORS: [Kind; 7] = [
    Kind::Forbidden,
    Kind::NotFound,
    Kind::Conflict,
    Kind::Owned,
    Kind::Precondition,
    Kind::Unprocessable,
    Kind::KeyReused,
];
const MAX_TEXT_CHARS: usize = 300;
/// The secret of a token has more consecutive letters and digits than this, and hardly any name has.
const MAX_WORD_LEN: usize = 31;

/// A call in progress that is audited if it is rejected.
pub(crate) struct AuditedCall {
    call: Call,
    uri: Uri,
    /// Authentication fills this in.
    caller: CallerSlot,
}

impl AuditedCall {
    /// Returns `None` if rejections of this call are not audited.
    pub(crate) fn of(call: Call, request: &Request) -> Option<Self> {
        let caller = request.extensions().get::<CallerSlot>().filter(|_| call.is_privileged())?;
        Some(Self { call, uri: request.uri().clone(), caller: caller.clone() })
    }

    /// Audits the call's error, if it is one of those that are audited.
    pub(crate) fn audit(&self, api: &ApiState, error: &ApiError) {
        let Some(caller) = self.caller.get() else { return };
        let kind = error.kind();
        let is_audited = match kind {
            _ if self.call.audits_rejections() => kind.status().is_client_error(),
            // Objects are hidden only from callers with a selector.
            Kind::NotFound => !caller.scope().is_all(),
            _ => AUDITED_ERRORS.contains(&kind),
        };
        let Some(mut entry) = caller.audit_fields().filter(|_| is_audited) else { return };
        let has_safe_message = self.call.audits_rejections()
            && matches!(kind, Kind::Forbidden | Kind::NotFound | Kind::Conflict);
        let reason = if has_safe_message { error.detail() } else { kind.title() };
        entry["object"] = json!(redact(self.uri.path()));
        entry["outcome"] = json!("rejected");
        entry["status"] = json!(kind.status().as_u16());
        entry["before"] = json!(null);
        entry["after"] = json!({"rejected": redact(reason)});
        record(api, Category::RejectedCalls, caller.rate_limit_key().unwrap_or_default(), entry);
    }
}

/// Middleware that wraps the handler of every route: authorizes the call, and audits a rejection.
pub(crate) async fn audited_guard(
    State((api, call)): State<(ApiState, Call)>,
    request: Request,
    next: Next,
) -> Response {
    let attempt = AuditedCall::of(call, &request).map(|attempt| (attempt, api.clone()));
    let response = guard(State((api, call)), request, next).await;
    if let Some((attempt, api)) = attempt {
        let error = response.extensions().get::<ApiError>().cloned();
        if let Some(error) = error.or_else(|| error_of(response.status())) {
            attempt.audit(&api, &error);
        }
    }
    response
}

/// Classifies a response of the Prometheus or Alertmanager API, whose errors have their own format.
fn error_of(status: StatusCode) -> Option<ApiError> {
    let kind = AUDITED_ERRORS.into_iter().find(|kind| kind.status() == status)?;
    Some(ApiError::new(kind, kind.title()))
}

impl ApiState {
    /// Audits a sign-in. The name of a failed one is stored only if it is a local user's, because people type their
    /// passwords into the wrong field.
    pub(crate) async fn audit_sign_in(
        &self,
        name: &str,
        method: &'static str,
        from: Option<Peer>,
        is_accepted: bool,
    ) {
        if !self.is_audited() {
            return;
        }
        let user_key = format!("{}{name}", Prefix::User.as_str());
        let is_known = is_accepted || self.shards().active_record(&user_key).is_some();
        let name = if is_known { format!("{name:.MAX_TEXT_CHARS$}") } else { String::new() };
        let from = from.map(|from| from.to_string());
        let entry = json!({
            "who": if is_accepted { "user" } else { "stranger" },
            "name": name,
            "from": from,
            "call": "SignIn",
            "object": method,
            "outcome": if is_accepted { "accepted" } else { "rejected" },
            "before": null,
            "after": null,
        });
        if is_accepted {
            record(self, Category::AcceptedSignIns, name, entry);
        } else {
            record(self, Category::FailedSignIns, from.unwrap_or_default(), entry);
        }
    }
}

/// Truncates a path or a message, and hides a token that was pasted in place of its id.
pub(super) fn redact(text: &str) -> String {
    let is_secret = |segment: &str| {
        segment.contains("bwa1_")
            || segment.split(|c: char| !c.is_ascii_alphanumeric()).any(|w| w.len() > MAX_WORD_LEN)
    };
    let segments = text.split('/').map(|segment| if is_secret(segment) { "***" } else { segment });
    segments.collect::<Vec<_>>().join("/").chars().take(MAX_TEXT_CHARS).collect()
}
