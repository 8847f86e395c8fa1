//! The backlog of an outage fills history, uptime and coverage, and never changes current health.

use std::{fs, ops::Range};

use anyhow::{Context, Result, bail, ensure};
use bellwether_tests::{
    Client, Config, Node,
    agent::{self, Agent, Link},
    control, eventually, faketime,
    history::{Api, now},
    numbered::NumberedTarget,
    oracle::{Ledger, adds_up},
};
use link::protocol::{FromAgent, FromNode, Record, SeriesReport};
use model::{Metrics, Millis, Outcome, WallTime, agent::LateResult};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::simulated::{Connection, Identity, WAIT_TIMEOUT, declare, shows, watch_closely};

const SITE: &str = "service:site";

async fn ledger(client: &Client) -> Result<Ledger> {
    adds_up(&client.coverage(Some(SITE)).await?)
}

async fn uptime(client: &Client) -> Result<Value> {
    let path = format!("/api/v1/uptime/{SITE}/timeline?since=1h");
    Ok(client.get(&path).await?.success()?.json())
}

/// Uploads a backlog on a new connection that runs no checks, and waits for the acknowledgement.
async fn upload(node: &Node, identity: &Identity, records: &[Record]) -> Result<()> {
    let Connection { mut sender, mut receiver } = identity.connect(node).await?;
    let records = records.to_vec();
    sender.send(&FromAgent::Upload { number: 1, is_backlog: true, records }).await?;
    loop {
        match timeout(WAIT_TIMEOUT, receiver.receive()).await?? {
            FromNode::Ack(1) => return Ok(()),
            FromNode::Rejected { reason, .. } => bail!(reason),
            _ => {}
        }
    }
}

/// Returns results for consecutive checks, of which `x` fails, and a series that is two days old.
fn backlog(first: WallTime, outcomes: &str) -> Result<Vec<Record>> {
    let target = vec![("job".to_owned(), "till".to_owned())];
    let (at, report) = (first.minus(Millis::from_secs(2 * 86_400)), "sales 7\n".to_owned());
    let mut records = vec![Record::Series { target, at, report: SeriesReport::Up(report) }];
    for (n, outcome) in (0_u32..).zip(outcomes.chars()) {
        records.push(Record::Result(LateResult {
            resource: SITE.parse()?,
            at: first.plus(Millis(500).times(n.into())),
            outcome: if outcome == 'x' { Outcome::critical("refused") } else { Outcome::passed() },
            metrics: Metrics::default().with("run", f64::from(n)),
        }));
    }
    Ok(records)
}

/// Waits until the samples of a selector have these values.
async fn has_samples(node: &Node, selector: &str, expected: Value) -> Result<()> {
    let (api, query) = (Api::at(&node.address()), format!("{selector}[3d]"));
    eventually(&format!("{selector} is {expected}"), WAIT_TIMEOUT, async || {
        let found = api.query(&query, now()).await?;
        let samples = found[0]["values"].as_array().into_iter().flatten();
        ensure!(samples.map(|sample| sample[1].clone()).collect::<Value>() == expected, "{found}");
        Ok(())
    })
    .await
}

#[tokio::test]
async fn semantics_6_a_backlog_counts_once_and_only_for_the_agent_that_runs_the_check() -> Result<()>
{
    let mut node = Node::start(&Config::new().shards(2)).await?;
    let client = node.client();
    let (own, other) = (Identity::new(&node, "web1")?, Identity::new(&node, "web2")?);
    let target = NumberedTarget::start("site")?;
    let mut declaration = target.declaration("web1");
    declaration["timeout"] = json!("400ms");
    declare(&client, SITE, declaration).await?;
    let missed = eventually("ten checks are missed", WAIT_TIMEOUT, async || {
        Some(ledger(&client).await?).filter(|all| all.missed_total() >= 10).context("too few")
    });
    let end = WallTime::parse_rfc3339(&missed.await?.to).context("no time")?;
    let records = backlog(end.minus(Millis(4_000)), "..xx..")?;

    upload(&node, &other, &records[1..]).await?;
    let counts = ledger(&client).await?;
    assert_eq!((counts.ok, counts.failed), (0, 0));

    for is_repeat in [false, true] {
        if is_repeat {
            node.kill()?;
            node.launch().await?;
        }
        upload(&node, &own, &records).await?;
        let counts = ledger(&client).await?;
        assert_eq!((counts.ok, counts.failed), (4, 2));
        has_samples(&node, "bellwether_resource_run", json!(["0", "1", "2", "3", "4", "5"]))
            .await?;
        has_samples(&node, "sales{agent='web1',job='till'}", json!(["7"])).await?;
        let uptime = uptime(&client).await?;
        let reasons = uptime["incidents"].as_array().into_iter().flatten();
        let reasons: Value = reasons.map(|incident| incident["reason"].clone()).collect();
        assert_eq!(reasons, json!(["refused"]), "{uptime}");
    }
    let events = json!(client.events(SITE, 0).await?).to_string();
    assert!(events.contains("UNKNOWN") && !events.contains("refused"), "{events}");
    Ok(())
}

