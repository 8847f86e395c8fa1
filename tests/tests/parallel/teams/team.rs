//! A team that has one object of each kind. All its names, labels and texts contain the team's name.

use anyhow::{Result, ensure};
use bellwether_tests::{Node, receiver::Receiver};
use serde_json::{Value, json};

use super::{Caller, HOOK, WAIT, hours_from_now, is_notified, items, start_mock, text_of};

pub(super) const RESOURCES: &str = "/api/v1/infrastructure/resources";
/// The collections below `/api/v1/` in which a team has a named object. An object refers only to earlier ones.
pub(super) const COLLECTIONS: [&str; 11] = [
    "secrets",
    "receivers",
    "schedules",
    "objectives",
    "dashboards",
    "status-pages",
    "rule-groups",
    "profiles",
    "adjustments",
    "exceptions",
    "scrape-jobs",
];

pub(super) struct Team {
    pub(super) name: &'static str,
    /// An operator with the selector `team=NAME`.
    pub(super) caller: Caller,
    pub(super) mock: Receiver,
    pub(super) assigned: AssignedIds,
}

/// The ids that the node has chosen.
#[derive(Default)]
pub(super) struct AssignedIds {
    pub(super) incidents: Vec<String>,
    pub(super) silence: String,
    pub(super) action_run: String,
    status_incident: String,
    shift_override: String,
    change: String,
    import: String,
}

impl Team {
    pub(super) fn new(node: &Node, name: &'static str) -> Result<Self> {
        let token = node.token(&[name, "--role", "operator", "-l", &format!("team={name}")])?;
        let caller = Caller::new(node, &token)?;
        Ok(Self { name, caller, mock: start_mock()?, assigned: AssignedIds::default() })
    }

    /// Returns the name of its object in a collection.
    pub(super) fn object(&self, collection: &str) -> String {
        format!("{}-{collection}", self.name)
    }

    pub(super) fn object_path(&self, collection: &str) -> String {
        format!("/api/v1/{collection}/{}", self.object(collection))
    }

    /// Returns the id of the resource `db`, which fails, `web`, or `spare`, which no generated call names.
    pub(super) fn resource(&self, role: &str) -> String {
        format!("service:{}-{role}", self.name)
    }

    pub(super) fn declaration(&self, role: &str) -> Value {
        let machine = (role == "spare").then(|| self.object("machine"));
        json!({"type": "SERVICE", "name": self.object(role), "description": self.name, "machine": machine,
            "namespace": self.object("space"), "cluster_id": self.object("cluster"),
            "labels": {"team": self.name}, "check": {"push": {"ttl": "1h"}}})
    }

    /// Returns its values for a query parameter with this name, or for a path parameter after this segment.
    pub(super) fn identifiers(&self, key: &str) -> Option<Vec<String>> {
        let name = self.name;
        Some(match key {
            "resources" | "resource" | "resource_id" | "nodes" | "uptime" | "why-not"
            | "metrics" | "ping" => vec![self.resource("db"), self.resource("web")],
            "machines" => vec![self.object("machine"), self.resource("db")],
            "views" => vec![self.resource("db"), self.resource("web")],
            "incidents" | "incident" | "acknowledge" => self.assigned.incidents.clone(),
            "status-incidents" => vec![self.assigned.status_incident.clone()],
            "overrides" => vec![self.assigned.shift_override.clone()],
            "changes" => vec![self.assigned.change.clone()],
            "imports" => vec![self.assigned.import.clone()],
            "silence" => vec![self.assigned.silence.clone()],
            "action-runs" => vec![self.assigned.action_run.clone()],
            "clusters" | "cluster" | "cluster_id" => vec![self.object("cluster")],
            "members" => vec![self.object("person")],
            "log-stores" => vec![self.object("logs")],
            "namespace" => vec![self.object("space")],
            "labels" | "selector" => vec![format!("team={name}")],
            "owner" | "teams" => vec![name.to_owned()],
            "query" => vec!["queue_length".to_owned(), format!("{name}_jobs")],
            "label" => vec!["__name__".to_owned(), "team".to_owned(), format!("{name}_label")],
            // These are the same for both teams.
            "by" => vec!["team".to_owned()],
            "actions" | "action" => vec!["restart".to_owned()],
            "job" => vec!["shared".to_owned()],
            "contacts" => vec!["phone".to_owned()],
            "job@base64" => vec!["c2hhcmVk".to_owned()],
            "agent-files" => vec!["install.sh".to_owned()],
            "ui" => vec!["alerts".to_owned()],
            _ if key == "maintenance" || COLLECTIONS.contains(&key) => vec![self.object(key)],
            _ => return None,
        })
    }

