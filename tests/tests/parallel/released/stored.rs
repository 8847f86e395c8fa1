//! Compares a node's responses with those that the released version gave on the same data.

use std::{fs, time::Duration};

use anyhow::{Context, Result, bail, ensure};
use bellwether_tests::{Method, eventually};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::Fixture;

pub(super) const TIMEOUT: Duration = Duration::from_secs(30);
/// A node dates missed checks by its latest readings of two clocks, which rounding or preemption can set apart.
const MAX_SPAN_SHIFT: Duration = Duration::from_millis(500);

/// Fails unless `now` equals `old`, apart from added fields and the `ignored` keys at any depth.
pub(super) fn same(old: &Value, now: &Value, ignored: &[&str]) -> Result<()> {
    match (old, now) {
        (Value::Object(old), Value::Object(now)) => {
            for (key, old) in old.iter().filter(|(key, _)| !ignored.contains(&key.as_str())) {
                let now = now.get(key).with_context(|| format!("{key} is missing"))?;
                same(old, now, ignored).with_context(|| key.clone())?;
            }
            Ok(())
        }
        (Value::Array(a), Value::Array(b)) if a.len() == b.len() => starts_with(a, now, ignored),
        _ if old == now => Ok(()),
        _ => bail!("was {old}, is {now}"),
    }
}

/// Like [`same`], for a list that may have been appended to.
pub(super) fn starts_with(old: &[Value], now: &Value, ignored: &[&str]) -> Result<()> {
    let mut items = old.iter().enumerate();
    items.try_for_each(|(n, old)| same(old, &now[n], ignored).with_context(|| format!("item {n}")))
}

/// Like [`same`], for a span of an uptime timeline. One that was still open has a later end now.
fn same_span(old: &Value, now: &Value, is_open: bool) -> Result<()> {
    let ends: &[&str] = if is_open { &["from"] } else { &["from", "to"] };
    for end in ends {
        let was: Timestamp = old[end].as_str().context("no time")?.parse()?;
        let is: Timestamp = now[end].as_str().context("it is missing")?.parse()?;
        ensure!(
            is.duration_since(was).unsigned_abs() <= MAX_SPAN_SHIFT,
            "{end}: was {was}, is {is}"
        );
    }
    same(old, now, &["from", "to", "duration_seconds"])
}

/// An empty list is an error, because a comparison with it could not fail.
pub(super) fn items(list: &Value) -> Result<&[Value]> {
    let items = list.as_array().filter(|items| !items.is_empty());
    items.map(Vec::as_slice).with_context(|| format!("expected a list of items, not {list}"))
}

/// The item of `list` that agrees with `old` in all `keys`.
pub(super) fn find<'a>(list: &'a Value, old: &Value, keys: &[&str]) -> Result<&'a Value> {
    let found = items(list)?.iter().find(|now| keys.iter().all(|key| now[key] == old[key]));
    found.with_context(|| format!("missing: {old}"))
}

/// Returns true for probed resources, whose alerts change with the first check. Only `api:` resources have no check.
fn is_probed(id: &Value) -> bool {
    id.as_str().is_some_and(|id| !id.starts_with("api:"))
}

impl Fixture {
    fn by_name(&self, key: &str) -> Result<impl Iterator<Item = (&String, &Value)>> {
        Ok(self.expected[key].as_object().with_context(|| format!("no {key}"))?.iter())
    }

    /// Checks all state in a 0.2.0 backup, except events.
    pub(super) async fn check_replicated_state(&self) -> Result<()> {
        self.check_resources(27).await.context("resources")?;
        self.check_coverage().await.context("coverage")?;
        self.check_configuration().await.context("configuration")?;
        self.check_tokens().await.context("tokens")?;
        self.check_dashboards().await.context("dashboards")?;
        self.check_uptime().await.context("uptime")?;
        eventually("the alerting state is loaded", TIMEOUT, || self.check_alerting()).await?;
        self.check_next_event().await?;
        self.check_next_incident().await?;
        self.check_audit().await.context("audit")
    }

    /// Compares the response to a path of `routes`, which fixtures have from 0.3.0 on.
    pub(super) async fn check_route(&self, path: &str, ignored: &[&str]) -> Result<()> {
        let old = self.expected["routes"].get(path).with_context(|| format!("no {path}"))?;
        eventually(&format!("{path} is unchanged"), TIMEOUT, || async {
            same(old, &self.get(path).await?, ignored)
        })
        .await
    }

    pub(super) async fn check_routes(&self) -> Result<()> {
        for (path, _) in self.by_name("routes")? {
            // The webhook has a new address, to which earlier deliveries do not apply, and files have new paths.
            self.check_route(path, &["last_success", "declared_in"]).await?;
        }
        Ok(())
    }

