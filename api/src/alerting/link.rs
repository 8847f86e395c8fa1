//! The acknowledgement link in notifications. It opens a page with a button, because mail scanners follow links. The
//! key in the URL is the only credential, so that the link works on a phone without signing in.

use std::sync::Arc;

use alerts::{Acknowledgement, Alert, Dispatcher, LeaderRequest};
use axum::{
    Extension,
    extract::{RawQuery, Request},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use subtle::ConstantTimeEq;

use super::{escape_html, html, pager, values};
use crate::{
    access::{Object, RequestContext},
    body,
    error::{ApiError, KeepErrorBody},
    path::NamePath,
    state::ApiState,
};

const FORM: &str = r#"<form method="post">
<label>Your name <input name="by" required maxlength="100" autocomplete="name"></label>
<label>Comment <input name="comment" maxlength="300"></label>
<label>Notify again <select name="for"><option value="">never</option><option value="1h">in an hour</option>
<option value="4h">in four hours</option><option value="1d">in a day</option></select></label>
<button>Acknowledge</button></form>"#;

/// Returns the firing members of the group `id`, if the query has the group's key. An alert that has left the group may
/// belong to another team by now.
fn firing<'a>(dispatcher: &'a Dispatcher, id: &str, query: Option<&str>) -> Vec<&'a Alert> {
    let key = values(query, "key").concat();
    let groups = dispatcher.groups().filter(|group| {
        group.id == id && bool::from(dispatcher.secret_of(group).as_bytes().ct_eq(key.as_bytes()))
    });
    let alerts = groups.flat_map(|group| &group.members).filter_map(|id| dispatcher.alert(*id));
    alerts.filter(|alert| alert.is_firing()).collect()
}

async fn load_dispatcher(api: &ApiState) -> Result<Arc<Dispatcher>, ApiError> {
    Ok(pager(api)?.dispatcher().await?.0)
}

fn render_page(alerts: &[&Alert]) -> Response {
    if alerts.is_empty() {
        let page = html(
            "Nothing to acknowledge",
            "<p>These alerts are resolved or have moved to another route, or the link is incomplete.</p>\
             <p><a href=\"../ui/alerts\">Show all incidents</a></p>",
        );
        return (StatusCode::NOT_FOUND, Extension(KeepErrorBody), page).into_response();
    }
    let item = |alert: &&Alert| {
        let taken = alert
            .taken_by
            .as_ref()
            .map(|by| format!(" <b>Taken by {}.</b>", escape_html(by)))
            .unwrap_or_default();
        // The link is relative, so that it also works below the path prefix of a proxy.
        let incident = match alert.incident {
            0 => String::new(),
            id => format!(r#" <a href="../ui/incidents/{id}">Open incident {id}</a>"#),
        };
        format!("<li>{}{taken}{incident}</li>", escape_html(alert.summary()))
    };
    let list = format!("<ul>{}</ul>", alerts.iter().take(20).map(item).collect::<String>());
    if alerts.iter().all(|alert| alert.taken_by.is_some()) {
        return html(
            "Acknowledged",
            &format!(
                "{list}<p>Notifications for these alerts are no longer repeated or escalated. Everyone who was \
                 notified will also get the resolved notification.</p>"
            ),
        );
    }
    html(&format!("{} firing", alerts.len()), &format!("{list}{FORM}"))
}

pub(super) async fn page(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    RawQuery(query): RawQuery,
) -> Result<Response, ApiError> {
    Ok(render_page(&firing(&*load_dispatcher(&api).await?, &id, query.as_deref())))
}

pub(super) async fn acknowledge(
    RequestContext(api): RequestContext,
    NamePath(id): NamePath,
    RawQuery(query): RawQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let form = body::read_limited(request, 8_192, api.limits().request_timeout / 2).await?;
    let field = |name| {
        values(Some(&String::from_utf8_lossy(&form)), name).concat().replace(char::is_control, " ")
    };
    if firing(&*load_dispatcher(&api).await?, &id, query.as_deref())
        .iter()
        .any(|alert| alert.taken_by.is_none())
    {
        let by = Some(field("by"))
            .filter(|by| !by.trim().is_empty())
            .unwrap_or_else(|| "somebody".to_owned());
        let acknowledgement = Acknowledgement {
            by: format!("{:.100} (by link)", by.trim()),
            comment: format!("{:.300}", field("comment")),
            lasts: field("for").parse().ok(),
        };
        api.write_audit_record(Object {
            name: &id,
            after: serde_json::json!(acknowledgement),
            ..Object::default()
        })
        .await?;
        pager(&api)?.submit(&LeaderRequest::TakeGroup(id.clone(), acknowledgement)).await?;
    }
    page(RequestContext(api), NamePath(id), RawQuery(query)).await
}
