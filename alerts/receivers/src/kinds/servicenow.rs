//! ServiceNow's Table API. A group is one incident there, found again by `correlation_id`.

use alerts::Outcome;
use model::Millis;
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};

use super::{Kind, SUBJECT, Sent, TEXT};
use crate::{
    Post, call,
    keys::{Key, Takes},
    post::cut,
};

pub(super) const KIND: Kind = Kind {
    key: "servicenow_configs",
    keys: &[
        Key::new("url", Takes::Url),
        Key::template("short_description", SUBJECT),
        Key::template("description", TEXT),
        Key::new("fields", Takes::Tree),
        Key::template("resolved_state", "6"),
        Key::template("close_code", "Resolved by caller"),
    ],
    needs: &[&["url"]],
    send_resolved: true,
    pace: Millis(100),
    send: |post| Box::pin(send(post)),
};

const TABLE: &str = "api/now/table/incident";

async fn send(post: &Post) -> Sent {
    let (table, text) = (
        post.below("url", TABLE),
        cut(&format!("{}{}", post.remarks(true), post.text("description")), 4_000),
    );
    let query = [
        ("sysparm_query", &*format!("correlation_id={}^active=true", post.letter.group_id)),
        ("sysparm_fields", "sys_id"),
        ("sysparm_limit", "1"),
    ];
    let found = result(post.request(Method::GET, &table).query(&query)).await.map_err(|outcome| {
        match outcome {
            // A question changes nothing.
            Outcome::Unknown(why) => Outcome::NotSent(why, None),
            other => other,
        }
    });
    let mut known = id(&found?[0]);
    if known.is_none() && (post.is_firing() || post.letter.is_late) {
        let mut incident = post.value("fields").as_object().cloned().unwrap_or_default();
        incident.entry("urgency").or_insert(json!(if post.severity() == "critical" {
            "1"
        } else {
            "2"
        }));
        let own = [
            ("correlation_id", &post.letter.group_id),
            ("short_description", &cut(post.text("short_description"), 160)),
            ("description", &text),
        ];
        incident.extend(own.map(|(name, value)| (name.to_owned(), json!(value))));
        known = id(&result(post.request(Method::POST, &table).json(&incident)).await?)
            .filter(|_| !post.is_firing());
    }
    let Some(known) = known else { return Ok(()) };
    let change = if post.is_firing() {
        json!({"description": text})
    } else {
        json!({"state": post.text("resolved_state"), "close_code": post.text("close_code"), "close_notes": text})
    };
    result(post.request(Method::PATCH, &format!("{table}/{known}")).json(&change)).await.map(drop)
}

fn id(record: &Value) -> Option<String> {
    record["sys_id"].as_str().filter(|id| id.chars().all(char::is_alphanumeric)).map(str::to_owned)
}

/// An instance that hibernates answers 200 with a page.
async fn result(request: RequestBuilder) -> Result<Value, Outcome> {
    let answer = call(request.header("Accept", "application/json")).await?.accepted()?;
    answer.json().get("result").cloned().ok_or_else(|| Outcome::NotSent(answer.told(), None))
}
