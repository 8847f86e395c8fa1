//! Integration for ntfy. Each notification of a group replaces the previous one.

use model::{Millis, kind::Key};
use reqwest::Method;
use serde_json::json;

use super::{Kind, SUBJECT, Sent, TEXT};
use crate::{
    Post, call,
    check::expect,
    declared::{CONTENT, NON_BLANK, TEMPLATE, URL, file},
    http::wait,
    post::cut,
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
    checks: &[("topic", check_topic)],
    partners: &[],
    html: |_| None,
    needs: &[&["topic"]],
    send_resolved: true,
    pace: Millis(100),
    send: |post| Box::pin(send(post)),
};

fn check_topic(topic: &str) -> Result<(), String> {
    let is_allowed = |found: char| found.is_ascii_alphanumeric() || matches!(found, '-' | '_');
    expect(
        topic.len() <= 64 && topic.chars().all(is_allowed),
        "a topic of at most 64 letters, digits, `-` and `_`",
    )
}

async fn send(post: &Post) -> Sent {
    let (priority, tag) = match post.severity() {
        _ if post.is_removal() => (2, "heavy_minus_sign"),
        _ if !post.is_firing() => (2, "white_check_mark"),
        "critical" => (5, "rotating_light"),
        _ => (3, "warning"),
    };
    let body = json!({
        "topic": post.text("topic").trim(),
        "sequence_id": post.letter.group_id,
        "title": cut(post.text("title"), 250),
        "message": cut(&format!("{}{}", post.remarks(true), post.text("message")), 3_500),
        "priority": priority,
        "tags": [tag],
        "actions": Vec::from_iter((!post.link.is_empty()).then(|| json!({"action": "view", "label": "Acknowledge", "url": post.link}))),
    });
    let mut answer = call(
        post.request(Method::POST, post.text("url"))
            .header("X-Sequence-ID", &post.letter.group_id)
            .json(&body),
    )
    .await?;
    // Error codes for the request rate limit and the daily quota.
    let asked =
        [(42_901, 5), (42_908, 3_600)].into_iter().find(|(code, _)| answer.json()["code"] == *code);
    answer.retry_after = asked.map(|(_, seconds)| wait(seconds)).or(answer.retry_after);
    answer.accepted().map(drop)
}
