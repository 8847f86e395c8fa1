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
use base64::{Engine, engine::general_purpose::STANDARD};
use model::{access::Role, selector::Selector};
use store::auth_switch::{self, AuthSwitch};

use super::{
    Call, Caller, KEEP_TOKEN, Peer, Principal, Requirement, Throttle,
    acting::{self, Subject, TEAM_HEADER},
    grants::{Grants, Rights},
    log_access, session,
    sign_in::Cookie,
    token, token_details,
};
use crate::{
    error::{ApiError, Kind},
    state::ApiState,
    usage::CallerSlot,
};

/// Maximum size of a credential, in bytes.
const MAX_CREDENTIAL_BYTES: usize = 16 * 1024;

/// Authorizes a call, and passes its caller to the handler.
pub(crate) async fn guard(
    State((api, call)): State<(ApiState, Call)>,
    mut request: Request,
    next: Next,
) -> Response {
    if let Some(subject) = Subject::of_path(request.uri().path()) {
        request.extensions_mut().insert(subject);
    }
    let admitted = authorize(&api, call, request.headers(), request.extensions()).await;
    log_access(&api, call, &request, admitted.as_ref().err());
    match admitted.and_then(|caller| Ok((api.rate_limits().acquire_call(&caller)?, caller))) {
        Ok((_share, caller)) => {
            let team = caller.team().and_then(|team| HeaderValue::from_str(team).ok());
            request.extensions_mut().insert(caller);
            let mut response = next.run(request).await;
            if let Some(team) = team {
                response.headers_mut().insert(TEAM_HEADER, team);
            }
            response
        }
        Err(error) => error.into_response(),
    }
}

/// Authenticates the caller and checks that it may make `call`.
///
/// # Errors
///
/// 401 if it is not authenticated, 403 if it is not authorized, 429 if it is rate-limited, 503 if this node
/// is open although its cluster may require authentication.
pub(crate) async fn authorize(
    api: &ApiState,
    call: Call,
    headers: &HeaderMap,
    extensions: &Extensions,
) -> Result<Caller, ApiError> {
    let admitted = resolve_caller(api, call, headers, extensions).await;
    if admitted.as_ref().is_err_and(|error| error.kind() == Kind::TooManyRequests)
        && let Some(throttle) = extensions.get::<Throttle>()
    {
        throttle.engage();
    }
    admitted
}

async fn resolve_caller(
    api: &ApiState,
    call: Call,
    headers: &HeaderMap,
    extensions: &Extensions,
) -> Result<Caller, ApiError> {
    let from = extensions.get::<Peer>().copied();
    if api.hooks().access.is_none() {
        return caller_of_open_node(api, call, from);
    }
    let requirement = call.needs();
    let known = match identify(api, headers, from).await {
        Ok(known) => known,
        // Public calls such as health checks succeed even with invalid credentials.
        Err(_) if requirement == Requirement::Public => None,
        Err(error) => {
            api.rate_limits().record_auth_failure(from)?;
            if call == KEEP_TOKEN {
                Box::pin(api.audit_sign_in("unknown token", "token", from, false)).await;
            } else if error.kind() == Kind::Forbidden && call.is_privileged() {
                // The proxy or the provider knows the user, who is disabled or has no role.
                Box::pin(api.audit_sign_in("unknown user", "external", from, false)).await;
            }
            return Err(error);
        }
    };
    let Some((who, grants)) = known else {
        if requirement == Requirement::Public {
            return Ok(anonymous(from, call));
        }
        api.rate_limits().record_auth_failure(from)?;
        return Err(unauthenticated("this call needs a token: send `Authorization: Bearer bw_…`"));
    };
    let (rights, wrong_team) =
        match acting::choose(api, &grants, call, (headers, extensions.get())).await {
            Ok(rights) => (rights, None),
            Err(error) => (Rights::none(), Some(error)),
        };
    let caller = Caller::new(who, (grants, rights), (from, call));
    if let Some(slot) = extensions.get::<CallerSlot>() {
        slot.fill(&caller);
    }
    api.rate_limits().check_call_rate(&caller)?;
    // A public call, `whoami` and signing out must work for someone who has left the team.
    let needs_rights = !matches!(requirement, Requirement::Public | Requirement::Authenticated);
    if let Some(error) = wrong_team.filter(|_| needs_rights) {
        return Err(error);
    }
    caller.authorize(call)?;
    Ok(caller)
}

fn anonymous(from: Option<Peer>, call: Call) -> Caller {
    Caller::new(Principal::Anonymous, (Grants::default(), Rights::default()), (from, call))
}

/// A node without authentication must not stay open while it waits for its turn to restart.
fn caller_of_open_node(api: &ApiState, call: Call, from: Option<Peer>) -> Result<Caller, ApiError> {
    let detail = if !auth_switch::is_known(api.shards()) {
        "this node has just joined, and does not know yet whether sign-in is on; retry, or use another node"
    } else if auth_switch::get(api.shards()) == AuthSwitch::On {
        "sign-in is on, and this node has yet to restart for it; retry, use another node, or see its log"
    } else {
        return Ok(Caller::default());
    };
    match from {
        Some(Peer::Local(uid)) => {
            let grants = Grants::of_role(Role::Admin, Selector::ALL);
            let rights = Rights::of_role(Role::Admin, &Selector::ALL);
            Ok(Caller::new(Principal::Local(uid), (grants, rights), (from, call)))
        }
        _ if call.needs() == Requirement::Public => Ok(anonymous(from, call)),
        _ => Err(ApiError::new(Kind::Unavailable, detail)),
    }
}

