//! API errors, returned as problem details (RFC 9457).
//!
//! Invariant: an [`ApiError`] is serialized only in [`render`], because only the outermost layer knows the request id.

mod foreign;
mod kind;
mod mapping;
pub(crate) mod problem;

use api_types::problem::ErrorCode;
use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, header::RETRY_AFTER},
    response::{IntoResponse, Response},
};
use model::decode::{Problem as FieldProblem, Problems};

pub(crate) use foreign::{ErrorFormat, JSON_RPC_INVALID_REQUEST, prometheus_error_type};
pub(crate) use kind::Kind;
pub(crate) use mapping::rejection_error;
pub(crate) use problem::{KeepErrorBody, render};

/// Maximum number of field errors in a response. A 1 MiB body can have hundreds of thousands.
const MAX_FIELD_ERRORS: usize = 100;

/// An error response: the cause, and what the client can do about it.
#[derive(Debug, Clone)]
pub(crate) struct ApiError(Box<Inner>);

#[derive(Debug, Clone)]
struct Inner {
    kind: Kind,
    detail: String,
    errors: Vec<FieldProblem>,
    code: Option<ErrorCode>,
    summary: Option<String>,
    headers: HeaderMap,
}

impl ApiError {
    pub(crate) fn new(kind: Kind, detail: impl Into<String>) -> Self {
        let mut headers = HeaderMap::new();
        if let Some(seconds) = kind.retry_after() {
            headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        Self(Box::new(Inner {
            kind,
            detail: detail.into(),
            errors: Vec::new(),
            code: None,
            summary: None,
            headers,
        }))
    }

    /// Builds a validation error from field errors.
    pub(crate) fn invalid(errors: Vec<FieldProblem>) -> Self {
        let detail = match &errors[..] {
            [only] if only.pointer.is_empty() => only.detail.clone(),
            [only] => format!("{}: {}", only.pointer, only.detail),
            several if several.len() > MAX_FIELD_ERRORS => {
                format!(
                    "{} fields are invalid; `errors` lists the first {MAX_FIELD_ERRORS}",
                    several.len()
                )
            }
            several => format!("{} fields are invalid; `errors` lists them", several.len()),
        };
        Self::new(Kind::Invalid, detail).with_errors(errors)
    }

    /// Builds a validation error for one field. `pointer` is a JSON pointer into the body, `?NAME` for a query
    /// parameter, `{NAME}` for a path parameter, or the name of a header.
    pub(crate) fn invalid_at(pointer: &str, detail: impl Into<String>) -> Self {
        Self::invalid(vec![FieldProblem::new(pointer.to_owned(), detail.into())])
    }

    /// Builds the error for a rejected configuration, whose problems have no pointers.
    pub(crate) fn rejected(summary: String, problems: Vec<String>) -> Self {
        let detail = format!("{summary}; `errors` lists the problems");
        let mut error = Self::new(Kind::Unprocessable, detail);
        error.0.summary = Some(summary);
        let problem = |detail| FieldProblem::new(String::new(), detail);
        error.with_errors(problems.into_iter().map(problem).collect())
    }

    /// Sets the code, which refines the kind.
    pub(crate) fn with_code(mut self, code: ErrorCode) -> Self {
        self.0.code = Some(code);
        self
    }

    /// Sets the field errors.
    pub(crate) fn with_errors(mut self, mut errors: Vec<FieldProblem>) -> Self {
        errors.truncate(MAX_FIELD_ERRORS);
        self.0.errors = errors;
        self
    }

    /// Builds a validation error from the problems found while decoding a document.
    pub(crate) fn from_problems(problems: Problems) -> Self {
        Self::invalid(problems.into_vec())
    }

    /// Rewrites the pointers of the field errors.
    pub(crate) fn map_pointers(mut self, name: impl Fn(&str) -> String) -> Self {
        for error in &mut self.0.errors {
            let renamed = name(&error.pointer);
            // With a single field error, the detail also starts with the pointer.
            if !error.pointer.is_empty()
                && let Some(rest) = self.0.detail.strip_prefix(&error.pointer)
            {
                self.0.detail = format!("{renamed}{rest}");
            }
            error.pointer = renamed;
        }
        self
    }

    /// Appends a sentence to the message.
    pub(crate) fn with_hint(mut self, hint: &str) -> Self {
        self.0.detail = format!("{}. {hint}", self.0.detail);
        self
    }

    /// Adds headers to the response.
    pub(crate) fn with_headers(mut self, headers: HeaderMap) -> Self {
        self.0.headers.extend(headers);
        self
    }

    pub(crate) fn kind(&self) -> Kind {
        self.0.kind
    }

    /// Returns the human-readable message.
    pub(crate) fn detail(&self) -> &str {
        &self.0.detail
    }

    /// Returns the field errors.
    pub(crate) fn errors(&self) -> &[FieldProblem] {
        &self.0.errors
    }

    pub(crate) fn headers(&self) -> &HeaderMap {
        &self.0.headers
    }

    pub(crate) fn status(&self) -> StatusCode {
        self.0.kind.status()
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let mut response = self.status().into_response();
        response.headers_mut().extend(self.0.headers.clone());
        response.extensions_mut().insert(self);
        response
    }
}
