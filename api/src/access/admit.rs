//! Authenticates and authorizes a call before its body is read.

use axum::{
    extract::{Request, State},
    http::{
        Extensions, HeaderMap, HeaderValue,
        header::{AUTHORIZATION, COOKIE, WWW_AUTHENTICATE},
    },
    middleware::Next,
    response::{IntoResponse, Response},
};
use model::access::{Right, Role};

use super::{Brake, Call, Caller, Needs, Peer, Reach, Who, sign_in::Cookie, token};
use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

/// Maximum size of a credential, in bytes.
const LONGEST: usize = 16 * 1024;

/// Middleware that wraps the handler of every route.
pub(crate) async fn guard(
    State((api, call)): State<(ApiState, Call)>,
    mut request: Request,
    next: Next,
) -> Response {
    let admitted = admit(&api, call, request.headers(), request.extensions()).await;
    match admitted.and_then(|caller| Ok((api.pace().call(&caller)?, caller))) {
        Ok((_share, caller)) => {
            request.extensions_mut().insert(caller);
            next.run(request).await
        }
        Err(error) => error.into_response(),
    }
}

/// Authenticates the caller and checks that it may make `call`.
///
/// # Errors
///
/// 401 if it is not authenticated, 403 if it is not authorized, 429 if it is rate-limited.
pub(crate) async fn admit(
    api: &ApiState,
    call: Call,
    headers: &HeaderMap,
    extensions: &Extensions,
) -> Result<Caller, ApiError> {
    let from = extensions.get::<Peer>().copied();
    let admitted = who(api, call, headers, from).await;
    if admitted.as_ref().is_err_and(|error| error.kind() == Kind::TooMany)
        && let Some(brake) = extensions.get::<Brake>()
    {
        brake.pull();
    }
    admitted
}

async fn who(
    api: &ApiState,
    call: Call,
    headers: &HeaderMap,
    from: Option<Peer>,
) -> Result<Caller, ApiError> {
    if api.hooks().access.is_none() {
        return Ok(Caller::default());
    }
    let needs = call.needs();
    let known = match identify(api, headers, from).await {
        Ok(known) => known,
        // Public calls such as health checks succeed even with invalid credentials.
        Err(_) if needs == Needs::Nothing => None,
        Err(error) => return Err(api.pace().refused(from).err().unwrap_or(error)),
    };
    let Some((who, role, reach)) = known else {
        let stranger = Caller::new(Who::Stranger, (None, Reach::default()), (from, call));
        if needs == Needs::Nothing {
            return Ok(stranger);
        }
        api.pace().refused(from)?;
        return Err(unknown("this call needs a token: send `Authorization: Bearer bw_…`"));
    };
    let caller = Caller::new(who, (Some(role), reach), (from, call));
    api.pace().asks(&caller)?;
    allow(call, role, caller.reach())?;
    Ok(caller)
}

type Identity = (Who, Role, Reach);

/// Authenticates the request. Returns `None` if it has no credentials.
async fn identify(
    api: &ApiState,
    headers: &HeaderMap,
    from: Option<Peer>,
) -> Result<Option<Identity>, ApiError> {
    if let Some(Peer::Local(uid)) = from {
        return Ok(Some((Who::Local(uid), Role::Admin, Reach::default())));
    }
    let text = credentials(headers)?.or_else(|| cookie(headers, Cookie::Session.name(api)));
    let Some(text) = text else { return Ok(None) };
    let people = api.hooks().access.as_ref().and_then(|access| access.people.as_ref());
    // Cluster tokens contain no dot; a provider's JWTs contain two (RFC 7519).
    if let Some(people) = people.filter(|_| text.contains('.')) {
        return people.known(text).await.map(Some);
    }
    let token = token::known(api.shards(), text).map_err(unknown)?;
    let (id, name, is_session) = (token.id.clone(), token.name.clone(), token.is_session);
    let who = Who::Token { id, name, is_session };
    Ok(Some((who, token.role, Reach::new(token.within.clone()))))
}

/// Returns the bearer token from the `Authorization` header, if there is one.
pub(super) fn credentials(headers: &HeaderMap) -> Result<Option<&str>, ApiError> {
    let mut lines = headers.get_all(AUTHORIZATION).iter();
    let Some(line) = lines.next() else { return Ok(None) };
    if lines.next().is_some() {
        return Err(ApiError::invalid_at("Authorization", "is given twice"));
    }
    let text = line.to_str().ok().filter(|text| text.len() <= LONGEST);
    let (scheme, rest) = text.and_then(|text| text.trim().split_once(' ')).unwrap_or_default();
    if scheme.eq_ignore_ascii_case("bearer") {
        return Ok(Some(rest.trim()));
    }
    Err(unknown("expected `Authorization: Bearer` and a token"))
}

/// Returns the value of the cookie named `wanted`.
pub(super) fn cookie<'a>(headers: &'a HeaderMap, wanted: &str) -> Option<&'a str> {
    let lines = headers.get_all(COOKIE).iter().filter_map(|line| line.to_str().ok());
    let mut cookies = lines.flat_map(|line| line.split(';'));
    cookies.find_map(|cookie| {
        let (name, value) = cookie.trim().split_once('=')?;
        (name == wanted && value.len() <= LONGEST).then_some(value)
    })
}

pub(super) fn allow(call: Call, role: Role, reach: &Reach) -> Result<(), ApiError> {
    let (right, whole) = match call.needs() {
        Needs::Nothing | Needs::Name => return Ok(()),
        Needs::Some(right) => (right, false),
        Needs::All(right) => (right, true),
    };
    if !role.has(right) {
        let roles: Vec<&str> =
            Role::ALL.into_iter().filter(|role| role.has(right)).map(Role::as_str).collect();
        let detail =
            format!("the role {role} may not {}; this requires {}", verb(right), roles.join(" or "));
        return Err(ApiError::new(Kind::Forbidden, detail));
    }
    if whole && !reach.is_all() {
        let detail = format!(
            "this call cannot be limited to the resources that match {}; use a token without a selector",
            reach.selector()
        );
        return Err(ApiError::new(Kind::Forbidden, detail));
    }
    Ok(())
}

const fn verb(right: Right) -> &'static str {
    match right {
        Right::See => "view resources",
        Right::Report => "report observations",
        Right::Change => "change resources or schedule maintenance",
        Right::Manage => "manage the cluster",
    }
}

/// Builds a 401 error with a `WWW-Authenticate` challenge (RFC 9110, section 15.5.2).
pub(super) fn unknown(why: impl Into<String>) -> ApiError {
    let challenge = [(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"bellwether\""))];
    ApiError::new(Kind::Unknown, why).with_headers(challenge.into_iter().collect())
}
