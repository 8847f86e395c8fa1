//! The acknowledgement link in notifications. It opens a page with a button, because mail scanners follow links. The
//! key in the URL is the only credential, so that the link works on a phone without signing in.

use std::sync::Arc;

use alerts::{Acknowledgement, Alert, Desk, Note};
use axum::{
    Extension,
    extract::{RawQuery, Request},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use subtle::ConstantTimeEq;

use super::{escaped, html, pager, values};
use crate::{
    access::{Asked, Object},
    body,
    error::{ApiError, OwnBody},
    path::NamePath,
    state::ApiState,
};

const FORM: &str = r#"<form method="post">
<label>Your name <input name="by" required maxlength="100" autocomplete="name"></label>
<label>Comment <input name="comment" maxlength="300"></label>
<label>Notify again <select name="for"><option value="">never</option><option value="1h">in an hour</option>
<option value="4h">in four hours</option><option value="1d">in a day</option></select></label>
<button>Acknowledge</button></form>"#;

/// Returns the firing alerts of the group `id`, if the query has the group's key.
fn firing<'a>(desk: &'a Desk, id: &str, query: Option<&str>) -> Vec<&'a Alert> {
    let key = values(query, "key").concat();
    let groups = desk.groups().filter(|group| {
        group.id == id && bool::from(desk.secret_of(group).as_bytes().ct_eq(key.as_bytes()))
    });
    let alerts = groups.flat_map(alerts::Group::alerts).filter_map(|id| desk.alert(id));
    alerts.filter(|alert| alert.is_firing()).collect()
}

async fn desk(api: &ApiState) -> Result<Arc<Desk>, ApiError> {
    Ok(pager(api)?.desk().await?.0)
}

fn shown(alerts: &[&Alert]) -> Response {
    if alerts.is_empty() {
        let page = html(
            "Nothing to acknowledge",
            "<p>These alerts are resolved, or the link is incomplete.</p>",
        );
        return (StatusCode::NOT_FOUND, Extension(OwnBody), page).into_response();
    }
    let item = |alert: &&Alert| {
        let taken = alert
            .taken_by
            .as_ref()
            .map(|by| format!(" <b>Taken by {}.</b>", escaped(by)))
            .unwrap_or_default();
        format!("<li>{}{taken}</li>", escaped(alert.summary()))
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
    Asked(api): Asked,
    NamePath(id): NamePath,
    RawQuery(query): RawQuery,
) -> Result<Response, ApiError> {
    Ok(shown(&firing(&*desk(&api).await?, &id, query.as_deref())))
}

pub(super) async fn acknowledge(
    Asked(api): Asked,
    NamePath(id): NamePath,
    RawQuery(query): RawQuery,
    request: Request,
) -> Result<Response, ApiError> {
    let form = body::whole(request, 8_192, api.limits().request_timeout / 2).await?;
    let field = |name| {
        values(Some(&String::from_utf8_lossy(&form)), name).concat().replace(char::is_control, " ")
    };
    if firing(&*desk(&api).await?, &id, query.as_deref())
        .iter()
        .any(|alert| alert.taken_by.is_none())
    {
        let by = Some(field("by"))
            .filter(|by| !by.trim().is_empty())
            .unwrap_or_else(|| "somebody".to_owned());
        let how = Acknowledgement {
            by: format!("{:.100} (by link)", by.trim()),
            comment: format!("{:.300}", field("comment")),
            lasts: field("for").parse().ok(),
        };
        api.remember(Object { name: &id, after: serde_json::json!(how), ..Object::default() })
            .await?;
        pager(&api)?.leave(&Note::TakeGroup(id.clone(), how)).await?;
    }
    page(Asked(api), NamePath(id), RawQuery(query)).await
}
