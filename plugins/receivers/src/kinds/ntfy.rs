//! Integration for ntfy. Each notification of a group replaces the previous one.

use model::{Millis, kind::Key};
use reqwest::Method;
use serde_json::json;

use super::{Kind, SUBJECT, SendResult, TEXT};
use crate::{
    RenderedMessage, call,
    check::expect,
    declared::{CONTENT, NON_BLANK, TEMPLATE, URL, file},
    http::retry_delay,
    message::truncate,
    receipt::ServiceReceipt,
};

pub(super) const KIND: Kind = Kind {
    key: "ntfy_configs",
    about: "Push notifications through ntfy.",
    keys: &[
        Key::new("url", URL, "URL of the ntfy server.").defaults_to("https://ntfy.sh"),
        Key::new("topic", TEMPLATE, "Topic to publish to. Required."),
        file("topic_file"),
        Key::new("title", CONTENT, "Notification title.").defaults_to(SUBJECT),
        Key::new("message", NON_BLANK, "Notification text.").defaults_to(TEXT),
    ],
    validators: &[("topic", check_topic)],
    dependencies: &[],
    html: |_| None,
    required: &[&["topic"]],
    send_resolved: true,
    min_interval: Millis(100),
    send: |post| Box::pin(send(post)),
    acknowledge: None,
    poll: None,
};

fn check_topic(topic: &str) -> Result<(), String> {
    let is_allowed = |found: char| found.is_ascii_alphanumeric() || matches!(found, '-' | '_');
    expect(
        topic.len() <= 64 && topic.chars().all(is_allowed),
        "a topic of at most 64 letters, digits, `-` and `_`",
    )
}

async fn send(rendered_message: &RenderedMessage) -> SendResult {
    let (priority, tag) = match rendered_message.severity() {
        _ if rendered_message.is_removal() => (2, "heavy_minus_sign"),
        _ if !rendered_message.is_firing() => (2, "white_check_mark"),
        "critical" => (5, "rotating_light"),
        _ => (3, "warning"),
    };
    // A repeat is marked despite its sequence id, which servers before 2.16 ignore.
    let body = json!({
        "topic": rendered_message.text("topic").trim(),
        "sequence_id": rendered_message.notification.group_id,
        "title": truncate(rendered_message.text("title"), 250),
        "message": truncate(&format!("{}{}", rendered_message.notices(false), rendered_message.text("message")), 3_500),
        "priority": priority,
        "tags": [tag],
        "actions": Vec::from_iter((!rendered_message.acknowledge_url.is_empty()).then(|| json!({"action": "view", "label": "Acknowledge", "url": rendered_message.acknowledge_url}))),
    });
    let mut response = call(
        rendered_message
            .request(Method::POST, rendered_message.text("url"))
            .header("X-Sequence-ID", &rendered_message.notification.group_id)
            .json(&body),
    )
    .await?;
    // Error codes for the request rate limit and the daily quota.
    let rate_limit = [(42_901, 5), (42_908, 3_600)]
        .into_iter()
        .find(|(code, _)| response.json()["code"] == *code);
    response.retry_after =
        rate_limit.map(|(_, seconds)| retry_delay(seconds)).or(response.retry_after);
    ServiceReceipt::from_id(&response, "/id")
}
