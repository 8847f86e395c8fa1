//! Every kind of record that a release wrote to the replicated state is still understood.
//!
//! A node skips a record that it cannot decode, so each check looks for an effect that only the record can have.

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Method, eventually};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    Fixture, MINUTE,
    keys::{ADDED_IN_0_4_0, Store},
    sources::Mocks,
    stored::{TIMEOUT, find, items, same, starts_with},
};

/// Longer than the fixture's `history.late`, so that the agent's spool needs `backlog-day/`, and shorter than the ten
/// minutes after which that record is renewed.
const DOWNTIME: i64 = 2 * MINUTE;

/// The records that a response shows directly, each with its path.
const ROUTES: [(&str, &str); 11] = [
    ("action/head", "/api/v1/actions"),
    ("action/run/", "/api/v1/action-runs"),
    ("agents/token/", "/api/v1/agent-tokens"),
    ("archived incidents", "/api/v1/incidents/1"),
    ("custom/PrometheusRule/ and rules", "/api/v1/rules"),
    ("dashboard/", "/api/v1/dashboards/shop"),
    ("incident/", "/api/v1/incidents/2"),
    ("ping-secret/", "/api/v1/infrastructure/resources/job:nightly/ping"),
    ("ports/", "/api/v1/infrastructure/resources/host:gateway/ports"),
    ("silence/", "/api/v2/silences"),
    ("status/", "/api/v1/status-pages"),
];

/// The fields that change while a node runs: log positions, an alert's lease, a finding's freshness, and timelines.
const VOLATILE: [&str; 7] =
    ["revision", "term", "endsAt", "updatedAt", "last_seen", "stale", "timeline"];

/// A response of the release that shows some of its records.
#[derive(Deserialize)]
pub(super) struct Recorded {
    /// The key prefixes or kinds, for the message of a failure.
    records: String,
    /// The name of the caller's token.
    bearer: String,
    pub(super) path: String,
    pub(super) response: Value,
}

/// The origin of the node's data directory.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Data,
    Backup,
}

#[tokio::test]
async fn every_record_in_data_of_0_3_0_is_understood() -> Result<()> {
    check_0_3_0(Origin::Data).await
}

#[tokio::test]
async fn every_record_in_a_backup_of_0_3_0_is_understood() -> Result<()> {
    check_0_3_0(Origin::Backup).await
}

#[tokio::test]
async fn every_record_in_data_of_0_4_0_is_understood() -> Result<()> {
    check_0_4_0(Origin::Data).await
}

#[tokio::test]
async fn every_record_in_a_backup_of_0_4_0_is_understood() -> Result<()> {
    check_0_4_0(Origin::Backup).await
}

async fn check_0_3_0(origin: Origin) -> Result<()> {
    let Some(mut fixture) = Fixture::prepare("0.3.0-records", DOWNTIME)? else { return Ok(()) };
    let _mocks = Mocks::start(&fixture).await?;
    let before = fixture.launch_from(origin).await?;
    before.check_prefixes(&[])?;
    fixture.check_common_records(origin).await?;
    // The record already covers the agent's spool.
    fixture.stop_and_compare(&before, &["backlog-day/"]).await
}

async fn check_0_4_0(origin: Origin) -> Result<()> {
    let Some(mut fixture) = Fixture::prepare("0.4.0-records", DOWNTIME)? else { return Ok(()) };
    let mocks = Mocks::start(&fixture).await?;
    let before = fixture.launch_from(origin).await?;
    before.check_prefixes(&ADDED_IN_0_4_0)?;
    fixture.check_common_records(origin).await?;
    let responses = fixture.recorded("records")?;
    ensure!(!responses.is_empty(), "the fixture has no responses");
    fixture.check_recorded(&responses).await?;
    // A restore begins a new cluster incarnation, which is part of event ids.
    fixture.check_events(&["id", "event_id", "clusterincarnation"]).await?;
    fixture.check_evidence().await.context("finding-day/ and backup/day/")?;
    // This decodes `request-day/`, although only a cloud source's bill would make it visible.
    fixture.get("/api/v1/cost/statement").await?;
    fixture.check_password().await.context("user/")?;
    fixture.check_retried_request().await.context("Request")?;
    fixture.check_external_period(&mocks).await.context("external-history")?;
    // After a restore, alerts wait for new evidence instead.
    if origin == Origin::Data {
        fixture.check_incidents_continue().await?;
    }
    // No backup is due, and there is no new rollout.
    fixture.stop_and_compare(&before, &["backlog-day/", "backup/scheduled", "change-cursor/"]).await
}

