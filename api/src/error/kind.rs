//! The kinds of error that clients can distinguish by `type` and status.

use axum::http::StatusCode;

/// The kind of an API error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The request is invalid.
    Invalid,
    /// The resource, window or cluster does not exist.
    NotFound,
    /// No route matches the path.
    UnknownPath,
    /// The route does not support the method.
    MethodNotAllowed,
    /// The body did not arrive in time.
    SlowRequest,
    /// The request conflicts with the current state.
    Conflict,
    /// The resource has another owner.
    Owned,
    /// The change waits for a second admin.
    ApprovalRequired,
    /// The caller is not authenticated.
    Unauthenticated,
    /// The caller is not authorized.
    Forbidden,
    /// A browser sent a cross-site request.
    CrossSite,
    /// The `Host` header is not a name of this node.
    UnknownHost,
    /// The cursor is no longer valid; the client must list again.
    Gone,
    /// `If-Match` or `If-None-Match` is not satisfied.
    Precondition,
    /// The body is too large.
    TooLarge,
    /// The body is not JSON.
    MediaType,
    /// The request is well-formed but semantically invalid.
    Unprocessable,
    /// The idempotency key was used for a different request.
    KeyReused,
    /// A rate or concurrency limit is exceeded; retry later.
    TooManyRequests,
    /// A limit of the cluster is reached.
    LimitReached,
    /// The node's disk is full.
    DiskFull,
    /// Memory-intensive reads are rejected under memory pressure; retry later.
    ShortOfMemory,
    /// A server-side bug or failure.
    Internal,
    /// Nothing was changed; retry later.
    Unavailable,
    /// The write may have been applied; retry with the same idempotency key.
    OutcomeUnknown,
}

impl Kind {
    /// The HTTP status.
    pub(crate) const fn status(self) -> StatusCode {
        self.parts().0
    }

    /// The `type` of the problem.
    pub(crate) fn uri(self) -> String {
        format!("urn:bellwether:problem:{}", self.parts().1)
    }

    /// The `type` as a reason for `google.rpc.ErrorInfo`.
    pub(crate) fn reason(self) -> String {
        self.parts().1.to_ascii_uppercase().replace('-', "_")
    }

    /// The `title` of the problem.
    pub(crate) const fn title(self) -> &'static str {
        self.parts().2
    }

    /// Seconds after which to retry, if the error is retryable.
    pub(crate) const fn retry_after(self) -> Option<u64> {
        match self {
            Self::TooManyRequests | Self::Unavailable | Self::OutcomeUnknown => Some(1),
            Self::ShortOfMemory => Some(5),
            _ => None,
        }
    }

    /// Returns the kind for an error response that did not come from a handler.
    pub(crate) fn from_status(status: StatusCode) -> Self {
        match status {
            StatusCode::NOT_FOUND => Self::UnknownPath,
            StatusCode::METHOD_NOT_ALLOWED => Self::MethodNotAllowed,
            StatusCode::PAYLOAD_TOO_LARGE => Self::TooLarge,
            StatusCode::UNSUPPORTED_MEDIA_TYPE => Self::MediaType,
            status if status.is_client_error() => Self::Invalid,
            _ => Self::Internal,
        }
    }

    const fn parts(self) -> (StatusCode, &'static str, &'static str) {
        match self {
            Self::Invalid => (StatusCode::BAD_REQUEST, "invalid-request", "invalid request"),
            Self::NotFound => (StatusCode::NOT_FOUND, "not-found", "not found"),
            Self::UnknownPath => (StatusCode::NOT_FOUND, "unknown-path", "unknown path"),
            Self::MethodNotAllowed => {
                (StatusCode::METHOD_NOT_ALLOWED, "method-not-allowed", "method not allowed")
            }
            Self::SlowRequest => (StatusCode::REQUEST_TIMEOUT, "slow-request", "slow request"),
            Self::Conflict => (StatusCode::CONFLICT, "conflict", "conflict"),
            Self::Owned => (StatusCode::CONFLICT, "owned-by-another", "resource has another owner"),
            Self::ApprovalRequired => {
                (StatusCode::CONFLICT, "approval-required", "approval required")
            }
            Self::Unauthenticated => {
                (StatusCode::UNAUTHORIZED, "unauthorized", "not authenticated")
            }
            Self::Forbidden => (StatusCode::FORBIDDEN, "forbidden", "not allowed"),
            Self::CrossSite => (StatusCode::FORBIDDEN, "foreign-site", "cross-site request"),
            Self::UnknownHost => {
                (StatusCode::MISDIRECTED_REQUEST, "unknown-host", "unknown host name")
            }
            Self::Gone => (StatusCode::GONE, "cursor-gone", "cursor gone"),
            Self::Precondition => {
                (StatusCode::PRECONDITION_FAILED, "precondition-failed", "precondition failed")
            }
            Self::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, "too-large", "body too large"),
            Self::MediaType => {
                (StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported-media-type", "not JSON")
            }
            Self::Unprocessable => {
                (StatusCode::UNPROCESSABLE_ENTITY, "unprocessable", "cannot be processed")
            }
            Self::KeyReused => (
                StatusCode::UNPROCESSABLE_ENTITY,
                "idempotency-key-reused",
                "idempotency key reused",
            ),
            Self::TooManyRequests => {
                (StatusCode::TOO_MANY_REQUESTS, "too-many-requests", "too many requests")
            }
            Self::LimitReached => {
                (StatusCode::INSUFFICIENT_STORAGE, "limit-reached", "limit reached")
            }
            Self::DiskFull => (StatusCode::INSUFFICIENT_STORAGE, "disk-full", "disk full"),
            Self::ShortOfMemory => {
                (StatusCode::SERVICE_UNAVAILABLE, "short-of-memory", "short of memory")
            }
            Self::Internal => (StatusCode::INTERNAL_SERVER_ERROR, "internal", "internal error"),
            Self::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, "unavailable", "unavailable"),
            Self::OutcomeUnknown => {
                (StatusCode::SERVICE_UNAVAILABLE, "outcome-unknown", "outcome unknown")
            }
        }
    }
}
