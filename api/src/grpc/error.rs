//! Converts API errors to gRPC statuses with `google.rpc` details.

use std::time::Duration;

use axum::http::HeaderMap;
use tonic::{Code, Status, metadata::MetadataMap};
use tonic_types::{ErrorDetails, StatusExt};

use crate::error::{ApiError, Kind};

/// The `domain` in error details.
pub(super) const DOMAIN: &str = "bellwether";
/// Length limits, in characters: a violation's field, its description, all violations together, and the message.
/// Clients accept only a few KiB of metadata and close the connection if there is more.
const MAX_FIELD_CHARS: usize = 200;
const MAX_DESCRIPTION_CHARS: usize = 600;
const MAX_VIOLATIONS_CHARS: usize = 2_500;
const MAX_MESSAGE_CHARS: usize = 1_000;

impl From<ApiError> for Status {
    fn from(error: ApiError) -> Self {
        let (kind, detail) = (error.kind(), truncate(error.detail(), MAX_MESSAGE_CHARS));
        let mut details = ErrorDetails::new();
        details.set_error_info(kind.reason(), DOMAIN, std::collections::HashMap::new());
        let mut total_len = 0;
        for field_error in error.errors() {
            let field =
                truncate(field_error.pointer.trim_matches(['?', '{', '}']), MAX_FIELD_CHARS);
            let description = truncate(&field_error.detail, MAX_DESCRIPTION_CHARS);
            total_len += field.len() + description.len();
            if total_len > MAX_VIOLATIONS_CHARS {
                break;
            }
            details.add_bad_request_violation(field, description);
        }
        if let Some(seconds) = kind.retry_after() {
            details.set_retry_info(Some(Duration::from_secs(seconds)));
        }
        let mut status = Self::with_error_details(code(kind), detail, details);
        status.metadata_mut().as_mut().extend(metadata_headers(error.headers()));
        status
    }
}

fn truncate(text: &str, max: usize) -> String {
    match text.char_indices().nth(max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Selects Bellwether's own headers for use as metadata, dropping HTTP-specific ones.
pub(super) fn metadata_headers(headers: &HeaderMap) -> HeaderMap {
    let is_ours = |name: &str| name.starts_with("bellwether-") || name == "idempotency-key";
    let ours = headers.iter().filter(|(name, _)| is_ours(name.as_str()));
    ours.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Builds a response with Bellwether's headers as metadata.
pub(super) fn with_headers<T>(response: T, headers: &HeaderMap) -> tonic::Response<T> {
    let metadata = MetadataMap::from_headers(metadata_headers(headers));
    tonic::Response::from_parts(metadata, response, tonic::Extensions::default())
}

const fn code(kind: Kind) -> Code {
    match kind {
        Kind::Invalid | Kind::MediaType | Kind::Unprocessable | Kind::KeyReused => {
            Code::InvalidArgument
        }
        Kind::NotFound => Code::NotFound,
        Kind::UnknownPath | Kind::MethodNotAllowed => Code::Unimplemented,
        Kind::SlowRequest => Code::DeadlineExceeded,
        Kind::Conflict | Kind::Owned | Kind::ApprovalRequired => Code::FailedPrecondition,
        Kind::Unauthenticated => Code::Unauthenticated,
        Kind::Forbidden | Kind::CrossSite | Kind::UnknownHost => Code::PermissionDenied,
        // A concurrent change: the client should read again and retry.
        Kind::Precondition => Code::Aborted,
        // The code that etcd uses for compacted revisions.
        Kind::Gone => Code::OutOfRange,
        Kind::TooLarge | Kind::TooManyRequests | Kind::LimitReached | Kind::DiskFull => {
            Code::ResourceExhausted
        }
        Kind::ShortOfMemory | Kind::Unavailable => Code::Unavailable,
        // Not UNAVAILABLE: a client that retries automatically would not send this response's idempotency key.
        Kind::OutcomeUnknown => Code::Unknown,
        Kind::Internal => Code::Internal,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_has_reason_field_violations_and_retry_delay() {
        let status = Status::from(ApiError::invalid_at("?resource_type", "is none"));
        assert_eq!(status.code(), Code::InvalidArgument);
        let details = status.get_error_details();
        assert_eq!(details.error_info().map(|info| info.reason.as_str()), Some("INVALID_REQUEST"));
        let fields = &details.bad_request().unwrap().field_violations;
        assert_eq!(
            (fields[0].field.as_str(), fields[0].description.as_str()),
            ("resource_type", "is none")
        );
        let status = Status::from(ApiError::new(Kind::Unavailable, "later"));
        let retry = status.get_error_details().retry_info().and_then(|info| info.retry_delay);
        assert_eq!((status.code(), retry), (Code::Unavailable, Some(Duration::from_secs(1))));
    }

    #[test]
    fn error_details_are_truncated_to_fit_into_metadata() {
        let field_error = |n: usize| {
            model::decode::Problem::new(format!("/{n}/{}", "p".repeat(500)), "d".repeat(5_000))
        };
        let status = Status::from(ApiError::invalid((0..200).map(field_error).collect()));
        assert!(status.details().len() < 6_000, "{}", status.details().len());
        assert_eq!(status.get_error_details().bad_request().unwrap().field_violations.len(), 3);
    }

    #[test]
    fn only_bellwether_headers_become_metadata() {
        let mut headers = HeaderMap::new();
        headers.insert("bellwether-revision", "7".parse().unwrap());
        headers.insert("retry-after", "1".parse().unwrap());
        let error = ApiError::new(Kind::OutcomeUnknown, "who knows").with_headers(headers);
        let status = Status::from(error);
        assert_eq!(status.metadata().get("bellwether-revision").unwrap(), "7");
        assert!(status.metadata().get("retry-after").is_none());
    }
}
