//! Misbehaving clouds. `make chaos ROWS=clouds` injects the same faults into three nodes while killing them.

use std::fs;

use anyhow::{Result, ensure};
use bellwether_tests::clouds::{ACCOUNTS, Cloud, Fault, Rule, SECRETS, World};
use serde_json::json;

use crate::fixture::CloudFixture;

/// Checks that no cloud resource was ever reported CRITICAL or removed, and that no secret leaked into events or logs.
fn ensure_no_false_alarms_or_leaks(fixture: &CloudFixture) -> Result<()> {
    let (events, log) =
        (fs::read_to_string(fixture.node.events_file())?, fixture.node.log(usize::MAX));
    let is_false = |line: &&str| {
        line.contains("resource.removed") || line.contains("\"health_status\":\"CRITICAL\"")
    };
    let invalid: Vec<&str> = events
        .lines()
        .filter(|line| !line.contains("\"subject\":\"source:"))
        .filter(is_false)
        .collect();
    ensure!(invalid.is_empty(), "{invalid:#?}");
    ensure!(SECRETS.iter().all(|secret| !events.contains(secret) && !log.contains(secret)));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the cloud features and mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_a_failing_region_zone_or_account_does_not_affect_the_others()
-> Result<()> {
    // States must expire during the test.
    let keys = json!({"refresh": "3s", "ttl": "24s"});
    let Some(fixture) = CloudFixture::open(&keys).await? else { return Ok(()) };
    fixture.clouds.proxy.set([
        Rule::new(Cloud::Aws, Fault::Dark).only("us-east-1"),
        Rule::new(Cloud::Aws, Fault::Revoked).only(ACCOUNTS[1]),
        Rule::new(Cloud::Google, Fault::Broken).only("us-east1-c"),
        Rule::new(Cloud::Azure, Fault::Throttled),
    ]);
    fixture.until(&fixture.world.instance("api-1"), "UNKNOWN", "before that HEALTHY").await?;
    fixture.until(&fixture.world.instance("test-1"), "UNKNOWN", "authentication failed").await?;
    // A resource retains its first error, which on a busy machine can be a timeout; the source shows the latest.
    fixture.until("instance:shop-prod:us-east1-c:cache-1", "UNKNOWN", "compute: ").await?;
    fixture.until("source:google", "WARNING", "us-east1-c: compute: failed").await?;
    fixture.until("source:azure", "CRITICAL", "throttled").await?;
    fixture.until("source:aws", "WARNING", "listings are failing").await?;
    // Two AWS instances with their volumes, one Google instance, and all Azure resources.
    fixture.until_listed("health_status=UNKNOWN", 4 + 1 + World::SIZES[2]).await?;
    fixture.clouds.proxy.set([]);
    fixture.until_all_healthy().await?;
    ensure_no_false_alarms_or_leaks(&fixture)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the cloud features and mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_the_source_recovers_from_the_faults_it_can_and_reports_the_rest_as_unknown()
-> Result<()> {
    let Some(fixture) = CloudFixture::open(&json!({})).await? else { return Ok(()) };
    let everywhere = |faults: &[Fault]| {
        fixture.clouds.proxy.set(
            faults.iter().flat_map(|fault| Cloud::ALL.map(|cloud| Rule::new(cloud, fault.clone()))),
        );
    };
    let instances = [
        &*fixture.world.instance("api-1"),
        "instance:shop-prod:us-east1-c:cache-1",
        "instance:5ab5c0de:shop:erp-1",
    ];

    // The unknown states are only visible after credentials are renewed and, on AWS, after correcting for clock skew.
    everywhere(&[Fault::Expired, Fault::ClockOff, Fault::Strange]);
    for (id, cloud) in instances.into_iter().zip(Cloud::ALL) {
        fixture.until(id, "UNKNOWN", "unrecognised ").await?;
        fixture
            .until(&format!("source:{}", cloud.kind()), "WARNING", "clock is 20m behind")
            .await?;
    }
    everywhere(&[]);
    fixture.until_all_healthy().await?;

    let only = ["us-east-1", "us-east1-c", ""];
    fixture.clouds.proxy.set(
        Cloud::ALL
            .into_iter()
            .zip(only)
            .map(|(cloud, only)| Rule::new(cloud, Fault::ManyTags).only(only)),
    );
    for id in instances {
        fixture
            .row(id, |row| {
                row["labels"]
                    .as_object()
                    .is_some_and(|labels| labels.len() == 64 && labels.contains_key("account"))
            })
            .await?;
    }
    ensure_no_false_alarms_or_leaks(&fixture)
}
