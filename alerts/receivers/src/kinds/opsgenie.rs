//! Opsgenie, and Jira Service Management, which has the same API under another `api_url`.

use std::time::Duration;

use alerts::Outcome;
use model::Millis;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};

use super::{Kind, Sent};
use crate::{
    Post, call,
    keys::{Key, Takes},
    post::{common, cut},
};

pub(super) const KIND: Kind = Kind {
    key: "opsgenie_configs",
    keys: &[
        Key::template("api_key", "")
            .file("api_key_file")
            .global("opsgenie_api_key", Some("opsgenie_api_key_file")),
        Key::new("api_url", Takes::Url)
            .or("https://api.opsgenie.com/")
            .global("opsgenie_api_url", None),
        Key::template("message", r#"{{ template "opsgenie.default.message" . }}"#),
        Key::template("description", r#"{{ template "opsgenie.default.description" . }}"#),
        Key::template("source", r#"{{ template "opsgenie.default.source" . }}"#),
        Key::template("entity", ""),
        Key::template("note", ""),
        Key::template("priority", ""),
        Key::template("tags", ""),
        Key::template("actions", ""),
        Key::new("details", Takes::Tree),
        Key::new("responders", Takes::Tree),
        // An alert that is open there keeps its first text.
        Key::new("update_alerts", Takes::Flag),
    ],
    needs: &[&["api_key"]],
    send_resolved: true,
    pace: Millis(100),
    send: |post| Box::pin(send(post)),
};

/// The pauses before each question what has become of a request, in milliseconds.
const PAUSES: [u64; 3] = [200, 600, 1_200];

fn request(post: &Post, method: Method, path: &str) -> RequestBuilder {
    post.request(method, &post.below("api_url", &format!("v2/alerts{path}")))
        .header("Authorization", format!("GenieKey {}", post.text("api_key")))
}

async fn send(post: &Post) -> Sent {
    if post.is_firing() || post.letter.is_late {
        processed(post, request(post, Method::POST, "").json(&alert(post))).await?;
    }
    if post.is_firing() {
        return Ok(());
    }
    let close = request(
        post,
        Method::POST,
        &format!("/{}/close?identifierType=alias", post.letter.group_id),
    );
    match processed(post, close.json(&json!({"source": post.text("source")}))).await {
        // Somebody has closed it there.
        Err(Outcome::Refused(why))
            if ["does not exist", "already closed", "no open alert"]
                .iter()
                .any(|said| why.contains(said)) =>
        {
            Ok(())
        }
        outcome => outcome,
    }
}

/// 202 says only that a request is queued. If its fate cannot be had, it counts as done.
async fn processed(post: &Post, queued: RequestBuilder) -> Sent {
    let answer = call(queued).await?.accepted()?.json();
    let Some(id) = answer["requestId"]
        .as_str()
        .filter(|id| id.chars().all(|found| found.is_ascii_alphanumeric() || found == '-'))
    else {
        return Ok(());
    };
    for pause in PAUSES {
        tokio::time::sleep(Duration::from_millis(pause)).await;
        let fate = call(
            request(post, Method::GET, &format!("/requests/{id}")).timeout(Duration::from_secs(1)),
        )
        .await;
        let fate = fate.map(|answer| answer.json()["data"].take()).unwrap_or_default();
        match fate["success"].as_bool() {
            Some(true) => break,
            Some(false) => {
                return Err(Outcome::Refused(format!(
                    "queued, and then refused: {:.200}",
                    fate["status"].as_str().unwrap_or_default()
                )));
            }
            None => {}
        }
    }
    Ok(())
}

fn alert(post: &Post) -> Value {
    let mut details = json!(common(&post.letter, |alert| &alert.labels));
    for (name, value) in post.value("details").as_object().into_iter().flatten() {
        details[name] = value.as_str().map_or_else(|| value.to_string(), str::to_owned).into();
    }
    let description = cut(&format!("{}{}", post.remarks(true), post.text("description")), 15_000);
    let mut body = json!({"alias": post.letter.group_id, "message": cut(post.text("message"), 130), "description": description, "details": details});
    post.copy(&["source", "entity", "note", "priority"], &mut body);
    body["responders"] = post.items("responders").flat_map(responders).collect();
    for key in ["tags", "actions"] {
        body[key] =
            post.text(key).split(',').map(str::trim).filter(|one| !one.is_empty()).collect();
    }
    body
}

/// Alertmanager's type `teams` is a list of names. One that names nobody is none.
fn responders(written: &Value) -> Vec<Value> {
    let names = written["name"]
        .as_str()
        .unwrap_or_default()
        .split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty());
    if written["type"] == "teams" {
        return names.map(|name| json!({"type": "team", "name": name})).collect();
    }
    let is_named = ["id", "name", "username"]
        .iter()
        .any(|key| written[key].as_str().is_some_and(|name| !name.is_empty()));
    Vec::from_iter(is_named.then(|| written.clone()))
}
