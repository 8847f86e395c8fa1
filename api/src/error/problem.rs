//! The body of an error response.

use api_types::problem::{FieldView, ProblemView};
use axum::{
    Json,
    http::{HeaderValue, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};

use super::{ApiError, ErrorFormat, Kind};

const CONTENT: HeaderValue = HeaderValue::from_static("application/problem+json");

/// Marks an error response whose body format is defined by another protocol and must not be replaced.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KeepErrorBody;

/// Writes the body of an error response. Other responses pass through unchanged.
pub(crate) fn render(mut response: Response, request_id: &str) -> Response {
    if let Some(error) = response.extensions_mut().remove::<ApiError>() {
        return with_body(response, &error, request_id);
    }
    let status = response.status();
    let is_error = status.is_client_error() || status.is_server_error();
    if is_error
        && response.extensions().get::<KeepErrorBody>().is_none()
        && response.headers().get(CONTENT_TYPE) != Some(&CONTENT)
    {
        let kind = Kind::from_status(status);
        return with_body(response, &ApiError::new(kind, default_detail(kind)), request_id);
    }
    response
}

fn with_body(response: Response, error: &ApiError, request_id: &str) -> Response {
    let (mut parts, _) = response.into_parts();
    let (status, inner) = (parts.status, &error.0);
    if let Some(format) = parts.extensions.get::<ErrorFormat>().copied() {
        let (fresh, body) = format.body(status, &inner.detail).into_parts();
        parts.headers.extend(fresh.headers);
        return Response::from_parts(parts, body);
    }
    let view = ProblemView {
        r#type: inner.kind.uri(),
        title: inner.kind.title().to_owned(),
        status: status.as_u16(),
        detail: inner.detail.clone(),
        request_id: request_id.to_owned(),
        errors: inner.errors.iter().map(FieldView::from).collect(),
        code: inner.code.map(|code| code.as_str().to_owned()),
        summary: inner.summary.clone(),
    };
    let (fresh, body) = Json(view).into_response().into_parts();
    parts.headers.extend(fresh.headers);
    parts.headers.insert(CONTENT_TYPE, CONTENT);
    Response::from_parts(parts, body)
}

fn default_detail(kind: Kind) -> &'static str {
    match kind {
        Kind::UnknownPath => "there is no endpoint at this path; see /docs",
        Kind::MethodNotAllowed => {
            "this path does not support the method; `Allow` lists those that it supports"
        }
        Kind::Internal => "internal error; search the node's log for the request id",
        _ => "the request cannot be read",
    }
}

#[cfg(test)]
mod tests {
    use axum::{
        body::to_bytes,
        http::{StatusCode, header::RETRY_AFTER},
    };
    use model::decode::Problem;
    use serde_json::{Value, json};

    use super::*;

    async fn body(response: Response) -> Value {
        serde_json::from_slice(&to_bytes(response.into_body(), 10_000).await.unwrap()).unwrap()
    }

    #[tokio::test]
    async fn a_problem_lists_every_bad_field() {
        let field = |pointer: &str| Problem::new(pointer.into(), "is bad".into());
        let error = ApiError::invalid(vec![field("/a"), field("/b")]);
        let response = render(error.into_response(), "r1");
        assert_eq!(response.headers()[CONTENT_TYPE], CONTENT);
        assert_eq!(
            body(response).await,
            json!({
                "type": "urn:bellwether:problem:invalid-request", "title": "invalid request",
                "status": 400, "detail": "2 fields are invalid; `errors` lists them",
                "request_id": "r1", "errors": [
                    {"pointer": "/a", "detail": "is bad"}, {"pointer": "/b", "detail": "is bad"}]
            })
        );
    }

    #[tokio::test]
    async fn a_lost_quorum_and_a_rejected_reload_have_codes() {
        let lost = ApiError::from(raft::ReadError::Unavailable(vec![model::ShardId(3)]));
        assert_eq!(body(render(lost.into_response(), "r1")).await["code"], "no_quorum");
        let rejected = ApiError::from(configuration::Error::NotReloaded(vec!["bad".to_owned()]));
        let problem = body(render(rejected.into_response(), "r1")).await;
        assert_eq!(problem["code"], "not_reloaded");
        assert_eq!(problem["summary"], "the configuration was not reloaded");
    }

    #[tokio::test]
    async fn field_errors_are_truncated() {
        let field = |n: usize| Problem::new(format!("/{n}"), "is bad".into());
        let error = ApiError::invalid((0..100_000).map(field).collect());
        let problem = body(render(error.into_response(), "r1")).await;
        assert_eq!(problem["errors"].as_array().map(Vec::len), Some(100));
        assert_eq!(problem["detail"], "100000 fields are invalid; `errors` lists the first 100");
    }

    #[tokio::test]
    async fn retryable_errors_have_retry_after() {
        for kind in [Kind::TooManyRequests, Kind::Unavailable, Kind::OutcomeUnknown] {
            let response = render(ApiError::new(kind, "later").into_response(), "r1");
            assert_eq!(response.headers()[RETRY_AFTER], "1", "{kind:?}");
        }
    }

    #[tokio::test]
    async fn framework_errors_become_problem_details() {
        let response = render(StatusCode::METHOD_NOT_ALLOWED.into_response(), "r1");
        assert_eq!(response.status(), StatusCode::METHOD_NOT_ALLOWED);
        assert_eq!(body(response).await["type"], "urn:bellwether:problem:method-not-allowed");
    }

    #[tokio::test]
    async fn successful_response_passes_through() {
        let response = render(Json(json!({"a": 1})).into_response(), "r1");
        assert_eq!(body(response).await, json!({"a": 1}));
    }
}