    pub(super) async fn check_resources(&self, at_least: usize) -> Result<()> {
        let (rows, now) = (items(&self.expected["resources"])?, self.client.list("").await?);
        ensure!(
            rows.len() >= at_least && now.len() == rows.len(),
            "{} of {}",
            now.len(),
            rows.len()
        );
        let now = Value::from(now);
        for row in rows {
            let now = find(&now, row, &["resource_id", "incarnation", "managed_by", "labels"])?;
            if row["managed_by"] == "api" {
                same(row, now, &["revision", "term"])
                    .with_context(|| row["resource_id"].to_string())?;
            }
        }
        let windows = self.get("/api/v1/infrastructure/maintenance").await?;
        same(&self.expected["maintenance"], &windows, &[]).context("maintenance")?;
        eventually("no window covers more than it did", TIMEOUT, || async {
            let windows = self.get("/api/v1/infrastructure/maintenance").await?;
            ensure!(items(&windows)?.iter().all(|window| window["machine"] == false), "{windows}");
            Ok(())
        })
        .await
    }

    pub(super) async fn check_events(&self, ignored: &[&str]) -> Result<()> {
        for (id, events) in self.by_name("events")? {
            let now = self.client.events(id, 0).await?.into();
            starts_with(items(events)?, &now, ignored)
                .with_context(|| format!("events of {id}"))?;
        }
        Ok(())
    }

    pub(super) async fn check_coverage(&self) -> Result<()> {
        // The window ends at the slowest resource's last result, which lags right after a start.
        eventually("coverage includes the stored checks", TIMEOUT, || async {
            let now = self.get("/api/v1/coverage?since=1d").await?;
            let old = &self.expected["coverage"];
            for key in ["expected", "ok", "failed"] {
                ensure!(now[key].as_u64() >= old[key].as_u64(), "{key}: was {old}, is {now}");
            }
            Ok(())
        })
        .await
    }

    pub(super) async fn check_configuration(&self) -> Result<()> {
        // The file is loaded from a different directory, which may add a version.
        let history = self.get("/api/v1/config/history").await?;
        for old in items(&self.expected["configurations"])? {
            same(old, find(&history, old, &["version"])?, &[])?;
        }
        let (old, now) = (&self.expected["configuration"], self.get("/api/v1/config").await?);
        if old["applied_by"].is_null() {
            return same(&old["document"]["resources"], &now["document"]["resources"], &[]);
        }
        // The settings in the node's file become a new version, with the same applied document.
        let keys = ["document", "file", "applied_by"];
        keys.into_iter().try_for_each(|key| same(&old[key], &now[key], &[]).context(key))
    }

    pub(super) async fn check_tokens(&self) -> Result<()> {
        let tokens = &self.expected["tokens"];
        same(tokens, &self.get("/api/v1/tokens").await?, &[])?;
        for (name, _) in self.by_name("bearers")? {
            let me = self.client_of(name)?.get("/api/v1/me").await?;
            match items(tokens)?.iter().find(|token| token["name"] == **name) {
                Some(token) => {
                    let rights = json!({"role": token["role"], "selector": token["selector"]});
                    same(&rights, &me.success()?.json(), &[])?;
                }
                None => ensure!(me.status == 401, "the revoked token {name} got {}", me.status),
            }
        }
        Ok(())
    }

    pub(super) async fn check_dashboards(&self) -> Result<()> {
        let listed = self.get("/api/v1/dashboards").await?;
        ensure!(items(&listed)?.len() == self.by_name("dashboards")?.count(), "{listed}");
        for (name, old) in self.by_name("dashboards")? {
            same(old, &self.get(&format!("/api/v1/dashboards/{name}")).await?, &[])?;
        }
        Ok(())
    }

    pub(super) async fn check_queries(&self) -> Result<()> {
        for old in items(&self.expected["queries"])? {
            let query = old["query"].as_str().context("no query")?;
            let mut url = reqwest::Url::parse(&format!("http://{}", self.node.address()))?;
            url.query_pairs_mut()
                .append_pair("query", query)
                .append_pair("time", &old["time"].to_string());
            let path = format!("/api/v1/query?{}", url.query().unwrap_or_default());
            // After a kill, samples are first replayed from the journal.
            eventually(query, TIMEOUT, || async {
                same(&old["data"], &self.get(&path).await?["data"], &[])
            })
            .await?;
        }
        Ok(())
    }

