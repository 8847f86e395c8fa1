//! `/auth/…`: browser sign-in, with a session cookie that is valid for one hour.
//!
//! A session is an ordinary cluster token, so every node accepts it and an administrator can revoke it. After an hour
//! the browser goes through the provider again, which refreshes the user's groups. This is transparent to a user who is
//! still signed in there.

use api_types::access::MethodsView;
use axum::{
    Json,
    extract::Query as Parameters,
    http::{
        HeaderMap, HeaderValue, StatusCode, Uri,
        header::{CACHE_CONTROL, HOST, LOCATION, SET_COOKIE},
    },
    response::{IntoResponse, Response},
};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use model::Millis;
use oidc::{Callback, OidcUser, Secrets};
use raft::Token;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use url::Url;

use super::{
    OidcAuth, Principal, RequestContext,
    audit_record::Object,
    authorize::{cookie, credentials},
    oidc_users::{id, name, to_api_error},
    token::NewToken,
    tokens::revoke,
};
use crate::{
    error::{ApiError, Kind, rejection_error},
    headers::ForwardedPrefix,
    pages::HOME,
    query::{NoQuery, Query, text},
    state::ApiState,
};

/// Lifetime of a session.
const SESSION_LIFETIME: Millis = Millis::from_secs(3_600);
/// Maximum number of sessions per user. Beyond it, the oldest is revoked.
const MAX_SESSIONS_PER_USER: usize = 20;
/// Time allowed for signing in at the provider, in seconds.
const SIGN_IN_TIMEOUT_SECS: u32 = 600;
/// Lifetime of the cookie for a manually entered token, in seconds.
const TOKEN_COOKIE_SECS: u32 = 7 * 86_400;
const CALLBACK: &str = "/auth/callback";

/// State stored in a cookie while the user is at the provider.
#[derive(Serialize, Deserialize)]
struct Pending {
    secrets: Secrets,
    /// Path to return to after signing in.
    to: String,
}

/// Starts a sign-in by redirecting the browser to the OpenID Connect provider.
#[utoipa::path(
    get, path = "/auth/sign-in", tag = "access", operation_id = "signIn",
    params(("to" = Option<String>, Query, description = "Path on this node to return to after signing in", max_length = 2000, pattern = "^/([!-.0-\\[\\]-~][!-~]*)?$")),
    responses((status = 303, description = "Redirect to the provider"))
)]
pub(crate) async fn sign_in(
    RequestContext(api): RequestContext,
    proxy_prefix: ForwardedPrefix,
    (headers, uri): (HeaderMap, Uri),
    mut query: Query,
) -> Result<Response, ApiError> {
    let to = query.take("to", |to| text(2_000)(to).and_then(|to| local_path(&to)));
    query.finish()?;
    let people = oidc_auth(&api)?;
    api.rate_limits().check_sign_in_rate(api.caller())?;
    let redirect_uri = callback_url(people, (&headers, &uri), &proxy_prefix, &api)?;
    let begun = people.provider.begin(&redirect_uri).await.map_err(to_api_error)?;
    let to = to.unwrap_or_else(|| HOME.to_owned());
    let pending = json!(Pending { secrets: begun.secrets, to }).to_string();
    let cookie_header =
        set_cookie(&api, Cookie::Pending, &URL_SAFE_NO_PAD.encode(pending), SIGN_IN_TIMEOUT_SECS);
    Ok(redirect(begun.url.as_str(), [cookie_header]))
}

/// Completes a sign-in and sets the session cookie. The provider redirects the browser here.
#[utoipa::path(
    get, path = "/auth/callback", tag = "access", operation_id = "signedIn",
    params(("state" = Option<String>, Query, description = "Set by the provider, like all other parameters")),
    responses((status = 303, description = "Redirect to the page where the sign-in started"))
)]
pub(crate) async fn signed_in(
    RequestContext(api): RequestContext,
    proxy_prefix: ForwardedPrefix,
    (headers, uri): (HeaderMap, Uri),
    Parameters(callback): Parameters<Callback>,
) -> Result<Response, ApiError> {
    let people = oidc_auth(&api)?;
    api.rate_limits().check_sign_in_rate(api.caller())?;
    let pending = cookie(&headers, Cookie::Pending.name(&api));
    let pending = pending.and_then(|text| URL_SAFE_NO_PAD.decode(text).ok());
    let pending = pending.and_then(|text| serde_json::from_slice::<Pending>(&text).ok());
    let Some(Pending { secrets, to }) = pending else {
        let detail = "this browser has no sign-in in progress; start at /auth/sign-in";
        return Err(ApiError::new(Kind::Unauthenticated, detail));
    };
    let redirect_uri = callback_url(people, (&headers, &uri), &proxy_prefix, &api)?;
    let user =
        people.provider.finish(&secrets, &redirect_uri, &callback).await.map_err(to_api_error)?;
    let session = create_session(&api, people, &user).await?;
    let max_age = u32::try_from(SESSION_LIFETIME.0 / 1_000).unwrap_or(u32::MAX);
    let known = set_cookie(&api, Cookie::Session, &session, max_age);
    let to = local_path(&to).unwrap_or_else(|_| HOME.to_owned());
    Ok(redirect(&proxy_prefix.path(&to), [known, set_cookie(&api, Cookie::Pending, "", 0)]))
}

