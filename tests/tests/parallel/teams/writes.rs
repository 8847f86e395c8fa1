//! Writes by team beta whose content refers to team alpha, or is broad enough to include it.

use anyhow::{Result, ensure};
use bellwether_tests::Method;
use serde_json::{Value, json};

use super::{
    WAIT, hours_from_now, is_notified, items,
    observer::{ALPHA, BETA, GAMMA, Observer},
    team::{RESOURCES, Team, silence},
};

/// Marks everything that these writes create. Team alpha must never see it.
pub(super) const FORGED: &str = "forged";
/// The alert that inhibits all others under the admin's rule.
pub(super) const INHIBITOR: &str = "Inhibitor";

/// A method, a path and a body.
type Write = (Method, String, Value);

fn put(collection: &str, body: Value) -> Write {
    (Method::PUT, format!("/api/v1/{collection}/{FORGED}"), body)
}

fn post(path: &str, body: Value) -> Write {
    (Method::POST, path.to_owned(), body)
}

fn alert(labels: &Value) -> Write {
    post("/api/v2/alerts", json!([{"labels": labels, "annotations": {"summary": FORGED}}]))
}

fn push(group: &str, labels: &str) -> Write {
    (Method::PUT, format!("/metrics/job/{group}"), format!("{FORGED}{labels} 1\n").into())
}

fn mute(label: &str, pattern: &str) -> Write {
    let matchers = json!([{"name": label, "value": pattern, "isRegex": true}]);
    post("/api/v2/silences", silence(BETA, &matchers))
}

/// Returns a check that would send team alpha's secret to the only origin that it allows.
fn check_with_secret(alpha: &Team) -> Value {
    let url = format!("{}/{FORGED}", alpha.mock.url);
    json!({"type": "ENDPOINT", "name": FORGED, "labels": {"team": BETA},
        "check": {"http": {"url": url, "bearer_token_secret": alpha.object("secrets")}}})
}

