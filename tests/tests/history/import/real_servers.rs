//! Imports from a real Prometheus, and into and out of real external stores.

use anyhow::Result;
use bellwether_tests::{
    Node,
    history::{Engine, ExternalStore, Prometheus, now},
    ports::free_port,
};
use serde_json::json;
use series::{DAY, STALE};

use super::{
    ALL, SAMPLES, STEPS, fails_with, has_same_samples, history, import, imported, start_source,
};
use crate::support::{HOUR, api, body, config, start, until};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Prometheus; run `make test-integration AREA=prometheus`"]
async fn integration_prometheus_is_imported_with_stale_markers_and_without_external_labels()
-> Result<()> {
    let Some(programs) = Prometheus::available().await else { return Ok(()) };
    // One series has the second label of its own, and another has it with another value.
    let settings = json!({"global": {"external_labels": {"replica": "0", "team": "shop"}}});
    let prometheus = Prometheus::start(&programs, free_port()?, &settings).await?;
    let theirs = &prometheus.api;
    theirs.write(&history(10 * DAY)).await?;
    let end = now() - HOUR;
    theirs.write(&body("ended", &[("a", end - 1_000, 0.1 + 0.2), ("a", end, STALE)])).await?;

    let (node, ours) = start(&json!({})).await?;
    assert_eq!(imported(&import(&node, &theirs.url, &["--match", r#"{team="shop"}"#])?)?, STEPS);
    assert_eq!(ours.query("orders[29d]", now()).await?, json!([]));
    assert_eq!(imported(&import(&node, &theirs.url, &[])?)?, SAMPLES + 2);
    has_same_samples(&ours, theirs, ALL).await?;
    assert_eq!(ours.query("ended", end - 1).await?[0]["value"][1], "0.30000000000000004");
    assert_eq!(ours.query("ended", end).await?, json!([]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Thanos; run `make test-integration AREA=stores`"]
async fn integration_stores_thanos_is_the_destination_and_the_source_of_an_import() -> Result<()> {
    round_trip(Engine::Thanos, ALL, &[("ancient", "--tsdb.out-of-order.time-window")]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs VictoriaMetrics; run `make test-integration AREA=stores`"]
async fn integration_stores_victoria_metrics_is_the_destination_and_the_source_of_an_import()
-> Result<()> {
    // It acknowledges both of these, and discards them.
    let discarded = [("ancient", "-retentionPeriod"), ("wait", "native histograms")];
    round_trip(Engine::VictoriaMetrics, r#"{__name__=~"orders|up"}"#, &discarded).await
}

/// `failures` has selectors whose samples the store does not keep, each with the expected remedy.
async fn round_trip(engine: Engine, selector: &str, failures: &[(&str, &str)]) -> Result<()> {
    let Some(store) = ExternalStore::start(engine).await? else { return Ok(()) };
    let (_source, theirs) = start_source(3 * DAY).await?;
    theirs.write(&body("ancient", &[("a", now() - 20 * DAY, 1.0)])).await?;
    theirs.write(&body("early", &[("a", now() - 6 * DAY, 1.0)])).await?;
    store.write(&body("first", &[("a", now() - 4 * DAY, 1.0)])).await?;
    let mut external = store.settings();
    external["labels"] = json!({"site": "eu"});
    let node = Node::start(&config(&json!({"external": external}))).await?;
    // Samples are out of order only once the store has newer ones.
    until(&store.api, r#"group({site="eu"})"#, 1.0).await?;

    let count = imported(&import(&node, &theirs.url, &["--match", selector])?)?;
    has_same_samples(&api(&node), &theirs, selector).await?;
    // Until its next compaction, Thanos hides what is older than its first sample.
    let early = import(&node, &theirs.url, &["--match", "early"])?;
    assert_eq!(imported(&early)?, 1);
    let has_warned = String::from_utf8_lossy(&early.stderr).contains("next compaction");
    assert_eq!(has_warned, engine == Engine::Thanos);
    until(&api(&node), "count_over_time(early[7d])", 1.0).await?;
    for (selector, remedy) in failures {
        fails_with(&import(&node, &theirs.url, &["--match", selector])?, remedy)?;
    }

    let (embedded, copy) = start(&json!({})).await?;
    let arguments = ["--match", selector, "--drop-label", "site", "--drop-label", "tenant_id"];
    assert_eq!(imported(&import(&embedded, &store.api.url, &arguments)?)?, count);
    has_same_samples(&copy, &theirs, selector).await?;

    // A stale marker must not turn into a NaN, which would spoil every sum over it.
    let end = now() - HOUR;
    let ended = body("ended", &[("a", end - 1_000, 1.0), ("a", end, STALE)]);
    api(&node).post("/api/v1/history/import", &[], ended).await?.success()?;
    imported(&import(&embedded, &store.api.url, &["--match", "ended", "--since", "2h"])?)?;
    assert_eq!(copy.value("sum_over_time(ended[2h])").await?, 1.0);
    assert_eq!(api(&node).value("sum_over_time(ended[2h])").await?, 1.0);
    Ok(())
}
