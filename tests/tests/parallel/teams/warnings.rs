//! A change that succeeds says so if it pages no one, or someone unexpected.

use anyhow::Result;
use bellwether_tests::Node;
use serde_json::json;

use super::{config, items, team::Team, text_of};

#[tokio::test(flavor = "multi_thread")]
async fn opening_an_incident_that_reaches_no_one_returns_the_reason() -> Result<()> {
    let node = Node::start(&config("")).await?;
    let team = Team::new(&node, "shop")?;
    let opened = team.caller.post("/api/v1/incidents", &json!({"title": "Refunds fail"})).await?;
    assert_eq!(opened["not_notified"], "there are no receivers");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_receiver_that_leaves_its_last_rotation_causes_a_warning() -> Result<()> {
    let node = Node::start(&config("")).await?;
    let team = Team::new(&node, "shop")?;
    for name in ["ann", "bob"] {
        let receiver = json!({"webhook_configs": [{"url": team.mock.url}]});
        team.caller.put(&format!("/api/v1/receivers/{name}"), &receiver).await?;
    }
    let save = async |name: &str, rotation: &[&str]| {
        let schedule = json!({"starts": "2020-01-06 09:00", "rotation": rotation});
        team.caller.put(&format!("/api/v1/schedules/{name}"), &schedule).await
    };
    save("day", &["ann", "bob"]).await?;
    save("night", &["bob", "ann"]).await?;
    assert!(save("day", &["ann"]).await?["warnings"].is_null());

    let saved = save("night", &["ann"]).await?;
    assert_eq!(items(&saved["warnings"]).len(), 1, "{saved}");
    assert!(text_of(&saved["warnings"][0]).contains("bob"), "{saved}");
    Ok(())
}
