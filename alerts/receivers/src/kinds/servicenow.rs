//! ServiceNow's Table API. Each group is one incident, looked up by `correlation_id`.
//!
//! Invariant: a firing alert is never added to a resolved incident, where it would go unnoticed. It gets a new
//! incident, because access rules often forbid reopening.

use alerts::Outcome;
use model::{Millis, kind::Key};
use reqwest::{Method, RequestBuilder};
use serde_json::{Map, Value, json};

use super::{Kind, SUBJECT, Sent, TEXT};
use crate::{
    Post, call,
    declared::{NON_BLANK, TREE, URL},
    post::cut,
};

pub(super) const KIND: Kind = Kind {
    key: "servicenow_configs",
    about: "Incidents in ServiceNow.",
    keys: &[
        Key::new("url", URL, "URL of the instance. Required."),
        Key::new("short_description", NON_BLANK, "Incident title.").defaults_to(SUBJECT),
        Key::new("description", NON_BLANK, "Incident description.").defaults_to(TEXT),
        Key::new("fields", TREE, "Additional incident fields, by name."),
        Key::new("resolved_state", NON_BLANK, "State that resolves an incident.").defaults_to("6"),
        Key::new("close_code", NON_BLANK, "Close code of a resolved incident.")
            .defaults_to("Resolved by caller"),
    ],
    checks: &[],
    partners: &[],
    html: |_| None,
    needs: &[&["url"]],
    send_resolved: true,
    pace: Millis(100),
    send: |post| Box::pin(send(post)),
};

const TABLE: &str = "api/now/table/incident";

/// Resolved, Closed and Canceled. A resolved incident stays `active` until it is closed.
const ENDED: [i64; 3] = [6, 7, 8];

async fn send(post: &Post) -> Sent {
    let table = post.below("url", TABLE);
    let text = cut(&format!("{}{}", post.remarks(true), post.text("description")), 4_000);
    let title = cut(post.text("short_description").trim(), 160);
    let mut open = find_open(post, &table).await?;
    if open.is_none() && (post.is_firing() || post.letter.is_late) {
        let mut incident = fields(post);
        let own = [
            ("correlation_id", &post.letter.group_id),
            ("short_description", &title),
            ("description", &text),
        ];
        incident.extend(own.map(|(name, value)| (name.to_owned(), json!(value))));
        let created = result(post.request(Method::POST, &table).json(&incident)).await?;
        open = Some(created).filter(|_| !post.is_firing());
    }
    let Some((id, open)) = open.and_then(|open| Some((id(&open)?, open))) else { return Ok(()) };
    let change = if post.is_firing() {
        let mut change = json!({"short_description": title, "description": text});
        for (name, value) in fields(post) {
            // 1 is the highest. Neither field is ever lowered, because a user may have raised it.
            let is_raised = |new| number(&open[&name]).is_none_or(|old| new < old);
            if matches!(&*name, "urgency" | "impact") && number(&value).is_some_and(is_raised) {
                change[name] = value;
            }
        }
        change
    } else {
        json!({"state": post.text("resolved_state"), "close_code": post.text("close_code"), "close_notes": text})
    };
    result(post.request(Method::PATCH, &format!("{table}/{id}")).json(&change)).await.map(drop)
}

async fn find_open(post: &Post, table: &str) -> Result<Option<Value>, Outcome> {
    let query = [
        ("sysparm_query", &*format!("correlation_id={}^active=true", post.letter.group_id)),
        ("sysparm_fields", "sys_id,state,urgency,impact"),
        ("sysparm_limit", "100"),
    ];
    let found =
        result(post.request(Method::GET, table).query(&query)).await.map_err(|outcome| {
            match outcome {
                // A lookup has no side effects.
                Outcome::Unknown(why) => Outcome::NotSent(why, None),
                other => other,
            }
        })?;
    let has_ended =
        |state| ENDED.contains(&state) || number(post.value("resolved_state")) == Some(state);
    let mut all = found.as_array().into_iter().flatten();
    Ok(all.find(|incident| !number(&incident["state"]).is_some_and(has_ended)).cloned())
}

/// Returns the custom fields. `urgency` is derived from the severity unless they set it.
fn fields(post: &Post) -> Map<String, Value> {
    let mut all = post.value("fields").as_object().cloned().unwrap_or_default();
    all.retain(|_, value| value.as_str().is_none_or(|text| !text.trim().is_empty()));
    all.entry("urgency").or_insert(json!(if post.severity() == "critical" { "1" } else { "2" }));
    all
}

/// The API returns numbers as strings.
fn number(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| value.as_str()?.trim().parse().ok())
}

fn id(record: &Value) -> Option<String> {
    record["sys_id"].as_str().filter(|id| id.chars().all(char::is_alphanumeric)).map(str::to_owned)
}

/// Returns the `result` of a response. A hibernating instance responds with 200 and an HTML page instead.
async fn result(request: RequestBuilder) -> Result<Value, Outcome> {
    let answer = call(request.header("Accept", "application/json")).await?.accepted()?;
    answer.json().get("result").cloned().ok_or_else(|| Outcome::NotSent(answer.told(), None))
}