/// Has a connected agent check a new target.
async fn assign(client: &Client, agent: &Agent) -> Result<NumberedTarget> {
    let target = NumberedTarget::start("site")?;
    let declaration = target.declaration(&agent.name);
    client.put_until_acknowledged(SITE, &declaration, "site", WAIT_TIMEOUT).await?;
    shows(client, SITE, "HEALTHY", "").await?;
    Ok(target)
}

/// Waits for three more probes, and returns their numbers.
async fn more_probes(target: &NumberedTarget) -> Result<Range<usize>> {
    let first = target.probes().len();
    eventually("the agent checks by itself", WAIT_TIMEOUT, async || {
        (target.probes().len() >= first + 3).then_some(first..first + 3).ok_or("too few probes")
    })
    .await
}

/// Waits until the history has one of these probes. A stall of the machine may cost the others.
async fn has_any(node: &Node, target: &NumberedTarget, probes: &Range<usize>) -> Result<()> {
    let (client, api) = (node.client(), Api::at(&node.address()));
    eventually(&format!("the history has one of {probes:?}"), WAIT_TIMEOUT, async || {
        let stored = target.stored(&client, &api).await?;
        ensure!(stored.iter().any(|number| probes.contains(number)), "{stored:?}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_behind_a_cut_link_appears_in_the_uptime_but_causes_no_event() -> Result<()> {
    let node = Node::start(&Config::new().shards(2)).await?;
    let (client, link) = (node.client(), Link::to(&node).await?);
    let mut agent = Agent::prepare("web1", &link.url(), &agent::token(&node, &[])?)?;
    agent.start()?;
    let target = assign(&client, &agent).await?;

    link.cut();
    shows(&client, SITE, "UNKNOWN", "agent web1").await?;
    target.set_up(false);
    let down = more_probes(&target).await?;
    target.set_up(true);
    let up = more_probes(&target).await?;
    link.restore();

    shows(&client, SITE, "HEALTHY", "").await?;
    has_any(&node, &target, &down).await?;
    has_any(&node, &target, &up).await?;
    assert!(ledger(&client).await?.failed > 0);
    let (uptime, events) = (uptime(&client).await?, json!(client.events(SITE, 0).await?));
    assert!(uptime["incidents"].to_string().contains("not contain"), "{uptime}");
    assert!(!events.to_string().contains("not contain"), "{events}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backlog_survives_restarts_a_damaged_file_and_a_wrong_clock() -> Result<()> {
    let Some(library) = faketime::library() else {
        control::skip("agents::backlog", "libfaketime is not installed");
        return Ok(());
    };
    // The agent reads its clock without the C library, so the test moves the node's.
    let mut node = Node::prepare(&Config::new().shards(2))?;
    node.launcher().set("LD_PRELOAD", &library.display().to_string());
    node.launcher().set("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    node.launcher().set("FAKETIME", "+30d");
    node.launch().await?;
    let client = node.client();
    let mut agent = Agent::prepare("web1", &agent::url(&node), &agent::token(&node, &[])?)?;
    agent.start()?;
    let target = assign(&client, &agent).await?;
    watch_closely(&client, "web1").await?;

    node.kill()?;
    more_probes(&target).await?;
    agent.stop().await?;
    for file in fs::read_dir(agent.data_dir().join("spool"))? {
        let path = file?.path();
        let mut bytes = fs::read(&path)?;
        *bytes.last_mut().context("an empty segment")? ^= 1;
        fs::write(path, bytes)?;
    }
    agent.start()?;
    let intact = more_probes(&target).await?;
    agent.stop().await?;
    node.launch().await?;
    agent.start()?;

    has_any(&node, &target, &intact).await?;
    shows(&client, "agent:web1", "WARNING", "behind the cluster's").await?;
    eventually("the loss is counted", WAIT_TIMEOUT, async || {
        let found = client.resource("agent:web1").await?;
        ensure!(found["metrics"]["extra"]["dropped_records"].as_f64() > Some(0.0), "{found}");
        Ok(())
    })
    .await
}