impl Fixture {
    /// Starts the node, and returns the records that it started with.
    async fn launch_from(&mut self, origin: Origin) -> Result<Store> {
        if origin == Origin::Backup {
            self.restore()?;
        }
        let records = Store::read(&self.node.data_dir())?;
        self.node.launch().await?;
        Ok(records)
    }

    /// Checks the records that every release since 0.3.0 has.
    async fn check_common_records(&self, origin: Origin) -> Result<()> {
        self.check_queued_request().await.context("note/")?;
        for (records, path) in ROUTES {
            // Ports are scanned again, the new address of the webhook is notified again, and files have new paths.
            self.check_route(path, &["open_since", "timeline", "declared_in"])
                .await
                .context(records)?;
        }
        self.check_alert(origin).await.context("alert/")?;
        self.check_acknowledge_link().await.context("group/ and head")?;
        self.check_receiver().await.context("receiver/ and delivery/")?;
        self.check_last_backup().await.context("backup/last")?;
        self.check_pushed_group().await.context("pushed/")?;
        self.check_deletion().await.context("deleted-series/")?;
        self.check_checkpoint().await.context("checkpoint/")?;
        self.check_monitors().await.context("custom/")?;
        self.check_enrolled_agent().await.context("agents/enrolled/ and agents/identity")?;
        self.check_revoked_agent().await.context("agents/revoked/")?;
        self.check_enrolment_token().await.context("agents/token/")?;
        self.check_derived_objects().await.context("custom/")
    }

    /// Checks that the node skipped no record, and had no reason to write those under the `unchanged` prefixes again.
    async fn stop_and_compare(&mut self, before: &Store, unchanged: &[&str]) -> Result<()> {
        let skipped = self.client.metric("bellwether_undecodable_records_total").await?;
        ensure!(skipped == 0.0, "{skipped} records could not be decoded");
        self.node.terminate(TIMEOUT).await?;
        let after = Store::read(&self.node.data_dir())?;
        for prefix in unchanged {
            ensure!(after.values(prefix) == before.values(prefix), "{prefix} was written again");
        }
        Ok(())
    }

    /// Returns a list of `expected.json.gz`. Fixtures before 0.4.0 have none.
    pub(super) fn recorded(&self, list: &str) -> Result<Vec<Recorded>> {
        Ok(Option::deserialize(&self.expected[list])?.unwrap_or_default())
    }

    pub(super) async fn check_recorded(&self, responses: &[Recorded]) -> Result<()> {
        for Recorded { records, bearer, path, response } in responses {
            let client = self.client_of(bearer)?;
            let mut response = response.clone();
            // This sentence is not stored, and now has the end of the silence in words.
            if let Some(Value::String(text)) = response.get_mut("not_notified") {
                *text = text.replace("T00:00:00.000Z", " 00:00:00 UTC");
            }
            eventually(&format!("{path} shows {records}"), TIMEOUT, || async {
                let now = client.get(path).await?.success()?.json();
                if let Some(timeline) = response["timeline"].as_array() {
                    // A repeated entry is counted instead of appended.
                    starts_with(timeline, &now["timeline"], &["times"]).context("timeline")?;
                }
                same(&response, &now, &self.ignoring(&VOLATILE))
            })
            .await?;
        }
        Ok(())
    }

