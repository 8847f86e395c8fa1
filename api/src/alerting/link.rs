//! The acknowledgement link in notifications. It opens a page with a button, because mail scanners follow links. The
//! key in the URL is the only credential, so that the link works on a phone without signing in.
//!
//! Invariant: the key alone shows no more than the notification did. Everything else needs the right to read the
//! incident.

mod background;
mod chart;
mod samples;
mod view;

use alerts::{Acknowledgement, Dispatcher, LeaderRequest, LinkedGroup};
use axum::{
    Extension,
    extract::{RawQuery, Request},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use subtle::ConstantTimeEq;

use super::{LIST_ALERTS, html_document, pager, values};
use crate::{
    access::{Object, RequestContext},
    body,
    error::{ApiError, KeepErrorBody},
    path::NamePath,
    state::ApiState,
};
use view::Page;

/// Maximum number of alerts on the page.
const MAX_LISTED_ALERTS: usize = 20;
const NO_QUORUM: &str = "This node has no contact with the cluster's leader. The page may be out of date, and \
                         acknowledging may fail.";

/// Returns the group `id`, if the query has one of its keys and one of its alerts is firing.
fn find<'a>(dispatcher: &'a Dispatcher, id: &str, query: Option<&str>) -> Option<LinkedGroup<'a>> {
    let given = values(query, "key").concat();
    let is_key = |key: &str| bool::from(key.as_bytes().ct_eq(given.as_bytes()));
    let group = dispatcher.linked_group(id, &is_key)?;
    (group.sent.len() + group.unsent.len() > 0).then_some(group)
}

fn is_acknowledged(group: &LinkedGroup<'_>) -> bool {
    group.sent.iter().chain(&group.unsent).all(|alert| alert.taken_by.is_some())
}

/// Returns the name of the caller, if it has signed in.
fn signed_in(api: &ApiState) -> Option<String> {
    let caller = api.caller();
    Some(caller.name()).filter(|name| caller.is_authenticated() && !name.is_empty())
}

fn with_status(status: StatusCode, document: String) -> Response {
    (status, Extension(KeepErrorBody), html_document(document)).into_response()
}

/// Renders the page. `failure` is the reason why an acknowledgement has just failed.
async fn show(
    api: &ApiState,
    id: &str,
    query: Option<&str>,
    failure: Option<ApiError>,
) -> Result<Response, ApiError> {
    let pager = pager(api)?;
    let (dispatcher, has_leader) = pager.dispatcher().await?;
    let Some(group) = find(&dispatcher, id, query) else {
        return Ok(with_status(StatusCode::NOT_FOUND, view::nothing_to_acknowledge()));
    };
    // A caller who may read an alert also sees it if no notification had it, as after a restore.
    let scope = api.caller().scope().team();
    let may_list = api.caller().authorize(LIST_ALERTS).is_ok();
    let readable = group.unsent.iter().filter(|alert| may_list && alert.is_within(&scope));
    let background = match group.sent.iter().chain(readable.clone()).next() {
        // After a failure, most of the request's time is used up.
        Some(alert) if failure.is_none() => {
            Box::pin(background::read(api, pager, &dispatcher, alert)).await
        }
        _ => None,
    };
    let sent = group.sent.iter().map(|alert| pager.as_sent(alert, &group.scopes));
    let unsent = readable.map(|alert| pager.as_sent(alert, &[&scope]));
    let alerts: Vec<_> = sent.chain(unsent).take(MAX_LISTED_ALERTS).collect();
    let warning = match &failure {
        Some(error) => Some(format!("The acknowledgement is not confirmed: {}", error.detail())),
        None => (!has_leader).then(|| NO_QUORUM.to_owned()),
    };
    let page = Page {
        unlisted: group.sent.len() + group.unsent.len() - alerts.len(),
        alerts,
        is_acknowledged: is_acknowledged(&group),
        name: signed_in(api).or_else(|| group.user.map(str::to_owned)),
        may_sign_in: !api.caller().is_authenticated(),
        background,
        warning,
        now: api.shards().now(),
    };
    Ok(match failure {
        Some(error) => with_status(error.status(), page.render()),
        None => html_document(page.render()),
    })
}

pub(super) async fn page(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    RawQuery(query): RawQuery,
) -> Result<Response, ApiError> {
    show(&api, &id, query.as_deref(), None).await
}

pub(super) async fn acknowledge(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    RawQuery(query): RawQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let form = body::read_limited(request, 8_192, api.limits().request_timeout / 2).await?;
    let form = String::from_utf8_lossy(&form);
    let (dispatcher, _) = pager(&api)?.dispatcher().await?;
    let failure = match find(&dispatcher, &id, query.as_deref()) {
        Some(group) if !is_acknowledged(&group) => {
            submit(&api, &id, read_form(&form, signed_in(&api), group.user)).await.err()
        }
        _ => None,
    };
    show(&api, &id, query.as_deref(), failure).await
}

/// A link can be forwarded, so only the name of a caller who has signed in is certain.
fn read_form(form: &str, signed_in: Option<String>, recipient: Option<&str>) -> Acknowledgement {
    let field = |name| values(Some(form), name).concat().replace(char::is_control, " ");
    let typed = field("by");
    let claimed = recipient.or(Some(typed.trim()).filter(|name| !name.is_empty()));
    Acknowledgement {
        by: signed_in
            .unwrap_or_else(|| format!("{:.100} (by link)", claimed.unwrap_or("somebody"))),
        comment: format!("{:.300}", field("comment")),
        lasts: field("for").parse().ok(),
    }
}

async fn submit(
    api: &ApiState,
    id: &str,
    acknowledgement: Acknowledgement,
) -> Result<(), ApiError> {
    let after = serde_json::json!(acknowledgement);
    api.write_audit_record(Object { name: id, after, ..Object::default() }).await?;
    Ok(pager(api)?.submit(&LeaderRequest::TakeGroup(id.to_owned(), acknowledgement)).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_name_replaces_the_typed_one() {
        for (form, signed_in, recipient, expected) in [
            ("by=Eve", Some("bob"), Some("ann"), "bob"),
            ("by=Eve", None, Some("ann"), "ann (by link)"),
            ("by=+Eve", None, None, "Eve (by link)"),
            ("by=", None, None, "somebody (by link)"),
        ] {
            assert_eq!(read_form(form, signed_in.map(str::to_owned), recipient).by, expected);
        }
    }
}
