//! Integration for Microsoft Teams, through a workflow URL. The workflow responds before it posts, so a failure to post
//! goes undetected.

use alerts::{AcknowledgementMode, Outcome};
use model::{Millis, kind::Key};
use serde_json::{Value, json};

use super::{Acknowledge, Kind, SEND_ACKNOWLEDGED, SendResult};
use crate::{
    RenderedMessage,
    declared::{CONTENT, URL, file},
    message::truncate,
    receipt::{NoReceipt, ServiceReceipt},
};

pub(super) const KIND: Kind = Kind {
    key: "msteamsv2_configs",
    about: "Messages in Microsoft Teams.",
    keys: &[
        Key::new("webhook_url", URL, "URL of the Teams workflow. Required."),
        file("webhook_url_file"),
        Key::new("title", CONTENT, "Title of the card.")
            .defaults_to(r#"{{ template "msteamsv2.default.title" . }}"#),
        Key::new("text", CONTENT, "Text of the card.")
            .defaults_to(r#"{{ template "msteamsv2.default.text" . }}"#),
        SEND_ACKNOWLEDGED,
    ],
    validators: &[],
    dependencies: &[],
    html: |_| None,
    required: &[&["webhook_url"]],
    send_resolved: true,
    min_interval: Millis(250),
    send: |post| Box::pin(send(post)),
    acknowledge: Some(Acknowledge {
        mode: AcknowledgementMode::Shows,
        send: |message| Box::pin(acknowledge(message)),
    }),
    poll: None,
};

async fn send(rendered_message: &RenderedMessage) -> SendResult {
    // Markdown is not interpreted in a `TextRun`.
    let block = |key: &str, mut run: Value| {
        run["wrap"] = json!(true);
        run["type"] = json!(if rendered_message.is_plain(key) { "TextRun" } else { "TextBlock" });
        if rendered_message.is_plain(key) {
            json!({"type": "RichTextBlock", "inlines": [run]})
        } else {
            run
        }
    };
    let colour = match rendered_message.is_firing() {
        true if matches!(rendered_message.severity(), "warning" | "info") => "Warning",
        true => "Attention",
        false if rendered_message.is_removal() => "Default",
        false => "Good",
    };
    let title = block(
        "title",
        json!({"text": truncate(rendered_message.text("title"), 1_000), "weight": "Bolder", "size": "Medium", "color": colour}),
    );
    // A message is limited to 28 KB, and JSON escaping may double the size of a text.
    let text = block(
        "text",
        json!({"text": format!("{}{}", rendered_message.notices(false), truncate(rendered_message.text("text"), 12_000))}),
    );
    let actions = Vec::from_iter(
        (!rendered_message.acknowledge_url.is_empty())
            .then(|| json!({"type": "Action.OpenUrl", "title": "Acknowledge", "url": rendered_message.acknowledge_url})),
    );
    post(rendered_message, &[title, text], &actions).await
}

async fn acknowledge(message: &RenderedMessage) -> SendResult {
    let run = json!({"type": "TextRun", "text": message.acknowledgement_text()});
    post(message, &[json!({"type": "RichTextBlock", "inlines": [run]})], &[]).await
}

async fn post(
    rendered_message: &RenderedMessage,
    blocks: &[Value],
    actions: &[Value],
) -> SendResult {
    let card = json!({"type": "AdaptiveCard", "version": "1.2", "body": blocks, "actions": actions, "msteams": {"width": "full"}});
    let body = json!({"type": "message", "attachments": [{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}]});
    let response = rendered_message.post("webhook_url", &body).await?.ensure_success()?;
    // Connectors report failures with status 200.
    if response.body.contains("HTTP error") {
        Err(Outcome::NotSent(response.summary(), None))
    } else {
        ServiceReceipt::from_status(&response, NoReceipt::TeamsWorkflow)
    }
}
