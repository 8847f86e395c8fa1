//! Errors, as problem details (RFC 9457).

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
