//! The webhook that stands for a pager service.

use std::{collections::BTreeMap, net::SocketAddr, time::Instant};

use anyhow::{Context, Result};
use harness::receiver::{Receiver, Reply};
use serde::Deserialize;
use serde_json::json;

use crate::{
    history::{Moment, Notification},
    scenario::Setup,
    workload::since,
};

pub(super) struct Pager {
    receiver: Receiver,
    pub(super) address: SocketAddr,
}

#[derive(Deserialize)]
struct Webhook {
    alerts: Vec<Alert>,
}

#[derive(Deserialize)]
struct Alert {
    status: String,
    fingerprint: String,
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
}

impl Pager {
    /// Starts the webhook, and routes all alerts to it.
    pub(super) fn start(setup: &mut Setup<'_>) -> Result<Self> {
        let receiver = Receiver::listen(setup.host, |_| Reply::of(200, ""))?;
        let address = receiver.url.trim_start_matches("http://").parse()?;
        let alerts = json!({
            "route": {"receiver": "ops", "group_by": ["..."], "group_wait": "1s", "group_interval": "1s"},
            "receivers": [{"name": "ops", "webhook_configs": [{"url": receiver.url}]}],
        });
        setup.config = setup.config.clone().extra(&format!("alerts: {alerts}"));
        Ok(Self { receiver, address })
    }

    /// Returns all alerts received so far, in arrival order.
    pub(super) fn notifications(&self, started_at: Instant) -> Result<Vec<Notification>> {
        let mut notifications = Vec::new();
        for call in self.receiver.calls("/") {
            let webhook = Webhook::deserialize(&call.body)
                .with_context(|| format!("invalid notification: {}", call.body))?;
            let at = since(started_at, call.at);
            notifications.extend(webhook.alerts.iter().map(|alert| alert.received(at)));
        }
        Ok(notifications)
    }
}

impl Alert {
    fn received(&self, at: Moment) -> Notification {
        let summary = self.annotations.get("summary").cloned();
        let summary = summary.unwrap_or_else(|| format!("{:?}", self.labels));
        Notification {
            at,
            key: self.fingerprint.clone(),
            firing: self.status == "firing",
            critical: self.labels.get("severity").is_some_and(|severity| severity == "critical"),
            unconfirmed: self.labels.contains_key("unconfirmed_by"),
            resource: self.labels.get("resource_id").cloned(),
            summary,
        }
    }
}
