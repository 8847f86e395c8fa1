//! Runs the manual's example in which drift starts a pipeline.

use std::{fs, net::Ipv4Addr};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Config, Node,
    clouds::Cloud,
    component::root,
    eventually,
    receiver::{Receiver, Reply},
};
use serde_json::json;

use crate::fixture::{WAIT_TIMEOUT, clouds, source};

const TRIGGER: &str = "/api/v4/projects/42/ref/main/trigger/pipeline?token=TOKEN";

/// Returns the example with the mock's URL, and without its delays.
fn example(url: &str) -> Result<String> {
    let page = fs::read_to_string(root().join("docs/observe/findings.md"))?;
    let (_, section) = page.split_once("## Start a pipeline on drift").context("no section")?;
    let (_, block) = section.split_once("```yaml\n").context("no example")?;
    let (yaml, _) = block.split_once("```").context("the example has no end")?;
    Ok(yaml
        .replace("api_url_file: slack.url", &format!("api_url: '{url}/slack'"))
        .replace("url_file: pipeline.url", &format!("url: '{url}{TRIGGER}'"))
        .replace("alerts:\n", "alerts:\n  evaluation_interval: 1s\n")
        .replace("  route:\n", "  route:\n    group_wait: 1s\n")
        .replace("for: 10m", "for: 1s"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the cloud features and mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_a_missing_resource_starts_the_pipeline() -> Result<()> {
    let Some((clouds, _)) = clouds().await? else { return Ok(()) };
    let gitlab = Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(201, r#"{"id": 1}"#))?;
    let sources = json!([source(Cloud::Aws, &json!({}))]);
    let sections = format!("sources: {sources}\n{}", example(&gitlab.url)?);
    let mut node = Node::prepare(&Config::new().shards(1).timing("1s", "500ms").extra(&sections))?;
    clouds.environment().iter().for_each(|(name, value)| node.launcher().set(name, value));
    node.launch().await?;
    let client = node.client();
    let arn = eventually("an instance is discovered", WAIT_TIMEOUT, async || {
        let rows = client.list("").await?;
        let id = rows.iter().find_map(|row| row["resource_id"].as_str()?.strip_prefix("instance:"));
        let (account, _) = id.and_then(|id| id.split_once(':')).context("there is none")?;
        Ok::<_, anyhow::Error>(format!("arn:aws:ec2:eu-west-1:{account}:instance/i-deleted"))
    })
    .await?;

    let state = json!({"version": 4, "lineage": "l", "resources": [{"mode": "managed", "type": "aws_instance",
        "name": "web", "instances": [{"attributes": {"id": "i-deleted", "arn": arn}}]}]});
    let file = tempfile::NamedTempFile::new()?;
    fs::write(&file, state.to_string())?;
    let path = file.path().display().to_string();
    let imported = node.cli(&["finding", "import", &path, "--name", "prod"])?;
    ensure!(imported.status.success(), "{}", String::from_utf8_lossy(&imported.stderr));

    eventually("the pipeline starts", WAIT_TIMEOUT, async || {
        let call = gitlab.calls(TRIGGER).pop().context("no request")?;
        ensure!(call.body["status"] == "firing", "{}", call.body);
        ensure!(call.body["commonLabels"]["alertname"] == "Drift", "{}", call.body);
        Ok::<_, anyhow::Error>(())
    })
    .await
}
