//! Integration for Rocket.Chat, through `chat.postMessage` with a personal access token.

use alerts::{AcknowledgementMode, BOOLEAN};
use model::{
    Millis,
    kind::{Key, SCALAR},
};
use reqwest::Method;
use serde_json::{Value, json};

use super::{Acknowledge, Kind, SEND_ACKNOWLEDGED, SendResult};
use crate::{
    RenderedMessage, call,
    declared::{CONTENT, TEMPLATE, TREE, URL, file},
    markup::{disable_group_mentions, escape_markdown},
    message::{truncate, truncate_before},
    receipt::ServiceReceipt,
};

pub(super) const KIND: Kind = Kind {
    key: "rocketchat_configs",
    about: "Messages in Rocket.Chat.",
    keys: &[
        Key::new("api_url", URL, "URL of the Rocket.Chat server.")
            .defaults_to("https://open.rocket.chat/")
            .global("rocketchat_api_url"),
        Key::new("token", SCALAR, "Personal access token. Required.").global("rocketchat_token"),
        file("token_file").global("rocketchat_token_file"),
        Key::new("token_id", SCALAR, "ID of the token's user. Required.")
            .global("rocketchat_token_id"),
        file("token_id_file").global("rocketchat_token_id_file"),
        Key::new("channel", TEMPLATE, "Channel or user to post to, such as `#alerts`."),
        Key::new("title", CONTENT, "Title of the attachment.")
            .defaults_to(r#"{{ template "rocketchat.default.title" . }}"#),
        Key::new("title_link", TEMPLATE, "Link of the title.")
            .defaults_to(r#"{{ template "rocketchat.default.titlelink" . }}"#),
        Key::new("text", CONTENT, "Text of the attachment.")
            .defaults_to(r#"{{ template "rocketchat.default.text" . }}"#),
        Key::new("message_text", TEMPLATE, "Text of the message itself, outside the attachment."),
        Key::new("color", TEMPLATE, "Color of the attachment.")
            .defaults_to(r#"{{ template "rocketchat.default.color" . }}"#),
        Key::new("emoji", TEMPLATE, "Emoji used as the sender's icon.")
            .defaults_to(r#"{{ template "rocketchat.default.emoji" . }}"#),
        Key::new("icon_url", TEMPLATE, "Image used as the sender's icon.")
            .defaults_to(r#"{{ template "rocketchat.default.iconurl" . }}"#),
        Key::new("image_url", TEMPLATE, "Image shown in the attachment."),
        Key::new("thumb_url", TEMPLATE, "Thumbnail shown in the attachment."),
        Key::new("fields", TREE, "Fields, each with `title`, `value` and `short`."),
        Key::new("short_fields", BOOLEAN, "Default for `short` in `fields`."),
        Key::new("actions", TREE, "Buttons, each with `text`, and `url` or `msg`."),
        SEND_ACKNOWLEDGED,
    ],
    validators: &[],
    dependencies: &[("token", "channel")],
    html: |_| None,
    required: &[&["token"], &["token_id"]],
    send_resolved: false,
    min_interval: Millis(1_000),
    send: |message| Box::pin(send(message)),
    acknowledge: Some(Acknowledge {
        mode: AcknowledgementMode::Shows,
        send: |message| Box::pin(acknowledge(message)),
    }),
    poll: None,
};

/// The default of the server's setting `Message_MaxAllowedSize`.
const MAX_TEXT_BYTES: usize = 5_000;
const MAX_TITLE_BYTES: usize = 1_024;

async fn send(message: &RenderedMessage) -> SendResult {
    let text = truncate(message.text("message_text"), MAX_TEXT_BYTES);
    post(message, json!({"text": text, "attachments": [attachment(message)]})).await
}

/// Uses an attachment, because a message's own text supports only some of Markdown's escapes.
async fn acknowledge(message: &RenderedMessage) -> SendResult {
    let text = escape_markdown(&message.acknowledgement_text());
    post(message, json!({"attachments": [{"text": text}]})).await
}

async fn post(message: &RenderedMessage, mut body: Value) -> SendResult {
    message.copy_settings(&["channel", "emoji"], &mut body);
    if !message.text("icon_url").is_empty() {
        body["avatar"] = json!(message.text("icon_url"));
    }
    let request = message
        .request(Method::POST, &message.url_with_path("api_url", "api/v1/chat.postMessage"))
        .header("X-Auth-Token", message.text("token").trim())
        .header("X-User-Id", message.text("token_id").trim());
    let response = call(request.json(&body)).await?;
    let receipt = ServiceReceipt::from_value(&response, "/success", true)?;
    Ok(receipt.with_id(response.id_at("/message/_id")))
}

fn attachment(message: &RenderedMessage) -> Value {
    let text = message.notices(false) + &message.markdown("text");
    let link = message.acknowledge_link(|url| format!("\n\n[Acknowledge]({url})"));
    let mut attachment = json!({
        "title": truncate(&disable_group_mentions(message.text("title")), MAX_TITLE_BYTES),
        "text": truncate_before(&text, &link, MAX_TEXT_BYTES),
    });
    message.copy_settings(&["title_link", "color", "image_url", "thumb_url"], &mut attachment);
    let is_short = json!(message.value("short_fields") == true);
    for (key, name, default) in
        [("fields", "short", is_short), ("actions", "type", json!("button"))]
    {
        let mut items: Vec<_> = message.items(key).filter_map(Value::as_object).cloned().collect();
        for item in &mut items {
            item.entry(name).or_insert_with(|| default.clone());
        }
        if !items.is_empty() {
            attachment[key] = json!(items);
        }
    }
    attachment
}
