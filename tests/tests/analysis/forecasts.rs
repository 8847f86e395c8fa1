//! Capacity forecasts without set-up, and their scorecard.

use anyhow::{Context, Result};
use bellwether_tests::{
    Config, Node, eventually,
    history::{Api, now},
};
use model::WallTime;
use serde_json::{Value, json};
use series::{Datum, Labels, NAME};
use wire::remote_write::Message;

use crate::support::{DAY, WAIT_TIMEOUT, cli, config, declare, find, noise, write, write_metric};

const GIB: f64 = 1_073_741_824.0;

fn forecast(body: &Value, metric: &str) -> Option<Value> {
    let all = body["forecasts"].as_array()?;
    all.iter().find(|one| one["series"]["metric"] == metric && !one["method"].is_null()).cloned()
}

fn days_until(time: &Value) -> Result<f64> {
    let time = time.as_str().and_then(WallTime::parse_rfc3339).context("not a time")?;
    Ok((time.0 - now()) as f64 / DAY as f64)
}

#[tokio::test(flavor = "multi_thread")]
async fn growing_disk_comes_first_and_a_sawtooth_or_a_new_disk_has_no_date() -> Result<()> {
    let node = Node::start(&config(json!({}))).await?;
    declare(&node, "db", json!({}), json!({})).await?;
    write_metric(&node, ("db", "disk_usage_percent:_logs"), 20.0, |age| 90.0 - 40.0 * age.fract())
        .await?;
    write_metric(&node, ("db", "disk_usage_percent:_new"), 0.05, |_| 5.0).await?;
    write_metric(&node, ("db", "disk_usage_percent:_var"), 20.0, |age| {
        80.0 - 2.0 * age + noise(age) / 5.0
    })
    .await?;
    let is_complete = |body: &Value| {
        forecast(body, "disk_usage_percent:_var")
            .and(forecast(body, "disk_usage_percent:_logs"))?;
        (body["total"] == 3).then(|| body["forecasts"].clone())
    };
    let all = find(&node, "forecasts", is_complete).await?;
    assert_eq!(all[0]["series"]["metric"], "disk_usage_percent:_var");
    let days = days_until(&all[0]["reaches_at"])?;
    assert!((9.0..11.0).contains(&days) && days_until(&all[0]["earliest"])? <= days, "{all}");
    assert!((55.0..65.0).contains(&all[0]["growth_per_month"].as_f64().context("no growth")?));
    assert!(all[1]["reaches_at"].is_null() && all[2]["reaches_at"].is_null(), "{all}");
    assert!(all[2]["summary"].as_str().is_some_and(|text| text.starts_with("not enough data")));

    let table = cli(&node, &["forecast", "db", "--within", "30d"])?;
    assert!(table.contains(" days (80 %: ") && !table.contains("_logs"), "{table}");
    let values =
        cli(&node, &["forecast", "db", "--metric", "disk_usage_percent:_var", "-o", "json"])?;
    let values: Value = serde_json::from_str(&values)?;
    let tomorrow = values["forecast"][23]["expected"].as_f64().context("no forecast")?;
    assert!((81.0..83.0).contains(&tomorrow), "{tomorrow}");

    let query = "bellwether_forecast_exhaustion_seconds{resource_id='db', item='_var'} / 86400";
    let api = Api::at(&node.address());
    let stored = eventually("the forecast is a series", WAIT_TIMEOUT, || api.value(query)).await?;
    assert!((stored - days).abs() < 0.5, "{stored} and {days}");

    let score = find(&node, "scorecard", |body| Some(body["forecasts"][0].clone())).await?;
    assert_eq!((&score["kind"], &score["series"]), (&json!("disk"), &json!(3)));
    assert!(score["judged"].as_u64() > Some(5), "{score}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn resize_only_moves_the_date_of_an_exported_disk_or_of_our_own() -> Result<()> {
    let node = Node::start(&config(json!({}))).await?;
    let size = |age: f64| if age > 3.0 { 100.0 * GIB } else { 150.0 * GIB };
    let used = |age: f64| (90.0 - 3.0 * age) * GIB;
    let labels =
        |name| [(NAME, name), ("instance", "web:9100"), ("mountpoint", "/"), ("fstype", "ext4")];
    write(&node, &labels("node_filesystem_size_bytes"), 14.0, size).await?;
    write(&node, &labels("node_filesystem_avail_bytes"), 14.0, |age| size(age) - used(age)).await?;
    let found = find(&node, "forecasts", |body| forecast(body, "filesystem_used_bytes")).await?;
    assert_eq!(found["series"]["labels"], json!({"instance": "web:9100", "mountpoint": "/"}));
    assert!((19.0..21.0).contains(&days_until(&found["reaches_at"])?), "{found}");
    assert!(cli(&node, &["forecast", "--kind", "disk"])?.contains("of 150 GiB"));

    declare(&node, "db", json!({}), json!({})).await?;
    let own =
        [(NAME, "node_filesystem_size_bytes"), ("resource_id", "db"), ("mountpoint", "/var/my db")];
    write(&node, &own, 14.0, size).await?;
    let metric = "disk_usage_percent:_var_my_db";
    write_metric(&node, ("db", metric), 14.0, |age| 100.0 * used(age) / size(age)).await?;
    let found = find(&node, "forecasts", |body| forecast(body, metric)).await?;
    assert!((19.0..21.0).contains(&days_until(&found["reaches_at"])?), "{found}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_capacity_of_an_exporter_is_listed_once_unless_it_cannot_run_out() -> Result<()> {
    let node = Node::start(&config(json!({}))).await?;
    // Each series has a selector, its value now, and its growth per day.
    for (selector, value, growth) in [
        ("node_filesystem_size_bytes,mountpoint=/srv/bind,device=/dev/sda", 100.0, 0.0),
        ("node_filesystem_avail_bytes,mountpoint=/srv/bind,device=/dev/sda", 10.0, -1.0),
        ("node_filesystem_size_bytes,mountpoint=/,device=/dev/sda", 100.0, 0.0),
        ("node_filesystem_avail_bytes,mountpoint=/,device=/dev/sda", 10.0, -1.0),
        ("node_filesystem_size_bytes,mountpoint=/tank,fstype=zfs", 100.0, -1.0),
        ("node_filesystem_avail_bytes,mountpoint=/tank,fstype=zfs", 10.0, -1.0),
        ("kubelet_volume_stats_used_bytes,persistentvolumeclaim=block", 0.0, 0.0),
        ("kubelet_volume_stats_available_bytes,persistentvolumeclaim=block", 0.0, 0.0),
        ("kubelet_volume_stats_capacity_bytes,persistentvolumeclaim=block", 100.0, 0.0),
        ("redis_instance_info,maxmemory_policy=allkeys-lru", 1.0, 0.0),
        ("redis_memory_max_bytes", 100.0, 0.0),
        ("redis_memory_used_bytes", 100.0, 0.0),
        ("pg_settings_max_connections", 100.0, 0.0),
        ("pg_stat_database_numbackends,datname=own,resource_id=db", 50.0, 0.0),
        ("pg_stat_database_numbackends,datname=shop", 90.0, 1.0),
    ] {
        let labels = selector.split(',').map(|pair| pair.split_once('=').unwrap_or((NAME, pair)));
        write(&node, &labels.collect::<Vec<_>>(), 10.0, |age| value - growth * age).await?;
    }
    let is_complete = |body: &Value| {
        forecast(body, "postgres_connections").filter(|_| body["progress"]["pending"] == 0)?;
        Some(body.clone())
    };
    let body = find(&node, "forecasts", is_complete).await?;
    assert!(body["total"] == 3 && body["progress"]["warnings"] == json!([]), "{body}");
    for metric in ["filesystem_used_bytes", "zfs_used_bytes", "postgres_connections"] {
        let found = forecast(&body, metric).context(metric)?;
        assert!((9.5..10.5).contains(&days_until(&found["reaches_at"])?), "{found}");
        assert_eq!(found["current"].as_f64().map(f64::round), Some(90.0), "{found}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn kubernetes_quotas_are_forecast_and_headroom_counts_the_largest_node_and_zone() -> Result<()>
{
    let node = Node::start(&config(json!({}))).await?;
    let series = async |name, labels: &[(&str, &str)], days, value: fn(f64) -> f64| {
        write(&node, &[&[(NAME, name), ("cluster", "prod")], labels].concat(), days, value).await
    };
    for (name, zone) in [("n1", "a"), ("n2", "a"), ("n3", "b")] {
        series(
            "kube_node_labels",
            &[("node", name), ("label_topology_kubernetes_io_zone", zone)],
            0.1,
            |_| 1.0,
        )
        .await?;
        series("kube_node_status_allocatable", &[("node", name), ("resource", "cpu")], 0.1, |_| {
            4.0
        })
        .await?;
    }
    series("kube_pod_status_phase", &[("pod", "done"), ("phase", "Succeeded")], 0.1, |_| 1.0)
        .await?;
    for pod in ["done", "web"] {
        series(
            "kube_pod_container_resource_requests",
            &[("pod", pod), ("resource", "cpu")],
            0.1,
            |_| 6.0,
        )
        .await?;
    }
    let quota =
        |kind| [("namespace", "web"), ("resourcequota", "q"), ("resource", "pods"), ("type", kind)];
    series("kube_resourcequota", &quota("hard"), 14.0, |_| 100.0).await?;
    series("kube_resourcequota", &quota("used"), 14.0, |age| (80.0 - 4.0 * age).floor()).await?;

    let found = find(&node, "forecasts?kind=quota", |body| forecast(body, "quota_used")).await?;
    assert!((4.0..6.0).contains(&days_until(&found["reaches_at"])?), "{found}");
    let headroom = find(&node, "forecasts", |body| body["headroom"].get(0).cloned()).await?;
    let expected = json!({"cluster": "prod", "resource": "cpu", "basis": "requests", "nodes": 3, "used_percent": 50.0,
        "without_node": {"name": "n1", "used_percent": 75.0}, "without_zone": {"name": "a", "used_percent": 150.0}});
    assert_eq!(headroom, expected);
    assert!(cli(&node, &["forecast"])?.contains("150 %, does not fit (a)"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn token_with_a_selector_sees_only_its_own_resources_and_series() -> Result<()> {
    let config =
        Config::new().shards(2).extra("auth: {}\nanalysis: {interval: 1s, cpu_percent: 100}");
    let node = Node::start(&config).await?;
    let token = node.token(&["admin", "--role", "admin"])?;
    let (admin, mut samples) = (node.client().with_token(&token)?, Message::default());
    for team in ["shop", "bank"] {
        let resource = json!({"type": "HOST", "name": team, "labels": {"team": team}, "check": {"push": {"ttl": "1h"}}});
        admin.put(team, &resource, team).await?.success()?;
        let name = "bellwether_resource_disk_usage_percent";
        let labels = Labels::of([(NAME, name), ("resource_id", team), ("team", team)]);
        samples.push(labels.view(), now(), &Datum::Float(5.0));
        // Both teams write to the instance `shared`, so its forecast belongs to neither.
        for instance in [team, "shared"] {
            let labels = Labels::of([
                (NAME, "pg_database_size_bytes"),
                ("instance", instance),
                ("team", team),
            ]);
            for minutes in (0..15).rev() {
                samples.push(labels.view(), now() - minutes * 60_000, &Datum::Float(5.0));
            }
        }
    }
    let headers = [
        ("authorization", &*format!("Bearer {token}")),
        ("content-type", "application/x-protobuf"),
        ("content-encoding", "snappy"),
    ];
    let api = Api::at(&node.address());
    let send = async || api.post("/api/v1/write", &headers, samples.body()).await?.success();
    eventually("the samples are stored", WAIT_TIMEOUT, send).await?;
    let total = async || {
        let body = admin.get("/api/v1/analysis/forecasts").await?.json();
        (body["total"] == 5).then_some(()).context(body)
    };
    eventually("all capacities are listed", WAIT_TIMEOUT, total).await?;
    let token = node.token(&["shop", "--role", "viewer", "--selector", "team=shop"])?;
    let get = async |route: &str| {
        node.client().with_token(&token)?.get(&format!("/api/v1/analysis/{route}")).await
    };
    let own = get("forecasts").await?.success()?;
    assert!(own.json()["total"] == 2 && !own.text.contains("bank"), "{}", own.text);
    let others = admin.get("/api/v1/analysis/forecasts?labels=team!%3Dbank").await?.json();
    assert_eq!(others["total"], 2, "{others}");
    for (route, status) in [
        ("forecasts?resource_id=bank", 404),
        ("anomalies?resource_id=bank", 404),
        ("baseline?resource_id=bank&metric=disk_usage_percent", 404),
        ("baseline?resource_id=shop&metric=disk_usage_percent", 200),
        ("baseline?query=up", 403),
        ("scorecard", 403),
    ] {
        assert_eq!(get(route).await?.status, status, "{route}");
    }
    let moved = json!({"type": "HOST", "name": "bank", "labels": {"team": "shop"}, "check": {"push": {"ttl": "1h"}}});
    admin.put("bank", &moved, "moved").await?.success()?;
    let listed = get("forecasts?resource_id=bank").await?.success()?.json();
    assert_eq!(listed["total"], 0, "the forecast rests on the former owner's samples");
    Ok(())
}
