//! Tests of failed and repeated rounds, with a mock provider and a paused clock.

use std::sync::atomic::Ordering::Relaxed;

use serde_json::json;

use super::*;
use crate::tests::{Fixture, RegionResponse, complete, instance};

const MINUTE: Duration = Duration::from_secs(60);

/// Starts a source with one round a day that costs 0.001 USD. Rounds follow the provider's clock, not Tokio's.
async fn daily(usd_per_day: f64) -> Fixture {
    let keys = json!({"metrics": {"every": "1d", "usd_per_day": usd_per_day}});
    let fixture = Fixture::start(&keys, &[("east", complete(&["a"]))], &[]).await;
    set_day(&fixture, 1).await;
    fixture
}

/// Sets the provider's clock to noon of a day in the future, and returns the number of queries that this causes.
async fn set_day(fixture: &Fixture, day: u8) -> usize {
    fixture.provider.measured.store(0, Relaxed);
    fixture.source.cloud.clock.observe_date(&format!("{day} Jan 2999 12:00:00 GMT"));
    // The date arrives with a response, which also updates the inventory.
    drop(fixture.source.cloud.update_inventory());
    sleep(DEBOUNCE * 2).await;
    fixture.provider.measured.load(Relaxed)
}

fn error(fixture: &Fixture) -> Option<String> {
    let inventory = fixture.source.cloud.inventory.read();
    inventory.listings.values().find_map(|one| Some(one.metrics_error.as_ref()?.to_string()))
}

#[tokio::test(start_paused = true)]
async fn a_read_that_was_not_billed_is_retried_even_without_spare_budget() {
    use ErrorClass::{Credentials, Denied, NoCredentials, Throttled};
    for class in [NoCredentials, Credentials, Denied, Throttled(None)] {
        let fixture = daily(0.001).await;
        *fixture.provider.metrics_failure.lock() = Some(CallError::new(class, "fog"));
        set_day(&fixture, 2).await;
        sleep(MINUTE * 60).await;
        assert_eq!(error(&fixture).as_deref(), Some("a: fog"));
        *fixture.provider.metrics_failure.lock() = None;
        sleep(MAX_BACKOFF).await;
        assert_eq!(error(&fixture), None, "{class:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_that_may_have_been_billed_is_retried_a_few_times_within_the_budget() {
    use ErrorClass::{Permanent, Transient};
    for (class, budget, attempts) in
        [(Transient, 1.0, 5), (Transient, 0.0035, 2), (Permanent, 1.0, 1)]
    {
        let fixture = daily(budget).await;
        *fixture.provider.metrics_failure.lock() = Some(CallError::new(class, "fog"));
        set_day(&fixture, 2).await;
        sleep(MINUTE * 60).await;
        assert_eq!(fixture.provider.measured.load(Relaxed), attempts, "{class:?} {budget}");
        assert_eq!(error(&fixture).as_deref(), Some("a: fog"));
    }
}

#[tokio::test(start_paused = true)]
async fn incomplete_metrics_are_reported_leave_the_last_values_and_are_read_again() {
    let fixture = daily(1.0).await;
    *fixture.provider.metrics_gap.lock() = Some(CallError::new(ErrorClass::Transient, "fog"));
    set_day(&fixture, 2).await;
    assert_eq!(error(&fixture).as_deref(), Some("a: fog"));
    assert_eq!(fixture.found("a").sighting.metrics.cpu_usage_percent, Some(45.0));
    *fixture.provider.metrics_gap.lock() = None;
    sleep(MINUTE * 2).await;
    assert_eq!(error(&fixture), None);
}

#[tokio::test(start_paused = true)]
async fn rounds_continue_after_the_clock_was_ahead() {
    let fixture = daily(1.0).await;
    for (day, queries) in [(20, 1), (1, 0), (2, 1)] {
        assert_eq!(set_day(&fixture, day).await, queries, "day {day}");
    }
}

#[tokio::test(start_paused = true)]
async fn takeover_reads_the_peaks_that_the_previous_run_did_not_get() {
    let (mut resource, keys) = (instance("a"), json!({"metrics": {"only": [names::CPU_PEAK]}}));
    resource.metric_target.as_mut().unwrap().has_peak = true;
    let means_only = [daily(1.0).await.row("a")];
    let fixture =
        Fixture::start(&keys, &[("east", RegionResponse::Complete(vec![resource]))], &means_only)
            .await;
    assert_ne!(fixture.provider.measured.load(Relaxed), 0);
}
