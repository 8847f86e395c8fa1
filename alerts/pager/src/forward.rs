//! Forwards alerts to an external Alertmanager as Prometheus does: changes immediately, and all alerts every minute.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use alerts::{Alert, Dispatcher, Fingerprint, Outcome};
use model::{Millis, WallTime};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use tracing::warn;

use crate::{Settings, Shared, leader_state::LeaderState, settings::ExternalServer};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RESEND_INTERVAL: Millis = Millis::from_secs(60);
const BATCH_SIZE: usize = 256;

impl ExternalServer {
    /// Posts JSON to `path` under the server's URL. Returns false if the request should be retried.
    pub(crate) async fn post(&self, shared: &Shared, path: &str, body: Value) -> bool {
        let prepare = || {
            let url = self.url.clone().or_else(|file| receivers::read(&file))?;
            self.http.request(
                Method::POST,
                &if path.is_empty() { url } else { format!("{}{path}", url.trim_end_matches('/')) },
            )
        };
        let outcome = match tokio::task::block_in_place(prepare) {
            Ok(request) => receivers::call(request.json(&body).timeout(Duration::from_secs(10)))
                .await
                .and_then(|response| response.ensure_success())
                .err(),
            Err(reason) => Some(Outcome::NotSent(reason, None)),
        };
        let mut failing = shared.counts.failing.lock();
        let Some(Outcome::NotSent(reason, _) | Outcome::Refused(reason) | Outcome::Unknown(reason)) =
            &outcome
        else {
            failing.remove(&self.name);
            return true;
        };
        if failing.insert(self.name.clone(), reason.clone()).is_none() {
            warn!(receiver = self.name, reason, "request to the receiver failed; retrying");
        }
        // An Alertmanager that responds with 400 has stored the valid alerts.
        matches!(outcome, Some(Outcome::Refused(_)))
    }
}

pub(crate) async fn run((leader, settings): (Arc<LeaderState>, Arc<Settings>), number: usize) {
    let mut sent: BTreeMap<Fingerprint, (Version, Instant)> = BTreeMap::new();
    loop {
        sleep(POLL_INTERVAL).await;
        let due: Vec<_> = {
            let (dispatcher, now) = (leader.dispatcher.lock(), leader.now().wall);
            sent.retain(|id, (_, at)| {
                dispatcher.alert(*id).is_some() && at.elapsed() < RESEND_INTERVAL.as_duration()
            });
            let own = dispatcher.alerts().filter(|(_, alert)| {
                alert.fired.is_some()
                    && alert.origin != Dispatcher::POSTED
                    && alert.excuse.is_none()
            });
            let due = own
                .filter(|(id, alert)| sent.get(id).is_none_or(|(sent, _)| *sent != version(alert)));
            due.map(|(id, alert)| (id, version(alert), postable_alert(alert, &settings, now)))
                .collect()
        };
        if due.is_empty() || leader.shared.shards.meta_barrier().await.is_err() {
            continue;
        }
        for batch in due.chunks(BATCH_SIZE) {
            if !settings.alertmanagers[number]
                .post(
                    &leader.shared,
                    "/api/v2/alerts",
                    batch.iter().map(|one| one.2.clone()).collect(),
                )
                .await
            {
                break;
            }
            sent.extend(batch.iter().map(|(id, version, _)| (*id, (*version, Instant::now()))));
        }
    }
}

/// Firing state and label fingerprint of an alert. Alertmanager treats changed labels as a different alert.
type Version = (bool, Fingerprint);

fn version(alert: &Alert) -> Version {
    (alert.is_firing(), Fingerprint::of(&alert.labels))
}

fn postable_alert(alert: &Alert, settings: &Settings, now: WallTime) -> Value {
    let (mut labels, (began, ended)) = (settings.external_labels.clone(), alert.times());
    labels.extend(alert.labels.clone());
    let ends = ended.unwrap_or(now.plus(RESEND_INTERVAL.times(4))).max(began);
    json!({"labels": labels, "annotations": alert.annotations, "startsAt": began, "endsAt": ends, "generatorURL": alert.link})
}
