//! `/api/v1/tokens`: create, list and revoke tokens.

use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use model::{
    Millis, WallTime,
    access::{AccessRight, Role},
    decode::{Fields, Problems, duration, text},
    selector::{MAX_SELECTOR, Selector},
};
use raft::Token;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::ToSchema;

use super::{RequestContext, audit_record::Object, token::NewToken};
use crate::{
    body::JsonBody,
    error::{ApiError, Kind, rejection_error},
    headers::Stamp,
    path::NamePath,
    query::NoQuery,
    state::ApiState,
};

const MAX_NAME: usize = 100;
/// Maximum lifetime of a token: ten years.
const MAX_LIFETIME: Millis = Millis::from_secs(3_653 * 86_400);

/// A token, without its secret.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Token)]
pub struct TokenView {
    /// Public id of the token.
    #[schema(examples("3f9a1c0b2d4e"))]
    pub id: String,
    /// The user or application that the token is for.
    pub name: String,
    /// `viewer`, `reporter`, `operator` or `admin`.
    pub role: String,
    /// Label selector for the resources that the token can access; empty for all.
    pub selector: String,
    /// Creation time.
    #[schema(value_type = String, format = DateTime)]
    pub made_at: WallTime,
    /// Expiry time; null if the token does not expire.
    #[schema(required, value_type = Option<String>, format = DateTime)]
    pub expires_at: Option<WallTime>,
    /// True if the token is a sign-in session.
    pub session: bool,
    /// The secret token. Returned only when it is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub token: Option<String>,
}

/// Request to create a token.
#[derive(ToSchema)]
#[schema(as = TokenRequest, examples(json!({"name": "ci", "role": "operator", "selector": "team=shop", "expires_in": "90d"})))]
#[expect(dead_code, reason = "describes what `read` reads")]
pub(crate) struct TokenRequest {
    /// The user or application that the token is for.
    #[schema(min_length = 1, max_length = 100, pattern = "^[^\\u0000-\\u001f\\u007f-\\u009f]+$")]
    name: String,
    /// The role to grant.
    #[schema(pattern = "^(viewer|reporter|operator|admin)$")]
    role: String,
    /// Label selector for the resources that the token can access. Default: all. Not allowed for `admin`.
    #[schema(format = "label-selector", max_length = 8192)]
    selector: Option<String>,
    /// Lifetime, such as `90d`. Default: valid until revoked.
    #[schema(pattern = "^([0-9]+(y|w|d|h|m|s|ms))+$")]
    expires_in: Option<String>,
}

impl TokenView {
    fn of(token: &Token) -> Self {
        Self {
            id: token.id.clone(),
            name: token.name.clone(),
            role: token.role.to_string(),
            selector: token.within.to_string(),
            made_at: token.created_at,
            expires_at: token.expires_at,
            session: token.is_session,
            token: None,
        }
    }
}

/// Creates a token. The secret is returned only in this response.
#[utoipa::path(
    post, path = "/api/v1/tokens", tag = "access", operation_id = "createToken",
    request_body = TokenRequest,
    responses((status = 201, description = "The token", body = TokenView))
)]
pub(crate) async fn create_token(
    RequestContext(api): RequestContext,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<Response, ApiError> {
    let new_token =
        NewToken::new().map_err(|error| ApiError::new(Kind::Internal, error.to_string()))?;
    let token = read(&body, &new_token, api.shards().now())?;
    let displayed = TokenView::of(&token);
    let after = json!(displayed);
    let audit_record = api.audit_record(Object { name: &token.id, after, before: Value::Null });
    let made = api.shards().with_audit(audit_record).add_token(token).await?;
    made.map_err(|reason| rejection_error(&reason, &new_token.id))?;
    let displayed = TokenView { token: Some(new_token.text()), ..displayed };
    Ok((StatusCode::CREATED, Stamp::local(api.local_revision()), Json(displayed)).into_response())
}

fn read(body: &Value, new_token: &NewToken, now: WallTime) -> Result<Token, ApiError> {
    let problems = Problems::default();
    let fields = Fields::new(body, "", &problems);
    let read = fields.and_then(|mut fields| {
        let name = fields.required("name", text(MAX_NAME));
        let role = fields.required("role", |value| text(20)(value)?.parse::<Role>());
        let within = fields.optional("selector", |value| {
            text(MAX_SELECTOR)(value)?.parse::<Selector>().map_err(|error| error.to_string())
        });
        let within = within.unwrap_or_default();
        let lifetime = fields.optional("expires_in", duration(Millis(1_000), MAX_LIFETIME));
        if role.is_some_and(|role| role.has(AccessRight::Manage)) && !within.is_empty() {
            fields.problem(
                "selector",
                "not allowed for an admin, who can access all resources; remove it",
            );
        }
        fields.finish();
        Some((name?, role?, within, lifetime))
    });
    match read {
        Some((name, role, within, lifetime)) if problems.is_empty() => Ok(Token {
            id: new_token.id.clone(),
            digest: new_token.digest,
            name,
            role,
            within,
            expires_at: lifetime.map(|span| now.plus(span)),
            created_at: now,
            is_session: false,
        }),
        _ => Err(ApiError::from_problems(problems)),
    }
}

/// Lists the tokens, without their secrets.
#[utoipa::path(
    get, path = "/api/v1/tokens", tag = "access", operation_id = "listTokens",
    responses((status = 200, description = "The tokens", body = [TokenView]))
)]
pub(crate) async fn list_tokens(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let tokens = api.shards().tokens().await?;
    let views: Vec<TokenView> = tokens.iter().map(|token| TokenView::of(token)).collect();
    Ok((Stamp::local(api.local_revision()), Json(views)).into_response())
}

/// Revokes a token. It takes effect immediately on all reachable nodes, which also close streams opened with the token.
#[utoipa::path(
    delete, path = "/api/v1/tokens/{id}", tag = "access", operation_id = "revokeToken",
    params(("id" = String, Path, description = "Public id of the token", pattern = "^[0-9a-f]{1,64}$")),
    responses(
        (status = 204, description = "The token is revoked"),
        (status = 404, description = "There is no such token",
            body = crate::error::ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn revoke_token(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    revoke(&api, &id).await?;
    Ok((StatusCode::NO_CONTENT, Stamp::local(api.local_revision()).headers()).into_response())
}

/// Revokes a token on behalf of the caller.
pub(super) async fn revoke(api: &ApiState, id: &str) -> Result<(), ApiError> {
    let before = api.shards().token(id).map_or(Value::Null, |token| json!(TokenView::of(&token)));
    let audit_record = api.audit_record(Object { name: id, before, after: Value::Null });
    let revoked = api.shards().with_audit(audit_record).revoke_token(id).await?;
    revoked.map_err(|reason| rejection_error(&reason, &id))
}
