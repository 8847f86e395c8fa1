//! Discovery of cloud resources, and their health.

use anyhow::{Result, ensure};
use bellwether_tests::clouds::{ACCOUNTS, Cloud, Fault, Rule, World};
use serde_json::json;

use crate::scene::{Scene, config, source};

#[tokio::test(flavor = "multi_thread")]
async fn instances_are_found_stopped_broken_and_terminated_in_one_vocabulary() -> Result<()> {
    let Some(scene) = Scene::open().await? else { return Ok(()) };
    let (world, moto) = (&scene.world, scene.clouds.moto.within(ACCOUNTS[0], "eu-west-1"));
    let web = scene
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
    scene.until(web["depends_on"][0].as_str().unwrap_or_default(), "HEALTHY", "in use").await?;
    scene
        .row("instance:5ab5c0de:shop:erp-1", |row| row["metrics"]["memory_usage_percent"] == 70.0)
        .await?;

    moto.change("StopInstances", &world.aws["batch-1"]).await?;
    scene.until(&world.instance("batch-1"), "HEALTHY", "stopped by a user").await?;

    let failing = [world.aws["web-1"].as_str(), "search-1", "erp-1"];
    scene.clouds.proxy.set(
        Cloud::ALL
            .into_iter()
            .zip(failing)
            .map(|(cloud, name)| Rule::new(cloud, Fault::Failing(name.to_owned()))),
    );
    scene.until(&world.instance("web-1"), "CRITICAL", "status check failed").await?;
    scene
        .until("instance:shop-prod:europe-west1-b:search-1", "CRITICAL", "host has failed")
        .await?;
    scene.until("instance:5ab5c0de:shop:erp-1", "CRITICAL", "unavailable").await?;
    scene.until_listed("health_status=CRITICAL", 3).await?;

    moto.change("TerminateInstances", &world.aws["batch-1"]).await?;
    scene.until_listed("name=batch-1", 0).await
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_source_is_no_longer_asked_for_goes_and_its_limits_hold_for_the_rest() -> Result<()>
{
    let Some(mut scene) = Scene::prepare(&[source(Cloud::Aws, &json!({}))]).await? else {
        return Ok(());
    };
    scene.node.launch().await?;
    scene.until_listed("managed_by=source:aws", World::SIZES[0]).await?;
    let fewer = json!({"regions": ["eu-west-1"], "kinds": ["instances"], "tags": "env=prod", "limits": {"cpu_usage_percent": {"warning": 50}}});
    scene.node.kill()?;
    scene.node.configure(&config(&[source(Cloud::Aws, &fewer)]))?;
    scene.node.launch().await?;
    scene.until_listed("managed_by=source:aws", 3).await?;
    scene.until(&scene.world.instance("web-1"), "WARNING", "cpu_usage_percent 62").await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_says_what_would_be_spent_and_spends_nothing() -> Result<()> {
    let all_regions = json!({"aws": {"kinds": ["databases"], "name": "own"}});
    let sources = [
        source(Cloud::Aws, &json!({"cost": {"export": World::AWS_BILL}})),
        source(Cloud::Azure, &json!({})),
        all_regions,
    ];
    let Some(scene) = Scene::prepare(&sources).await? else { return Ok(()) };
    let file = scene.node.config_file().display().to_string();
    let told: serde_json::Value = serde_json::from_str(&scene.says(&[
        "sources",
        "--dry-run",
        "--config",
        &file,
        "-o",
        "json",
    ])?)?;
    ensure!(
        told[0]["resources"]["HEALTHY"] == World::SIZES[0] && told[2]["health_status"] == "HEALTHY",
        "{told}"
    );
    // Five instances with four series each, their volumes with two each, a database with three, and five peak queries.
    let dollars = (f64::from(5 * 4 + 5 * 2 + 3) * 288.0 + 5.0) * 0.01 / 1_000.0;
    ensure!(
        told[0]["metrics"]["extra"]["usd_per_day"]
            .as_f64()
            .is_some_and(|told| (told - dollars).abs() < 1e-6),
        "{told}"
    );
    let calls = scene.clouds.proxy.take_count().calls;
    ensure!(
        ["GetMetricData", "metrics", "metrics:getBatch"]
            .iter()
            .all(|paid| !calls.contains_key(*paid)),
        "{calls:?}"
    );
    ensure!(calls["DescribeDBInstances"] > 20, "every region is queried: {calls:?}");
    Ok(())
}
