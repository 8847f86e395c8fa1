//! Benchmark 15: the cost of discovering 10,000 instances in 20 AWS accounts and fetching one metric for each, compared
//! with yet-another-cloudwatch-exporter on the same API responses.
//!
//! moto is slow, so a first run of each side records its responses for one account. The measured pairs get a copy of
//! them for each account, without delay.
//!
//! Invariant: neither side is polled while it works, since that would charge the slower side for more scrapes.

use std::{
    fs,
    path::Path,
    process::Command,
    time::{Duration, Instant, SystemTime},
};

use anyhow::{Result, ensure};
use futures_util::FutureExt;
use harness::{
    Config, Wait,
    clouds::{CallCounts, Clouds, aws::role},
};
use model::{Millis, WallTime};
use serde_json::{Value, json};

use super::{Bench, ours};
use crate::{
    component,
    plan::{Plan, Side},
    ports::free_port,
    process::Process,
    report::{Outcome, Row, Target},
};

pub(super) const BENCH: Bench = Bench {
    number: 15,
    name: "clouds",
    description: "10,000 instances in 20 accounts: API calls, time, memory, cost; vs. yet-another-cloudwatch-exporter",
    run: |plan| run(plan).boxed_local(),
};

const ACCOUNTS: usize = 20;
const REGION: &str = "eu-west-1";
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A side has finished once it is idle for this long, which exceeds the delays with which a node batches its writes.
const IDLE_TIME: Duration = Duration::from_secs(1);
/// A process is idle if it uses at most one tick of the kernel's accounting, 10 ms, per poll.
const IDLE_CPU_SECONDS: f64 = 0.015;
/// The longest wait for an idle process.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// CloudWatch's price per series, times the number of polls per day.
const USD_PER_DAY: f64 = 0.01 / 1_000.0 * 288.0;

/// Results of one side in one pair, measured from process start.
struct DiscoveryResults {
    /// Seconds until each instance had its metric.
    seconds: f64,
    cpu_seconds: f64,
    bytes: u64,
    count: CallCounts,
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let (clouds, peer) =
        (Clouds::start(Clouds::available().await?).await?, component::find("yace").await?);
    let accounts: Vec<String> = (1..=ACCOUNTS).map(|n| format!("1000000000{n:02}")).collect();
    let each = if plan.quick { 25 } else { 500 };
    plan.progress(&format!("15 clouds: creating {each} instances"));
    fill(&clouds, &accounts[0], each).await?;
    let all = each * ACCOUNTS;
    let roles: Vec<Value> = accounts.iter().map(|account| role(account)).collect();
    plan.progress("15 clouds: recording");
    clouds.proxy.record();
    ours(plan, &clouds, &roles[..1], each).await?;
    exporter(plan, (&clouds, &peer), &roles[..1], each).await?;
    clouds.proxy.copy_account(&accounts[0]);
    let mut measured = [Vec::new(), Vec::new()];
    for (pair, order) in std::iter::once((0, [Side::Ours, Side::Peer]))
        .chain(plan.pairs().map(|(pair, order)| (pair + 1, order)))
    {
        for side in order {
            plan.progress(&format!(
                "15 clouds: {}, {side:?}",
                if pair == 0 { "copying".to_owned() } else { format!("pair {pair}") }
            ));
            let results = match side {
                Side::Ours => ours(plan, &clouds, &roles, all).await?,
                Side::Peer => exporter(plan, (&clouds, &peer), &roles, all).await?,
            };
            measured[side as usize].extend((pair > 0).then_some(results));
        }
    }
    Ok(outcome(&measured, all))
}

async fn fill(clouds: &Clouds, account: &str, call_counts: usize) -> Result<()> {
    let (moto, since) = (clouds.moto.within(account, REGION), SystemTime::UNIX_EPOCH.elapsed()?);
    let (ids, now) =
        (moto.run(call_counts, "web", "prod").await?, WallTime(0).plus(Millis::of(since)));
    // Spread the data points so that one is in the queried range whenever a side is recorded.
    let times = (0..5).map(|n| now.plus(Millis::from_secs(540 * n)).minus(Millis::from_secs(480)));
    let points: Vec<_> = times
        .flat_map(|at| ids.iter().map(move |id| (id.as_str(), "CPUUtilization", at, 42.0)))
        .collect();
    moto.report("AWS/EC2", &points).await
}

async fn ours(
    plan: &Plan,
    clouds: &Clouds,
    roles: &[Value],
    all: usize,
) -> Result<DiscoveryResults> {
    // Poll exactly once, regardless of the time. The cost is extrapolated to a poll every five minutes.
    let metrics = json!({"only": ["cpu_usage_percent"], "usd_per_day": 1_000, "every": "10m"});
    let source = json!({"aws": {"regions": [REGION], "accounts": roles, "kinds": ["instances"], "refresh": "20m", "metrics": metrics}});
    let (_, started_at) = (clouds.proxy.take_count(), Instant::now());
    let node = ours::start_with(
        plan,
        &Config::new().extra(&format!("sources: [{source}]")),
        &clouds.environment(),
    )
    .await?;
    let url = format!("http://{}/metrics/resources", node.address());
    let results = measure(clouds, node.process()?, started_at, (&url, "cpu_usage"), all).await?;
    let healthy = "resource_type=\"CLOUD_INSTANCE\",health_status=\"HEALTHY\"";
    let healthy = node.client().metrics().await?.sum("bellwether_resources", healthy) as usize;
    ensure!(healthy == all, "only {healthy} of {all} instances are healthy");
    Ok(results)
}

