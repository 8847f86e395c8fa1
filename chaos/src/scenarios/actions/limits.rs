//! Checks that `cooldown` and `max_per_hour` count the runs of earlier leaders.
//!
//! Each round has its own action, so that it reaches the limit again.

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use harness::{Client, receiver::Receiver};
use serde_json::{Value, json};

use super::api::{declare, rejection_of_run};

/// One run before each of the three kills, and one for which all nodes compete.
const MAX_PER_HOUR: usize = 4;

pub(super) struct Limits {
    name: String,
    /// The resources that the action has run on.
    used: Vec<String>,
}

impl Limits {
    pub(super) fn new(round: u32) -> Self {
        Self { name: format!("limited-{round}"), used: Vec::new() }
    }

    /// Returns the entry of `actions:`.
    pub(super) fn action(&self, target: &Receiver) -> Value {
        json!({
            "name": self.name, "selector": format!("action={}", self.name), "mode": "auto", "verify": "0s",
            "cooldown": "1h", "max_per_hour": MAX_PER_HOUR, "max_share": "100%", "max_unhealthy": "100%",
            "webhook": {"url": format!("{}/{}", target.url, self.name)},
        })
    }

    /// Runs the action on a new resource.
    pub(super) async fn run_once(&mut self, client: &Client) -> Result<()> {
        let id = format!("service:{}-{}", self.name, self.used.len());
        declare(client, &id, &self.name).await?;
        let rejection = rejection_of_run(client, &self.name, &id).await?;
        ensure!(rejection.is_none(), "a run within the limits was rejected: {rejection:?}");
        self.used.push(id);
        Ok(())
    }

    pub(super) async fn check_cooldown(&self, client: &Client) -> Result<()> {
        for id in &self.used {
            let rejection = rejection_of_run(client, &self.name, id).await?;
            ensure!(
                rejection.as_ref().is_some_and(|reason| reason.contains("cooldown")),
                "the cooldown did not reject a second run on {id}: {rejection:?}"
            );
        }
        Ok(())
    }

    /// Requests the last permitted run on all nodes at once, for different resources.
    pub(super) async fn check_hourly_limit(
        &self,
        clients: &[Client],
        target: &Receiver,
    ) -> Result<()> {
        let mut requests = Vec::new();
        for (n, client) in clients.iter().enumerate() {
            let id = format!("service:{}-last-{n}", self.name);
            declare(client, &id, &self.name).await?;
            requests.push(async move { rejection_of_run(client, &self.name, &id).await });
        }
        let rejections = try_join_all(requests).await?;
        let limited = rejections.iter().flatten().filter(|reason| reason.contains("max_per_hour"));
        let calls = target.calls(&format!("/{}", self.name)).len();
        ensure!(
            calls == MAX_PER_HOUR && limited.count() == clients.len() - 1,
            "{calls} calls with max_per_hour: {MAX_PER_HOUR}; rejections: {rejections:?}"
        );
        Ok(())
    }
}
