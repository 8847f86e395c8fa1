//! Runs the current agent on the data directories and with the token of released agents.

use std::fs;

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Agent, agent, eventually};
use serde_json::json;

use super::{
    Fixture,
    stored::{TIMEOUT, find, same},
    unpack,
};

/// The agent's Redis server reported this number only after the node had stopped, so it is only in the spool.
const SPOOLED_VALUE: &str = "777";
/// One query for each kind of record in a spool of 0.3.0: the metrics of a result, and labelled series.
const SPOOLED_QUERIES: [&str; 2] = [
    "max(max_over_time(bellwether_resource_connections[1h]))",
    "max(max_over_time(redis_db_keys[1h]))",
];

impl Fixture {
    /// Checks that the agent reconnects without a token, and delivers its spool.
    pub(super) async fn check_enrolled_agent(&self) -> Result<()> {
        self.check_route("/api/v1/agents", &["connection"]).await?;
        for query in SPOOLED_QUERIES {
            ensure!(self.query(query).await? != SPOOLED_VALUE, "the node already has {query}");
        }
        // From 0.4.0 on, the fixture has the release's responses after it had received the spool.
        let delivered = self.recorded("spooled")?;
        for recorded in &delivered {
            let now = self.get(&recorded.path).await?;
            ensure!(same(&recorded.response, &now, &[]).is_err(), "the node already has {now}");
        }
        let agent = self.start_released_agent("web1")?;
        self.connected(&agent).await?;
        for query in SPOOLED_QUERIES {
            eventually(&format!("{query} includes the spool"), TIMEOUT, || async {
                same(&json!(SPOOLED_VALUE), &self.query(query).await?, &[])
            })
            .await?;
        }
        self.check_recorded(&delivered).await
    }

    /// Without its record, the agent would be told that it is not enrolled.
    pub(super) async fn check_revoked_agent(&self) -> Result<()> {
        self.start_released_agent("web2")?.logged("the agent web2 was revoked").await
    }

    pub(super) async fn check_enrolment_token(&self) -> Result<()> {
        let mut agent = self.prepare_agent("web3")?;
        agent.start()?;
        self.connected(&agent).await
    }

    fn prepare_agent(&self, name: &str) -> Result<Agent> {
        let token = self.expected["enrolment_token"].as_str().context("no token")?;
        let mut agent = Agent::prepare(name, &agent::url(&self.node), token)?;
        for (variable, value) in &self.clock {
            agent.launcher.set(variable, value);
        }
        // Findings would run the machine's package manager.
        agent.launcher.set("PATH", "/nonexistent");
        Ok(agent)
    }

    fn start_released_agent(&self, name: &str) -> Result<Agent> {
        let mut agent = self.prepare_agent(name)?;
        agent.token = None;
        unpack(&format!("{}/agents.tar.gz", self.name), agent.dir())?;
        fs::rename(agent.dir().join(name), agent.data_dir())?;
        agent.start()?;
        Ok(agent)
    }

    /// Health would prove nothing, because the fixture has the agent as HEALTHY.
    async fn connected(&self, agent: &Agent) -> Result<()> {
        eventually(&format!("{} is connected", agent.name), TIMEOUT, || async {
            let agents = self.get("/api/v1/agents").await?;
            let listed = find(&agents, &json!({"name": agent.name}), &["name"])?;
            ensure!(listed["connection"].is_object(), "{listed}");
            Ok(())
        })
        .await
    }
}