async fn exporter(
    plan: &Plan,
    (clouds, program): (&Clouds, &Path),
    roles: &[Value],
    all: usize,
) -> Result<DiscoveryResults> {
    let (directory, port) = (plan.directory("yace-")?, free_port()?);
    let roles: Vec<Value> = roles.iter().map(|role| json!({"roleArn": role["role_arn"]})).collect();
    let metric =
        json!({"name": "CPUUtilization", "statistics": ["Average"], "period": 300, "length": 600});
    let job = json!({"type": "AWS/EC2", "regions": [REGION], "roles": roles, "metrics": [metric]});
    fs::write(
        directory.path().join("config.yml"),
        json!({"apiVersion": "v1alpha1", "discovery": {"jobs": [job]}}).to_string(),
    )?;
    let mut command = Command::new(program);
    command.current_dir(directory.path()).envs(clouds.environment()).env("AWS_REGION", REGION);
    command.args([
        format!("--listen-address=127.0.0.1:{port}"),
        "--scraping-interval=3600".to_owned(),
    ]);
    let (_, started_at) = (clouds.proxy.take_count(), Instant::now());
    let process = Process::start("yace", &mut command, &directory.path().join("log"))?;
    let url = format!("http://127.0.0.1:{port}/metrics");
    measure(clouds, &process, started_at, (&url, "aws_ec2_cpuutilization_average"), all).await
}

/// Waits until a side has requested `all` series and is idle, and then scrapes it to verify that it has their values.
async fn measure(
    clouds: &Clouds,
    process: &Process,
    started_at: Instant,
    (url, metric): (&str, &str),
    all: usize,
) -> Result<DiscoveryResults> {
    let complete = async || {
        let requested = usize::try_from(clouds.proxy.count().series)?;
        ensure!(requested >= all, "{requested} of {all} series were requested");
        let seconds = (idle_since(process).await? - started_at).as_secs_f64();
        let text = reqwest::get(url).await?.text().await?;
        let cpu_seconds = process.resource_usage()?.cpu_seconds;
        let bytes = process.proportional_bytes()?;
        let found =
            text.lines().filter(|line| line.ends_with(" 42") && line.contains(metric)).count();
        ensure!(found >= all, "{found} of {all} instances have their metric");
        Ok(DiscoveryResults { seconds, cpu_seconds, bytes, count: clouds.proxy.take_count() })
    };
    Wait::up_to(DISCOVERY_TIMEOUT)
        .every(POLL_INTERVAL)
        .until("all have their metric", complete)
        .await
}

/// Waits until a process has been idle for [`IDLE_TIME`], and returns when it was last busy.
async fn idle_since(process: &Process) -> Result<Instant> {
    let began = Instant::now();
    let mut busy_at = began;
    let mut used = process.resource_usage()?.cpu_seconds;
    while busy_at.elapsed() < IDLE_TIME {
        ensure!(began.elapsed() < IDLE_TIMEOUT, "the process is still busy after {IDLE_TIMEOUT:?}");
        tokio::time::sleep(POLL_INTERVAL).await;
        let cpu_seconds = process.resource_usage()?.cpu_seconds;
        if cpu_seconds - used > IDLE_CPU_SECONDS {
            busy_at = Instant::now();
        }
        used = cpu_seconds;
    }
    Ok(busy_at)
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn outcome([ours, peers]: &[Vec<DiscoveryResults>; 2], all: usize) -> Outcome {
    let row = |metric: &str, of: fn(&DiscoveryResults) -> f64| {
        Row::new(format!("{all} instances"), metric)
            .samples(ours.iter().map(of).collect(), peers.iter().map(of).collect())
    };
    let rows = vec![
        row("s until all have their metric", |results| results.seconds),
        row("CPU s, with one scrape", |results| results.cpu_seconds)
            .target(Target::RatioAtMost(1.5)),
        row("PSS MiB", |results| results.bytes as f64 / 1_048_576.0)
            .target(Target::RatioAtMost(1.5)),
        row("calls forwarded to moto", |results| results.count.fresh as f64),
        row("calls", |results| results.count.calls.values().sum::<u64>() as f64),
        row("USD/day for one metric every 5 min", |results| {
            let listed = results.count.calls.get("ListMetrics").copied().unwrap_or_default();
            (results.count.series + listed) as f64 * USD_PER_DAY
        }),
    ];
    let calls = |side: &str, all: &[DiscoveryResults]| {
        format!(
            "calls of {side}: {:?}",
            all.first().map(|one| &one.count.calls).cloned().unwrap_or_default()
        )
    };
    let notes = vec![
        "ours also reads each instance's state and status checks, evaluates its health and stores it durably; \
         the peer only fetches tags and metrics".to_owned(),
        "cost: list prices for the series and ListMetrics calls counted by the proxy".to_owned(),
        calls("ours", ours),
        calls("the peer", peers),
    ];
    Outcome { rows, notes, ..Outcome::default() }
}
