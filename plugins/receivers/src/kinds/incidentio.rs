//! The Alertmanager source of incident.io, which takes the webhook format and tracks each alert by itself.

use alerts::{Alert, Fingerprint};
use model::{
    Millis,
    kind::{Key, SCALAR},
};
use reqwest::Method;
use serde_json::json;

use super::{Kind, SendResult, webhook};
use crate::{
    RenderedMessage, call,
    declared::{INTEGER, TREE, URL, file},
    receipt::ServiceReceipt,
};

pub(super) const KIND: Kind = Kind {
    key: "incidentio_configs",
    about: "Alerts in incident.io.",
    keys: &[
        Key::new("url", URL, "URL of an Alertmanager alert source. Required."),
        file("url_file"),
        Key::new("alert_source_token", SCALAR, "Token of the source, unless `http_config` has it."),
        file("alert_source_token_file"),
        Key::new("max_alerts", INTEGER, "Maximum number of alerts in one request. 0 means all."),
        Key::new("metadata", TREE, "Additional values, by name."),
    ],
    validators: &[],
    dependencies: &[],
    html: |_| None,
    required: &[&["url"]],
    send_resolved: true,
    min_interval: Millis(500),
    send: |message| Box::pin(send(message)),
    acknowledge: None,
    poll: None,
};

/// The API's limit of 512 KB, less a margin for the fields other than `alerts`.
const MAX_ALERTS_BYTES: usize = 400_000;

type Listed<'a> = &'a (Fingerprint, Alert);

/// Sends a large group in several requests, because an omitted alert would never page or never resolve.
async fn send(message: &RenderedMessage) -> SendResult {
    let (earlier, last) = batches(message);
    for batch in &earlier {
        post(message, batch).await?;
    }
    post(message, &last).await
}

/// Returns the full batches of alerts, and the last one.
fn batches(message: &RenderedMessage) -> (Vec<Vec<Listed<'_>>>, Vec<Listed<'_>>) {
    let max_alerts = webhook::max_alerts(message);
    let mut full = Vec::new();
    let mut batch = Vec::new();
    let mut bytes = 0;
    for alert in &message.notification.alerts {
        let size = webhook::alert_json(message, alert).to_string().len();
        if !batch.is_empty() && (batch.len() == max_alerts || bytes + size > MAX_ALERTS_BYTES) {
            full.push(std::mem::take(&mut batch));
            bytes = 0;
        }
        batch.push(alert);
        bytes += size;
    }
    (full, batch)
}

async fn post(message: &RenderedMessage, alerts: &[Listed<'_>]) -> SendResult {
    let mut body = webhook::body(message, alerts);
    body["version"] = json!("1");
    message.copy_settings(&["metadata"], &mut body);
    let mut request = message.request(Method::POST, message.text("url"));
    let token = message.text("alert_source_token").trim();
    if !token.is_empty() {
        request = request.bearer_auth(token);
    }
    ServiceReceipt::from_acceptance(&call(request.json(&body)).await?)
}