type Identity = (Principal, Grants);

/// Authenticates the request. Returns `None` if it has no credentials.
async fn identify(
    api: &ApiState,
    headers: &HeaderMap,
    from: Option<Peer>,
) -> Result<Option<Identity>, ApiError> {
    if let Some(Peer::Local(uid)) = from {
        return Ok(Some((Principal::Local(uid), Grants::of_role(Role::Admin, Selector::ALL))));
    }
    let bearer = credentials(headers);
    let proxy = api.hooks().access.as_ref().and_then(|access| access.proxy.as_ref());
    // Only a bearer token overrides the proxy, which may forward the `Basic` credentials that it has verified.
    if let Some(proxy) = proxy.filter(|_| !matches!(bearer, Ok(Some(_))))
        && let Some(identity) = proxy.authenticate(api, headers)?
    {
        return Ok(Some(identity));
    }
    let password = basic_token(headers);
    let text = match bearer {
        Ok(bearer) => bearer.or_else(|| cookie(headers, Cookie::Session.name(api))),
        Err(error) => Some(password.as_deref().ok_or(error)?),
    };
    let Some(text) = text else { return Ok(None) };
    let people = api.hooks().access.as_ref().and_then(|access| access.oidc.as_ref());
    // Cluster tokens contain no dot; a provider's JWTs contain two (RFC 7519).
    if let Some(people) = people.filter(|_| text.contains('.')) {
        return people.authenticate(text).await.map(Some);
    }
    let token = token::verify(api.shards(), text).map_err(unauthenticated)?;
    if let Some(pager) = &api.hooks().pager {
        pager.record_token_use(&token);
    }
    let (id, name, is_session) = (token.id.clone(), token.name.clone(), token.is_session);
    let principal = if session::is_local(&token) {
        Principal::User { name, session: id }
    } else {
        Principal::Token { id, name, is_session }
    };
    Ok(Some((principal, token_details::grants(api.shards(), &token))))
}

/// Returns the scheme and the value of the `Authorization` header, if there is one. Both are empty if it is malformed.
fn authorization(headers: &HeaderMap) -> Result<Option<(&str, &str)>, ApiError> {
    let mut lines = headers.get_all(AUTHORIZATION).iter();
    let Some(line) = lines.next() else { return Ok(None) };
    if lines.next().is_some() {
        return Err(ApiError::invalid_at("Authorization", "is given twice"));
    }
    let text = line.to_str().ok().filter(|text| text.len() <= MAX_CREDENTIAL_BYTES);
    let (scheme, rest) = text.and_then(|text| text.trim().split_once(' ')).unwrap_or_default();
    Ok(Some((scheme, rest.trim())))
}

/// Returns the bearer token from the `Authorization` header, if there is one.
pub(super) fn credentials(headers: &HeaderMap) -> Result<Option<&str>, ApiError> {
    match authorization(headers)? {
        None => Ok(None),
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Ok(Some(token)),
        Some(_) => Err(unauthenticated(
            "expected `Authorization: Bearer` and a token, or Basic authentication with a token as the password",
        )),
    }
}

/// Returns the password of Basic authentication (RFC 7617) if it looks like a cluster token. The user name is ignored.
/// A user's password is never accepted here, which would bypass the limits on sign-ins.
fn basic_token(headers: &HeaderMap) -> Option<String> {
    let (scheme, encoded) = authorization(headers).ok().flatten()?;
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    let decoded = STANDARD.decode(encoded).ok()?;
    let decoded = String::from_utf8_lossy(&decoded);
    let (_user, password) = decoded.split_once(':')?;
    // A password that was read from a file may end in a line break.
    let password = password.trim();
    password.starts_with(token::PREFIX).then(|| password.to_owned())
}

/// Returns the value of the cookie named `wanted`.
pub(super) fn cookie<'a>(headers: &'a HeaderMap, wanted: &str) -> Option<&'a str> {
    let lines = headers.get_all(COOKIE).iter().filter_map(|line| line.to_str().ok());
    let mut cookies = lines.flat_map(|line| line.split(';'));
    cookies.find_map(|cookie| {
        let (name, value) = cookie.trim().split_once('=')?;
        (name == wanted && value.len() <= MAX_CREDENTIAL_BYTES).then_some(value)
    })
}

/// Builds a 401 error with a `WWW-Authenticate` challenge (RFC 9110, section 15.5.2).
///
/// It never offers `Basic`: a browser would show its own sign-in box, and then add the credentials to requests that
/// other sites cause.
pub(super) fn unauthenticated(reason: impl Into<String>) -> ApiError {
    let challenge = [(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"bellwether\""))];
    ApiError::new(Kind::Unauthenticated, reason).with_headers(challenge.into_iter().collect())
}
