//! The `ec2` action against moto.

use std::fs;

use anyhow::{Result, ensure};
use bellwether_tests::{
    clouds::{ACCOUNTS, Cloud, Fault, Rule},
    eventually,
    operations::{action, expect, expect_failure_after_approval, with, word},
};
use serde_json::{Value, json};

use crate::fixture::{CloudFixture, WAIT_TIMEOUT, config, source};

const REGION: &str = "eu-west-1";
const PROFILE_KEY: &str = "AKIAOFTHEACTION";

fn ec2(name: &str, account: &str, keys: Value) -> Value {
    let role = format!("arn:aws:iam::{account}:role/actions");
    action(name, ("ec2", &json!({"region": REGION, "role_arn": role})), keys)
}

async fn start() -> Result<Option<CloudFixture>> {
    let sources = [source(Cloud::Aws, &json!({"regions": [REGION], "kinds": ["instances"]}))];
    let Some(mut fixture) = CloudFixture::prepare(&sources).await? else { return Ok(None) };
    let template =
        json!({"image_id": "ami-12c6146b", "instance_type": "m7g.large", "tags": {"team": "shop"}});
    let plain = |name, operation| ec2(name, ACCOUNTS[0], json!({"operation": operation}));
    let mut all = vec![
        ec2("create", ACCOUNTS[0], json!({"operation": "create", "template": template})),
        ec2("other-account", ACCOUNTS[1], json!({"operation": "stop"})),
        ec2("profile", ACCOUNTS[0], json!({"operation": "restart", "profile": "actions"})),
        with(plain("approved", "stop"), &json!({"mode": "approve"})),
        with(plain("dry-run", "delete"), &json!({"mode": "dry_run"})),
        with(plain("delete-any", "delete"), &json!({"selector": "cloud=aws"})),
    ];
    all.extend(["start", "stop", "restart", "delete"].map(|name| plain(name, name)));
    let file = fixture.node.dir().join("credentials");
    fs::write(
        &file,
        format!("[actions]\naws_access_key_id={PROFILE_KEY}\naws_secret_access_key=secret\n"),
    )?;
    fixture.node.launcher().set("AWS_SHARED_CREDENTIALS_FILE", &file.display().to_string());
    fixture.node.configure(&config(&[]).extra(&format!(
        "sources: {}\nactions: {}",
        json!(sources),
        json!(all)
    )))?;
    fixture.node.launch().await?;
    Ok(Some(fixture))
}

/// Waits for an instance to be discovered, and returns its resource id.
async fn discovered(fixture: &CloudFixture, instance: &str) -> Result<String> {
    let id = format!("instance:{}:{instance}", ACCOUNTS[0]);
    fixture.until(&id, "HEALTHY", "").await.map(|_| id)
}

async fn follow_the_life_of_an_instance(fixture: &CloudFixture) -> Result<()> {
    let client = &fixture.node.client();
    let created = expect(client, "create", "", "succeeded", "accepted").await?;
    let id = &discovered(fixture, &word(&created, "i-")).await?;
    expect(client, "dry-run", id, "dry_run", "delete instance i-").await?;
    expect(client, "profile", id, "succeeded", "accepted").await?;
    expect(client, "stop", id, "succeeded", "accepted").await?;
    fixture.until(id, "HEALTHY", "stopped").await?;
    expect(client, "restart", id, "failed", "cannot reboot").await?;
    expect(client, "delete", id, "succeeded", "accepted").await?;
    eventually("the lifecycle events", WAIT_TIMEOUT, async || {
        let events = fs::read_to_string(fixture.node.events_file())?;
        let count = |texts: [&str; 2]| {
            events.lines().filter(|line| texts.iter().all(|text| line.contains(text))).count()
        };
        for subject in ["action:create:", "action:stop:", "action:delete:"] {
            ensure!(count([subject, r#""state":"succeeded""#]) == 1, "{subject}");
        }
        for kind in ["resource.declared.v1", "resource.removed.v1"] {
            ensure!(count([kind, id]) == 1, "{kind}");
        }
        Ok(())
    })
    .await
}

/// Returns the id of the instance that it creates.
async fn lose_responses(fixture: &CloudFixture) -> Result<String> {
    let (client, proxy) = (&fixture.node.client(), &fixture.clouds.proxy);
    proxy.set([Rule::new(Cloud::Aws, Fault::CutOff).only("DryRun=false")]);
    let instance =
        word(&expect(client, "create", "", "succeeded", "has this run's tag").await?, "i-");
    let id = &discovered(fixture, &instance).await?;
    expect(client, "stop", id, "succeeded", "it took effect").await?;
    expect(client, "start", id, "succeeded", "it took effect").await?;
    expect(client, "restart", id, "unknown", "not repeated").await?;
    ensure!(proxy.count().faulted == 4, "a request was repeated: {:?}", proxy.count());
    Ok(instance)
}

async fn reject_wrong_targets(fixture: &CloudFixture, instance: &str) -> Result<()> {
    let (client, proxy) = (&fixture.node.client(), &fixture.clouds.proxy);
    let (moto, id) =
        (fixture.clouds.moto.within(ACCOUNTS[0], REGION), &discovered(fixture, instance).await?);
    let foreign = discovered(fixture, &moto.run(1, "foreign", "prod").await?[0]).await?;
    expect(client, "delete-any", &foreign, "failed", "was not created by an action").await?;
    let group = [
        ("ResourceId.1", instance),
        ("Tag.1.Key", "aws:autoscaling:groupName"),
        ("Tag.1.Value", "fleet"),
    ];
    moto.call(("ec2", "CreateTags"), &group, "return").await?;
    expect(client, "stop", id, "failed", "group fleet would terminate").await?;
    moto.call(("ec2", "DeleteTags"), &group, "return").await?;
    expect(client, "other-account", id, "failed", "the account of the action's credentials")
        .await?;
    let deny = |text| Rule::new(Cloud::Aws, Fault::Denied).only(text);
    // Only the source sends `MaxResults`. It must not notice the termination below.
    proxy.set([deny("StartInstances"), deny(PROFILE_KEY), deny("MaxResults")]);
    expect(client, "start", id, "failed", "allow ec2:StartInstances").await?;
    expect(client, "profile", id, "failed", "AssumeRole: permission denied").await?;
    let run = expect(client, "approved", id, "awaiting_approval", instance).await?;
    moto.change("TerminateInstances", instance).await?;
    expect_failure_after_approval(client, &run, "is gone").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the cloud features and mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_actions_create_stop_and_delete_an_instance() -> Result<()> {
    let Some(fixture) = start().await? else { return Ok(()) };
    follow_the_life_of_an_instance(&fixture).await?;
    let instance = lose_responses(&fixture).await?;
    reject_wrong_targets(&fixture, &instance).await
}
