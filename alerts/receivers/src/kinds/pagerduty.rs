//! PagerDuty's Events API: version 2 for a `routing_key`, version 1 for a `service_key`. Each group is one PagerDuty
//! incident.

use alerts::Outcome;
use model::{Millis, kind::Key};
use reqwest::Method;
use serde_json::{Value, json};

use super::{Kind, Sent, TEXT, webhook::alert_json};
use crate::{
    Post, call,
    check::expect,
    declared::{CONTENT, NON_BLANK, TEMPLATE, TREE, URL, file},
    post::cut,
};

pub(super) const KIND: Kind = Kind {
    key: "pagerduty_configs",
    about: "Incidents in PagerDuty.",
    keys: &[
        Key::new(
            "routing_key",
            TEMPLATE,
            "Integration key for Events API v2. This or `service_key` is required.",
        ),
        file("routing_key_file"),
        Key::new("service_key", TEMPLATE, "Integration key for Events API v1."),
        file("service_key_file"),
        Key::new("url", URL, "URL of PagerDuty's Events API.")
            .defaults_to("https://events.pagerduty.com/v2/enqueue")
            .global("pagerduty_url"),
        Key::new("description", NON_BLANK, "Incident summary.")
            .defaults_to(r#"{{ template "pagerduty.default.description" . }}"#),
        Key::new("client", TEMPLATE, "Name of the monitoring client.")
            .defaults_to(r#"{{ template "pagerduty.default.client" . }}"#),
        Key::new("client_url", TEMPLATE, "Link to the monitoring client.")
            .defaults_to(r#"{{ template "pagerduty.default.clientURL" . }}"#),
        Key::new("source", NON_BLANK, "Affected system.").defaults_to("Bellwether"),
        Key::new("text", CONTENT, "List of alerts in the incident's details.").defaults_to(TEXT),
        Key::new(
            "severity",
            TEMPLATE,
            "critical, error, warning or info. Defaults to the alert's severity.",
        ),
        Key::new("class", TEMPLATE, "Class or type of the event."),
        Key::new("component", TEMPLATE, "Affected component."),
        Key::new("group", TEMPLATE, "Logical group of components."),
        Key::new("details", TREE, "Additional details, by name."),
        Key::new("images", TREE, "Images, each with `src`, `alt` and `href`."),
        Key::new("links", TREE, "Links, each with `href` and `text`."),
    ],
    checks: &[("severity", |text| {
        expect(
            severity(text).is_some(),
            "critical, error, warning or info; the alert's severity is sent instead",
        )
    })],
    partners: &[],
    html: |_| None,
    needs: &[&["routing_key", "service_key"]],
    send_resolved: true,
    pace: Millis(500),
    send: |post| Box::pin(send(post)),
};

/// PagerDuty rejects events above 512 KB. The remainder is ample for the other fields.
const MAX_DETAILS: usize = 450_000;
/// Maximum size in bytes of each of the details `alerts`, `firing` and `resolved`.
const MAX_LIST: usize = 100_000;

async fn send(post: &Post) -> Sent {
    // PagerDuty drops a resolve event for an unknown incident.
    if post.is_firing() || post.letter.is_late {
        event(post, "trigger").await?;
    }
    if post.is_firing() { Ok(()) } else { event(post, "resolve").await }
}

async fn event(post: &Post, action: &str) -> Sent {
    let is_v1 =
        post.text("routing_key").trim().is_empty() && !post.text("service_key").trim().is_empty();
    let (url, mut body) = if is_v1 { v1(post, action) } else { v2(post, action) };
    post.copy(&["client", "client_url"], &mut body);
    let answer = call(post.request(Method::POST, &url).json(&body)).await?;
    // Version 1 reports its rate limit with 403.
    if is_v1 && answer.status == 403 {
        return Err(Outcome::NotSent(answer.told(), answer.retry_after));
    }
    let answer = answer.accepted()?;
    match &answer.json()["status"] {
        Value::String(status) if status != "success" => Err(Outcome::Refused(answer.told())),
        _ => Ok(()),
    }
}

fn v2(post: &Post, action: &str) -> (String, Value) {
    let named = severity(post.text("severity"));
    let severity =
        if post.letter.is_late { "info" } else { named.unwrap_or_else(|| post.severity()) };
    let mut payload =
        json!({"summary": summary(post), "severity": severity, "custom_details": details(post)});
    for key in ["source", "class", "component", "group"] {
        let text = post.text(key).trim();
        if !text.is_empty() {
            payload[key] = cut(text, 1_024).into();
        }
    }
    let body = json!({
        "routing_key": post.text("routing_key").trim(),
        "event_action": action,
        "dedup_key": post.letter.group_id,
        "payload": payload,
        "links": with_url(post, "links", "href").collect::<Value>(),
        "images": with_url(post, "images", "src").collect::<Value>(),
    });
    (post.text("url").to_owned(), body)
}

/// The key of an integration of the type "Prometheus" works only with version 1, which is on the same host.
fn v1(post: &Post, action: &str) -> (String, Value) {
    let contexts = [("links", "href", "link"), ("images", "src", "image")].into_iter().flat_map(
        |(key, url, kind)| {
            with_url(post, key, url).map(move |mut context| {
                context["type"] = kind.into();
                context
            })
        },
    );
    let body = json!({
        "service_key": post.text("service_key").trim(),
        "event_type": action,
        "incident_key": post.letter.group_id,
        "description": summary(post),
        "details": details(post),
        "contexts": contexts.collect::<Value>(),
    });
    (post.text("url").replace("/v2/enqueue", "/generic/2010-04-15/create_event.json"), body)
}

fn summary(post: &Post) -> String {
    cut(post.text("description").trim(), 1_024)
}

fn severity(text: &str) -> Option<&'static str> {
    ["critical", "error", "warning", "info"]
        .into_iter()
        .find(|known| text.trim().eq_ignore_ascii_case(known))
}

/// Skips entries without a URL, such as a missing runbook link, for which PagerDuty would reject the whole event.
fn with_url(post: &Post, key: &str, url: &str) -> impl Iterator<Item = Value> {
    post.items(key)
        .filter(move |one| one[url].as_str().is_some_and(|url| !url.trim().is_empty()))
        .cloned()
}

/// Returns our text, Alertmanager's default details (which event rules match on), and the custom details.
fn details(post: &Post) -> Value {
    let mut details =
        json!({"alerts": format!("{}{}", post.remarks(true), cut(post.text("text"), MAX_LIST))});
    for (key, is_firing) in [("firing", true), ("resolved", false)] {
        let alerts =
            || post.letter.alerts.iter().filter(|(_, alert)| alert.is_firing() == is_firing);
        let mut bytes = 0;
        let fits = |alert: &Value| {
            bytes += alert.to_string().len();
            bytes <= MAX_LIST
        };
        details[key] = alerts().map(|one| alert_json(post, one)).take_while(fits).collect();
        details[format!("num_{key}")] = alerts().count().into();
    }
    for (name, value) in post.value("details").as_object().into_iter().flatten() {
        details[name] =
            value.as_str().map_or_else(|| value.clone(), |text| cut(text, 20_000).into());
    }
    let size = |value: &Value| value.to_string().len();
    if size(&details) > MAX_DETAILS {
        let values = details.as_object_mut().into_iter().flat_map(|all| all.values_mut());
        let mut values: Vec<_> = values.collect();
        // Prefer short values, because event rules match on those.
        values.sort_by_cached_key(|value| size(value));
        let mut bytes = 0;
        for value in values {
            bytes += size(value);
            if bytes > MAX_DETAILS {
                *value = "omitted: the event would exceed 512 KB".into();
            }
        }
    }
    details
}