    async fn check_uptime(&self) -> Result<()> {
        for (id, old) in self.by_name("uptime")? {
            let now = self.get(&format!("/api/v1/uptime/{id}/timeline?since=1d")).await?;
            for key in ["timeline", "incidents"] {
                let spans = old[key].as_array().context(key)?;
                for (n, span) in spans.iter().enumerate() {
                    let is_open = span["to"] == old["to"];
                    same_span(span, &now[key][n], is_open)
                        .with_context(|| format!("item {n} in {key} of {id}"))?;
                }
            }
        }
        Ok(())
    }

    /// Returns a stored health alert as it is after its next evaluation, which puts the resource's name in the summary.
    fn with_display_name(&self, alert: &Value) -> Result<Value> {
        let mut renamed = alert.clone();
        let Some(id) = alert["labels"]["resource_id"].as_str() else { return Ok(renamed) };
        let resource = find(&self.expected["resources"], &alert["labels"], &["resource_id"])?;
        let name = resource["name"].as_str().context("no name")?;
        let summary = alert["annotations"]["summary"].as_str().context("no summary")?;
        renamed["annotations"]["summary"] = summary.replacen(id, name, 1).into();
        Ok(renamed)
    }

    async fn check_alerting(&self) -> Result<()> {
        let silences = self.get("/api/v2/silences").await?;
        same(&self.expected["silences"], &silences, &[]).context("silences")?;
        let alerts = self.get("/api/v2/alerts").await?;
        let old = items(&self.expected["alerts"])?.iter();
        for old in old.filter(|old| !is_probed(&old["labels"]["resource_id"])) {
            // The ignored fields are computed for each response or evaluation.
            let now = find(&alerts, old, &["fingerprint"])?;
            let ignored = self.ignoring(&["endsAt", "updatedAt", "generatorURL"]);
            same(old, now, &ignored)
                .or_else(|_| same(&self.with_display_name(old)?, now, &ignored))
                .with_context(|| format!("alert {old}"))?;
        }
        for old in items(&self.expected["incidents"])? {
            let now = &self.get(&format!("/api/v1/incidents/{}", old["id"])).await?;
            let context = || format!("incident {}", old["id"]);
            if !items(&old["alerts"])?
                .iter()
                .any(|alert| is_probed(&alert["labels"]["resource_id"]))
            {
                same(old, now, &self.ignoring(&["timeline"])).with_context(context)?;
            }
            // A repeated entry is counted instead of appended.
            starts_with(items(&old["timeline"])?, &now["timeline"], &["times"])
                .with_context(context)?;
        }
        let link = self.expected["acknowledge_link"].as_str().context("no link")?;
        self.node.client().get(link).await?.success().map(drop)
    }

    /// Checks that a new observation continues a stored resource's event sequence.
    pub(super) async fn check_next_event(&self) -> Result<()> {
        let healthy = json!({"managed_by": "api", "health_status": "HEALTHY"});
        let row = find(&self.expected["resources"], &healthy, &["managed_by", "health_status"])?;
        let id = row["resource_id"].as_str().context("no id")?;
        let next = row["sequence"].as_u64().context("no sequence")? + 1;
        // Resources of 0.1.0 need two failures.
        eventually("the failure is reported", TIMEOUT, || async {
            let report = json!({"outcome": "critical", "message": "after the upgrade"});
            self.client.observe(id, &report).await?.success()?;
            same(
                &json!({"health_status": "CRITICAL", "sequence": next}),
                &self.client.resource(id).await?,
                &[],
            )
        })
        .await
    }

    async fn check_next_incident(&self) -> Result<()> {
        let alert = json!([{"labels": {"alertname": "AfterUpgrade"}}]).to_string();
        self.client.send(Method::POST, "/api/v2/alerts", &[], Some(alert)).await?.success()?;
        let last =
            items(&self.expected["incidents"])?.iter().filter_map(|old| old["id"].as_u64()).max();
        let number = eventually("the alert has an incident", TIMEOUT, || async {
            let alerts = self.get("/api/v2/alerts?filter=alertname%3DAfterUpgrade").await?;
            alerts[0]["incident"].as_u64().context("no incident")
        })
        .await?;
        ensure!(Some(number) > last, "incident number {number} is used again");
        Ok(())
    }

    /// Checks that all audit entries are present, and that a new one continues the hash chain.
    async fn check_audit(&self) -> Result<()> {
        self.client.end_maintenance("later").await?.success()?;
        let (old, now) =
            (items(&self.expected["audit"])?, self.get("/api/v1/audit?limit=1000").await?);
        ensure!(items(&now)?.len() > old.len(), "no entry was added");
        for old in old {
            same(old, find(&now, old, &["log", "number"])?, &[])?;
        }
        fs::write(self.node.dir().join("known.json"), self.expected["audit_heads"].to_string())?;
        self.node.cli_via_socket(&["audit", "verify", "--known", "known.json"]).map(drop)
    }
}
