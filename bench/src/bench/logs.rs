//! Benchmark 41: the lines that an agent matches per CPU second, and its memory, compared with mtail.
//!
//! Each side follows a growing file with the same pattern and the same lines, and must count every match.

use std::{
    fmt::Write as _,
    fs::{self, File},
    io::Write,
    path::Path,
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use futures_util::FutureExt;
use harness::{Client, Config, Node, Wait, agent::Agent};
use serde_json::json;

use super::{Bench, agent::token, ours};
use crate::{
    component,
    plan::{Plan, Side},
    ports::free_port,
    process::Process,
    report::{Outcome, Row, Target},
};

pub(super) const BENCH: Bench = Bench {
    number: 41,
    name: "logs",
    description: "lines per CPU second and memory of a `log` check on an agent; vs. mtail",
    run: |plan| run(plan).boxed_local(),
};

/// Go's regular expressions have a fast path for a single word, which is mtail's best case.
const PATTERNS: [&str; 2] = ["ERROR", "ERROR|panic"];
const BATCH_LINES: u64 = 10_000;
const BATCH_MATCHES: u64 = BATCH_LINES / 100;
/// The agent gets more lines, because CPU time has a resolution of 10 ms.
const OUR_BATCHES: u64 = 400;
const PEER_BATCHES: u64 = 20;
/// Responding to a poll costs mtail CPU time, so polls are rare.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(120);

struct Cost {
    lines_per_cpu_second: f64,
    resident_mb: f64,
    growth_mb: f64,
}

type Metric = (&'static str, fn(&Cost) -> f64, Option<Target>);

const METRICS: [Metric; 3] = [
    ("lines per CPU second", |cost| cost.lines_per_cpu_second, Some(Target::RatioAtLeast(3.0))),
    ("resident MB", |cost| cost.resident_mb, None),
    ("growth after the first batch, MB", |cost| cost.growth_mb, Some(Target::AtMost(2.0))),
];

async fn run(plan: &Plan) -> Result<Outcome> {
    let mtail = component::find("mtail").await.map(|directory| directory.join("bin/mtail"));
    let node = ours::start(plan, &Config::new().shards(1)).await?;
    let mut rows = Vec::new();
    for (number, pattern) in PATTERNS.into_iter().enumerate() {
        let mut our_costs = Vec::new();
        let mut peer_costs = Vec::new();
        for (pair, order) in plan.pairs() {
            plan.progress(&format!("41 logs: {pattern}, pair {} of {}", pair + 1, plan.pair_count));
            for side in order {
                let directory = plan.directory("logs-")?;
                let log = directory.path().canonicalize()?.join("shop.log");
                File::create(&log)?;
                match (side, &mtail) {
                    (Side::Ours, _) => {
                        let name = format!("a{number}-{pair}");
                        our_costs.push(with_agent(&node, &name, &log, pattern).await?);
                    }
                    (Side::Peer, Ok(mtail)) => {
                        peer_costs.push(with_mtail(mtail, &log, pattern).await?);
                    }
                    (Side::Peer, Err(_)) => {}
                }
            }
        }
        let samples = |costs: &[Cost], of: fn(&Cost) -> f64| costs.iter().map(of).collect();
        rows.extend(METRICS.map(|(metric, of, target)| {
            Row {
                target,
                not_run: mtail.as_ref().err().map(ToString::to_string),
                ..Row::new(pattern.replace('|', " or "), metric)
                    .samples(samples(&our_costs, of), samples(&peer_costs, of))
            }
        }));
    }
    let notes = vec![
        format!(
            "1 % of the lines match; the agent reads {} lines per run and mtail {}, after {BATCH_LINES} to warm up",
            OUR_BATCHES * BATCH_LINES,
            PEER_BATCHES * BATCH_LINES
        ),
        "figures are those of the whole process; the agent checks and stores its position every second".to_owned(),
    ];
    Ok(Outcome { rows, notes, ..Outcome::default() })
}

async fn with_agent(node: &Node, name: &str, log: &Path, pattern: &str) -> Result<Cost> {
    let client = node.client();
    let mut agent = Agent::prepare(name, &harness::agent::url(node), &token(&client, 1).await?)?;
    agent.configure(&json!({"allow": {"files": [log]}}).to_string())?;
    agent.is_quiet = true;
    agent.start()?;
    let id = format!("service:{name}");
    let check = json!({"log": {"files": [log], "match": pattern, "quote": true}});
    let resource = json!({"type": "SERVICE", "name": name, "probe_agent": name, "interval": "1s", "check": check});
    client.put_until_acknowledged(&id, &resource, name, TIMEOUT).await?;
    measure(agent.process()?, log, OUR_BATCHES, async || {
        let found = client.resource(&id).await?;
        found["metrics"]["extra"]["matches_total"].as_f64().context(found.to_string())
    })
    .await
}

async fn with_mtail(mtail: &Path, log: &Path, pattern: &str) -> Result<Cost> {
    let program = log.with_extension("mtail");
    fs::write(&program, format!("counter matches\n/{pattern}/ {{\n  matches++\n}}\n"))?;
    let port = free_port()?.to_string();
    let mut command = Command::new(mtail);
    command.args(["-logtostderr", "-address", "127.0.0.1", "-port", &port]);
    command.arg("-progs").arg(program).arg("-logs").arg(log);
    let process = Process::start("mtail", &mut command, &log.with_extension("out"))?;
    let client = Client::new(&format!("http://127.0.0.1:{port}"));
    measure(&process, log, PEER_BATCHES, async || Ok(client.metrics().await?.sum("matches", "")))
        .await
}

async fn measure(
    process: &Process,
    log: &Path,
    batches: u64,
    matches: impl AsyncFn() -> Result<f64>,
) -> Result<Cost> {
    let batch = batch()?;
    let mut file = File::options().append(true).open(log)?;
    counted(&matches, 0).await?;
    file.write_all(batch.as_bytes())?;
    counted(&matches, BATCH_MATCHES).await?;
    let before = process.resource_usage()?;
    for _ in 0..batches {
        file.write_all(batch.as_bytes())?;
    }
    counted(&matches, (1 + batches) * BATCH_MATCHES).await?;
    let after = process.resource_usage()?;
    Ok(Cost {
        lines_per_cpu_second: (batches * BATCH_LINES) as f64
            / (after.cpu_seconds - before.cpu_seconds),
        resident_mb: after.resident_bytes as f64 / 1e6,
        growth_mb: after.resident_bytes.saturating_sub(before.resident_bytes) as f64 / 1e6,
    })
}

async fn counted(matches: &impl AsyncFn() -> Result<f64>, expected: u64) -> Result<()> {
    Wait::up_to(TIMEOUT)
        .every(POLL_INTERVAL)
        .until("every match is counted once", || async {
            let count = matches().await?;
            ensure!(count == expected as f64, "{count} of {expected}");
            Ok(())
        })
        .await
}

/// Returns lines of about 105 bytes. The last one matches, so a complete count shows that all were read.
fn batch() -> Result<String> {
    let mut lines = String::new();
    for number in 1..=BATCH_LINES {
        let level = if number % (BATCH_LINES / BATCH_MATCHES) == 0 { "ERROR" } else { "INFO" };
        writeln!(
            lines,
            "2026-01-31T10:00:00.{number:06}Z {level} request method=GET path=/api/orders/{} status=200 duration_ms={}",
            number * 7_919,
            number % 977
        )?;
    }
    Ok(lines)
}