    /// The period is the day before the last backup, so only the daily records describe it.
    async fn check_evidence(&self) -> Result<()> {
        let period = "from=2027-01-01T00:00:00Z&to=2027-01-01T23:59:59Z";
        let report = self.get(&format!("/api/v1/findings/report?format=json&{period}")).await?;
        let topics = items(&report["topics"])?;
        for wanted in [
            json!({"id": "pod-security-baseline", "result": "fail"}),
            json!({"id": "backups", "result": "pass"}),
        ] {
            let has_it =
                |topic: &Value| find(&topic["evidence"], &wanted, &["id", "result"]).is_ok();
            ensure!(topics.iter().any(has_it), "{wanted} is missing from {report}");
        }
        Ok(())
    }

    async fn check_password(&self) -> Result<()> {
        let body = json!({"name": "ann", "password": self.expected["password"]}).to_string();
        let anonymous = self.node.client();
        anonymous.send(Method::POST, "/auth/password", &[], Some(body)).await?.success().map(drop)
    }

    /// The resource exists, so only the stored outcome can say that this request created it.
    async fn check_retried_request(&self) -> Result<()> {
        let declaration = &self.expected["request"];
        let status =
            self.client.put("service:retried", declaration, "before-upgrade").await?.status;
        ensure!(status == 201, "the retry got {status}");
        Ok(())
    }

    /// Returns the value of an instant query's first series, or null if there is none.
    pub(super) async fn query(&self, expression: &str) -> Result<Value> {
        let response = self.get(&format!("/api/v1/query?query={expression}")).await?;
        Ok(response["data"]["result"][0]["value"][1].clone())
    }

    /// This alert was posted while the release was stopping, so it exists only as a request for the next leader.
    async fn check_queued_request(&self) -> Result<()> {
        let version = self.name.trim_end_matches("-records");
        let posted = json!([{"annotations": {"summary": format!("Queued in {version}")}}]);
        eventually("the queued alert fires", TIMEOUT, || async {
            same(&posted, &self.get("/api/v2/alerts?filter=alertname%3DQueued").await?, &[])
        })
        .await
    }

    async fn check_alert(&self, origin: Origin) -> Result<()> {
        // The ignored fields are computed for each response.
        let mut ignored = vec!["endsAt", "updatedAt"];
        if origin == Origin::Backup {
            // A restored alert is muted until a new result confirms it.
            ignored.push("status");
        }
        self.check_route("/api/v2/alerts?filter=alertname%3DFiring", &ignored).await
    }

    /// The link names a group, and is signed with the secret in `head`.
    async fn check_acknowledge_link(&self) -> Result<()> {
        let link = self.expected["acknowledge_link"].as_str().context("no link")?;
        let page = self.client.get(link).await?.success()?.text;
        ensure!(page.contains("Firing"), "the page does not show the alert: {page}");
        Ok(())
    }

    async fn check_receiver(&self) -> Result<()> {
        let path = "/api/v1/receivers";
        let added = json!({"name": "added"});
        let old = find(&self.expected["routes"][path]["items"], &added, &["name"])?;
        ensure!(old["last_success"].is_string(), "the fixture has no delivery: {old}");
        same(old, find(&self.get(path).await?["items"], &added, &["name"])?, &[])
    }

    async fn check_last_backup(&self) -> Result<()> {
        let report = self.get("/api/v1/analysis/doctor").await?;
        let passed = json!({"name": "backup", "status": "passed"});
        same(&passed, find(&report["checks"], &passed, &["name"])?, &[])
    }

    /// The range is shorter than the downtime, so it has only the samples that this node writes from the record.
    async fn check_pushed_group(&self) -> Result<()> {
        eventually("the pushed group has a new sample", TIMEOUT, || async {
            same(&json!("5"), &self.query("last_over_time(fixture_pushed[1m])").await?, &[])
        })
        .await
    }

    /// The release accepted the deletion, but the fixture's files of samples still have both series.
    async fn check_deletion(&self) -> Result<()> {
        eventually("only the deleted series is gone", TIMEOUT, || async {
            same(&json!("2"), &self.query("last_over_time(fixture_retained[1h])").await?, &[])?;
            same(&Value::Null, &self.query("last_over_time(fixture_deleted[1h])").await?, &[])
        })
        .await
    }
}