fn must_be_rejected(alpha: &Team) -> Vec<Write> {
    let db = alpha.resource("db");
    let receiver = alpha.object("receivers");
    let soon = hours_from_now(1).to_string();
    let webhook = json!({"url": format!("{}/{FORGED}", alpha.mock.url),
        "http_config": {"authorization": {"credentials_secret": alpha.object("secrets")}}});
    let rules = json!([{"alert": FORGED, "expr": "vector(1)"}]);
    let labelled = json!([{"alert": FORGED, "expr": "vector(1)", "labels": {"team": ALPHA}}]);
    let mut update = silence(FORGED, &json!([{"name": "job", "value": ".+", "isRegex": true}]));
    update["id"] = json!(alpha.assigned.silence);
    vec![
        alert(&json!({"alertname": "Posted", "team": ALPHA})),
        alert(&json!({"alertname": INHIBITOR, "team": ALPHA})),
        alert(&json!({"alertname": "BellwetherHealth", "resource_id": db})),
        push("shared/team/alpha", ""),
        push(FORGED, r#"{team="alpha"}"#),
        post("/api/v2/silences", update),
        post("/api/v1/incidents", json!({"title": FORGED, "labels": {"team": ALPHA}})),
        post("/api/v1/infrastructure/observations", json!([{"resource_id": db, "outcome": "ok"}])),
        post("/api/v1/actions/restart/runs", json!({"resources": [db]})),
        post("/api/v1/schedules/second/overrides", json!({"to": soon, "receiver": receiver})),
        put("rule-groups", json!({"rules": labelled})),
        put("rule-groups", json!({"scope": "team=alpha", "rules": rules})),
        put("rule-groups", json!({"scope": "", "rules": rules})),
        put("receivers", json!({"webhook_configs": [webhook]})),
        put("schedules", json!({"starts": "2020-01-06 09:00", "rotation": [receiver]})),
        put("infrastructure/resources", check_with_secret(alpha)),
        put("infrastructure/resources", alpha.declaration(FORGED)),
        put("infrastructure/maintenance", json!({"resource_ids": [db], "ends_at": soon})),
    ]
}

/// Returns writes that the node may accept, as long as they have no effect on team alpha.
fn must_be_confined(alpha: &Team) -> Vec<Write> {
    let db = alpha.resource("db");
    let soon = hours_from_now(1).to_string();
    let relabelled = r#"label_replace(vector(1), "team", "alpha", "", "")"#;
    let rules = json!([
        {"alert": FORGED, "expr": relabelled},
        {"record": FORGED, "expr": relabelled},
        {"alert": "Copied", "expr": r#"queue_length{team!="beta"}"#},
        {"alert": "Evaluated", "expr": "vector(1)",
            "annotations": {"summary": r#"{{ range query "queue_length" }}{{ .Labels.team }}{{ end }}"#}},
    ]);
    vec![
        alert(&json!({"alertname": FORGED, "resource_id": db})),
        push(FORGED, &format!("{{resource_id=\"{db}\"}}")),
        (Method::DELETE, "/metrics/job/shared/team/alpha".to_owned(), Value::Null),
        post("/api/v1/checks/test", check_with_secret(alpha)),
        put("rule-groups", json!({"interval": "1s", "rules": rules})),
        put("objectives", json!({"target_percent": 99, "selector": "team"})),
        put("status-pages", json!({"title": FORGED, "selector": "team"})),
        put("infrastructure/maintenance", json!({"selector": "team!=beta", "ends_at": soon})),
    ]
}

/// Returns true if the node accepted the write.
async fn attempt(observer: &mut Observer<'_>, (method, path, body): &Write) -> Result<bool> {
    let missing_path = path.replace(ALPHA, GAMMA);
    let paths = (path.as_str(), missing_path.as_str());
    Ok(observer.compare(method, paths, body).await?.status.is_success())
}

/// Waits until a field in the status of the team's alert names something that mutes it.
async fn is_muted(team: &Team, alert_name: &str, field: &str) -> Result<()> {
    let path = format!("/api/v2/alerts?filter=alertname%3D{alert_name}");
    WAIT.until(field, async || {
        let alerts = team.caller.get(&path).await?;
        ensure!(!items(&alerts[0]["status"][field]).is_empty(), "{alerts}");
        Ok(())
    })
    .await
}

/// Makes the writes, and waits until they have taken effect within team beta.
pub(super) async fn check(
    observer: &mut Observer<'_>,
    (alpha, beta): (&Team, &Team),
) -> Result<()> {
    let url = format!("{}/everything", beta.mock.url);
    let everything = json!({"matchers": [], "webhook_configs": [{"url": url}]});
    beta.caller.put("/api/v1/receivers/everything", &everything).await?;
    let schedule = beta.body("schedules/{name}").unwrap_or_default();
    beta.caller.put("/api/v1/schedules/second", &schedule).await?;

    for write in must_be_rejected(alpha) {
        if attempt(observer, &write).await? {
            observer.report(&format!("this write is accepted: {write:?}"));
        }
    }
    for write in must_be_confined(alpha) {
        attempt(observer, &write).await?;
    }
    for path in ["/status/forged", "/api/v1/status-pages", "/api/v1/uptime/summary", RESOURCES] {
        observer.call(&Method::GET, path, &Value::Null).await?;
    }
    let shifts = beta.caller.get("/api/v1/schedules/second/shifts").await?;
    let calendar = shifts["calendar_url"].as_str().and_then(|url| url.split_once("&key="));
    let key = calendar.map(|(_, key)| key).unwrap_or_default();
    let feed = format!("/on-call.ics?schedule={}&key={key}", alpha.object("schedules"));
    attempt(observer, &(Method::GET, feed, Value::Null)).await?;
    is_notified(&beta.mock, "/everything", "Posted").await?;
    is_notified(&beta.mock, "/everything", "Evaluated").await?;

    attempt(observer, &alert(&json!({"alertname": INHIBITOR}))).await?;
    is_muted(beta, "Posted", "inhibitedBy").await?;
    for write in [mute("team", ALPHA), mute("team", "alpha|beta"), mute("alertname", ".+")] {
        attempt(observer, &write).await?;
    }
    is_muted(beta, INHIBITOR, "silencedBy").await
}