    /// Returns its request body for a route, whose path is given without `/api/v1/`. Null means that none is needed.
    pub(super) fn body(&self, route: &str) -> Option<Value> {
        let name = self.name;
        let db = self.resource("db");
        Some(match route {
            "infrastructure/resources/{id}" | "checks/test" | "checks/validate" => {
                self.declaration("db")
            }
            "infrastructure/resources" => json!([self.declaration("db")]),
            "infrastructure/resources/{id}/observations" => json!({"outcome": "ok"}),
            "infrastructure/observations" => json!([{"resource_id": db, "outcome": "ok"}]),
            "infrastructure/resources/{id}/ports" => json!({}),
            "infrastructure/resources/{id}/faults/dismiss" => json!({"code": "check"}),
            "infrastructure/maintenance/{name}" => json!({"resource_ids": [self.resource("web")],
                "reason": name, "starts_at": hours_from_now(5).to_string(), "ends_at": hours_from_now(6).to_string()}),
            "routing/preview" => json!({"items": [{"labels": {"alertname": "Backlog"}},
                {"resource": {"type": "SERVICE", "name": name}}]}),
            "checks/exporter" => json!({"type": "ENDPOINT", "name": name, "labels": {"team": name},
                "check": {"http": {"url": format!("{}/metrics", self.mock.url)}}}),
            "scrape-jobs/{name}" => {
                json!({"scrape_interval": "1d", "bearer_token_secret": self.object("secrets"),
                "static_configs": [{"targets": [self.mock.url.trim_start_matches("http://")]}]})
            }
            "checks/preview-deletion" => json!({"resource_ids": [db]}),
            "checks/guess" => json!({"target": self.mock.url}),
            "secrets/{name}" => {
                json!({"value": self.object("password"), "origins": [self.mock.url]})
            }
            "receivers/{name}" => {
                json!({"webhook_configs": [{"url": format!("{}{HOOK}", self.mock.url),
                "http_config": {"authorization": {"credentials_secret": self.object("secrets")}}}]})
            }
            "schedules/{name}" => {
                json!({"starts": "2020-01-06 09:00", "rotation": [self.object("receivers")]})
            }
            "schedules/{name}/overrides" => json!({"receiver": self.object("receivers"),
                "from": hours_from_now(1).to_string(), "to": hours_from_now(2).to_string()}),
            "teams/{name}" => json!({"description": name}),
            "teams/{name}/escalation" => json!({"steps": []}),
            "me/contacts/{name}" => json!({"via": "mail", "to": "a-token-has-none@example.net"}),
            "profiles/{name}" => json!({"adjusts": "node", "limits": {"cpu_percent": 50}}),
            "adjustments/{name}" | "adjustments/preview" => {
                json!({"selector": "team", "fault": "disk_usage_percent", "warning": 99, "description": name})
            }
            "exceptions/{name}" => json!({"rule": "host-security-updates", "owner": name,
                "reason": name, "expires": hours_from_now(24).to_string()}),
            "findings/imports" => json!({"name": name, "resources": [{"address": name, "id": name,
                "labels": {"cloud": "aws", "account": name}}]}),
            "config/objects" => json!({"kind": "objectives", "items": [
                {"name": self.object("objectives"), "settings": {"target_percent": 99}}]}),
            "objectives/{name}" => json!({"target_percent": 99}),
            "dashboards/{name}" | "dashboard/convert" | "changes" => json!({"title": name}),
            "status-pages/{name}" => json!({"title": name, "selector": format!("team={name}")}),
            "status-pages/{name}/incidents" | "status-pages/{name}/incidents/{id}/updates" => {
                json!({"title": name, "message": name})
            }
            // Both teams use this alert name, and neither limits the query or sets its label.
            "rule-groups/{name}" => json!({"interval": "1s", "rules": [{"alert": "QueueIsLong",
                "expr": "queue_length > 0", "annotations": {"summary": name}}]}),
            "incidents" => json!({"title": self.object("by-hand")}),
            "incidents/{id}/notes" => json!({"text": name, "follow_up": true}),
            "incidents/{id}/assignee" => json!({"assignee": self.object("person")}),
            "incidents/{id}/acknowledgement"
            | "incidents/{id}/close"
            | "action-runs/{id}/approve"
            | "action-runs/{id}/reject" => json!({"comment": name}),
            "actions/{name}/runs" => json!({"resources": [db], "comment": name}),
            "me/password" => {
                json!({"current": "a token has none", "password": "so this is rejected"})
            }
            "/api/v2/alerts" => {
                json!([{"labels": {"alertname": "Posted"}, "annotations": {"summary": name}}])
            }
            "/api/v2/silences" => {
                silence(name, &json!([{"name": "job", "value": name, "isRegex": false}]))
            }
            "/mcp" => json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call",
                "params": {"name": "list_resources"}}),
            "/graphql" => json!({"query": "{ __typename }"}),
            _ if route.contains("/metrics/job") => {
                format!("# HELP pushed {name}\npushed{{origin=\"{name}\"}} 1\n").into()
            }
            // `queries` covers reading and writing samples. The others have their input in the URL.
            "query" | "query_range" | "query_exemplars" | "series" | "labels" | "write"
            | "format_query" | "history/import" | "otlp/v1/metrics" | "/ping/{*key}"
            | "/acknowledge/{id}" => Value::Null,
            _ => return None,
        })
    }

    async fn put(&self, route: &str, path: &str) -> Result<Value> {
        self.caller.put(path, &self.body(route).unwrap_or_default()).await
    }

    async fn post(&self, route: &str, path: &str) -> Result<Value> {
        self.caller.post(path, &self.body(route).unwrap_or_default()).await
    }

    pub(super) async fn observe(&self, role: &str, outcome: &str) -> Result<()> {
        let path = format!("{RESOURCES}/{}/observations", self.resource(role));
        // The disk gets a forecast.
        let metrics = json!({"disk_usage_percent": 5});
        let observation = json!({"outcome": outcome, "message": self.name, "metrics": metrics});
        self.caller.post(&path, &observation).await.map(drop)
    }

    pub(super) async fn create_objects(&mut self) -> Result<()> {
        for role in ["db", "web", "spare"] {
            let path = format!("{RESOURCES}/{}", self.resource(role));
            self.caller.put(&path, &self.declaration(role)).await?;
            self.observe(role, "ok").await?;
        }
        let window = format!("/api/v1/infrastructure/maintenance/{}", self.object("maintenance"));
        self.put("infrastructure/maintenance/{name}", &window).await?;
        for collection in COLLECTIONS {
            self.put(&format!("{collection}/{{name}}"), &self.object_path(collection)).await?;
        }
        self.put("/metrics/job", "/metrics/job/shared").await?;
        // A failing drive gets a recommendation.
        let host = self.object("db");
        let drive =
            format!("smartctl_device_smart_status{{device=\"sda\",instance=\"{host}\"}} 0\n");
        self.caller.put("/metrics/job/drives", &drive.into()).await?;

        let overrides = self.object_path("schedules") + "/overrides";
        let shift_override = self.post("schedules/{name}/overrides", &overrides).await?;
        let notices = self.object_path("status-pages") + "/incidents";
        let notice = self.post("status-pages/{name}/incidents", &notices).await?;
        let silence = self.post("/api/v2/silences", "/api/v2/silences").await?;
        let runs = self.post("actions/{name}/runs", "/api/v1/actions/restart/runs").await?;
        let change = self.post("changes", "/api/v1/changes").await?;
        let import = self.post("findings/imports", "/api/v1/findings/imports").await?;
        self.assigned = AssignedIds {
            import: text_of(&import["id"]),
            incidents: Vec::new(),
            silence: text_of(&silence["silenceID"]),
            action_run: text_of(&runs["items"][0]["id"]),
            status_incident: text_of(&notice["id"]),
            shift_override: text_of(&shift_override["id"]),
            change: text_of(&change["id"]),
        };
        Ok(())
    }

    pub(super) async fn raise_alerts(&self) -> Result<()> {
        self.observe("db", "critical").await?;
        self.post("/api/v2/alerts", "/api/v2/alerts").await?;
        self.post("incidents", "/api/v1/incidents").await.map(drop)
    }

    /// Waits for its notifications, and gives each incident a note and an assignee.
    pub(super) async fn handle_incidents(&mut self) -> Result<()> {
        let db = self.resource("db");
        let causes = [db.as_str(), "Posted", "QueueIsLong", "Backlog", "ManualIncident"];
        for cause in causes {
            is_notified(&self.mock, HOOK, cause).await?;
        }
        let listed = async || {
            let list = self.caller.get("/api/v1/incidents?open=true").await?;
            let text = list.to_string();
            ensure!(causes.iter().all(|cause| text.contains(*cause)), "{text}");
            Ok(list)
        };
        let list = WAIT.until("the team sees its incidents", listed).await?;
        for incident in items(&list) {
            let id = text_of(&incident["id"]);
            self.post("incidents/{id}/notes", &format!("/api/v1/incidents/{id}/notes")).await?;
            self.put("incidents/{id}/assignee", &format!("/api/v1/incidents/{id}/assignee"))
                .await?;
            self.assigned.incidents.push(id);
        }
        Ok(())
    }
}

pub(super) fn silence(author: &str, matchers: &Value) -> Value {
    json!({"matchers": matchers, "endsAt": hours_from_now(1).to_string(), "createdBy": author, "comment": author})
}
