//! Version 4 of Alertmanager's webhook format, with the id header of Standard Webhooks.

use alerts::{Alert, Fingerprint};
use model::{Millis, kind::Key};
use reqwest::Method;
use serde_json::{Value, json};

use super::{Kind, Sent};
use crate::{
    Post, call,
    declared::{INTEGER, TREE, URL, file},
    post::{common, status},
};

pub(super) const KIND: Kind = Kind {
    key: "webhook_configs",
    about: "HTTP POST requests in Alertmanager's webhook format.",
    keys: &[
        Key::new("url", URL, "URL to post to. Required."),
        file("url_file"),
        Key::new("max_alerts", INTEGER, "Maximum number of alerts in one request. 0 means all."),
        Key::new("payload", TREE, "Custom JSON body that replaces the standard one."),
    ],
    checks: &[],
    partners: &[],
    html: |_| None,
    needs: &[&["url"]],
    send_resolved: true,
    pace: Millis(0),
    send: |post| Box::pin(send(post)),
};

async fn send(post: &Post) -> Sent {
    let request = post.request(Method::POST, post.text("url"));
    let request = request
        .header("webhook-id", &post.letter.id)
        .header("webhook-timestamp", post.now.0 / 1_000);
    let is_usual = post.value("payload").is_null() || post.has_failed("payload");
    let request = request.json(&if is_usual { body(post) } else { typed(post.value("payload")) });
    call(request).await?.accepted().map(drop)
}

fn body(post: &Post) -> Value {
    let letter = &post.letter;
    let most = post
        .value("max_alerts")
        .as_u64()
        .filter(|most| *most > 0)
        .map_or(usize::MAX, |most| most as usize);
    let alerts = letter.alerts.iter().take(most).map(|one| alert_json(post, one));
    json!({
        "version": "4",
        "receiver": letter.receiver,
        "status": status(letter.is_open),
        "alerts": alerts.collect::<Value>(),
        "truncatedAlerts": letter.alerts.len().saturating_sub(most),
        "groupKey": letter.group_key,
        "groupLabels": letter.group_labels,
        "commonLabels": common(letter, |alert| &alert.labels),
        "commonAnnotations": common(letter, |alert| &alert.annotations),
        "externalURL": post.external_url,
        "acknowledgeURL": post.link,
        "late": letter.is_late,
        "mayBeRepeat": letter.may_repeat,
    })
}

/// An alert in Alertmanager's JSON.
pub(super) fn alert_json(post: &Post, (fingerprint, alert): &(Fingerprint, Alert)) -> Value {
    let (began, ended) = alert.times();
    json!({
        "status": status(alert.is_firing()),
        "labels": alert.labels,
        "annotations": alert.annotations,
        "startsAt": began,
        "endsAt": ended.map_or_else(|| "0001-01-01T00:00:00Z".to_owned(), |at| at.to_string()),
        "generatorURL": alert.link,
        "fingerprint": fingerprint.to_string(),
        "incident": Some(alert.incident).filter(|number| *number > 0),
        "incidentURL": post.incident_url(alert),
        "removed": alert.is_removed,
    })
}

/// As in Alertmanager, a template may print a number, a list or an object.
fn typed(value: &Value) -> Value {
    match value {
        Value::String(text) => serde_json::from_str(text).unwrap_or_else(|_| value.clone()),
        Value::Array(all) => all.iter().map(typed).collect(),
        Value::Object(all) => all.iter().map(|(name, one)| (name.clone(), typed(one))).collect(),
        other => other.clone(),
    }
}
