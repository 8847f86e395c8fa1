//! Integration for Opsgenie, and for Jira Service Management, which has the same API under another `api_url`.
//!
//! Creating an alert whose alias is open only increments its count, so text and priority are updated by separate
//! requests.

use std::time::Duration;

use alerts::{AcknowledgementMode, BOOLEAN, Outcome, Polling, Progress};
use model::{Millis, kind::Key};
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use tracing::warn;

use super::{
    Acknowledge, Kind, POLL_ACKNOWLEDGED, Poll, PollResult, SEND_ACKNOWLEDGED, SendResult,
    no_status,
};
use crate::{
    RenderedMessage,
    acknowledgement::acknowledged_at,
    call,
    check::expect,
    declared::{CONTENT, NON_BLANK, TEMPLATE, TREE, URL, file},
    markup::disable_tags,
    message::{common, truncate},
    receipt::ServiceReceipt,
};

pub(super) const KIND: Kind = Kind {
    key: "opsgenie_configs",
    about: "Alerts in Opsgenie or Jira Service Management.",
    keys: &[
        Key::new("api_key", TEMPLATE, "API key of the Opsgenie integration. Required.")
            .global("opsgenie_api_key"),
        file("api_key_file").global("opsgenie_api_key_file"),
        Key::new("api_url", URL, "Base URL of the Opsgenie API.")
            .defaults_to("https://api.opsgenie.com/")
            .global("opsgenie_api_url"),
        Key::new("message", NON_BLANK, "Alert title, truncated to 130 bytes.")
            .defaults_to(r#"{{ template "opsgenie.default.message" . }}"#),
        Key::new("description", CONTENT, "Alert description.")
            .defaults_to(r#"{{ template "opsgenie.default.description" . }}"#),
        Key::new("source", TEMPLATE, "Source of the alert.")
            .defaults_to(r#"{{ template "opsgenie.default.source" . }}"#),
        Key::new("entity", TEMPLATE, "Entity that the alert is about."),
        Key::new("note", TEMPLATE, "Note added to the alert."),
        Key::new("priority", TEMPLATE, "P1 to P5. By default it depends on the alert's severity."),
        Key::new("tags", TEMPLATE, "Tags, separated by commas."),
        Key::new("actions", TEMPLATE, "Custom actions, separated by commas."),
        Key::new("details", TREE, "Additional properties, by name."),
        Key::new("responders", TREE, "Teams, users, escalations or schedules to notify."),
        Key::new(
            "update_alerts",
            BOOLEAN,
            "Update the message and description of an open alert. `false` keeps the first text.",
        ),
        SEND_ACKNOWLEDGED,
        POLL_ACKNOWLEDGED,
    ],
    validators: &[("priority", |text| {
        expect(
            priority(text).is_some(),
            "P1, P2, P3, P4 or P5; the default priority is sent instead",
        )
    })],
    dependencies: &[],
    html: |_| None,
    required: &[&["api_key"]],
    send_resolved: true,
    min_interval: Millis(100),
    send: |post| Box::pin(send(post)),
    acknowledge: Some(Acknowledge {
        mode: AcknowledgementMode::Stops,
        send: |message| Box::pin(acknowledge(message)),
    }),
    poll: Some(Poll {
        polling: Polling::Acknowledgement,
        is_enabled: |table| table.value("poll_acknowledged"),
        read: |message| Box::pin(poll(message)),
    }),
};

/// Delays before each poll of a request's status, in milliseconds.
const POLL_DELAYS_MS: [u64; 3] = [200, 600, 1_200];
/// Phrases with which Opsgenie rejects a request about an alert that someone has closed there.
const NOT_OPEN: [&str; 3] = ["does not exist", "already closed", "no open alert"];

fn request(rendered_message: &RenderedMessage, method: Method, path: &str) -> RequestBuilder {
    rendered_message
        .request(method, &rendered_message.url_with_path("api_url", &format!("v2/alerts{path}")))
        .header("Authorization", format!("GenieKey {}", rendered_message.text("api_key").trim()))
}

async fn send(message: &RenderedMessage) -> SendResult {
    let alias = message.notification.key();
    let receipt = if message.is_firing() {
        create_or_update(message, &alias).await?
    } else {
        if message.notification.is_late {
            let create = request(message, Method::POST, "").json(&alert(message));
            send_and_poll(message, create, &[]).await?;
        }
        close(message, &alias).await?
    };
    for replaced in message.notification.replaced_keys() {
        close(message, &replaced).await?;
    }
    Ok(receipt)
}

async fn close(message: &RenderedMessage, alias: &str) -> SendResult {
    let close = request(message, Method::POST, &format!("/{alias}/close?identifierType=alias"));
    let body = json!({"source": truncate(message.text("source"), 100)});
    send_and_poll(message, close.json(&body), &NOT_OPEN).await
}

async fn acknowledge(message: &RenderedMessage) -> SendResult {
    let path = format!("/{}/acknowledge?identifierType=alias", message.notification.key());
    let body =
        json!({"user": message.acknowledged_by(), "source": truncate(message.text("source"), 100)});
    let harmless = [&NOT_OPEN[..], &["already acknowledged"][..]].concat();
    send_and_poll(message, request(message, Method::POST, &path).json(&body), &harmless).await
}

async fn poll(message: &RenderedMessage) -> PollResult {
    let path = format!("/{}?identifierType=alias", message.notification.key());
    let response = call(request(message, Method::GET, &path)).await?;
    // Someone has closed it, and the next notification opens it again.
    if response.status == 404 {
        return Ok(Progress::Pending);
    }
    response.check_status()?;
    let open = &response.json()["data"];
    match open["acknowledged"].as_bool() {
        Some(true) if open["status"] != "closed" => {
            Ok(acknowledged_at("Opsgenie", open["report"]["acknowledgedBy"].as_str()))
        }
        Some(_) => Ok(Progress::Pending),
        None => Err(no_status(&response)),
    }
}

async fn create_or_update(rendered_message: &RenderedMessage, alias: &str) -> SendResult {
    let alert = alert(rendered_message);
    // A failed lookup must not prevent the page.
    let lookup = request(rendered_message, Method::GET, &format!("/{alias}?identifierType=alias"));
    let found = call(lookup.timeout(Duration::from_secs(1))).await.ok();
    // Create it even if it was open: a user may have closed it since the lookup.
    let create = request(rendered_message, Method::POST, "").json(&alert);
    let receipt = send_and_poll(rendered_message, create, &[]).await?;
    let open = found.as_ref().map(|found| found.json()["data"].take()).unwrap_or_default();
    if found.is_some_and(|found| found.status == 404) || open["status"] == "closed" {
        return Ok(receipt);
    }
    for field in outdated(rendered_message, &alert, &open) {
        let update = request(
            rendered_message,
            Method::PUT,
            &format!("/{alias}/{field}?identifierType=alias"),
        );
        match call(update.json(&json!({field: alert[field]}))).await?.ensure_success() {
            // The alert exists, and a retry would be rejected too.
            Err(Outcome::Refused(reason)) => {
                let channel = &rendered_message.integration.channel.name;
                warn!(
                    channel,
                    field,
                    reason,
                    "Opsgenie rejected the update of an open alert; check that the API key may update alerts"
                );
            }
            outcome => drop(outcome?),
        }
    }
    Ok(receipt)
}

/// Returns the fields to update. If the open alert could not be read, returns only those that the configuration
/// requests.
fn outdated(rendered_message: &RenderedMessage, alert: &Value, open: &Value) -> Vec<&'static str> {
    let is_known = open["message"].is_string();
    let is_raised = match (alert["priority"].as_str(), open["priority"].as_str()) {
        // P1 is the highest. A priority is never lowered: a responder may have raised it.
        (Some(new), Some(old)) => new < old,
        (Some(_), None) => {
            is_known
                || priority(rendered_message.text("priority")).is_some()
                || rendered_message.value("update_alerts") == true
        }
        (None, _) => false,
    };
    let updates_text = rendered_message.value("update_alerts").as_bool().unwrap_or(is_known);
    let texts = ["message", "description"]
        .into_iter()
        .filter(|field| updates_text && alert[field] != open[field] && alert[field] != "");
    is_raised.then_some("priority").into_iter().chain(texts).collect()
}

/// Opsgenie rejects an alert with any other priority.
fn priority(text: &str) -> Option<&'static str> {
    ["P1", "P2", "P3", "P4", "P5"].into_iter().find(|known| text.trim().eq_ignore_ascii_case(known))
}

/// Sends a request and polls its status, because 202 only means "queued". It counts as successful if the status is
/// unavailable, or if it is rejected with one of the `harmless` phrases.
async fn send_and_poll(
    rendered_message: &RenderedMessage,
    queued: RequestBuilder,
    harmless: &[&str],
) -> SendResult {
    let response = call(queued).await?;
    if let Some(receipt) = ServiceReceipt::from_rejection(&response, harmless) {
        return Ok(receipt);
    }
    let is_valid = |id: &String| id.chars().all(|one| one.is_ascii_alphanumeric() || one == '-');
    let Some(id) = response.id_at("/requestId").filter(is_valid) else {
        return ServiceReceipt::from_value(&response, "/result", "Request will be processed");
    };
    // The alias stays the same for all requests about an alert.
    let alias = rendered_message.notification.key();
    let receipt = ServiceReceipt::from_id(&response, "/requestId")?.with_id(Some(alias));
    for pause in POLL_DELAYS_MS {
        tokio::time::sleep(Duration::from_millis(pause)).await;
        let status = call(
            request(rendered_message, Method::GET, &format!("/requests/{id}"))
                .timeout(Duration::from_secs(1)),
        )
        .await;
        let status = status.map(|response| response.json()["data"].take()).unwrap_or_default();
        let text = status["status"].as_str().unwrap_or_default();
        match status["success"].as_bool() {
            Some(true) => break,
            Some(false) if harmless.iter().any(|phrase| text.contains(phrase)) => break,
            Some(false) => {
                return Err(Outcome::Refused(format!(
                    "queued, and then rejected: {:.200}",
                    client::scrub::redact(text)
                )));
            }
            None => {}
        }
    }
    Ok(receipt)
}

/// The limits are those of the Alert API's "Create Alert".
fn alert(rendered_message: &RenderedMessage) -> Value {
    let mut description = rendered_message.notices(true) + rendered_message.text("description");
    if rendered_message.is_plain("description") {
        description = disable_tags(&description);
    }
    let mut body = json!({
        "alias": rendered_message.notification.key(),
        "message": truncate(rendered_message.text("message").trim(), 130),
        "description": truncate(description.trim(), 15_000),
        "details": details(rendered_message),
        "responders": rendered_message.items("responders").flat_map(responders).take(50).collect::<Value>(),
    });
    for (key, max) in [("source", 100), ("entity", 512), ("note", 25_000)] {
        if !rendered_message.text(key).is_empty() {
            body[key] = truncate(rendered_message.text(key), max).into();
        }
    }
    // Opsgenie's default is P3.
    let default =
        (rendered_message.is_firing() && rendered_message.severity() == "critical").then_some("P1");
    if let Some(priority) = priority(rendered_message.text("priority")).or(default) {
        body["priority"] = priority.into();
    }
    for (key, max) in [("tags", 20), ("actions", 10)] {
        let all =
            rendered_message.text(key).split(',').map(str::trim).filter(|one| !one.is_empty());
        body[key] = all.take(max).map(|one| format!("{one:.50}")).collect();
    }
    body
}

/// Returns the common labels and the custom details, in at most 8,000 bytes. Long values are truncated first.
fn details(rendered_message: &RenderedMessage) -> Value {
    let mut all = common(&rendered_message.notification, |alert| &alert.labels);
    for (name, value) in rendered_message.value("details").as_object().into_iter().flatten() {
        all.insert(name.clone(), value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    }
    let mut all = Vec::from_iter(all);
    all.sort_by_key(|(name, value)| name.len() + value.len());
    let mut left = 8_000_usize;
    let fitted = all.into_iter().map_while(|(name, value)| {
        let value = truncate(&value, left.checked_sub(name.len()).filter(|max| *max >= "…".len())?);
        left -= name.len() + value.len();
        Some((name, value))
    });
    fitted.collect()
}

/// Expands Alertmanager's type `teams`, which is a list of names. Drops a responder without an id or name.
fn responders(written: &Value) -> Vec<Value> {
    let names = written["name"]
        .as_str()
        .unwrap_or_default()
        .split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty());
    if written["type"] == "teams" {
        return names.map(|name| json!({"type": "team", "name": name})).collect();
    }
    let is_named = ["id", "name", "username"]
        .iter()
        .any(|key| written[key].as_str().is_some_and(|name| !name.is_empty()));
    Vec::from_iter(is_named.then(|| written.clone()))
}
