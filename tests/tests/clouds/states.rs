//! Discovery of cloud resources, and their health.

use anyhow::{Result, ensure};
use bellwether_tests::clouds::{ACCOUNTS, Cloud, Fault, Rule, World};
use serde_json::json;

use crate::fixture::{CloudFixture, config, source};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the cloud features and mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_stopped_failing_and_terminated_instances_are_reported_alike_in_all_clouds()
-> Result<()> {
    let Some(fixture) = CloudFixture::open(&json!({})).await? else { return Ok(()) };
    let (world, moto) = (&fixture.world, fixture.clouds.moto.within(ACCOUNTS[0], "eu-west-1"));
    let web = fixture
        .row(&world.instance("web-1"), |row| row["metrics"]["cpu_usage_percent"] == 62.0)
        .await?;
    let labels =
        [("cloud", "aws"), ("account", ACCOUNTS[0]), ("zone", "eu-west-1a"), ("env", "prod")];
    ensure!(labels.iter().all(|(key, value)| web["labels"][key] == *value), "{web}");
    ensure!(
        web["name"] == "web-1"
            && web["region"] == "eu-west-1"
            && web["metrics"]["memory_usage_percent"].is_null(),
        "{web}"
    );
    fixture.until(web["depends_on"][0].as_str().unwrap_or_default(), "HEALTHY", "in use").await?;
    fixture
        .row("instance:5ab5c0de:shop:erp-1", |row| row["metrics"]["memory_usage_percent"] == 70.0)
        .await?;

    moto.change("StopInstances", &world.aws["batch-1"]).await?;
    fixture.until(&world.instance("batch-1"), "HEALTHY", "stopped by a user").await?;

    let failing = [world.aws["web-1"].as_str(), "search-1", "erp-1"];
    fixture.clouds.proxy.set(
        Cloud::ALL
            .into_iter()
            .zip(failing)
            .map(|(cloud, name)| Rule::new(cloud, Fault::Failing(name.to_owned()))),
    );
    fixture.until(&world.instance("web-1"), "CRITICAL", "status check failed").await?;
    fixture
        .until("instance:shop-prod:europe-west1-b:search-1", "CRITICAL", "host has failed")
        .await?;
    fixture.until("instance:5ab5c0de:shop:erp-1", "CRITICAL", "unavailable").await?;
    fixture.until_listed("health_status=CRITICAL", 3).await?;

    moto.change("TerminateInstances", &world.aws["batch-1"]).await?;
    fixture.until_listed("name=batch-1", 0).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the cloud features and mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_narrowing_a_source_removes_resources_and_its_limits_apply_to_the_rest()
-> Result<()> {
    let Some(mut fixture) = CloudFixture::prepare(&[source(Cloud::Aws, &json!({}))]).await? else {
        return Ok(());
    };
    fixture.node.launch().await?;
    fixture.until_listed("managed_by=source:aws", World::SIZES[0]).await?;
    // The next run reads no metrics before the next round if it inherits any, so this one must be stored.
    let web = fixture.world.instance("web-1");
    fixture.row(&web, |row| row["metrics"]["cpu_usage_percent"] == 62.0).await?;
    let fewer = json!({"regions": ["eu-west-1"], "kinds": ["instances"], "tags": "env=prod", "limits": {"cpu_usage_percent": {"warning": 50}}});
    fixture.node.kill()?;
    fixture.node.configure(&config(&[source(Cloud::Aws, &fewer)]))?;
    fixture.node.launch().await?;
    fixture.until_listed("managed_by=source:aws", 3).await?;
    fixture.until(&web, "WARNING", "cpu_usage_percent 62").await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the cloud features and mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_a_dry_run_estimates_the_cost_and_makes_no_paid_calls() -> Result<()> {
    let all_regions = json!({"aws": {"kinds": ["databases"], "name": "own", "ttl": "4m"}});
    let sources = [
        source(Cloud::Aws, &json!({"cost": {"export": World::AWS_BILL}})),
        source(Cloud::Azure, &json!({})),
        all_regions,
    ];
    let Some(fixture) = CloudFixture::prepare(&sources).await? else { return Ok(()) };
    let file = fixture.node.config_file().display().to_string();
    let report: serde_json::Value = serde_json::from_str(&fixture.cli_output(&[
        "sources",
        "--dry-run",
        "--config",
        &file,
        "-o",
        "json",
    ])?)?;
    ensure!(
        report[0]["resources"]["HEALTHY"] == World::SIZES[0]
            && report[2]["health_status"] == "HEALTHY",
        "{report}"
    );
    // Five instances with four series each, their volumes with two each, a database with three, and five peak queries.
    let dollars = (f64::from(5 * 4 + 5 * 2 + 3) * 288.0 + 5.0) * 0.01 / 1_000.0;
    ensure!(
        report[0]["metrics"]["extra"]["usd_per_day"]
            .as_f64()
            .is_some_and(|report| (report - dollars).abs() < 1e-6),
        "{report}"
    );
    let calls = fixture.clouds.proxy.take_count().calls;
    ensure!(
        ["GetMetricData", "metrics", "metrics:getBatch"]
            .iter()
            .all(|paid| !calls.contains_key(*paid)),
        "{calls:?}"
    );
    ensure!(calls["DescribeDBInstances"] > 20, "every region is queried: {calls:?}");
    Ok(())
}
