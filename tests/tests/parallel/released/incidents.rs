//! Health, incidents, acknowledgements and mutes continue from the states in `0.4.0-records`.
//!
//! The webhook has a new address, so it is notified once of every alert that is not muted, even an acknowledged one.

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Method, eventually};
use serde_json::{Value, json};

use super::{
    Fixture,
    stored::{TIMEOUT, same},
};

/// The resources and alerts that must not page, each for another reason.
const MUTED: [&str; 5] =
    ["service:silenced", "service:maintained", "service:child", "Inhibited", "OffHours"];

impl Fixture {
    pub(super) async fn check_incidents_continue(&self) -> Result<()> {
        self.notified("service:open", "firing").await?;
        self.notified("service:acknowledged", "firing").await?;
        // The last step of its escalation became due during the downtime.
        self.notified("Escalated", "firing").await?;
        self.check_health_continues().await?;
        self.check_recovery().await?;
        for name in MUTED {
            ensure!(self.notifications(name, "firing") == 0, "{name} paged after the upgrade");
        }
        self.check_mutes_end().await
    }

    /// Waits for a notification about a resource or an alert name.
    pub(super) async fn notified(&self, name: &str, status: &str) -> Result<()> {
        eventually(&format!("{name} is notified as {status}"), TIMEOUT, || async {
            ensure!(self.notifications(name, status) > 0, "there is no notification");
            Ok(())
        })
        .await
    }

    fn notifications(&self, name: &str, status: &str) -> usize {
        let calls = self.webhook.calls("/ops");
        let matching = calls.iter().filter(|call| {
            let group = &call.body["groupLabels"];
            call.body["status"] == status
                && (group["resource_id"] == name || group["alertname"] == name)
        });
        matching.count()
    }

    async fn check_health_continues(&self) -> Result<()> {
        // The release counted the first of two failures.
        let failure = json!({"outcome": "critical", "message": "second failure"});
        self.check_observation("service:streak", &failure, "CRITICAL").await?;
        // The critical one of two faults ends. The other has already lasted its ten minutes.
        let metrics = json!({"cpu_usage_percent": 5, "disk_usage_percent": 85});
        let one_fault = json!({"outcome": "ok", "metrics": metrics});
        self.check_observation("service:faults", &one_fault, "WARNING").await
    }

    async fn check_recovery(&self) -> Result<()> {
        let incident = self.incident_path("service:open").await?;
        self.check_observation("service:open", &json!({"outcome": "ok"}), "HEALTHY").await?;
        self.notified("service:open", "resolved").await?;
        eventually("the stored incident is resolved", TIMEOUT, || async {
            same(&json!({"state": "resolved"}), &self.get(&incident).await?, &[])
        })
        .await
    }

    /// The team ends what it set in the release, and each alert then pages.
    async fn check_mutes_end(&self) -> Result<()> {
        let team = self.client_of("operator team=shop")?;
        let incident = self.incident_path("service:acknowledged").await?;
        let silence = self.expected["silence"].as_str().context("no silence")?;
        for (id, path) in [
            ("service:acknowledged", format!("{incident}/acknowledgement")),
            ("service:silenced", format!("/api/v2/silence/{silence}")),
            ("service:maintained", "/api/v1/infrastructure/maintenance/move".to_owned()),
        ] {
            let before = self.notifications(id, "firing");
            team.send(Method::DELETE, &path, &[], None).await?.success()?;
            eventually(&format!("{id} pages"), TIMEOUT, || async {
                ensure!(self.notifications(id, "firing") > before, "there is no new notification");
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    async fn check_observation(&self, id: &str, observation: &Value, status: &str) -> Result<()> {
        self.client.observe(id, observation).await?.success()?;
        let resource = self.client.resource(id).await?;
        ensure!(resource["health_status"] == status, "expected {status}: {resource}");
        Ok(())
    }

    async fn incident_path(&self, id: &str) -> Result<String> {
        let alerts = self.get(&format!("/api/v2/alerts?filter=resource_id%3D{id}")).await?;
        let number =
            alerts[0]["incident"].as_u64().with_context(|| format!("{id} has no incident"))?;
        Ok(format!("/api/v1/incidents/{number}"))
    }
}
