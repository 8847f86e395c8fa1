//! Every kind of record that 0.3.0 wrote to the replicated key-value store is still understood.
//!
//! A node skips a record that it cannot decode, so each check looks for an effect that only the record can have.

use anyhow::{Context, Result, ensure};
use bellwether_tests::eventually;
use serde_json::{Value, json};

use super::{
    Fixture, MINUTE,
    keys::Store,
    sources::Mocks,
    stored::{TIMEOUT, find, same},
};

pub(super) const NAME: &str = "0.3.0-records";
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

#[tokio::test]
async fn every_record_in_data_of_0_3_0_is_understood() -> Result<()> {
    let Some(mut fixture) = Fixture::prepare(NAME, DOWNTIME)? else { return Ok(()) };
    let _mocks = Mocks::start(&fixture).await?;
    fixture.check_every_record().await
}

#[tokio::test]
async fn every_record_in_a_backup_of_0_3_0_is_understood() -> Result<()> {
    let Some(mut fixture) = Fixture::prepare(NAME, DOWNTIME)? else { return Ok(()) };
    let _mocks = Mocks::start(&fixture).await?;
    fixture.restore(NAME)?;
    fixture.check_every_record().await
}

impl Fixture {
    async fn check_every_record(&mut self) -> Result<()> {
        let before = Store::read(&self.node.data_dir())?;
        before.check_prefixes()?;
        self.node.launch().await?;

        self.check_queued_request().await.context("note/")?;
        for (records, path) in ROUTES {
            // Ports are scanned again, and the new address of the webhook is notified again.
            self.check_route(path, &["open_since", "timeline"]).await.context(records)?;
        }
        self.check_alert().await.context("alert/")?;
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
        self.check_derived_objects().await.context("custom/")?;

        self.node.terminate(TIMEOUT).await?;
        let after = Store::read(&self.node.data_dir())?;
        ensure!(
            after.values("backlog-day/") == before.values("backlog-day/"),
            "backlog-day/ was written again, although it already covered the agent's spool"
        );
        Ok(())
    }

    /// Returns the value of an instant query's first series, or null if there is none.
    pub(super) async fn query(&self, expression: &str) -> Result<Value> {
        let response = self.get(&format!("/api/v1/query?query={expression}")).await?;
        Ok(response["data"]["result"][0]["value"][1].clone())
    }

    /// This alert was posted while 0.3.0 was stopping, so it exists only as a request for the next leader.
    async fn check_queued_request(&self) -> Result<()> {
        let posted = json!([{"annotations": {"summary": "Queued in 0.3.0"}}]);
        eventually("the queued alert fires", TIMEOUT, || async {
            same(&posted, &self.get("/api/v2/alerts?filter=alertname%3DQueued").await?, &[])
        })
        .await
    }

    async fn check_alert(&self) -> Result<()> {
        // The ignored fields are computed for each response.
        self.check_route("/api/v2/alerts?filter=alertname%3DFiring", &["endsAt", "updatedAt"]).await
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

    /// 0.3.0 accepted the deletion, but the fixture's files of samples still have both series.
    async fn check_deletion(&self) -> Result<()> {
        eventually("only the deleted series is gone", TIMEOUT, || async {
            same(&json!("2"), &self.query("last_over_time(fixture_retained[1h])").await?, &[])?;
            same(&Value::Null, &self.query("last_over_time(fixture_deleted[1h])").await?, &[])
        })
        .await
    }
}
