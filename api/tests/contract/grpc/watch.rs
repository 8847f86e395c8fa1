//! Tests of gRPC watches, and of cursors across protocols.

use std::time::Duration;

use api_types::v1::{self, WatchKind};
use prost::Message;
use serde_json::json;
use tokio::time::timeout;
use tonic::{Code, Status, Streaming};

use super::{GrpcApp, as_rest};
use crate::support::{RESOURCES, WATCH};

/// A watch message with its resource decoded.
#[derive(Debug, Clone)]
struct DecodedMessage {
    kind: WatchKind,
    cursor: String,
    resource: Option<v1::Resource>,
    previous: v1::HealthStatus,
}

struct Watch(Streaming<v1::WatchMessage>);

impl Watch {
    async fn open(node: &GrpcApp, cursor: &str, labels: &str) -> Result<Self, Status> {
        let filter = v1::ResourceFilter { labels: labels.to_owned(), ..Default::default() };
        let req = v1::WatchResourcesRequest { cursor: cursor.to_owned(), filter: Some(filter) };
        node.resources().watch_resources(req).await.map(|response| Self(response.into_inner()))
    }

    async fn next(&mut self) -> Result<DecodedMessage, Status> {
        let message =
            timeout(Duration::from_secs(20), self.0.message()).await.expect("a message")?;
        let message = message.expect("the watch is still open");
        let resource = message.resource.as_ref();
        Ok(DecodedMessage {
            kind: message.kind(),
            cursor: message.cursor.clone(),
            resource: resource.map(|bytes| v1::Resource::decode(bytes.clone()).unwrap()),
            previous: message.previous_status(),
        })
    }

    /// Returns the next message that is not a bookmark.
    async fn next_event(&mut self) -> DecodedMessage {
        loop {
            let event = self.next().await.unwrap();
            if event.kind != WatchKind::Bookmark {
                return event;
            }
        }
    }
}

fn what(event: &DecodedMessage) -> (WatchKind, &str) {
    let id = event.resource.as_ref().map_or("", |resource| resource.resource_id.as_str());
    (event.kind, id)
}

#[tokio::test]
async fn watch_sends_a_snapshot_and_then_changes() {
    let node = GrpcApp::start().await;
    for id in ["svc:a", "svc:b"] {
        node.rest.declare(id, json!({})).await;
    }
    let mut watch = Watch::open(&node, "", "").await.unwrap();
    let start = [watch.next_event().await, watch.next_event().await, watch.next_event().await];
    let kinds: Vec<_> = start.iter().map(what).collect();
    assert_eq!(
        kinds,
        [(WatchKind::Snapshot, "svc:a"), (WatchKind::Snapshot, "svc:b"), (WatchKind::Synced, "")]
    );
    assert!(start[0].cursor.is_empty() && !start[2].cursor.is_empty());
    node.rest.report("svc:a", "ok", json!({})).await;
    node.rest.report("svc:a", "critical", json!({"queue": 3})).await;
    let (up, down) = (watch.next_event().await, watch.next_event().await);
    assert_eq!(
        (what(&up), what(&down)),
        ((WatchKind::Transition, "svc:a"), (WatchKind::Transition, "svc:a"))
    );
    assert_eq!(down.previous, v1::HealthStatus::Healthy);
    let rest = node.rest.get(&format!("{RESOURCES}/svc:a")).await.without_ping_url();
    assert_eq!(as_rest(down.resource.as_ref().unwrap()), rest);
}

#[tokio::test]
async fn semantics_13_cursors_are_interchangeable_with_rest() {
    let node = GrpcApp::start().await;
    node.rest.declare("svc:a", json!({})).await;
    let mut watch = Watch::open(&node, "", "").await.unwrap();
    let mut cursor = String::new();
    while cursor.is_empty() {
        cursor = watch.next_event().await.cursor;
    }
    drop(watch);
    node.rest.report("svc:a", "ok", json!({})).await;
    let response = node.rest.get_with(&format!("{RESOURCES}?limit=1"), &[]).await;
    let listed = response.header("bellwether-cursor").to_owned();
    node.rest.report("svc:a", "warning", json!({})).await;
    // The gRPC cursor yields both changes; the list's cursor yields only the second.
    let mut first = Watch::open(&node, &cursor, "").await.unwrap();
    let statuses = [first.next_event().await, first.next_event().await]
        .map(|reported| reported.resource.unwrap().health_status());
    assert_eq!(statuses, [v1::HealthStatus::Healthy, v1::HealthStatus::Warning]);
    let mut second = Watch::open(&node, &listed, "").await.unwrap();
    let reported = second.next_event().await;
    assert_eq!(reported.resource.unwrap().health_status(), v1::HealthStatus::Warning);
    // Resuming over REST from the gRPC cursor repeats nothing.
    let place = percent(&reported.cursor);
    let mut sse =
        crate::watch::Watch::open(&node.rest, &format!("{WATCH}?cursor={place}"), &[]).await;
    node.rest.report("svc:a", "critical", json!({})).await;
    let event = sse.next_event().await;
    assert_eq!(
        (event.name.as_str(), &event.data["health_status"]),
        ("transition", &json!("CRITICAL"))
    );
}

fn percent(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect()
}

#[tokio::test]
async fn a_row_that_leaves_the_filter_is_removed() {
    let node = GrpcApp::start().await;
    node.rest.declare("svc:a", json!({"labels": {"team": "shop"}})).await;
    let mut watch = Watch::open(&node, "", "team=shop").await.unwrap();
    assert_eq!(what(&watch.next_event().await), (WatchKind::Snapshot, "svc:a"));
    assert_eq!(what(&watch.next_event().await), (WatchKind::Synced, ""));
    node.rest.declare("svc:b", json!({})).await;
    node.rest.declare("svc:a", json!({"labels": {"team": "pay"}})).await;
    assert_eq!(what(&watch.next_event().await), (WatchKind::Removed, "svc:a"));
}

#[tokio::test]
async fn shutdown_sends_a_cursor_to_resume_from() {
    let node = GrpcApp::start().await;
    node.rest.declare("svc:a", json!({})).await;
    let mut watch = Watch::open(&node, "", "").await.unwrap();
    while watch.next_event().await.kind != WatchKind::Synced {}
    node.shutdown.cancel();
    let mut last = String::new();
    let end = loop {
        match watch.next().await {
            Ok(event) => last = event.cursor,
            Err(status) => break status,
        }
    };
    assert_eq!(end.code(), Code::Unavailable, "{end}");
    assert!(end.message().contains("last cursor") && !last.is_empty(), "{end}");
    node.task.await.unwrap().unwrap();
}

#[tokio::test]
async fn malformed_or_foreign_cursor_is_rejected() {
    let node = GrpcApp::start().await;
    let rejected = Watch::open(&node, "nonsense", "").await.err().unwrap();
    assert_eq!(rejected.code(), Code::InvalidArgument);
    let foreign = model::cursor::Cursor { cluster_incarnation: 99, ..Default::default() };
    let rejected = Watch::open(&node, &foreign.to_string(), "").await.err().unwrap();
    assert_eq!(rejected.code(), Code::OutOfRange, "{rejected}");
}
