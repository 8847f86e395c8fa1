//! Integration for Webex, through a bot whose token is in `http_config.authorization`.

use alerts::AcknowledgementMode;
use model::{Millis, kind::Key};
use serde_json::{Value, json};

use super::{Acknowledge, Kind, SEND_ACKNOWLEDGED, SendResult};
use crate::{
    RenderedMessage,
    declared::{NON_BLANK, TEMPLATE, URL},
    message::truncate_before,
    receipt::ServiceReceipt,
};

pub(super) const KIND: Kind = Kind {
    key: "webex_configs",
    about: "Messages in Webex. The bot's token is `http_config.authorization.credentials`.",
    keys: &[
        Key::new("api_url", URL, "URL of the Messages API.")
            .defaults_to("https://webexapis.com/v1/messages")
            .global("webex_api_url"),
        Key::new("room_id", TEMPLATE, "ID of the space to post to. Required."),
        Key::new("message", NON_BLANK, "Text of the message, as Markdown.")
            .defaults_to(r#"{{ template "webex.default.message" . }}"#),
        SEND_ACKNOWLEDGED,
    ],
    validators: &[],
    dependencies: &[],
    html: |_| None,
    required: &[&["room_id"]],
    send_resolved: true,
    min_interval: Millis(200),
    send: |message| Box::pin(send(message)),
    acknowledge: Some(Acknowledge {
        mode: AcknowledgementMode::Shows,
        send: |message| Box::pin(acknowledge(message)),
    }),
    poll: None,
};

/// The limit of the API's "Create a Message".
const MAX_MESSAGE_BYTES: usize = 7_439;

async fn send(message: &RenderedMessage) -> SendResult {
    let mut text = message.notices(false) + &message.markdown("message");
    if message.is_plain("message") {
        // Markdown joins lines that do not end with two spaces.
        text = text.replace('\n', "  \n");
    }
    let link = message.acknowledge_link(|url| format!("\n\n[Acknowledge]({url})"));
    post(message, json!({"markdown": truncate_before(&text, &link, MAX_MESSAGE_BYTES)})).await
}

async fn acknowledge(message: &RenderedMessage) -> SendResult {
    let mut body = json!({"text": message.acknowledgement_text()});
    if let Some(parent) = &message.notification.service.id {
        body["parentId"] = json!(parent);
    }
    post(message, body).await
}

async fn post(message: &RenderedMessage, mut body: Value) -> SendResult {
    body["roomId"] = json!(message.text("room_id").trim());
    ServiceReceipt::from_id(&message.post("api_url", &body).await?, "/id")
}
