//! Findings, networks and managed services, which are off by default.

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Node,
    clouds::{ACCOUNTS, Cloud, Fault, Rule},
    eventually,
};
use serde_json::{Value, json};

use crate::fixture::{CloudFixture, WAIT_TIMEOUT, clouds, config, source};

/// Waits until an instance's result for administration ports satisfies the predicate.
async fn until_finding(
    fixture: &CloudFixture,
    id: &str,
    predicate: impl Fn(&Value) -> bool,
) -> Result<()> {
    let path =
        format!("/api/v1/findings?state=pass,fail&rule=cloud-open-admin-port&resource_id={id}");
    eventually("the finding is as expected", WAIT_TIMEOUT, async || {
        let page = fixture.node.client().get(&path).await?.json();
        ensure!(predicate(&page["items"][0]), "{}", page["items"]);
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the cloud features and mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_services_and_subnets_are_read_and_a_denial_closes_no_finding()
-> Result<()> {
    let Some((clouds, world)) = clouds().await? else { return Ok(()) };
    let moto = clouds.moto.within(ACCOUNTS[0], "eu-west-1");
    let create = async |action: &str, parameters: &[(&str, &str)], wanted: &str| {
        let found = moto.call(("ec2", action), parameters, wanted).await?;
        found.into_iter().next().context("the response has no id")
    };
    let group = create(
        "CreateSecurityGroup",
        &[("GroupName", "ssh"), ("GroupDescription", "ssh")],
        "groupId",
    )
    .await?;
    let ingress = [
        ("GroupId", group.as_str()),
        ("IpPermissions.1.IpProtocol", "-1"),
        ("IpPermissions.1.IpRanges.1.CidrIp", "0.0.0.0/0"),
    ];
    moto.call(("ec2", "AuthorizeSecurityGroupIngress"), &ingress, "").await?;
    let subnet = create("DescribeSubnets", &[], "subnetId").await?;
    let launch = [
        ("ImageId", "ami-12c6146b"),
        ("MinCount", "1"),
        ("MaxCount", "1"),
        ("SubnetId", &subnet),
        ("SecurityGroupId.1", &group),
    ];
    let instance = create("RunInstances", &launch, "instanceId").await?;
    let instance = format!("instance:{}:{instance}", ACCOUNTS[0]);
    let service = json!({"name": "web", "account": ACCOUNTS[0], "region": "eu-west-1", "namespace": "AWS/EC2",
        "dimensions": {"InstanceId": world.aws["web-1"]}, "metrics": {"load": {"name": "CPUUtilization"}},
        "thresholds": {"load": {"warning": 60}}});
    let keys = json!({"name": "prod", "kinds": ["instances", "subnets", "nats", "vpns"], "services": [service]});
    let yaml = format!("findings: {{enabled: true}}\nsources: [{}]", source(Cloud::Aws, &keys));
    let mut node = Node::prepare(&config(&[]).extra(&yaml))?;
    clouds.environment().iter().for_each(|(name, value)| node.launcher().set(name, value));
    node.launch().await?;
    let fixture = CloudFixture { clouds, world, node };

    fixture.until("service:prod:web", "WARNING", "62").await?;
    fixture.until(&format!("subnet:{}:{subnet}", ACCOUNTS[0]), "HEALTHY", "available").await?;
    until_finding(&fixture, &instance, |item| item["state"] == "fail").await?;

    fixture.clouds.proxy.set([Rule::new(Cloud::Aws, Fault::Denied).only("DescribeSecurityGroups")]);
    until_finding(&fixture, &instance, |item| item["state"] == "fail" && item["stale"].is_string())
        .await?;
    fixture.until("source:prod", "HEALTHY", "").await?;

    moto.call(("ec2", "RevokeSecurityGroupIngress"), &ingress, "").await?;
    fixture.clouds.proxy.set([]);
    until_finding(&fixture, &instance, |item| item["state"] == "pass").await
}
