//! The examples of `docs/observe/capacity.md`: applying a recommendation, and scaling on a forecast.

use std::path::Path;

use anyhow::{Result, ensure};
use bellwether_tests::{
    actions::wait_for,
    history::write_past,
    operations::{action, expect, expect_after_approval, until_recommended, with},
};
use serde_json::{Value, json};

use super::fixture::Fixture;

/// The manual's settings, without their delays.
pub(super) const FORECAST: &str = r#"
history: { late: 11d }
analysis:
  interval: 1s
  cpu_percent: 100
  series: [{ name: sessions_per_pod, expr: "avg(shop_sessions)", limit: 500 }]
alerts:
  rule_groups:
    - name: capacity
      interval: 1s
      rules:
        - alert: SessionsFullSoon
          expr: bellwether_forecast_exhaustion_seconds{metric="sessions_per_pod"} < 3 * 86400
"#;

pub(super) fn actions(own: &Path, lossy: &Path) -> [Value; 3] {
    let rightsize = |name, file: &Path| {
        let operation = json!({"operation": "resize", "kubeconfig_file": file});
        let keys = json!({"mode": "approve", "recommendation": {"memory": {"min": "256MiB", "max": "4GiB"}}});
        with(action(name, ("kubernetes", &operation), json!({})), &keys)
    };
    let scale = json!({"operation": "scale", "by": 1, "min": 1, "max": 10, "kubeconfig_file": own});
    let trigger = json!({"alert": "SessionsFullSoon", "resources": ["deployment:test:shop:sessions"], "cooldown": "1d", "max_unhealthy": "100%"});
    let grow = with(action("grow", ("kubernetes", &scale), json!({})), &trigger);
    [rightsize("rightsize", own), rightsize("lossy-rightsize", lossy), grow]
}

pub(super) async fn scale_on_a_forecast(fixture: &Fixture) -> Result<()> {
    let (_, path) = fixture.deploy("sessions").await?;
    write_past(&fixture.node, "shop_sessions", 10, |age| 460.0 - 20.0 * age).await?;
    wait_for(&fixture.client, "grow", "succeeded").await?;
    let object = fixture.plane.api().get(&path).await?;
    ensure!(object["spec"]["replicas"] == 2, "{object}");
    Ok(())
}

pub(super) async fn apply_a_recommendation(
    fixture: &Fixture,
    name: &str,
    text: &str,
) -> Result<()> {
    let client = &fixture.client;
    let (id, path) = fixture.deploy(name).await?;
    for (series, value) in [
        (format!("kube_pod_owner,owner_kind=Deployment,owner_name={name}"), 1.0),
        ("kube_pod_container_info,container=main".to_owned(), 1.0),
        ("container_memory_working_set_bytes,container=main".to_owned(), 1e8),
    ] {
        let selector = format!("{series},cluster=test,namespace=shop,pod={name}");
        write_past(&fixture.node, &selector, 2, |_| value).await?;
    }
    until_recommended(client, &id, 1).await?;
    let run =
        expect(client, name, &id, "awaiting_approval", "main requests.memory from unset to 256Mi")
            .await?;
    expect_after_approval(client, &run, "succeeded", text).await?;
    let object = fixture.plane.api().get(&path).await?;
    let resources = &object["spec"]["template"]["spec"]["containers"][0]["resources"];
    ensure!(*resources == json!({"requests": {"memory": "256Mi"}}), "{object}");
    expect(client, name, &id, "failed", "because it is now 256Mi").await.map(drop)
}
