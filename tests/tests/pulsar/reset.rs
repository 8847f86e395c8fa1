//! The effects and limits of resetting a sink's cursor.

use std::{fs, ops::Range, path::Path, process, sync::Arc};

use anyhow::{Result, bail, ensure};
use bellwether_tests::{Config, Node, eventually};
use raft::{Options, Shards, SinkState};
use serde_json::json;

use crate::support::{
    Publishing, SHARDS, WAIT_TIMEOUT, caught_up, declare, exclusive, head, offsets, reset,
    settings, shared,
};

const TOPIC: &str = "persistent://public/default/infrastructure-status";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_a_reset_to_oldest_resends_events_and_a_reset_to_latest_skips_them()
-> Result<()> {
    let Some(broker) = shared().await? else { return Ok(()) };
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    let publishing = Publishing::start(&shards, settings(broker, "reset"))?;
    declare(&shards, 0..40).await?;
    caught_up(&shards).await?;
    let head = head(&shards, 0).await?;
    // Reset while the publisher is running: its session ends, and the next one sends everything after the new cursor.
    reset(&shards, "oldest").await?;
    caught_up(&shards).await?;
    let twice: Vec<u64> = (1..=head).chain(1..=head).collect();
    eventually("every event is in the topic twice", WAIT_TIMEOUT, async || {
        let found = offsets(broker, "reset", 0).await?;
        if found == twice { Ok(()) } else { bail!("{found:?}") }
    })
    .await?;
    publishing.stop().await?;
    // Reset while no publisher is running, then start one.
    declare(&shards, 40..60).await?;
    reset(&shards, "latest").await?;
    declare(&shards, 60..80).await?;
    let publishing = Publishing::start(&shards, settings(broker, "reset"))?;
    caught_up(&shards).await?;
    publishing.stop().await?;
    let found = offsets(broker, "reset", 0).await?;
    ensure!(found.starts_with(&twice), "{found:?}");
    let rest = &found[twice.len()..];
    ensure!(rest.first().is_some_and(|first| *first > head + 1), "{rest:?}");
    ensure!(rest.is_sorted() && rest.len() > 2, "{rest:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_a_reset_does_not_let_a_rolled_back_shard_publish_conflicting_events()
-> Result<()> {
    let Some(broker) = shared().await? else { return Ok(()) };
    let home = tempfile::tempdir()?;
    let (data, older) = (home.path().join("data"), home.path().join("older"));
    let open = || {
        let fatal = Arc::new(|reason: &str| panic!("{reason}"));
        Shards::open(Options::on_disk("home", SHARDS, data.clone(), fatal))
    };
    for (numbers, copy_to) in [(0..20, Some(&older)), (20..60, None)] {
        let shards = open().await?;
        let publishing = Publishing::start(&shards, settings(broker, "went-back"))?;
        declare(&shards, numbers).await?;
        caught_up(&shards).await?;
        publishing.stop().await?;
        shards.close_and_unlock().await;
        copy_to.map_or(Ok(()), |older| copy(&data, older))?;
    }
    fs::remove_dir_all(&data)?;
    fs::rename(&older, &data)?;
    let before = offsets(broker, "went-back", 0).await?;
    let shards = open().await?;
    // First the shards are behind the topic; then they have passed it with different events.
    for (numbers, expected_error) in
        [(100..101, "ends at"), (101..300, "a different event at offset")]
    {
        declare(&shards, numbers).await?;
        for to in ["oldest", "latest"] {
            reset(&shards, to).await?;
            let publishing = Publishing::start(&shards, settings(broker, "went-back"))?;
            eventually("the sink reports the problem", WAIT_TIMEOUT, async || {
                let health = publishing.monitor.health();
                let error = health.last_error.unwrap_or_default();
                ensure!(
                    health.state == SinkState::Broken && error.contains(expected_error),
                    "{error}"
                );
                Ok(())
            })
            .await?;
            publishing.stop().await?;
        }
    }
    assert_eq!(offsets(broker, "went-back", 0).await?, before);
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    let copied = process::Command::new("cp").arg("-r").args([from, to]).status()?;
    ensure!(copied.success(), "cannot copy {}", from.display());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_events_verify_detects_that_the_last_events_are_missing_from_a_topic()
-> Result<()> {
    let Some(mut broker) = exclusive().await? else { return Ok(()) };
    let url = broker.url();
    let admin = broker.admin_url();
    let sink = format!("pulsar: {{ url: \"{url}\", admin_url: \"{admin}\", topic: \"{TOPIC}\" }}");
    let node = Node::start(&Config::new().sink(&sink)).await?;
    let declare = async |numbers: Range<u64>| {
        for n in numbers {
            let id = format!("service:{n}");
            let body = json!({"type": "SERVICE", "name": id, "check": {"push": {"ttl": "1h"}}});
            node.client().put(&id, &body, &id).await?.success()?;
        }
        anyhow::Ok(())
    };
    let verify = || {
        let run = node.cli(&["events", "verify", "--pulsar", &url, "--admin-url", &admin])?;
        let (stdout, stderr) = (String::from_utf8(run.stdout)?, String::from_utf8(run.stderr)?);
        anyhow::Ok((run.status.code(), stdout, stderr))
    };
    declare(0..50).await?;
    eventually("the topic has all events", WAIT_TIMEOUT, async || {
        let found = verify()?;
        ensure!(found.0 == Some(0) && found.1.contains("50 events of 50"), "{found:?}");
        Ok(())
    })
    .await?;
    broker.kill()?;
    declare(50..100).await?;
    let reset = node.cli(&["sinks", "reset", "pulsar", "--to", "latest", "--yes"])?;
    ensure!(reset.status.success(), "{reset:?}");
    broker.launch().await?;
    // Retry, because the broker's storage may not be ready yet.
    eventually("the gap is found", WAIT_TIMEOUT, async || {
        let found = verify()?;
        ensure!(found.0 == Some(1) && found.1.contains("is missing after this"), "{found:?}");
        Ok(())
    })
    .await
}
