//! PagerDuty's Events API, version 2. A group is one incident there.

use alerts::Outcome;
use model::Millis;
use serde_json::{Value, json};

use super::{Kind, Sent, TEXT};
use crate::{
    Post,
    keys::{Key, Takes},
    post::cut,
};

pub(super) const KIND: Kind = Kind {
    key: "pagerduty_configs",
    keys: &[
        Key::template("routing_key", "").file("routing_key_file"),
        Key::template("service_key", "").file("service_key_file"),
        Key::new("url", Takes::Url)
            .or("https://events.pagerduty.com/v2/enqueue")
            .global("pagerduty_url", None),
        Key::template("description", r#"{{ template "pagerduty.default.description" . }}"#),
        Key::template("client", r#"{{ template "pagerduty.default.client" . }}"#),
        Key::template("client_url", r#"{{ template "pagerduty.default.clientURL" . }}"#),
        Key::template("source", "Bellwether"),
        Key::template("text", TEXT),
        Key::template("severity", ""),
        Key::template("class", ""),
        Key::template("component", ""),
        Key::template("group", ""),
        Key::new("details", Takes::Tree),
        Key::new("images", Takes::Tree),
        Key::new("links", Takes::Tree),
    ],
    needs: &[&["routing_key", "service_key"]],
    send_resolved: true,
    pace: Millis(500),
    send: |post| Box::pin(send(post)),
};

async fn send(post: &Post) -> Sent {
    // It drops the resolve of what it does not know.
    if post.is_firing() || post.letter.is_late {
        event(post, "trigger").await?;
    }
    if post.is_firing() { Ok(()) } else { event(post, "resolve").await }
}

async fn event(post: &Post, action: &str) -> Sent {
    let mut details =
        json!({"alerts": format!("{}{}", post.remarks(true), cut(post.text("text"), 100_000))});
    for (name, value) in post.value("details").as_object().into_iter().flatten() {
        details[name] =
            value.as_str().map_or_else(|| value.clone(), |text| cut(text, 20_000).into());
    }
    let named = Some(post.text("severity"))
        .filter(|named| ["critical", "error", "warning", "info"].contains(named));
    let severity =
        if post.letter.is_late { "info" } else { named.unwrap_or_else(|| post.severity()) };
    let mut payload = json!({"summary": cut(post.text("description"), 1_024), "severity": severity, "custom_details": details});
    post.copy(&["source", "class", "component", "group"], &mut payload);
    let mut body =
        json!({"event_action": action, "dedup_key": post.letter.group_id, "payload": payload});
    body["routing_key"] = json!(post.text("service_key"));
    post.copy(&["routing_key", "client", "client_url"], &mut body);
    // One without an address, such as a runbook that an alert lacks, has the whole event refused.
    for (key, address) in [("links", "href"), ("images", "src")] {
        body[key] = post
            .items(key)
            .filter(|one| one[address].as_str().is_some_and(|url| !url.is_empty()))
            .cloned()
            .collect();
    }
    let answer = post.post("url", &body).await?.accepted()?;
    match &answer.json()["status"] {
        Value::String(status) if status != "success" => Err(Outcome::Refused(answer.told())),
        _ => Ok(()),
    }
}
