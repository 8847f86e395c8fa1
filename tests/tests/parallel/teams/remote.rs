//! Remote storage gets a team's queries only with its scope.

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Config, Node,
    history::{Api, now},
};
use reqwest::Method;
use serde_json::{Value, json};
use series::{Datum, Labels, NAME};
use wire::remote_write::Message;

use super::{WAIT, config, start_mock, team::Team};

#[tokio::test(flavor = "multi_thread")]
async fn each_query_to_remote_storage_has_the_scope() -> Result<()> {
    let store = start_mock()?;
    let node = Node::start(&config(&format!("history: {{ read_url: '{}' }}", store.url))).await?;
    let team = Team::new(&node, "shop")?;
    for route in ["query_range", "query", "series", "labels"] {
        let path = format!("/api/v1/{route}");
        let url = format!("{path}?query=up&match[]=up&start=60&end=120&step=60&extra_filters[]=m");
        team.caller.send(&Method::GET, &url, &Value::Null).await?;
        let call = store.calls(&path).pop().context("nothing was forwarded")?;
        let forwarded = format!("{} {}", call.path, String::from_utf8_lossy(&call.bytes));
        assert!(forwarded.contains("shop") && !forwarded.contains("extra"), "{route}: {forwarded}");
    }
    // The store cannot limit metadata to a scope.
    team.caller.get("/api/v1/metadata").await?;
    assert!(store.calls("/api/v1/metadata").is_empty());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_sees_only_its_own_series_of_this_cluster_in_the_external_store() -> Result<()> {
    let store = Node::start(&Config::new().shards(1)).await?;
    let stored = Api::at(&store.address());
    // Even the cluster's label equals the team's selector, which must not make all series the team's.
    let write = json!({"url": format!("{}/api/v1/write", stored.url)});
    let external = json!({"write": write, "read": {"url": stored.url}, "labels": {"team": "shop"}});
    let node = Node::start(&config(&format!("history: {}", json!({"external": external})))).await?;
    let mut message = Message::default();
    for (cluster, team, id) in [
        ("shop", "shop", "visible"),
        ("shop", "bank", "hidden"),
        ("shop", "", "hidden"),
        ("other", "shop", "hidden"),
    ] {
        let labels = Labels::of([
            (NAME, "m"),
            ("team", cluster),
            ("exported_team", team),
            ("id", id),
            (id, "1"),
        ]);
        message.push(labels.view(), now(), &Datum::Float(1.0));
    }
    stored.write(&message.body()).await?;

    let team = Team::new(&node, "shop")?;
    for path in [
        "/api/v1/query?query=m",
        "/api/v1/query?query=info(m)",
        "/api/v1/series?match[]=m",
        "/api/v1/labels",
        "/api/v1/label/id/values",
        "/api/v1/status/tsdb",
        "/federate?match[]=m",
    ] {
        let text = WAIT
            .until(path, async || {
                let text = team.caller.send(&Method::GET, path, &Value::Null).await?.text;
                ensure!(text.contains("visible"), "{text}");
                Ok(text)
            })
            .await?;
        assert!(!text.contains("hidden"), "{path}: {text}");
    }
    Ok(())
}
