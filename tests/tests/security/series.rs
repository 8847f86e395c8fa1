//! Samples outlive their resource and its labels. A token's selector applies to the labels that they were recorded
//! with.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{Client, Config, Method, eventually};
use serde_json::{Value, json};

use crate::SecuredNode;

/// The names of the metrics that each route returns for the host `mail`.
async fn charts(client: &Client) -> Result<Vec<Vec<String>>> {
    let query = json!({"query": r#"{ resource(id: "mail") { series } }"#}).to_string();
    let graphql = client.send(Method::POST, "/graphql", &[], Some(query)).await?;
    let mut all = vec![graphql.success()?.json()["data"]["resource"].take()];
    for path in ["dashboard/metrics/mail", "infrastructure/nodes/mail/metrics?step=1s"] {
        all.push(client.get(&format!("/api/v1/{path}")).await?.success()?.json());
    }
    let names = |chart: &Value| {
        chart["series"].as_object().into_iter().flatten().map(|(name, _)| name.clone()).collect()
    };
    Ok(all.iter().map(names).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_selector_hides_samples_from_before_a_removal_or_a_change_of_labels() -> Result<()> {
    let secured_node = SecuredNode::start(&Config::new().extra("auth: {}")).await?;
    let admin = secured_node.admin()?;
    let limited = secured_node.node.token(&["--role", "viewer", "-l", "org/unit=c", "cy"])?;
    let limited = secured_node.node.client().with_token(&limited)?;
    for unit in ["a", "b", "c"] {
        let host = json!({"type": "HOST", "name": "mail", "labels": {"org/unit": unit}, "check": {"push": {"ttl": "1h"}}});
        admin.put("mail", &host, unit).await?.success()?;
        let report = json!({"outcome": "ok", "metrics": {format!("queue_{unit}"): 3}});
        admin.observe("mail", &report).await?.success()?;
        eventually("the sample is stored", Duration::from_secs(60), async || {
            let found = charts(&admin).await?;
            ensure!(
                found.iter().all(|names| names.contains(&format!("queue_{unit}"))),
                "{found:?}"
            );
            anyhow::Ok(())
        })
        .await?;
        if unit == "a" {
            admin.delete("mail", "removed").await?.success()?;
        }
    }
    assert_eq!(charts(&admin).await?[0], ["queue_a", "queue_b", "queue_c"]);
    assert_eq!(charts(&limited).await?, [["queue_c"]; 3]);
    Ok(())
}
