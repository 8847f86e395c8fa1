//! Slack, by an incoming webhook or by `chat.postMessage`.

use alerts::Outcome;
use model::Millis;
use reqwest::Method;
use serde_json::{Value, json};

use super::{Kind, Sent};
use crate::{
    Post, call,
    keys::{Key, Takes},
    post::cut,
};

pub(super) const KIND: Kind = Kind {
    key: "slack_configs",
    keys: &[
        Key::new("api_url", Takes::Url)
            .file("api_url_file")
            .global("slack_api_url", Some("slack_api_url_file")),
        Key::new("app_token", Takes::Text)
            .with("channel")
            .file("app_token_file")
            .global("slack_app_token", Some("slack_app_token_file")),
        Key::new("app_url", Takes::Url)
            .or("https://slack.com/api/chat.postMessage")
            .global("slack_app_url", None),
        Key::template("channel", ""),
        Key::template("username", r#"{{ template "slack.default.username" . }}"#),
        Key::template("color", r#"{{ template "slack.default.color" . }}"#),
        Key::template("title", r#"{{ template "slack.default.title" . }}"#).content(),
        Key::template("title_link", r#"{{ template "slack.default.titlelink" . }}"#),
        Key::template("pretext", r#"{{ template "slack.default.pretext" . }}"#),
        Key::template("text", r#"{{ template "slack.default.text" . }}"#).content(),
        Key::template("message_text", ""),
        Key::template("footer", r#"{{ template "slack.default.footer" . }}"#),
        Key::template("fallback", r#"{{ template "slack.default.fallback" . }}"#).content(),
        Key::template("callback_id", r#"{{ template "slack.default.callbackid" . }}"#),
        Key::template("icon_emoji", r#"{{ template "slack.default.iconemoji" . }}"#),
        Key::template("icon_url", r#"{{ template "slack.default.iconurl" . }}"#),
        Key::template("image_url", ""),
        Key::template("thumb_url", ""),
        Key::new("fields", Takes::Tree),
        Key::new("actions", Takes::Tree),
        Key::new("mrkdwn_in", Takes::Tree),
        Key::new("short_fields", Takes::Flag),
        Key::new("link_names", Takes::Flag),
    ],
    needs: &[&["api_url", "app_token"]],
    send_resolved: false,
    pace: Millis(1_000),
    send: |post| Box::pin(send(post)),
};

/// Errors of the API that pass.
const PASSING: [&str; 4] =
    ["ratelimited", "rate_limited", "service_unavailable", "request_timeout"];

async fn send(post: &Post) -> Sent {
    // A receiver's own address comes before a token of `global`.
    let has_token =
        !post.text("app_token").is_empty() && (post.is_own("app_token") || !post.is_own("api_url"));
    let request = if has_token {
        post.request(Method::POST, post.text("app_url")).bearer_auth(post.text("app_token"))
    } else {
        post.request(Method::POST, post.text("api_url"))
    };
    let answer = call(request.json(&body(post))).await?.accepted()?;
    let said = answer.json();
    match said["error"].as_str() {
        // Servers that speak Slack's form may say nothing.
        _ if said["ok"] == true || matches!(answer.body.trim(), "ok" | "") => Ok(()),
        Some(error) if PASSING.contains(&error) => {
            Err(Outcome::NotSent(answer.told(), answer.retry_after))
        }
        Some("internal_error" | "fatal_error") => Err(Outcome::Unknown(answer.told())),
        _ => Err(Outcome::Refused(answer.told())),
    }
}

fn body(post: &Post) -> Value {
    let text = |key: &str, most| {
        let text = cut(post.text(key), most);
        if post.is_plain(key) {
            text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
        } else {
            text
        }
    };
    let link =
        if post.link.is_empty() { String::new() } else { format!("\n<{}|Acknowledge>", post.link) };
    let mut attachment = json!({
        "title": text("title", 1_024),
        "fallback": text("fallback", 1_024),
        "text": format!("{}{}{link}", post.remarks(false), text("text", 7_000)),
        "mrkdwn_in": if post.is_plain("text") { json!([]) } else { json!(["fallback", "pretext", "text"]) },
    });
    post.copy(
        &[
            "color",
            "title_link",
            "pretext",
            "footer",
            "callback_id",
            "image_url",
            "thumb_url",
            "fields",
            "actions",
            "mrkdwn_in",
        ],
        &mut attachment,
    );
    for field in attachment
        .get_mut("fields")
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
        .filter_map(Value::as_object_mut)
    {
        field.entry("short").or_insert(json!(post.value("short_fields") == true));
    }
    let mut body = json!({"text": post.text("message_text"), "attachments": [attachment]});
    post.copy(&["channel", "username", "icon_emoji", "icon_url", "link_names"], &mut body);
    body
}
