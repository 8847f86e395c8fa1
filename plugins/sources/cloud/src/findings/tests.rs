//! Tests of reported findings, with a mock provider and a paused clock.

use std::{sync::atomic::Ordering::Relaxed, time::Duration};

use serde_json::json;
use tokio::time::sleep;

use super::*;
use crate::tests::{Fixture, RegionResponse, complete, instance};

const MINUTE: Duration = Duration::from_secs(60);

/// The mock provider denies access to the firewalls of this instance.
fn public_instance() -> RegionResponse {
    let mut resource = instance("public");
    resource.posture.interfaces.push(Interface::default());
    RegionResponse::Complete(vec![resource])
}

async fn enable(fixture: &Fixture) {
    fixture.findings.is_enabled.store(true, Relaxed);
    sleep(MINUTE).await;
}

fn verdict(fixture: &Fixture, id: &str) -> String {
    let results = fixture.findings.last.lock().clone().unwrap().results;
    let found = results.iter().find(|one| one.rule == ADMIN_PORT && one.resource_id.as_str() == id);
    found.map(|found| format!("{:?}", found.verdict)).unwrap_or_default()
}

#[tokio::test(start_paused = true)]
async fn firewalls_are_read_only_once_enabled_and_a_denial_changes_no_health() {
    let fixture = Fixture::of(&[("east", public_instance()), ("west", complete(&["w"]))]).await;
    sleep(MINUTE).await;
    assert_eq!(fixture.provider.firewall_reads.load(Relaxed), 0);
    assert_eq!(*fixture.findings.last.lock(), None);
    enable(&fixture).await;
    assert_eq!(verdict(&fixture, "instance:a:public"), "NotAssessed(\"denied\")");
    assert_eq!(verdict(&fixture, "instance:a:w"), "Pass");
    assert!(fixture.outcome().await.is_passed());
}

#[tokio::test(start_paused = true)]
async fn a_failing_region_is_not_assessed_even_after_a_takeover() {
    let first = Fixture::of(&[("east", complete(&["e"])), ("west", complete(&["w"]))]).await;
    enable(&first).await;
    assert_eq!(verdict(&first, "source:prod"), "");
    first.set_response("east", RegionResponse::Fails, MINUTE * 3).await;
    let regions = [("east", RegionResponse::Hangs), ("west", complete(&["w"]))];
    let second = Fixture::start(&json!({}), &regions, &[first.row("e")]).await;
    enable(&second).await;
    for fixture in [first, second] {
        assert!(verdict(&fixture, "instance:a:e").starts_with("NotAssessed"));
        assert!(verdict(&fixture, "source:prod").starts_with("NotAssessed"));
        assert_eq!(verdict(&fixture, "instance:a:w"), "Pass");
    }
}
