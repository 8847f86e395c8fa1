//! Integration for Microsoft Teams, through a workflow URL. The workflow responds before it posts, so a failure to post
//! goes undetected.

use alerts::Outcome;
use model::{Millis, kind::Key};
use serde_json::{Value, json};

use super::{Kind, Sent};
use crate::{
    Post,
    declared::{CONTENT, URL, file},
    post::cut,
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
    ],
    checks: &[],
    partners: &[],
    html: |_| None,
    needs: &[&["webhook_url"]],
    send_resolved: true,
    pace: Millis(250),
    send: |post| Box::pin(send(post)),
};

async fn send(post: &Post) -> Sent {
    // Markdown is not interpreted in a `TextRun`.
    let block = |key: &str, mut run: Value| {
        run["wrap"] = json!(true);
        run["type"] = json!(if post.is_plain(key) { "TextRun" } else { "TextBlock" });
        if post.is_plain(key) { json!({"type": "RichTextBlock", "inlines": [run]}) } else { run }
    };
    let colour = match post.is_firing() {
        true => "Attention",
        false if post.is_removal() => "Default",
        false => "Good",
    };
    let title = block(
        "title",
        json!({"text": cut(post.text("title"), 1_000), "weight": "Bolder", "size": "Medium", "color": colour}),
    );
    // A message is limited to 28 KB, and JSON escaping may double the size of a text.
    let text = block(
        "text",
        json!({"text": format!("{}{}", post.remarks(false), cut(post.text("text"), 12_000))}),
    );
    let actions = Vec::from_iter(
        (!post.link.is_empty())
            .then(|| json!({"type": "Action.OpenUrl", "title": "Acknowledge", "url": post.link})),
    );
    let card = json!({"type": "AdaptiveCard", "version": "1.2", "body": [title, text], "actions": actions, "msteams": {"width": "full"}});
    let body = json!({"type": "message", "attachments": [{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}]});
    let answer = post.post("webhook_url", &body).await?.accepted()?;
    // Connectors report failures with status 200.
    if answer.body.contains("HTTP error") {
        Err(Outcome::NotSent(answer.told(), None))
    } else {
        Ok(())
    }
}
