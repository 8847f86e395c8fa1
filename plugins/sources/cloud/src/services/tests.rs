//! Tests of managed services, with a mock provider and a paused clock.

use std::{sync::atomic::Ordering::Relaxed, time::Duration};

use model::Outcome;
use serde_json::json;
use tokio::time::sleep;

use super::*;
use crate::{
    CallError, ErrorClass,
    tests::{Fixture, RegionResponse},
};

const QUEUE: &str = "service:prod:queue";

/// The mock provider charges 0.001 USD per query, so the budget allows one round a day.
fn keys(account: &str) -> Value {
    let metrics = json!({"length": {"name": "L", "statistic": "maximum", "default": 0},
        "sent": {"name": "S", "statistic": "rate"}});
    let queue = json!({"name": "queue", "account": account, "metrics": metrics,
        "labels": {"team": "shop"}, "thresholds": {"length": {"warning": 5}}});
    json!({"services": [queue], "tags": "env=prod", "metrics": {"usd_per_day": 0.003, "only": ["connections"]}})
}

#[tokio::test(start_paused = true)]
async fn a_service_is_read_within_the_budget_and_not_again_after_a_takeover() {
    let first = Fixture::start(&keys("a"), &[], &[]).await;
    let second = Fixture::start(&keys("a"), &[], &[first.row(QUEUE)]).await;
    sleep(Duration::from_secs(120)).await;
    for (fixture, queries) in [(first, 2), (second, 0)] {
        let queue = fixture.found(QUEUE);
        assert_eq!(fixture.provider.measured.load(Relaxed), queries);
        assert_eq!(queue.sighting.metrics.get("length"), Some(60.0));
        assert_eq!(queue.sighting.metrics.get("sent"), Some(90.0 / 86_400.0));
        assert!(queue.sighting.faults.is_empty());
        assert!(queue.spec.labels.get("team").is_some());
        assert_eq!(queue.spec.policy.thresholds["length"].warning, Some(5.0));
    }
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_response_is_unknown_and_never_the_default() {
    // The hanging region delays the first round until the fault is set.
    let fixture = Fixture::start(&keys("a"), &[("east", RegionResponse::Hangs)], &[]).await;
    *fixture.provider.metrics_gap.lock() = Some(CallError::new(ErrorClass::Permanent, "fog"));
    sleep(Duration::from_secs(130)).await;
    let queue = fixture.found(QUEUE).sighting;
    assert_eq!(queue.metrics.get("length"), None);
    assert_eq!(queue.faults[0].reason, "a: fog");
}

#[tokio::test(start_paused = true)]
async fn a_service_does_not_hide_a_source_that_cannot_list_anything() {
    let fixture = Fixture::start(&keys("a"), &[("east", RegionResponse::Fails)], &[]).await;
    assert_eq!(
        fixture.outcome().await,
        Outcome::critical("cannot list any resources: a in east: fog")
    );
}

#[tokio::test(start_paused = true)]
async fn a_service_in_another_account_is_reported() {
    let fixture = Fixture::start(&keys("b"), &[], &[]).await;
    let expected = "service queue is in b, which this source does not monitor";
    assert_eq!(fixture.outcome().await, Outcome::warning(expected));
}
