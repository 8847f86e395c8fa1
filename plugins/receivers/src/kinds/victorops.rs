//! The REST endpoint of Splunk On-Call, formerly VictorOps. Each group is one incident there.

use alerts::{AcknowledgementMode, Outcome};
use model::{
    Millis,
    kind::{Key, SCALAR},
};
use reqwest::Method;
use serde_json::{Value, json};

use super::{Acknowledge, Kind, SEND_ACKNOWLEDGED, SendResult};
use crate::{
    RenderedMessage, call,
    declared::{CONTENT, NON_BLANK, TEMPLATE, TREE, URL, file},
    message::{truncate, truncate_before},
    receipt::ServiceReceipt,
};

pub(super) const KIND: Kind = Kind {
    key: "victorops_configs",
    about: "Incidents in Splunk On-Call (VictorOps).",
    keys: &[
        Key::new("api_key", SCALAR, "Key of the REST integration. Required.")
            .global("victorops_api_key"),
        file("api_key_file").global("victorops_api_key_file"),
        Key::new("api_url", URL, "URL of the REST endpoint, without the keys.")
            .defaults_to("https://alert.victorops.com/integrations/generic/20131114/alert/")
            .global("victorops_api_url"),
        Key::new("routing_key", TEMPLATE, "Routing key, which selects a team. Required."),
        Key::new("message_type", TEMPLATE, "CRITICAL, WARNING or INFO.").defaults_to("CRITICAL"),
        Key::new("entity_display_name", NON_BLANK, "Incident title.")
            .defaults_to(r#"{{ template "victorops.default.entity_display_name" . }}"#),
        Key::new("state_message", CONTENT, "Incident description.")
            .defaults_to(r#"{{ template "victorops.default.state_message" . }}"#),
        Key::new("monitoring_tool", TEMPLATE, "Name of the sender.")
            .defaults_to(r#"{{ template "victorops.default.monitoring_tool" . }}"#),
        Key::new("custom_fields", TREE, "Additional fields, by name."),
        SEND_ACKNOWLEDGED,
    ],
    validators: &[],
    dependencies: &[],
    html: |_| None,
    required: &[&["api_key"], &["routing_key"]],
    send_resolved: true,
    min_interval: Millis(500),
    send: |message| Box::pin(send(message)),
    acknowledge: Some(Acknowledge {
        mode: AcknowledgementMode::Stops,
        send: |message| Box::pin(acknowledge(message)),
    }),
    poll: None,
};

/// The limit of `state_message` in the glossary of incident fields.
const MAX_MESSAGE_BYTES: usize = 20_480;
const MAX_TITLE_BYTES: usize = 1_024;
const RECOVERY: &str = "RECOVERY";

async fn send(message: &RenderedMessage) -> SendResult {
    let key = message.notification.key();
    let written = message.text("message_type").trim().to_uppercase();
    // Any other value must still page.
    let firing = ["INFO", "WARNING"].into_iter().find(|known| *known == written);
    let firing = firing.unwrap_or("CRITICAL");
    // A recovery without an incident would leave no record of the outage.
    if message.notification.is_late {
        post(message, &event(message, firing, &key)).await?;
    }
    let message_type = if message.is_firing() { firing } else { RECOVERY };
    let receipt = post(message, &event(message, message_type, &key)).await?;
    for replaced in message.notification.replaced_keys() {
        post(message, &event(message, RECOVERY, &replaced)).await?;
    }
    Ok(receipt.with_id(Some(key)))
}

async fn acknowledge(message: &RenderedMessage) -> SendResult {
    let mut body = event(message, "ACKNOWLEDGEMENT", &message.notification.key());
    body["ack_author"] = json!(message.acknowledged_by());
    post(message, &body).await
}

/// Custom fields come first, so that they cannot replace the incident's key or state.
fn event(message: &RenderedMessage, message_type: &str, key: &str) -> Value {
    let custom = message.value("custom_fields").as_object();
    let mut body = Value::Object(custom.cloned().unwrap_or_default());
    let text = message.notices(true) + message.text("state_message");
    let link = message.acknowledge_link(|url| format!("\nAcknowledge: {url}"));
    body["message_type"] = json!(message_type);
    body["entity_id"] = json!(key);
    body["entity_display_name"] =
        json!(truncate(message.text("entity_display_name").trim(), MAX_TITLE_BYTES));
    body["state_message"] = json!(truncate_before(&text, &link, MAX_MESSAGE_BYTES));
    message.copy_settings(&["monitoring_tool"], &mut body);
    body
}

async fn post(message: &RenderedMessage, body: &Value) -> SendResult {
    let mut url = message.parse_url("api_url")?;
    // An HTTP URL always has a path.
    if let Ok(mut path) = url.path_segments_mut() {
        path.pop_if_empty().extend(["api_key", "routing_key"].map(|key| message.text(key).trim()));
    }
    let response = call(message.request(Method::POST, url.as_str()).json(body)).await?;
    let response = response.ensure_success()?;
    if response.json()["result"] == "failure" {
        return Err(Outcome::Refused(response.summary()));
    }
    ServiceReceipt::from_value(&response, "/result", "success")
}
