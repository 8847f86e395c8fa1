//! Version 4 of Alertmanager's webhook format, with the id header of Standard Webhooks.

use alerts::{AcknowledgementMode, Alert, BOOLEAN, Fingerprint};
use model::{Millis, kind::Key};
use reqwest::Method;
use serde_json::{Value, json};

use super::{Acknowledge, Kind, SendResult};
use crate::{
    RenderedMessage, call,
    declared::{INTEGER, TREE, URL, file},
    message::{common, status},
    receipt::{NoReceipt, ServiceReceipt},
};

pub(super) const KIND: Kind = Kind {
    key: "webhook_configs",
    about: "HTTP POST requests in Alertmanager's webhook format.",
    keys: &[
        Key::new("url", URL, "URL to post to. Required."),
        file("url_file"),
        Key::new("max_alerts", INTEGER, "Maximum number of alerts in one request. 0 means all."),
        Key::new("payload", TREE, "Custom JSON body that replaces the standard one."),
        Key::new("send_acknowledged", BOOLEAN, "Also notify when alerts are acknowledged.")
            .defaults_to("false"),
    ],
    validators: &[],
    dependencies: &[],
    html: |_| None,
    required: &[&["url"]],
    send_resolved: true,
    min_interval: Millis(0),
    send: |post| Box::pin(send(post)),
    acknowledge: Some(Acknowledge {
        mode: AcknowledgementMode::Shows,
        send: |message| Box::pin(acknowledge(message)),
    }),
    poll: None,
};

async fn send(message: &RenderedMessage) -> SendResult {
    post(message, || body(message, &Vec::from_iter(&message.notification.alerts))).await
}

async fn acknowledge(message: &RenderedMessage) -> SendResult {
    let default = || {
        let mut body = body(message, &message.acknowledged_alerts());
        body["status"] = json!("acknowledged");
        body["acknowledgedBy"] = message.acknowledged_by().into();
        body
    };
    post(message, default).await
}

/// Posts the custom `payload`, or else the default body.
async fn post(rendered_message: &RenderedMessage, default: impl FnOnce() -> Value) -> SendResult {
    let request = rendered_message.request(Method::POST, rendered_message.text("url"));
    let request = request
        .header("webhook-id", &rendered_message.notification.id)
        .header("webhook-timestamp", rendered_message.now.0 / 1_000);
    let is_default =
        rendered_message.value("payload").is_null() || rendered_message.has_failed("payload");
    let request = request.json(&if is_default {
        default()
    } else {
        typed(rendered_message.value("payload"))
    });
    ServiceReceipt::from_status(&call(request).await?, NoReceipt::Webhook)
}

pub(super) fn max_alerts(message: &RenderedMessage) -> usize {
    let max = message.value("max_alerts").as_u64().filter(|max| *max > 0);
    max.map_or(usize::MAX, |max| max as usize)
}

pub(super) fn body(rendered_message: &RenderedMessage, listed: &[&(Fingerprint, Alert)]) -> Value {
    let notification = &rendered_message.notification;
    let max = max_alerts(rendered_message);
    let alerts = listed.iter().take(max).map(|one| alert_json(rendered_message, one));
    let mut body = json!({
        "version": "4",
        "receiver": notification.receiver,
        "status": status(notification.is_open),
        "alerts": alerts.collect::<Value>(),
        "truncatedAlerts": listed.len().saturating_sub(max),
        "groupKey": notification.group_key,
        "groupLabels": notification.group_labels,
        "commonLabels": common(notification, |alert| &alert.labels),
        "commonAnnotations": common(notification, |alert| &alert.annotations),
        "externalURL": rendered_message.external_url,
        "acknowledgeURL": rendered_message.acknowledge_url,
        "late": notification.is_late,
        "mayBeRepeat": notification.may_repeat,
    });
    if !notification.route_labels.is_empty() {
        body["routeLabels"] = json!(notification.route_labels);
    }
    body
}

/// An alert in Alertmanager's JSON.
pub(super) fn alert_json(
    rendered_message: &RenderedMessage,
    (fingerprint, alert): &(Fingerprint, Alert),
) -> Value {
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
        "incidentURL": rendered_message.incident_url(alert),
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
