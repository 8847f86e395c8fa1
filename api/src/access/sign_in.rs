//! `/auth/…`: browser sign-in, with a session cookie that is valid for one hour.
//!
//! A session is an ordinary cluster token, so every node accepts it and an administrator can revoke it. After an hour
//! the browser goes through the provider again, which refreshes the user's groups. This is transparent to a user who is
//! still signed in there.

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
use oidc::{Callback, Person, Secrets};
use raft::Token;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use url::Url;

use super::{
    Asked, People, Who,
    admit::{cookie, credentials},
    deed::Object,
    people::{id, name, refused},
    token::Fresh,
    tokens::revoke,
};
use crate::{
    error::{ApiError, Kind, refusal},
    headers::Outside,
    pages::HOME,
    query::{NoQuery, Query, text},
    state::ApiState,
};

/// Lifetime of a session.
const SESSION: Millis = Millis::from_secs(3_600);
/// Maximum number of sessions per user. Beyond it, the oldest is revoked.
const SESSIONS: usize = 20;
/// Time allowed for signing in at the provider, in seconds.
const PATIENCE: u32 = 600;
/// Lifetime of the cookie for a manually entered token, in seconds.
const WEEK: u32 = 7 * 86_400;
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
    Asked(api): Asked,
    outside: Outside,
    (headers, uri): (HeaderMap, Uri),
    mut query: Query,
) -> Result<Response, ApiError> {
    let to = query.take("to", |to| text(2_000)(to).and_then(|to| own_path(&to)));
    query.finish()?;
    let people = people(&api)?;
    api.pace().signs_in(api.caller())?;
    let back = back(people, (&headers, &uri), &outside, &api)?;
    let begun = people.provider.begin(&back).await.map_err(refused)?;
    let to = to.unwrap_or_else(|| HOME.to_owned());
    let pending = json!(Pending { secrets: begun.secrets, to }).to_string();
    let kept = set_cookie(&api, Cookie::Pending, &URL_SAFE_NO_PAD.encode(pending), PATIENCE);
    Ok(sent_on(begun.url.as_str(), [kept]))
}

/// Completes a sign-in and sets the session cookie. The provider redirects the browser here.
#[utoipa::path(
    get, path = "/auth/callback", tag = "access", operation_id = "signedIn",
    params(("state" = Option<String>, Query, description = "Set by the provider, like all other parameters")),
    responses((status = 303, description = "Redirect to the page where the sign-in started"))
)]
pub(crate) async fn signed_in(
    Asked(api): Asked,
    outside: Outside,
    (headers, uri): (HeaderMap, Uri),
    Parameters(callback): Parameters<Callback>,
) -> Result<Response, ApiError> {
    let people = people(&api)?;
    api.pace().signs_in(api.caller())?;
    let pending = cookie(&headers, Cookie::Pending.name(&api));
    let pending = pending.and_then(|text| URL_SAFE_NO_PAD.decode(text).ok());
    let pending = pending.and_then(|text| serde_json::from_slice::<Pending>(&text).ok());
    let Some(Pending { secrets, to }) = pending else {
        let detail = "this browser has no sign-in in progress; start at /auth/sign-in";
        return Err(ApiError::new(Kind::Unknown, detail));
    };
    let back = back(people, (&headers, &uri), &outside, &api)?;
    let person = people.provider.finish(&secrets, &back, &callback).await.map_err(refused)?;
    let session = session(&api, people, &person).await?;
    let lasts = u32::try_from(SESSION.0 / 1_000).unwrap_or(u32::MAX);
    let known = set_cookie(&api, Cookie::Session, &session, lasts);
    let to = own_path(&to).unwrap_or_else(|_| HOME.to_owned());
    Ok(sent_on(&outside.path(&to), [known, set_cookie(&api, Cookie::Pending, "", 0)]))
}

/// The available sign-in methods, in addition to tokens.
#[derive(Serialize, utoipa::ToSchema)]
#[schema(as = SignInMethods)]
pub(crate) struct MethodsView {
    /// True if OpenID Connect is configured, so that `/auth/sign-in` can be used.
    provider: bool,
}

/// Returns the available sign-in methods.
#[utoipa::path(
    get, path = "/auth/methods", tag = "access", operation_id = "getSignInMethods",
    responses((status = 200, description = "The methods", body = MethodsView))
)]
pub(crate) async fn sign_in_methods(Asked(api): Asked, _: NoQuery) -> Json<MethodsView> {
    Json(MethodsView { provider: people(&api).is_ok() })
}

/// Stores this request's token in an HttpOnly cookie for one week.
#[utoipa::path(
    post, path = "/auth/token", tag = "access", operation_id = "keepToken",
    responses((status = 204, description = "The cookie is set"))
)]
pub(crate) async fn keep_token(
    Asked(api): Asked,
    headers: HeaderMap,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let is_ours = matches!(api.caller().who(), Some(Who::Token { .. }));
    let Some(token) = is_ours.then(|| credentials(&headers)).transpose()?.flatten() else {
        let detail = "the request has no cluster token to store; send `Authorization: Bearer bw_…`";
        return Err(ApiError::new(Kind::Unprocessable, detail));
    };
    let kept = [(SET_COOKIE, set_cookie(&api, Cookie::Session, token, WEEK))];
    Ok((StatusCode::NO_CONTENT, kept).into_response())
}

