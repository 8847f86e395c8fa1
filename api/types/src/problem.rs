//! Errors, as problem details (RFC 9457).

use model::legacy_text::problems;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Problem details (RFC 9457).
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Problem)]
pub struct ProblemView {
    /// Machine-readable kind of the error, as a URN.
    #[schema(examples("urn:bellwether:problem:not-found"))]
    pub r#type: String,
    /// Human-readable summary of the kind.
    pub title: String,
    /// The HTTP status.
    #[schema(examples(404))]
    pub status: u16,
    /// Explanation of this error and how to fix it.
    pub detail: String,
    /// The id of the request, as in `X-Request-Id`.
    pub request_id: String,
    /// The invalid fields of the request.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<FieldView>,
    /// Refines `type` for errors to which a program can react: `no_quorum` or `not_reloaded`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// A heading for the `errors` of a rejected configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
}

/// The `code` of a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorCode {
    /// A read found no leader of some shards, so the quorum may be lost.
    NoQuorum,
    /// A reload has changed nothing.
    NotReloaded,
}

impl ErrorCode {
    /// Returns the name used in documents.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::NoQuorum => "no_quorum",
            Self::NotReloaded => "not_reloaded",
        }
    }
}

impl ProblemView {
    /// Returns the code if this version knows it, also from the response of a node up to version 0.4.0.
    #[must_use]
    pub fn error_code(&self) -> Option<ErrorCode> {
        let all = [ErrorCode::NoQuorum, ErrorCode::NotReloaded];
        match &self.code {
            Some(name) => all.into_iter().find(|code| code.as_str() == name),
            None if problems::is_no_quorum(&self.detail) => Some(ErrorCode::NoQuorum),
            None if problems::is_not_reloaded(&self.detail) => Some(ErrorCode::NotReloaded),
            None => None,
        }
    }

    /// Returns the heading for `errors`, also from the response of a node up to version 0.4.0.
    #[must_use]
    pub fn heading(&self) -> Option<&str> {
        self.summary.as_deref().or_else(|| problems::summary(&self.detail))
    }
}

/// An invalid field.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = FieldProblem)]
pub struct FieldView {
    /// Location of the field: a JSON pointer (RFC 6901) into the body, `?NAME` for a query parameter, `{NAME}` for a
    /// path parameter, or the name of a header.
    #[schema(examples("/check/http/url"))]
    pub pointer: String,
    /// Explanation of the error and of the allowed values.
    pub detail: String,
    /// Set for errors to which a program can react: `expected_string`, `unreadable_file` or `misspelled_secret`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
}

impl From<&model::decode::Problem> for FieldView {
    fn from(problem: &model::decode::Problem) -> Self {
        Self {
            pointer: problem.pointer.clone(),
            detail: problem.detail.clone(),
            code: problem.code.map(|code| code.as_str().to_owned()),
        }
    }
}
