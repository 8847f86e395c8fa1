//! Misbehaving clouds. `make chaos ROWS=clouds` injects the same faults into three nodes while killing them.

use std::fs;

use anyhow::{Result, ensure};
use bellwether_tests::clouds::{ACCOUNTS, Cloud, Fault, Rule, SECRETS, World};

use crate::scene::Scene;

/// Checks that no cloud resource was ever reported CRITICAL or removed, and that no secret leaked into events or logs.
fn nothing_false(scene: &Scene) -> Result<()> {
    let (events, log) = (fs::read_to_string(scene.node.events_file())?, scene.node.log(usize::MAX));
    let is_false = |line: &&str| {
        line.contains("resource.removed") || line.contains("\"health_status\":\"CRITICAL\"")
    };
    let wrong: Vec<&str> = events
        .lines()
        .filter(|line| !line.contains("\"subject\":\"source:"))
        .filter(is_false)
        .collect();
    ensure!(wrong.is_empty(), "{wrong:#?}");
    ensure!(SECRETS.iter().all(|secret| !events.contains(secret) && !log.contains(secret)));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_region_a_zone_or_an_account_that_fails_harms_no_other() -> Result<()> {
    let Some(scene) = Scene::open().await? else { return Ok(()) };
    scene.clouds.proxy.set([
        Rule::new(Cloud::Aws, Fault::Dark).only("us-east-1"),
        Rule::new(Cloud::Aws, Fault::Revoked).only(ACCOUNTS[1]),
        Rule::new(Cloud::Google, Fault::Broken).only("us-east1-c"),
        Rule::new(Cloud::Azure, Fault::Throttled),
    ]);
    scene.until(&scene.world.instance("api-1"), "UNKNOWN", "before that HEALTHY").await?;
    scene.until(&scene.world.instance("test-1"), "UNKNOWN", "authentication failed").await?;
    scene
        .until("instance:shop-prod:us-east1-c:cache-1", "UNKNOWN", "us-east1-c: compute: failed")
        .await?;
    scene.until("source:azure", "CRITICAL", "throttled").await?;
    scene.until("source:aws", "WARNING", "listings are failing").await?;
    // Two AWS instances with their volumes, one Google instance, and all Azure resources.
    scene.until_listed("health_status=UNKNOWN", 4 + 1 + World::SIZES[2]).await?;
    scene.clouds.proxy.set([]);
    scene.until_all_is_well().await?;
    nothing_false(&scene)
}

#[tokio::test(flavor = "multi_thread")]
async fn what_can_be_mended_by_the_source_is_and_the_rest_is_unknown() -> Result<()> {
    let Some(scene) = Scene::open().await? else { return Ok(()) };
    let everywhere = |faults: &[Fault]| {
        scene.clouds.proxy.set(
            faults.iter().flat_map(|fault| Cloud::ALL.map(|cloud| Rule::new(cloud, fault.clone()))),
        );
    };
    let instances = [
        &*scene.world.instance("api-1"),
        "instance:shop-prod:us-east1-c:cache-1",
        "instance:5ab5c0de:shop:erp-1",
    ];

    // The unknown states are only visible after credentials are renewed and, on AWS, after correcting for clock skew.
    everywhere(&[Fault::Expired, Fault::ClockOff, Fault::Strange]);
    for (id, cloud) in instances.into_iter().zip(Cloud::ALL) {
        scene.until(id, "UNKNOWN", "unrecognised ").await?;
        scene.until(&format!("source:{}", cloud.kind()), "WARNING", "clock is 20m behind").await?;
    }
    everywhere(&[]);
    scene.until_all_is_well().await?;

    let only = ["us-east-1", "us-east1-c", ""];
    scene.clouds.proxy.set(
        Cloud::ALL
            .into_iter()
            .zip(only)
            .map(|(cloud, only)| Rule::new(cloud, Fault::ManyTags).only(only)),
    );
    for id in instances {
        scene
            .row(id, |row| {
                row["labels"]
                    .as_object()
                    .is_some_and(|labels| labels.len() == 64 && labels.contains_key("account"))
            })
            .await?;
    }
    nothing_false(&scene)
}
