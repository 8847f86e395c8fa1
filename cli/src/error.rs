//! CLI errors and their exit codes.

use std::{io, process::ExitCode};

use api_types::problem::{ErrorCode, FieldView, ProblemView};
use client::retry::parse_retry_after;
use model::decode::{Problem, ProblemCode};
use reqwest::StatusCode;
use serde_json::Value;

/// The outcome of a command that ran to completion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// Exit code 0.
    Good,
    /// The command found a problem: exit code 1, without a further message.
    Bad,
    /// `config diff --exit-code` found differences: exit code 4, which no error has.
    Drift,
}

/// The reason why a command could not complete.
#[derive(Debug, thiserror::Error)]
pub enum CliError {
    /// The node returned an error response.
    #[error("{0}")]
    Api(ErrorResponse),
    /// The arguments are invalid or contradictory.
    #[error("{0}")]
    Usage(String),
    /// A local operation failed, such as reading a file.
    #[error("{0}")]
    Failed(String),
    /// The node is unreachable.
    #[error("{0}")]
    Unreachable(String),
    /// The reader closed standard output, as `head` does.
    #[error("standard output is closed")]
    Closed(#[source] io::Error),
}

/// An error response from the node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{detail}")]
pub struct ErrorResponse {
    /// The HTTP status.
    pub status: StatusCode,
    /// The node's message, with hints appended.
    pub detail: String,
    /// The validation errors of the request, each with its JSON pointer; may be empty.
    pub field_errors: Vec<Problem>,
    /// The cause, for errors to which a command can react.
    pub code: Option<ErrorCode>,
    /// A heading for `field_errors`.
    pub summary: Option<String>,
    /// True if the node was unavailable, and has changed nothing.
    pub changed_nothing: bool,
}

impl From<Verdict> for ExitCode {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Good => Self::SUCCESS,
            Verdict::Bad => Self::FAILURE,
            Verdict::Drift => Self::from(4),
        }
    }
}

impl CliError {
    /// Returns the exit code that `--help` documents.
    pub fn exit_code(&self) -> ExitCode {
        match self {
            Self::Api(_) | Self::Failed(_) => ExitCode::FAILURE,
            Self::Usage(_) => ExitCode::from(2),
            Self::Unreachable(_) => ExitCode::from(3),
            Self::Closed(_) => ExitCode::SUCCESS,
        }
    }
}

impl ErrorResponse {
    /// Parses a problem document (RFC 9457). For other bodies, the message names only the status.
    pub(crate) fn read(status: StatusCode, retry_after: Option<&str>, body: &[u8]) -> Self {
        let json: Value = serde_json::from_slice(body).unwrap_or(Value::Null);
        let problem: ProblemView = api_types::response::decode(&json).unwrap_or_default();
        // The Prometheus API has the message in `error`, and the Alertmanager API returns a bare string.
        let message = json["error"].as_str().or(json.as_str()).unwrap_or_default();
        let texts = [&*problem.detail, &*problem.title, message];
        let mut detail = match texts.into_iter().find(|text| !text.is_empty()) {
            Some(detail) => detail.to_owned(),
            None => format!(
                "the server returned {status} without a problem document; is this a Bellwether node?"
            ),
        };
        // The pointer of a path parameter, such as `{id}`, is its name in the route.
        if let [only] = &problem.errors[..]
            && let Some(name) =
                only.pointer.strip_prefix('{').and_then(|rest| rest.strip_suffix('}'))
        {
            detail = format!("invalid {name}: {}", only.detail);
        }
        if status.is_server_error() {
            remove_key_advice(&mut detail);
        }
        for error in &problem.errors {
            // A single field error is usually already part of the detail.
            if problem.errors.len() > 1 || !detail.ends_with(&error.detail) {
                let separator = if error.pointer.is_empty() { "" } else { ": " };
                detail.push_str(&format!("\n  {}{separator}{}", error.pointer, error.detail));
            }
        }
        if status == StatusCode::UNAUTHORIZED {
            detail.push_str("\nrun `bellwether login`, or set BELLWETHER_TOKEN or pass --token-file to authenticate");
        }
        if problem.r#type.ends_with(":approval-required") {
            detail.push_str("\nwith --wait-for-approval, the command waits and repeats it for you");
        }
        if [":unknown-path", ":method-not-allowed"].iter().any(|end| problem.r#type.ends_with(end))
        {
            detail.push_str(
                "\nif --server is correct, the node is too old for this command; upgrade it",
            );
        }
        if problem.r#type.ends_with(":outcome-unknown") {
            detail.push_str(
                "\nthe change may still have been applied: check before you run this again",
            );
        } else if let Some(delay) =
            retry_after.and_then(|text| parse_retry_after(text, crate::text::now()))
        {
            detail.push_str(&format!("\nretry in {} s", delay.as_secs()));
        }
        let changed_nothing = problem.r#type.ends_with(":unavailable");
        let code = problem.error_code();
        let summary = problem.heading().map(str::to_owned);
        let id = problem.request_id;
        if status.is_server_error() && !id.is_empty() {
            detail.push_str(&format!("\nfor details, search the node's log for request {id}"));
        }
        let fault = |FieldView { pointer, detail, code }| Problem {
            pointer,
            detail,
            code: code.as_deref().and_then(ProblemCode::from_name),
        };
        let field_errors = problem.errors.into_iter().map(fault).collect();
        let detail = crate::text::printable_lines(&detail);
        Self { status, detail, field_errors, code, summary, changed_nothing }
    }
}

