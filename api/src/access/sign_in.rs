//! `/auth/…`: people sign in with a browser, and are known by a cookie for an hour.
//!
//! The session is a token as others are, so that any node knows it and an administrator can revoke it. After an hour the
//! provider is asked again, which takes its word on the person's groups; who is signed in there notices nothing.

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

/// How long a session lasts.
const SESSION: Millis = Millis::from_secs(3_600);
/// Sessions that one person has, beyond which the oldest ends.
const SESSIONS: usize = 20;
/// How long somebody may take at the provider, in seconds.
const PATIENCE: u32 = 600;
/// How long a browser keeps a token that was typed in, in seconds.
const WEEK: u32 = 7 * 86_400;
const CALLBACK: &str = "/auth/callback";

/// What a browser keeps while its user is at the provider.
#[derive(Serialize, Deserialize)]
struct Pending {
    secrets: Secrets,
    /// Where it wants to go then.
    to: String,
}

/// Sends a browser to the provider.
#[utoipa::path(
    get, path = "/auth/sign-in", tag = "access", operation_id = "signIn",
    params(("to" = Option<String>, Query, description = "Where to go afterwards: a path of this node", max_length = 2000, pattern = "^/([!-.0-\\[\\]-~][!-~]*)?$")),
    responses((status = 303, description = "To the provider"))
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

/// Takes somebody back from the provider, and has them known by a cookie.
#[utoipa::path(
    get, path = "/auth/callback", tag = "access", operation_id = "signedIn",
    params(("state" = Option<String>, Query, description = "Of the provider's answer, as all others")),
    responses((status = 303, description = "To where the sign-in was begun"))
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
        let detail = "this browser has begun no sign-in of late; begin at /auth/sign-in";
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

/// How people can sign in besides with a token.
#[derive(Serialize, utoipa::ToSchema)]
#[schema(as = SignInMethods)]
pub(crate) struct MethodsView {
    /// Whether `/auth/sign-in` leads to a provider.
    provider: bool,
}

/// Says how people can sign in.
#[utoipa::path(
    get, path = "/auth/methods", tag = "access", operation_id = "getSignInMethods",
    responses((status = 200, description = "The methods", body = MethodsView))
)]
pub(crate) async fn sign_in_methods(Asked(api): Asked, _: NoQuery) -> Json<MethodsView> {
    Json(MethodsView { provider: people(&api).is_ok() })
}

/// Has a browser keep the token of this request for a week, in a cookie that no script can read.
#[utoipa::path(
    post, path = "/auth/token", tag = "access", operation_id = "keepToken",
    responses((status = 204, description = "The browser is known by the token"))
)]
pub(crate) async fn keep_token(
    Asked(api): Asked,
    headers: HeaderMap,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let is_ours = matches!(api.caller().who(), Some(Who::Token { .. }));
    let Some(token) = is_ours.then(|| credentials(&headers)).transpose()?.flatten() else {
        let detail = "there is no token of this cluster to keep; send `Authorization: Bearer bw_…`";
        return Err(ApiError::new(Kind::Unprocessable, detail));
    };
    let kept = [(SET_COOKIE, set_cookie(&api, Cookie::Session, token, WEEK))];
    Ok((StatusCode::NO_CONTENT, kept).into_response())
}

/// Ends the caller's session.
#[utoipa::path(
    post, path = "/auth/sign-out", tag = "access", operation_id = "signOut",
    responses((status = 204, description = "The browser is not known any more"))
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
        let detail = "nobody signs in here: the configuration has no `auth.oidc`";
        ApiError::new(Kind::NotFound, detail)
    })
}

/// Makes a token for a person, which their browser keeps.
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

/// Ends the oldest session of somebody who has many: tokens are kept in memory.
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

/// Where the provider sends the browser back to. The name was checked before: it is one of this node's.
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

/// A path of this node. What begins with two slashes, or with one and a backslash, is another host to a browser.
fn own_path(text: &str) -> Result<String, String> {
    let is_own = text.starts_with('/') && !text[1..].starts_with(['/', '\\']);
    let is_plain = !text.chars().any(|c| c.is_control() || c.is_whitespace() || !c.is_ascii());
    if is_own && is_plain {
        Ok(text.to_owned())
    } else {
        Err("expected a path of this node".to_owned())
    }
}

fn sent_on<const N: usize>(to: &str, cookies: [HeaderValue; N]) -> Response {
    let to = HeaderValue::from_str(to).unwrap_or(HeaderValue::from_static(HOME));
    let mut headers = HeaderMap::from_iter([(LOCATION, to)]);
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.extend(cookies.map(|cookie| (SET_COOKIE, cookie)));
    (StatusCode::SEE_OTHER, headers).into_response()
}

/// What browsers keep of ours.
#[derive(Clone, Copy)]
pub(super) enum Cookie {
    /// Who has signed in.
    Session,
    /// A sign-in that was begun.
    Pending,
}

impl Cookie {
    /// Over TLS a name that no other host and no plain connection can set.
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
    /// The public part of the token that the caller's browser is known by, if it is known by one.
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