/// Ends the caller's session.
#[utoipa::path(
    post, path = "/auth/sign-out", tag = "access", operation_id = "signOut",
    responses((status = 204, description = "The session has ended and the cookie is cleared"))
)]
pub(crate) async fn sign_out(Asked(api): Asked, _: NoQuery) -> Result<Response, ApiError> {
    if let Some(id) = api.caller().session(api.shards()) {
        revoke(&api, &id).await?;
    }
    let gone = [(SET_COOKIE, set_cookie(&api, Cookie::Session, "", 0))];
    Ok((StatusCode::NO_CONTENT, gone).into_response())
}

fn people(api: &ApiState) -> Result<&People, ApiError> {
    let people = api.hooks().access.as_ref().and_then(|access| access.people.as_ref());
    people.ok_or_else(|| {
        let detail = "sign-in is not available: the configuration has no `auth.oidc`";
        ApiError::new(Kind::NotFound, detail)
    })
}

/// Creates a session token for a user.
async fn session(api: &ApiState, people: &People, person: &Person) -> Result<String, ApiError> {
    let group = people.group(person)?;
    let fresh = Fresh::new().map_err(|error| ApiError::new(Kind::Internal, error.to_string()))?;
    let now = api.shards().now();
    make_room(api, &id(person)).await?;
    let token = Token {
        id: fresh.id.clone(),
        digest: fresh.digest,
        name: format!("{} ({})", name(person), id(person)),
        role: group.role,
        within: group.within.clone(),
        expires_at: Some(now.plus(SESSION)),
        made_at: now,
        is_session: true,
    };
    let after = json!({"person": token.name, "role": group.role, "group": group.name});
    let deed = api.deed(Object { name: &token.id, before: Value::Null, after });
    let made = api.shards().by(deed).add_token(token).await?;
    made.map_err(|why| refusal(&why, &"session"))?;
    Ok(fresh.text())
}

/// Revokes the user's oldest session if they are at the limit, because tokens are held in memory.
async fn make_room(api: &ApiState, person: &str) -> Result<(), ApiError> {
    let whose = format!(" ({person})");
    let tokens = api.shards().tokens().await?;
    let own = tokens.iter().filter(|token| token.is_session && token.name.ends_with(&whose));
    let own: Vec<_> = own.collect();
    match own.iter().min_by_key(|token| token.made_at) {
        Some(oldest) if own.len() >= SESSIONS => revoke(api, &oldest.id).await,
        _ => Ok(()),
    }
}

/// Returns the redirect URI. The host name has already been validated as one of this node's.
fn back(
    people: &People,
    (headers, uri): (&HeaderMap, &Uri),
    outside: &Outside,
    api: &ApiState,
) -> Result<Url, ApiError> {
    if let Some(told) = &people.redirect_url {
        return Ok(told.clone());
    }
    let host = uri.authority().map(|authority| authority.as_str().to_owned());
    let line = || Some(headers.get(HOST)?.to_str().ok()?.to_owned());
    let scheme = if api.hooks().tls.is_some() { "https" } else { "http" };
    let url = host.or_else(line).map(|host| format!("{scheme}://{host}{}", outside.path(CALLBACK)));
    url.and_then(|url| url.parse().ok())
        .ok_or_else(|| ApiError::invalid_at("Host", "expected a host"))
}

/// Validates a local redirect path. Browsers treat a leading `//` or `/\` as another host.
fn own_path(text: &str) -> Result<String, String> {
    let is_own = text.starts_with('/') && !text[1..].starts_with(['/', '\\']);
    let is_plain = !text.chars().any(|c| c.is_control() || c.is_whitespace() || !c.is_ascii());
    if is_own && is_plain {
        Ok(text.to_owned())
    } else {
        Err("expected a path on this node".to_owned())
    }
}

fn sent_on<const N: usize>(to: &str, cookies: [HeaderValue; N]) -> Response {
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
    let people = api.hooks().access.as_ref().and_then(|access| access.people.as_ref());
    let told = people.and_then(|people| people.redirect_url.as_ref());
    told.map_or(api.hooks().tls.is_some(), |told| told.scheme() == "https")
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
        let Who::Token { id, .. } = self.who()? else { return None };
        shards.token(id).filter(|token| token.is_session).map(|token| token.id.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_is_sent_to_another_host() {
        for to in ["/", "/docs", "/ui/?a=b#c"] {
            assert_eq!(own_path(to).unwrap(), to);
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
            assert!(own_path(to).is_err(), "{to:?}");
        }
    }
}