/// Removes the closing advice to retry with a header. It is meant for programs, and the client has followed it.
fn remove_key_advice(detail: &mut String) {
    let Some((before, _)) = detail.split_once("Idempotency-Key") else { return };
    if let Some(end) = before.rfind("; ").max(before.rfind(". ")) {
        detail.truncate(end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_read_from_its_field_or_from_the_text_of_an_older_node() {
        for (body, expected) in [
            (r#"{"detail":"reworded","code":"no_quorum"}"#, Some(ErrorCode::NoQuorum)),
            (r#"{"detail":"shard 3 does not respond; retry"}"#, Some(ErrorCode::NoQuorum)),
            (r#"{"detail":"shards 3, 7 do not answer; try again"}"#, Some(ErrorCode::NoQuorum)),
            (r#"{"detail":"the store does not respond"}"#, None),
            (r#"{"detail":"shard 3 does not respond","code":"later"}"#, None),
        ] {
            let error = ErrorResponse::read(StatusCode::SERVICE_UNAVAILABLE, None, body.as_bytes());
            assert_eq!(error.code, expected, "{body}");
        }
    }

    #[test]
    fn a_message_has_no_header_and_no_route_parameter() {
        let body = br#"{"type":"urn:bellwether:problem:outcome-unknown",
            "detail":"outcome unknown on shard 3; it is safe to retry with the Idempotency-Key of this response"}"#;
        assert_eq!(
            ErrorResponse::read(StatusCode::SERVICE_UNAVAILABLE, Some("1"), body).to_string(),
            "outcome unknown on shard 3\nthe change may still have been applied: check before you run this again"
        );
        let body = br#"{"detail":"{name}: is too long","errors":[{"pointer":"{name}","detail":"is too long"}]}"#;
        let rejection = ErrorResponse::read(StatusCode::BAD_REQUEST, None, body);
        assert_eq!(rejection.to_string(), "invalid name: is too long");
    }

    #[test]
    fn problem_document_becomes_a_message_with_hints() {
        let body =
            br#"{"detail":"2 fields are wrong","errors":[{"pointer":"/a","detail":"is bad"}]}"#;
        let rejection = ErrorResponse::read(StatusCode::BAD_REQUEST, None, body);
        assert_eq!(rejection.to_string(), "2 fields are wrong\n  /a: is bad");
        let body = br#"{"detail":"no quorum","request_id":"r1"}"#;
        let rejection = ErrorResponse::read(StatusCode::SERVICE_UNAVAILABLE, Some("1"), body);
        assert_eq!(
            rejection.to_string(),
            "no quorum\nretry in 1 s\nfor details, search the node's log for request r1"
        );
        let body = br#"{"type":"urn:bellwether:problem:unknown-path","detail":"no such path"}"#;
        let rejection = ErrorResponse::read(StatusCode::NOT_FOUND, None, body);
        assert!(rejection.to_string().ends_with("upgrade it"));
        let rejection = ErrorResponse::read(StatusCode::NOT_FOUND, None, b"<html>");
        assert!(rejection.to_string().contains("is this a Bellwether node?"));
    }
}
