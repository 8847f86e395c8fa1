//! `bellwether add URL/metrics`, which creates a check and a scrape job.

use std::sync::{
    Arc,
    atomic::{AtomicU16, Ordering::Relaxed},
};

use anyhow::{Result, ensure};
use bellwether_tests::{Config, Node, eventually, receiver::Reply};
use serde_json::{Value, json};

use crate::support::{WAIT_TIMEOUT, receiver};

fn cli(node: &Node, line: &str) -> Result<String> {
    node.cli_via_socket(&line.split(' ').collect::<Vec<_>>())
}

/// Starts a node, and returns it with the command that adds the exporter as `site`.
async fn start(exporter: &str) -> Result<(Node, String)> {
    let config = Config::new().shards(1).extra("targets: { allow: [127.0.0.1] }");
    let node = Node::start(&config).await?;
    let add = format!("add {exporter}/metrics --name site --interval 1s");
    // The first request decodes the shipped profiles, which can exceed its timeout in a development build.
    let dry_run = format!("{add} --dry-run");
    eventually("the exporter is scraped", WAIT_TIMEOUT, async || cli(&node, &dry_run)).await?;
    Ok((node, add))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_and_a_job_that_were_added_together_are_deleted_together() -> Result<()> {
    let exporter = receiver(|_| Reply::of(200, "mock 1\n"))?;
    let (node, add) = start(&exporter.url).await?;
    let existing = || {
        let nouns = ["resource", "scrape-job"].into_iter();
        nouns.filter(|noun| cli(&node, &format!("{noun} get site")).is_ok()).collect::<Vec<_>>()
    };
    for delete in ["delete endpoint:site", "scrape-job delete site"] {
        let added: Value = serde_json::from_str(&cli(&node, &format!("{add} -o json"))?)?;
        assert_eq!([&added["resource_id"], &added["metrics_path"]], ["endpoint:site", "/metrics"]);
        ensure!(cli(&node, &add).is_err(), "it was added twice");
        assert_eq!(existing(), ["resource", "scrape-job"]);
        cli(&node, delete)?;
        ensure!(existing().is_empty(), "{delete}");
    }

    // A check that has its own command outlasts the job, in either order.
    let add_check = format!("{add} --no-scrape");
    for commands in [[&add, &add_check], [&add_check, &add]] {
        for command in commands {
            cli(&node, command)?;
        }
        cli(&node, "scrape-job delete site")?;
        assert_eq!(existing(), ["resource"]);
        cli(&node, "delete endpoint:site")?;
    }

    cli(&node, &format!("{add} --scrape"))?;
    ensure!(cli(&node, &add).is_err(), "the job's name is taken");
    assert_eq!(existing(), ["scrape-job"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_check_is_the_root_cause_for_the_exporter_at_its_url() -> Result<()> {
    let status = Arc::new(AtomicU16::new(200));
    let served = Arc::clone(&status);
    let exporter = receiver(move |_| Reply::of(served.load(Relaxed), "mock 1\n"))?;
    let (node, add) = start(&exporter.url).await?;
    cli(&node, &add)?;
    status.store(503, Relaxed);
    let id = format!("exporter:site:{}", exporter.url.trim_start_matches("http://"));
    eventually("the check suppresses the exporter's alert", WAIT_TIMEOUT, async || {
        let resource = node.client().resource(&id).await?;
        ensure!(resource["suppressed_by"]["resource_id"] == "endpoint:site", "{resource}");
        Ok(())
    })
    .await?;

    cli(&node, &format!("resource edit site --set check.http.url={}/other", exporter.url))?;
    eventually("a check of another URL is no dependency", WAIT_TIMEOUT, async || {
        let resource = node.client().resource(&id).await?;
        ensure!(resource["depends_on"] == json!([]), "{resource}");
        Ok(())
    })
    .await?;
    ensure!(cli(&node, &format!("{add} --no-scrape")).is_err(), "an edited check was replaced");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_exporter_that_responds_only_to_scrapes_gets_no_check() -> Result<()> {
    let exporter = receiver(|request| {
        let accepted = request.headers.get("accept").and_then(|value| value.to_str().ok());
        let is_scrape = accepted.is_some_and(|types| types.contains("text/plain"));
        Reply::of(if is_scrape { 200 } else { 406 }, "mock 1\n")
    })?;
    let (node, add) = start(&exporter.url).await?;
    cli(&node, &add)?;
    cli(&node, "scrape-job get site")?;
    ensure!(cli(&node, "resource get site").is_err(), "the check would page falsely");
    Ok(())
}
