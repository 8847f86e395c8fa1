//! Receivers against mock services on loopback.

mod alertmanager;
mod chat;
mod checks;
mod follow_up;
mod jira;
mod mail;
mod oauth2;
mod receipts;
mod scoped;
mod services;
mod twilio;

use std::{path::Path, sync::Arc, time::Duration};

use alerts::{
    Alert, Fingerprint, Notification, Now, Outcome, Purpose, ServiceRecord, labels,
    template::Library,
};
use model::{WallTime, decode::Problems, kind::Table};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{Delivery, GLOBAL, Integration, RECEIVER, ReceiverDecoder, RenderedMessage};

/// A template that prints only white space.
const BLANK_TEMPLATE: &str = " {{ .CommonAnnotations.absent }}\n";

/// The integrations of a valid receiver, and the warnings about it and `global`.
fn load(base: &Path, global: &Value, receiver: &Value) -> (Vec<Arc<Integration>>, Vec<String>) {
    let (library, problems) = (Library::default(), Problems::default());
    let mut decoder = ReceiverDecoder::new(base, &library);
    decoder.globals(&Table::new(&GLOBAL, global, "/global", &problems).unwrap());
    let mut receiver = receiver.clone();
    receiver["name"] = json!("ops");
    let all =
        decoder.integrations(&Table::new(&RECEIVER, &receiver, "", &problems).unwrap(), "ops");
    let warnings = problems.take_warnings().into_iter();
    let warnings = warnings.map(|found| format!("{}: {}", found.pointer, found.detail)).collect();
    assert_eq!(problems.into_vec(), []);
    (all, warnings)
}

fn alert(severity: &str, is_firing: bool) -> Alert {
    let mut alert = Alert::default();
    alert.labels = labels([("alertname", "Disk"), ("severity", severity)]);
    alert.annotations = labels([("summary", format!("disk is {severity} <!here>"))]);
    (alert.fired, alert.ended) = (Some(Now::default()), (!is_firing).then(Now::default));
    alert
}

fn notification(group: &str, alerts: Vec<Alert>) -> Notification {
    let receipt =
        json!({"channel": "", "outcome": "Sent", "slot": "", "group_id": group, "attempt": [1, 1]});
    Notification {
        receipt: serde_json::from_value(receipt).unwrap(),
        receiver: "ops".to_owned(),
        id: "m1".to_owned(),
        group_id: group.to_owned(),
        group_key: String::new(),
        group_labels: labels([("alertname", "Disk")]),
        route_labels: alerts::Labels::new(),
        is_open: alerts.iter().any(Alert::is_firing),
        alerts: alerts.into_iter().map(|one| (Fingerprint::of(&one.labels), one)).collect(),
        secret: "key".to_owned(),
        is_late: false,
        may_repeat: false,
        purpose: Purpose::Alerts,
        service: ServiceRecord::default(),
    }
}

async fn send(kind: &str, config: &Value, notification: Notification) -> Outcome {
    deliver(kind, config, notification).await.outcome
}

async fn deliver(kind: &str, config: &Value, notification: Notification) -> Delivery {
    let receiver = json!({format!("{kind}_configs"): [config]});
    let integration = load(Path::new(""), &json!({}), &receiver).0.remove(0);
    let rendered_message =
        RenderedMessage::new(integration, notification, "http://localhost", WallTime(0)).unwrap();
    rendered_message.send(Instant::now() + Duration::from_secs(120)).await
}
