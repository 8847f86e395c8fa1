//! Telegram's `sendMessage`.

use alerts::{BOOLEAN, Outcome};
use model::{
    Millis,
    kind::{Key, SCALAR, Takes},
};
use reqwest::Method;
use serde_json::json;

use super::{Kind, Sent};
use crate::{
    Post, call,
    check::expect,
    declared::{INTEGER, NON_BLANK, URL, file},
    http::{Answer, wait},
    post::cut,
};

pub(super) const KIND: Kind = Kind {
    key: "telegram_configs",
    about: "Messages in Telegram.",
    keys: &[
        Key::new("api_url", URL, "Base URL of the Telegram Bot API.")
            .defaults_to("https://api.telegram.org")
            .global("telegram_api_url"),
        Key::new("bot_token", SCALAR, "Token of the Telegram bot. Required.")
            .global("telegram_bot_token"),
        file("bot_token_file").global("telegram_bot_token_file"),
        Key::new("chat_id", INTEGER, "Chat to post to. Required."),
        file("chat_id_file"),
        Key::new("message_thread_id", INTEGER, "Topic within the chat."),
        Key::new("message", NON_BLANK, "Message text.")
            .defaults_to(r#"{{ template "telegram.default.message" . }}"#),
        Key::new("disable_notifications", BOOLEAN, "Deliver the message silently."),
        Key::new(
            "parse_mode",
            Takes::OneOf("parse mode", &["HTML", "Markdown", "MarkdownV2", ""]),
            "Markup of `message`; `''` means plain text.",
        )
        .defaults_to("HTML"),
    ],
    checks: &[("chat_id", |id| {
        expect(id.parse::<i64>().is_ok() || id.starts_with('@'), "a chat id, such as -1001234")
    })],
    partners: &[],
    html: |table| (table.value::<String>("parse_mode") == "HTML").then_some("message"),
    needs: &[&["bot_token"], &["chat_id"]],
    send_resolved: true,
    pace: Millis(1_000),
    send: |post| Box::pin(send(post)),
};

async fn send(post: &Post) -> Sent {
    let mode = Some(post.text("parse_mode"))
        .filter(|mode| *mode == "HTML" || !mode.is_empty() && !post.is_plain("message"));
    let mut answer = message(post, mode).await?;
    // Invalid or truncated markup must not prevent delivery.
    if answer.status == 400 && answer.body.contains("parse entities") {
        answer = message(post, None).await?;
    }
    let said = answer.json();
    answer.retry_after =
        said["parameters"]["retry_after"].as_u64().map(wait).or(answer.retry_after);
    let answer = answer.accepted()?;
    if said["ok"] == true {
        Ok(())
    } else {
        Err(Outcome::NotSent(answer.told(), answer.retry_after))
    }
}

async fn message(post: &Post, mode: Option<&str>) -> Result<Answer, Outcome> {
    let link =
        if post.link.is_empty() { String::new() } else { format!("\nAcknowledge: {}", post.link) };
    let [remarks, link] = [post.remarks(false), link].map(|text| match mode {
        Some("MarkdownV2") => text
            .chars()
            .flat_map(|found| {
                found.is_ascii_punctuation().then_some('\\').into_iter().chain([found])
            })
            .collect(),
        _ => text,
    });
    let text = cut(
        &format!("{remarks}{}", post.text("message")),
        4_096_usize.saturating_sub(link.len()).max(100),
    ) + &link;
    let is_quiet = post.value("disable_notifications") == true;
    let mut body = json!({"text": text, "disable_notification": is_quiet, "disable_web_page_preview": true, "parse_mode": mode.unwrap_or_default()});
    post.copy(&["chat_id", "message_thread_id"], &mut body);
    call(
        post.request(
            Method::POST,
            &post.below("api_url", &format!("bot{}/sendMessage", post.text("bot_token"))),
        )
        .json(&body),
    )
    .await
}
