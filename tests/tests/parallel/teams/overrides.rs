//! An override decides who is paged from the moment that it is acknowledged.

use anyhow::{Context, Result};
use bellwether_tests::Node;
use serde_json::json;

use super::{
    WAIT, config, hours_from_now, requests,
    team::{RESOURCES, Team},
};

/// A node also rereads its overrides four times a second, so one outage alone could pass by luck.
const OUTAGES: usize = 12;

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_right_after_an_override_pages_the_substitute() -> Result<()> {
    let node = Node::start(&config("")).await?;
    let team = Team::new(&node, "shop")?;
    let people = ["ann", "bob"];
    for name in people {
        let receiver = json!({"webhook_configs": [{"url": format!("{}/{name}", team.mock.url)}]});
        team.caller.put(&format!("/api/v1/receivers/{name}"), &receiver).await?;
    }
    let schedule = json!({"starts": "2020-01-06 09:00", "rotation": people});
    team.caller.put("/api/v1/schedules/duty", &schedule).await?;

    for (number, substitute) in people.into_iter().cycle().take(OUTAGES).enumerate() {
        let role = format!("{number}-service");
        let id = team.resource(&role);
        team.caller.put(&format!("{RESOURCES}/{id}"), &team.declaration(&role)).await?;
        let shift = json!({"receiver": substitute, "to": hours_from_now(1).to_string()});
        team.caller.post("/api/v1/schedules/duty/overrides", &shift).await?;
        team.observe(&role, "critical").await?;

        let pages = |name: &str| requests(&team.mock, &format!("/{name}"));
        let is_paged = |name: &&str| pages(name).iter().any(|page| page.contains(&id));
        let first = async || people.into_iter().find(is_paged).context("no one is paged");
        assert_eq!(WAIT.until("someone is paged", first).await?, substitute, "for {id}");
    }
    Ok(())
}