/// Returns the available sign-in methods.
#[utoipa::path(
    get, path = "/auth/methods", tag = "access", operation_id = "getSignInMethods",
    responses((status = 200, description = "The methods", body = MethodsView))
)]
pub(crate) async fn sign_in_methods(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Json<MethodsView> {
    Json(MethodsView { provider: oidc_auth(&api).is_ok() })
}

/// Stores this request's token in an HttpOnly cookie for one week.
#[utoipa::path(
    post, path = "/auth/token", tag = "access", operation_id = "keepToken",
    responses((status = 204, description = "The cookie is set"))
)]
pub(crate) async fn keep_token(
    RequestContext(api): RequestContext,
    headers: HeaderMap,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let is_ours = matches!(api.caller().principal(), Some(Principal::Token { .. }));
    let Some(token) = is_ours.then(|| credentials(&headers)).transpose()?.flatten() else {
        let detail = "the request has no cluster token to store; send `Authorization: Bearer bw_…`";
        return Err(ApiError::new(Kind::Unprocessable, detail));
    };
    let cookie_header = [(SET_COOKIE, set_cookie(&api, Cookie::Session, token, TOKEN_COOKIE_SECS))];
    Ok((StatusCode::NO_CONTENT, cookie_header).into_response())
}

/// Ends the caller's session.
#[utoipa::path(
    post, path = "/auth/sign-out", tag = "access", operation_id = "signOut",
    responses((status = 204, description = "The session has ended and the cookie is cleared"))
)]
pub(crate) async fn sign_out(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Response, ApiError> {
    if let Some(id) = api.caller().session(api.shards()) {
        revoke(&api, &id).await?;
    }
    let gone = [(SET_COOKIE, set_cookie(&api, Cookie::Session, "", 0))];
    Ok((StatusCode::NO_CONTENT, gone).into_response())
}

fn oidc_auth(api: &ApiState) -> Result<&OidcAuth, ApiError> {
    let oidc_auth = api.hooks().access.as_ref().and_then(|access| access.oidc.as_ref());
    oidc_auth.ok_or_else(|| {
        let detail = "sign-in is not available: the configuration has no `auth.oidc`";
        ApiError::new(Kind::NotFound, detail)
    })
}

/// Creates a session token for a user.
async fn create_session(
    api: &ApiState,
    oidc_auth: &OidcAuth,
    user: &OidcUser,
) -> Result<String, ApiError> {
    let group = oidc_auth.group(user)?;
    let new_token =
        NewToken::new().map_err(|error| ApiError::new(Kind::Internal, error.to_string()))?;
    let now = api.shards().now();
    evict_oldest_session(api, &id(user)).await?;
    let token = Token {
        id: new_token.id.clone(),
        digest: new_token.digest,
        name: format!("{} ({})", name(user), id(user)),
        role: group.role,
        within: group.within.clone(),
        expires_at: Some(now.plus(SESSION_LIFETIME)),
        created_at: now,
        is_session: true,
    };
    let after = json!({"person": token.name, "role": group.role, "group": group.name});
    let audit_record = api.audit_record(Object { name: &token.id, before: Value::Null, after });
    let made = api.shards().with_audit(audit_record).add_token(token).await?;
    made.map_err(|reason| rejection_error(&reason, &"session"))?;
    Ok(new_token.text())
}

/// Revokes the user's oldest session if they are at the limit, because tokens are held in memory.
async fn evict_oldest_session(api: &ApiState, user: &str) -> Result<(), ApiError> {
    let whose = format!(" ({user})");
    let tokens = api.shards().tokens().await?;
    let own = tokens.iter().filter(|token| token.is_session && token.name.ends_with(&whose));
    let own: Vec<_> = own.collect();
    match own.iter().min_by_key(|token| token.created_at) {
        Some(oldest) if own.len() >= MAX_SESSIONS_PER_USER => revoke(api, &oldest.id).await,
        _ => Ok(()),
    }
}

/// Returns the redirect URI. The host name has already been validated as one of this node's.
fn callback_url(
    oidc_auth: &OidcAuth,
    (headers, uri): (&HeaderMap, &Uri),
    proxy_prefix: &ForwardedPrefix,
    api: &ApiState,
) -> Result<Url, ApiError> {
    if let Some(configured) = &oidc_auth.redirect_url {
        return Ok(configured.clone());
    }
    let host = uri.authority().map(|authority| authority.as_str().to_owned());
    let line = || Some(headers.get(HOST)?.to_str().ok()?.to_owned());
    let scheme = if api.hooks().tls.is_some() { "https" } else { "http" };
    let url =
        host.or_else(line).map(|host| format!("{scheme}://{host}{}", proxy_prefix.path(CALLBACK)));
    url.and_then(|url| url.parse().ok())
        .ok_or_else(|| ApiError::invalid_at("Host", "expected a host"))
}

/// Validates a local redirect path. Browsers treat a leading `//` or `/\` as another host.
fn local_path(text: &str) -> Result<String, String> {
    let is_own = text.starts_with('/') && !text[1..].starts_with(['/', '\\']);
    let is_plain = !text.chars().any(|c| c.is_control() || c.is_whitespace() || !c.is_ascii());
    if is_own && is_plain {
        Ok(text.to_owned())
    } else {
        Err("expected a path on this node".to_owned())
    }
}

fn redirect<const N: usize>(to: &str, cookies: [HeaderValue; N]) -> Response {
    let to = HeaderValue::from_str(to).unwrap_or(HeaderValue::from_static(HOME));
    let mut headers = HeaderMap::from_iter([(LOCATION, to)]);
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.extend(cookies.map(|cookie| (SET_COOKIE, cookie)));
    (StatusCode::SEE_OTHER, headers).into_response()
}

/// The cookies that the API sets.
#[derive(Clone, Copy)]
pub(super) enum Cookie {
    /// The session token.
    Session,
    /// A sign-in in progress.
    Pending,
}

impl Cookie {
    /// Returns the cookie name. With TLS, the `__Host-` prefix prevents other hosts and plain HTTP from setting it.
    pub(super) fn name(self, api: &ApiState) -> &'static str {
        match (self, is_secure(api)) {
            (Self::Session, true) => "__Host-bellwether",
            (Self::Session, false) => "bellwether",
            (Self::Pending, true) => "__Host-bellwether-sign-in",
            (Self::Pending, false) => "bellwether-sign-in",
        }
    }
}

