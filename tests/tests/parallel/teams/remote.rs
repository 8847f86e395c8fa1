//! Remote storage gets a team's queries only with its scope.

use anyhow::{Context, Result};
use bellwether_tests::Node;

use super::{config, start_mock, team::Team};

#[tokio::test(flavor = "multi_thread")]
async fn each_query_to_remote_storage_has_the_scope() -> Result<()> {
    let store = start_mock()?;
    let node = Node::start(&config(&format!("history: {{ read_url: '{}' }}", store.url))).await?;
    let team = Team::new(&node, "shop")?;
    for route in ["query_range", "query", "series", "labels"] {
        let path = format!("/api/v1/{route}");
        team.caller.get(&format!("{path}?query=up&match[]=up&start=60&end=120&step=60")).await?;
        let call = store.calls(&path).pop().context("nothing was forwarded")?;
        let forwarded = format!("{} {}", call.path, String::from_utf8_lossy(&call.bytes));
        assert!(forwarded.contains("shop"), "{route}: {forwarded}");
    }
    // The store cannot limit metadata to a scope.
    team.caller.get("/api/v1/metadata").await?;
    assert!(store.calls("/api/v1/metadata").is_empty());
    Ok(())
}
