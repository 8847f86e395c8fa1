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
async fn a_rotation_with_a_user_who_cannot_be_paged_causes_a_warning() -> Result<()> {
    let node = Node::start(&config("")).await?;
    let team = Team::new(&node, "shop")?;
    let schedule = json!({"starts": "2020-01-06 09:00", "rotation": ["user:bob"]});
    let saved = team.caller.put("/api/v1/schedules/day", &schedule).await?;
    assert_eq!(items(&saved["warnings"]).len(), 1, "{saved}");
    assert!(text_of(&saved["warnings"][0]).starts_with("user:bob cannot be paged"), "{saved}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_that_is_edited_right_after_its_creation_finishes_its_shift() -> Result<()> {
    let node = Node::start(&config("")).await?;
    let team = Team::new(&node, "shop")?;
    for name in ["ann", "bob"] {
        let receiver = json!({"webhook_configs": [{"url": team.mock.url}]});
        team.caller.put(&format!("/api/v1/receivers/{name}"), &receiver).await?;
    }
    for path in ["/api/v1/schedules/day", "/api/v1/schedules/night", "/api/v1/schedules/weekend"] {
        let schedule = |member: &str| json!({"starts": "2020-01-06 09:00", "rotation": [member]});
        team.caller.put(path, &schedule("ann")).await?;
        let edited = team.caller.put(path, &schedule("bob")).await?;
        let is_deferred = |warning| text_of(warning).contains("starts with the next shift");
        assert!(items(&edited["warnings"]).iter().any(is_deferred), "{edited}");
    }
    Ok(())
}