fn is_secure(api: &ApiState) -> bool {
    let oidc_auth = api.hooks().access.as_ref().and_then(|access| access.oidc.as_ref());
    let configured = oidc_auth.and_then(|oidc_auth| oidc_auth.redirect_url.as_ref());
    configured.map_or(api.hooks().tls.is_some(), |configured| configured.scheme() == "https")
}

fn set_cookie(api: &ApiState, cookie: Cookie, value: &str, seconds: u32) -> HeaderValue {
    let secure = if is_secure(api) { "; Secure" } else { "" };
    let name = cookie.name(api);
    let text = format!("{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
    HeaderValue::from_str(&text).expect("names, tokens and base64 are visible ASCII")
}

impl super::Caller {
    /// Returns the id of the caller's session token, if it uses one.
    fn session(&self, shards: &raft::Shards) -> Option<String> {
        let Principal::Token { id, .. } = self.principal()? else { return None };
        shards.token(id).filter(|token| token.is_session).map(|token| token.id.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_to_other_hosts_are_rejected() {
        for to in ["/", "/docs", "/ui/?a=b#c"] {
            assert_eq!(local_path(to).unwrap(), to);
        }
        for to in [
            "",
            "docs",
            "//evil.example",
            "/\\evil.example",
            "https://evil.example",
            "/a\nb",
            "/\t/x",
            "/é",
        ] {
            assert!(local_path(to).is_err(), "{to:?}");
        }
    }
}
